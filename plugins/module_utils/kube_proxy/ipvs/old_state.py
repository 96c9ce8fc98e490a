# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what kube-proxy's IPVS mode has left on a node in another mode, and nothing of other programs."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import NamedTuple

from ...netfilter.errors import BackendError
from ...netfilter.ipvs import Servers, is_ipv6_server, split_key, split_port
from ...netfilter.kernel.backend import CurrentRules
from ...netfilter.model import FAMILIES, IPV4, IPV6, CurrentSet, Table
from ...netfilter.rules.text import target_of
from ...node_state.state import NodeState
from ...reconcile.context import RunContext
from ..options import IPTABLES
from .chains import FILTER_JUMPS
from .names import (
    COMMON_CHAINS,
    FRONTEND_SETS,
    IPVS_CHAINS,
    IPVS_INTERFACE,
    IPVS_SETS,
    IPVS_SIGN,
    ipvs_set,
    node_port_member,
)


class OldIpvs(NamedTuple):
    """What can be removed. False if there is nothing."""

    servers: Servers
    #: The addresses of kube-ipvs0; None if it does not exist.
    addresses: list[str] | None
    #: For each table with rules of IPVS mode: its backend, its name, its jumps as ``CHAIN RULE``, and its chains.
    rules: list[tuple[CurrentRules, str, list[str], list[str]]]
    sets: Mapping[str, CurrentSet]
    #: Chains and sets that stay, because rules of other programs use them.
    in_use: list[str]

    def __bool__(self) -> bool:
        return bool(self.describe())

    def describe(self) -> str:
        """Return which kinds of things there are."""
        return ", ".join(name for name, found in {
            "virtual servers": self.servers, f"the interface {IPVS_INTERFACE}": self.addresses is not None,
            "iptables rules": self.rules, "ipsets": self.sets}.items() if found)


def find_old_ipvs(context: RunContext, mode: str) -> OldIpvs:
    """Return the state of IPVS mode on a node that now has this mode. Raises ``NetfilterError``."""
    node = context.node
    rules, in_use, staying = [], [], []
    for current in context.rules_to_remove():
        # iptables mode has taken over the chains with the same names, unless it uses the other backend.
        owns_common = IPVS_SIGN in current.dump.text or (
            mode != IPTABLES and current.dump.has_chain(IPVS_CHAINS["filter"]))
        for name, table in current.dump.tables.items():
            own = {*IPVS_CHAINS.get(name, ()), *(COMMON_CHAINS.get(name, ()) if owns_common else ())} & {*table.chains}
            jumps = _own_jumps(table, own)
            used, kept = _chains_in_use(table, own, jumps)
            in_use += used
            staying += kept
            unused = sorted(own.difference(used))
            if unused or jumps:
                rules.append((current, name, jumps, unused))
    sets = _own_sets(node)
    used_sets = sets.keys() & re.findall(r"-set (KUBE-\S+)", "\n".join(staying))
    unused_sets = {name: ipset for name, ipset in sets.items() if name not in used_sets}
    addresses, servers = node.link_addresses().get(IPVS_INTERFACE), node.virtual_servers() or {}
    own_servers = {key: servers[key] for key in _own_servers(servers, sets, set(addresses or ()))}
    return OldIpvs(own_servers, addresses, rules, unused_sets, [*in_use, *sorted(used_sets)])


def _own_jumps(table: Table, own: Collection[str]) -> list[str]:
    """Return kube-proxy's jumps from built-in chains, as ``CHAIN RULE``."""
    return [f"{parent} {rule}" for parent in table.policies for rule in table.chains[parent]
            if (target_of(rule) in own and rule.startswith('-m comment --comment "kube'))
            or rule == FILTER_JUMPS[1].rule]


def _chains_in_use(table: Table, own: set[str], jumps: Collection[str]) -> tuple[list[str], list[str]]:
    """Return the own chains that rules of other programs lead to, and all rules that stay in the table."""
    kept = [rule for chain, rules in table.chains.items() if chain not in own for rule in rules
            if f"{chain} {rule}" not in jumps]
    in_use: list[str] = []
    while own and (used := own.intersection(map(target_of, kept)).difference(in_use)):
        in_use += sorted(used)
        kept += [rule for chain in used for rule in table.chains[chain]]
    return in_use, kept


def _own_sets(node: NodeState) -> dict[str, CurrentSet]:
    names = {ipvs_set(name, family) for name in IPVS_SETS for family in FAMILIES}
    with suppress(BackendError):
        return {name: ipset for name, ipset in node.all_sets().items() if name in names}
    return {}


def _own_servers(servers: Servers, sets: Mapping[str, CurrentSet], addresses: Collection[str]) -> Iterator[str]:
    """Yield kube-proxy's servers. Its sets name them, also those of Services that no longer exist."""
    def has(key: str, name: str, member: str) -> bool | None:
        found = sets.get(ipvs_set(name, IPV6 if is_ipv6_server(key) else IPV4))
        return found and member in found.members

    pods: set[str] = set()
    node_ports = []
    for key, server in servers.items():
        protocol, address, port = split_key(key)
        answers = {has(key, name, f"{address},{protocol}:{port}") for name in FRONTEND_SETS}
        if True in answers or (answers == {None} and address in addresses):
            pods.update(server.real_servers)
            yield key
        elif has(key, *node_port_member(protocol, address, port)):
            node_ports.append(key)
    # The sets have only the number of a node port. A load balancer in front of the nodes can use it, too, but then its
    # real servers have the same port, and are no endpoints.
    for key in node_ports:
        if all(text.startswith("-m") and (target in pods or split_port(target)[1] != split_key(key)[2])
               for target, text in servers[key].real_servers.items()):
            yield key
