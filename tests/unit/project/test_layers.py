# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imports point down only, on nodes and on the controller. ARCHITECTURE.md explains the layers."""

from __future__ import annotations

import ast
from collections import Counter
from functools import cache
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

import pytest

_PLUGINS = Path(__file__).parents[3] / "plugins"
_UTILS, _CONTROLLER = _PLUGINS / "module_utils", _PLUGINS / "plugin_utils"
_PACKAGE = "ansible_collections.metal.nodenet.plugins."
_INSIDE = _PACKAGE + "module_utils."

#: The topmost layer is first. Files and folders of one line do not import each other.
_LAYERS = (
    ("commands",),
    ("review",),
    ("runs",),
    ("detectors",),
    ("agent", "system"),
    ("audit", "probes"),
    ("diagnosis", "expectations"),
    ("egress", "ingress"),
    ("exposure", "felix", "sender"),
    ("inside",),
    ("kube_proxy",),
    ("own_table", "pods"),
    ("cluster", "harms"),
    ("reconcile",),
    ("announcements",),
    ("runtime_files", "sysctl_files"),
    ("state_dir", "trace"),
    ("stored", "node_state"),
    ("netfilter",),
    ("kept_code",),
    ("option_table",),
    ("blanks", "code_archive", "finding", "messages", "memo", "files", "text_enum"),
)
#: The only import that points up: the table of Felix's options names the fields that snapshots keep.
_EXCEPTION = ("kept_fields", _INSIDE + "felix.options.PARAMETERS")


@cache
def _imports(path: Path) -> list[str]:
    names = []
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            package = _PACKAGE + ".".join(path.parent.relative_to(_PLUGINS).parts)
            module = resolve_name("." * node.level + (node.module or ""), package)
            names += [f"{module}.{alias.name}" for alias in node.names]
    return names


@cache
def _imported_files(path: Path) -> set[Path]:
    stems = [_PLUGINS.joinpath(*name.removeprefix(_PACKAGE).split(".")) for name in _imports(path)
             if name.startswith(_PACKAGE)]
    return {file for stem in stems for file in (stem.with_suffix(".py"), stem.parent.with_suffix(".py"))
            if file.is_file()}


def test_imports_point_down() -> None:
    level = {name: number for number, layer in enumerate(_LAYERS) for name in layer}
    for path in set(_UTILS.rglob("*.py")) - {_UTILS / "__init__.py"}:
        name = path.relative_to(_UTILS).with_suffix("").parts[0]
        assert name in level, f"add {name} to _LAYERS"
        for imported in _imports(path):
            if imported.startswith(_INSIDE) and (path.stem, imported) != _EXCEPTION:
                other = imported.removeprefix(_INSIDE).split(".")[0]
                assert other == name or level[other] > level[name], f"{path} imports {imported}"


def _reachable(folder: Path) -> dict[Path, set[Path]]:
    """Return the files that each file imports, for those of a folder and for all that they reach."""
    graph, waiting = {}, set(folder.rglob("*.py"))
    while waiting:
        path = waiting.pop()
        # The controller reads only the documentation of this module, which imports the audit when it runs.
        graph[path] = set() if path == _PLUGINS / "modules/node_audit.py" else _imported_files(path)
        waiting |= graph[path] - graph.keys()
    return graph


@pytest.mark.parametrize(("package", "layers"), [
    ("", [("export",), ("molecule", "preview", "diagnose"), ("change",), ("common",)]),
    ("change", [("role",), ("write", "conductor"), ("look", "report"), ("pin",), ("records", "journal"), ("judge",)]),
    ("preview", [("",), ("proposal",), ("remarks",), ("controllers",), ("apply",), ("manifests",)]),
    ("diagnose/explain", [("",), ("path",), ("question",)])])
def test_imports_of_the_controller_point_down(package, layers):
    """An empty name stands for the files beside the folders."""
    top, level = _CONTROLLER / package, {name: number for number, layer in enumerate(layers) for name in layer}
    folders = {path: "".join(path.parent.relative_to(top).parts[:1]) for path in top.rglob("[a-z]*.py")}
    assert set(folders.values()) == level.keys()
    for path, own in folders.items():
        for other in _imported_files(path) & folders.keys():
            assert folders[other] == own or level[folders[other]] > level[own], f"{path} imports {other}"


def test_each_package_of_the_controller_says_what_it_does():
    for path in _CONTROLLER.rglob("__init__.py"):
        assert ast.get_docstring(ast.parse(path.read_text())), path


@pytest.mark.parametrize("top", ["plugins/plugin_utils", "tests/integration", "tests/support"])
def test_no_folder_is_too_large_to_survey(top):
    sizes = Counter(path.parent for path in (_PLUGINS.parent / top).rglob("[a-z]*.py"))
    assert max(sizes.values()) <= 30, sizes.most_common(1)


@pytest.mark.parametrize(("layer", "forbidden"), [
    ("common", {"change", "diagnose", "diagnosis", "audit", "probes"}),
    *((name, {"diagnose", "diagnosis", "audit", "probes"}) for name in ("change", "preview", "molecule")),
    ("diagnose", {"change"})])
def test_changes_and_diagnoses_do_not_reach_each_other(layer: str, forbidden: set[str]) -> None:
    for path, imported in _reachable(_CONTROLLER / layer).items():
        for other in imported:
            assert other.relative_to(_PLUGINS).parts[1] not in forbidden, f"{path} imports {other}"


def test_the_layers_of_the_controller_import_no_plugins() -> None:
    """Modules are the exception, because their documentation declares options."""
    allowed = ("plugin_utils", "module_utils", "modules")
    for path in _CONTROLLER.rglob("*.py"):
        for other in _imported_files(path):
            assert other.relative_to(_PLUGINS).parts[0] in allowed, f"{path} imports {other}"


@pytest.mark.parametrize("folder", [_CONTROLLER, _UTILS / "diagnosis"], ids=lambda folder: folder.name)
def test_no_files_import_each_other_in_a_cycle(folder: Path) -> None:
    """Imports below ``TYPE_CHECKING`` and in functions count, too."""
    graph = {path: imported for path, imported in _reachable(folder).items() if path.is_relative_to(folder)}
    assert set(TopologicalSorter(graph).static_order()) >= graph.keys()


def test_nodes_import_nothing_from_the_controller() -> None:
    for path in _UTILS.rglob("*.py"):
        for name in _imports(path):
            assert not name.startswith(_PACKAGE) or name.startswith(_INSIDE), f"{path} imports {name}"


def test_few_files_need_ansible() -> None:
    found = {path.name for path in _UTILS.rglob("*.py") for name in _imports(path) if name.startswith("ansible.")}
    assert found == {"run_module.py", "internal_options.py", "module_exit.py", "steps.py", "plan_commands.py",
                     "module_run.py", "trials.py", "identity.py", "resident.py"}


def test_one_file_starts_processes() -> None:
    modules = ("subprocess.", "subprocess", "multiprocessing", "pty", "asyncio")
    found = {path.name for path in _UTILS.rglob("*.py") for name in _imports(path) if name.startswith(modules)}
    assert found == {"process.py"}
    for path in _UTILS.rglob("*.py"):
        text = path.read_text(encoding="utf-8")
        assert path.name == "process.py" or not any(word in text for word in ("os.fork(", "os.exec", "os.system(")), (
            path
        )
