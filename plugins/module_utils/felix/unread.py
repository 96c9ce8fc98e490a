# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stops a run that would remove rules from a node only because a kind of objects was not read."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import (
    MissingKindError,
    describe_missing,
    kinds_read,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import CalicoOptions
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext


def has_rule(context: RunContext, chain: str, text: str = "") -> bool:
    """Return whether a chain has a rule that contains a text, in a family that the run manages."""
    return any(text in rule for rules in context.rules() for name in context.tables if name in rules.dump.tables
               for rule in rules.dump.tables[name].chains.get(chain, ()))


def refuse_loss(options: CalicoOptions, context: RunContext, option: str, objects: Sequence[Any],
                kinds: Sequence[str], sign: tuple[str, str], consequence: str) -> None:
    """Raise ``MissingKindError`` if none of the kinds was read, and the node has rules that come from them.

    ``option``: the option that has the objects, unless they are from the cluster file. ``sign``: chain and text of
    such a rule, for :func:`has_rule`.
    """
    if options.state != "present" or options.allow_empty or not kinds_read(objects).isdisjoint(kinds):
        return
    if has_rule(context, *sign):
        source = f"cluster: {options.cluster}" if options.cluster else f"{option}: the list"
        raise MissingKindError(describe_missing(source, kinds[:1]), consequence)


def refuse_lost_options(options: CalicoOptions, context: RunContext, objects: Sequence[Any],
                        defaulted: Collection[str]) -> None:
    """Raise ``MissingKindError`` if no FelixConfiguration was read, and the node's rules show one of these options."""
    for name, entry in options.felix_table().items():
        if entry.sign and name in defaulted:
            refuse_loss(options, context, "cluster", objects, ("FelixConfiguration",), entry.sign,
                        f"The rules of this node need the option {name}, and this run would reset it to its default")


def options_set_by_task(options: CalicoOptions) -> list[str]:
    """Return the options that a later task resets by leaving them out, although the node's rules show them."""
    return [name for name, entry in options.felix_table().items()
            if entry.sign and name != "enabled" and name not in options.unset]
