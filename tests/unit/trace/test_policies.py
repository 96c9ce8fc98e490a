# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A comparison stays exact and small on nodes with policies for single interfaces, and reports when it gives up."""

from __future__ import annotations

import random
from itertools import product

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.address_names import address_names
from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import read_traffic
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate, refused_on_node
from ansible_collections.metal.nodenet.plugins.module_utils.harms.of_connections import gap_harm
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, CurrentSet, Table
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare import rows
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.difference import MOST_STEPS, compare_traffic
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.row_fields import traffic_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import KnownAddresses, RulesChange
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.limits import Budget
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import NEW, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import interface_names, intersect, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from fuzz.budget import sample_size
from support.samples.policy_nodes import CHANGES, changed_node

_ADDRESSES = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"]
_NODE = Addresses.of(IPV4, {"eth0": _ADDRESSES[:1]})
_INTERFACES = ["cali1", "cali2", "cali3", "eth0"]
_SETS = {"peers": CurrentSet("hash:net", "inet", 64, frozenset(["10.0.0.2", "10.0.0.4"])),
         "ports": CurrentSet("hash:ip,port", "inet", 64, frozenset(["10.0.0.2,tcp:80", "10.0.0.3,udp:443"]))}
_MATCHES = [["-s 10.0.0.2/31", "! -s 10.0.0.3/32", "-m set --match-set peers src"],
            ["-d 10.0.0.2/31", "-d 10.0.0.4/32", "! -d 10.0.0.3/32"], ["-p tcp -m tcp --dport 80", "-p udp"]]
_OF_POLICIES = ["-m set --match-set ports dst,dst", "-m set ! --match-set ports dst,dst", "-m mark --mark 0x1/0x1",
                "-m set ! --match-set peers dst", "-m conntrack --ctstate NEW"]
_VERDICTS = ["-j DROP", "-j REJECT", "-j ACCEPT", "-j RETURN", "-j MARK --set-xmark 0x1/0x1"]
_DNAT = ["-j DNAT --to-destination 10.0.0.2:80", "-j DNAT --to-destination 10.0.0.3:443", "-j RETURN",
         "-m statistic --mode random --probability 0.5 -j DNAT --to-destination 10.0.0.4:80"]
#: The targets of each chain with random rules, and further matches that they can have.
_CHAINS = {
    **{("filter", name): ([*_VERDICTS, "-j policy", "-g policy"], _OF_POLICIES) for name in ("a", "b", "c")},
    ("filter", "policy"): (_VERDICTS, _OF_POLICIES), ("filter", "rest"): (_VERDICTS, ["-m conntrack --ctstate DNAT"]),
    ("nat", "PREROUTING"): (_DNAT, []), ("nat", "OUTPUT"): (_DNAT, []),
    ("nat", "POSTROUTING"): (["-j MASQUERADE", "-j RETURN"], ["-m mark --mark 0x1/0x1", "-o cali1"])}
_DISPATCH = {"FORWARD": ["-i cali+ -j from", "-o cali+ -j to", "-j rest"], "INPUT": ["-i cali+ -g from"],
             "OUTPUT": ["-o cali+ -j to"], "from": ["-i cali1 -g a", "-i cali2 -g b", "-j DROP"],
             "to": ["-o cali1 -g c", "-o cali2 -g a", "-j DROP"]}


def random_chain(rng, targets, more):
    return [" ".join([*(rng.choice(group) for group in (*_MATCHES, more) if group and rng.random() < 0.35),
                      rng.choice(targets)]) for _rule in range(rng.randrange(4))]


def rule_set(chains):
    tables = {"filter": Table(dict(_DISPATCH), {}), "nat": Table({}, {})}
    for (table, chain), rules in chains.items():
        tables[table].chains[chain] = rules
    return RuleSet(IPV4, tables, _NODE, _SETS.get)


def fate(parts):
    shares = {}
    for key, share in parts:
        shares[key] = shares.get(key, 0) + share
    return frozenset((key, round(share, 5)) for key, share in shares.items())


