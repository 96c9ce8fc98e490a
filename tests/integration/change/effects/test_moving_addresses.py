# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A floating IP that moves takes its keys and its address along, and a plan pins them and the egress entries."""

from __future__ import annotations

import socket
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import BY_CAUSE, Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import judge_fleet
from support.drivers.planning import ForkedModules, changes_of
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node

ADDRESS, PODS = "192.0.2.25", "10.244.0.0/16"
KEYS = {"outgoing": True, "ports": [25, 587]}


@pytest.fixture
def hosts():
    with ExitStack() as stack:
        created = {f"node{number}": stack.enter_context(node()) for number in (1, 2)}
        for number, host in enumerate(created.values(), 1):
            host.add_interface("eth0", [f"192.0.2.1{number}/24", f"192.0.2.2{number}/24"])
            host.add_interface("cali1", [])
            host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
            host.ip("route", "replace", "default", "via", "192.0.2.1")
            host.ip("route", "add", f"10.244.{number}.10", "dev", "cali1")
            host.iptables("-t", "nat", "-A", "POSTROUTING", "-s", PODS, "!", "-d", PODS, "-j", "MASQUERADE")
        yield created


def mappings(host, holder, keys):
    return [{"external": ADDRESS, "internal": f"10.244.{host[-1]}.10", **keys}] if host == holder else []


def test_a_move_is_no_loss_unless_it_drops_a_key_or_a_port(hosts, tmp_path):
    """keepalived has moved the address, so sshd has it on the new node until the rules follow."""
    def modules(host, holder, keys):
        return ForkedModules(hosts[host], {"floating_ip": {
            "mappings": mappings(host, holder, keys), "pod_networks": [PODS], "families": ["ipv4"], "remember": True,
            "state_dir": str(tmp_path / host)}})

    def refused(keys):
        fleet = judge_fleet(changes_of(modules(host, "node2", keys).plan(), host, Gate([BY_CAUSE])) for host in hosts)
        return [harm.reason for harm in fleet.verdict.refused]

    modules("node1", "node1", KEYS).results(check=False)
    hosts["node2"].ip("addr", "add", f"{ADDRESS}/32", "dev", "eth0")
    with hosts["node2"].new_socket(socket.AF_INET, socket.SOCK_STREAM) as server:
        server.bind(("", 22))
        server.listen()
        assert refused(KEYS) == []
        assert refused({"ports": [25]}) == ["servers outside no longer see it as the source of its pod",
                                            "connections to port 587/tcp are dropped"]


@pytest.mark.slow
def test_a_pinned_run_writes_only_the_planned_entries_and_moves_a_floating_ip_in_one_batch(hosts, tmp_path):
    fleet = DrivenFleet(
        tmp_path, hosts, persistence_units="never", node_prerequisites=False, node_kube_nat=False, node_calico_nat=True,
        node_families=["ipv4"], calico_nat_masq_pools=[], node_pod_networks=[PODS], node_cluster="cluster.json",
        calico_nat_service_loop_block_cidrs=[], node_name="{{ inventory_hostname }}", nodenet_serial=[1])
    fleet.write("cluster.json", cluster(["10.244.1.10"]))
    (tmp_path / "host_vars").mkdir(exist_ok=True)

    def set_lists(holder, address):
        for host in hosts:
            fleet.write(f"host_vars/{host}.yml", {
                "calico_nat_floating_ip_mappings": mappings(host, holder, {**KEYS, "announce": True}),
                "node_egress": [{"from": PODS, "to": ["198.51.100.10"], "address": address.replace("N", host[-1])}]})

    set_lists("node1", "keep")
    fleet.role("node").ok()
    set_lists("node2", "192.0.2.2N")
    plan = fleet.run("metal.nodenet.plan").ok()
    assert "(to 198.51.100.10): keep → 192.0.2.21 on node1, 192.0.2.22 on node2" in plan.flat, plan.text
    assert sorted(entry["kind"] for entry in fleet.read(".nodenet/plan.json")["entries"] if entry["sign"] == "~") == [
        "egress entry", "floating IP"]
    set_lists("node2", "192.0.2.1N")
    fleet.role("node", nodenet_plan=".nodenet/plan.json").failed("node_egress has changed since the plan")
    set_lists("node2", "192.0.2.2N")
    written = fleet.role("node", nodenet_plan=".nodenet/plan.json").ok()
    assert "node[1-2] are written in one batch" in written.flat and "the outside will see" not in written.flat
    assert "snat to 192.0.2.22" in hosts["node2"].exec("nft", "list", "table", "ip", "nodenet")
    fleet.write("pool.yml", {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "new"},
                             "spec": {"cidr": "10.245.0.0/16"}})
    for access in ({}, {"nodenet_access": "none"}):
        preview = fleet.run("metal.nodenet.plan", nodenet_proposed="pool.yml", **access).ok()
        assert "LOSS" not in preview.text
