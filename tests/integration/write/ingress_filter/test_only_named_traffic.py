# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An ingress entry drops only connections to what it names, and a review names the replies that it would drop."""

from __future__ import annotations

import socket
import time
from contextlib import ExitStack
from ipaddress import ip_address

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.tcp_sockets import client_paths
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.all_rules import read_all_rules
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import NEW, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import interface_names, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import DROP
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import CLIENT_PORTS, network_ranges
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from support.harness.debian_tools import NEWER, OLDEST, environment, tool
from support.harness.node import node
from support.networks.filtered_node import (
    NEIGHBOUR,
    NEIGHBOUR6,
    NODE,
    NODE6,
    OFFICE,
    OFFICE6,
    POD,
    SERVER_PORT,
    filtered_node,
)

ALL_PORTS = [{"ports": ["1-65535", "1-65535/udp"], "allow": [OFFICE, OFFICE6]}]


@pytest.fixture
def site(tmp_path):
    with filtered_node(tmp_path) as created:
        yield created


def udp_socket(host, address, port):
    opened = host.new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
    opened.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    opened.settimeout(0.2)
    opened.bind((address, port))
    return opened


def arrives(sender, source, receiver, destination):
    """Send one datagram through ``eth0``."""
    with udp_socket(receiver, "::" if ":" in source[0] else "", destination[1]) as server, \
            udp_socket(sender, *source) as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
        client.sendto(b"x", destination)
        try:
            return server.recv(9) == b"x"
        except TimeoutError:
            return False


def warnings_of(result):
    assert not result.get("failed"), result["msg"]
    return "\n".join(map(str, result.get("warnings", ())))


def test_replies_of_dhcp_arrive_and_their_source_port_opens_nothing_else(site):
    site.node.ip("addr", "add", "fe80::11/64", "dev", "eth0", "nodad")
    site.write(ALL_PORTS)
    for source, destination, is_reply in [
            ((NEIGHBOUR, 67), ("255.255.255.255", 68), True), ((NEIGHBOUR, 67), (NODE, 68), True),
            ((NEIGHBOUR6, 547), ("fe80::11", 546), True), ((NEIGHBOUR, 67), (NODE, 53), False),
            ((NEIGHBOUR, 4000), (NODE, 68), False), ((NEIGHBOUR6, 547), ("fe80::11", 53), False),
            ((NEIGHBOUR6, 547), (NODE6, 546), False)]:
        assert arrives(site.clients, source, site.node, destination) == is_reply, (source, destination)


@pytest.mark.slow
def test_broadcasts_and_multicasts_cross_a_bridge_and_stay_out_of_the_node(site):
    def check_trace():
        rules, _notes = read_all_rules(KernelState(), "ipv4")
        packets = Packets(*map(network_ranges, (NEIGHBOUR, "198.51.100.255")), single(17), CLIENT_PORTS, single(5353),
                          in_interface=interface_names("br0"), state=NEW)
        assert [(verdict, branch.all_steps()[-1].chain, branch.assumptions)
                for verdict, branch in trace(rules, packets, record=True)] == [(DROP, "ingress-groups", ())]

    with node() as guest:
        site.node.exec("ip", "-batch", "-", text=f"""link add br0 up type bridge mcast_snooping 0
            link add guest up master br0 type veth peer name eth0 netns {guest.name}
            link set eth0 master br0
            addr flush dev eth0
            addr add {NODE}/24 dev br0
            addr add {NODE6}/64 dev br0 nodad""")
        guest.exec("ip", "-batch", "-", text="link set eth0 up\naddr add 198.51.100.60/24 dev eth0\n"
                                             "addr add 2001:db8::60/64 dev eth0 nodad")
        site.node.exec("sysctl", "-qw", *(f"net.bridge.bridge-nf-call-{name}=1" for name in ("iptables", "ip6tables")))
        site.clients.connect(NODE6, SERVER_PORT).close()
        site.write(ALL_PORTS)
        for group in ("255.255.255.255", "198.51.100.255", "224.0.0.1", "ff02::1"):
            allowed, other = (OFFICE6, NEIGHBOUR6) if ":" in group else (OFFICE, NEIGHBOUR)
            assert [arrives(site.clients, (client, 0), receiver, (group, 5353)) for client, receiver in (
                (other, guest), (allowed, site.node), (other, site.node))] == [True, True, False], group
        site.node.run_inside(check_trace)


