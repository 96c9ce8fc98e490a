# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The procedures of the manual end with a working node, with the inventory of the README and the kubelet's chains."""

from __future__ import annotations

import pytest
from support.drivers.role import DrivenFleet
from support.fakes.kubelet_chains import load_kubelet
from support.harness.agent import Agent
from support.harness.fleet import cluster
from support.harness.node import LOCK
from support.networks.calico_pods import CLIENT, NODE, PORT, serving_pods
from support.packets.traffic import Reply, request, run_server
from support.samples.builders import endpoint

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("routing")]


@pytest.fixture
def network(nft_node):
    with serving_pods(nft_node) as pods, run_server(pods.pod_nodes[1], "web", 8080):
        yield pods


@pytest.fixture
def fleet(nft_node, tmp_path):
    fleet = DrivenFleet(
        tmp_path, {"node1": nft_node}, node_cluster="cluster.json", kube_nat_detect_local={"cidrs": ["10.244.0.0/16"]},
        node_name="node1", node_calico_nat=True,
        calico_nat_masq_pools=[{"cidr": "10.244.0.0/16", "masquerade": True}],
        node_refuse=["losses"], persistence_units="never",
        node_expect=[{"from": "pods", "to": "outside", "masqueraded": True}, {"from": "pods", "to": "default/web0"}],
        prerequisites_install=False, prerequisites_br_netfilter=False,
        prerequisites_sysctl_file=f"{tmp_path}/sysctl.conf", prerequisites_modules_file=f"{tmp_path}/modules.conf")
    fleet.write("cluster.json", cluster([endpoint("10.244.2.5", node="node1")], nodes=["node1"]))
    return fleet


def assert_works_also_after_a_reboot(network, fleet, source=NODE):
    def assert_works():
        assert request(network.pod_nodes[0], "tcp", "10.96.0.1", 80, seconds=10) == Reply("web", network.pods[0])
        assert request(network.pod_nodes[0], "udp", CLIENT, PORT, seconds=10) == Reply("client", source)

    assert_works()
    network.node.exec("nft", "flush ruleset")
    network.node.exec("ipset", "flush")
    for tool in ("iptables-legacy-restore", "ip6tables-legacy-restore"):
        network.node.exec(tool, *LOCK, text="*nat\nCOMMIT\n*filter\nCOMMIT\n*mangle\nCOMMIT\n")
    agent = Agent(network.node, fleet.folder)
    agent.folder = fleet.state_dir("node1")
    agent.ok("restore")
    assert_works()


def test_from_legacy_to_nft(network, fleet):
    load_kubelet(network.node, "legacy")
    fleet.role("node").ok()
    fleet.playbook("remove", nodenet_accept="*").ok()
    load_kubelet(network.node, "nft")
    fleet.playbook("apply").ok()
    assert "10.96.0.1" in network.node.save("ipv4") and "cali-" not in network.node.exec("iptables-legacy-save")
    assert_works_also_after_a_reboot(network, fleet)


def test_a_new_nat_address_and_nftables_mode(network, fleet):
    old, new, pod = "192.0.2.21", "192.0.2.22", network.pod_nodes[0]
    load_kubelet(network.node, "nft")
    network.node.exec("sysctl", "-qw", "net.netfilter.nf_conntrack_udp_timeout=600")
    for address in (old, new):
        network.node.ip("addr", "add", address, "dev", "eth0")
    fleet.role("node", calico_nat_masq_nat_outgoing_address=old).ok()
    assert request(pod, "udp", CLIENT, PORT, 4000, 10) == Reply("client", old)
    changes = {"calico_nat_masq_nat_outgoing_address": new, "kube_nat_mode": "nftables"}
    fleet.role("node", **changes).ok()
    assert "-d 127.0.0.0/8" in network.node.save("ipv4")
    network.node.ip("addr", "del", f"{old}/32", "dev", "eth0")
    fleet.role("node", **changes).ok()
    assert request(pod, "udp", CLIENT, PORT, 4000, 10) == Reply("client", new)
    assert_works_also_after_a_reboot(network, fleet, new)
