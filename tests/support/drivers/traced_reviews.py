# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews, writes and audits Calico's modules on a node as the roles do, but without a play."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from unittest import mock

from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.review import outlook
from ansible_collections.metal.nodenet.plugins.modules import node_audit

from support.drivers.audits import audit_request
from support.harness.node import Node, Result

_EFFECTS = {"sysctls": []}
_REQUEST = {"compares_all": False, "expectations": None, "is_pinned": False, "is_reviewed": True, "effects": _EFFECTS}
_SETS = tuple(f"cali{version}0{name}" for version in "46"
              for name in ("masq-ipam-pools", "all-ipam-pools", "network-ip-pools", "all-hosts-net"))
#: The rules by family, table and chain, and the members of each of Calico's sets. Empty chains are left out.
Rules = dict[str, list[str]]
#: The options of each module, in their order.
Tasks = Mapping[str, Mapping[str, Any]]


def _run_steps(node: Node, tasks: Tasks, check: bool, **arguments: Any) -> Result:
    listed = [{"name": name, "module": name, "options": options} for name, options in tasks.items()]
    result = node.run_module(steps, {"steps": listed, **arguments}, check)
    errors = [step["msg"] for step in (result, *result.get("step_results", {}).values()) if step.get("failed")]
    assert not errors, errors
    return result


def review(node: Node, tasks: Tasks, folder: Path) -> tuple[Result, Rules]:
    """Return the result of a look, and the rules of iptables on which it has traced the entries."""
    path, node_effects = folder / "traced.json", outlook.node_effects

    def record(state, changes, sysctls):
        traced = {}
        for rules in (change.after for change in changes):
            traced.update({f"{rules.family} {name} {chain}": list(texts) for name, table in rules.iptables.items()
                           for chain, texts in table.chains.items() if texts})
            traced.update({name: sorted(ipset.members) for name in _SETS if (ipset := rules.find_set(name))
                           and name[4] == rules.family[-1]})
        path.write_text(json.dumps(traced))
        return node_effects(state, changes, sysctls)

    # The module runs in a fork of this process.
    with mock.patch.object(outlook, "node_effects", record):
        result = _run_steps(node, tasks, True, outlook=_REQUEST)
    assert result["outlook"], "the outlook has failed"
    return result, json.loads(path.read_text())


def write(node: Node, tasks: Tasks) -> Result:
    """Run all modules in one execution."""
    return _run_steps(node, tasks, False, writes=True, effects=_EFFECTS)


def rules_on(node: Node) -> Rules:
    """Return what the tools print, in the form of :func:`review`."""
    rules: Rules = {}
    for family, text in node.saves().items():
        for line in text.splitlines():
            if line.startswith("*"):
                table = line[1:]
            elif line.startswith("-A "):
                _command, chain, rule = line.split(" ", 2)
                rules.setdefault(f"{family} {table} {chain}", []).append(rule)
    for command, name, value, *_options in map(str.split, node.exec("ipset", "save").splitlines()):
        if name in _SETS:
            rules[name] = sorted([*rules[name], value]) if command == "add" else []
    return rules


def audited_findings(node: Node) -> list[dict[str, Any]]:
    """Return all findings of an audit that knows no objects."""
    response = unpack(node.run_module(node_audit, {"request": pack(audit_request([]))})["response"])
    return [finding for result in response["modules"].values() for finding in result["findings"]]
