# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognise rules that kube-proxy wrote for an older state of the cluster.

Such rules are complete. They differ from the desired ones only by whole endpoints and whole service ports.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from ...netfilter.plan.tables import ChainWrite, TablePlan
from ...netfilter.rules.text import target_of, without_comment
from ...reconcile.iptables.change import PlannedChange
from ...reconcile.iptables.differences import changed_without_counters
from . import chain_names
from .service_chains import probability

_POLICY_PREFIXES = ("KUBE-SVC-", "KUBE-SVL-")
_no_endpoints = re.compile(r' has no (?:local )?endpoints" ').search


def is_older_state(change: PlannedChange) -> bool:
    """Return whether the current rules of a family are those of an older state of the cluster."""
    current = change.state.current.dump.tables
    nat = current["nat"].chains if "nat" in current else {}
    desired = change.state.desired.tables["nat"].chains
    # Service ports that have endpoints in both states: their frontends must be equal.
    kept = {chain.title.partition(" ")[0] for name, chain in desired.items()
            if name.startswith(_POLICY_PREFIXES) and name in nat}
    # Without (local) endpoints, a service port has a rule in the table filter instead of those in the table nat.
    kept -= {chain_names.port_name_in(rule) for table in change.plan.tables for write in table.writes
             for rules in changed_without_counters(write.before or (), write.chain.rules) for rule in rules
             if _no_endpoints(rule)}
    used = {target_of(rule) for rules in nat.values() for rule in rules}
    # kube-proxy has no chains that no rule leads to, except for a while in large clusters.
    unused = {name for name in desired if name.startswith(chain_names.SERVICE_PREFIXES) and name in nat} - used
    if unused:
        # The exception is the chain for external IPs that a feature gate refuses. The desired rules have it, too.
        unused &= {target_of(rule) for chain in desired.values() for rule in chain.rules}
    return not unused and all(_is_older_table(table, kept, used) for table in change.plan.tables)


def _is_older_table(table: TablePlan, kept: set[str], used: set[str]) -> bool:
    return (not table.edits and all(_is_older_chain(write, kept) for write in table.writes)
            and all(name in used and _is_complete(name, rules) for name, rules in table.removals.items()))


def _is_older_chain(write: ChainWrite, kept: set[str]) -> bool:
    name, before, after = write.chain.name, write.before, write.chain.rules
    if not name.startswith(chain_names.SERVICE_PREFIXES):
        ports = [chain_names.port_name_in(rule) for rules in changed_without_counters(before or (), after)
                 for rule in rules]
        return before is not None and all(port and port not in kept for port in ports)
    if before is None:
        return True
    return (not name.startswith(chain_names.ENDPOINT_PREFIX) and _is_complete(name, before)
            and _without_endpoints(before) == _without_endpoints(after))


def _is_complete(name: str, rules: Sequence[str]) -> bool:
    """Return whether a chain of a service port or endpoint has all rules that kube-proxy writes there."""
    if name.startswith(chain_names.ENDPOINT_PREFIX):
        return any(target_of(rule) == "DNAT" for rule in rules)
    if not name.startswith(_POLICY_PREFIXES):
        return bool(rules)
    choices = [rule for rule in rules if _leads_to_endpoint(rule) and " --rcheck " not in f" {rule}"]
    left = len(choices)
    return bool(rules) and all(
        (f" --probability {probability(left - index)} " in rule) if index < left - 1 else "--probability" not in rule
        for index, rule in enumerate(choices))


def _without_endpoints(rules: Iterable[str]) -> list[str]:
    """Return the rules that do not depend on endpoints, without comments."""
    return [without_comment(rule) for rule in rules
            if not _leads_to_endpoint(rule) and not target_of(rule).startswith(_POLICY_PREFIXES)
            and not _no_endpoints(rule)]


def _leads_to_endpoint(rule: str) -> bool:
    return target_of(rule).startswith(chain_names.ENDPOINT_PREFIX)
