# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stops a run that would remove rules from a node only because a kind of objects was not read."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import (
    MissingKindError,
    describe_missing,
    kinds_read,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix import names
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext

#: For options from the FelixConfiguration: a chain, and a text that its rules have only if the option is set.
_SIGNS_OF_OPTIONS = {
    "nat_outgoing_address": (names.NAT_OUTGOING, " -j SNAT "),
    "nat_port_range": (names.NAT_OUTGOING, " -p tcp "),
    "interface_filter": (names.NAT_OUTGOING, " -o "),
    "exclusions": (names.NAT_OUTGOING, names.ALL_HOSTS),
    "enabled": (names.FIP_SNAT, ""),
    "metadata_address": (names.PREROUTING, " -j DNAT "),
    "action": (names.CIDR_BLOCK, " -j REJECT"),
}


def has_rule(context: RunContext, chain: str, text: str = "") -> bool:
    """Return whether a chain has a rule that contains a text, in a family that the run manages."""
    return any(text in rule for rules in context.rules() for name in context.tables if name in rules.dump.tables
               for rule in rules.dump.tables[name].chains.get(chain, ()))


def refuse_loss(params: Mapping[str, Any], context: RunContext, option: str, objects: Sequence[Any],
                kinds: Sequence[str], sign: tuple[str, str], consequence: str) -> None:
    """Raise ``MissingKindError`` if none of the kinds was read, and the node has rules that come from them.

    ``option``: the option that has the objects, unless they are from the cluster file. ``sign``: chain and text of
    such a rule, for :func:`has_rule`.
    """
    if params["state"] != "present" or params.get("allow_empty") or not kinds_read(objects).isdisjoint(kinds):
        return
    if has_rule(context, *sign):
        source = f"cluster: {params['cluster']}" if params["cluster"] else f"{option}: the list"
        raise MissingKindError(describe_missing(source, kinds[:1]), consequence)


def refuse_lost_options(params: Mapping[str, Any], context: RunContext, objects: Sequence[Any],
                        defaulted: Iterable[str]) -> None:
    """Raise ``MissingKindError`` if no FelixConfiguration was read, and the node's rules show one of these options."""
    for option in defaulted:
        if option in _SIGNS_OF_OPTIONS:
            refuse_loss(params, context, "cluster", objects, ("FelixConfiguration",), _SIGNS_OF_OPTIONS[option],
                        f"The rules of this node need the option {option}, and this run would reset it to its default")


def options_set_by_task(params: Mapping[str, Any]) -> list[str]:
    """Return the options that a later task resets by leaving them out, although the node's rules show them."""
    return [option for option in _SIGNS_OF_OPTIONS if option != "enabled" and params.get(option) is not None]
