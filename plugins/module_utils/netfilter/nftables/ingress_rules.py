# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes and reads the part of ``ingress_filter`` in the collection's table.

Its one chain comes after connection tracking and before all translations, so it sees the address and port that a
client has used. It never accepts: a packet that returns from it still meets the rules of all other programs.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from .model import NFT_FAMILIES, SET, NftSet, NftTable
from .own_table import INGRESS, INGRESS_NODES, base_chain, rules_of, set_of_addresses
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
    ip, texts, sets = NFT_FAMILIES[family], [*_ALWAYS], {}
    if pod_networks:
        texts.append(f"{ip} saddr {address_set(pod_networks)} return")
    else:
        texts += _FROM_POD_LINKS
    if nodes:
        texts.append(f"{ip} saddr @{INGRESS_NODES} return")
        sets[INGRESS_NODES] = set_of_addresses(family, nodes)
    declaration = [*set_of_addresses(family, ()).declaration, "flags interval"]
    names = {(): "", (EVERYBODY,): ""}
    for rule in rules:
        if rule.allow not in names:
            names[rule.allow] = f"{INGRESS}-{hashlib.sha256(rule.name.encode()).hexdigest()[:8]}"
            sets[names[rule.allow]] = NftSet(SET, declaration, dict.fromkeys(rule.allow, ""))
        texts += _texts(ip, rule, names[rule.allow])
    return NftTable(sets, {INGRESS: base_chain("filter", "prerouting", _PRIORITY, texts)})


def _texts(ip: str, rule: IngressRule, set_name: str) -> Iterator[str]:
    for protocol, numbers in rule.ports.items():
        ports = f"{protocol} dport " + (f"{{ {', '.join(numbers)} }}" if numbers[1:] else numbers[0])
        match = f"{ip} daddr {rule.address} {ports}" if rule.address else f"{ports} {_TO_NODE}"
        if set_name:
            yield f'{match} {ip} saddr @{set_name} return comment "{rule.name}"'
        yield f'{match} {"return" if EVERYBODY in rule.allow else "drop"} comment "{rule.name}"'


def knows_pods_by_links(table: NftTable | None) -> bool:
    """Return whether all clients on ``POD_LINKS`` get in."""
    return _FROM_POD_LINKS[0] in rules_of(table, INGRESS)


def entry_name_in(text: str) -> str:
    """Return the entry to which a rule of the chain belongs; an empty text if it belongs to none."""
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
