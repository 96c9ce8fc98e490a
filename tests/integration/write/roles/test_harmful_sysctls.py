# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The role prerequisites neither takes a node's IPv6 route away, nor opens its loopback addresses."""

from __future__ import annotations

import socket
import struct
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.modules import commit_guard
from support.drivers.role import UNREACHABLE, DrivenFleet
from support.harness.fleet import cluster
from support.harness.waiting import wait_until

pytestmark = pytest.mark.slow

FORWARDING = "net.ipv6.conf.all.forwarding"
LOCALNET = "net.ipv4.conf.all.route_localnet"
#: The name of a VLAN has a dot, which is a slash in the name of a sysctl.
UPLINK = "eth0.7"


@pytest.fixture
def fleet(nft_node, tmp_path):
    nft_node.exec("sysctl", "-qw", f"{LOCALNET}=0", f"{FORWARDING}=0")
    return DrivenFleet(tmp_path, {"node1": nft_node}, node_name="node1", node_persistence=False,
                       prerequisites_install=False, prerequisites_br_netfilter=False,
                       prerequisites_bridge_nf_call=False, prerequisites_ip_forward=False,
                       node_families=["ipv4", "ipv6"], prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"))


def sysctl(node, name):
    return node.exec("sysctl", "-n", name).strip()


def saved(fleet):
    path = fleet.folder / "sysctl.conf"
    return path.read_text() if path.exists() else ""


# ---- router advertisements ----

def accept_ra(interface):
    return f"net.ipv6.conf.{interface.replace('.', '/')}.accept_ra"


def add_link(node, name, accepts):
    """Add an interface. Its other end, the router, is in the same namespace and has the address fe80::1."""
    node.add_interface(name, [])
    node.exec("sysctl", "-qw", f"{accept_ra(name)}={accepts}", f"{accept_ra(name + '-far')}=0")
    node.ip("addr", "add", "fe80::1/64", "dev", f"{name}-far", "nodad")


def has_route(node, name):
    return "default via fe80::1" in node.ip("-6", "route", "show", "dev", name)


def learn_route(node, name):
    """Advertise a default router until the kernel has its route."""
    index = int(node.ip("-o", "link", "show", f"{name}-far").partition(":")[0])

    def advertise():
        with socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as router:
            router.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
            router.bind(("fe80::1", 0, 0, index))
            router.sendto(struct.pack("!BBHBBHII", 134, 0, 0, 64, 0, 1800, 0, 0), ("ff02::1", 0, 0, index))

    wait_until(lambda: node.run_inside(advertise) or has_route(node, name), f"{name} has the route", 30)


def test_a_node_keeps_its_advertised_route_also_after_a_reboot(fleet):
    node = fleet.nodes["node1"]
    for name, accepts in {UPLINK: 1, "by-hand": 2, "quiet": 1, "managed": 0}.items():
        add_link(node, name, accepts)
    learn_route(node, UPLINK)
    learn_route(node, "by-hand")
    # This is how systemd-networkd and NetworkManager add the routes of the advertisements that they read.
    node.ip("-6", "route", "add", "default", "via", "fe80::1", "dev", "managed", "proto", "ra", "metric", "100")

    assert fleet.playbook("prepare", "--check").ok().changed()
    assert (sysctl(node, accept_ra(UPLINK)), saved(fleet)) == ("1", "")
    fleet.playbook("prepare").ok()
    assert sysctl(node, FORWARDING) == "1"
    assert [name for name in (UPLINK, "by-hand", "managed") if not has_route(node, name)] == []
    assert [sysctl(node, accept_ra(name)) for name in ("quiet", "managed", "default")] == ["1", "0", "1"]
    assert not fleet.playbook("prepare").ok().changed()

    node.close()
    node.open()
    for name in (UPLINK, "by-hand"):
        add_link(node, name, 1)
    node.exec("sysctl", "-q", "-p", str(fleet.folder / "sysctl.conf"))
    assert sysctl(node, FORWARDING) == "1"
    learn_route(node, UPLINK)
    learn_route(node, "by-hand")


def test_accept_ra_stays_without_ipv6_forwarding(fleet):
    node = fleet.nodes["node1"]
    add_link(node, UPLINK, 1)
    learn_route(node, UPLINK)
    done = fleet.playbook("prepare", prerequisites_ipv6_forwarding=False, prerequisites_route_localnet="never")
    assert not done.ok().changed()
    assert (sysctl(node, accept_ra(UPLINK)), has_route(node, UPLINK)) == ("1", True)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("stanza", "is_refused"), [
    ("inet6 dhcp", True), ("inet6 auto\n  accept_ra 1", True), ("inet6 dhcp\n  accept_ra 2", False),
    ("inet dhcp\niface eth1 inet6 dhcp", False)])
