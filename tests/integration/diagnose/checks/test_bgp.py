# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Calico without a tunnel, beside the real BIRD. Packets prove each outage, and that the printed fix repairs it."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from support.drivers.seen import Seen, check_healthy, everywhere, object_of
from support.harness.waiting import wait_until
from support.networks.tunnel_cluster import CALICO, calico_object

pytestmark = pytest.mark.slow
#: ``make setup`` unpacks it there.
BIRD = Path(sys.prefix) / "slow/usr/sbin/bird"
TIMERS = "hold time 6; connect delay time 1; connect retry time 1; error wait time 1,1;"


class Birds:
    """BIRD on each node, in a mesh or with the gateway as the only neighbour."""

    def __init__(self, cluster, mesh):
        self.cluster, self.mesh, self.processes = cluster, mesh, {}
        object_of(cluster, "IPPool", "pods")["spec"]["vxlanMode"] = "Never"
        cluster.items += [calico_object("BGPConfiguration", "default", nodeToNodeMeshEnabled=mesh),
                          calico_object("ClusterInformation", "default", clusterType="k8s,bgp")]
        everywhere(cluster, "ip link del vxlan.calico; ip route del blackhole 10.244.@.0/26")
        if not mesh:
            cluster.items.append(calico_object("BGPPeer", "router", peerIP="192.0.2.254:179"))
            cluster.run("outside", "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 "
                                   "net.ipv4.conf.eth0.send_redirects=0")
            self._start("outside", 254, [11, 12, 13], "")

    def start(self, *numbers):
        for n in numbers:
            neighbours = [10 + m for m in self.cluster.numbers if m != n] if self.mesh else [254]
            self._start(f"node{n}", 10 + n, neighbours, f"route {self.cluster.network(n)} blackhole;")

    def _start(self, host, own, neighbours, route):
        path = self.cluster.folder / f"{host}.bird"
        path.write_text(f"""router id 192.0.2.{own}; protocol device {{ }} protocol static {{ ipv4; {route} }}
            protocol kernel {{ persist; ipv4 {{ export all; }}; }}""" + "".join(f"""
            protocol bgp {{ local as 64512; neighbor 192.0.2.{last} as 64512; direct; {TIMERS}
                            ipv4 {{ import all; export all; }}; }}""" for last in neighbours))
        self.processes[host] = self.cluster.start(host, "env", "-C", path.parent, BIRD, "-f", "-c", path, "-s", host)

    def wait(self, **counts):
        """Wait until hosts have learned so many routes."""
        wait_until(lambda: all(self.cluster.hosts[host].ip("route", "show", "proto", "bird").count(" via ") == count
                               for host, count in counts.items()), "the routes of BGP")


def test_a_dead_bird_is_the_fault_of_its_own_node(start_cluster):
    cluster = start_cluster(CALICO)
    birds = Birds(cluster, mesh=True)
    birds.start(1, 2, 3)
    birds.wait(node1=2, node2=2, node3=2)
    check_healthy(cluster)
    birds.processes["node2"].kill()
    birds.wait(node1=1, node2=2, node3=1)
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    Seen(cluster).check("node2", "bgp-down", "BIRD does not run")
    Seen(cluster, only=["node1"]).check("node1", "no-peer-route", r"no BGP session with node2 \(192.0.2.12\)")
    assert Seen(cluster, only=["node2"]).alarms.keys() == {("node2", "bgp-at-risk")}
    birds.start(2)
    birds.wait(node1=2, node2=2, node3=2)
    check_healthy(cluster)


def test_a_mesh_that_has_never_started(start_cluster):
    cluster = start_cluster(CALICO, count=2)
    Birds(cluster, mesh=True)
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    Seen(cluster).check("node1", "bgp-down", "BIRD does not run", also=[("node2", "bgp-down")])


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("mesh", [True, False])
def test_a_closed_port(start_cluster, mesh):
    cluster = start_cluster(CALICO)
    birds = Birds(cluster, mesh)
    cluster.run("node2", "iptables -A INPUT -p tcp -m multiport --ports 179 -j REJECT")
    birds.start(1, 2, 3)
    birds.wait(**({"node1": 1, "node3": 1} if mesh else {"outside": 2}))
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    assert "Allow TCP port 179" in Seen(cluster).check("node2", "bgp-down", "--ports 179 -j REJECT").fix
    # One direction is enough for a session.
    cluster.run("node2", "iptables -I INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT")
    birds.wait(**({"node1": 2, "node2": 2, "node3": 2} if mesh else {"outside": 3}))
    check_healthy(cluster)
