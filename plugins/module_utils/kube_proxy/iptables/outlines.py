# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds the outline of a plan in iptables mode."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from ...netfilter.model import Tables
from ...netfilter.rules.text import target_of, without_comment
from ...reconcile.iptables.change import PlannedChange
from ...reconcile.iptables.differences import changed_without_counters
from ...reconcile.iptables.plan import IptablesPlan
from ..review.outline import ENDPOINTS, LOCAL_ENDPOINTS, Frontend, Outline, Part
from . import chain_names

_FRONTEND_CHAINS = (chain_names.SERVICES, chain_names.EXTERNAL_SERVICES, chain_names.NODEPORTS)
_LOCAL_PREFIX = "KUBE-SVL-"
_frontend = re.compile(r'(?:-d (\S+)/(?:32|128) )?-p (\w+) -m comment --comment "[^"]*" '
                       r"(?:-m addrtype --dst-type LOCAL )?-m \w+ --dport (\d+) -j (?:KUBE-|REJECT|DROP)").match
_affinity = re.compile(r"--rcheck --seconds (\d+)").search


def outlines(plan: IptablesPlan, real: IptablesPlan | None) -> Iterator[Outline]:
    """Yield the outline of each family. ``plan``: with placeholders for endpoints. ``real``: with the real ones."""
    for change in plan.changes:
        current, label = change.state.current.dump.tables, change.state.current.label
        services = {chain_names.port_hash_of(name): chain.title.partition(" ")[0]
                    for name, chain in change.state.desired.tables["nat"].chains.items()
                    if name.startswith(chain_names.PORT_PREFIXES)}
        moved = {services.get(chain_names.port_hash_of(name), "")
                 for one in (real.changes if real else ()) if one.state.current.label == label
                 for name, before, after in _chains(one) if _endpoints(before) != _endpoints(after)}
        yield Outline(f"{label} iptables", frontends_in(current, "nat", "filter"),
                      frontends_in(change.tables_after, "nat", "filter"),
                      {one.service for one in frontends_in(current, "nat")}, moved, list(_parts(change, services)))


def _chains(change: PlannedChange) -> Iterator[tuple[str, Sequence[str] | None, Sequence[str] | None]]:
    for table in change.plan.tables:
        yield from ((write.chain.name, write.before, write.chain.rules) for write in table.writes)
        yield from ((name, rules, None) for name, rules in table.removals.items())


def _endpoints(rules: Sequence[str] | None) -> set[str]:
    return {target for target in map(target_of, rules or ()) if target.startswith(chain_names.ENDPOINT_PREFIX)}


def frontends_in(tables: Tables, *names: str) -> set[Frontend]:
    return {Frontend(service, *found.groups(""))
            for name in names if name in tables for chain in _FRONTEND_CHAINS
            for rule in tables[name].chains.get(chain, ())
            if (found := _frontend(rule)) and (service := chain_names.port_name_in(rule))}


def _parts(change: PlannedChange, services: Mapping[str, str]) -> Iterator[Part]:
    for name, before, after in _chains(change):
        place = f"-A {name}"
        if name.startswith(chain_names.ENDPOINT_PREFIX):
            yield Part(name, place, [rule for rule in before or ()
                                     if target_of(rule) not in ("DNAT", chain_names.MARK_MASQ)], [])
        elif name.startswith(chain_names.PORT_PREFIXES):
            yield Part(services.get(chain_names.port_hash_of(name), ""), place, _settings(before),
                       _settings(after), LOCAL_ENDPOINTS if name.startswith(_LOCAL_PREFIX) else ENDPOINTS)
        elif name in (*_FRONTEND_CHAINS, chain_names.PROXY_FIREWALL):
            yield from _shared_parts(name, before or (), after or ())
        else:
            yield Part(name, place, before, after)
    for edit in (edit for table in change.plan.tables for edit in table.edits):
        yield Part(edit.parent, f"-A {edit.parent}", sorted(edit.deleted), [])
        yield Part(edit.parent, f"-A {edit.parent}", [], [rule for _position, rule in edit.insertions()])


def _shared_parts(chain: str, before: Sequence[str], after: Sequence[str]) -> Iterator[Part]:
    """Yield the changed rules of a chain that all service ports use, except those of frontends."""
    for is_added, rules in enumerate(changed_without_counters(before, after)):
        for rule in rules:
            service = chain_names.port_name_in(rule)
            is_firewall = chain == chain_names.PROXY_FIREWALL
            if is_firewall or not service or not _frontend(rule):
                yield Part(service or chain, f"-A {chain}", [] if is_added else [rule], [rule] if is_added else [],
                           ENDPOINTS if is_firewall and service else "")


def _settings(rules: Sequence[str] | None) -> list[str] | None:
    """Return the rules of a service port's chain that are the same for any endpoints."""
    # kube-proxy 1.24 has a chain for the policy Local even without local endpoints.
    if rules is None or any(' has no local endpoints"' in rule for rule in rules):
        return None
    kept = [without_comment(rule) for rule in rules
            if not target_of(rule).startswith((chain_names.ENDPOINT_PREFIX, _LOCAL_PREFIX))]
    return [*kept, *sorted({f"(session affinity: {found[1]}s)" for found in map(_affinity, rules) if found})]
