# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A review refuses a run that breaks an expectation, and reports those that have failed before."""

from __future__ import annotations

import json
import shutil
from contextlib import ExitStack
from itertools import count
from xml.etree import ElementTree

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_counts, format_entries
from support.drivers.planning import ForkedModules, record_plan
from support.drivers.role import DrivenFleet
from support.harness.node import node
from support.networks.reviewed_site import Site
from support.samples.builders import endpoint, endpoint_slice, service

POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:244::/32", "masquerade": True}]
PORTS = [{"name": "http", "port": 80, "nodePort": 30080}]
API = service("api", ports=PORTS, lb=["203.0.113.10"], loadBalancerSourceRanges=["198.51.100.0/25"])
OTHER = service("other", clusterIP="10.96.0.11")
MAIL = {"external": "203.0.113.70", "internal": "10.244.1.25"}
LIST = [{"name": "internet", "from": "pods", "to": "outside", "masqueraded": True},
        {"name": "database", "from": "pods", "to": "10.50.0.10:5432", "masqueraded": True},
        {"name": "partner", "from": "198.51.100.100", "to": "default/api"},
        {"name": "stranger", "from": "198.51.100.200", "to": "203.0.113.10:80", "works": False},
        {"name": "mail", "from": "outside", "to": "203.0.113.70:25", "reaches": "10.244.1.25"}]


def connect(host, number):
    host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
    host.add_interface("cali1", [])
    for gateway in ("192.0.2.1", "2001:db8::1"):
        host.ip("route", "add", "default", "via", gateway)
    for pod in (f"10.244.{number}.5", f"10.244.{number}.25", f"fd00:244:{number}::5"):
        host.ip("route", "add", pod, "dev", "cali1")


def options(host, **changes):
    of_modules = {
        "kube_nat_chains": {"services": [API, OTHER], "nodeport_addresses": ["192.0.2.0/24"], "endpoint_slices": [
            endpoint_slice(endpoint("10.244.1.5", node="node1"), service_name="api")]},
        "calico_masq": {"pools": POOLS}, "floating_ip": {"mappings": [MAIL] if host == "node1" else []},
        "service_loop_block": {"cidrs": []}}
    return {module: {"node_name": host, "state_dir": "/nonexistent",
                     **{name: changes.get(name, value) for name, value in values.items()}}
            for module, values in of_modules.items()}


class Reviews:
    """node1 and node2 have rules, and node3 is new."""

    def __init__(self, stack, folder):
        self.nodes, self._folders = {}, (folder / str(number) for number in count())
        for number in (1, 2, 3):
            host = self.nodes[f"node{number}"] = stack.enter_context(node())
            host.add_interface("eth0", [f"192.0.2.1{number}/24", f"2001:db8::1{number}/64"])
            connect(host, number)
            if number < 3:
                ForkedModules(host, options(f"node{number}")).results(check=False)

    def review(self, expect=tuple(LIST), **changes_by_host):
        folder = next(self._folders)
        for host, changes in changes_by_host.items():
            modules = ForkedModules(self.nodes[host], options(host, **changes), list(expect))
            results = modules.results(check=True)
            record_plan(NodePlan(results, modules.outlook(results, is_gate=True)), folder, host, Gate())
        fleet = read_fleet(folder, changes_by_host, {}, has_all_hosts=True)
        self.text = " ".join(" ".join([*(line for line, _red in format_entries(fleet)), *format_counts(fleet)]).split())
        states = {entry.subject: entry.state for entry in fleet.expectations if entry.state != "met"}
        assert {harm.subject for harm in fleet.verdict.refused} == {name for name in states if states[name] == "broken"}
        return {name.removeprefix("expect:"): state for name, state in states.items()}


