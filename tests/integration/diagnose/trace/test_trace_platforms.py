# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With the links, routes and tables of various platforms, a trace agrees with a real connection or is open."""

from __future__ import annotations

import json
import shlex

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from support.drivers.explain import read_state
from support.drivers.saved_networks import save_network
from support.drivers.traces import trace_state
from support.networks.wired_node import BRIDGED, OUTSIDE, wired_node
from support.packets.connections import LONG, SHORT

pytestmark = pytest.mark.slow

WORKS, FAILS, OPEN = "works", "fails", "open"
#: Client, its interface on the node, source, destination and port. Each leads to a pod of node2, 10.244.2.5.
POD = (BRIDGED[0], "cni0", "10.244.1.5", "10.96.0.20", 80)
OUT = (OUTSIDE, "eth0", "192.0.2.99", "192.0.2.11", 30020)
UPPER = (OUTSIDE, "mv0", "198.18.0.99", "198.18.0.11", 30020)
MACVLAN = ("ip link add mv0 link eth0 up type macvlan; ip addr add 198.18.0.11/24 dev mv0; "
           "sysctl -qw net.ipv4.conf.eth0.arp_ignore=1; $OUTSIDE ip addr add 198.18.0.99/24 dev eth0; ")
VPN = "ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up; ip addr add 100.64.0.1/32 dev vpn0; "
VIA, PODS = "via 198.51.100.12 dev eth1", "ip route add 10.244.2.0/25"
NO_COMPAT = "sysctl -qw net.ipv4.nexthop_compat_mode=0; "


def chain(hook, rules, head="", kind="filter", priority=0, family="inet"):
    return "nft " + shlex.quote(
        f"table {family} t {{\n{head}\nchain c {{ type {kind} hook {hook} priority {priority};\n{rules}\n}}\n}}")


def mirred(link, verb, target):
    return (f"tc qdisc add dev {link} ingress; "
            f"tc filter add dev {link} ingress u32 match u32 0 0 action mirred egress {verb} dev {target}")


