# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The chains, jumps and sets on a node that the modules own, and how they changed since a snapshot.

A rollback uses the same code as a failed run (``netfilter/plan/undo.py``): ``plan_between`` returns a plan as if one
run had changed everything since the snapshot. Undoing this plan restores what the modules own, and keeps the rules of
other programs as they are now.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ...felix import names as felix_names
from ...felix.iptables.rules import split_id
from ...kube_proxy.iptables.chain_names import FIREWALL, MARK_DROP
from ...kube_proxy.iptables.ownership import has_kubelet_chains
from ...netfilter.model import AtomicGroups, Chain, CurrentSet, DesiredTable, SharedChain, Table, Tables
from ...netfilter.plan.jumps import is_own_jump, own_targets
from ...netfilter.plan.sets import SetChange
from ...netfilter.plan.tables import EMPTY_TABLE, ChainWrite, FamilyPlan, ForeignChainEdit, TablePlan
from ...netfilter.rules.text import target_of
from ..modules import MODULES

#: All tables in which modules have chains.
TABLES = tuple(dict.fromkeys(table for entry in MODULES.values() for table in entry.tables))

#: Chains that a kubelet creates, too, and parts of the rules that kube-proxy has in them.
_SHARED_WITH_KUBELET = (FIREWALL, MARK_DROP)
_KUBE_PROXY_PARTS = ('"block incoming localnet connections"', '"kubernetes firewall for dropping marked packets"',
                     "-j MARK --set-xmark 0x8000/0x8000")


class OwnedState:
    """What these modules own in one address family."""

    def __init__(self, family: str, modules: Collection[str] = tuple(MODULES)) -> None:
        self.family = family
        absent = [entry.absent_state(family) for name, entry in MODULES.items() if name in modules]
        self._tables: dict[str, list[DesiredTable]] = {
            name: [state.tables[name] for state in absent if name in state.tables] for name in TABLES}
        self.sets = frozenset(name for state in absent for name in state.owned_sets)

    def select(self, tables: Tables) -> Tables:
        """Return the part of the tables that a snapshot needs: owned, built-in and shared chains."""
        selected = {}
        for name in TABLES:
            table = tables.get(name, EMPTY_TABLE)
            shared = self._shared_chains(name)
            selected[name] = Table({chain: rules for chain, rules in table.chains.items()
                                    if chain in table.policies or chain in shared or self._owns(name, chain)},
                                   table.policies)
        return selected

    def chains(self, tables: Tables) -> dict[str, dict[str, Sequence[str]]]:
        """Return the owned chains of each table."""
        return {name: {chain: rules for chain, rules in table.chains.items() if self._owns(name, chain)}
                for name, table in tables.items() if name in self._tables}

    def plan_between(self, before: Tables, now: Tables) -> FamilyPlan:
        """Return the plan that would have changed what the modules own from ``before`` to ``now``."""
        return FamilyPlan(self.family, [
            self._plan_table(name, before.get(name, EMPTY_TABLE), now.get(name, EMPTY_TABLE),
                             _filled_by_others(name, before, now))
            for name in TABLES], [])

    def set_changes(self, before: Mapping[str, CurrentSet], tables: Sequence[Tables]) -> list[SetChange]:
        """Return the changes of sets to undo. ``tables``: all tables of the snapshot and the current ones."""
        # Felix also creates the set of all hosts for other purposes. It belongs to us if an owned chain refers to it.
        all_hosts = felix_names.set_name(self.family, felix_names.ALL_HOSTS)
        return [SetChange(name, before.get(name), None, "swap") for name in sorted(self.sets)
                if name != all_hosts or self._refers_to(name, tables)]

    def _owns(self, table: str, chain: str) -> bool:
        return any(absent.owns(chain) for absent in self._tables[table])

    def _shared_chains(self, table: str) -> dict[str, SharedChain]:
        """Return the shared chains by name, each with the ranks of all these modules."""
        found: dict[str, SharedChain] = {}
        for absent in self._tables[table]:
            for shared in absent.shared_chains:
                ranks = found[shared.name].own_ranks if shared.name in found else frozenset()
                found[shared.name] = shared._replace(own_ranks=shared.own_ranks | ranks)
        return found

    def _refers_to(self, name: str, tables: Sequence[Tables]) -> bool:
        match = f"--match-set {name} "
        return any(match in rule for one in tables for chains in self.chains(one).values()
                   for rules in chains.values() for rule in rules)

    def _plan_table(self, name: str, before: Table, now: Table, foreign: set[str]) -> TablePlan:
        """``foreign``: owned chains that stay as they are. Those that are new also keep their jumps."""
        removed = self._own_chains(name, before, foreign)
        added = [chain for chain in self._own_chains(name, now, foreign) if chain not in removed]
        edits, kept_jumps = [], foreign - before.chains.keys()
        for shared in self._shared_chains(name).values():
            change = _plan_shared_chain(shared, before, now)
            if change is None or _others_need_jumps(shared, before, now):
                kept_jumps.add(shared.name)
            if isinstance(change, ForeignChainEdit):
                edits.append(change)
            elif change:
                removed[shared.name] = change
            elif change is not None:
                added.append(shared.name)
        edits += self._plan_jumps(name, before, now, {*added, *removed.keys() - now.chains.keys()}, kept_jumps)
        # Undoing this plan removes the added chains, and restores the removed ones with their old rules.
        return TablePlan(name, [ChainWrite(Chain(chain), None) for chain in added], removed, edits,
                         self._atomic_groups(name))

    def _own_chains(self, name: str, table: Table, foreign: set[str]) -> dict[str, Sequence[str]]:
        return {chain: rules for chain, rules in table.chains.items()
                if self._owns(name, chain) and chain not in foreign}

    def _plan_jumps(self, name: str, before: Table, now: Table, stale: set[str],
                    kept: Collection[str]) -> Iterator[ForeignChainEdit]:
        """Yield the edits of built-in chains, as if our jumps had been removed and added again.

        ``stale``: the chains that the run has deleted, or that the rollback deletes. ``kept``: the chains whose jumps
        stay as they are.
        """
        owners = [(absent, own_targets(absent, stale)) for absent in self._tables[name]]
        for parent in dict.fromkeys((*before.policies, *now.policies)):
            rules = before.chains.get(parent, [])
            jumps = frozenset(rule for rule in (*rules, *now.chains.get(parent, ())) if target_of(rule) not in kept
                              and any(is_own_jump(rule, absent, targets) for absent, targets in owners))
            if jumps:
                yield ForeignChainEdit(parent, rules, rules, jumps)

    def _atomic_groups(self, table: str) -> AtomicGroups:
        group_functions = [absent.atomic_groups for absent in self._tables[table]]
        return lambda chains: {chain: group for groups in group_functions for chain, group in groups(chains).items()}


