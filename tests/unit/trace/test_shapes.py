# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A comparison that traces one destination of each shape has the result of one that traces them all."""

from __future__ import annotations

import sys
from random import Random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import port_name_in
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import service_in
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6, CurrentSet, Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import (
    SET,
    NftChain,
    NftSet,
    NftTable,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare import affected, difference
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.row_fields import describe_row
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.rows import compared_rows
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.series import Series
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.service_names import ServiceNames
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import RulesChange
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.summaries import Summaries
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.limits import MOST_STEPS, Budget
from ansible_collections.metal.nodenet.plugins.module_utils.trace.parse import from_iptables
from fuzz.budget import sample_size
from support.samples.builders import NEWEST, endpoint, endpoint_slice, service

FRONTEND, POD = {IPV4: "10.96.{}.{}", IPV6: "fd00:96:{}::{:x}"}, {IPV4: "10.244.{}.{}", IPV6: "fd00:244:{}::{:x}"}
NODE = {IPV4: "192.0.2.11", IPV6: "2001:db8::11"}
NARROW, WIDE = ("10.244.0.0/16", "fd00:244::/32"), ("10.244.0.0/15", "fd00:244::/31")
DATAPLANES = [("iptables", IPV4), ("nftables", IPV6), ("iptables", IPV6), ("nftables", IPV4)]
#: Rules of other programs and blocked ranges. Each hits one Service or one endpoint. The sets have that endpoint.
FOREIGN = [
    ("filter", "FORWARD", "-d {pod}/{bits} -j DROP"),
    ("filter", "FORWARD", "-m comment --comment blocked -d {pod}/{pair} -j REJECT"),
    ("filter", "FORWARD", "-m set --match-set listed dst -j DROP"),
    ("nft", "", "{ip} daddr @learned drop"),
    ("filter", "FORWARD", "-m conntrack --ctorigdst {frontend} -j DROP"),
    ("raw", "PREROUTING", "-d {frontend}/{bits} -j DROP"),
    ("nft", "", "{ip} daddr @listed drop"),
    ("filter", "FORWARD", "-s {pod}/{bits} -j DROP"),
    ("filter", "FORWARD", "-m iprange --dst-range {pod}-{pod} -j DROP"),
    ("filter", "FORWARD", "! -d {pod}/{bits} -m mark --mark 0x4000/0x4000 -j DROP"),
    ("filter", "FORWARD", "-d {pod}/{bits} -m mac --mac-source 02:00:00:00:00:01 -j DROP"),
    ("raw", "PREROUTING", "-d {frontend}/{bits} -m set --match-set listed src -j DROP"),
    ("nat", "PREROUTING", "-d {frontend}/{bits} -j DNAT --to-destination {pod}"),
    ("nat", "PREROUTING", "-d {frontend}/{pair} -j DNAT --to-destination {pod}"),
    ("nat", "POSTROUTING", "-d {pod}/{bits} -j SNAT --to-source {frontend}"),
    ("nft", "", "ct original {ip} daddr {frontend} drop"),
    ("nft", "", "{ip} daddr != @listed drop"),
]


def objects_of(family, number, pods=None, **spec):
    pods = pods or [POD[family].format(node, 4 * number) for node in (1, 2)]
    return [service(f"web{number}", clusterIP=FRONTEND[family].format(0, 4 * number), **spec),
            endpoint_slice(*(endpoint(pod, node=f"node{node}") for node, pod in enumerate(pods, 1)),
                           name=f"web{number}", service_name=f"web{number}", address_type=f"IPv{family[-1]}")]


def variants(family, number):
    pod = POD[family].format
    return [{}, {"sessionAffinity": "ClientIP"}, {"internalTrafficPolicy": "Local"}, {"pods": [NODE[family]]},
            {"pods": [pod(1, 4 * number), pod(1, 4 * number + 1)]}, {"pods": [pod(1, 4), pod(2, 4 * number)]},
            {"lb": [FRONTEND[family].format(1, number)], "externalTrafficPolicy": "Local",
             "loadBalancerSourceRanges": list(NARROW)},
            {"type": "NodePort", "ports": [{"name": "http", "port": 80, "nodePort": 30000 + number}]}]


def rules_of(mode, family, objects, cidrs, foreign=(), victim=1, version=NEWEST):
    options = ProxyOptions(version=PROXY_VERSIONS[version], node_name="node1", detect_local="cluster_cidr", cidrs=cidrs,
                           node_ips={family: NODE[family]}, local_addresses=(NODE[family],))
    cluster, tables = read_cluster(objects, options.version), {}
    if mode == "nftables":
        tables["kube-proxy"] = desired_table(cluster, options, family)[0]
    else:
        for name, table in desired_state(cluster, options, family)[0].tables.items():
            tables[name] = Table({chain.name: list(chain.rules) for chain in table.chains.values()}, {})
            for jump in table.jumps:
                tables[name].chains.setdefault(jump.parent, []).append(jump.rule)
    pod, (bits, ip) = POD[family].format(1, 4 * victim), (32, "ip") if family == IPV4 else (128, "ip6")
    for table, chain, form in foreign:
        rule = form.format(pod=pod, frontend=FRONTEND[family].format(0, 4 * victim), bits=bits, pair=bits - 1, ip=ip)
        if table == "nft":
            tables["inet other"] = NftTable(
                {"listed": NftSet(SET, [], {pod: ""}), "learned": NftSet(SET, ["flags dynamic"], {pod: ""})},
                {"forward": NftChain(["type filter hook forward priority -5; policy accept;"], [rule])})
        else:
            tables.setdefault(table, Table({}, {})).chains.setdefault(chain, []).insert(0, rule)
    ipsets = {"listed": CurrentSet("hash:ip", "inet" if family == IPV4 else "inet6", 10, frozenset([pod]))}
    return RuleSet(family, tables, Addresses.of(family, {"eth0": [NODE[family]]}), ipsets.get)


def rows_with_steps(mode, states):
    rows, [comparison], _error = compared_rows([RulesChange(states[0], states[-1])],
                                               port_name_in if mode == "iptables" else service_in, sys.maxsize)
    assert rows and not comparison.unfinished
    series = Series(states)
    return [(describe_row(row, content, has_chains=False), content.changes,
             [part.step for part in series.parts(row, content)]) for row, content in rows]


@pytest.mark.seeded
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sample_size(len(FOREIGN), 1000)))
def test_the_result_is_that_of_the_full_comparison(seed, monkeypatch):
    random, (mode, family) = Random(seed), DATAPLANES[seed % len(DATAPLANES)]
    usual, other = random.choice([0, 0, 1, 2, 4, 5, 6]), random.randrange(8)
    objects = [item for number in range(1, 9)
               for item in objects_of(family, number, **variants(family, number)[other if number % 4 == 0 else usual])]
    foreign = [FOREIGN[seed % len(FOREIGN)]]
    fixed = {"victim": random.choice([1, 3, 6]), "version": random.choice(["1.33", NEWEST])}
    states = [rules_of(mode, family, random.choice([objects, objects, []]), NARROW, random.choice([foreign, []]),
                       **fixed),
              rules_of(mode, family, objects, NARROW, foreign, **fixed),
              rules_of(mode, family, random.choice([objects, objects[:8]]), WIDE, foreign, **fixed)]
    # These few Services are treated as many.
    monkeypatch.setattr(affected, "_MANY_ADDRESSES", 0)
    monkeypatch.setattr(difference, "FEWEST_DESTINATIONS", 0)
    monkeypatch.setattr(from_iptables, "_LONG_CHAIN", 0)
    quick = rows_with_steps(mode, states)
    monkeypatch.setattr(difference, "FEWEST_DESTINATIONS", sys.maxsize)
    monkeypatch.setattr(from_iptables, "_LONG_CHAIN", sys.maxsize)
    monkeypatch.setattr(ServiceNames, "_only_translator", lambda *_arguments: "")
    assert quick == rows_with_steps(mode, states)


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "family"), DATAPLANES)
def test_more_services_of_one_kind_need_no_more_traces(mode, family):
    def steps(count):
        objects = [item for number in range(1, count) for item in objects_of(family, number)]
        summaries = Summaries(Budget(MOST_STEPS))
        before, after = (rules_of(mode, family, objects, cidrs) for cidrs in (NARROW, WIDE))
        assert len(difference.compare_traffic(before, after, summaries=summaries).changes) == count - 1
        return summaries.budget.used

    assert steps(60) == steps(35)


