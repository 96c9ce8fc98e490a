# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random rules, sysctls and routes for a wired node. Most of them concern the connections that a round tries."""

from __future__ import annotations

import ipaddress
import random
from collections.abc import Sequence
from typing import NamedTuple

from support.networks.wired_node import HOST, NODE2, OUTSIDE, PORTS, REMOTE, WiredNode

_HOOKS = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")
_TABLES = {"raw": ("PREROUTING", "OUTPUT"), "mangle": _HOOKS, "filter": _HOOKS[1:4], "security": _HOOKS[1:4],
           "nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING")}
_PRIORITIES = (-450, -310, -300, -250, -199, -160, -150, -110, -101, -100, -99, -10, 0, 10, 60, 99, 100, 101, 300)
_MARKS = ("0x1", "0x1", "0x4000")
_STATES = ("new", "established", "established,related", "invalid", "untracked", "new,untracked")


class Fault(NamedTuple):
    """Shell commands for the node."""

    cause: str
    undo: str


class Faults:
    """Makes faults in one address family that name some of these addresses, ports and interfaces."""

    def __init__(self, chance: random.Random, wired: WiredNode, ipv6: bool, addresses: Sequence[str],
                 ports: Sequence[int], interfaces: Sequence[str]) -> None:
        self._chance, self._wired, self._ipv6 = chance, wired, ipv6
        self._addresses, self._ports, self._interfaces = addresses, ports, interfaces
        self._ip = "ip6" if ipv6 else "ip"
        self._number = 0

    def fault(self) -> Fault:
        """Return the next fault."""
        self._number += 1
        kinds = (self._iptables, self._ipset, self._nftables, self._sysctl, self._route, self._routing_rule)
        return self._chance.choices(kinds, (5, 2, 8, 2, 1, 2))[0]()

    def _one(self, *choices):
        return self._chance.choice(choices)

    def _address(self) -> str:
        return self._one(*self._addresses)

    def _network(self) -> str:
        length = self._one(48, 64, 126, 128) if self._ipv6 else self._one(16, 24, 30, 32)
        return str(ipaddress.ip_network(f"{self._address()}/{length}", strict=False))

    def _translations(self) -> tuple[str, str]:
        """Return a new destination with its port, and a new source."""
        address = self._one(HOST, OUTSIDE, REMOTE, *self._wired.pods).addresses[self._ipv6]
        return (f"{f'[{address}]' if self._ipv6 else address}:{self._one(*PORTS)}",
                self._one(OUTSIDE, NODE2).gateway[self._ipv6])

    # --- iptables ---

    def _iptables(self, match: str = "") -> Fault:
        table = self._one("filter", *_TABLES)
        hook, protocol = self._one(*_TABLES[table]), self._one("tcp", "udp")
        tool = f"{self._ip}tables-{self._one('nft', 'legacy')} -w 30 -t {table}"
        if table != "nat" and not match and self._chance.random() < 0.1:
            return Fault(f"{tool} -P {hook} DROP", f"{tool} -P {hook} ACCEPT")
        matches = self._chance.sample(self._iptables_matches(table, hook, protocol), self._one(0, 1, 1, 2))
        rule = " ".join([match, *matches[bool(match):], "-j", self._one(*self._iptables_targets(table, hook))])
        if any(word in rule for word in ("port", "--syn", "--tcp", "-j DNAT")):
            rule = f"-p {protocol} {rule}"
        return Fault(f"{tool} {self._one('-I', '-I', '-A')} {hook} {rule}", f"{tool} -D {hook} {rule}")

    def _iptables_matches(self, table: str, hook: str, protocol: str) -> list[str]:
        one, port, mark = self._one, self._one(*self._ports), self._one(*_MARKS)
        matches = [
            f"!-s {self._network()}", f"!-d {self._network()}", f"-m {protocol} !--{one(*'sdd')}port {port}",
            f"-m multiport !--{one('s', 'd', '')}ports {port},30000:32767", f"-m mark !--mark {mark}/{mark}",
            f"-m connmark !--mark {mark}", f"-m conntrack !--ctstate {one(*_STATES, 'dnat', 'snat').upper()}",
            f"-m conntrack !--ct{one('orig', 'repl')}{one('src', 'dst')} {self._address()}",
            "-m conntrack " + one(f"!--ctorigdstport {port}", f"--ctdir {one('ORIGINAL', 'REPLY')}"),
            f"-m addrtype !--{one('src', 'dst')}-type {one('LOCAL', 'UNICAST')}"]
        matches += [f"!-i {one(*self._interfaces, 'cali+')}"] * (hook in _HOOKS[:3])
        matches += [f"!-o {one(*self._interfaces, 'cali+')}"] * (hook in _HOOKS[2:])
        matches += [f"-m tcp !{one('--syn', '--tcp-flags SYN,ACK ACK')}"] * (protocol == "tcp")
        matches += ["-m physdev !--physdev-is-bridged"] * (hook == "FORWARD")
        matches += [f"-m rpfilter {one('', '--loose', '--validmark')} {one('', '--invert')}"] * (
            hook == "PREROUTING" and table != "nat")
        return [text.replace("!", one("", "", "! ")) for text in matches]

    def _iptables_targets(self, table: str, hook: str) -> list[str]:
        mark, (destination, source) = self._one(*_MARKS), self._translations()
        targets = ["ACCEPT", f"MARK --set-xmark {self._one(mark, '0')}/{mark}"]
        if table != "nat":
            return targets + ["DROP"] * 3 + {
                "raw": ["NOTRACK", "CT --notrack"] * 2, "filter": ["REJECT", "RETURN"], "security": [],
                "mangle": [f"CONNMARK --set-mark {mark}", "CONNMARK --save-mark", "CONNMARK --restore-mark"]}[table]
        if hook in _TABLES["raw"]:
            return [*targets, f"DNAT --to-destination {destination}", f"REDIRECT --to-ports {PORTS[1]}"]
        return [*targets, f"SNAT --to-source {source}", *["MASQUERADE"] * (hook != "INPUT")]

    def _ipset(self) -> Fault:
        one, name = self._one, f"fault{self._number}"
        port = f"{one('tcp', 'udp')}:{one(*self._ports)}"
        kind, members = one(
            ("hash:ip", [self._address(), self._address()]),
            (f"hash:ip netmask {64 if self._ipv6 else 24}", [self._address()]),
            ("hash:net", [self._network(), self._network(), f"{self._network()} nomatch"]),
            ("hash:net", [self._network(), f"{self._address()} nomatch"]),
            ("hash:ip,port", [f"{address},{port}" for address in self._addresses]),
            ("hash:net,port", [f"{self._network()},{port}", f"{self._network()},{port} nomatch"]))
        lines = [f"create {name} {kind} family {'inet6' if self._ipv6 else 'inet'} {one('', 'counters')}",
                 *(f"add {name} {member}" for member in members)]
        names = [name]
        if one(True, False, False):
            names.insert(0, f"{name}-list")
            lines += [f"create {names[0]} list:set", f"add {names[0]} {name}"]
        sides = ",".join(one("src", "dst") for _part in kind.split(","))
        rule = self._iptables(f"-m set {one('', '', '!')} --match-set {names[0]} {sides} "
                              + one("", "--return-nomatch", "! --update-counters"))
        # The kernel releases a set some time after the rule that uses it.
        return Fault("printf '" + "\\n".join(lines) + f"\\n' | ipset -exist restore; {rule.cause}", "; ".join(
            [rule.undo, *(f"until ipset -q destroy {each}; do sleep 0.02; done" for each in names)]))

    # --- nftables ---

    def _nftables(self) -> Fault:
        one = self._one
        family = one(*[self._ip, "inet"] * 3, "netdev", "bridge")
        hook, kind, device = one(*_HOOKS).lower(), "filter", ""
        if family == "netdev" or (family == "inet" and self._chance.random() < 0.1):
            hook = one("ingress", "egress") if family == "netdev" else "ingress"
            device = f"device {one(*self._interfaces, self._wired.pods[0].link)}"
        elif family != "bridge" and hook != "forward":
            kind = one("filter", "filter", "nat", *["route"] * (hook == "output"))
        priority = one(*(number for number in _PRIORITIES if kind != "nat" or number > -200))
        is_ip = not device and family != "bridge"

        def rule(*more: str) -> str:
            matches = self._chance.sample(self._nft_matches(hook, is_ip), one(0, 1, 1, 1, 2))
            return " ".join([*matches, one(*self._nft_actions(hook, kind, is_ip), *more)])

        rules = [rule("jump other", "goto other", f"{self._ip} daddr . th dport vmap @verdicts")
                 for _rule in range(one(1, 1, 2, 3))]
        address = "ipv6_addr" if self._ipv6 else "ipv4_addr"
        verdicts = ", ".join(f"{each} . {one(*self._ports)} : {one('drop', 'accept', 'jump other')}"
                             for each in sorted(set(self._addresses)))
        table = f"table {family} fault{self._number}"
        parts = [f"set networks {{ type {address}; flags interval; elements = {{ {self._network()} }}; }}",
                 f"chain other {{ {rule('return')}; }}",
                 f"map verdicts {{ type {address} . inet_service : verdict; elements = {{ {verdicts} }}; }}",
                 f"chain base {{ type {kind} hook {hook} {device} priority {priority}; "
                 f"policy {one(*['accept'] * 7, 'drop')}; {'; '.join(rules)}; }}"]
        for position, word in ((2, "@verdicts"), (1, " other"), (0, "@networks")):
            if word not in " ".join(parts[position + 1:]):
                del parts[position]
        return Fault(f"nft '{table} {{ {'; '.join(parts)}; }}'", f"nft delete {table}")

    def _nft_matches(self, hook: str, is_ip: bool) -> list[str]:
        one, ip, port, mark = self._one, self._ip, self._one(*self._ports), self._one(*_MARKS)
        matches = [
            f"{ip} saddr !{one(self._network(), '@networks')}", f"{ip} daddr !{one(self._network(), '@networks')}",
            one(f"{one('tcp', 'udp', 'th')} {one(*'sdd')}port {one(f'!{port}', f'!{{ 1-79, {port} }}', '> 9000')}",
                f"meta l4proto !{one('tcp', 'udp')}", "tcp flags & (syn | ack) !syn"),
            f"{ip} daddr . th dport !{{ {self._address()} . {port} }}", f"meta mark & {mark} !{one(mark, '0')}",
            f'{one(*"io")}ifname !"{one(*self._interfaces, "cali*")}"', f'{one(*"io")}if !"{one(*self._interfaces)}"']
        if is_ip:
            matches += [f"ct state {one(*_STATES, '!= new', '{ new, invalid }')}", f"ct status {one(*'sd')}nat",
                        one(f"ct mark !{mark}", f"ct direction {one('original', 'reply')}"),
                        f"ct {one('original', 'reply')} {ip} {one(*'sd')}addr !{self._address()}",
                        f"fib {one(*'sd')}addr type !local"]
            matches += [f"fib saddr {one('', '. iif', '. mark . iif')} oif {one('missing', 'exists')}"] * (
                hook == "prerouting")
        return [text if "!=" in text else text.replace("!", one("== ", "== ", "!= ")) for text in matches]

    def _nft_actions(self, hook: str, kind: str, is_ip: bool) -> list[str]:
        one, ip, mark = self._one, self._ip, self._one(*_MARKS)
        actions = ["accept", "drop", "counter drop", "meta mark set " + one(
            mark, "0", f"meta mark | {mark}", f"meta mark ^ {mark}",
            f"{ip} daddr map {{ {self._address()} : {mark} }}")]
        if kind == "nat":
            destination, source = self._translations()
            if hook in ("input", "postrouting"):
                return actions + [f"snat {ip} to {source}", *["masquerade"] * (hook != "input")] * 3
            address = destination.rpartition(":")[0].strip("[]")
            return actions + [f"meta l4proto {{ tcp, udp }} {text}" for text in (
                f"dnat {ip} to {destination}", f"redirect to :{PORTS[1]}",
                f"dnat {ip} to {ip} daddr map {{ {self._address()} : {address} }}")] * 2
        if is_ip:
            actions += [one(f"ct mark set {mark}", "ct mark set meta mark", "meta mark set ct mark"),
                        "ct state vmap { established : accept, invalid : drop }"]
            actions += ["reject"] * (hook != "postrouting")
        return actions + ["notrack"] * (hook in ("ingress", "prerouting", "output"))

    # --- sysctls and routes ---

    def _sysctl(self) -> Fault:
        scope = self._one("all", *self._interfaces)
        choices = [(f"bridge/bridge-nf-call-{self._ip}tables", 0, 1)]
        if self._ipv6:
            choices += [(f"ipv6/conf/{scope}/forwarding", 0, 1)]
        else:
            choices += [(f"ipv4/conf/{scope}/{name}", *values) for name, *values in (
                ("forwarding", 0, 1), ("rp_filter", 1, 0), ("rp_filter", 2, 0), ("route_localnet", 1, 0),
                ("accept_local", 1, 0), ("src_valid_mark", 1, 0))]
        name, *values = self._one(*choices)
        return Fault(*(f"echo {value} > /proc/sys/net/{name}" for value in values))

    def _ip_command(self, subject: str, text: str) -> Fault:
        return Fault(*(f"ip -{6 if self._ipv6 else 4} {subject} {verb} {text}" for verb in ("add", "del")))

    def _route(self, table: str = "main") -> Fault:
        network, peer = self._one(self._network(), self._network(), "default"), self._one(OUTSIDE, NODE2)
        route = self._one(f"{self._one('blackhole', 'unreachable', 'prohibit', 'throw')} {network}",
                          f"{network} via {peer.addresses[self._ipv6]} dev {peer.link} onlink")
        return self._ip_command("route", f"{route} table {table} metric {self._number}")

    def _routing_rule(self) -> Fault:
        one, table, mark = self._one, str(100 + self._number), self._one(*_MARKS)
        selector = one(f"from {self._network()}", f"to {self._network()}", f"fwmark {mark}/{mark}",
                       f"iif {one(*self._interfaces)}", f"ipproto {one('tcp', 'udp')}", f"dport {one(*self._ports)}")
        action = one(*[f"lookup {table}"] * 3, f"lookup {table} suppress_prefixlength 0", "blackhole", "prohibit")
        route = self._route(table)
        rule = self._ip_command("rule", f"{one('', '', '', 'not')} {selector} {action} priority {table}")
        return Fault(f"{route.cause}; {rule.cause}", f"{rule.undo}; {route.undo}")