CASES = {
    "nothing": (":", {POD: WORKS, OUT: WORKS}),
    "macvlan": (MACVLAN + ":", {UPPER: WORKS}),
    "ingress chain below drops": (
        MACVLAN + chain("ingress device eth0", "ip saddr 198.18.0.99 drop", family="netdev"), {UPPER: OPEN}),
    "egress chain below drops": (
        MACVLAN + chain("egress device eth0", "ip daddr 198.18.0.99 drop", family="netdev"), {UPPER: OPEN}),
    "ingress chain below drops others": (
        MACVLAN + chain("ingress device eth0", "ip saddr 203.0.113.1 drop", family="netdev"), {UPPER: WORKS}),
    "local prefix": ("ip route add local 198.18.1.0/24 dev lo", {(*OUT[:3], "198.18.1.5", 30020): WORKS}),
    "group of next hops": (f"ip nexthop add id 1 {VIA}; ip nexthop add id 9 group 1; {PODS} nhid 9", {POD: WORKS}),
    "next hop without compat mode": (f"{NO_COMPAT}ip nexthop add id 1 {VIA}; {PODS} nhid 1", {POD: WORKS}),
    "group without compat mode": (
        f"{NO_COMPAT}ip nexthop add id 1 {VIA}; ip nexthop add id 9 group 1; {PODS} nhid 9", {POD: WORKS}),
    "next hop that discards": (f"{NO_COMPAT}ip nexthop add id 1 blackhole; {PODS} nhid 1", {POD: FAILS}),
    "harmless attributes": (f"{PODS} {VIA} metric 9 mtu 1400 initcwnd 20 realm 5 proto 77", {POD: WORKS}),
    "encap": (f"{PODS} encap ip id 1 dst 198.51.100.12 {VIA}", {POD: OPEN}),
    "tos": (f"{PODS} tos 0x10 via 192.0.2.99", {POD: OPEN}),
    "tos of a wider route": ("ip route add 10.0.0.0/8 tos 0x10 via 192.0.2.99", {OUT: WORKS}),
    "route for the source": ("ip route add unreachable fd00:10:244:2::/80 from fd00:10:244:1::/64", {
        (BRIDGED[0], "cni0", "fd00:10:244:1::5", "fd00:10:96::20", 80): OPEN}),
    "route for another source": ("ip route add unreachable fd00:10:244:2::/80 from fd00:77::/64", {
        (BRIDGED[0], "cni0", "fd00:10:244:1::5", "fd00:10:96::20", 80): WORKS}),
    "no carrier": ("$NODE2 ip link set eth0 down", {POD: FAILS}),
    "no carrier on one of two ways": (
        f"{VPN}{PODS} nexthop {VIA} nexthop dev vpn0; ip link set vpn1 down", {POD: OPEN}),
    "unused link without carrier": (f"{VPN}ip link set vpn1 down", {POD: WORKS}),
    "tc redirects": (VPN + mirred("eth1", "redirect", "vpn0"), {POD: OPEN}),
    "tc redirects on a port": (VPN + mirred("veth5", "redirect", "vpn0"), {POD: OPEN, OUT: WORKS}),
    "tc mirrors": (VPN + mirred("eth1", "mirror", "vpn0"), {POD: WORKS}),
    "tc limits the bandwidth": ("ip link add bwp0 up type ifb; " + mirred("veth5", "redirect", "bwp0"), {POD: WORKS}),
    "tc runs a program": ("tc qdisc add dev eth1 clsact; tc filter add dev eth1 egress bpf da bytecode '1,6 0 0 2'",
                          {POD: OPEN}),
    "tc without filters": ("tc qdisc add dev eth1 clsact", {POD: WORKS}),
    "tc and a firewall": (f"{VPN}{mirred('eth1', 'redirect', 'vpn0')}; {chain('forward', 'drop')}", {POD: FAILS}),
    "link of an unknown kind": (f"ip link add ifb9 up type ifb; {PODS} dev ifb9", {POD: OPEN}),
    "wg-quick": (f"{VPN}ip route add default dev vpn0 table 99; ip rule add pref 51 not fwmark 0xca6c lookup 99; "
                 "ip rule add pref 50 lookup main suppress_prefixlength 0", {POD: WORKS, OUT: WORKS}),
    "exit node": (f"{VPN}ip route add default dev vpn0 table 52; ip rule add pref 51 lookup 52", {POD: OPEN}),
    "suppress_ifgroup": (f"{VPN}ip link set vpn0 group 7; ip route add prohibit 10.244.2.0/24 table 52; "
                         "ip rule add lookup 52 suppress_ifgroup 7", {POD: OPEN}),
    "rule on the mark": ("ip rule add fwmark 0x4000/0x4000 prohibit", {POD: WORKS, OUT: FAILS}),
    "uidrange": ("ip rule add uidrange 1000-2000 prohibit", {POD: OPEN}),
    "l3mdev without a VRF": ("ip rule add l3mdev", {POD: WORKS}),
    "rp_filter of all": (f"{VPN}sysctl -qw net.ipv4.conf.all.rp_filter=1; ip route add 192.0.2.99 dev vpn0",
                         {OUT: FAILS}),
    "multipath": (f"$NODE2 ip addr add 198.51.100.13/24 dev eth0; {PODS} nexthop {VIA} nexthop via 198.51.100.13",
                  {POD: WORKS, OUT: WORKS}),
    "flannel's masquerading": (chain(
        "postrouting", "meta mark 0x4000 return\nip saddr 10.244.1.0/24 ip daddr 10.244.0.0/16 return\n"
        "ip saddr 10.244.0.0/16 ip daddr != 224.0.0.0/4 masquerade fully-random", "", "nat", 100, "ip"), {POD: WORKS}),
    "portmap": (chain("prerouting", "fib daddr type local jump p",
                      "chain p { tcp dport 8081 dnat to 10.244.1.6:8080; }", "nat", -100, "ip"),
                {OUT: WORKS, (*OUT[:4], 8081): WORKS}),
    "Docker's verdict maps": (chain(
        "forward", "oifname vmap @i\niifname vmap @i", "chain d { ct state established,related accept; drop; }\n"
        'map i { type ifname : verdict; elements = { "docker0" : jump d } }', family="ip"), {POD: WORKS}),
    "own chain in ip filter": (
        "nft add chain ip filter forward '{ type filter hook forward priority 0; policy drop; }'",
        {POD: (FAILS, OPEN)}),
    "reply to a masqueraded request": (chain("forward", "ct direction reply drop"), {OUT: FAILS}),
    "anonymous chain": (chain("forward", "ip saddr 10.244.1.0/24 jump {\ntcp dport 22 accept\ndrop\n}"),
                        {POD: (FAILS, OPEN), OUT: (WORKS, OPEN)}),
    "strong host": (chain("prerouting", "fib daddr . iif type != { local, broadcast, multicast } drop", priority=-150),
                    {POD: (FAILS, OPEN)}),
    "reverse path": (chain("prerouting", "fib saddr . mark . iif oif missing drop", priority=-140), {POD: WORKS}),
    "ban list": (chain("prerouting", "ip saddr @b drop", "set b { type ipv4_addr; flags interval,timeout; counter; "
                       'elements = { 192.0.2.96/29 timeout 1h comment "a, b : c" } }'), {POD: WORKS, OUT: FAILS}),
    "dynamic ban list": (chain("prerouting", "ip saddr @b drop", "set b { type ipv4_addr; flags dynamic,timeout; "
                               "size 100; elements = { 192.0.2.99 timeout 1h } }"), {POD: WORKS, OUT: FAILS}),
    "map of states": (chain("forward", "ct state vmap { established : accept, invalid : drop }\nct status dnat "
                            "meta l4proto tcp ct original proto-dst 80 accept\ndrop"), {POD: WORKS, OUT: FAILS}),
    "new without SYN": (chain("forward", "tcp flags & (fin|syn|rst|ack) != syn ct state new drop"), {POD: WORKS}),
    "masked address": (chain("forward", "ip daddr & 0.0.0.255 == 0.0.0.5 drop"), {POD: (FAILS, OPEN)}),
    "wildcard in a set": (chain("forward", 'iifname { "cni*", "lo" } oifname "eth*" reject'), {POD: FAILS, OUT: WORKS}),
    "zone of one direction": (chain("prerouting", 'iifname "cni0" ct original zone set 5', priority=-300),
                              {POD: (WORKS, OPEN)}),
}


