# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the module in nftables mode, in a network namespace, for every recording of kube-proxy in this mode.

An audit of the recorded tables finds no difference, applying the recorded cluster gives the recorded tables, and an
update changes only what differs. Tables of other programs stay as they are.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NFT_FAMILIES
from conformance.cases import NFT_VERSION, Case, all_cases
from conformance.saved_rules import used_objects
from conformance.test_kernel import module_arguments
from fuzz.budget import sample
from support.harness.debian_tools import nft_of_image
from support.harness.node import Node, node

_CASES = [pytest.param(case, id=case.name) for case in all_cases() if case.nft_table("ipv4").exists()]
#: After the change of r017, two slices contradict each other about an endpoint. By chance, kube-proxy chose the other
#: one than the collection does when it writes rules.
_UPDATES = [pytest.param(case, id=case.name) for case in all_cases()
            if case.nft_table("ipv4", second=True).exists() and case.name != "r017"]

_FOREIGN = '''table inet kube-proxy {
chain input {
type filter hook input priority 0
ip saddr 198.51.100.1 counter drop comment "not ours"
}
}
table ip other {
map m { type ipv4_addr : verdict; elements = { 192.0.2.1 : drop }; }
chain kube-proxy {
ip saddr vmap @m
}
}
'''


@pytest.fixture
def kube_node(case: Case) -> Iterator[Node]:
    """Return a node with the interfaces of the recorded node, and with tables of other programs."""
    with node("nft") as one:
        for name, addresses in case.config["interfaces"].items():
            one.add_interface(name, addresses)
        one.exec(nft_of_image(), "-f", "-", text=_FOREIGN)
        yield one


def _arguments(case: Case, folder: Path, second: bool = False) -> dict[str, Any]:
    return {**module_arguments(case, NFT_VERSION, folder, second), "mode": "nftables", "masquerade_bit": 14}


def _ruleset(one: Node) -> str:
    return one.exec("nft", "list", "ruleset")


def _foreign(one: Node) -> str:
    return one.exec("nft", "list", "table", "inet", "kube-proxy") + one.exec("nft", "list", "table", "ip", "other")


def _load(one: Node, case: Case, second: bool = False) -> None:
    for family in FAMILIES:
        one.exec(nft_of_image(), "-f", str(case.nft_table(family, second)))


def _assert_recorded(one: Node, case: Case, second: bool = False) -> None:
    for family in FAMILIES:
        recorded = parse_table(case.nft_table(family, second).read_text(encoding="utf-8"))
        found = parse_table(one.exec("nft", "list", "table", NFT_FAMILIES[family], "kube-proxy"))
        assert used_objects(found) == used_objects(recorded)


@pytest.mark.seeded(cases=4)
@pytest.mark.parametrize("case", _CASES)
@pytest.mark.slow
def test_audit_of_the_recorded_state_reports_nothing(kube_node: Node, case: Case, tmp_path: Path) -> None:
    _load(kube_node, case)
    before = _ruleset(kube_node)
    arguments = _arguments(case, tmp_path)
    detected = {name: arguments[name] for name in ("cluster", "remote_src", "node_name", "allow_empty")}
    for options in (arguments, {**detected, "layout": NFT_VERSION}):
        result = kube_node.module(check=True, **options)
        assert not result.get("failed"), result["msg"]
        assert result["diff"] == []
        assert not result["changed"]
    assert _ruleset(kube_node) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("case", sample(_CASES, 2))
def test_apply_to_an_empty_node_gives_the_recorded_state(kube_node: Node, case: Case, tmp_path: Path) -> None:
    foreign = _foreign(kube_node)
    assert kube_node.four_ways(lambda: _ruleset(kube_node), **_arguments(case, tmp_path))["changed"]
    _assert_recorded(kube_node, case)
    assert _foreign(kube_node) == foreign
    assert kube_node.four_ways(lambda: _ruleset(kube_node), state="absent", mode="nftables")["changed"]
    assert _ruleset(kube_node) == foreign


@pytest.mark.parametrize("case", _UPDATES)
@pytest.mark.slow
def test_update_touches_only_what_differs(kube_node: Node, case: Case, tmp_path: Path) -> None:
    _load(kube_node, case)
    foreign = _foreign(kube_node)
    result = kube_node.four_ways(lambda: _ruleset(kube_node), **_arguments(case, tmp_path, second=True))
    _assert_recorded(kube_node, case, second=True)
    assert _foreign(kube_node) == foreign
    for family in FAMILIES:
        before, after = (_lines(case, family, second) for second in (False, True))
        diff = [entry for entry in result["diff"] if entry["after_header"].startswith(family)]
        shown = {line for entry in diff for side in ("before", "after") for line in entry[side].splitlines()
                 if not line.startswith("#")}
        # A changed chain is shown with all its rules.
        chains = {line.split(":")[0] for line in before ^ after if line.startswith("chain ")}
        unexpected = {line for line in shown - (before ^ after) if line.split(":")[0] not in chains}
        assert unexpected == set()
        assert {line for line in before ^ after if not line.startswith("chain ")} <= shown


def _lines(case: Case, family: str, second: bool) -> set[str]:
    """Return each element, declaration and rule of a recording in the format of the diff."""
    table = parse_table(case.nft_table(family, second).read_text(encoding="utf-8"))
    lines = {f"{one.kind} {name}: {line}" for name, one in table.sets.items() for line in (
        *(f"{key} {rest}".strip() for key, rest in one.elements.items()),
        *(one.declaration if re.match("affinity-", name) else ()))}
    return lines | {f"chain {name}: {rule}" for name, one in table.chains.items() for rule in one.rules}
