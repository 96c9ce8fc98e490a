# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The packed code of an audit is the collection's code, and is complete."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils import packed_code
from ansible_collections.metal.nodenet.plugins.modules.node_audit import PACKED_MODULES
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.audit_code import sources_of

_FOLDER = Path(packed_code.__file__).parent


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


def test_a_node_gets_the_files_as_they_are(sources):
    assert "commands/node_audit.py" in sources
    assert [path for path, source in sources.items() if source != (_FOLDER / path).read_text(encoding="utf-8")] == []


@pytest.mark.slow
def test_all_files_can_be_imported_without_the_collection(sources, tmp_path):
    # That file needs Ansible, which the module has.
    names = {path.removesuffix(".py").removesuffix("/__init__").replace("/", ".") for path in sources
             if path != "commands/module_exit.py"}
    assert {"audit.ipvs", "kube_proxy.nftables.desired"} <= names, "indirect imports were not followed"
    run = _on_node(tmp_path, sources, f"print(len(import_from(code, *{sorted(names)})))")
    assert (run.stderr, run.stdout) == ("", f"{len(names)}\n")


def test_a_traceback_has_file_line_and_text(tmp_path):
    run = _on_node(tmp_path, {"audit/__init__.py": "", "audit/faulty.py": "\n\nvalue = 1 / 0\n"},
                   "import traceback\ntry: import_from(code, 'audit.faulty')\nexcept Exception: traceback.print_exc()")
    assert 'module_utils/audit/faulty.py", line 3, in <module>\n    value = 1 / 0\n' in run.stderr
