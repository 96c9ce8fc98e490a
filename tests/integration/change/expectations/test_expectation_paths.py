# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An expectation covers its whole path, the old objects and each uplink, and refuses only what the run causes."""

from __future__ import annotations

from contextlib import ExitStack
from itertools import count

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations import tracing
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import (
    ReviewedUse,
    ReviewStore,
    save_record,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_counts, format_entries
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.decision import _judge_alone
from support.drivers.planning import ForkedModules, changes_of, record_plan
from support.drivers.role import DrivenFleet
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = pytest.mark.slow
PORTS = [{"name": "http", "port": 80, "nodePort": 30080}]
MAIL = {"external": "203.0.113.70", "internal": "10.244.2.5"}
WEB = {"from": "outside", "to": "default/web", "via": "node1"}
BLOCKED = {"node2": {"cidrs": ["10.244.2.0/28"]}}


def export(pods=("10.244.2.5",), **spec):
    nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
              "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}} for number in (1, 2)]
    return {"apiVersion": "v1", "kind": "List", "items": [
        *nodes, service("web", **{"ports": PORTS, "lb": ["203.0.113.10"], **spec}),
        endpoint_slice(*(endpoint(pod, node="node2") for pod in pods), service_name="web")]}


def from_api(objects):
    """Mark objects as those of an API server. In hand-written ones, a misspelling is refused before any trace."""
    return {**objects, "items": [{**item, "metadata": {**item["metadata"], "resourceVersion": "1"}}
                                 for item in objects["items"]]}


class Pair:
    """Two nodes with rules. node2 has the pod of the Service and a floating IP, and node1 a second uplink."""

    def __init__(self, stack, folder):
        self.nodes = {name: stack.enter_context(node()) for name in ("node1", "node2")}
        self.fleet, self._numbers = DrivenFleet(folder, self.nodes), count()
        self.fleet.write("cluster.json", export())
        for number, (name, host) in enumerate(self.nodes.items(), 1):
            host.add_interface("eth0", [f"192.0.2.1{number}/24"])
            host.add_interface("cali1", [])
            host.exec("sh", "-ec", "sysctl -qw net.ipv4.ip_forward=1; ip route add default via 192.0.2.1;"
                      f"ip route add 10.244.{number}.5 dev cali1; ip route add 10.250.{number}.0/24 dev cali1;"
                      f"ip route add 10.244.{3 - number}.0/24 via 192.0.2.1{3 - number}")
            self._modules(name).results(check=False)
        self.nodes["node1"].add_interface("eth1", ["198.18.0.11/24"])
        self.nodes["node1"].exec("sh", "-ec", """
            ip rule add from 198.18.0.11 table 9; ip route add default via 198.18.0.1 table 9
            sysctl -qw net.ipv4.conf.all.rp_filter=1; ip address add 203.0.113.99/32 dev eth0
            iptables -A INPUT -i eth0 -p tcp --dport 22 -j DROP; iptables -A OUTPUT -p tcp --sport 23 -j DROP""")

    def _modules(self, name, expect=(), cidrs=(), mappings=None):
        common = {"node_name": name, "state_dir": str(self.fleet.state_dir(name)), "families": ["ipv4"]}
        if mappings is None:
            mappings = [MAIL] if name == "node2" else []
        return ForkedModules(self.nodes[name], {
            "kube_nat_chains": {**common, "cluster": str(self.fleet.folder / "cluster.json"), "remote_src": True},
            "floating_ip": {**common, "mappings": mappings}, "service_loop_block": {**common, "cidrs": list(cidrs)}},
            expect)

    def plan(self, name, entry, **changes):
        modules = self._modules(name, [entry], **changes)
        results = modules.results(check=True)
        return NodePlan(results, modules.outlook(results, is_gate=True))

    def review(self, entry, hosts=("node1", "node2"), objects=None, **changes):
        """Return the state of an entry, and the summary."""
        self.fleet.write("cluster.json", objects or export())
        folder = self.fleet.folder / str(next(self._numbers))
        for name in hosts:
            record_plan(self.plan(name, entry, **changes.get(name, {})), folder, name, Gate())
        fleet = read_fleet(folder, hosts, {}, has_all_hosts=len(hosts) == 2)
        [state] = [expectation.state for expectation in fleet.expectations]
        assert bool(fleet.verdict.refused) == (state == "broken")
        lines = [*(line for line, _red in format_entries(fleet)), *format_counts(fleet)]
        return state, " ".join(" ".join(lines).split())


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with ExitStack() as stack:
        yield Pair(stack, tmp_path_factory.mktemp("pair"))


def check(result, state, text):
    assert result[0] == state and text in result[1], result


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("entry", "run", "state", "text"), [
    (WEB, BLOCKED, "broken", "from node1: dropped by the blocked range 10.244.2.0/28"),
    (WEB, {"hosts": ["node1"]}, "met", "1 met as far as traced (not traced on node2)"),
    ({"from": "node1", "to": "default/web"}, {**BLOCKED, "hosts": ["node2"]}, "broken", "from other nodes: dropped"),
    ({"from": "node2", "to": "node1:22"}, {}, "unmet", "on node1, dropped by the rule"),
    ({"from": "node2", "to": "node1:30080"}, BLOCKED, "broken", "blocked range"),
    ({"from": "10.244.1.5", "to": "203.0.113.70:25", "reaches": "10.244.2.5"}, {"node2": {"mappings": []}}, "broken",
     "no rule leads it to a pod"),
    ({"from": "pods", "to": "10.50.0.0/16:80"}, {"node1": {"cidrs": ["10.50.7.0/30"]}}, "broken", "in part, dropped"),
    ({**WEB, "from": "198.51.100.0/24"}, {"node1": {"cidrs": ["198.51.100.8/30"]}}, "broken", "in part, the reply")])
