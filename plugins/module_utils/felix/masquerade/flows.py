# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the rules of the pools for ``netfilter/source_flows.py``, which selects the flows with a wrong source."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from ipaddress import ip_network
from typing import TYPE_CHECKING, Union, cast

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.conntrack import FlowSelector, wrong_sources
from ...netfilter.kernel.routes import MAIN_TABLE
from ...netfilter.model import CurrentSet, DesiredSet, Tables
from ...netfilter.nftables.model import NftChain, NftTable
from ...netfilter.source_flows import MASQUERADE, SourceChange, SourceRule, entry_chains
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...reconcile.dataplane import DataplanePlan
from .. import names
from .chains import settings_in

if TYPE_CHECKING:
    from ...reconcile.iptables.plan import IptablesPlan
    from ...reconcile.shared_table.plan import SharedTablePlan

_Rules = tuple[SourceRule, ...]
_Sets = Mapping[str, Union[CurrentSet, DesiredSet]]
_sets_in = re.compile(r"(?:--match-set |@)(\S+)").findall


def in_iptables(tables: Tables, sets: _Sets) -> _Rules:
    """Return the rule of the pools in the tables of one backend, if they have one."""
    rules = tables["nat"].chains.get(names.NAT_OUTGOING, ()) if "nat" in tables else ()
    return _pool_rules(rules, {name: content.members for name, content in sets.items()})


def in_nftables(table: NftTable) -> _Rules:
    """Return the same for the table ``calico``."""
    rules = table.chains.get(names.nft_chain("nat", names.NAT_OUTGOING), NftChain()).rules
    return _pool_rules(rules, {name: content.elements for name, content in table.sets.items()})


def _pool_rules(rules: Sequence[str], members: Mapping[str, Collection[str]]) -> _Rules:
    """The last rule is that for all protocols. It names the set of its sources, and then those that it leaves out."""
    sets = [tuple(sorted(members.get(name, ()))) for name in _sets_in(rules[-1])] if rules else []
    if not sets:
        return ()
    settings = settings_in(rules)
    return (SourceRule(sets[0], None, tuple(sets[1:]), settings.get("nat_outgoing_address", MASQUERADE),
                       takes_services=True, link=settings.get("interface_filter", "")),)


def pool_flows(node: NodeState, family: str, before: _Rules, after: _Rules) -> list[FlowSelector]:
    """Return the selector for a change of the pools. The entries of the node come first."""
    if not (before or after):
        return []
    try:
        entries = entry_chains(node.own_table(family))
    except NetfilterError:
        # Any flow could belong to an entry. The pools must be written all the same.
        return []
    routed = tuple(_with_routes(rule, node, family) for rule in after)
    return [wrong_sources(family, "pods of the pools", SourceChange((*entries, before), (*entries, routed), after))]


def _with_routes(rule: SourceRule, node: NodeState, family: str) -> SourceRule:
    """Add the routes of the main table to a rule that gives an address only on some links."""
    if not rule.link or rule.address == MASQUERADE or not node.has(NETWORK):
        return rule
    groups = defaultdict(list)
    for route in node.read(NETWORK).routes.get(family, ()):
        if route.table == MAIN_TABLE:
            network = ip_network(route.network, strict=False)
            is_on_link = any(fnmatchcase(name, rule.link.replace("+", "*")) for name in route.interfaces)
            groups[-network.prefixlen, route.metric, is_on_link].append(str(network))
    return rule._replace(routes=tuple((tuple(groups[key]), key[2]) for key in sorted(groups)))


def planned_flows(node: NodeState, plans: Iterable[DataplanePlan]) -> list[FlowSelector]:
    """Return the selectors for all plans of a run."""
    return [selector for plan in plans for sides in _sides(plan) for selector in pool_flows(node, *sides)]


def _sides(plan: DataplanePlan) -> Iterator[tuple[str, _Rules, _Rules]]:
    if plan.shares_table:
        for family, part in cast("SharedTablePlan", plan).parts.items():
            yield family, in_nftables(part.before), in_nftables(part.after)
        return
    for change in cast("IptablesPlan", plan).changes:
        state = change.state
        is_moved = _jumps(state.current.dump.tables) != _jumps(change.tables_after)
        before = in_iptables(state.current.dump.tables, state.sets)
        yield (state.desired.family, tuple(rule._replace(was_displaced=is_moved) for rule in before),
               in_iptables(change.tables_after, {desired.name: desired for desired in state.desired.sets}))


def _jumps(tables: Tables) -> list[Sequence[str]]:
    """Return the chains through which packets come to the rule of the pools."""
    chains = tables["nat"].chains if "nat" in tables else {}
    return [tuple(chains.get(name, ())) for name in ("POSTROUTING", names.POSTROUTING)]
