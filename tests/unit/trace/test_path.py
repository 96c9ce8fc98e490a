# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The path of packets through hooks, tables and chains, and what targets do with them.

``tests/integration/diagnose/trace/test_trace_kernel.py`` compares the path with that of the kernel.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import End, trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import ANY, contains, single
from support.generators.random_rules import HOOKS
from support.packets.kernel_trace import Packet
from support.packets.predicted import packets_of, steps

_CLIENT = Packet("203.0.113.5", "192.0.2.11", "tcp", (40000, 80), "eth0")
_FORWARDED = _CLIENT._replace(destination="10.244.1.5")
_FROM_NODE = Packet("192.0.2.11", "10.96.0.10", "tcp", (40000, 80))

Chains = Mapping[str, Sequence[str]]


def rule_set(**tables: Chains) -> RuleSet:
    addresses = Addresses.of("ipv4", {"eth0": ["192.0.2.11"], "tun0": []}, ["192.0.2.255"])
    return RuleSet("ipv4", {name: Table(chains, {}) for name, chains in tables.items()}, addresses)


def ends(packet: Packet, state: str = "NEW", **tables: Chains) -> list[End]:
    return trace(rule_set(**tables), packets_of(packet, state), from_node=not packet.interface, record=True)


def end(packet: Packet, **tables: Chains) -> End:
    found = ends(packet, **tables)
    assert len(found) == 1, found
    return found[0]


def met(packet: Packet, state: str = "NEW") -> list[str]:
    """Return all tables and built-in chains that a packet meets."""
    tables = {table: dict.fromkeys(hooks, ()) for table, hooks in HOOKS.items()}
    (only,) = ends(packet, state, **tables)
    return [f"{table} {chain}" for table, chain, _position in steps(only)]


def test_tables_and_hooks() -> None:
    prerouting = ["raw PREROUTING", "mangle PREROUTING", "nat PREROUTING"]
    assert met(_CLIENT) == [*prerouting, "mangle INPUT", "filter INPUT", "nat INPUT", "security INPUT"]
    assert met(_FORWARDED) == [*prerouting, "mangle FORWARD", "filter FORWARD", "security FORWARD",
                               "mangle POSTROUTING", "nat POSTROUTING"]
    output = ["raw OUTPUT", "mangle OUTPUT", "nat OUTPUT", "filter OUTPUT", "security OUTPUT", "mangle POSTROUTING",
              "nat POSTROUTING"]
    assert met(_FROM_NODE) == output
    # Back through the loopback interface, without translation.
    assert met(_FROM_NODE._replace(destination="192.0.2.11")) == [
        *output, "raw PREROUTING", "mangle PREROUTING", "mangle INPUT", "filter INPUT", "security INPUT"]


@pytest.mark.parametrize("destination", ["192.0.2.255", "255.255.255.255", "224.0.0.1"])
def test_packets_to_many_hosts_are_not_forwarded(destination: str) -> None:
    assert "filter INPUT" in met(_CLIENT._replace(destination=destination))


@pytest.mark.parametrize(("packet", "state", "translated"), [
    (_FORWARDED, "NEW", True), (_FORWARDED, "RELATED", True), (_FORWARDED, "ESTABLISHED", False),
    (_FORWARDED, "INVALID", False), (_FORWARDED, "UNTRACKED", False),
    (_FORWARDED._replace(protocol="icmp", ports=(3, 1)), "RELATED", False),
])
def test_the_first_packet_of_a_connection_meets_the_table_nat(packet: Packet, state: str, translated: bool) -> None:
    assert ("nat PREROUTING" in met(packet, state)) == translated


def test_untracked_packets_are_not_translated() -> None:
    raw = {"PREROUTING": ["-p tcp -j CT --notrack"]}
    nat = {"PREROUTING": ["-j DNAT --to-destination 10.244.1.5"]}
    assert end(_CLIENT, raw=raw, nat=nat).branch.original is None
    assert end(_CLIENT, nat=nat).branch.original is not None


