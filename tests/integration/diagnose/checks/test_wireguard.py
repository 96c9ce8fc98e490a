# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pods and VXLAN through the real wireguard-go. The recordings in ``tests/conformance`` have the kernel's WireGuard."""

from __future__ import annotations

import json
import zlib

import pytest
from support.drivers.network_audits import captured
from support.drivers.seen import Seen, check_healthy
from support.networks.tunnel_cluster import FLANNEL, HOST_GW

pytestmark = pytest.mark.slow


def link(cluster, n):
    """The control sockets of all namespaces are in one directory, so each link needs its own name."""
    return f"wg{zlib.crc32(bytes(cluster.folder)):x}-{n}"


def set_peer(cluster, n, settings):
    cluster.run(f"node{n}", f"wg set {link(cluster, n)} peer $(wg show {link(cluster, 3 - n)} public-key) {settings}")


def new_key(cluster, n):
    cluster.run(f"node{n}", f"wg genkey | wg set {link(cluster, n)} listen-port 51820 fwmark 0x20 "
                            "private-key /dev/stdin")


def joined(cluster):
    """Join two nodes, as 198.51.100.1N."""
    for n in cluster.numbers:
        # It returns when it is ready, and ends with its link.
        cluster.run(f"node{n}", f"wireguard-go {link(cluster, n)} >/dev/null 2>&1")
        cluster.stack.callback(cluster.run, f"node{n}", f"ip link del {link(cluster, n)}")
        new_key(cluster, n)
        cluster.run(f"node{n}", f"ip link del vpn0; ip link set {link(cluster, n)} up;"
                                f"ip addr add 198.51.100.1{n}/24 dev {link(cluster, n)}")
    for n, m in ((1, 2), (2, 1)):
        set_peer(cluster, n, f"endpoint 192.0.2.1{m}:51820 allowed-ips 198.51.100.1{m},10.244.{m}.0/24")
        if cluster.tunnel:
            cluster.add_routes(n, carrier=link(cluster, n))
        else:
            cluster.run(f"node{n}", f"ip route replace 10.244.{m}.0/24 via 198.51.100.1{m}")
    cluster.set_pod_mtu(1370)
    return cluster


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("cni", "kept", "needed"), [(HOST_GW, "198.51.100.11", "10.244.1.0/24"),
                                                     (FLANNEL, "10.244.1.0/24", "198.51.100.11")])
def test_allowed_ips_and_the_outer_packets(start_cluster, cni, kept, needed):
    cluster = joined(start_cluster(cni, count=2, vpn=True))
    check_healthy(cluster)
    set_peer(cluster, 2, f"allowed-ips {kept}")
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.2)
    Seen(cluster).check("node2", "allowed-ips", needed)
    set_peer(cluster, 2, f"allowed-ips {kept},{needed}")
    check_healthy(cluster)
    cluster.run("node2", "iptables -A INPUT -p udp --dport 51820 -j DROP")
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.2)
    Seen(cluster).check("node2", "blocked", "WireGuard, UDP port 51820")
    cluster.run("node2", "iptables -I INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT")
    assert cluster.connects("client1", "10.96.0.2")
    assert Seen(cluster).report.counts["broken"] == 0


def test_an_old_public_key_is_named_and_no_private_key_is_stored(start_cluster, monkeypatch):
    cluster = joined(start_cluster(HOST_GW, count=2, vpn=True))
    new_key(cluster, 2)
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.2)
    Seen(cluster).check("node1", "tunnel-entry", "has the public key")
    monkeypatch.setenv("WG_HIDE_KEYS", "never")
    stored = json.dumps(captured(cluster.nodes))
    keys = [cluster.nodes["node2"].exec("wg", "show", link(cluster, 2), f"{kind}-key").strip()
            for kind in ("public", "private")]
    assert [key in stored for key in keys] == [True, False]