def test_each_node_and_address_of_a_path_counts(pair, entry, run, state, text):
    check(pair.review(entry, **run), state, text)


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("entry", "run", "state", "text"), [
    (WEB, {"objects": export(lb=[], type="NodePort")}, "broken", "no longer has this frontend"),
    ({**WEB, "frontend": "load_balancer"}, {"objects": export(externalTrafficPolicy="Local")}, "broken", "is Local"),
    ({"from": "outside", "to": "203.0.113.10:80"}, {"objects": export(externalTrafficPolicy="Local")}, "met", ""),
    ({"from": "outside", "to": "203.0.113.70:25"}, {"node1": {"mappings": [MAIL]}}, "broken", "no pod of this node"),
    (WEB, {"objects": export(pods=[])}, "unmet", "no ready endpoints"),
    (WEB, {"objects": export(pods=["10.244.2.6"])}, "broken", "no pod at 10.244.2.6"),
    (WEB, {"objects": export(pods=["10.244.2.5", "10.244.2.6"])}, "unmet", "1 expectation: 1 not met 2 nodes"),
    (WEB, {"objects": from_api(export(ports=[{**PORTS[0], "name": "www"}]))}, "broken",
     "no EndpointSlice with this port"),
    (WEB, {"objects": {**export(), "items": [*export()["items"][:-1], endpoint_slice(service_name="other")]},
           "hosts": ["node1"]}, "broken", "no EndpointSlice"),
    ({"from": "node1", "to": "default/web"},
     {**BLOCKED, "hosts": ["node2"], "objects": {**export(), "items": export()["items"][2:]}}, "broken", "other nodes"),
    (WEB, {"objects": export(pods=[f"10.250.2.{number}" for number in range(1, 200)]),
           "node1": {"cidrs": ["10.250.2.77/32"]}}, "broken", "blocked range 10.250.2.77")])
def test_a_break_is_what_was_met_and_the_run_ends(pair, entry, run, state, text):
    check(pair.review(entry, **run), state, text)


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("to", "state", "text"), [
    ("node1:22", "unmet", "in part"), ("198.18.0.11:22", "unmet", "a process"), ("192.0.2.11:22", "met", ""),
    ("192.0.2.11:23", "unmet", ""), ("192.0.2.11:32022", "unmet", "a process"),
    ("203.0.113.99:6443", "unmet", "a process"), ("203.0.113.10:81", "unmet", "in a loop")])
def test_only_a_dropped_request_is_blocked(pair, to, state, text):
    check(pair.review({**WEB, "to": to, "works": False}, ["node1"]), state, text)


def test_after_the_time_limit_an_entry_is_unknown(pair, monkeypatch):
    monkeypatch.setattr(tracing, "TIME_LIMIT", 0)
    check(pair.review(WEB, ["node1"], node1={"cidrs": ["10.50.0.0/16"]}), "unknown", "time limit")


def test_before_its_batch_a_node_is_judged_with_the_paths_of_the_others(pair, monkeypatch, tmp_path):
    monkeypatch.setattr("ansible.constants.DEFAULT_LOCAL_TMP", str(tmp_path))
    with ReviewStore.locked() as store:
        store.uses.append(ReviewedUse("use", "node", ["node1", "node2"]))
    pair.fleet.write("cluster.json", export())
    entry = {**WEB, "from": "pods", "frontend": "cluster_ip"}
    first, judged = (changes_of(pair.plan(host, entry), host, Gate()) for host in pair.nodes)
    save_record("use", first)
    changes = changes_of(pair.plan("node2", entry, cidrs=["10.244.1.0/24"]), "node2", Gate())
    [harm] = _judge_alone(changes, judged, "use").refused
    assert harm.finding.reason == "the reply is dropped by the blocked range 10.244.1.0/24"


def test_a_repair_after_a_flush_is_no_first_write(tmp_path):
    with ExitStack() as stack:
        flushed = Pair(stack, tmp_path)
        flushed.nodes["node1"].exec("sh", "-ec", "for t in nat filter; do iptables -t $t -F; iptables -t $t -X; done")
        check(flushed.review({**WEB, "to": "default/typo"}, ["node1"]), "unmet", "no Service")


def test_a_host_without_the_entry_cannot_break_it(pair):
    fleet = pair.fleet
    fleet.write("cluster.json", export())
    (fleet.folder / "host_vars").mkdir(exist_ok=True)
    fleet.write("host_vars/node1.json", {"node_expect": [WEB]})
    fleet.write("host_vars/node2.json", {"calico_nat_service_loop_block_cidrs": BLOCKED["node2"]["cidrs"]})
    fleet.set_variables(node_cluster="cluster.json", node_name="{{ inventory_hostname }}", node_calico_nat=True,
                        node_families=["ipv4"], node_prerequisites=False, node_persistence=False,
                        calico_nat_masq=False, calico_nat_floating_ip=False, calico_nat_host_ips=False,
                        calico_nat_service_loop_block_cidrs=[])
    fleet.role("node").failed("BREAK ! expectation outside to default/web via node1 node2")
    assert "10.244.2.0/28" not in pair.nodes["node2"].exec("iptables-save")
