# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random rules as firewalls have them, and random packets that match some of them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from ipaddress import ip_network
from random import Random
from typing import NamedTuple

from support.packets.kernel_trace import Packet

#: The node's interfaces. All packets to other hosts leave through eth1.
INTERFACES = {"eth0": ["192.0.2.11/24", "2001:db8::11/64"], "eth1": ["198.51.100.11/24", "2001:db8:1::11/64"],
              "cali1": ["169.254.1.1/32"]}

HOOKS = {"raw": ("PREROUTING", "OUTPUT"), "mangle": ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"),
         "nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING"), "filter": ("INPUT", "FORWARD", "OUTPUT"),
         "security": ("INPUT", "FORWARD", "OUTPUT")}
_LOCAL = {4: ("192.0.2.11", "198.51.100.11"), 6: ("2001:db8::11", "2001:db8:1::11")}
_REMOTE = {4: ("203.0.113.5", "203.0.113.9", "10.244.1.5", "10.244.2.5", "10.96.0.10"),
           6: ("2001:db8:9::5", "2001:db8:9::9", "fd00:244::5", "fd00:244:1::5", "fd00:96::10")}
_NETWORKS = {4: ("203.0.113.0/24", "10.244.0.0/16", "10.0.0.0/8", "192.0.2.0/24", "203.0.113.8/30"),
             6: ("2001:db8:9::/64", "fd00:244::/32", "fd00::/8", "2001:db8::/64", "2001:db8:9::8/126")}
_LOOPBACK = {4: "127.0.0.1", 6: "::1"}
#: Pods behind the interface cali1, if there is a route to them.
POD_NETWORK = {4: "10.244.1.0/24", 6: "fd00:10:244:1::/64"}
_PODS = {4: ("10.244.1.5", "10.244.1.6"), 6: ("fd00:10:244:1::5", "fd00:10:244:1::6")}
_PORTS = (22, 53, 80, 443, 8080, 30080)
_address = re.compile(r"(?<![\w.:])(?:\d+\.\d+\.\d+\.\d+|[0-9a-f]*:[0-9a-f:]*:[0-9a-f:]*)(?:/\d+)?(?![\w.])").findall
_comment = re.compile(r"(?m)^#.*")
_port = re.compile(r"--dport (\d+)").findall
#: ICMP types: a ping, and messages of IPv6 that belong to no connection.
_MESSAGES = {4: (8,), 6: (128, 128, 128, 130, 131, 133, 134, 135, 136, 143)}
_ICMP = {4: ((8, 0), (3, 1), (13, 0)), 6: ((128, 0), (1, 4), (3, 0))}

SETS = {4: """create addresses4 hash:ip family inet
create networks4 hash:net family inet
create ports4 hash:ip,port family inet
create routes4 hash:net,port family inet
create numbers4 bitmap:port range 0-65535
add addresses4 203.0.113.5
add addresses4 192.0.2.11
add networks4 10.244.0.0/16
add networks4 203.0.113.9
add ports4 10.244.1.5,tcp:80
add ports4 203.0.113.5,udp:53
add ports4 192.0.2.11,tcp:443
add routes4 10.0.0.0/8,tcp:80
add routes4 203.0.113.9,udp:53
add numbers4 80
add numbers4 443-500
""", 6: """create addresses6 hash:ip family inet6
create networks6 hash:net family inet6
create ports6 hash:ip,port family inet6
create routes6 hash:net,port family inet6
create numbers6 bitmap:port range 0-65535
add addresses6 2001:db8:9::5
add addresses6 2001:db8::11
add networks6 fd00:244::/32
add networks6 2001:db8:9::9
add ports6 fd00:244::5,tcp:80
add ports6 2001:db8:9::5,udp:53
add ports6 2001:db8::11,tcp:443
add routes6 fd00::/8,tcp:80
add routes6 2001:db8:9::9,udp:53
add numbers6 80
add numbers6 443-500
"""}


