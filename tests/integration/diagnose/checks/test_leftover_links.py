# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The links that an earlier CNI has left change no verdict and no answer."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.networks.all_cnis import CNIS
from support.drivers.explain import explain, read_state
from support.drivers.network_audits import audit_states
from support.drivers.seen import Seen, check_healthy
from support.fakes.programs import running
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW

LINKS = " ".join(link for cni in CNIS for link in cni.links)
UP = "ip link add $link up type bridge"
LEFTOVERS = {
    "with routes": "ip link add $link up type veth peer name end$n; ip link set end$n up;"
                   "ip addr add 10.$n.0.1/32 dev $link; ip route add 10.$n.0.0/16 via 10.$n.0.1 dev $link",
    "down": "ip link add $link type bridge",
    "with the address of the pods' gateway": f"{UP}; ip addr add 10.244.1.1/24 dev $link metric 9",
    "with a dead port": f"{UP}; ip link add lxc$n up master $link type veth peer name end$n",
    "with ports of its own": f"{UP}; [ $link = weave ] || continue; ip link add vethwe-bridge up master weave type "
                             "veth peer name lxc_health; ip link set lxc_health up",
}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [FLANNEL, HOST_GW, CALICO])
@pytest.mark.parametrize("kind", LEFTOVERS)
def test_unused_links_hide_no_outage(start_cluster, cni, kind):
    cluster = start_cluster(cni, count=2)
    script = LEFTOVERS[kind].replace("10.244.1.1", "10.32.0.1") if cni == CALICO else LEFTOVERS[kind]
    cluster.run("node1", f"n=0; for link in {LINKS}; do n=$((n + 1)); {script}; done")
    check_healthy(cluster)
    cluster.run("node1", f"ip route del {cluster.network(2)}")
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    Seen(cluster, only=["node1"]).check("node1", "no-peer-route", "node2")


@pytest.mark.slow
@pytest.mark.parametrize("link", ["cilium_host", "kube-dummy-if"])
def test_an_unused_link_does_not_replace_kube_proxy(start_cluster, link):
    cluster = start_cluster(count=2)
    cluster.run("node1", f"ip link add {link} up type bridge; iptables -t nat -F; iptables -t nat -X")
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    states = {"node1": read_state(cluster.nodes["node1"])}
    assert audit_states(cluster.items, states, cluster.folder).hosts["node1"].verdict == "differs"
    assert explain(cluster.items, states.get, "10.244.1.20", "default/web2").word == "no"


@pytest.mark.slow
def test_a_running_agent_can_use_the_links_of_another_cni(start_cluster, tmp_path):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node1", "ip link add cilium_host up type bridge")
    with running("cilium-agent", cluster.nodes["node1"], tmp_path):
        assert Seen(cluster).explain().word == "unknown"


@pytest.mark.slow
@pytest.mark.parametrize(("agent", "word"), [("flanneld", "no"), ("kube-router", "unknown")])
def test_the_link_of_a_replaced_proxy_can_keep_its_addresses(start_cluster, tmp_path, agent, word):
    cluster = start_cluster(count=2)
    cluster.run("node1", "ip link add kube-dummy-if up type bridge; ip addr add 10.96.0.99/32 dev kube-dummy-if; "
                         "iptables -t nat -F; iptables -t nat -X")
    with running(agent, cluster.nodes["node1"], tmp_path):
        states = {"node1": read_state(cluster.nodes["node1"])}
    assert explain(cluster.items, states.get, "10.244.1.20", "default/web2").word == word