#: Rules of another program about one port, or about some.
ABOUT_PORTS = ["", "tcp dport {port} drop", "th dport 20-{port} drop", "tcp dport {{ 25, {port} }} reject",
               "tcp dport ssh drop", "ct original proto-dst {port} drop", "udp dport != {port} drop"]


def with_floating_ips(lists, foreign=""):
    """Return rules with a floating IP for each list. None stands for all ports."""
    rules = []
    for number, ports in enumerate(lists, 1):
        address, target = f"ip daddr 198.18.0.{4 * number}", f"dnat to 10.244.1.{4 * number}"
        rules += [f"{address} {target}"] if ports is None else [
            *(f"{address} {listed} {target}" for listed in ports), f"{address} drop"]
    chains = {"fip-dnat": NftChain((), rules),
              "in": NftChain(["type nat hook prerouting priority -101; policy accept;"], ["jump fip-dnat"])}
    other = NftChain(["type filter hook forward priority 0; policy accept;"], [foreign] if foreign else [])
    return RuleSet(IPV4, {"ip nodenet": NftTable({}, chains), "inet other": NftTable({}, {"forward": other})},
                   Addresses.of(IPV4, {"eth0": [NODE[IPV4]]}))


@pytest.mark.seeded
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sample_size(2 * len(ABOUT_PORTS), 500)))
def test_floating_ips_with_other_ports_have_the_result_of_the_full_comparison(seed, monkeypatch):
    random = Random(seed)
    ports = [random.choice([random.randrange(18, 30), random.randrange(1000, 1050)]) for _number in range(10)]
    forms = ["tcp dport {0}", "tcp dport {{ {0}, {1} }}", "udp dport {0}-{1}", "tcp dport {0}-{2}"]
    old, new = ([[form.format(port, port + 2, port + 100)] for port in ports] for form in random.sample(forms, 2))
    foreign = ABOUT_PORTS[seed % len(ABOUT_PORTS)].format(port=ports[3])
    states = [with_floating_ips(random.choice([[], old, [None] * len(ports)]), foreign),
              with_floating_ips(old, foreign), with_floating_ips(new, foreign)]
    monkeypatch.setattr(difference, "FEWEST_DESTINATIONS", 0)
    quick = rows_with_steps("nftables", states)
    monkeypatch.setattr(difference, "FEWEST_DESTINATIONS", sys.maxsize)
    assert quick == rows_with_steps("nftables", states)


@pytest.mark.parametrize("form", ["tcp dport {0}", "udp dport {0}-{1}"])
def test_more_floating_ips_with_other_ports_need_no_more_traces(form):
    def steps(count):
        lists = [[form.format(2000 + 10 * number, 2003 + 10 * number)] for number in range(count)]
        summaries = Summaries(Budget(MOST_STEPS))
        assert difference.compare_traffic(with_floating_ips([]), with_floating_ips(lists), summaries=summaries).changes
        return summaries.budget.used

    assert steps(60) == steps(35)


def test_the_last_step_owns_an_effect_that_was_undone_in_between():
    states = [rules_of("iptables", IPV4, objects_of(IPV4, 1), cidrs) for cidrs in (NARROW, WIDE, NARROW, WIDE)]
    assert [steps for _row, _changes, steps in rows_with_steps("iptables", states)] == [[2]]
