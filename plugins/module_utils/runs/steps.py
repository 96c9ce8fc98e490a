# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the steps of a role on a node.

A look writes nothing, and returns the result of each step. In a real run, each module runs up to the point where it
would write. If it never gets there, it has its final result. Otherwise it is checked, and so are the steps after it.
A write runs the steps in their order, up to the first that fails.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from typing import Any

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..agent.last_applied import MODULE_ORDER
from ..harms.used_names import store_used_names
from ..reconcile.context import WriteNeeded
from ..state_dir import StateDir
from ..system.end_state import END_STATE
from ..system.localnet import PlannedRun, planned_rules
from .missing_input import has_no_input, result_without_input
from .module_exit import WARNINGS, outcome_of
from .module_run import ORIGINS, OpenResult, module_result
from .noted_runs import note_run
from .pod_service_step import POD_SERVICE, pod_service_result
from .rule_modules import definition_of, mode_after
from .stored_steps import Step, has_new_cluster

StepResult = dict[str, Any]
#: Takes a module that changes no rules, and ``with_diff``. Returns the options of that module, its function, and the
#: arguments between options and ``warn``.
CommandOf = Callable[[str, bool], tuple[Any, Any, tuple[bool, ...]]]
FAILED = {"failed": True}


class StepsRun:
    """One execution."""

    def __init__(self, steps: Sequence[Step], is_check: bool, with_diff: bool, command_of: CommandOf) -> None:
        self.steps, self._is_check, self._with_diff, self._command_of = steps, is_check, with_diff, command_of
        self.is_real_run = not is_check
        self.results: dict[str, StepResult] = {}
        #: The modules whose results are those of check mode.
        self.checked: list[str] = []
        #: The mode that kube-proxy's module has detected. It replaces the controller's guess in the later steps.
        self.proxy_mode = ""
        #: The results of checked modules, which still lack their effects on traffic.
        self.open_results: dict[str, OpenResult] = {}
        #: Where the options of kube-proxy's module have come from.
        self._origins: Mapping[str, Any] | None = None
        #: The state directory and the run of the guard that this execution has armed.
        self._guard: tuple[StateDir, str] | None = None

    def look(self) -> None:
        """Give each step its result, and write nothing."""
        for step in self.steps:
            if self._add(step, may_write=False) or self._is_check or step["module"] not in MODULE_ORDER:
                continue
            self._is_check = True
            self._add(step, may_write=False)

    def write(self, own_trials: Mapping[str, Any] | None, note: Mapping[str, Any] | None) -> None:
        """Run the steps up to the first that fails.

        ``own_trials``: the ``OwnTrials`` for the guard that a step arms. ``note``: see ``note_run``.
        """
        with ExitStack() as cleanup:
            for step in self.steps:
                if not self._add(step, may_write=True):
                    return
                if note and step["module"] == "commit_guard":
                    note_run(StateDir(step["options"]["state_dir"]), step["options"]["run_id"], note)
                if own_trials and self._guard and step["module"] == "commit_guard":
                    from ..agent.commit_confirm.own_trials import OwnTrials, writing
                    cleanup.enter_context(writing(self._guard[0], OwnTrials.of_data(own_trials),
                                                  self.results[step["name"]][WARNINGS].append))

    def has_failed(self, name: str) -> bool:
        """Return whether a step has failed, or has not run."""
        return bool(self.results.get(name, FAILED).get("failed"))

    def store_used_names(self, request: Mapping[str, Any] | None) -> None:
        """Store the names, unless the write has not begun."""
        if request and self.results:
            self.warn(store_used_names(**request))

    def warn(self, warnings: Sequence[str]) -> None:
        """Add warnings about the whole execution to the result of its first step."""
        if warnings:
            next(iter(self.results.values())).setdefault(WARNINGS, []).extend(warnings)

    def _add(self, step: Step, may_write: bool) -> bool:
        """Run a step. Return whether the node is in the state that later steps will find."""
        result = self._result(step, may_write)
        if result is None:
            return False
        has_failed = bool(result.get("failed"))
        self.results[step["name"]] = result
        if self._is_check and step["module"] in MODULE_ORDER:
            self.checked.append(step["name"])
        if step["module"] == "kube_nat_chains" and not has_failed:
            self.proxy_mode = mode_after(result, step["options"].get("state"), step["options"].get("mode"))
        return not has_failed

    def options_of(self, step: Step) -> dict[str, Any]:
        """Return the options of a step, with the mode of kube-proxy if it has been detected."""
        options = dict(step["options"])
        if self.proxy_mode and "kube_proxy_mode" in options:
            options["kube_proxy_mode"] = self.proxy_mode
        return options

    def _result(self, step: Step, may_write: bool) -> StepResult | None:
        """Return None if the step would write but must not."""
        options = self.options_of(step)
        if step["module"] == POD_SERVICE:
            return pod_service_result(options["state_dir"], self.steps, self.results, self._is_check or not may_write,
                                      self._with_diff)
        if step["module"] not in MODULE_ORDER:
            return self._command_result(step["module"], options, self._is_check or not may_write)
        definition = definition_of(step["module"])
        lacks_input = has_no_input(definition, options)
        arguments = ({"argument_spec": definition.options.argument_spec()} if lacks_input
                     else definition.options.module_arguments())
        checked = ArgumentSpecValidator(**arguments).validate(options)
        if checked.error_messages:
            return _invalid(checked.error_messages)
        params = dict(checked.validated_parameters)
        if lacks_input:
            return result_without_input(definition, params)
        if definition.has_services and not (self._is_check or may_write) and has_new_cluster(definition.name, params):
            return None
        try:
            result = module_result(definition, params, self._is_check, may_write, self.open_results)
        except WriteNeeded:
            return None
        self._origins = result.pop(ORIGINS, self._origins)
        return result

    def _command_result(self, module: str, options: Mapping[str, Any], is_check: bool) -> StepResult:
        """Return the result of a module that changes no rules."""
        warnings: list[str] = []
        table, run, arguments = self._command_of(module, self._with_diff)
        validated = ArgumentSpecValidator(table.argument_spec()).validate(options)
        if validated.error_messages:
            return _invalid(validated.error_messages)
        params = dict(validated.validated_parameters)
        checked = table.from_params(params, is_check)
        if module == "prepare_node":
            run = partial(self._prepare, run)
        result, has_failed = outcome_of(lambda: run(checked, *arguments, warnings.append), params)
        if module == "commit_guard" and params["state"] == "armed" and not is_check:
            self._guard = checked.directory, checked.run
        return {**result, WARNINGS: warnings, **({"failed": True} if has_failed else {})}

    def _prepare(self, run: Callable[..., StepResult], options: Any, *arguments: Any) -> StepResult:
        """Run ``prepare_node``. Under a guard, it saves each old value first."""
        from ..agent.commit_confirm import old_settings
        from ..system.prepare_options import MISSING
        if self._guard and not options.check_mode:
            with old_settings.saving(*self._guard) as save:
                return run(options, *arguments, save)
        result = run(options, *arguments, planned=self._planned_run() if options.check_mode else None)
        if MISSING in result:
            rest = run(replace(options, install=False), *arguments)
            return {**rest, MISSING: result[MISSING], END_STATE: result[END_STATE] + rest[END_STATE]}
        return result

    def _planned_run(self) -> PlannedRun:
        """Return what a check of kube-proxy's module has planned."""
        checked = self.open_results.get("kube_nat_chains")
        return PlannedRun(planned_rules(checked.result.plans) if checked else None, self._origins)


def _invalid(errors: Sequence[str]) -> StepResult:
    return {**FAILED, "msg": "; ".join(errors)}