@pytest.fixture(scope="module")
def reviews(tmp_path_factory):
    with ExitStack() as stack:
        yield Reviews(stack, tmp_path_factory.mktemp("reviews"))


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("changes", "broken", "text"), [
    ({}, "", "5 expectations: 5 met"),
    ({"cidrs": ["10.96.0.0/12"], "endpoint_slices": [endpoint_slice("10.244.2.6", service_name="api")]}, "", "5 met"),
    ({"pools": POOLS[:1]}, "internet", "IPv6 outside 443/tcp: not masqueraded: fd00:244:1::5 is in no pool"),
    ({"pools": [*POOLS, {"cidr": "10.50.0.0/16", "masquerade": False}]}, "database", "in the pool 10.50.0.0/16"),
    ({"cidrs": ["10.50.0.0/24"]}, "database", "from 10.244.1.5: dropped by the blocked range 10.50.0.0/24"),
    ({"cidrs": ["198.51.100.0/24"]}, "partner", "the reply is dropped by the blocked range 198.51.100.0/24"),
    ({"mappings": []}, "mail", "no rule leads it to a pod"),
    ({"mappings": [{**MAIL, "internal": "10.244.1.5"}]}, "mail", "the floating IP leads it to 10.244.1.5"),
    ({"nodeport_addresses": ["192.0.3.0/24"]}, "partner", "this node has no address in 192.0.3.0/24"),
    ({"services": [service("api", ports=PORTS, lb=["203.0.113.10"])]}, "stranger", "it gets through"),
    ({"endpoint_slices": []}, "partner", "has no ready endpoints")])
@pytest.mark.guarantee(11)
def test_a_mistake_breaks_its_expectation(reviews, changes, broken, text):
    assert reviews.review(node1=changes) == ({broken: "broken"} if broken else {}), reviews.text
    assert text in reviews.text


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("match", "state"), [
    ("--dport 30080 -j DROP", None), ("--dport 30000:32767 -j DROP", "unknown"), ("--sport 51820 -j DROP", None),
    ("--sport 51820 -j NOTRACK", None), ("-m multiport --dports 30080,30443,40000 -j DROP", None)])
def test_a_rule_for_a_few_source_ports_decides_nothing(reviews, match, state):
    rule, node1 = ["PREROUTING", "-t", "raw", "-p", "tcp", *match.split()], reviews.nodes["node1"]
    node1.iptables("-A", *rule)
    try:
        assert reviews.review([{**LIST[2], "to": "203.0.113.10:80"}], node1={}).get("partner") == state, reviews.text
    finally:
        node1.iptables("-D", *rule)


@pytest.mark.slow
def test_a_service_that_the_run_removes_is_broken_by_name_and_by_address(reviews):
    expect = [LIST[2], {"name": "address", "from": "pods", "to": "10.96.0.10:80"}]
    assert reviews.review(expect, node1={"services": [OTHER]}) == {"partner": "broken", "address": "broken"}


@pytest.mark.slow
def test_a_service_whose_pods_are_gone_or_not_ready_stops_no_write(reviews):
    unready = [endpoint_slice(endpoint("10.244.1.5", ready=False), service_name="api")]
    empty = [endpoint_slice(service_name="api")]
    assert reviews.review(node1={"endpoint_slices": unready}, node2={"endpoint_slices": empty}) == {"partner": "unmet"}


@pytest.mark.slow
def test_a_first_write_must_meet_the_list(reviews):
    assert reviews.review(LIST[:4], node3={}) == {}
    assert reviews.review(LIST[:4], node3={"pools": POOLS[:1]}) == {"internet": "broken"}


@pytest.mark.slow
def test_a_floating_ip_may_move_with_its_pod(reviews):
    expect, left = [{"name": "mail", "from": "outside", "to": "203.0.113.70:25"}], {"mappings": []}
    assert reviews.review(expect, node1=left, node2={"mappings": [{**MAIL, "internal": "10.244.2.25"}]}) == {}
    assert reviews.review(expect, node1=left, node2={"mappings": [MAIL]}) == {"mail": "broken"}


@pytest.mark.slow
def test_what_names_nothing_is_never_met(reviews):
    entries = {"typo": {"to": "default/apy", "works": False}, "port": {"to": "default/api:81"},
               "nowhere": {"to": "203.0.113.99:25", "works": False}, "family": {"to": "default/api", "family": "ipv6"},
               "pod": {"to": "203.0.113.70:25", "reaches": "mail/smtp-0"}}
    expect = [{"name": name, "from": "outside", **entry} for name, entry in entries.items()]
    assert reviews.review(expect, node1={}) == {**dict.fromkeys(entries, "unmet"), "pod": "unknown"}
    assert reviews.review(expect[-1:], node1={"mappings": []}) == {"pod": "broken"}


@pytest.mark.parametrize(("action", "state"), [("drop", "unmet"), ("meta hour > 3600 drop", "unknown")])
@pytest.mark.slow
def test_the_rules_of_other_programs_count(reviews, action, state):
    host = reviews.nodes["node1"]
    host.exec("nft", f"table inet site {{ chain f {{ type filter hook forward priority 5; "
                     f"tcp dport 5432 {action}; }}; }}")
    try:
        assert reviews.review(node1={"cidrs": ["10.96.0.0/12"]}) == {"database": state}
    finally:
        host.exec("nft", "delete table inet site")
    assert "in chain f of table inet site" in reviews.text


