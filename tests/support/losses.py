# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Loses packets at a known step of a ``TunnelCluster``, by means that no check knows."""

from __future__ import annotations

from typing import NamedTuple

from support.tunnel_cluster import CALICO

WRONG_MAC = "02:00:00:00:99:99"


class Fault(NamedTuple):
    host: str
    damage: str
    repair: str
    #: ``place``, ``node`` and ``other`` of the right ``Loss``.
    place: tuple


def _table(host, family, hook, rule, place):
    return Fault(host, f"nft 'add table {family} fault; add chain {family} fault c {{ type filter hook {hook} "
                       f"priority -500; }}; add rule {family} fault c {rule} drop'", f"nft delete table {family} fault",
                 place)


def _queue(host, link, place):
    return Fault(host, f"tc qdisc add dev {link} root pfifo limit 0", f"tc qdisc del dev {link} root", place)


def _wrong_mac(host, address, link, place):
    return Fault(host, f"ip neigh replace {address} dev {link} lladdr {WRONG_MAC} nud permanent",
                 f"ip neigh del {address} dev {link}", place)


def faults(cluster, client, server, ipv6=False):
    """Yield the faults for request and reply between ``clientN`` and ``serverM``, which are on different nodes."""
    ends = [(client, f"client{client}", 20), (server, f"server{server}", 10)]
    data = "meta l4proto { tcp, udp }"
    for (n, pod, last), (m, _other, _last) in (ends, ends[::-1]):
        node, link = f"node{n}", cluster.link_of(pod)
        address = f"2001:db8:{n}::{last}" if ipv6 else f"10.244.{n}.{last}"
        in_pod, in_node, between = ("in pod", node, address), ("in node", node, ""), ("between nodes", node, f"node{m}")
        yield from (_table(pod, "inet", hook, data, in_pod) for hook in ("input", "output"))
        yield _table("outside", "bridge", "forward", f"iifname eth0-{n} {data}", between)
        yield _wrong_mac(node, f"2001:db8:ff::1{m}" if ipv6 else f"192.0.2.1{m}", "eth0", between)
        yield _wrong_mac(node, address, link if cluster.cni == CALICO else "cni0", in_node)
        yield _table(node, "netdev", "ingress device eth0", data, in_node)
        if cluster.cni != CALICO:
            yield _table(node, "bridge", "prerouting", f"iifname {link} {data}", in_node)
            yield _table(node, "bridge", "postrouting", f"oifname {link} {data}", in_node)
        if cluster.tunnel and not ipv6:
            yield _queue(node, cluster.tunnel, in_node)
