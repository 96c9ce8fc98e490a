# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes and reads the part of ``egress_nat`` in the collection's table.

A connection of a pod meets one chain. Unless it stays in the cluster, the first rule with its source and destination
translates it. To keep the pod's address is a translation too, because only that stops a later chain from masquerading.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from ..model import IPV4
from .model import NFT_FAMILIES, NftTable
from .own_table import EGRESS, EGRESS_NODES, base_chain, inner_connections, rules_of, set_of_addresses
from .spelling import address_set

#: In place of an address: the pod's own.
KEEP = "keep"
#: kindnet masquerades at priority 90, and all others at 100.
_PRIORITY = 89
#: nft refuses longer comments.
_COMMENT_LENGTH = 128
_ADDRESSES = r"(\{[^}]*\}|[0-9a-f.:/-]+)"
_parse = re.compile(rf"ip6? saddr {_ADDRESSES}(?: ip6? daddr (?:!= @\S+|{_ADDRESSES}))? "
                    r'(?:return|snat to (ip6? saddr|[0-9a-f.:]+)(?: fully-random)?)(?: comment "([^"]*)")?').fullmatch


class EgressRule(NamedTuple):
    """One entry on one node, in one family."""

    #: The key ``from`` of the entry.
    source_name: str
    #: Addresses and networks. Those that were read from a rule can also be ranges, such as ``10.0.0.1-10.0.0.2``.
    sources: Sequence[str]
    #: None for all that is outside the cluster.
    destinations: Sequence[str] | None
    #: An address or ``KEEP``. Empty if the node lacks the entry's address, so that the connections stay as they are.
    address: str

    def is_named(self, source: str) -> bool:
        """Return whether the rule is one of an entry with this key ``from``. Its comment can be shortened."""
        return self.source_name == source[:_COMMENT_LENGTH]


def render_part(family: str, rules: Sequence[EgressRule], pod_networks: Collection[str],
                nodes: Collection[str]) -> NftTable | None:
    """Return the part with these rules; None without any. ``nodes``: the addresses of all Nodes."""
    if not rules:
        return None
    has_set = bool(nodes) and any(rule.destinations is None for rule in rules)
    texts = [*inner_connections(family, pod_networks), *(_text(NFT_FAMILIES[family], rule, has_set) for rule in rules)]
    return NftTable({EGRESS_NODES: set_of_addresses(family, nodes)} if has_set else {},
                    {EGRESS: base_chain("nat", "postrouting", _PRIORITY, texts)})


def _text(ip: str, rule: EgressRule, has_set: bool) -> str:
    words = [f"{ip} saddr {address_set(rule.sources)}"]
    if rule.destinations is not None:
        words.append(f"{ip} daddr {address_set(rule.destinations)}")
    elif has_set:
        words.append(f"{ip} daddr != @{EGRESS_NODES}")
    if rule.address == KEEP:
        words.append(f"snat to {ip} saddr")
    else:
        # Without random ports, two pods can get the same one at the same time, and one loses its first packet.
        words.append(f"snat to {rule.address} fully-random" if rule.address else "return")
    return f'{" ".join(words)} comment "{rule.source_name[:_COMMENT_LENGTH]}"'


def entry_name(family: str, source_name: str, destinations: Sequence[str] | None) -> str:
    """Return what reports call an entry in one family, such as ``billing/* (to 198.51.100.10)``."""
    outside = "the outside" if family == IPV4 else "the outside over IPv6"
    listed = outside if destinations is None else address_set(destinations).strip("{ }")
    return f"{source_name[:_COMMENT_LENGTH]} (to {listed})"


def source_name_of(name: str) -> str:
    """Return the key ``from`` in a result of :func:`entry_name`; an empty text for any other name."""
    source_name, separator, _destinations = name.partition(" (to ")
    return source_name if separator else ""


def rule_in(text: str) -> EgressRule | None:
    """Return what a rule of the chain does; None if it belongs to no entry."""
    match = _parse(text)
    if match is None:
        return None
    sources, destinations, address, name = match.groups("")
    return EgressRule(name, _items(sources), _items(destinations) if destinations else None,
                      KEEP if address.endswith("saddr") else address)


def rules_in(table: NftTable | None) -> list[EgressRule]:
    """Return the entries that a table has, in their order."""
    return list(filter(None, map(rule_in, rules_of(table, EGRESS))))


def with_sources(part: NftTable | None, sources_of: Callable[[EgressRule], Sequence[str]]) -> NftTable | None:
    """Return a part whose entries have other sources. An entry without any has no rule, and needs no chain."""
    if part is None or EGRESS not in part.chains:
        return part
    texts = []
    for text in part.chains[EGRESS].rules:
        rule = rule_in(text)
        if rule is None or (sources := sources_of(rule)) is rule.sources:
            texts.append(text)
        elif sources:
            texts.append(re.sub(f"saddr {_ADDRESSES}", f"saddr {address_set(sources)}", text, count=1))
    changed = part._replace(chains={**part.chains, EGRESS: part.chains[EGRESS]._replace(rules=texts)})
    if rules_in(changed):
        return changed
    rest = NftTable({name: content for name, content in part.sets.items() if name != EGRESS_NODES},
                    {name: chain for name, chain in part.chains.items() if name != EGRESS})
    return rest if rest.chains else None


def _items(text: str) -> list[str]:
    return text.strip("{ }").split(", ")
