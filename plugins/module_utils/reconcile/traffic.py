# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks what a plan changes for connections."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.conntrack import working_paths
from ..netfilter.nftables.model import NftChain, NftTable
from ..netfilter.nftables.own_table import EGRESS_MODULE, FLOATING_IP_MODULE
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.listeners import NODE_LISTENERS
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..trace.compare.chosen_sources import changes_choices
from ..trace.compare.pools import CALICO_TABLE, Pools
from ..trace.compare.surroundings import Surroundings
from ..trace.compare.traffic import KnownAddresses, RulesChange, TrafficEffects
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.limits import MOST_DESTINATIONS
from ..trace.model.ranges import Ranges, contains, intersect, single, union
from ..trace.model.values import network_ranges
from .node_rules import nftables_tables, other_tables

#: No limit for the number of destinations.
ALL_DESTINATIONS = sys.maxsize
#: The fact of a node state that has the networks of ``Surroundings.empty_pools``.
EMPTY_POOLS = "empty pools"
#: The fact of a node state which says that floating IPs come from proposed Pods, which have no routes yet.
HAS_PROPOSED_PODS = "has proposed pods"
#: The fact of a node state that has the addresses of ``Surroundings.released``.
RELEASED = "released floating IPs"
#: The fact of a node state that has the address of each egress entry of the run, by its name.
LISTED_EGRESS = "egress entries"
#: The fact of a node state that has ``RulesChange.ended_egress_entries``.
ENDED_EGRESS = "egress entries whose pods are gone"
#: The time limit for reading the tracked connections.
_FLOW_SECONDS = 30


def known_pods(family: str, networks: Iterable[str]) -> KnownAddresses:
    """Return the networks of pods that belong to an address family."""
    return KnownAddresses(union(network_ranges(text) for text in networks
                                if family_of(text.partition("/")[0]) == family))


def traffic_on(node: NodeState, changes: Iterable[RulesChange], service_of: Callable[[str], str],
               limit: int = MOST_DESTINATIONS) -> TrafficEffects:
    """Return the result of ``traffic_of``, with what the node knows about the hosts and pools around it."""
    # A run without changes loads no code that compares traffic.
    from ..trace.compare.row_fields import traffic_of

    return traffic_of((with_surroundings(change, node) for change in changes), service_of, limit)


def with_surroundings(change: RulesChange, node: NodeState) -> RulesChange:
    """Return a change with what the node knows about the hosts and pools around it."""
    family = change.before.family
    empty_pools = known_pods(family, node.facts.get(EMPTY_POOLS, ())).pods
    of_floating_ips, of_egress = node.last_runs.get(FLOATING_IP_MODULE), node.last_runs.get(EGRESS_MODULE)
    added = of_floating_ips.added_addresses() if of_floating_ips else {}
    change = change._replace(surroundings=Surroundings.of(node.read(NETWORK), family)._replace(
        empty_pools=empty_pools, listeners=node.read(NODE_LISTENERS), added=known_pods(family, added).pods,
        expected=known_pods(family, filter(added.get, added)).pods,
        released=known_pods(family, node.facts.get(RELEASED, ())).pods))
    change = change._replace(last_rules=tuple(run.rules for run in node.last_runs.values()),
                             other_tables=partial(other_tables, node, change.after),
                             tracked_hosts=partial(tracked_hosts, change.before) if node.is_live else None,
                             egress_entries=node.facts.get(LISTED_EGRESS),
                             ended_egress_entries=node.facts.get(ENDED_EGRESS, ()),
                             last_egress_entries=of_egress.egress_entries if of_egress else None)
    if changes_choices(change):
        change = _with_other_masquerading(change, node)
    if node.facts.get(HAS_PROPOSED_PODS):
        change = change._replace(surroundings=change.surroundings._replace(without_pods=()))
    if CALICO_TABLE not in change.after.tables and (tables := nftables_tables(node, family, [CALICO_TABLE])):
        change = _with_floating_ips(change, tables)
        pools = Pools.of(change.after.with_tables(tables))
        # On a node with both dataplanes, the sets of iptables can change.
        if pools.all and not Pools.of(change.before).all and not Pools.of(change.after).all:
            return change._replace(pools=pools)
    return change


def tracked_hosts(rules: RuleSet, addresses: Ranges) -> Ranges:
    """Return those addresses that are client or receiver of a connection which has worked, and which the node forwards.

    The receiver of a connection to a Service is its endpoint. Raises ``NetfilterError``.
    """
    local, hosts = rules.local, set[int]()
    # Datagrams to an unused address have a flow, too. They circle between the node and its router.
    for path in working_paths(rules.family, time.monotonic() + _FLOW_SECONDS, needs_reply=True):
        ends = [end for end in (path.client, path.receiver) if contains(addresses, end)]
        if ends and not contains(local, path.client) and not contains(local, path.receiver):
            hosts.update(ends)
    return union(map(single, hosts))


def _with_other_masquerading(change: RulesChange, node: NodeState) -> RulesChange:
    """Add the chains in which other tables translate sources. They decide what servers see without an entry."""
    def is_needed(chain: NftChain) -> bool:
        return all(line.startswith("type nat hook postrouting ") for line in chain.declaration if " hook " in line)

    tables = {}
    # The comparison itself says if a table that it needs cannot be read.
    with suppress(NetfilterError):
        of_calico = nftables_tables(node, change.before.family, {CALICO_TABLE} - {*change.after.tables})
        for name, table in {**of_calico, **change.other_tables()}.items():
            if isinstance(table, NftTable):
                chains = {key: chain for key, chain in table.chains.items() if is_needed(chain)}
                tables[name] = table._replace(chains=chains)
    if not tables:
        return change
    before, after = (rules.with_tables({**tables, **rules.tables}) for rules in (change.before, change.after))
    return change._replace(before=before, after=after)


def _with_floating_ips(change: RulesChange, tables: Mapping[str, NftTable]) -> RulesChange:
    """Return a change with Calico's table if a Service can take the address of one of its floating IPs."""
    # A run without changes loads no code that compares traffic.
    from ..trace.compare.claims import floating_ips_in
    from ..trace.compare.frontends import service_addresses

    floating_ips = floating_ips_in(change.after.with_tables(tables))
    if not floating_ips or not intersect(floating_ips, union([service_addresses(change.after), change.after.local])):
        return change
    before, after = (rules.with_tables({**rules.tables, **tables}) for rules in (change.before, change.after))
    return change._replace(before=before, after=after)
