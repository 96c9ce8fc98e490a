# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of the ways in agrees with real connections."""

from __future__ import annotations

import socket
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from ipaddress import ip_address, ip_network

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.inside import ClusterAddresses
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.model import Way, WayKind
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.table import Exposure
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.text import address_text, networks_of, port_text
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.modules import floating_ip, ingress_filter
from support.networks.wired_node import NODE, NODE2, OUTSIDE, POD_NETWORK, REMOTE, ROUTED, run_ip, wired_node
from support.samples.builders import endpoint_slice, service

pytestmark = pytest.mark.slow

FAMILIES, POD = ("ipv4", "ipv6"), ROUTED[0]
#: Two clients behind the router.
OFFICE, STRANGER = ("203.0.113.7", "2001:db8:a::7"), ("11.22.33.44", "2a00:11:22::44")
BALANCER, FLOATING = ("198.18.0.80", "2001:db8:b::80"), ("198.18.0.25", "2001:db8:b::25")
OFFICES = ["203.0.113.0/24", "2001:db8:a::/48"]
INSIDE = ClusterAddresses(POD_NETWORK, NODE2.addresses)
HOST_PORT = """*nat
:CNI-HOSTPORT-DNAT - [0:0]
:CNI-DN-1 - [0:0]
-A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT
-A CNI-HOSTPORT-DNAT -p tcp -m multiport --dports 8443 -j CNI-DN-1
-A CNI-DN-1 -p tcp -m tcp --dport 8443 -j DNAT --to-destination {}:8080
COMMIT
"""
FIREWALL = """table inet firewall {
  chain input { type filter hook input priority 10; tcp dport 9090 ip saddr 11.0.0.0/8 drop; }
  chain forward { type filter hook forward priority 10; oifname "cali*" ip6 saddr 2a00::/12 drop; }
}"""


def build(site, folder):
    """Add one way in of each kind."""
    run_ip(site.hosts[OUTSIDE], [f"addr add {address} dev lo nodad" for address in (*OFFICE, *STRANGER)])
    items = [*site.objects(), service("idle", clusterIP="10.96.0.9", type="NodePort",
                                      ports=[{"name": "http", "port": 80, "nodePort": 30009}]),
             service("public", lb=BALANCER, clusterIPs=["10.96.0.10", "fd00:10:96::10"], ipFamilies=["IPv4", "IPv6"],
                     loadBalancerSourceRanges=OFFICES),
             *(endpoint_slice(address, name=f"public-{kind}".lower(), service_name="public", address_type=kind)
               for kind, address in zip(("IPv4", "IPv6"), REMOTE.addresses))]
    site.write_proxy_rules(folder, items)
    for family, address in zip(FAMILIES, (POD.addresses[0], f"[{POD.addresses[1]}]")):
        site.node.load(family, HOST_PORT.format(address))
    site.node.exec("nft", "-f", "-", text=FIREWALL)
    result = site.node.module(module=floating_ip, pod_networks=list(POD_NETWORK), mappings=[
        {"external": external, "internal": internal} for external, internal in zip(FLOATING, POD.addresses)])
    assert not result.get("failed"), result["msg"]


@contextmanager
def program_on_port(node, port):
    """Let a process with the name cat listen on all addresses of both families."""
    with node.new_socket(socket.AF_INET6, socket.SOCK_STREAM) as listener:
        listener.bind(("::", port))
        listener.listen()
        with subprocess.Popen(["ip", "netns", "exec", node.name, "cat"], stdin=subprocess.PIPE,
                              pass_fds=[listener.fileno()]):
            yield


def write_entries(site, entries):
    result = site.node.module(module=ingress_filter, entries=entries, pod_networks=list(POD_NETWORK))
    assert not result.get("failed"), result["msg"]


