# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out from the rules, without a trace, whether a plan blocks pods. That costs little with any number of Services.

Pods are blocked by a new range in which the node drops packets, or by a floating IP that takes a pod's own address.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain

from ..felix.address_names import shown_entries
from ..felix.floating_ips.pod_pools import POD_POOLS
from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk
from ..kube_proxy.nftables.current import service_ranges
from ..kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.routes import MAIN_TABLE
from ..netfilter.nftables.model import NftTable
from ..node_state.parts.network import NETWORK, Network
from ..reconcile.context import RunContext
from ..reconcile.node_rules import nftables_tables
from ..reconcile.outlook_fields import BLOCKED_RANGES, FLOATING_IPS
from ..reconcile.traffic import known_pods, tracked_hosts
from ..trace.compare.frontends import cluster_ips, service_addresses
from ..trace.compare.pools import MASQUERADED_POOLS, set_members
from ..trace.compare.range_hosts import routed_networks
from ..trace.compare.surroundings import Surroundings
from ..trace.compare.traffic import RulesChange
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import Ranges, contains, intersect, single, subtract, union
from ..trace.model.values import network_ranges


def blocked_pods(rules_changes: Callable[[], Iterable[RulesChange]], context: RunContext) -> list[Harm]:
    """Return the harms of a plan on a live node."""
    try:
        return [harm for change in rules_changes()
                for harm in (*_blocking_ranges(change, context), *_taken_pods(change, context))]
    except NetfilterError as error:
        return [Harm(HarmKind.BLOCKED_PODS, "", f"whether the change blocks the pods is unknown: {error}", Cause.EDIT,
                     Risk.UNKNOWN)]


def _blocking_ranges(change: RulesChange, context: RunContext) -> Iterator[Harm]:
    """Yield the first range that begins to block pods, or a host that they need."""
    blocked_before = union(_blocked_ranges(change.before).values())
    new_ranges = {text: rest for text, addresses in _blocked_ranges(change.after).items()
                  if (rest := subtract(addresses, blocked_before))}
    if not new_ranges:
        return
    # The node forwards no packet to its own addresses, and translates floating IPs before it drops.
    exempt = union([change.after.local, *map(network_ranges, shown_entries(change.after)[FLOATING_IPS])])
    searched = subtract(union(new_ranges.values()), exempt)
    for name, used in chain(_addresses_in_use(change.after, context, searched),
                            _other_hosts(change.after, context, list(new_ranges), searched)):
        if lost := intersect(searched, used):
            text = min(text for text, addresses in new_ranges.items() if contains(addresses, lost[0]))
            yield Harm(HarmKind.BLOCKED_PODS, text, f"the range {text} would block the pods", Cause.EDIT,
                       evidence=f"it has {name.format(change.after.address_text(lost[0]))}")
            return


def _blocked_ranges(rules: RuleSet) -> dict[str, Ranges]:
    """Return the ranges of ``service_loop_block``, and those of kube-proxy's nftables mode."""
    ranges = {text: network_ranges(text) for text in shown_entries(rules)[BLOCKED_RANGES]}
    if isinstance(table := rules.tables.get(PROXY_TABLE), NftTable):
        ranges.update({name.text: name.addresses for name in service_ranges([table])})
    return ranges


def _addresses_in_use(rules: RuleSet, context: RunContext, searched: Ranges) -> list[tuple[str, Ranges]]:
    """Return the addresses of pods, and of the hosts that they need. Each name has ``{}`` for one of its addresses."""
    network = context.node.read(NETWORK)
    around = Surroundings.of(network, rules.family)
    endpoints = union(single(address) for table, _name, rule in rules.translations(searched)
                      for address in rules.models[table].new_destinations(rule) if address is not None)
    gateways = union(network_ranges(gateway) for route in around.all_routes if route.table == MAIN_TABLE
                     for gateway, _interface in route.next_hops if gateway)
    # A pool can also exist only for floating IPs, or to keep a network from being masqueraded.
    signs_of_pods = union([around.own_pods, endpoints, *set_members([rules], MASQUERADED_POOLS)])
    pools = [(text, addresses) for addresses, text in set_members([rules], POD_POOLS).items()
             if intersect(addresses, signs_of_pods)]
    pools += [(text, known_pods(rules.family, [text]).pods) for text in context.pod_networks]
    return [("the pod {}", around.own_pods), ("the endpoint {}", endpoints),
            *((f"addresses of the pool {text}", addresses) for text, addresses in pools),
            ("the network {} of a bridge", _on_bridges(network, around)), ("the gateway {}", gateways)]


def _other_hosts(rules: RuleSet, context: RunContext, new_ranges: Sequence[str],
                 searched: Ranges) -> Iterator[tuple[str, Ranges]]:
    """Yield the same for the hosts that routes and connections show in the new ranges of ``service_loop_block``."""
    own = shown_entries(rules)[BLOCKED_RANGES]
    ranges = [network_ranges(text) for text in new_ranges if text in own]
    if not ranges:
        return
    routes = context.node.read(NETWORK).routes.get(rules.family, ())
    routed, tracked = routed_networks(ranges, routes, (), ()), tracked_hosts(rules, intersect(searched, union(ranges)))
    if not routed and not tracked:
        return
    # Only now are the Services worth reading.
    rules = rules.with_tables({**nftables_tables(context.node, rules.family, [PROXY_TABLE]), **rules.tables})
    services = service_addresses(rules)
    yield "the network {}, to which the node has a route", routed_networks(ranges, routes, services, cluster_ips(rules))
    yield "the host {}, which connections use", subtract(tracked, services)


def _on_bridges(network: Network, around: Surroundings) -> Ranges:
    """Return the networks of the node's inner bridges. Pods there have no routes of their own."""
    bridges = {name for name, link in network.links.items() if link.kind == "bridge" and link.carrier is not False}
    on_bridges = union(network_ranges(route.network) for route in around.all_routes
                       if route.table == MAIN_TABLE and not route.network.endswith("/0")
                       and any(name in bridges and not gateway for gateway, name in route.next_hops))
    return subtract(on_bridges, around.networks)


def _taken_pods(change: RulesChange, context: RunContext) -> list[Harm]:
    """Return a harm for each new floating IP that is the address of a pod, as if its two addresses were swapped."""
    before, after = (shown_entries(rules)[FLOATING_IPS] for rules in (change.before, change.after))
    if after.keys() <= before.keys():
        return []
    pods = Surroundings.of(context.node.read(NETWORK), change.after.family).own_pods
    # Felix gives a floating IP a route to its pod, so that it looks like a pod itself.
    return [Harm(HarmKind.BLOCKED_PODS, external, f"the floating IP {external} would block the pod that has this "
                 f"address, and lead to {internal} instead", Cause.EDIT)
            for external, internal in after.items() if external not in before
            and intersect(network_ranges(external), pods) and not intersect(network_ranges(internal), pods)]
