# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The difference of two rule sets agrees with traces of all single packets of a small network."""

from __future__ import annotations

from itertools import product

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, Table
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.classes import Shares
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.difference import (
    TrafficChange,
    compare_traffic,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import STATES, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import intersect, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.module_utils.trace.parse.iptables_targets import ACCEPT
from fuzz.budget import fuzzed
from hypothesis import given
from hypothesis import strategies as st

_NODE = Addresses.of(IPV4, {"eth0": ["10.0.0.1"]})
_ADDRESSES = [f"10.0.0.{number}" for number in range(8)]
_PORTS = [80, 443]
_HOOKS = [("filter", "INPUT"), ("filter", "FORWARD"), ("filter", "OUTPUT"), ("nat", "PREROUTING"), ("nat", "OUTPUT"),
          ("nat", "POSTROUTING"), ("mangle", "PREROUTING")]

_networks = st.sampled_from([*(f"{one}/32" for one in _ADDRESSES), "10.0.0.0/30", "10.0.0.4/30", "10.0.0.2/31"])
_matches = st.lists(st.one_of(
    _networks.map(lambda one: f"-s {one}"), _networks.map(lambda one: f"! -s {one}"),
    _networks.map(lambda one: f"-d {one}"), st.sampled_from(_PORTS).map(lambda one: f"-p tcp -m tcp --dport {one}"),
    st.sampled_from(["-m mark --mark 0x1/0x1", "-m mark ! --mark 0x1/0x1", "-m addrtype --dst-type LOCAL",
                     "-m conntrack --ctstate DNAT", "-m statistic --mode random --probability 0.50000000000"])),
    max_size=3, unique_by=lambda text: text.removeprefix("! ")[:2]).map(sorted)
_targets = {
    "filter": ["ACCEPT", "DROP", "REJECT --reject-with icmp-port-unreachable", "one", "two", "RETURN"],
    "mangle": ["MARK --set-xmark 0x1/0x1", "MARK --set-xmark 0x0/0x1", "one"],
    "nat": ["one", "two", "RETURN", "MARK --set-xmark 0x1/0x1"],
}
_DNAT = [f"DNAT --to-destination {address}:{port}"
         for address in ("10.0.0.1", "10.0.0.5", "10.0.0.6") for port in _PORTS]


@st.composite
def _rules(draw: st.DrawFn, table: str, chain: str) -> list[str]:
    # Chain one may lead to chain two, not back.
    targets = [one for one in _targets[table] if one != chain and (chain, one) != ("two", "one")]
    if (table, chain) == ("nat", "POSTROUTING"):
        targets = ["MASQUERADE", "RETURN"]
    elif table == "nat":
        targets = [*targets, *_DNAT]
    parts = draw(st.lists(st.tuples(_matches, st.sampled_from(targets)), max_size=3))
    return [" ".join([*matches, f"-j {target}"]) for matches, target in parts]


@st.composite
def _tables(draw: st.DrawFn) -> dict[str, Table]:
    tables = {}
    for name in ("filter", "mangle", "nat"):
        hooks = [chain for table, chain in _HOOKS if table == name]
        chains = {chain: draw(_rules(name, chain)) for chain in [*hooks, "one", "two"]}
        tables[name] = Table(chains, dict.fromkeys(hooks, "ACCEPT"))
    return tables


@st.composite
def _changed(draw: st.DrawFn) -> tuple[dict[str, Table], dict[str, Table]]:
    """Return tables before and after the change of one or two chains."""
    before = draw(_tables())
    after = {name: Table(dict(table.chains), table.policies) for name, table in before.items()}
    for _number in range(draw(st.integers(1, 2))):
        table = draw(st.sampled_from(sorted(after)))
        chain = draw(st.sampled_from(sorted(after[table].chains)))
        after[table].chains[chain] = draw(_rules(table, chain))
    return before, after


def _single(source: str, destination: str, port: int, protocol: int) -> Packets:
    return Packets(source=network_ranges(source), destination=network_ranges(destination), protocol=single(protocol),
                   destination_port=single(port), state=single(STATES["NEW"]))


def _fate(rules: RuleSet, packets: Packets, from_node: bool) -> dict[tuple[object, ...], float]:
    """Return what happens to a single packet."""
    found: dict[tuple[object, ...], float] = {}
    for verdict, branch in trace(rules, packets, from_node):
        to = (branch.packets.destination, branch.packets.destination_port) if branch.original else ((), ())
        key = (verdict, *to, branch.new_source) if verdict == ACCEPT else (verdict, (), (), "")
        found[key] = found.get(key, 0) + branch.share
    return {key: round(share, 5) for key, share in found.items()}


def _fate_in(shares: Shares, source: tuple[int, ...]) -> dict[tuple[object, ...], float]:
    """Return what a change says about a source."""
    found: dict[tuple[object, ...], float] = {}
    for outcome, share in shares.items():
        itself = outcome.address == source
        key = (outcome.verdict, outcome.address, outcome.port,
               outcome.new_source_of_itself if itself else outcome.new_source)
        found[key] = found.get(key, 0) + share
    return {key: round(share, 5) for key, share in found.items()}


# The same rules in each run.
@fuzzed(0.25)
@given(_changed())
@pytest.mark.slow
def test_it_agrees_with_traces_of_all_packets(tables: tuple[dict[str, Table], dict[str, Table]]) -> None:
    before = RuleSet(IPV4, tables[0], _NODE)
    after = before.with_tables(tables[1])
    difference = compare_traffic(before, after)
    assert difference.complete
    #: For each change, whether any packet is treated differently.
    justified: dict[int, bool] = {}
    for source, destination, port, protocol in product(_ADDRESSES, _ADDRESSES, [80, 443, 9], [6, 17]):
        packets, from_node = _single(source, destination, port, protocol), source == "10.0.0.1"
        old, new = (_fate(rules, packets, from_node) for rules in (before, after))
        found = [one for one in difference.changes if one.from_node == from_node and _contains(one, packets)]
        if old != new:
            assert found, (source, destination, port, protocol, old, new)
        for one in found:
            justified[id(one)] = justified.get(id(one), False) or old != new
        # Classes with assumptions contain only some of the packets.
        for one in (each for each in found if not each.who.assumptions):
            said = _fate_in(one.before, packets.source), _fate_in(one.after, packets.source)
            assert said == (old, new), (source, destination, port, protocol, said, old, new)
    assert all(justified.values())


def _contains(change: TrafficChange, packets: Packets) -> bool:
    return all(intersect(one, other) for one, other in zip(change.who.packets, packets))


def test_an_endpoint_that_is_also_marked_at_random_counts_once() -> None:
    def rules(*prerouting: str) -> dict[str, Table]:
        return {"mangle": Table({"PREROUTING": prerouting}, {"PREROUTING": "ACCEPT"}),
                "nat": Table({"PREROUTING": ["-j DNAT --to-destination 10.0.0.5:80"]}, {"PREROUTING": "ACCEPT"})}

    mark = "-j MARK --set-xmark 0x1/0x1"
    at_random = f"-m statistic --mode random --probability 0.5 {mark}"
    before = RuleSet(IPV4, rules(f"-s 10.0.0.5/32 {mark}", at_random), _NODE)
    assert compare_traffic(before, before.with_tables(rules())).changes == []


def test_an_endpoint_that_takes_another_way_with_the_same_end_is_no_change() -> None:
    at_random = "-m statistic --mode random --probability 0.5 -j MARK --set-xmark 0x1/0x1"

    def rules(*prerouting: str) -> dict[str, Table]:
        return {"mangle": Table({"PREROUTING": [*prerouting, at_random]}, {"PREROUTING": "ACCEPT"}),
                "nat": Table({"PREROUTING": ["-j DNAT --to-destination 10.0.0.5:80"], "POSTROUTING": [
                    "-s 10.0.0.5/32 -j MASQUERADE", "-m mark --mark 0x1/0x1 -j MASQUERADE"]},
                    {"PREROUTING": "ACCEPT", "POSTROUTING": "ACCEPT"})}

    before = RuleSet(IPV4, rules(), _NODE)
    assert compare_traffic(before, before.with_tables(rules("-s 10.0.0.5/32 -j ACCEPT"))).changes == []


def test_a_rule_without_effect_is_no_change() -> None:
    def rules(*postrouting: str) -> dict[str, Table]:
        return {"nat": Table({"PREROUTING": ["-j DNAT --to-destination 10.0.0.5:80"], "one": [],
                              "POSTROUTING": [*postrouting, "-s 10.0.0.5/32 -j MASQUERADE"]},
                             {"PREROUTING": "ACCEPT", "POSTROUTING": "ACCEPT"})}

    # The rule divides the sources. An endpoint that connects to itself is only in one part.
    before = RuleSet(IPV4, rules(), _NODE)
    assert compare_traffic(before, before.with_tables(rules("-s 10.0.0.4/30 -j one"))).changes == []