def prediction(state, connection):
    _client, interface, source, destination, port = connection
    result = trace_state(state, {"source": source, "source_port": 47123, "destination": destination,
                                 "destination_port": port, "in_interface": interface})
    answers = {OPEN if end["result"] == "unknown" else WORKS if end["works"] else FAILS for end in result["ends"]}
    return answers.pop() if len(answers) == 1 else OPEN, result


@pytest.mark.seeded(cases=3)
@pytest.mark.parametrize("name", CASES)
def test_the_trace_is_right_or_open(name, tmp_path):
    script, connections = CASES[name]
    with wired_node("nft", BRIDGED) as wired:
        wired.write_proxy_rules(tmp_path, wired.objects())
        peers = "".join(f"{peer.name.upper()}='ip netns exec {host.name}'; " for peer, host in wired.hosts.items())
        wired.node.exec("sh", "-ec", peers + script)
        state = read_state(wired.node)
        for connection, expected in connections.items():
            (client, _interface, source, *destination), (said, result) = connection, prediction(state, connection)
            assert said in (expected if isinstance(expected, tuple) else [expected]), result["summary"]
            if said != OPEN:
                real = wired.servers.connect(wired.hosts[client], "tcp", (source, 47123), tuple(destination),
                                             LONG if said == WORKS else 20 * SHORT)
                assert bool(real) == (said == WORKS), result["summary"]
                assert not real or {end["destination"] for end in result["ends"]} == {real.destination}
            assert not any(end["result"] == "unknown" and "Accept" in end["cause"]["fix"] for end in result["ends"])