def test_a_node_on_which_ifupdown_would_reset_accept_ra_is_refused(fleet, stanza, is_refused):
    node, folder = fleet.nodes["node1"], fleet.folder
    add_link(node, UPLINK, 1)
    learn_route(node, UPLINK)
    (folder / "etc/network/interfaces.d").mkdir(parents=True)
    (folder / "etc/network/interfaces").write_text("source /etc/network/interfaces.d/*\n")
    (folder / "etc/network/interfaces.d/uplink").write_text(f"auto {UPLINK}\niface {UPLINK} {stanza}\n")
    python = folder / "python"
    python.write_text(f"#!/bin/sh\nexec unshare --mount sh -ec 'mount -t overlay -o lowerdir={folder}/etc:/etc overlay "
                      f"""/etc; exec {sys.executable} "$@"' sh "$@"\n""")
    python.chmod(0o755)
    done = fleet.playbook("prepare", ansible_python_interpreter=str(python))
    if is_refused:
        done.failed(f"prerequisites: {UPLINK} gets routes from router advertisements", "accept_ra 2")
        assert (sysctl(node, FORWARDING), saved(fleet)) == ("0", "")
    else:
        assert done.ok().changed()
    assert has_route(node, UPLINK)


# ---- route_localnet ----

def write_cluster(fleet, configuration):
    """Write a cluster in which only kube-proxy's ConfigMap has these options."""
    objects = cluster(["10.244.1.5"])
    objects["items"].append({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
        "data": {"config.conf": "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\n"
                                + configuration}})
    return str(fleet.write("cluster.json", objects))


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("configuration", "expected"), [
    ("mode: iptables", "1"), ("mode: nftables", "0"), ("iptables:\n  localhostNodePorts: false", "0")])
def test_a_change_window_sets_route_localnet_only_with_the_rule_that_shields_it(fleet, configuration, expected):
    node, path = fleet.nodes["node1"], write_cluster(fleet, configuration)
    fleet.playbook("apply", nodenet_cluster_file=path, nodenet_probes=[
        {"name": "set before the probes", "retries": 0,
         "command": ["grep", "-qx", expected, "/proc/sys/net/ipv4/conf/all/route_localnet"]}]).ok()
    is_shielded = "block incoming localnet connections" in node.save("ipv4")
    assert (is_shielded, LOCALNET in saved(fleet)) == (expected == "1", False)
    fleet.playbook("rollback").ok()
    assert sysctl(node, LOCALNET) == "0"


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("mode", "expected"), [("iptables", "1"), ("nftables", "0")])
def test_the_role_node_sets_route_localnet_in_its_first_run(fleet, mode, expected):
    path = write_cluster(fleet, f"mode: {mode}")
    fleet.role("node", node_cluster=path).ok()
    assert sysctl(fleet.nodes["node1"], LOCALNET) == expected
    assert not fleet.role("node", node_cluster=path).ok().changed()


def test_a_node_that_is_lost_before_route_localnet_is_reported_as_unconfirmed(fleet):
    node = fleet.nodes["node1"]
    try:
        done = fleet.playbook("apply", nodenet_cluster_file=write_cluster(fleet, "mode: iptables"),
                              before=lambda _execution: UNREACHABLE if "KUBE-SVC-" in node.save("ipv4") else None)
    finally:
        node.module(module=commit_guard, state="rolled_back", state_dir=str(fleet.state_dir("node1")))
    done.failed("1 node: 1 unconfirmed")
    assert "confirmed" in [execution.guard for execution in done.executions]
    assert sysctl(node, LOCALNET) == "0"


def test_the_rollback_of_a_guard_switches_route_localnet_off(fleet):
    path = str(fleet.write("cluster.json", cluster(["10.244.1.5"])))
    fleet.playbook("apply", nodenet_cluster_file=path).ok()
    done = fleet.playbook("apply", nodenet_cluster_file=path, kube_nat_localhost_nodeports=True, nodenet_probes=[
        {"name": "off", "retries": 0, "command": ["grep", "-qx", "0", "/proc/sys/net/ipv4/conf/all/route_localnet"]}])
    done.failed("1 node: 1 rolled back")
    assert sysctl(fleet.nodes["node1"], LOCALNET) == "0"
    assert not (fleet.state_dir("node1") / "route-localnet").exists()


# ---- IPv6 forwarding ----

def test_only_a_cluster_with_ipv6_gets_ipv6_forwarding(fleet):
    objects = cluster(["10.244.1.5"])
    for expected in "01":
        fleet.role("node", node_cluster=str(fleet.write("cluster.json", objects)), node_families=[]).ok()
        assert sysctl(fleet.nodes["node1"], FORWARDING) == expected
        objects["items"].append({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node3"},
                                 "spec": {"podCIDRs": ["10.244.3.0/24", "fd00:3::/64"]}})