def traced(rules, packets, from_node):
    return fate(((verdict, *((branch.packets.destination, branch.packets.destination_port) if branch.original else
                             ((), ())), branch.new_source) if verdict == "ACCEPT" else (verdict, (), (), ""),
                 branch.share) for verdict, branch in trace(rules, packets, from_node))


def reported(shares, source):
    return fate(((*outcome[:3], outcome.new_source_of_itself if outcome.address == source else outcome.new_source),
                 share) for outcome, share in shares.items())


@pytest.mark.parametrize("seed", range(sample_size(10, 40)))
@pytest.mark.slow
@pytest.mark.seeded
def test_it_agrees_with_traces_of_all_packets_on_all_interfaces(seed):
    rng = random.Random(seed)
    old = {place: random_chain(rng, *choices) for place, choices in _CHAINS.items()}
    new = {**old, **{place: random_chain(rng, *_CHAINS[place]) for place in rng.sample(sorted(_CHAINS), 2)}}
    before, after = rule_set(old), rule_set(new)
    difference = compare_traffic(before, after)
    assert difference.complete
    for source, destination, (protocol, port) in product(_ADDRESSES, _ADDRESSES, [(6, 80), (6, 443), (17, 443)]):
        from_node = source == _ADDRESSES[0]
        packets = Packets(network_ranges(source), network_ranges(destination), single(protocol),
                          destination_port=single(port), state=NEW)
        changes = [change for change in difference.changes
                   if change.from_node == from_node and all(map(intersect, change.who.packets, packets))]
        said = {(reported(change.before, packets.source), reported(change.after, packets.source)) for change in changes}
        real = set()
        for incoming, outgoing in product(_INTERFACES[:1] if from_node else _INTERFACES, _INTERFACES):
            sent = packets._replace(in_interface=interface_names(incoming), out_interface=interface_names(outgoing))
            real.add((traced(before, sent, from_node), traced(after, sent, from_node)))
        said, real = ({pair for pair in pairs if pair[0] != pair[1]} for pairs in (said, real))
        assert real <= said, (source, destination, protocol, port)
        # Packets of the node may also change their interface on the way.
        assert from_node or real == said, (source, destination, protocol, port)


def compared(change, **size):
    budget = Budget(MOST_STEPS)
    return traffic_of([changed_node(change, **size)], lambda _rule: "", budget=budget), budget.used


@pytest.mark.parametrize(("change", "text"), [
    ("masquerading", "pods of the pool 10.244.0.0/16 and this node to the outside: masqueraded → source kept"),
    ("floating IP", "floating IP 203.0.113.7 from anywhere: 10.244.1.40 100 % → not translated"),
    ("blocked range",
     "unused addresses and ports of the blocked range 10.96.0.0/12 from other hosts: forwarded → dropped"),
    ("endpoint", "10.97.0.1:80 from anywhere: 10.244.2.1:8000 50 %, 10.244.2.2:8000 50 % → "
                 "10.244.2.2:8000 50 %, 10.244.9.9:8000 50 %")])
