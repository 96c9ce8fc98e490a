# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the addresses whose replies go to another node, or to another link. The review and the audit both call it.

A node can announce an address outside its subnets, because a router can have a second subnet on the same link. That is
a fault only if another node has this subnet on a link that shares no subnet with the announcing one.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Union

from ...messages import first_names
from ...netfilter.rules.addresses import family_of
from .records import EffectState, EntryEffect, NodeAddresses, UsedAddress

_Subnets = frozenset[Union[IPv4Network, IPv6Network]]


def shared_addresses(nodes: Mapping[str, NodeAddresses]) -> Iterator[tuple[str, EntryEffect]]:
    """Yield each node with an entry whose source address another node also gives to pods, or has on a link.

    The effect is lost if the run begins that, unless the router has to route the address: its route can be right.
    """
    users: dict[str, list[tuple[str, UsedAddress]]] = defaultdict(list)
    for node, addresses in nodes.items():
        for used in addresses.used:
            if used.is_source:
                users[used.address].append((node, used))
    holders = _holders(nodes) if users else {}
    for address, pairs in users.items():
        names = sorted({node for node, _used in pairs}.union(holders.get(address, ())))
        if len(names) > 1:
            reason = (f"{first_names(names)} each have the address {address}, and its replies reach only one of them. "
                      "Give each node an address of its own")
            yield from ((node, _without_effect(used, reason, used.is_new and used.is_on_link)) for node, used in pairs)


def _holders(nodes: Mapping[str, NodeAddresses]) -> dict[str, list[str]]:
    holders = defaultdict(list)
    for node, addresses in nodes.items():
        for text in (text for of_link in addresses.links.values() for text in of_link):
            holders[text.partition("/")[0]].append(node)
    return holders


def misplaced_addresses(nodes: Mapping[str, NodeAddresses]) -> Iterator[tuple[str, EntryEffect]]:
    """Yield each node with an entry whose address it announces on a link where nobody asks for it."""
    doubted = [(node, used) for node, addresses in nodes.items() for used in addresses.used if used.announcing_link]
    #: One node for each kind of link.
    links = {_subnets(of_link): node for node, addresses in nodes.items()
             for of_link in addresses.links.values()} if doubted else {}
    for node, used in doubted:
        address, own = ip_address(used.address), _subnets(nodes[node].links.get(used.announcing_link, ()))
        homes = {subnets: subnet for subnets in links for subnet in subnets if address in subnet}
        if homes and all(map(own.isdisjoint, homes)):
            reason = (f"the node has no link in {min(homes.values())}, as {min(map(links.__getitem__, homes))} has. It "
                      f"announces {address} on {used.announcing_link}, where nobody asks for it. Keep its pods on "
                      "nodes with that subnet")
            yield node, _without_effect(used, reason, used.is_new)


def _subnets(addresses: Sequence[str]) -> _Subnets:
    return frozenset(subnet for text in addresses if (subnet := ip_network(text, strict=False)).num_addresses > 1)


def _without_effect(used: UsedAddress, reason: str, is_lost: bool) -> EntryEffect:
    return EntryEffect(used.kind, used.entry, str(family_of(used.address)), EffectState.WITHOUT_EFFECT, reason,
                       is_lost=is_lost)
