# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares all rules of Services with the last-applied configuration, to find damage that the markers do not show.

Not each difference is damage. A follower, kube-proxy or an earlier release may have written newer objects, and
a restore would bring back old endpoints. So only differences count that newer objects do not explain.
"""

from __future__ import annotations

from collections.abc import Iterator

from ...kube_proxy.nftables.names import TABLE
from ...messages import first_names
from ...netfilter.errors import NetfilterError
from ...netfilter.nftables.model import NftTable
from ...reconcile.owner import owner_of
from ...state_dir import StateDir
from ...trace.compare.frontends import node_port_addresses
from ...trace.evaluate.rule_set import RuleSet
from ..follow.followed import has_unsaved_objects
from ..last_applied import Configuration
from ..last_input import recorded_params
from ..lock import keep_only
from .reapply import Log, followed_objects, prepare_run, reapply

#: The chains that are empty with some objects or options, like all sets and maps.
_MAY_BE_EMPTY = ("KUBE-SERVICES", "KUBE-NODEPORTS", "KUBE-EXTERNAL-SERVICES", "KUBE-PROXY-FIREWALL", "KUBE-FIREWALL")
#: A node has chains of both kinds as long as any Service has an endpoint.
_CHAIN_KINDS = ("KUBE-SVC-", "KUBE-SEP-")
_ADDRESS_OPTIONS = ("nodeport_addresses", "node_addresses", "localhost_nodeports")

#: Whether a chain or set has content, by its table and name.
_Filled = dict[tuple[str, str], bool]


def compare_and_repair(state_dir: StateDir, configuration: Configuration, has_other_addresses: bool, log: Log) -> bool:
    """Restore the rules of Services if they are damaged. Return False after a failure. Needs the lock."""
    try:
        keep_only([configuration.module])
        damage = list(_find_damage(state_dir, configuration, has_other_addresses, log))
    except (NetfilterError, ValueError, KeyError) as error:
        log(f"{configuration.module}: NOT compared with its last-applied configuration: {error}")
        return False
    for text in damage:
        log(f"{configuration.module}: {text}")
    return not damage or reapply(state_dir, [configuration], log)


def _find_damage(state_dir: StateDir, configuration: Configuration, has_other_addresses: bool,
                 log: Log) -> Iterator[str]:
    context, build = prepare_run(state_dir, configuration, followed_objects(state_dir, [configuration], log))
    dataplane = build()
    if owner_of(dataplane.other_programs, context.options.takeover).is_program:
        return
    may_be_newer = has_unsaved_objects(configuration)
    follows_addresses = not may_be_newer and (has_other_addresses or _has_address_options_of(configuration))
    plan = dataplane.plan(context)
    for change in plan.rules_changes():
        family, current = change.before.family, change.before
        # The maps of a change have only the elements that it concerns, so they can seem to be empty.
        if plan.name == "nftables" and (table := context.node.table(family, TABLE)):
            current = current.with_tables({**current.tables, TABLE: table})
        if purged := _purged(current, change.after, may_be_newer):
            yield f"missing: the {family} content of {first_names(purged)}"
        elif follows_addresses and node_port_addresses(change.before) != node_port_addresses(change.after):
            yield f"the node has other {family} addresses for node ports than its rules"


def _has_address_options_of(configuration: Configuration) -> bool:
    """Return False if a task of an earlier release has selected other addresses for node ports, and not stored them."""
    recorded, stored = recorded_params(configuration.module), configuration.params or {}
    return all(recorded.get(name) in (None, stored.get(name)) for name in _ADDRESS_OPTIONS)


def _purged(current: RuleSet, desired: RuleSet, may_be_newer: bool) -> list[str]:
    """Return the names of the chains and sets that another program has emptied, or deleted as a whole kind."""
    (chains, sets), (desired_chains, desired_sets) = _contents(current), _contents(desired)
    emptied = _emptied(chains, desired_chains)
    certain = [name for name in emptied if name not in _MAY_BE_EMPTY]
    if may_be_newer:
        return certain
    # Other Services or endpoints would have other chains.
    if chains.keys() == desired_chains.keys():
        return emptied + _emptied(sets, desired_sets)
    return certain + [f"{kind}*" for kind in _CHAIN_KINDS
                      if _has_kind(desired_chains, kind) and not _has_kind(chains, kind)]


def _emptied(current: _Filled, desired: _Filled) -> list[str]:
    return [name for (table, name), is_filled in current.items() if not is_filled and desired.get((table, name))]


def _has_kind(chains: _Filled, prefix: str) -> bool:
    return any(name.startswith(prefix) for _table, name in chains)


def _contents(rules: RuleSet) -> tuple[_Filled, _Filled]:
    """Return the chains, and the sets and maps of nftables."""
    chains: _Filled = {}
    sets: _Filled = {}
    for table_name, table in rules.tables.items():
        if isinstance(table, NftTable):
            chains.update({(table_name, name): bool(chain.rules) for name, chain in table.chains.items()})
            sets.update({(table_name, name): bool(content.elements) for name, content in table.sets.items()})
        else:
            chains.update({(table_name, name): bool(texts) for name, texts in table.chains.items()})
    return chains, sets
