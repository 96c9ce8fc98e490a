# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A blocked range of Services is a loss if it has a network with a route, or a host that connections use."""

from __future__ import annotations

import socket
from contextlib import ExitStack, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.accepted_names import (
    AcceptedNames,
    exact_name,
    lost_groups,
)
from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import read_traffic
from ansible_collections.metal.nodenet.plugins.module_utils.harms.shown_losses import ShownLosses
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, service_loop_block
from support.drivers.role import DrivenFleet
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

RANGE = "10.96.0.0/12"
POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}]
DATAPLANES = pytest.mark.parametrize("dataplane", ["iptables", pytest.param("nftables", marks=pytest.mark.slow)])


class Site:
    """A node with a pod, and its router. The router is also the endpoint of all Services, and the host 10.100.0.5."""

    def __init__(self, stack):
        self._stack = stack
        self.host, self.pod, self.router = (stack.enter_context(node()) for _name in range(3))
        self.host.exec("sh", "-ec", f"""
            ip link add eth0 up type veth peer name eth0 netns {self.router.name}; ip addr add 192.0.2.11/24 dev eth0
            ip link add cali1 up type veth peer name eth0 netns {self.pod.name}; ip addr add 169.254.1.1/32 dev cali1
            ip route add default via 192.0.2.1; ip route add 10.244.1.10 dev cali1; sysctl -qw net.ipv4.ip_forward=1""")
        self.pod.exec("sh", "-ec", "ip link set eth0 up; ip addr add 10.244.1.10/32 dev eth0\n"
                      "ip route add default via 169.254.1.1 dev eth0 onlink")
        self.router.exec("sh", "-ec", "ip link set eth0 up; ip addr add 192.0.2.1/24 dev eth0\n"
                         "ip addr add 10.100.0.5/32 dev eth0")
        stack.enter_context(self.router.listen("0.0.0.0", 8080))
        self.dataplane = "iptables"

    def write(self, dataplane="iptables", cluster_ips=("10.96.0.1", "10.100.7.7")):
        self.dataplane = dataplane
        names = {f"web{number}": address for number, address in enumerate(cluster_ips)}
        if names:
            self.host.module(mode=dataplane, families=["ipv4"],
                             services=[service(name, clusterIP=address) for name, address in names.items()],
                             endpoint_slices=[endpoint_slice("192.0.2.1", name=name, service_name=name)
                                              for name in names])
        assert self.host.module(module=calico_masq, dataplane=dataplane, families=["ipv4"], pools=POOLS)["changed"]

    def connect(self, address, port):
        client = self._stack.enter_context(self.pod.new_socket(socket.AF_INET, socket.SOCK_STREAM))
        client.settimeout(5 if port == 8080 or address == "10.96.0.1" else 0.1)
        client.connect((address, port))

    def block(self, **options):
        return self.host.module(True, module=service_loop_block, dataplane=self.dataplane, families=["ipv4"],
                                cidrs=[RANGE], **options)

    def losses(self):
        return [change for change in read_traffic(self.block()["traffic"]).changes if change.is_loss]

    def refusal_of_task(self):
        return self.block(default_refusal={}).get("msg", "")


@pytest.fixture
def site():
    with ExitStack() as stack:
        yield Site(stack)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@DATAPLANES
@pytest.mark.parametrize("route", ["10.100.0.0/16 via 192.0.2.1", "10.100.0.0/16 dev eth0 table 52"])
def test_a_routed_network_is_lost_although_it_has_a_cluster_ip(site, dataplane, route):
    site.write(dataplane)
    site.host.ip("route", "add", *route.split())
    assert [(loss.entries, loss.routed_networks, loss.is_only_tracked) for loss in site.losses()] == [
        ((RANGE,), "10.100.0.0/16", False)]
    assert "the network 10.100.0.0, to which the node has a route" in site.refusal_of_task()


@DATAPLANES
def test_routes_and_connections_of_services_are_no_loss(site, dataplane):
    site.write(dataplane)
    for route in ("10.0.0.0/8 via 192.0.2.1", f"{RANGE} dev eth0 metric 9", f"{RANGE} via 192.0.2.1",
                  "10.96.0.0/13 via 192.0.2.1", "10.100.7.7 via 192.0.2.1", "blackhole 10.104.0.0/16"):
        site.host.ip("route", "add", *route.split())
    site.connect("10.96.0.1", 80)
    with suppress(OSError):
        site.connect("10.96.0.99", 80)
    with site.pod.new_socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.sendto(b"x", ("10.96.0.99", 53))
    assert not site.losses()
    assert not site.refusal_of_task()


def test_the_addresses_of_ipvs_mode_are_no_loss(site):
    site.write(cluster_ips=())
    site.host.add_interface("kube-ipvs0", ["10.96.0.1/32", "10.100.7.7/32"])
    site.host.ip("route", "add", "10.96.0.0/13", "via", "192.0.2.1")
    assert not site.losses()
    assert not site.refusal_of_task()


@DATAPLANES
def test_a_host_that_a_pod_uses_is_lost(site, dataplane):
    site.write(dataplane)
    site.connect("10.100.0.5", 8080)
    assert [(loss.entries, loss.tracked_hosts, loss.is_only_tracked) for loss in site.losses()] == [
        ((RANGE,), "10.100.0.5", True)]
    assert "the host 10.100.0.5, which connections use" in site.refusal_of_task()


def test_names_and_plans_do_not_depend_on_connections(site):
    site.write()
    site.host.ip("route", "add", "10.110.0.0/16", "via", "192.0.2.1")
    [routed] = site.losses()
    accepted = AcceptedNames([exact_name(RANGE, lost_groups(routed, ""), ["node1"])])
    site.connect("10.100.0.5", 8080)
    [both] = site.losses()
    site.host.ip("route", "del", "10.110.0.0/16")
    [tracked] = site.losses()
    for loss, host, is_covered in ((both, "node1", True), (tracked, "node2", True), (routed, "node2", False)):
        assert all(accepted.covering_group(RANGE, group, host) for group in lost_groups(loss, "")) == is_covered
    assert [ShownLosses(()).has(loss) for loss in (routed, both, tracked)] == [False, False, True]


@pytest.mark.slow
def test_the_role_refuses_it_by_default(site, tmp_path):
    site.write()
    site.host.ip("route", "add", "10.110.0.0/16", "via", "192.0.2.1")
    site.connect("10.100.0.5", 8080)
    fleet = DrivenFleet(tmp_path, {"node1": site.host}, node_kube_nat=False, node_calico_nat=True,
                        node_families=["ipv4"], node_prerequisites=False, persistence_units="never",
                        calico_nat_masq_pools=POOLS, calico_nat_service_loop_block_cidrs=[RANGE])
    fleet.role("node").failed("it contains 10.110.0.0/16, to which a node has a route",
                              "it contains 10.100.0.5, which connections use", f"nodenet_accept={RANGE}@")
    assert RANGE not in site.host.save("ipv4")
