# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The first fix of an answer removes the cause, and opens nothing else."""

from __future__ import annotations

import pytest
from support.drivers.explain import explain, read_state
from support.drivers.seen import Seen
from support.networks.tunnel_cluster import CALICO, FLANNEL
from support.samples.workloads import pod


def set_options(cluster, cidr="10.244.0.0/16", **options):
    assert not cluster.nodes["node1"].module(cluster=str(cluster.cluster_file), node_name="node1", backend="nft",
                                             detect_local={"cidrs": [cidr]}, **options).get("failed")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("chain", "options", "script", "fix"), [
    ("cali-pi-a", {"cidr": "10.42.0.0/16"}, "", "Set clusterCIDR"),
    ("cali-pi-a", {"cidr": "10.244.2.0/23"}, "", "Set clusterCIDR"),
    ("KUBE-POD-FW-A", {"masquerade_all": True}, "", "Switch masqueradeAll"),
    ("FIREWALL", {}, "iptables -t nat -A POSTROUTING -s 10.244.1.0/24 -j MASQUERADE", "Exclude this destination")])
def test_masquerading_hides_a_client_that_is_allowed(start_cluster, chain, options, script, fix):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node2", f"iptables -N {chain}; iptables -I FORWARD -d 10.244.2.10 -j {chain};"
                         f"iptables -A {chain} ! -s 10.244.1.20 -j DROP")
    assert cluster.connects("client1", "10.96.0.2")
    set_options(cluster, **options)
    cluster.run("node1", script)
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    seen = Seen(cluster)
    cause = seen.explain().paths[0].problem.cause
    assert cause.fix.startswith(fix) and "Do not allow 10.244.1.0" in cause.fix, cause
    assert options.get("cidr", "masquerade") in cause.text
    # The rule stops this pod with any address.
    assert not seen.explain("10.244.1.10").paths[0].problem.cause.fix.startswith(fix)


@pytest.mark.slow
@pytest.mark.parametrize(("cni", "labels", "agent"), [
    (CALICO, {"k8s-app": "calico-node"}, "calico-node"), (FLANNEL, {"app": "flannel"}, "flanneld")])
def test_the_tunnel_is_missing_because_the_agent_cannot_start(start_cluster, cni, labels, agent):
    cluster = start_cluster(cni, count=2)
    cluster.items.append(pod("agent", "192.0.2.11", labels=labels, ready=False, hostNetwork=True,
                             state={"waiting": {"reason": "ImagePullBackOff"}}))
    cluster.run("node1", f"ip link del {cluster.tunnel}")
    assert not cluster.connects("node1", "10.96.0.2", seconds=0.1)
    answer = explain(cluster.items, lambda name: read_state(cluster.nodes[name]), "node1", "default/web2")
    cause = answer.paths[0].problem.cause
    assert f"{agent} does not run" in cause.text and "ImagePullBackOff" in cause.text, cause
