# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of the ways in agrees with real connections."""

from __future__ import annotations

import re
import socket
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.inside import ClusterAddresses
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.model import Way, WayKind
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.table import Exposure
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.text import address_text, networks_of, port_text
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.modules import floating_ip, ingress_filter
from support.harness.node import node
from support.networks.wired_node import NODE, NODE2, OUTSIDE, POD_NETWORK, REMOTE, ROUTED, run_ip, wired_node
from support.samples.builders import endpoint_slice, service

pytestmark = pytest.mark.slow

FAMILIES, POD = ("ipv4", "ipv6"), ROUTED[0]
#: Two clients behind the router.
OFFICE, STRANGER = ("203.0.113.7", "2001:db8:a::7"), ("11.22.33.44", "2a00:11:22::44")
BALANCER, FLOATING = ("198.18.0.80", "2001:db8:b::80"), ("198.18.0.25", "2001:db8:b::25")
EXTERNAL = "198.18.0.8"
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
             service("nodeport-pair", clusterIP="10.96.0.8", externalIPs=[EXTERNAL]),
             endpoint_slice(POD.addresses[0], REMOTE.addresses[0], name="pair", service_name="nodeport-pair"),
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
def program_on_port(host, port):
    """Let a process with the name cat listen on all addresses of both families."""
    with host.new_socket(socket.AF_INET6, socket.SOCK_STREAM) as listener:
        listener.bind(("::", port))
        listener.listen()
        with subprocess.Popen(["ip", "netns", "exec", host.name, "cat"], stdin=subprocess.PIPE,
                              pass_fds=[listener.fileno()]):
            yield


def write_entries(site, entries):
    result = site.node.module(module=ingress_filter, entries=entries, pod_networks=list(POD_NETWORK))
    assert not result.get("failed"), result["msg"]


def read(site, ask=lambda exposure: exposure.rows(), needs_endpoints=True):
    """Return each row with its networks, by its address, port and family."""
    def run():
        state, names = KernelState(read_only=True), dict.fromkeys(POD.addresses, "mail/smtp-0")
        exposures = [Exposure(state, family, INSIDE, names, (), needs_endpoints) for family in FAMILIES]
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


@pytest.mark.parametrize("proxy", ["nft", "nftables"])
def test_a_client_gets_in_if_any_endpoint_lets_it(proxy, tmp_path):
    with wired_node(proxy, [POD]) as site:
        build(site, tmp_path)
        for blocked, open_to in ((POD, ["0.0.0.0/0"]), (REMOTE, [])):
            site.node.iptables("-I", "FORWARD", "-d", blocked.addresses[0], "-j", "DROP")
            table = read(site, lambda exposure: exposure.rows(
                way for way in exposure.ways() if way.kind == WayKind.EXTERNAL), needs_endpoints=False)
            assert table[EXTERNAL, "80/tcp", "ipv4"][1] == open_to


def test_the_entries_of_the_manual_close_the_way_of_a_neighbour(tmp_path):
    page = (Path(__file__).parents[4] / "docs/ingress.md").read_text(encoding="utf-8")
    entries = yaml.safe_load(re.search(r"(?s)## Cluster IPs and pods.*?```yaml(.*?)```", page)[1])["node_ingress"]
    with wired_node("nft", [POD]) as site:
        site.write_proxy_rules(tmp_path, site.objects())
        served, neighbour = site.services[0], OUTSIDE.addresses[0]
        targets = [(served.addresses[0], 80), (POD.addresses[0], 8080), (REMOTE.addresses[0], 8080)]
        for count in range(len(entries) + 1):
            if count:
                write_entries(site, entries[:count])
            networks = read(site, Exposure.routed_rows)["cluster IPs and pods", "any", "ipv4"][1]
            is_open = count < len(entries)
            assert networks == (["192.0.2.0/25", "198.51.100.0/25"] if is_open else [])
            assert any(connects(site, neighbour, *target, 0.1) for target in targets) == is_open
        assert connects(site, neighbour, NODE[0], served.node_port, 10)
        assert site.servers.connect(site.hosts[POD], "tcp", ("", 0), targets[0], 10)


def test_the_ways_that_a_replacement_of_kube_proxy_serves_are_unknown():
    served = service(type="NodePort", ports=[{"port": 80, "nodePort": 30080}])

    def check():
        rows = Exposure(KernelState(read_only=True), "ipv4", INSIDE, {}, [served]).rows()
        assert [(port_text(row), row.way.kind) for row in rows if row.open_to is None] == [
            ("30080/tcp", WayKind.NODE_PORT), ("any", WayKind.UNKNOWN), ("any", WayKind.ROUTED)]
        assert [port_text(row) for row in rows if row.open_to] == ["22/tcp"]

    with node() as host, host.listen("0.0.0.0", 22):
        host.add_interface("eth0", ["192.0.2.11/24"])
        host.add_interface("cilium_host", [])
        host.run_inside(check)