def test_neighbour_discovery_is_untracked() -> None:
    rules = ["-m conntrack --ctstate UNTRACKED -j DROP", "-j ACCEPT"]
    six = RuleSet("ipv6", {"filter": Table({"FORWARD": rules}, {})}, Addresses.of("ipv6", {}))
    ping = packets_of(Packet("2001:db8:9::5", "fd00::5", "ipv6-icmp", (128, 0), "eth0"))
    assert [one.verdict for one in trace(six, ping)] == ["ACCEPT"]
    assert [one.verdict for one in trace(six, ping._replace(icmp_type=single(135 * 256)))] == ["DROP"]
    assert [one.verdict for one in trace(six, ping._replace(icmp_type=ANY))] == ["DROP", "ACCEPT"]
    assert [one.verdict for one in trace(six, ping._replace(protocol=single(6)))] == ["ACCEPT"]


def test_chains() -> None:
    """A packet returns from a chain to the rule behind the jump, but after a goto to the chain before."""
    chains = {"INPUT": ["-j A", "-j DROP"], "A": ["-j B", "-g B", "-j ACCEPT"], "B": ["-p udp", "-j RETURN", "-j DROP"]}
    found = end(_CLIENT, filter=chains)
    assert (found.verdict, steps(found)) == ("DROP", [
        ("filter", "INPUT", 1), ("filter", "A", 1), ("filter", "B", 2), ("filter", "A", 2), ("filter", "B", 2),
        ("filter", "INPUT", 2)])
    with pytest.raises(NetfilterError, match="leads back to itself"):
        ends(_CLIENT, filter={"INPUT": ["-j A"], "A": ["-j A"]})


@pytest.mark.parametrize(("target", "verdict"), [
    ("-j ACCEPT", "ACCEPT"), ("-j DROP", "DROP"), ("-j REJECT --reject-with tcp-reset", "REJECT"), ("-j LOG", "ACCEPT"),
    ("", "ACCEPT"), ("-j SET --add-set A src", "ACCEPT"), ("-j SET --map-set A src --map-mark", "UNKNOWN"),
    ("-j NFQUEUE --queue-num 1", "UNKNOWN"), ("-j TPROXY --on-port 1", "UNKNOWN"),
])
def test_verdicts(target: str, verdict: str) -> None:
    assert end(_CLIENT, filter={"INPUT": [target]}).verdict == verdict


def test_rules_without_effect_divide_packets_only_if_steps_are_recorded() -> None:
    rules = rule_set(filter={"INPUT": ["-m limit --limit 5/min -j LOG", "-s 203.0.113.0/24", "-m owner --uid-owner 0"]})
    everything = packets_of(_CLIENT)._replace(source=ANY)
    assert len(trace(rules, everything)) == 1
    assert len(trace(rules, everything, record=True)) == 8


@pytest.mark.parametrize(("rules", "mark"), [
    (["-j MARK --set-xmark 0x3/0xffffffff"], 3),
    (["-j MARK --set-xmark 0x3/0xffffffff", "-j MARK --set-xmark 0x0/0x1"], 2),
    (["-j MARK --set-xmark 0x3/0xffffffff", "-j MARK --set-xmark 0x1/0x0"], 2),
    (["-j CONNMARK --set-xmark 0x5/0xffffffff", "-j CONNMARK --restore-mark --nfmask 0x4 --ctmask 0xffffffff"], 5),
    (["-j CONNMARK --set-xmark 0x5/0xffffffff", "-j CONNMARK --restore-mark --nfmask 0xffffffff --ctmask 0x4"], 4),
    (["-j MARK --set-xmark 0x3/0xffffffff", "-j CONNMARK --save-mark --nfmask 0x2 --ctmask 0xffffffff",
      "-j MARK --set-xmark 0x0/0xffffffff", "-j CONNMARK --restore-mark --nfmask 0xffffffff --ctmask 0xffffffff"], 2),
])
def test_marks(rules: Sequence[str], mark: int) -> None:
    assert end(_CLIENT, mangle={"INPUT": rules}).branch.mark == mark


def test_packets_without_a_connection_have_no_connection_mark() -> None:
    marks = {"PREROUTING": ["-j MARK --set-xmark 0x1/0xffffffff", "-j CONNMARK --save-mark"]}
    restore = {"PREROUTING": ["-m connmark --mark 0x1 -j DROP"]}
    assert end(_CLIENT, raw=marks, mangle=restore).verdict == "ACCEPT"
    assert end(_CLIENT, mangle={"PREROUTING": [*marks["PREROUTING"], *restore["PREROUTING"]]}).verdict == "DROP"


