# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Routes as Cilium and FRR write them. Packets prove that they work, or that one is missing."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial

import pytest
from support.drivers.explain import explain, read_state
from support.drivers.network_audits import alarms_of, audit_states
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW, TunnelCluster

pytestmark = pytest.mark.slow

#: In the scripts, N is the number of the node, and M that of the other one.
NO_COMPAT = "sysctl -qw net.ipv4.nexthop_compat_mode=0; "
HOP = f"{NO_COMPAT}ip nexthop add id 1 via 192.0.2.1$M dev eth0; "
HOP6 = f"{NO_COMPAT}ip nexthop add id 6 via 2001:db8:ff::1$M dev eth0; "
PEER, PEER6 = "ip route replace 10.244.$M.0/24", "ip route replace 2001:db8:$M::/64"
CILIUM_HOST = ("ip link add cilium_host up type veth peer name cilium_net; ip link set cilium_net up;"
               "ip addr add 10.244.$N.99/32 dev cilium_host;")
ROUTES = {
    "next hop": (HOST_GW, f"{HOP}{PEER} nhid 1"),
    "group": (HOST_GW, f"ip addr add 192.0.2.2$N/24 dev eth0; {HOP}ip nexthop add id 2 via 192.0.2.2$M dev eth0;"
                       f"ip nexthop add id 9 group 1/2,3; {PEER} nhid 9"),
    "resilient group": (HOST_GW, f"{HOP}ip nexthop add id 9 group 1 type resilient buckets 8; {PEER} nhid 9"),
    "IPv6": (HOST_GW, f"{HOP6}{PEER6} nhid 6"),
    "IPv6 next hop of an IPv4 route": (HOST_GW, f"{HOP6}{PEER} nhid 6"),
    "IPv6 gateway of an IPv4 route": (HOST_GW, f"{PEER} via inet6 2001:db8:ff::1$M dev eth0"),
    "link-local gateway": (HOST_GW, f"ip addr add fe80::$N/64 dev eth0 nodad; {NO_COMPAT}"
                                    f"ip nexthop add id 6 via fe80::$M dev eth0; {PEER} nhid 6; {PEER6} nhid 6"),
    "default route": (HOST_GW, f"{NO_COMPAT}ip nexthop add id 1 via 192.0.2.254 dev eth0;"
                               "ip route replace default nhid 1"),
    "tunnel": (FLANNEL, f"{NO_COMPAT}ip nexthop add id 1 via 10.244.$M.0 dev flannel.1 onlink; {PEER} nhid 1"),
    "blackhole for the own block": (CALICO, f"{NO_COMPAT}ip nexthop add id 4 blackhole;"
                                            "ip route replace 10.244.$N.0/26 nhid 4"),
    "next hop of a pod": (CALICO, f"{NO_COMPAT}ip nexthop add id 1 dev caliserver$N;"
                                  "ip route replace 10.244.$N.10 nhid 1"),
    "own address as the gateway": (HOST_GW, "ip route add 10.244.$N.0/25 via 10.244.$N.1 dev cni0 src 10.244.$N.1"),
    "Cilium with a route for each pod": (
        CALICO, f"{CILIUM_HOST}ip route replace 10.244.$N.0/26 via 10.244.$N.99 dev cilium_host src 10.244.$N.99"),
}


@pytest.fixture
def start(tmp_path):
    with ExitStack() as stack:
        def started(cni, script):
            cluster = TunnelCluster(stack, tmp_path, cni, count=2, ipv6=cni == HOST_GW)
            for own, other in ((1, 2), (2, 1)):
                cluster.run(f"node{own}", f"N={own}; M={other}; {script}")
            return cluster

        yield started


def judge(cluster):
    """Return the alarms of an audit, and a function that asks ``explain``."""
    states = {name: read_state(host) for name, host in cluster.nodes.items()}
    return alarms_of(audit_states(cluster.items, states, cluster.folder)), partial(explain, cluster.items, states.get)


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("name", ROUTES)
def test_a_working_route_is_ok(start, name):
    cluster = start(*ROUTES[name])
    questions = [("10.244.1.20", "default/web2", "10.96.0.2", 80), ("10.244.1.20", "default/web1", "10.96.0.1", 80)]
    if cluster.cni == HOST_GW:
        questions.append(("2001:db8:1::20", "[2001:db8:2::10]:8080", "2001:db8:2::10", 8080))
    alarms, ask = judge(cluster)
    assert alarms == {}
    for source, destination, address, port in questions:
        assert cluster.connects("client1", address, port)
        answer = ask(source, destination)
        # Cilium's programs can drop what the routes would deliver.
        word, codes = ("unknown", {"other-proxy"}) if "Cilium" in name else ("yes", set())
        assert answer.word == word, answer.summary
        assert {finding.code for finding in answer.findings if finding.severity != "note"} == codes


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("name", "damage"), [
    ("next hop", "ip nexthop del id 1"), ("next hop", "ip nexthop replace id 1 blackhole"),
    ("group", "ip nexthop del id 9"), ("IPv6 next hop of an IPv4 route", "ip nexthop del id 6"),
    ("tunnel", "ip nexthop del id 1"), ("own address as the gateway", "ip route del 10.244.2.0/24")])
def test_a_missing_route_is_found(start, name, damage):
    cluster = start(*ROUTES[name])
    cluster.run("node1", damage)
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    alarms, ask = judge(cluster)
    answer = ask("10.244.1.20", "default/web2")
    assert ("node1", "no-route" if "blackhole" in damage else "no-peer-route") in alarms, alarms
    assert answer.word == "no", answer.summary


def test_what_cilium_does_in_ebpf_is_no_alarm(start):
    """Without routes for single pods, only a program at cilium_host delivers packets. No test has that program."""
    cluster = start(CALICO, f"{CILIUM_HOST}ip link del vxlan.calico; ip route flush root 10.244.$N.0/24;"
                            "ip route add 10.244.$N.99 dev cilium_host scope link; for n in $N $M; do "
                            "ip route add 10.244.$n.0/24 via 10.244.$N.99 dev cilium_host src 10.244.$N.99; done")
    cluster.items = [item for item in cluster.items if "projectcalico" not in item["apiVersion"]]
    alarms, ask = judge(cluster)
    assert alarms == {}
    for destination in ("default/web1", "default/web2"):
        answer = ask("10.244.1.20", destination)
        assert answer.word == "unknown" and "Cilium decides with eBPF programs" in answer.details[0][1], answer.details
