# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The settings of a change window: the plan to enforce, the guard, the probes and what to refuse."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ..common.report.traffic import Traffic
from ..common.settings import as_switch
from .enforce import EnforcedPlan
from .probes import probe_steps

_NO_NODE = ("nodenet_strict: this host is no Node of the cluster. If it is one, set node_name. Otherwise leave it out "
            "with nodenet_hosts or --limit")


class Window:
    """The value of ``fleet_window`` for one host. Each key is the name of a variable without ``nodenet_``."""

    def __init__(self, settings: Mapping[str, Any], check_mode: bool) -> None:
        """Raise ``ValueError`` for invalid settings, and for those that contradict each other."""
        def is_on(key: str) -> bool:
            return as_switch(f"nodenet_{key}", settings[key])

        self._settings, self._check_mode = settings, check_mode
        self.is_strict, self.has_current_endpoints = is_on("strict"), is_on("current_endpoints")
        #: Whether the node arms a guard. In check mode it only reports that it would.
        self.has_guard = is_on("commit_confirm")
        self.guard_timeout = settings["commit_confirm_timeout"]
        self.refuse: list[str] = check_type_list(settings["refuse"] or [])
        self.probes = list(probe_steps(settings["probes"] or []))
        if settings["plan"] and self.has_current_endpoints and is_on("planned_input"):
            raise ValueError("nodenet_planned_input: true contradicts nodenet_current_endpoints: true. Set one of them "
                             "to false")
        if self.is_strict and not check_mode:
            self._check_protections()

    @cached_property
    def plan(self) -> EnforcedPlan | None:
        """The plan to enforce. Raises ``StateError``."""
        name = self._settings["plan"]
        return EnforcedPlan(self._settings["plan_file"], name, self.has_current_endpoints) if name else None

    @property
    def compares_review(self) -> bool:
        """Whether the modules must separate the movement of endpoints from other changes."""
        return bool(self._settings["plan"]) and self.has_current_endpoints

    def node_problem(self, host: str, results: Mapping[str, Mapping[str, Any]]) -> str:
        """Return why a host must not be changed; empty if it may. ``results``: those of its modules in check mode."""
        if self.is_strict and any(result.get("is_node") is False for result in results.values()):
            return _NO_NODE
        return self.plan.node_problem(host, results) if self.plan else ""

    @property
    def compares_losses(self) -> bool:
        """Whether only the losses of the plan are accepted."""
        return self.is_strict and self.plan is not None

    def loss_problem(self, host: str, results: Mapping[str, Mapping[str, Any]], traffic: Traffic) -> str:
        """Return the losses of a host that a strict window refuses; empty if there are none."""
        return self.plan.loss_problem(host, results, traffic) if self.is_strict and self.plan else ""

    def _check_protections(self) -> None:
        missing = []
        if not self._settings["plan"]:
            missing.append("a reviewed plan: run the playbook plan, and pass its plan.json as nodenet_plan")
        if not self.probes and not self._settings["probe_tasks"]:
            missing.append("a probe: set nodenet_probes or nodenet_probe_tasks")
        if not self.has_guard:
            missing.append("a guard: remove nodenet_commit_confirm: false")
        if missing:
            raise ValueError(f"nodenet_strict: true needs {'; and '.join(missing)}")
