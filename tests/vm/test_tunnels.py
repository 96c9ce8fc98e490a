# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packets are followed through the kernel's IP in IP and WireGuard, over a bond."""

from __future__ import annotations

import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.drivers.probes import explain_with_packets
from support.drivers.seen import everywhere
from support.networks.tunnel_cluster import HOST_GW, tunnel_cluster


def check(cluster, word, *parts):
    question = look_up(parse_names("10.244.1.20", "default/web2"), cluster.items)
    answer = explain_with_packets(question, cluster.nodes, seconds=3)
    text = " ".join(" ".join(format_answer(answer, 1000)).split())
    assert answer.word == word and all(part in text for part in parts) and "overrule" not in text, text


@pytest.mark.timeout(1800)
def test_ip_in_ip_and_wireguard_over_a_bond(tmp_path):
    subprocess.run(["modprobe", "-a", "br_netfilter", "ipip", "wireguard", "bonding"], check=True)
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster:
        cluster.set_pod_mtu(1400)
        everywhere(cluster, """M=$((3 - @)); ip addr flush eth0; ip link set eth0 down
            ip link add bond1 up type bond mode active-backup; ip link set eth0 master bond1
            ip addr add 192.0.2.1@/24 dev bond1; ip route add default via 192.0.2.254
            ip link set tunl0 up; ip route add 10.244.$M.0/24 via 192.0.2.1$M dev tunl0 onlink""")
        assert cluster.connects("client1", "10.96.0.2")
        check(cluster, "yes", "node1 out tunl0", "node1 out bond1",
              "node1 out eth0 10.244.1.20 > 10.244.2.10:8080 in 192.0.2.11 > 192.0.2.12")
        # At priority 0, br_netfilter of this kernel skips the chain.
        cluster.run("outside", "nft 'add table bridge lan; add chain bridge lan c { type filter hook forward priority "
                               "-200; }; add rule bridge lan c ip protocol 4 drop'")
        assert not cluster.connects("client1", "10.96.0.2", seconds=3)
        check(cluster, "no", "the request is lost between node1 and node2")

        everywhere(cluster, "ip link add wg0 up type wireguard; ip route replace 10.244.$((3 - @)).0/24 dev wg0;"
                            "wg genkey | wg set wg0 listen-port 51820 private-key /proc/self/fd/0")
        keys = {n: cluster.nodes[f"node{n}"].exec("wg", "show", "wg0", "public-key").strip() for n in (1, 2)}
        for n, m in ((1, 2), (2, 1)):
            cluster.run(f"node{n}", f"wg set wg0 peer {keys[m]} endpoint 192.0.2.1{m}:51820 "
                                    f"allowed-ips 10.244.{m}.0/24")
        assert cluster.connects("client1", "10.96.0.2")
        check(cluster, "yes", "node1 out wg0", "node2 in wg0")
        cluster.run("node2", f"wg set wg0 peer {keys[1]} allowed-ips 10.244.9.0/24")
        check(cluster, "no", "between node1 and node2", "wg0 hides the packet", "(allowed-ips)")


@pytest.mark.timeout(1800)
def test_a_loss_behind_a_vlan_without_offload_is_between_the_nodes(tmp_path):
    subprocess.run(["modprobe", "-a", "br_netfilter", "8021q"], check=True)
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster:
        everywhere(cluster, """M=$((3 - @)); ip addr flush eth0; ethtool -K eth0 txvlan off
            ip link add vlan100 up link eth0 type vlan id 100; ip addr add 192.0.2.1@/24 dev vlan100
            ip route add 10.244.$M.0/24 via 192.0.2.1$M""")
        assert cluster.connects("client1", "10.244.2.10", 8080)
        cluster.run("outside", "nft 'add table bridge lan; add chain bridge lan c { type filter hook forward priority "
                               "-200; }; add rule bridge lan c vlan type ip drop'")
        check(cluster, "no", "node1 out vlan100", "node1 out eth0", "the request is lost between node1 and node2")