@pytest.fixture(scope="module", name="saved")
def saved_fixture(tmp_path_factory):
    """The files of a node with the spare links ``wire0`` and ``wire0-far``."""
    folder = tmp_path_factory.mktemp("saved")
    with wired_node("nft", BRIDGED) as wired:
        wired.write_proxy_rules(folder, wired.objects())
        wired.node.add_interface("wire0", [])
        wired.node.exec("sh", "-ec", f"iptables-nft-save > {folder}/node.iptables-save")
        save_network(wired.node, folder / "node", ip_addresses="ip -j addr")
    return {path.name: path.read_text() for path in folder.glob("node.*")}


def _kind(kind, **fields):
    return {"linkinfo": {"info_kind": kind}, **fields}


DROP = "ip saddr 192.0.2.99 drop"
#: The kernel of the tests may lack these kinds of links, so saved ones are changed.
STACKS = {
    "VLAN, chain drops": ({"eth0": _kind("vlan", link="wire0")}, DROP, OPEN),
    "VLAN, chain drops tagged frames": ({"eth0": _kind("vlan", link="wire0")}, "ether type 8021q drop", OPEN),
    "VLAN, chain drops others": ({"eth0": _kind("vlan", link="wire0")}, "ip saddr 203.0.113.1 drop", WORKS),
    "bond": ({"eth0": _kind("bond"), "wire0": {"master": "eth0"}}, DROP, OPEN),
    "VLAN on a bond": ({"eth0": _kind("vlan", link="wire0-far"), "wire0-far": _kind("bond"),
                        "wire0": {"master": "wire0-far"}}, DROP, OPEN),
    "bridge on a VLAN": ({"eth0": _kind("bridge"), "wire0-far": _kind("vlan", link="wire0", master="eth0")},
                         DROP, OPEN),
    "chain of another link": ({}, DROP, WORKS),
    "client in a VRF": ({"wire0": _kind("vrf"), "eth0": {"master": "wire0"}}, "", OPEN),
    "endpoint in a VRF": ({"wire0": _kind("vrf"), "eth1": {"master": "wire0"}}, "", OPEN),
    "VRF for management": ({"wire0": _kind("vrf"), "wire0-far": {"master": "wire0"}}, "", WORKS),
    "port of Open vSwitch": ({"wire0": _kind("openvswitch"), "eth0": {"master": "wire0"}}, "", OPEN),
    "bridge with a dummy port": ({"eth0": _kind("bridge"), "wire0": _kind("dummy", master="eth0")}, "", WORKS),
    "route into a dummy": ({"eth1": _kind("dummy")}, "", OPEN),
    "XDP": ({"eth0": {"xdp": {"mode": 2}}}, "", OPEN),
    "WireGuard": ({"eth1": _kind("wireguard")}, "", WORKS),
}


@pytest.mark.seeded(cases=7)
@pytest.mark.parametrize("name", STACKS)
def test_stacked_links_are_right_or_open(saved, tmp_path, name):
    changes, rule, expected = STACKS[name]
    for file, text in saved.items():
        (tmp_path / file).write_text(text)
    (tmp_path / "node.ip-link.json").write_text(json.dumps([
        {**link, **changes.get(link["ifname"], {})} for link in json.loads(saved["node.ip-link.json"])]))
    (tmp_path / "node.nft").write_text(
        f'table netdev t {{\nchain c {{\ntype filter hook ingress device "wire0" priority 0;\n{rule}\n}}\n}}\n')
    said, result = prediction(SavedState(str(tmp_path / "node")), OUT)
    assert said == expected, result["summary"]
