# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The packed code of an audit is the collection's code, is complete, and is small."""

from __future__ import annotations

import ast
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils import packed_code
from ansible_collections.metal.nodenet.plugins.modules.node_audit import PACKED_MODULES
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.audit_code import sources_of

_FOLDER = Path(packed_code.__file__).parent
#: The controller's time per host grows with this. Check tests/bench/controller.py before you raise it.
_MOST_BYTES = 440_000


@pytest.fixture(scope="module", name="sources")
def _sources():
    return sources_of(PACKED_MODULES)


def _on_node(folder, sources, script):
    """Run a script in a Python that has only the importer, as on a node, and ``code`` with the packed sources."""
    package = folder.joinpath(*packed_code.PACKAGE.split("."))
    package.mkdir(parents=True)
    shutil.copy(packed_code.__file__, package)
    start = f"import sys; from {packed_code.__name__} import import_from; code = sys.stdin.read()\n"
    return subprocess.run([sys.executable, "-ESB", "-c", start + script], cwd=folder, capture_output=True, text=True,
                          input=packed_code.encode(sources, packed_code.SMALLEST), check=False)


def _without_docstrings(source):
    tree = ast.parse(source)
    for node in ast.walk(tree):
        node.col_offset = node.end_col_offset = 0
        if isinstance(node, (ast.arg, ast.FunctionDef)):
            node.annotation = node.returns = node.end_lineno = None
        if isinstance(node, ast.AnnAssign) and "ClassVar" not in ast.dump(node.annotation):
            node.annotation = None
        if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef)):
            node.end_lineno = node.end_col_offset = None
            node.body = node.body[ast.get_docstring(node) is not None:]
    return ast.dump(tree, include_attributes=True)


@pytest.mark.slow
def test_only_comments_docstrings_and_types_are_left_out(sources):
    for path, source in sources.items():
        assert _without_docstrings(source) == _without_docstrings((_FOLDER / path).read_text(encoding="utf-8")), path


@pytest.mark.slow
def test_all_files_can_be_imported_without_the_collection(sources, tmp_path):
    # That file needs Ansible, which the module has.
    names = {path.removesuffix(".py").removesuffix("/__init__").replace("/", ".") for path in sources
             if path != "commands/module_exit.py"}
    assert {"audit.ipvs", "kube_proxy.nftables.desired"} <= names, "imports in functions were not followed"
    run = _on_node(tmp_path, sources, f"print(len(import_from(code, *{sorted(names)})))")
    assert (run.stderr, run.stdout) == ("", f"{len(names)}\n")


def test_a_traceback_has_file_line_and_text(tmp_path):
    run = _on_node(tmp_path, {"audit/__init__.py": "", "audit/faulty.py": "\n\nvalue = 1 / 0\n"},
                   "import traceback\ntry: import_from(code, 'audit.faulty')\nexcept Exception: traceback.print_exc()")
    assert 'module_utils/audit/faulty.py", line 3, in <module>\n    value = 1 / 0\n' in run.stderr


def test_the_size_is_limited(sources):
    assert len(packed_code.encode(sources, packed_code.SMALLEST)) <= _MOST_BYTES