def _filled_by_others(table: str, before: Tables, now: Tables) -> set[str]:
    """Return the chains that a run only creates or shares, and whose current rules the kubelet or Felix has written."""
    old, new = before.get(table, EMPTY_TABLE).chains, now.get(table, EMPTY_TABLE).chains
    chains = set()
    if felix_names.SET_ENDPOINT_MARK in old and new.get(felix_names.SET_ENDPOINT_MARK):
        chains.add(felix_names.SET_ENDPOINT_MARK)
    had_kubelet = has_kubelet_chains(before)
    if not (had_kubelet or has_kubelet_chains(now)):
        return chains
    for chain in filter(new.get, _SHARED_WITH_KUBELET):
        rules = _from_kube_proxy(new[chain])
        if chain in old:
            is_foreign = rules == _from_kube_proxy(old[chain])
        else:
            # A kubelet that has started since needs the chain, whoever has created it.
            is_foreign = not had_kubelet or len(rules) < len(new[chain])
        if is_foreign:
            chains.add(chain)
    return chains


def _others_need_jumps(shared: SharedChain, before: Table, now: Table) -> bool:
    """Return True if another program has rules in a shared chain that did not exist in the snapshot."""
    rules = now.chains.get(shared.name, ())
    return shared.name not in before.chains and len(_own_rules(shared, rules)) < len(rules)


def _plan_shared_chain(shared: SharedChain, before: Table, now: Table) -> ForeignChainEdit | list[str] | None:
    """Return how a shared chain changed: an edit, or its old rules if it was replaced (none if it is new).

    None: no module has or had a rule in it.
    """
    old, new = before.chains.get(shared.name), now.chains.get(shared.name)
    own_old, own_new = _own_rules(shared, old or ()), _own_rules(shared, new or ())
    if not own_old and not own_new:
        return None
    if new is None:
        # Restore only own rules. The chains that foreign rules jump to may be gone, too, and their owner restores them.
        return list(old or ()) if len(own_old) == len(old or ()) else shared.add_ids(own_old)
    if old is None:
        foreign = [rule for rule in new if rule not in own_new]
        return ForeignChainEdit(shared.name, foreign, foreign, frozenset(own_new)) if foreign else []
    return ForeignChainEdit(shared.name, old, old, frozenset((*own_old, *own_new, *_changed_ids(old, new))))


def _own_rules(shared: SharedChain, rules: Sequence[str]) -> list[str]:
    return [rule for rule in rules if shared.rank_of(rule) in shared.own_ranks]


def _changed_ids(old: Sequence[str], new: Sequence[str]) -> Iterator[str]:
    """Yield the rules that differ only in their id. The id of a rule depends on the rules before it."""
    bare_old, bare_new = {split_id(rule)[0] for rule in old}, {split_id(rule)[0] for rule in new}
    yield from (rule for rule in new if rule not in old and split_id(rule)[0] in bare_old)
    yield from (rule for rule in old if rule not in new and split_id(rule)[0] in bare_new)


def _from_kube_proxy(rules: Sequence[str]) -> list[str]:
    return [rule for rule in rules if any(part in rule for part in _KUBE_PROXY_PARTS)]
