# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prepares the rules and links of a node, so that the work of a trace grows neither with Services nor with pods."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping, Sequence

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.routes import Route
from ...netfilter.model import Table
from ...netfilter.nftables.model import NFT_FAMILIES, NftTable
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...node_state.parts.network import NETWORK, Network
from ...node_state.state import NodeState
from ...reconcile.all_rules import PROXY_TABLE, read_all_rules
from ...reconcile.family_rules import FamilyRules, outer_links
from ...trace.compare.chosen_sources import CHOOSING_CHAINS
from ...trace.compare.surroundings import Surroundings
from ...trace.compare.traffic import RulesChange
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.ranges import intersect, only, subtract, union
from ...trace.model.routing import MAIN_TABLE, UNICAST
from ...trace.model.values import network_ranges
from .intended import CalicoEntries, NodeLinks

#: No further trace of a family begins after so many seconds.
TIME_LIMIT = 60
#: The chains in which kube-proxy selects the packets of each Service, and how the chains below them begin.
_SERVICE_CHAINS = ("KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "KUBE-PROXY-FIREWALL", "KUBE-NODEPORTS")
_CHAINS_OF_SERVICES = ("KUBE-SV", "KUBE-SEP-", "KUBE-EXT-", "KUBE-FW-", "KUBE-XLB-")
#: Rules select the links of pods by so many letters, as in ``cali+`` and ``veth+``.
_PREFIX_LENGTH = 4
#: An announced floating IP has a route to it.
_LOOPBACK = "lo"
_words = re.compile(r"[\w.-]+").findall


class TracedNode:
    """One family of a node before and after a run. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, change: RulesChange, entries: CalicoEntries, sysctls: Sequence[str],
                 with_services: bool = False) -> None:
        """``entries``: those after the run. ``sysctls``: those that the run switches on.

        ``with_services``: keep kube-proxy's chains in iptables. Otherwise the traces show what happens to the
        connections that no Service takes.
        """
        family, self._end = change.after.family, time.monotonic() + TIME_LIMIT
        network = node.read(NETWORK)
        if family not in network.routes:
            raise NetfilterError("the routes of the node are unknown")
        after = _without_services(change.after, with_services)
        before = after if change.before is change.after else _without_services(change.before, with_services)
        inner, network = _routes_to_pods(network, family), with_joined_pod_links(node, after)
        self.rules = FamilyRules(node, (before, after), sysctls, list(_future_pods(entries, after, network, inner)), (),
                                 network, with_proxy_table=False)
        before, after = self.rules.before, self.rules.after
        #: The rules after the run. Those in ``rules`` choose no sources, because that is no fault of other entries.
        self.with_choices = after
        self.rules.after = with_choosing_rules(after, {})
        self.rules.before = self.rules.after if before is after else with_choosing_rules(before, {})
        behind = {link: addresses for link, addresses in self.rules.behind.items() if link not in ("", _LOOPBACK)}
        self.links = NodeLinks(
            {link: addresses for link, addresses in behind.items() if link not in self.rules.outer_links},
            {link: behind[link] for link in (*self.rules.uplinks, *self.rules.tunnels) if link in behind}, after.local)

    def check_time(self) -> None:
        """Raise ``NetfilterError`` if the time limit has ended."""
        if time.monotonic() > self._end:
            raise NetfilterError(f"the traces have reached their time limit of {TIME_LIMIT} seconds")


def with_choosing_rules(rules: RuleSet, texts: Mapping[str, Sequence[str]]) -> RuleSet:
    """Return rules in which the chains that choose sources have these texts, by chain. The other ones are empty."""
    tables = dict(rules.tables)
    for name in (OWN_TABLE, f"{NFT_FAMILIES[rules.family]} {OWN_TABLE}"):
        if isinstance(table := tables.get(name), NftTable):
            tables[name] = table._replace(chains={
                key: chain._replace(rules=texts.get(key, ())) if key in CHOOSING_CHAINS else chain
                for key, chain in table.chains.items()})
    return rules.with_tables(tables) if any(tables[name] is not rules.tables[name] for name in tables) else rules


def with_joined_pod_links(node: NodeState, planned: RuleSet) -> Network:
    """Return the network of a node, with one link for all pods whose own links no rule tells apart."""
    network, family = node.read(NETWORK), planned.family
    inner = _routes_to_pods(network, family)
    if sum(only(network_ranges(route.network)) is not None for route in inner) < 2:
        return network
    present = _without_services(read_all_rules(node, family, with_proxy_table=False)[0].unfiltered(), False)
    return _with_joined_links(network, family, inner, {*_words_in(present), *_words_in(planned)})


def _routes_to_pods(network: Network, family: str) -> list[Route]:
    outer = set(outer_links(network, family, Surroundings.of(network, family), ()))
    return [route for route in network.routes.get(family, ()) if _leads_to_pods(route, network, outer)]


def _without_services(rules: RuleSet, keeps_chains: bool) -> RuleSet:
    tables = {name: table for name, table in rules.tables.items() if name != PROXY_TABLE}
    for name, table in rules.iptables.items():
        if not keeps_chains and (emptied := [chain for chain in _SERVICE_CHAINS if table.chains.get(chain)]):
            tables[name] = Table({**table.chains, **dict.fromkeys(emptied, [])}, table.policies)
    return rules.with_tables(tables)


def _leads_to_pods(route: Route, network: Network, outer: set[str]) -> bool:
    return (route.type == UNICAST and route.table == MAIN_TABLE and len(route.interfaces) == 1
            and route.interfaces[0] in network.links and route.interfaces[0] not in (*outer, _LOOPBACK))


def _words_in(rules: RuleSet) -> Iterator[str]:
    """Yield all words that can be the name of a link."""
    for table in rules.tables.values():
        if isinstance(table, NftTable):
            texts = [*(rule for chain in table.chains.values() for rule in (*chain.declaration, *chain.rules)),
                     *(element for content in table.sets.values() for element in content.elements)]
        else:
            texts = [rule for name, chain in table.chains.items() if not name.startswith(_CHAINS_OF_SERVICES)
                     for rule in chain]
        yield from _words("\n".join(texts))


def _with_joined_links(network: Network, family: str, inner: Sequence[Route], named: set[str]) -> Network:
    """Return a network in which one link leads to all pods whose own links nothing tells apart."""
    named = named.union(str(rule.get("iif")) for rule in network.rules.get(family, ()))
    firsts: dict[object, str] = {}
    joined: dict[Route, Route] = {}
    for route in inner:
        name = route.interfaces[0]
        link = network.links[name]
        if link.kind == "veth" and name not in named and not route.gateway:
            traits = name[:_PREFIX_LENGTH], link.is_down, link.master, tuple(link.others), tuple(link.sysctls.items())
            joined[route] = route._replace(interfaces=(firsts.setdefault(traits, name),))
    return network._replace(routes={family: [joined.get(route, route) for route in network.routes[family]]})


def _future_pods(entries: CalicoEntries, rules: RuleSet, network: Network, inner: Sequence[Route]) -> Iterator[str]:
    """Yield an address for each masqueraded pool in which the node has no pod yet."""
    pods = union(network_ranges(route.network) for route in inner)
    taken = union(network_ranges(route.network) for route in network.routes[rules.family]
                  if route.type in (UNICAST, "local") and not route.network.endswith("/0"))
    unavailable = union([taken, *map(network_ranges, entries.floating_ips.values())])
    for pool, is_masqueraded in entries.pools.items():
        free = subtract(network_ranges(pool), unavailable)
        if is_masqueraded and free and not intersect(network_ranges(pool), pods):
            yield rules.address_text((free[0] + free[1]) // 2)