@pytest.mark.parametrize(("packet", "target", "address", "port"), [
    (_CLIENT, "DNAT --to-destination 10.244.1.5:8080", "10.244.1.5", 8080),
    (_CLIENT, "DNAT --to-destination 10.244.1.5", "10.244.1.5", 80),
    (_CLIENT, "REDIRECT --to-ports 8080", "192.0.2.11", 8080),
    (_FORWARDED, "REDIRECT", "192.0.2.11", 80),
    (_FROM_NODE, "REDIRECT --to-ports 8080", "127.0.0.1", 8080),
])
def test_translated_destinations(packet: Packet, target: str, address: str, port: int) -> None:
    found = end(packet, nat=dict.fromkeys(("PREROUTING", "OUTPUT"), [f"-j {target}"]),
                filter={"INPUT": ["-m conntrack --ctstate DNAT -j ACCEPT"]}).branch
    expected = packets_of(packet._replace(destination=address, ports=(40000, port)))
    assert (found.packets.destination, found.packets.destination_port) == (
        expected.destination, expected.destination_port)
    assert found.entered.destination == packets_of(packet).destination


def test_translation_to_one_of_several_addresses_and_ports() -> None:
    nat = {"PREROUTING": ["-j DNAT --to-destination 10.244.1.5-10.244.1.6:8080-8081/80"]}
    found = end(_CLIENT, nat=nat).branch.packets
    assert (found.destination, found.destination_port) == ((0x0AF40105, 0x0AF40107), (8080, 8082))
    six = {"PREROUTING": ["-j DNAT --to-destination [fd00::5]:8080"]}
    rules = RuleSet("ipv6", {"nat": Table(six, {})}, Addresses.of("ipv6", {}))
    (one,) = trace(rules, packets_of(_CLIENT._replace(source="2001:db8:9::5", destination="2001:db8::11")))
    assert (one.branch.packets.destination, one.branch.packets.destination_port) == (
        packets_of(_CLIENT._replace(source="fd00::5", destination="fd00::5")).destination, (8080, 8081))


def test_redirect_needs_an_address() -> None:
    nat = {"PREROUTING": ["-j REDIRECT"]}
    assert end(_FORWARDED._replace(interface="tun0"), nat=nat).verdict == "DROP"


def test_a_destination_that_stays_the_same_is_not_translated() -> None:
    nat = {"PREROUTING": ["-j REDIRECT --to-ports 80"]}
    assert end(_CLIENT, nat=nat, filter={"INPUT": ["-m conntrack --ctstate DNAT -j DROP"]}).verdict == "ACCEPT"


@pytest.mark.parametrize(("target", "source"), [
    ("SNAT --to-source 198.51.100.9", "198.51.100.9"), ("MASQUERADE", "192.0.2.11"),
    ("MASQUERADE --random-fully", "192.0.2.11")])
def test_packets_return_with_their_new_source(target: str, source: str) -> None:
    packet = _FROM_NODE._replace(source="127.0.0.1", destination="192.0.2.11")
    chains = {"INPUT": [f"-s {source} -j DROP"]}
    found = end(packet, nat={"POSTROUTING": [f"-j {target}"]}, filter=chains)
    assert found.verdict == "DROP"
    assert found.branch.new_source
    assert contains(found.branch.packets.source, packets_of(packet).source[0])


@pytest.mark.parametrize(("source", "verdicts"), [
    ("127.0.0.1", {"DROP"}), ("192.0.2.11", {"ACCEPT"}), ("192.0.2.12", {"DROP", "ACCEPT"})])
def test_masquerading_may_keep_the_source(source: str, verdicts: set[str]) -> None:
    """With one address, the result is known. With two, the kernel may choose the one that the packet has."""
    addresses = Addresses.of("ipv4", {"eth0": ["192.0.2.11", *([source] if source == "192.0.2.12" else [])]})
    tables = {"nat": Table({"POSTROUTING": ["-j MASQUERADE"]}, {}),
              "filter": Table({"INPUT": ["-m conntrack --ctstate SNAT -j DROP"]}, {})}
    packets = packets_of(_FROM_NODE._replace(source=source, destination="192.0.2.11"))
    assert {one.verdict for one in trace(RuleSet("ipv4", tables, addresses), packets, from_node=True)} == verdicts
