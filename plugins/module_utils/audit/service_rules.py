# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-proxy's state as a set of texts, in each mode: what services need, and how a node deviates from that.

A text is a chain, a rule whose position does not matter, or an element of a set. Equal texts have the same effect. The
reverse need not hold: a node whose texts do not match is compared by meaning afterwards.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ..kube_proxy.iptables.chain_names import SERVICE_PREFIXES, port_name_in
from ..kube_proxy.iptables.desired import desired_state
from ..kube_proxy.nftables.desired import desired_table
from ..kube_proxy.nftables.names import is_of_service, service_in
from ..kube_proxy.objects.cluster import Cluster
from ..kube_proxy.options import IPVS, NFTABLES, ProxyOptions
from ..netfilter.model import Chain
from ..netfilter.nftables import spelling
from ..netfilter.nftables.model import NftChain, NftSet
from ..netfilter.nftables.plan import TablePlan, essential
from ..netfilter.nftables.summary import owned_changes
from ..netfilter.rules.compare import same_chain
from ..netfilter.rules.text import possible_targets, without_comment
from ..reconcile.iptables.change import PlannedChange
from ..reconcile.iptables.differences import changed_without_counters
from ..reconcile.iptables.plan import IptablesPlan
from ..reconcile.nftables.plan import NftablesPlan
from .ipvs import Difference, desired_lines
from .services import ServiceComparison


class Deviation(NamedTuple):
    """How one address family on a node deviates from the desired state."""

    lacking: set[str]
    extra: set[str]
    #: The service ports, chains and sets that these texts belong to.
    owners: set[str]


def desired_texts(mode: str, scheduler: str, options: ProxyOptions, family: str, cluster: Cluster) -> set[str]:
    """Return the desired state, including what belongs to no service."""
    if mode == IPVS:
        return set(desired_lines(options, family, scheduler, [], cluster))
    if mode == NFTABLES:
        table = desired_table(cluster, options, family)[0]
        return {*(_nft_chain(name, chain) for name, chain in table.chains.items()),
                *(text for name, nft_set in table.sets.items()
                  for text in (_nft_set(name, nft_set), *_nft_elements(name, nft_set.elements)))}
    return {text for name, table in desired_state(cluster, options, family)[0].tables.items()
            for chain in table.chains.values() for text in _chain_texts(name, chain)}


def deviations(comparison: ServiceComparison) -> Iterator[tuple[str, Deviation | None]]:
    """Yield each family that differs. None stands for differences that texts cannot express."""
    yield from ((family, _of_ipvs(lines)) for family, lines in comparison.lines.items() if lines)
    for plan in comparison.plans:
        if isinstance(plan, IptablesPlan):
            yield from ((change.plan.family, _of_iptables(change)) for change in plan.changes if change)
        elif isinstance(plan, NftablesPlan):
            yield from ((family, _of_nftables(table)) for family, table in plan.tables.items() if table)


def _of_ipvs(lines: Sequence[Difference]) -> Deviation:
    # A real server with weight 0 is draining. If it should be active, that line is lacking.
    return Deviation({line.added for line in lines if line.added},
                     {line.removed for line in lines if line.removed and not line.removed.endswith(" -w 0")},
                     {line.owner for line in lines})


# --- iptables ---

def _chain_texts(table: str, chain: Chain) -> list[str]:
    if not chain.ordered:
        return [f"{table} -A {chain.name} {rule}" for rule in chain.rules]
    rules = map(without_comment, chain.rules) if chain.name.startswith(SERVICE_PREFIXES) else chain.rules
    return ["\n".join([f"{table} {chain.name}", *rules])]


def _of_iptables(change: PlannedChange) -> Deviation | None:
    deviation = Deviation(set(), set(), set())
    for plan in filter(None, change.plan.tables):
        if plan.edits:
            return None
        desired = change.state.desired.tables[plan.table]
        current = change.state.current.dump.tables.get(plan.table)
        unused = _unused_chains(current.chains) if current and desired.may_keep_unused_chains else set()
        lacking = [desired.chains[name] for name in unused if name in desired.chains]
        extra = [Chain(name, rules) for name, rules in plan.removals.items()]
        for chain, before in plan.writes:
            if chain.ordered:
                lacking.append(chain)
                extra += [] if before is None else [Chain(chain.name, before)]
                continue
            removed, added = map(set, changed_without_counters(before or (), chain.rules))
            kept = [rule for rule in chain.rules if rule not in added]
            # A set has no duplicates, and no rule that must be the last one.
            if before is None or not same_chain(before, chain._replace(rules=[*removed.difference(kept), *kept]),
                                                change.plan.family):
                return None
            lacking.append(chain._replace(rules=list(added)))
            extra.append(chain._replace(rules=list(removed)))
            deviation.owners.update(map(port_name_in, added | removed))
        deviation.owners.update(chain.title.partition(" ")[0] for chain in lacking)
        deviation.lacking.update(text for chain in lacking for text in _chain_texts(plan.table, chain))
        deviation.extra.update(text for chain in extra if chain.name not in unused
                               for text in _chain_texts(plan.table, chain))
    return deviation


def _unused_chains(chains: Mapping[str, Sequence[str]]) -> set[str]:
    """Return the chains of services that no rule leads to. In a large cluster, kube-proxy keeps thousands of them."""
    unused = {name for name in chains if name.startswith(SERVICE_PREFIXES)}
    reached = chains.keys() - unused
    while reached:
        reached = unused.intersection(possible_targets("\n".join(rule for name in reached for rule in chains[name])))
        unused -= reached
    return unused


# --- nftables ---

def _nft_chain(name: str, chain: NftChain) -> str:
    return "\n".join([f"chain {name}", *essential(chain.declaration), *map(spelling.normalize, chain.rules)])


def _nft_set(name: str, nft_set: NftSet) -> str:
    return "\n".join([f"{nft_set.kind} {name}", *essential(nft_set.declaration)])


def _nft_elements(name: str, elements: Mapping[str, str]) -> Iterable[str]:
    return (f"element {name} {key} {spelling.without_comment(rest).strip()}" for key, rest in elements.items())


def _of_nftables(plan: TablePlan) -> Deviation | None:
    if plan.before is None or plan.after is None or plan.changes_flags:
        return None
    lacking = {_nft_chain(change.name, change.after) for change in plan.chains if change.after}
    # kube-proxy empties a chain first, and deletes it later.
    extra = {_nft_chain(change.name, before) for change in plan.chains
             if (before := change.before) and (before.rules or before.declaration or not is_of_service(change.name))}
    for change in plan.sets:
        for texts, nft_set, elements in ((lacking, change.after, change.added), (extra, change.before, change.removed)):
            if nft_set:
                texts.add(_nft_set(change.name, nft_set))
                texts.update(() if nft_set.is_dynamic else _nft_elements(change.name, elements))
    return Deviation(lacking - extra, extra - lacking, {change.owner for change in owned_changes(plan, service_in)})
