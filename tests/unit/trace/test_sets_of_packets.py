# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A set of packets takes all paths of its packets, and no others."""

from __future__ import annotations

from random import Random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import parse_save
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import End, trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model import limits
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import ICMP_TYPE, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import ANY, intersect
from support.generators.random_rules import INTERFACES, SETS, Rules, traffic
from support.packets.kernel_trace import Packet
from support.packets.predicted import packets_of, steps

#: Fields that the packets have when they enter the node.
_OWN_FIELDS = range(ICMP_TYPE + 1)
#: Targets for which the kernel chooses one of several addresses.
_CHOOSING = ("MASQUERADE", "REDIRECT")


def contains(end: End, packets: Packets) -> bool:
    entered = end.branch.entered
    return all(intersect(entered[position], packets[position]) for position in _OWN_FIELDS)


def path(end: End) -> tuple[object, ...]:
    return end.verdict, end.branch.mark, end.branch.connection_mark, end.branch.new_source, tuple(steps(end))


def matched(rules: RuleSet, end: End) -> str:
    """Return the rules that matched."""
    return " ".join(rules.tables[table].chains[chain][position - 1]
                    for table, chain, position in steps(end) if position)


@pytest.mark.parametrize("version", [4, 6])
@pytest.mark.parametrize("seed", range(5))
def test_random_rules(version: int, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    # A merged branch has the steps of only one of its parts.
    monkeypatch.setattr(limits, "_MERGED_FROM", limits.MOST_BRANCHES)
    pick = Random(seed * 10 + version)
    addresses = {name: [text.split("/")[0] for text in texts if (":" in text) == (version == 6)]
                 for name, texts in INTERFACES.items()}
    family = f"ipv{version}"
    rules = RuleSet(family, parse(Rules(pick, version).text()), Addresses.of(family, addresses),
                    parse_save(SETS[version]).get)
    for packet in traffic(version).packets(pick, 20):
        one = packets_of(packet)
        exact = trace(rules, one, from_node=not packet.interface, record=True)
        if not any(target in matched(rules, end) for target in _CHOOSING for end in exact):
            # Each assumption divides the packets into two equal branches.
            assert sum(end.branch.share / 2 ** len(end.branch.assumptions) for end in exact) == pytest.approx(1)
        # All packets that differ in two fields, such as all sources and ports.
        wide = one
        for position in pick.sample(_OWN_FIELDS, 2):
            wide = wide._replace(**{wide._fields[position]: ANY})
        found = [end for end in trace(rules, wide, from_node=not packet.interface, record=True) if contains(end, one)]
        assert {path(end) for end in exact} <= {path(end) for end in found}
        known = {text for end in exact for text, _value in end.branch.assumptions}
        # A condition on several fields may be assumed for a set of packets.
        assert {path(end) for end in found if known.issuperset(dict(end.branch.assumptions))} <= {
            path(end) for end in exact}


def test_packets_that_are_translated_to_their_own_destination() -> None:
    """The kernel gives them no state DNAT, and all other packets of the set get it."""
    tables = parse("*nat\n:PREROUTING ACCEPT\n-A PREROUTING -p tcp -j DNAT --to-destination 10.244.1.5:80\nCOMMIT\n"
                   "*filter\n:FORWARD ACCEPT\n-A FORWARD -m conntrack --ctstate DNAT -j DROP\nCOMMIT\n")
    rules = RuleSet("ipv4", tables, Addresses.of("ipv4", {}))
    one = packets_of(Packet("203.0.113.5", "10.244.1.5", "tcp", (40000, 80), "eth0"))
    found = trace(rules, one._replace(destination=ANY, destination_port=ANY))
    assert [end.branch.entered for end in found if end.verdict == "ACCEPT"] == [one]
    assert {end.verdict for end in found} == {"ACCEPT", "DROP"}
    assert all(not end.branch.assumptions for end in found)
