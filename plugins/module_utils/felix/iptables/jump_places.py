# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the jumps of a plan whose place needs a trace. On most nodes, there is none, and the tracer is not loaded."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache
from typing import TYPE_CHECKING

from ...netfilter.kernel.programs import OtherProgram
from ...netfilter.model import APPEND, HEAD, DesiredState, SharedChain
from ...netfilter.plan.tables import EMPTY_TABLE
from ...netfilter.rules.text import target_of
from ...node_state.state import NodeState
from ...reconcile.iptables.change import PlannedChange
from ...trace.evaluate.rule_set import RuleSet
from .. import names
from ..options import OVERRULE, CalicoOptions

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
        choice = _choice(parent, shared, options)
        if choice is None or (other_programs() and not options.takeover):
            return shared
        # A rule of another kind, such as one that Felix has left, has an effect that no trace covers.
        if any(target_of(rule) not in _CHAINS_OF_ENTRIES for rule in change.tables_after[table].chains[shared.name]):
            return shared
        return shared._replace(jumps=(places_in(table).place(shared, *choice),))

    tables = {name: table._replace(shared_chains=tuple(placed(name, shared) for shared in table.shared_chains))
              for name, table in desired.tables.items()}
    return desired if tables == desired.tables else desired._replace(tables=tables)


def _choice(parent: Sequence[str], shared: SharedChain,
            options: CalicoOptions) -> tuple[list[str], int | None, int] | None:
    """Return the arguments of ``JumpPlaces.place``; None if Felix's place is the only candidate."""
    foreign = [rule for rule in parent if target_of(rule) != shared.name]
    current = next((index for index, rule in enumerate(parent) if target_of(rule) == shared.name), None)
    default = lowest = 0
    if shared.jumps[0].position != HEAD:
        default, lowest = len(foreign), _first_allowed_place(foreign)
    if current is not None and current < lowest:
        current = None
    if not options.inserts:
        lowest = default
    return None if lowest == default and current in (None, default) else (foreign, current, lowest)


def _first_allowed_place(foreign: Sequence[str]) -> int:
    return max((index for index, rule in enumerate(foreign, 1) if target_of(rule) in _MASQUERADING_BY_MARK), default=0)
