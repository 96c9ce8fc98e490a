# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads everything that decides about packets on a node, and names what is missing."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial

from ..messages import one_line
from ..netfilter.errors import BackendError, NetfilterError
from ..netfilter.ipvs import split_key
from ..netfilter.kernel.iptables import base_name
from ..netfilter.kernel.routes import MOST_ROUTES
from ..netfilter.model import CurrentSet, Table
from ..netfilter.nftables.model import NFT_FAMILIES, NftTable
from ..netfilter.saved.tools import legacy_advice
from ..node_state.parts.addresses import INTERFACES
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.host import Addresses
from ..trace.model.ranges import interface_names, union
from ..trace.model.routing import Routing
from ..trace.model.values import LOOPBACK
from ..trace.parse.from_iptables import ipsets_in
from .node_rules import read_node_rules

PROXY_TABLE = "kube-proxy"
_IPTABLES_TABLES = ("raw", "mangle", "nat", "filter")


def read_all_rules(node: NodeState, family: str, addresses: Sequence[str] = (),
                   with_proxy_table: bool = True) -> tuple[RuleSet, list[str]]:
    """Return the rules, sets and routes of a node, and a note for each table that cannot be read.

    ``addresses``: those of a node whose state has none. Raises ``BackendError`` if no rules were saved, and
    ``NetfilterError`` if they cannot be read.
    """
    network, native = node.read(NETWORK), _native_tables(node, family, with_proxy_table)
    if not node.has(NETWORK) and not native:
        node.tools(family)
    of_iptables = read_node_rules(node, family)
    tables: dict[str, Table | NftTable] = dict(of_iptables.iptables)
    notes = []
    for kind, name in native:
        try:
            table = node.table(kind, name)
        except NetfilterError as error:
            notes.append(f"The nftables table {kind} {name} is not evaluated: {one_line(error)}")
            continue
        if kind == NFT_FAMILIES[family] and name in of_iptables.native:
            continue
        if table is not None and (kind, name) == (NFT_FAMILIES[family], PROXY_TABLE):
            tables[PROXY_TABLE] = table.without_clients()
        elif table is not None:
            tables[f"{kind} {name}"] = table
    routing = Routing(network, family) if family in network.routes else None
    if family in network.notes:
        notes.append(network.notes[family])
    elif node.has(NETWORK) and not routing:
        notes.append(f"Routes and sysctls are not evaluated, because the node has more than {MOST_ROUTES} routes")
    servers = node.virtual_servers() or {}
    if servers and not routing:
        # A virtual server gets packets only if the node has its address.
        addresses = [*addresses, *([one for found in node.link_addresses().values() for one in found]
                                   or [split_key(key)[1] for key in servers])]
    own = Addresses.of_node(node, family, addresses, routing)
    rules = RuleSet(family, tables, own, partial(_find_set, node), routing, servers, of_iptables.native)
    if not routing and not node.is_live and node.has(INTERFACES):
        rules.saved_interfaces = union(map(interface_names, node.read(INTERFACES)))
    return rules, notes


def _native_tables(node: NodeState, family: str, with_proxy_table: bool) -> list[tuple[str, str]]:
    return [(kind, name) for kind, name in node.native_tables(family) if with_proxy_table or name != PROXY_TABLE]


def _find_set(node: NodeState, name: str) -> CurrentSet | None:
    try:
        return node.find_set(name)
    except BackendError:
        return None


def missing_parts(node: NodeState, rules: RuleSet) -> Iterator[str]:
    """Yield a note for each part of a node that a trace needs and does not know."""
    texts = []
    with suppress(BackendError):
        dumps = list(node.dumps(rules.family).values())
        texts = [dump.text for dump in dumps]
        yield from (f"The table {name} is read from the listing of nft, which shows some matches of iptables only "
                    "approximately" for dump in dumps for name in sorted(dump.converted_tables))
        if len(dumps) == 1 and not node.has(NETWORK):
            yield from filter(None, [legacy_advice(dumps[0], rules.family)])
    if node.virtual_servers() is None and any(re.search(r"--match-set KUBE-(?:6-)?CLUSTER-IP ", one) for one in texts):
        yield ("kube-proxy is in IPVS mode. IPVS picks the endpoint after these rules, and is not evaluated without "
               "the output of ipvsadm -Sn")
    sets = {name for text in texts for name in ipsets_in(text) if not rules.find_set(name)}
    if sets:
        yield f"These ipsets are unknown without the output of ipset save: {one_line(', '.join(sorted(sets)))}"
    if not texts and any(isinstance(table, NftTable) and name.partition(" ")[2] in _IPTABLES_TABLES
                         and any(chain.isupper() for chain in rules.models[name].chains)
                         for name, table in rules.tables.items()):
        yield ("nft lists the rules of iptables only approximately, so this result can be wrong. Save the output of "
               f"{base_name(rules.family)}-save, too")
    yield from node.warnings
    if not node.has(NETWORK):
        parts = {"routes, sysctls and flows": True, "iptables rules": not texts,
                 "nftables tables": not node.all_tables(),
                 "the node's addresses (node_addresses, --address)": rules.local == LOOPBACK[rules.family]}
        yield f"The saved files do not contain: {'; '.join(name for name, missing in parts.items() if missing)}"
