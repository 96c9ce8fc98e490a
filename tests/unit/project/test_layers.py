# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imports in ``plugins/module_utils`` point down only. docs/architecture.md explains the layers."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from importlib.util import resolve_name
from pathlib import Path

_UTILS = Path(__file__).parents[3] / "plugins/module_utils"
_PACKAGE = "ansible_collections.metal.nodenet.plugins."
_INSIDE = _PACKAGE + "module_utils."

#: The topmost layer is first. Files and folders of one line do not import each other.
_LAYERS = (
    ("commands",),
    ("agent", "system"),
    ("audit", "probes"),
    ("diagnosis",),
    ("kube_proxy", "felix"),
    ("cluster",),
    ("reconcile",),
    ("runtime_files",),
    ("state_dir", "trace"),
    ("stored", "node_state"),
    ("netfilter",),
    ("finding", "messages", "memo", "option_table", "files", "_zip_import", "packed_code"),
)
#: The only import that points up: the table of Felix's options names the fields that snapshots keep.
_EXCEPTION = ("kept_fields", _INSIDE + "felix.options.PARAMETERS")


def _imports(path: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            package = _PACKAGE + ".".join(path.parent.relative_to(_UTILS.parent).parts)
            module = resolve_name("." * node.level + (node.module or ""), package)
            yield from (f"{module}.{alias.name}" for alias in node.names)


def test_imports_point_down() -> None:
    level = {name: number for number, layer in enumerate(_LAYERS) for name in layer}
    for path in set(_UTILS.rglob("*.py")) - {_UTILS / "__init__.py"}:
        name = path.relative_to(_UTILS).with_suffix("").parts[0]
        assert name in level, f"add {name} to _LAYERS"
        for imported in _imports(path):
            if imported.startswith(_INSIDE) and (path.stem, imported) != _EXCEPTION:
                other = imported.removeprefix(_INSIDE).split(".")[0]
                assert other == name or level[other] > level[name], f"{path} imports {imported}"


def test_nodes_import_nothing_from_the_controller() -> None:
    for path in _UTILS.rglob("*.py"):
        for name in _imports(path):
            assert not name.startswith(_PACKAGE) or name.startswith(_INSIDE), f"{path} imports {name}"


def test_two_files_need_ansible() -> None:
    found = {path.name for path in _UTILS.rglob("*.py") for name in _imports(path) if name.startswith("ansible.")}
    assert found == {"run_module.py", "module_exit.py"}


def test_one_file_starts_processes() -> None:
    modules = ("subprocess.", "subprocess", "multiprocessing", "pty", "asyncio")
    found = {path.name for path in _UTILS.rglob("*.py") for name in _imports(path) if name.startswith(modules)}
    assert found == {"process.py"}
    for path in _UTILS.rglob("*.py"):
        text = path.read_text(encoding="utf-8")
        assert path.name == "process.py" or not any(word in text for word in ("os.fork(", "os.exec", "os.system(")), (
            path
        )
