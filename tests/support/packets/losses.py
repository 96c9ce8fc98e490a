# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Loses packets at a known step of a ``TunnelCluster``, each with a known cause."""

from __future__ import annotations

from typing import NamedTuple

from support.networks.tunnel_cluster import CALICO

WRONG_MAC = "02:00:00:00:99:99"
_DATA = "meta l4proto { tcp, udp }"


class Fault(NamedTuple):
    host: str
    damage: str
    repair: str
    #: ``place``, ``node`` and ``other`` of the right ``Loss``.
    place: tuple
    #: A pattern for the text of the right cause; None if no node or pod has it.
    cause: str | None
    needs_tcp: bool = False


def _table(host, family, hook, rule, place, cause="drop` in chain c of table .*fault", verdict="drop"):
    return Fault(host, f"nft 'add table {family} fault; add chain {family} fault c {{ type filter hook {hook} "
                       f"priority -500; }}; add rule {family} fault c {rule} {verdict}'",
                 f"nft delete table {family} fault", place, cause)


def _queues(host, link, place):
    repair, root = f"tc qdisc del dev {link} root", f"tc qdisc add dev {link} root"
    yield Fault(host, f"{root} tbf rate 1mbit burst 60 limit 9000", repair, place, f"the queue tbf on {link} drops")
    yield Fault(host, f"{root} pfifo limit 0", repair, place, f"the queue pfifo on {link} drops")


def _ipsec(host, direction, selector, place):
    ends = "src 2001:db8:ff::98 dst 2001:db8:ff::99" if ":" in selector else "src 192.0.2.98 dst 192.0.2.99"
    for action, cause in (("action block", "an IPsec policy blocks"), (f"tmpl {ends} proto esp mode tunnel", "IPsec")):
        script = "; ".join(f"ip xfrm policy add {selector} proto {protocol} dir {direction} {action}"
                           for protocol in ("tcp", "udp"))
        yield Fault(host, script, "ip xfrm policy flush", place, cause)


def _bad_packets(pod, address, in_pod, in_node):
    statement = "ip6 hoplimit set 1" if ":" in address else "ip ttl set 1"
    yield _table(pod, "netdev", "egress device eth0", _DATA, in_node, "TTL has run out", statement)
    # This needs without_offload. The kernel delivers some datagrams in spite of such a rule.
    yield _table(pod, "netdev", "ingress device eth0", "", in_pod, "checksum is wrong",
                 "tcp checksum set 1")._replace(needs_tcp=True)


def without_offload(cluster):
    """Let the pods compute their checksums. A veth trusts those that are left to it."""
    for n in cluster.numbers:
        for pod in (f"client{n}", f"server{n}"):
            cluster.run(pod, "ethtool -K eth0 tx off")


def _routes(host, destination, place):
    ip = "ip -6" if ":" in destination else "ip"
    yield Fault(host, f"{ip} route add blackhole {destination}", f"{ip} route del blackhole {destination}", place,
                "the route is `blackhole")
    yield Fault(host, f"{ip} rule add pref 77 to {destination} blackhole", f"{ip} rule del pref 77", place,
                "the routing rule 77")


def _wrong_mac(host, address, link, place):
    return Fault(host, f"ip neigh replace {address} dev {link} lladdr {WRONG_MAC} nud permanent",
                 f"ip neigh del {address} dev {link}", place,
                 f"neighbour entry for {address} on {link} has {WRONG_MAC}")


def faults(cluster, client, server, ipv6=False):
    """Yield the faults for request and reply between ``clientN`` and ``serverM``, which are on different nodes."""
    ends = [(client, f"client{client}", 20), (server, f"server{server}", 10)]
    for (n, pod, last), (m, _other, far) in (ends, ends[::-1]):
        node, link = f"node{n}", cluster.link_of(pod)
        address = f"2001:db8:{n}::{last}" if ipv6 else f"10.244.{n}.{last}"
        peer = f"2001:db8:{m}::{far}" if ipv6 else f"10.244.{m}.{far}"
        in_pod, in_node, between = ("in pod", node, address), ("in node", node, ""), ("between nodes", node, f"node{m}")
        yield from (_table(pod, "inet", hook, _DATA, in_pod) for hook in ("input", "output"))
        yield _table("outside", "bridge", "forward", f"iifname eth0-{n} {_DATA}", between, cause=None)
        yield _wrong_mac(node, f"2001:db8:ff::1{m}" if ipv6 else f"192.0.2.1{m}", "eth0", between)
        yield _wrong_mac(node, address, link if cluster.cni == CALICO else "cni0", in_node)
        yield _table(node, "netdev", "ingress device eth0", _DATA, in_node)
        if cluster.cni != CALICO:
            yield _table(node, "bridge", "prerouting", f"iifname {link} {_DATA}", in_node)
            yield _table(node, "bridge", "postrouting", f"oifname {link} {_DATA}", in_node)
        if cluster.tunnel and not ipv6:
            yield from _queues(node, cluster.tunnel, in_node)
        yield _table(node, "inet", "forward", _DATA, in_node)
        yield from _queues(node, link, in_node)
        yield from _queues(pod, "eth0", in_pod)
        yield from _ipsec(node, "fwd", f"dst {address}", in_node)
        yield from _ipsec(node, "out", f"dst {peer}", in_node)
        yield from _ipsec(pod, "in", f"dst {address}", in_pod)
        yield from _bad_packets(pod, address, in_pod, in_node)
        yield from _routes(node, peer, in_node)
        if n == server:
            yield from _routes(pod, peer, in_pod)