class Rules:
    """Writes random rules of one address family."""

    def __init__(self, pick: Random, version: int) -> None:
        self._pick = pick
        self._version = version

    def text(self) -> str:
        """Return input for iptables-restore with all tables."""
        lines = []
        for table, hooks in HOOKS.items():
            lines.append(f"*{table}")
            body = []
            for hook in hooks:
                policy = "DROP" if table == "filter" and self._pick.random() < 0.2 else "ACCEPT"
                lines.append(f":{hook} {policy} [0:0]")
                body += self._hook(table, hook, lines)
            lines += [*body, "COMMIT"]
        return "\n".join(lines) + "\n"

    def _hook(self, table: str, hook: str, declarations: list[str]) -> list[str]:
        names = [hook, *(f"{hook}-{number}" for number in (1, 2, 3))]
        declarations += [f":{name} - [0:0]" for name in names[1:]]
        rules = []
        for index, name in enumerate(names):
            for _rule in range(self._pick.randint(1, 6)):
                matches, protocol = self._matches(hook, name == hook)
                target = self._target(table, hook, names[index + 1:], protocol)
                rules.append(" ".join(filter(None, (f"-A {name}", matches, target))))
        return rules

    def _matches(self, hook: str, built_in: bool) -> tuple[str, str]:
        """Return conditions, and the protocol that they require."""
        pick = self._pick
        words = [self._negatable(option, pick.choice((*self._hosts(), *_NETWORKS[self._version])))
                 for option in ("-s", "-d") if pick.random() < 0.25]
        inbound, outbound = hook not in ("OUTPUT", "POSTROUTING"), hook not in ("PREROUTING", "INPUT")
        if pick.random() < 0.15 and (inbound or not built_in):
            words.append(self._negatable("-i", pick.choice(("eth0", "eth+", "lo", "cali+", "eth1"))))
        if pick.random() < 0.15 and (outbound or not built_in):
            words.append(self._negatable("-o", pick.choice(("eth1", "eth+", "lo", "cali+"))))
        protocol = ""
        if pick.random() < 0.4:
            protocol = pick.choice(("tcp", "udp", "icmp"))
            words += self._transport(protocol)
        extensions = {}
        while pick.random() < 0.35:
            text = self._extension(hook)
            # Some matches can be used only once.
            extensions[text.split(" ")[1]] = text
        words += extensions.values()
        if built_in and pick.random() < 0.05:
            # No packet may meet it twice, because the second answer can be another one.
            words.append(f"-m limit --limit {pick.randint(1, 5000)}/min")
        return " ".join(words), protocol

    def _hosts(self) -> tuple[str, ...]:
        return _LOCAL[self._version] + _REMOTE[self._version]

    def _negatable(self, option: str, value: object) -> str:
        return ("! " if self._pick.random() < 0.2 else "") + f"{option} {value}"

    def _transport(self, protocol: str) -> list[str]:
        pick = self._pick
        if protocol == "icmp":
            kind, code = pick.choice(_ICMP[self._version])
            option, name = ("--icmp-type", "icmp") if self._version == 4 else ("--icmpv6-type", "ipv6-icmp")
            return [f"-p {name}", pick.choice(("", self._negatable(option, kind),
                                               self._negatable(option, f"{kind}/{code}")))]
        low, high = sorted(pick.sample(_PORTS, 2))
        options = ["", self._negatable("--dport", high), self._negatable("--dport", f"{low}:{high}"),
                   self._negatable("--sport", "40000:50000"),
                   "-m multiport " + self._negatable(pick.choice(("--dports", "--ports")), f"{low},{high}"),
                   f"-m multiport --sports 1:{low},40000:45000"]
        if protocol == "tcp":
            options += [self._negatable("--syn", ""), "--tcp-flags ALL NONE", "--tcp-flags SYN,RST SYN",
                        "--tcp-flags FIN,SYN FIN,SYN"]
        return [f"-p {protocol}", pick.choice(options)]

    def _extension(self, hook: str) -> str:
        pick, number = self._pick, self._version
        remote = _REMOTE[number]
        interface = {"PREROUTING": "--limit-iface-in", "INPUT": "--limit-iface-in", "OUTPUT": "--limit-iface-out",
                     "POSTROUTING": "--limit-iface-out"}.get(hook, pick.choice(("--limit-iface-in",
                                                                                "--limit-iface-out")))
        states = ",".join(pick.sample(("NEW", "ESTABLISHED", "RELATED", "INVALID", "UNTRACKED"), pick.randint(1, 3)))
        set_name, flags = pick.choice((("addresses", ""), ("networks", ""), ("ports", ",dst"), ("routes", ",dst"),
                                       ("numbers", None)))
        direction = pick.choice(("src", "dst"))
        return pick.choice((
            f"-m mark {self._negatable('--mark', pick.choice(('0x1/0x1', '0x2', '0x0/0x3', '0x4/0x6')))}",
            f"-m connmark {self._negatable('--mark', pick.choice(('0x1/0x1', '0x2', '0x0/0x3')))}",
            f"-m conntrack {self._negatable('--ctstate', pick.choice((states, states + ',DNAT', 'DNAT', 'SNAT')))}",
            f"-m state {self._negatable('--state', states)}",
            f"-m conntrack {self._negatable('--ctorigdst', pick.choice(self._hosts()))}",
            f"-m conntrack {self._negatable('--ctorigdstport', pick.choice(_PORTS))} --ctproto "
            + pick.choice(("tcp", "udp")),
            f"-m iprange {self._negatable(pick.choice(('--src-range', '--dst-range')), f'{remote[0]}-{remote[1]}')}",
            f"-m addrtype {self._negatable(pick.choice(('--dst-type', '--src-type')), pick.choice(self._types()))}",
            f"-m addrtype {self._negatable('--dst-type', 'LOCAL')} {interface}",
            f"-m set {self._negatable('--match-set', self._set(set_name, flags, direction))}",
            f"-m statistic --mode random {self._negatable('--probability', pick.choice((0.5, 0.25)))}",
            f"-m statistic --mode nth --every {pick.choice((2, 3))} --packet 0",
            "-m comment --comment \"a -j DROP\"",
            f"-m pkttype {self._negatable('--pkt-type', pick.choice(('unicast', 'broadcast', 'multicast')))}",
            "-m length --length 20:60",
        ))

    def _types(self) -> tuple[str, ...]:
        return ("LOCAL", "UNICAST", "MULTICAST", "LOCAL,UNICAST", *(["BROADCAST"] if self._version == 4 else []))

    def _set(self, name: str, flags: str | None, direction: str) -> str:
        if flags is None:
            return f"{name}{self._version} {direction}"
        return f"{name}{self._version} {direction}{flags and ',' + self._pick.choice(('dst', 'src'))}"

    def _target(self, table: str, hook: str, below: list[str], protocol: str) -> str:
        pick = self._pick
        if below and pick.random() < 0.4:
            return pick.choice(("-j", "-j", "-g")) + " " + pick.choice(below)
        targets = ["-j ACCEPT", "-j RETURN", "-j MARK --set-mark 1", "-j MARK --or-mark 2", "-j MARK --set-xmark 0/0x1",
                   "-j LOG --log-prefix \"say \"", "-j CONNMARK --set-mark 2", "-j CONNMARK --save-mark",
                   "-j CONNMARK --restore-mark", "-j CONNMARK --set-xmark 0x1/0x1", ""]
        if table == "raw":
            targets += ["-j CT --notrack", "-j NOTRACK"]
        if table in ("filter", "security", "mangle", "raw"):
            targets.append("-j DROP")
        if table == "filter":
            targets.append("-j REJECT" if protocol != "tcp" else "-j REJECT --reject-with tcp-reset")
        return pick.choice(targets + (self._translations(hook, protocol) * 3 if table == "nat" else []))

    def _translations(self, hook: str, protocol: str) -> list[str]:
        remote = self._pick.choice(_REMOTE[self._version])
        ports = protocol in ("tcp", "udp")
        bracketed = f"[{remote}]" if self._version == 6 else remote
        if hook in ("PREROUTING", "OUTPUT"):
            return [f"-j DNAT --to-destination {bracketed}:8080" if ports else f"-j DNAT --to-destination {remote}",
                    "-j REDIRECT --to-ports 8080" if ports else "-j REDIRECT"]
        source = f"-j SNAT --to-source {remote}"
        return [source, "-j MASQUERADE"] if hook == "POSTROUTING" else [source]


