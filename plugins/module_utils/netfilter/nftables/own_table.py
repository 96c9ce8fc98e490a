# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The collection's own table, for what Felix has no rules for. Pure functions.

Three modules share it. Each owns the chains and sets whose names have its prefix. Their nat chains come before those of
iptables and of the CNIs. The first translation of a connection is final, so no rule of another program has to move.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable

from ..model import IPV4, IPV6
from .model import EMPTY_TABLE, NFT_FAMILIES, SET, NftChain, NftSet, NftTable
from .spelling import address_set, networks_in

TABLE = "nodenet"
FLOATING_IP_MODULE, EGRESS_MODULE, INGRESS_MODULE = "floating_ip", "egress_nat", "ingress_filter"
PREFIXES = {FLOATING_IP_MODULE: "fip-", EGRESS_MODULE: "egress", INGRESS_MODULE: "ingress"}
#: The modules that have no rules in any other table, each with the variable for its option ``entries``.
OWN_LISTS = {INGRESS_MODULE: "node_ingress", EGRESS_MODULE: "node_egress"}
#: The names of Felix's two chains end with these.
FIP_DNAT, FIP_SNAT = "fip-dnat", "fip-snat"
FIP_PREROUTING, FIP_OUTPUT, FIP_OUTGOING, FIP_FORWARD = "fip-prerouting", "fip-output", "fip-outgoing", "fip-forward"
FIP_ANNOUNCED, FIP_NODES = "fip-announced", "fip-nodes"
EGRESS, EGRESS_NODES = "egress", "egress-nodes"
INGRESS, INGRESS_GROUPS, INGRESS_NODES = "ingress", "ingress-groups", "ingress-nodes"
#: The set with the announced addresses of each module, and the chain that uses it.
_ANNOUNCING = {FLOATING_IP_MODULE: (FIP_ANNOUNCED, FIP_FORWARD), EGRESS_MODULE: ("egress-announced", "egress-forward")}
_FORWARD_PRIORITY = -1
#: The chain of each module that leaves out the pods, and its set of nodes.
_INNER_PARTS = {FLOATING_IP_MODULE: (FIP_OUTGOING, FIP_NODES), EGRESS_MODULE: (EGRESS, EGRESS_NODES),
                INGRESS_MODULE: (INGRESS, INGRESS_NODES)}
_TO_GROUPS = {IPV4: ("ip daddr 224.0.0.0/4 return", "ip daddr 255.255.255.255 return",
                     "fib daddr type broadcast return"),
              IPV6: ("ip6 daddr ff00::/8 return",)}
_of_pods = re.compile(r"ip6? [sd]addr (?:\{ )?([0-9a-f.:/, -]+?)(?: \})? return").fullmatch


def is_own_table(name: str) -> bool:
    """Return whether a table of a trace is this one. Its name there can begin with the family."""
    return name.rpartition(" ")[2] == TABLE


def part_of(table: NftTable | None, module: str) -> NftTable | None:
    """Return the chains and sets of a module; None if it has none."""
    whole, prefix = table or EMPTY_TABLE, PREFIXES[module]
    part = NftTable({name: content for name, content in whole.sets.items() if name.startswith(prefix)},
                    {name: chain for name, chain in whole.chains.items() if name.startswith(prefix)},
                    whole.declaration)
    return part if part.sets or part.chains else None


def with_part(table: NftTable | None, module: str, part: NftTable | None) -> NftTable | None:
    """Return a table in which a part replaces that of its module; None if nothing is left."""
    whole, prefix, own = table or EMPTY_TABLE, PREFIXES[module], part or EMPTY_TABLE
    sets = {name: content for name, content in whole.sets.items() if not name.startswith(prefix)}
    chains = {name: chain for name, chain in whole.chains.items() if not name.startswith(prefix)}
    if not (part or sets or chains):
        return None
    return NftTable({**sets, **own.sets}, {**chains, **own.chains}, own.declaration if part else whole.declaration,
                    optional_chains=list(chains))


def rules_of(table: NftTable | None, chain: str) -> Collection[str]:
    """Return the rules of a chain; none if it does not exist."""
    return (table or EMPTY_TABLE).chains.get(chain, NftChain()).rules


def announced_in(table: NftTable | None) -> list[str]:
    """Return the addresses for which the node must answer."""
    sets = (table or EMPTY_TABLE).sets
    return sorted({address for name, _chain in _ANNOUNCING.values() if name in sets for address in sets[name].elements})


