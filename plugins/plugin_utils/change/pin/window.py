# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a change window demands of one host: the plan to enforce, the guard, the probes and what to refuse."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any

from ....module_utils.harms.shown_losses import ShownLosses
from ....module_utils.messages import first_names
from ...common.report.values import first_of
from ...common.terminal import show_warning
from ...common.variables.entry_lists import EXPECT
from ...common.variables.variable_table import VARIABLES
from ..journal.written import written_so_far
from .enforce import CheckedModules, EnforcedPlan
from .plan_file import PLAN_AGAIN
from .window_settings import GUARD_TIMEOUT, HAS_GUARD, TRIES, WindowSettings

_read_plan = cache(EnforcedPlan)


class Window:
    """The window of one host."""

    def __init__(self, settings: WindowSettings) -> None:
        """Raise ``ValueError`` for invalid settings, and for those that contradict each other."""
        self.settings, value = settings, settings.value
        self.is_strict: bool = value("nodenet_strict")
        self.has_current_endpoints: bool = value("nodenet_current_endpoints")
        self.has_guard: bool = value(HAS_GUARD)
        self.guard_timeout: int = value(GUARD_TIMEOUT)
        self.is_timeout_given = GUARD_TIMEOUT in settings.given
        #: The position in ``nodenet_probes`` and the kind of each check.
        self.probes = [{"position": step["position"], "kind": step["kind"]} for step in value("nodenet_probes")]
        #: The absolute path; empty if there is no such file.
        self.probe_tasks: str = (value("nodenet_probe_tasks") or {}).get("path", "")
        self.plan_name: str = value("nodenet_plan")
        self.batches: list[int | str] = value("nodenet_serial")
        self.tries_connections: bool = value(TRIES)
        #: Whether a strict window has no other probe than these connections.
        self.relies_on_trials = self.is_strict and not (self.probes or self.probe_tasks)
        #: Whether a write must stop if its connections cannot be tried.
        self.demands_trials = self.tries_connections and (TRIES in settings.given or self.relies_on_trials)
        self.has_planned_input = bool(value("nodenet_planned_input") and self.plan_name)
        if self.has_planned_input and self.has_current_endpoints:
            raise ValueError("nodenet_planned_input: true contradicts nodenet_current_endpoints: true. Set one of them "
                             "to false")

    def guard_seconds(self, waves: int) -> int:
        """Return the time of the guard in a batch that Ansible writes in so many turns."""
        if self.is_timeout_given:
            return self.guard_timeout
        _lowest, highest = VARIABLES[GUARD_TIMEOUT].limits
        return min(self.guard_timeout * waves, highest or self.guard_timeout)

    @property
    def plan(self) -> EnforcedPlan | None:
        """The plan to enforce. Raises ``StateError``."""
        return _read_plan(self.plan_name, self.has_current_endpoints) if self.plan_name else None

    @property
    def separates_endpoints(self) -> bool:
        """Whether the modules must separate the movement of endpoints from other changes."""
        return self.has_current_endpoints and (bool(self.plan_name) or self.settings.makes_plan)

    def node_problem(self, host: str, results: Mapping[str, Mapping[str, Any]], modules: CheckedModules) -> str:
        """Return why a host must not be changed; empty if it may. ``results``: those of its modules in check mode."""
        problem = self.plan.node_problem(host, results, modules, self.settings.play.is_only_use) if self.plan else ""
        return problem and problem + self.about_play(host)

    def about_play(self, host: str) -> str:
        """Return the result of ``EnforcedPlan.about_play``."""
        return self.plan.about_play(host, self.settings.play) if self.plan else ""

    def lost_protections(self, host: str) -> str:
        """Return how the variables protect a host less than those of its plan; an empty text if they do not."""
        if not self.plan:
            return ""
        for warning in self.plan.unpinned_protections(host, self.settings.play, self.batches):
            show_warning(warning)
        weaker = first_of(dict.fromkeys(self.plan.weaker_settings(host, self.settings, self.settings.play.hosts)), ". ")
        return weaker and (f"The window has less protection than the plan has shown. {weaker}{self.about_play(host)}. "
                           f"{written_so_far()}. Use the planned values, or {PLAN_AGAIN}")

    @property
    def compares_losses(self) -> bool:
        """Whether only the losses of the plan are accepted."""
        return self.is_strict and self.plan is not None

    def shown_losses(self, host: str) -> ShownLosses | None:
        """Return the only losses that a host can accept; None if no plan limits them."""
        return self.plan.shown_losses(host)._replace(is_strict=self.is_strict) if self.plan else None

    def loss_problem(self, host: str, results: Mapping[str, Mapping[str, Any]],
                     outlook: Mapping[str, Any] | None) -> str:
        """Return the losses of a host that its plan did not show. Those of floating IPs need the verdict."""
        problem = self.plan.loss_problem(host, results, outlook) if self.plan else ""
        return f"nodenet_strict: {problem}" if problem and self.is_strict else problem

    def check_protections(self) -> None:
        """Raise ``ValueError`` if a strict window lacks something to change a node."""
        if self.is_strict and (missing := list(self._missing_protections())):
            raise ValueError(f"nodenet_strict: true needs {'; and '.join(missing)}")

    def _missing_protections(self) -> Iterator[str]:
        if not self.plan_name:
            yield "a reviewed plan: make one with --check or metal.nodenet.plan, and pass it as nodenet_plan"
        has_entries = TRIES in self.settings.given or self.settings.values.get(EXPECT)
        if not (self.probes or self.probe_tasks or (self.tries_connections and has_entries)):
            yield "a probe: set nodenet_probes or nodenet_probe_tasks, or let the write try node_expect"
        if not self.has_guard:
            yield "a guard: remove nodenet_commit_confirm: false"


def later_refusals(settings: WindowSettings) -> list[str]:
    """Return a warning if the write would refuse the settings of a plan. It may still get other variables."""
    if settings.problems:
        # Their errors can quote secrets.
        return [f"a write refuses these variables, which are invalid or undefined in this run: "
                f"{first_names(sorted(settings.problems))}"]
    values = {**settings.values, "nodenet_plan": "this plan"}
    try:
        Window(settings._replace(values=values)).check_protections()
    except ValueError as error:
        return [f"with these variables, a write refuses the plan: {error}"]
    return []