@pytest.mark.slow
def test_a_change_beside_a_real_felix(change, text):
    traffic, steps = compared(change)
    assert (traffic["complete"], traffic["changes"][-1]["text"]) == (True, text)
    assert steps < 50_000


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.slow
def test_the_work_grows_no_faster_than_pods_and_policies(change):
    (_small, few), (large, many) = (compared(change, pods=pods, policies=pods // 2) for pods in (12, 48))
    assert large["complete"]
    assert large["count"]
    assert many < 5 * few


@pytest.mark.slow
def test_many_services_do_not_use_up_the_budget():
    rules = changed_node("blocked range", pods=24, policies=12, services=20)
    assert traffic_of([rules], lambda _rule: "", budget=Budget(50_000))["complete"]


def test_a_comparison_ends_with_its_budget(monkeypatch):
    rules, results = changed_node("floating IP"), []
    for _run in range(2):
        budget = Budget(300)
        results.append((traffic_of([rules], lambda _rule: "", budget=budget), budget.used))
    assert results[0] == results[1]
    traffic, steps = results[0]
    assert steps < 400
    assert (traffic["complete"], traffic["unfinished"]) == (False, "the budget of 300 steps is used up")
    monkeypatch.setattr(rows, "MOST_STEPS", 300)
    gate = Gate(["masqueraded"])
    gaps = read_traffic(traffic_of([rules], lambda _rule: "")).gaps
    [refused] = refused_on_node([gap_harm(gap, None, gate) for gap in gaps], gate)
    assert refused.reason.startswith("not all connections were compared (the budget of 300 steps")


def test_the_outside_is_compared_before_single_services():
    traffic = traffic_of([changed_node("masquerading", services=30)], lambda _rule: "", limit=3)
    assert traffic["unfinished"] == "more than 3 destinations are affected"
    assert "pods of the pool 10.244.0.0/16 to the outside" in [change["subject"] for change in traffic["changes"]]


def test_a_rule_for_an_outgoing_interface_does_not_double_the_shares():
    def rules(endpoint):
        return RuleSet(IPV4, {"filter": Table({"OUTPUT": ["-o cali+ -j ACCEPT"]}, {}), "nat": Table({
            "OUTPUT": [f"-d 10.96.0.1/32 -j DNAT --to-destination {endpoint}"]}, {})}, _NODE)

    (change,) = compare_traffic(rules("10.0.0.5"), rules("10.0.0.6")).changes
    assert [*change.before.values(), *change.after.values()] == [1, 1]


def test_connections_of_a_node_whose_addresses_are_unknown():
    before, after = (RuleSet(IPV4, {"filter": Table({"OUTPUT": rules}, {})}, Addresses.of(IPV4, {}))
                     for rules in ([], ["-d 10.96.0.1/32 -j DROP"]))
    assert [change.from_node for change in compare_traffic(before, after).changes] == [True]


def test_service_ports_with_the_same_endpoint_stay_apart():
    rules = [f"-d 10.96.0.1/32 -p {name} -m {name} --dport 53 -j DNAT --to-destination 10.0.0.5:53"
             for name in ("tcp", "udp")]
    before, after = (RuleSet(IPV4, {"nat": Table({"PREROUTING": jumps, "services": rules}, {})}, _NODE)
                     for jumps in (["-j services"], []))
    assert [change.who.packets.protocol for change in compare_traffic(before, after).changes] == [single(6), single(17)]


@pytest.mark.parametrize(("chain", "old", "new", "texts"), [
    ("cali-cidr-block", ["-d 10.96.0.0/12 -j DROP"], ["-d 10.96.0.0/16 -j DROP"],
     ["blocked range 10.96.0.0/12 except 10.96.0.0/16 from other hosts: dropped → forwarded"]),
    ("cali-cidr-block", ["-d 10.96.0.0/13 -j DROP"], ["-d 10.96.0.0/12 -j DROP"],
     ["10.104.0.0/13 in the blocked range 10.96.0.0/12 from other hosts: forwarded → dropped"]),
    ("cali-cidr-block", [], ["-d 10.96.0.0/16 -j REJECT", "-d 192.0.2.9/32 -j REJECT"],
     [f"blocked range {cidr} from other hosts: forwarded → rejected" for cidr in ("10.96.0.0/16", "192.0.2.9")]),
    # Packets of a pod to its own address never reach the node.
    ("cali-fip-snat", ["-s 10.0.0.5/32 -d 10.0.0.5/32 -j SNAT --to-source 192.0.2.7"], [], [])])
def test_parts_of_named_ranges(chain, old, new, texts):
    table, hook = ("filter", "FORWARD") if chain == "cali-cidr-block" else ("nat", "POSTROUTING")
    before, after = (RuleSet(IPV4, {table: Table({hook: [f"-j {chain}"], chain: rules}, {})}, _NODE)
                     for rules in (old, new))
    change = RulesChange(before, after, (), KnownAddresses(names=address_names(before, after)))
    assert [row["text"] for row in traffic_of([change], lambda _rule: "")["changes"]] == texts