@pytest.mark.slow
def test_untracked_tcp_keeps_its_replies_and_its_closed_ports(site):
    for chain in ("PREROUTING", "OUTPUT"):
        site.node.iptables("-t", "raw", "-A", chain, "-p", "tcp", "-j", "CT", "--notrack")
    with site.clients.listen(NEIGHBOUR, 8080), site.node.connect(NEIGHBOUR, 8080):
        assert "track" not in warnings_of(site.run(ALL_PORTS))
        site.node.connect(NEIGHBOUR, 8080).close()
    site.assert_clients(SERVER_PORT, [OFFICE], [NEIGHBOUR])


@pytest.mark.slow
@pytest.mark.parametrize(("command", "named"), [
    (["iptables", "-t", "raw", "-A", "OUTPUT", "-d", NEIGHBOUR, "-p", "tcp", "--dport", "8080", "-j", "NOTRACK"],
     f"tcp from port 8080 of {NEIGHBOUR}."),
    (["nft", "add table inet own { chain early { type filter hook prerouting priority raw; "
      f"ip6 saddr {NEIGHBOUR6} udp sport 53 notrack; }}; }}"], f"udp from port 53 of {NEIGHBOUR6}.")])
def test_the_review_names_the_untracked_replies_that_an_entry_begins_to_drop(site, command, named):
    site.node.exec(*command)
    for harmless in ({"ports": ["1-1023", "1-1023/udp"]}, {"allow": [NEIGHBOUR, NEIGHBOUR6]}):
        assert "track" not in warnings_of(site.run([{**ALL_PORTS[0], **harmless}], check=True))
    for check in (True, False):
        assert f"drops untracked replies to the node: {named}" in warnings_of(site.run(ALL_PORTS, check))
    assert "track" not in warnings_of(site.run([{"ports": [22], "allow": []}, *ALL_PORTS], check=True))


@pytest.mark.slow
def test_connections_that_are_older_than_tracking_are_found(site):
    def check_clients():
        clients = [(path.client, path.port) for path in client_paths("ipv6", time.monotonic() + 30)]
        assert clients == [(int(ip_address(NEIGHBOUR6)), SERVER_PORT)]

    site.node.module(state="absent")
    site.node.exec("nft", "flush ruleset")
    with ExitStack() as stack:
        stack.enter_context(site.clients.listen(NEIGHBOUR, 8080))
        stack.enter_context(site.node.connect(NEIGHBOUR, 8080))
        stack.enter_context(site.connection(NEIGHBOUR6, SERVER_PORT))
        site.node.run_inside(check_clients)
        stack.enter_context(site.server.accept()[0])
        site.server.close()
        site.node.run_inside(check_clients)
        assert f"connections to {NEIGHBOUR}:8080, which are not tracked" in warnings_of(
            site.run([{"ports": ["32768-65535"], "allow": []}], check=True))
        assert "track" not in warnings_of(site.run([{"ports": [22], "allow": []}], check=True))


@pytest.mark.slow
def test_old_and_new_tools_agree_about_the_rules(site):
    results = [site.run(ALL_PORTS, environment=environment(release)) for release in (OLDEST, OLDEST, NEWER)]
    assert [result["changed"] for result in (*results, site.run(ALL_PORTS))] == [True, False, False, False], results
    site.write([])
    site.write(ALL_PORTS, environment=environment(NEWER))
    assert "chain ingress-groups" in site.node.exec(tool(OLDEST, "nft"), "list", "table", "ip6", "nodenet")


@pytest.mark.slow
def test_a_new_floating_ip_of_a_pod_with_a_policy_has_a_warning(site):
    def warnings(check):
        return warnings_of(site.node.module(check, module=floating_ip, enabled=True,
                                            mappings=[{"external": "192.0.2.25", "internal": POD}]))

    for rule in ("-N cali-tw-other", "-A cali-tw-other -j DROP", "-A FORWARD -d 10.244.1.26 -j cali-tw-other",
                 "-N cali-tw-pod", f"-A FORWARD -d {POD} -j cali-tw-pod"):
        site.node.iptables(*rule.split())
    assert "policy" not in warnings(True)
    site.node.iptables("-A", "cali-tw-pod", "-s", "10.244.0.0/16", "-j", "DROP")
    assert "floating IP 192.0.2.25. Pods of other nodes arrive there with the address of their node" in warnings(False)
    assert "policy" not in warnings(True)
