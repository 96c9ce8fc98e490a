# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Combines the plans of several modules to one change of the node's rules. Nothing is written."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from copy import copy
from typing import Any

from ..node_state.state import NodeState
from ..trace.compare.traffic import RulesChange, TrafficEffects
from ..trace.model.limits import MOST_DESTINATIONS
from .assumed_state import PlannedState
from .dataplane import DataplanePlan
from .node_rules import nftables_tables, read_node_rules
from .traffic import traffic_on


class JointChange:
    """The rules before the first plan and after the last one. Methods raise ``NetfilterError``."""

    def __init__(self, node: NodeState, tables: Sequence[str]) -> None:
        """``node``: the state before the first plan. ``tables``: the tables of nftables that the modules can change."""
        self.node = node
        self.changes: list[RulesChange] = []
        self._plans: list[DataplanePlan] = []
        for family in node.families():
            rules = read_node_rules(node, family)
            rules = rules.with_tables({**rules.tables, **nftables_tables(node, family, tables)})
            self.changes.append(RulesChange(rules, rules))

    def follow(self, plan: DataplanePlan) -> None:
        """Add a plan that was made for the result of the earlier ones."""
        self._plans.append(plan)
        self.changes = [_followed_by(change, plan) for change in self.changes]

    def traffic(self, limit: int = MOST_DESTINATIONS) -> TrafficEffects:
        """Return what all plans together change for connections. ``limit``: see ``traffic_of``."""
        return traffic_on(self.node, self.changes, self.service_of, limit)

    def service_of(self, rule: str) -> str:
        """Return the service that a rule names; empty if it names none."""
        return next(filter(None, (plan.service_of(rule) for plan in self._plans)), "")


class WholeRun(JointChange):
    """The plans of several modules for this node."""

    def __init__(self, tables: Sequence[str], node: PlannedState) -> None:
        #: The state on which the next module must plan.
        self.node: PlannedState
        self._first = node
        #: The module that has planned first, with its parameters and plans.
        self._first_plans: tuple[str, Mapping[str, Any], Sequence[DataplanePlan]] | None = None
        super().__init__(node, tables)

    def without_plans(self) -> WholeRun:
        """Return a run for other plans that starts from the same rules, addresses and objects."""
        run = copy(self)
        run.node = run._first = self._first.with_own_facts()
        run.changes, run._plans = [RulesChange(change.before, change.before) for change in self.changes], []
        return run

    def note_plans(self, module: str, params: Mapping[str, Any], plans: Sequence[DataplanePlan]) -> None:
        """Keep the plans of a module for :meth:`known_plans`, before they are added."""
        if not self._plans:
            self._first_plans = module, params, plans

    def known_plans(self, module: str, params: Mapping[str, Any]) -> Sequence[DataplanePlan] | None:
        """Return the plans that these parameters have had for the same rules; None if they are unknown."""
        if self._plans or not self._first_plans or self._first_plans[:2] != (module, params):
            return None
        return self._first_plans[2]

    def add(self, plan: DataplanePlan) -> None:
        """Add a plan that was made for ``node``."""
        self.follow(plan)
        self.node = self.node.after([plan])


def _followed_by(change: RulesChange, plan: DataplanePlan) -> RulesChange:
    """Return a change that also carries out a plan. Addresses keep their first names: only one module knows pools."""
    step = plan.rules_around(change)
    earlier = {(name.addresses, name.kind): name for name in change.addresses.names}
    names = [name._replace(text=earlier.pop((name.addresses, name.kind), name).text) for name in step.addresses.names]
    unnamed = [name for name in earlier.values() if name.is_service_range]
    return step._replace(before=change.before, addresses=step.addresses._replace(names=[*unnamed, *names]))
