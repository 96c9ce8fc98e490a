# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes and reads the part of ``ingress_filter`` in the collection's table.

The chain ``ingress`` comes after connection tracking and before all translations, so it sees the address and port that
a client has used. It never accepts: a packet that returns from it still meets the rules of all other programs.

With ``br_netfilter``, a broadcast or multicast meets that chain before a bridge copies it to its guests and to the
node. So ``ingress`` lets it pass, and ``ingress-groups`` judges only the node's copy, in the hook input.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from ..model import IPV4, IPV6
from .model import NFT_FAMILIES, SET, NftSet, NftTable
from .own_table import INGRESS, INGRESS_GROUPS, INGRESS_NODES, base_chain, rules_of, set_of_addresses
from .spelling import address_set

#: In place of all networks of ``allow``.
EVERYBODY = "everybody"
#: Between the tables mangle and nat. nft has no name for it.
_PRIORITY = -130
#: Untracked and invalid packets count as new. The node's connections to itself arrive on its loopback interface.
_ALWAYS = ("ct state established,related return", 'iifname "lo" return')
#: Without a known network, as before a node has joined, the pods of the usual CNIs are known by their links.
POD_LINKS = ("cali*", "cni0", "kube-bridge")
_FROM_POD_LINKS = tuple(f'iifname "{name}" return' for name in POD_LINKS)
#: A process that listens on all addresses also gets broadcasts and multicasts, and answers them.
_TO_NODE = "fib daddr type { local, broadcast, anycast, multicast }"
#: Connection tracking cannot tell these from the first packet of a client. But no program accepts a connection that
#: begins with one of these flags, and untracked packets are not translated.
_UNTRACKED_TCP = "ct state untracked tcp flags rst,ack return"
#: The port of a DHCP client, and the rule for the replies to it. A request goes to a group, so connection tracking does
#: not know its reply. Servers of DHCPv6 may answer from any port.
_DHCP_REPLIES = {IPV4: (68, "udp sport 67 udp dport 68 fib daddr type { local, broadcast } return"),
                 IPV6: (546, "ip6 daddr fe80::/10 udp dport 546 return")}
_GROUPS = "{ broadcast, multicast }"
_ON_BRIDGE = f'fib daddr type {_GROUPS} meta l4proto udp meta iifkind "bridge" return'
_parse = re.compile(r"(?:ip6? daddr (\S+) )?(tcp|udp|sctp) dport (\{[^}]*\}|\S+) (?:fib daddr type \{[^}]*\} )?"
                    r'(?:ip6? saddr @(\S+) )?(return|drop) comment "([^"]*)"').fullmatch


class IngressRule(NamedTuple):
    """One entry in one family."""

    name: str
    #: An address or a network. Empty for all addresses of the node.
    address: str
    #: Numbers and ranges such as ``80-90``, sorted, by protocol.
    ports: Mapping[str, Sequence[str]]
    #: The result of :func:`clients_of`, or only ``EVERYBODY``.
    allow: tuple[str, ...]


def clients_of(networks: Collection[str]) -> tuple[str, ...]:
    """Return networks as the elements of a set: sorted, and those that touch each other as one range."""
    return tuple(_items(address_set(networks))) if networks else ()


def render_part(family: str, rules: Sequence[IngressRule], pod_networks: Collection[str],
                nodes: Collection[str]) -> NftTable | None:
    """Return the part with these rules; None without any. Entries with the same clients share one set."""
    if not rules:
        return None
    ip, exempt, sets = NFT_FAMILIES[family], [], {}
    if pod_networks:
        exempt.append(f"{ip} saddr {address_set(pod_networks)} return")
    else:
        exempt += _FROM_POD_LINKS
    if nodes:
        exempt.append(f"{ip} saddr @{INGRESS_NODES} return")
        sets[INGRESS_NODES] = set_of_addresses(family, nodes)
    declaration = [*set_of_addresses(family, ()).declaration, "flags interval"]
    names = {(): "", (EVERYBODY,): ""}
    texts: list[str] = []
    of_groups: list[str] = []
    for rule in rules:
        if rule.allow not in names:
            names[rule.allow] = f"{INGRESS}-{hashlib.sha256(rule.name.encode()).hexdigest()[:8]}"
            sets[names[rule.allow]] = NftSet(SET, declaration, dict.fromkeys(rule.allow, ""))
        for protocol in rule.ports:
            texts += _texts(ip, rule, protocol, names[rule.allow], f" {_TO_NODE}")
        if "udp" in rule.ports:
            of_groups += _texts(ip, rule, "udp", names[rule.allow], "")
    exempt += _replies(family, rules)
    chains = {}
    if of_groups:
        chains[INGRESS_GROUPS] = base_chain("filter", "input", _PRIORITY, [
            *_ALWAYS, f"fib daddr type != {_GROUPS} return", *exempt, *of_groups])
        exempt.append(_ON_BRIDGE)
    return NftTable(sets, {INGRESS: base_chain("filter", "prerouting", _PRIORITY, [*_ALWAYS, *exempt, *texts]),
                           **chains})


def _replies(family: str, rules: Sequence[IngressRule]) -> Iterator[str]:
    """Yield the rules for the replies that connection tracking does not know, if an entry could drop them."""
    if any("tcp" in rule.ports for rule in rules):
        yield _UNTRACKED_TCP
    port, text = _DHCP_REPLIES[family]
    ranges = (numbers.split("-") for rule in rules for numbers in rule.ports.get("udp", ()))
    if any(int(ends[0]) <= port <= int(ends[-1]) for ends in ranges):
        yield text


def _texts(ip: str, rule: IngressRule, protocol: str, set_name: str, without_address: str) -> Iterator[str]:
    numbers = rule.ports[protocol]
    ports = f"{protocol} dport " + (f"{{ {', '.join(numbers)} }}" if numbers[1:] else numbers[0])
    match = f"{ip} daddr {rule.address} {ports}" if rule.address else ports + without_address
    if set_name:
        yield f'{match} {ip} saddr @{set_name} return comment "{rule.name}"'
    yield f'{match} {"return" if EVERYBODY in rule.allow else "drop"} comment "{rule.name}"'


def knows_pods_by_links(table: NftTable | None) -> bool:
    """Return whether all clients on ``POD_LINKS`` get in."""
    return _FROM_POD_LINKS[0] in rules_of(table, INGRESS)


def entry_name_in(text: str) -> str:
    """Return the entry to which a rule of these chains belongs; an empty text if it belongs to none."""
    match = _parse(text)
    return match[6] if match else ""


def rules_in(table: NftTable | None) -> list[IngressRule]:
    """Return the entries that a table has, in their order. A dormant table has none."""
    if table is None or table.is_dormant:
        return []
    members = {name: tuple(content.elements) for name, content in table.sets.items()}
    matches = (match.groups("") for match in map(_parse, rules_of(table, INGRESS)) if match)
    rules = []
    for (name, address), group in groupby(matches, lambda fields: (fields[5], fields[0])):
        fields = list(group)
        drops = any(verdict == "drop" for *_match, verdict, _name in fields)
        rules.append(IngressRule(name, address, {protocol: _items(ports) for _address, protocol, ports, *_ in fields},
                                 members.get(fields[0][3], ()) if drops else (EVERYBODY,)))
    return rules


def _items(text: str) -> list[str]:
    return text.strip("{ }").split(", ")