def read(site, ask=lambda exposure: exposure.rows()):
    """Return each row with its networks, by its address, port and family."""
    def run():
        state, names = KernelState(read_only=True), dict.fromkeys(POD.addresses, "mail/smtp-0")
        exposures = [Exposure(state, family, INSIDE, names) for family in FAMILIES]
        return {(address_text(row), port_text(row), row.family):
                (row, None if row.open_to is None else networks_of(row.family, row.open_to, exposure.clients))
                for exposure in exposures for row in ask(exposure)}

    return site.node._in_namespace(run)


def assert_packets_agree(site, networks, client, address, port):
    is_open = any(ip_address(client) in ip_network(network) for network in networks)
    # All neighbours are static, so the kernel makes a handshake at once.
    assert connects(site, client, address, port, 10 if is_open else 0.02) == is_open, (client, address, port)


def connects(site, client, address, port, seconds):
    with ExitStack() as stack, suppress(OSError):
        opened = stack.enter_context(site.hosts[OUTSIDE].new_socket(
            socket.AF_INET6 if ":" in client else socket.AF_INET, socket.SOCK_STREAM))
        opened.bind((client, 0))
        opened.settimeout(seconds)
        opened.connect((address, port))
        return True
    return False


@pytest.mark.parametrize("proxy", ["nft", "nftables"])
def test_each_row_agrees_with_real_connections(proxy, tmp_path):
    with wired_node(proxy, [POD]) as site, program_on_port(site.node, 22):
        build(site, tmp_path)
        entries = [{"ports": [30020], "allow": OFFICES}, {"ports": [8080], "allow": []},
                   *({"address": address, "ports": [9090], "allow": [network]}
                     for address, network in zip(FLOATING, OFFICES))]
        write_entries(site, entries)
        table = read(site)
        for at, family in enumerate(FAMILIES):
            ways = {(NODE[at], 8080): WayKind.LISTENER, (NODE[at], 9090): WayKind.LISTENER,
                    (NODE[at], 8443): WayKind.HOST_PORT, (BALANCER[at], 80): WayKind.EXTERNAL,
                    (FLOATING[at], 8080): WayKind.FLOATING_IP, (FLOATING[at], 9090): WayKind.FLOATING_IP,
                    **{(NODE[at], served.node_port): WayKind.NODE_PORT for served in site.services}}
            for (address, port), kind in ways.items():
                row, networks = table[address, f"{port}/tcp", family]
                assert row.way.kind == kind and networks is not None, row
                for client in (OUTSIDE.addresses[at], OFFICE[at], STRANGER[at]):
                    assert_packets_agree(site, networks, client, address, port)
            row, networks = table[BALANCER[at], "80/tcp", family]
            assert (row.way.leads_to, networks) == ("Service default/public", [OFFICES[at]])
            assert row.pods == network_ranges(REMOTE.addresses[at])
            assert table[FLOATING[at], "8080/tcp", family][0].way.leads_to == "pod mail/smtp-0"
            assert table[NODE[at], "30021/udp", family][1] == [("0.0.0.0/0", "::/0")[at]]
            assert table[NODE[at], "22/tcp", family][0].way.leads_to == "cat"
        idle, networks = table[NODE[0], "30009/tcp", "ipv4"]
        assert networks == [] and idle.unserved
        assert not any(address.startswith(("10.", "fd00:", "127.", "fe80:")) for address, _port, _family in table)

        asked = read(site, lambda exposure: exposure.rows([Way(network_ranges(NODE[0]), "tcp", (30019, 30021))])
                     if exposure.family == "ipv4" else ())
        assert {port: (row.way.kind, networks) for (_address, port, _family), (row, networks) in asked.items()} == {
            "30019/tcp": (WayKind.UNUSED, ["0.0.0.0/0"]), "30020/tcp": (WayKind.NODE_PORT, OFFICES[:1])}

        site.node.iptables("-A", "INPUT", "-p", "tcp", "--dport", "9090", "-m", "ttl", "--ttl-lt", "5", "-j", "DROP")
        row, networks = read(site)[NODE[0], "9090/tcp", "ipv4"]
        assert networks is None and "ttl" in row.doubt