class PacketChoices(NamedTuple):
    """What random packets are made of."""

    version: int
    local: Sequence[str]
    remote: Sequence[str]
    #: The senders behind the interface of a pod.
    pods: Sequence[str]
    ports: Sequence[int] = _PORTS

    def packets(self, pick: Random, count: int) -> list[Packet]:
        """Return different packets, half of them from the node itself."""
        return [self._packet(pick, 1024 + number) for number in range(count)]

    def _packet(self, pick: Random, source_port: int) -> Packet:
        interface = pick.choice(("", "", "eth0", "cali1"))
        protocol = pick.choice(("tcp", "udp", "tcp", "udp", "icmp"))
        ports = (source_port + pick.choice((0, 20000, 40000)), pick.choice(self.ports))
        if protocol == "icmp":
            protocol = protocol if self.version == 4 else "ipv6-icmp"
            ports = pick.choice(_MESSAGES[self.version]), 0
        senders = {"": self.local, "eth0": self.remote, "cali1": self.pods}[interface]
        receivers = [one for one in (*self.local, *self.remote) if one != "::1" or not interface]
        return Packet(pick.choice(senders), pick.choice(receivers), protocol, ports, interface)


def traffic(version: int) -> PacketChoices:
    """Return traffic that matches random rules."""
    return PacketChoices(version, _LOCAL[version], _REMOTE[version], _REMOTE[version])


def traffic_for(pick: Random, version: int, rules: str) -> PacketChoices:
    """Return traffic with the addresses and ports of the given rules, and two hosts of each network."""
    networks = [ip_network(text, strict=False) for text in sorted(set(_address(_comment.sub("", rules))))]
    found = [network[pick.randrange(min(network.num_addresses, 1 << 16))] for network in networks for _host in "12"]
    hosts = {str(one) for one in found if one.version == version and not (
        one.is_loopback or one.is_link_local or one.is_reserved or one.is_unspecified or one.is_multicast)}
    ports = {*_PORTS, *map(int, _port(rules))}
    return PacketChoices(version, (*_LOCAL[version], _LOOPBACK[version]),
                         (*sorted(hosts.difference(_LOCAL[version])), *_REMOTE[version]), _PODS[version],
                         sorted(ports))