def driven_site(stack, folder, way):
    site = Site(stack, folder, way)
    site.fleet = DrivenFleet(folder, site.fleet.nodes)
    return site


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("way", ["apply", "role"])
def test_a_play_refuses_without_the_gate_and_a_pin_covers_the_list(tmp_path, way):
    lists = {"node_expect": [{"from": "pods", "to": "shop/cart"}, {"from": "pods", "to": "outside", "via": "typo"}],
             "node_expect__edge": [{"from": "outside", "to": "shop/web", "via": "nodes"}]}
    narrow = {"node2": {"kube_nat_nodeport_addresses": ["203.0.113.0/24"]}}
    with ExitStack() as stack:
        site = driven_site(stack, tmp_path, way)
        for number, host in enumerate(site.fleet.nodes.values(), 1):
            connect(host, number)
        site.set(**lists)
        site.review().failed("3 expectations: 2 met, 1 not met before or after this run",
                             "Expectations that protect nothing are refused: expectation pods to outside via typo")
        site.export(pod=25)
        site.set(narrow, **lists)
        assert site.is_refused("expectation outside to shop/web via nodes")
        site.review().failed("BREAK ! expectation outside to shop/web via nodes node2", "IPv4 node port 30080/tcp")
        [junit] = (tmp_path / "reports").glob("*.xml")
        assert {case.get("name") for case in ElementTree.parse(junit).findall(".//testcase[failure]")} == {
            "node1", "node2", "expectation outside to shop/web via nodes", "expectation pods to outside via typo"}
        assert site.is_refused("node_expect no longer has", nodenet_plan=site.plan, node_expect__edge=[])
        site.write(*site.printed_option(), nodenet_plan=site.plan).ok()
        assert site.hosts_with("-d 203.0.113.12") == ["node2"]


@pytest.mark.slow
def test_a_new_node_is_judged_with_its_next_pods_and_sysctls_and_the_export_warns(tmp_path):
    with ExitStack() as stack:
        site = driven_site(stack, tmp_path, "role")
        export = site.fleet.read("cluster.json")
        export["items"][0]["spec"] = {"podCIDRs": ["10.244.7.0/24", "fd00:245:5::/64"]}
        export["items"] += [
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "smtp-0", "namespace": "mail"},
             "spec": {"nodeName": "node2"}, "status": {"podIP": MAIL["internal"]}},
            service("api", clusterIP="10.96.0.99", lb=["203.0.113.10"], externalTrafficPolicy="Local")]
        site.fleet.write("cluster.json", export)
        host = site.fleet.nodes["node1"]
        host.module(state="absent")
        shutil.rmtree(site.fleet.state_dir("node1"))
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
        site.set(node_calico_nat=True, calico_nat_masq_pools=POOLS, calico_nat_floating_ip_mappings=[MAIL],
                 calico_nat_service_loop_block_cidrs=[], node_prerequisites=True, kube_nat_detect_local={"cidrs": []},
                 node_expect=[LIST[0], {**LIST[4], "reaches": "mail/smtp-0"}])
        site.review("--limit=node1").failed(
            "the pods at fd00:245:5::/64 are in no pool", "which is a pod of node2", "balancer of default/api only",
            "it applies to none of the hosts that were read")
        [harm] = [harm for harm in site.fleet.read(site.plan)["verdict"]["harms"] if harm["ruling"] == "refused"]
        assert "IPv6 outside 443/tcp: not masqueraded: fd00:245:5:" in json.dumps(harm)


def test_a_closed_port_of_a_floating_ip_is_blocked_on_its_node(reviews):
    closed = {"name": "closed", "from": "outside", "to": "203.0.113.70:22", "works": False}
    expect = [LIST[4], closed, {**closed, "name": "of-pods", "from": "pods"},
              {"name": "submission", "from": "outside", "to": "203.0.113.70:587"}]
    mail = {**MAIL, "ports": [25, 587]}
    assert reviews.review(expect, node1={"mappings": [mail]}, node2={}) == {}, reviews.text
    assert reviews.review(expect, node1={"mappings": [{**mail, "ports": [25]}]}, node2={}) == {"submission": "broken"}
    assert "the key ports of the floating IP lacks this port" in reviews.text
