# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stops a run that would remove rules from a node only because a kind of objects was not read.

A ``Sign`` describes a rule that only such objects can have caused, as a rule in ``cali-fip-dnat`` shows a floating IP.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from ..cluster.kinds import ALLOW_EMPTY, MissingKindError, describe_missing, kinds_read
from ..netfilter.nftables.model import NftChain
from ..netfilter.nftables.own_table import rules_of
from ..reconcile.context import RunContext
from ..reconcile.definition import EarlierRuns
from . import names
from .detect.rules_on_node import iptables_chains, nftables_tables
from .module import replaces_other_dataplane
from .options import CalicoOptions
from .parameter import Sign


def has_rule(options: CalicoOptions, context: RunContext, sign: Sign) -> bool:
    """Return whether the node has such a rule, in a family and a dataplane that the run manages."""
    return any(rules_in(options, context, sign))


def rules_in(options: CalicoOptions, context: RunContext, sign: Sign) -> Iterator[str]:
    """Yield all these rules."""
    is_both = replaces_other_dataplane(options, context.node)
    [table] = context.tables
    yield from _in_own_table(context, sign.chain)
    if options.nftables or is_both:
        chain = names.nft_chain(table, sign.chain)
        yield from (rule for content in nftables_tables(context.node, context.families())
                    for rule in content.chains.get(chain, NftChain()).rules if sign.nftables in rule)
    if options.nftables:
        tables = iptables_chains(context, table) if is_both else []
    else:
        tables = [rules.dump.tables[table].chains for rules in context.rules() if table in rules.dump.tables]
    yield from (rule for chains in tables for rule in chains.get(sign.chain, ()) if sign.iptables in rule)


def _in_own_table(context: RunContext, chain: str) -> Iterator[str]:
    for family in context.families() if chain in names.IN_OWN_TABLE else ():
        yield from rules_of(context.node.own_table(family), names.IN_OWN_TABLE[chain])


def set_members(options: CalicoOptions, context: RunContext, set_id: str) -> set[str]:
    """Return the members of a set in the same families and dataplanes."""
    node, is_both = context.node, replaces_other_dataplane(options, context.node)
    set_names = [names.set_name(family, set_id) for family in context.families()]
    members: set[str] = set()
    if options.nftables or is_both:
        members.update(*(table.sets[name].elements for table in nftables_tables(node, context.families())
                         for name in set_names if name in table.sets))
    if not options.nftables or is_both:
        for ipset in node.sets(set_names, needed=not options.nftables).values():
            members.update(ipset.matching_members)
    return members


def refuse_loss(options: CalicoOptions, context: RunContext, option: str, objects: Sequence[Any],
                kinds: Sequence[str], sign: Sign, consequence: str) -> None:
    """Raise ``MissingKindError`` if none of the kinds was read, and the node has rules that come from them.

    ``option``: the option that has the objects, unless they are from the cluster file. ``sign``: such a rule.
    """
    if _would_lose(options, context, objects, kinds, sign):
        is_inline = options.has_inline_data and option in options.INPUTS
        source = f"{option}: the list" if is_inline else f"cluster: {options.cluster}"
        advice = advice_for_last_entry(options) if option in options.INPUTS else ALLOW_EMPTY
        raise MissingKindError(describe_missing(source, kinds[:1]), consequence, advice,
                               disproves_cluster=not is_inline)


def advice_for_last_entry(options: CalicoOptions) -> str:
    """Return how to remove all entries. A role uses the cluster file as soon as the variable of a list is deleted."""
    if options.has_inline_data:
        return ALLOW_EMPTY
    return f"{ALLOW_EMPTY}. If you have deleted the list with the last entry of this node, set {options.INPUTS[0]}: []"


def refuse_lost_options(options: CalicoOptions, context: RunContext, objects: Sequence[Any],
                        defaulted: Collection[str], earlier: EarlierRuns) -> None:
    """Raise ``MissingKindError`` if no FelixConfiguration was read, and the node's rules show a defaulted option."""
    if options.cluster is None or not options.exclusive:
        return
    for name, entry in options.felix_table().items():
        # An option that a task has set may be reset. But ``enabled`` is also explicit if an object has set it.
        may_be_reset = options.has_inline_data if name == "enabled" else name in earlier.explicit
        if not entry.sign or name not in defaulted or may_be_reset:
            continue
        # Inline data needs no FelixConfiguration, unless the last run has detected this option.
        if options.has_inline_data and earlier.last_settings.get(name, entry.default) == entry.default:
            continue
        if _would_lose(options, context, objects, ("FelixConfiguration",), entry.sign):
            raise _lost_option(options, name, earlier)


def _would_lose(options: CalicoOptions, context: RunContext, objects: Sequence[Any], kinds: Sequence[str],
                sign: Sign) -> bool:
    if options.state != "present" or options.allow_empty or not kinds_read(objects).isdisjoint(kinds):
        return False
    return has_rule(options, context, sign)


def _lost_option(options: CalicoOptions, name: str, earlier: EarlierRuns) -> MissingKindError:
    lack = describe_missing(f"cluster: {options.cluster}", ["FelixConfiguration"])
    consequence = f"The rules of this node need the option {name}, and this run would reset it to its default"
    if name != "enabled":
        return MissingKindError(lack, consequence, disproves_cluster=True)
    # An inline list switches floating IPs on by itself.
    lists = [option for option in options.INPUTS if option != "cluster" and earlier.params.get(option)]
    if not lists:
        return MissingKindError(lack, consequence, advice_for_last_entry(options), disproves_cluster=True)
    return MissingKindError(
        f"{lists[0]}: this list gave the node its floating IPs, and is no longer set",
        f"To remove the last one, set {lists[0]}: []", "To take them from the cluster instead, set enabled: true")


def options_set_by_task(options: CalicoOptions) -> list[str]:
    """Return the options of which a later run must know that a task has set them.

    It resets those that the node's rules show by leaving them out, and refuses a null for one of the ``LIMITS``.
    """
    return [name for name, entry in options.felix_table().items()
            if (entry.sign or name in options.LIMITS) and name not in options.unset]
