# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the jumps of a plan whose place needs a trace. On most nodes, there is none, and the tracer is not loaded."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING

from ...netfilter.kernel.programs import OtherProgram
from ...netfilter.model import APPEND, HEAD, DesiredState, SharedChain
from ...netfilter.plan.tables import EMPTY_TABLE
from ...netfilter.rules.text import target_of
from ...node_state.state import NodeState
from ...reconcile.iptables.change import PlannedChange
from ...reconcile.iptables.markers import CONFIRMED_PLACES, place_key
from ...trace.evaluate.rule_set import RuleSet
from .. import names
from ..effects.records import MISPLACED
from ..options import OVERRULE, CalicoOptions
from .confirmed_jumps import confirmed_jump, confirmed_rules_from, index_of

if TYPE_CHECKING:
    from ..effects.places import JumpPlaces

#: kube-proxy and the programs for host ports masquerade the packets that they have marked, and clear that mark.
_MASQUERADING_BY_MARK = ("KUBE-POSTROUTING", "CNI-HOSTPORT-MASQ", "CNI-HOSTPORT-SNAT", "CRIO-HOSTPORTS-MASQ")
_CHAINS_OF_ENTRIES = (names.FIP_DNAT, names.FIP_SNAT, names.NAT_OUTGOING, names.CIDR_BLOCK)


def with_placed_jumps(options: CalicoOptions, node: NodeState, other_programs: Callable[[], Sequence[OtherProgram]],
                      warnings: list[str], change: PlannedChange, rules_after: Callable[[], RuleSet]) -> DesiredState:
    """Return the desired state with its jumps placed by their effect; the same object if Felix's places hold.

    ``change``: the plan for Felix's places. ``rules_after``: returns all rules of the family after that plan.
    """
    desired = change.state.desired

    @cache
    def places_in(table: str) -> JumpPlaces:
        from ..effects.places import JumpPlaces
        return JumpPlaces(node, rules_after, table, change.state.current.tool.backend,
                          options.insert_mode == OVERRULE, warnings)

    def placed(table: str, shared: SharedChain) -> SharedChain:
        jump = shared.jumps[0]
        if not shared.rules or jump.position == APPEND or options.bpf:
            return shared
        parent = change.state.current.dump.tables.get(table, EMPTY_TABLE).chains.get(jump.parent, [])
        foreign, current, lowest = _choice(parent, shared, options)
        confirmed = node.facts.get(CONFIRMED_PLACES, {}).get(place_key(desired.family, table, jump.parent), ())
        default = index_of(jump, foreign)
        is_fixed = lowest == default and current in (None, default)
        if is_fixed and not confirmed_rules_from(lowest, foreign, confirmed):
            return shared
        if other_programs() and not options.takeover:
            return shared
        # A rule of another kind, such as one that Felix has left, has an effect that no trace covers.
        if any(target_of(rule) not in _CHAINS_OF_ENTRIES for rule in change.tables_after[table].chains[shared.name]):
            return shared
        chosen = confirmed_jump(jump, partial(places_in(table).place, shared), confirmed, foreign, current, lowest)
        if current is not None and confirmed_rules_from(current, foreign[:index_of(chosen, foreign)], confirmed):
            node.facts.setdefault(MISPLACED, []).append(
                f"{desired.family}: no run has confirmed that {shared.name} overrules a rule in chain {jump.parent}")
        return shared._replace(jumps=(chosen,))

    tables = {name: table._replace(shared_chains=tuple(placed(name, shared) for shared in table.shared_chains))
              for name, table in desired.tables.items()}
    return desired if tables == desired.tables else desired._replace(tables=tables)


def _choice(parent: Sequence[str], shared: SharedChain, options: CalicoOptions) -> tuple[list[str], int | None, int]:
    """Return the arguments of ``JumpPlaces.place``."""
    foreign = [rule for rule in parent if target_of(rule) != shared.name]
    current = next((index for index, rule in enumerate(parent) if target_of(rule) == shared.name), None)
    default = lowest = 0
    if shared.jumps[0].position != HEAD:
        default, lowest = len(foreign), _first_allowed_place(foreign)
    if current is not None and current < lowest:
        current = None
    if not options.inserts:
        lowest = default
    return foreign, current, lowest


def _first_allowed_place(foreign: Sequence[str]) -> int:
    return max((index for index, rule in enumerate(foreign, 1) if target_of(rule) in _MASQUERADING_BY_MARK), default=0)
