# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node compiles each import in each run. An audit leaves out what it can, but a run that writes must not."""

from __future__ import annotations

import ast
from functools import cache
from pathlib import Path

import pytest

_PLUGINS = Path(__file__).parents[3] / "plugins"
_PACKAGE = "ansible_collections.metal.nodenet.plugins."
#: Only saved files and the state of a node for a diagnosis need these. No run that writes reads them.
_ONLY_FOR_READING = ("module_utils.node_state.from_files", "module_utils.netfilter.saved.",
                     "module_utils.netfilter.kernel.borrowed_tools", "module_utils.netfilter.kernel.embedded_proxy",
                     "module_utils.netfilter.kernel.listeners")


def _path(name):
    return _PLUGINS / f"{name.replace('.', '/')}.py"


@cache
def _tree(name):
    return ast.parse(_path(name).read_text(encoding="utf-8"))


def _imported_by(statements):
    names = set()
    for statement in statements:
        if isinstance(statement, ast.Import):
            names |= {alias.name for alias in statement.names}
        elif isinstance(statement, ast.ImportFrom):
            names |= {statement.module, *(f"{statement.module}.{alias.name}" for alias in statement.names)}
    own = {name.removeprefix(_PACKAGE) for name in names if name.startswith(_PACKAGE)}
    return {name for name in own if _path(name).exists()}


def _imported_at_start(entry):
    names, waiting = set(), {entry}
    while waiting:
        names |= waiting
        waiting = {other for name in waiting for other in _imported_by(_tree(name).body)} - names
    return names


@cache
def _imported_late(name):
    functions = (node for node in ast.walk(_tree(name)) if isinstance(node, ast.FunctionDef))
    has_any = f"    from {_PACKAGE}" in _path(name).read_text(encoding="utf-8")
    return _imported_by(node for function in functions for node in ast.walk(function)) if has_any else set()


@pytest.mark.parametrize("entry", [
    "modules.kube_nat_chains", "modules.calico_masq", "modules.calico_host_ips", "modules.floating_ip",
    "modules.service_loop_block", "modules.commit_guard", "modules.ipvs_cleanup", "module_utils.agent.follow.follow",
    "module_utils.agent.healing.reapply", "module_utils.agent.commit_confirm.rollback"])
def test_a_program_that_writes_imports_everything_at_its_start(entry):
    at_start = _imported_at_start(entry)
    late = {other for name in at_start for other in _imported_late(name) - at_start}
    assert not {name for name in late if not name.startswith(_ONLY_FOR_READING)}, "add them to agent/imports.py"