def without_filter(table: NftTable) -> NftTable:
    """Return a table without the part of ``ingress_filter``. See ``RuleSet.filter``."""
    return with_part(table, INGRESS_MODULE, None) or EMPTY_TABLE if part_of(table, INGRESS_MODULE) else table


def with_filter_nodes(table: NftTable, added: Iterable[str], removed: Collection[str] = ()) -> NftTable:
    """Return a table whose filter lets in other single addresses. One without that set stays as it is."""
    if (nodes := table.sets.get(INGRESS_NODES)) is None:
        return table
    elements = {text: rest for text, rest in {**dict.fromkeys(added, ""), **nodes.elements}.items()
                if text not in removed}
    return table._replace(sets={**table.sets, INGRESS_NODES: nodes._replace(elements=elements)})


def announced_drops(table: NftTable | None) -> dict[str, NftChain]:
    """Return the chains that drop the packets to announced addresses."""
    chains = (table or EMPTY_TABLE).chains
    return {name: chains[name] for _set, name in _ANNOUNCING.values() if name in chains}


def as_compared(table: NftTable) -> NftTable:
    """Return a table without the filter, and without the drops for announced addresses.

    No other machine may have such an address, so its drop loses nothing. Only ``traced_table`` calls this function.
    """
    whole = without_filter(table)
    chains = dict(whole.chains)
    for name, chain in announced_drops(whole).items():
        chains[name] = chain._replace(rules=[rule for rule in chain.rules if rule not in _ANNOUNCED_DROPS])
        if not chains[name].rules:
            del chains[name]
    return whole._replace(chains=chains)


def _drop_rule(family: str, set_name: str) -> str:
    # Neighbour discovery is untracked, and the kernel answers it instead of forwarding it.
    return f"{NFT_FAMILIES[family]} daddr @{set_name}{'' if family == IPV4 else ' ct state != untracked'} drop"


_ANNOUNCED_DROPS = {_drop_rule(family, name) for family in NFT_FAMILIES for name, _chain in _ANNOUNCING.values()}


def with_announced(part: NftTable | None, module: str, family: str, addresses: Collection[str]) -> NftTable | None:
    """Add addresses to announce, and a chain that drops their packets if nothing translates them. They would circle."""
    if not addresses:
        return part
    (name, chain), part = _ANNOUNCING[module], part or EMPTY_TABLE
    dropping = base_chain("filter", "forward", _FORWARD_PRIORITY, [_drop_rule(family, name)])
    return NftTable({**part.sets, name: set_of_addresses(family, addresses)}, {**part.chains, chain: dropping})


def base_chain(kind: str, hook: str, priority: int, rules: Iterable[str]) -> NftChain:
    """Return a chain with a hook."""
    return NftChain([f"type {kind} hook {hook} priority {priority}; policy accept;"], list(rules))


def set_of_addresses(family: str, addresses: Iterable[str]) -> NftSet:
    """Return a named set of single addresses."""
    return NftSet(SET, ["type ipv4_addr" if family == IPV4 else "type ipv6_addr"], dict.fromkeys(sorted(addresses), ""))


def inner_connections(family: str, pod_networks: Collection[str]) -> list[str]:
    """Return the rules for the packets that keep their source.

    These go to a Service, have kube-proxy's mark, are multicast or broadcast, or go to a pod. A bridge can pass the
    packets between its pods to netfilter, too.
    """
    rules = ["ct status dnat return", "meta mark & 0x00004000 == 0x00004000 return", *_TO_GROUPS[family]]
    if pod_networks:
        rules.append(f"{NFT_FAMILIES[family]} daddr {address_set(pod_networks)} return")
    return rules


def inner_addresses(table: NftTable | None, module: str) -> tuple[list[str], list[str]]:
    """Return the networks of pods and the addresses of nodes that the rules of a module have."""
    chain, nodes = _INNER_PARTS[module]
    matches = (_of_pods(rule) for rule in rules_of(table, chain) if rule not in (*_TO_GROUPS[IPV4], *_TO_GROUPS[IPV6]))
    texts = [text for match in matches if match for text in match[1].split(", ")]
    addresses = (table or EMPTY_TABLE).sets.get(nodes)
    return networks_in(texts), list(addresses.elements) if addresses else []
