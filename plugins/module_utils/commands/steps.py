# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The command ``steps``: runs all steps of a role in one execution, because to start one costs more than its work.

A look writes nothing, and returns the result of each step. In a real run, each module runs up to the point where it
would write. If it never gets there, it has its final result. Otherwise it is checked, and so are the steps after it.
A write runs the steps in their order, up to the first that fails.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, nullcontext, suppress
from dataclasses import replace
from functools import partial
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..agent.commit_confirm.guard import guard_of_other_run
from ..agent.earlier_runs import last_configuration
from ..agent.last_applied import MODULE_ORDER, has_configuration
from ..agent.pod_service import follow_pods_if_needed
from ..code_archive import MAY_STAY
from ..finding import text_of
from ..harms.used_names import read_used_names, store_used_names
from ..messages import printable
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel import shared_reads
from ..netfilter.nftables.own_table import INGRESS_MODULE, PREFIXES
from ..reconcile.context import WriteNeeded
from ..reconcile.node_harm import HARMS
from ..reconcile.owner import SERVICE_MODULE, is_followed_node
from ..reconcile.result import STORED_PARTS, edits_in, traffic_of_module
from ..reconcile.writer_change import KEPT_BY_PROXY
from ..review.judged_plans import differing_steps
from ..review.service_writer import is_kept_by_proxy, note_writer_change
from ..runs.missing_input import check_unmanaged, has_no_input, result_without_input
from ..runs.module_exit import WARNINGS, exit_with, outcome_of
from ..runs.module_run import ORIGINS, OpenResult, module_result, validated_run
from ..runs.noted_runs import note_run, read_noted_runs
from ..runs.pod_service_step import POD_SERVICE, pod_service_result
from ..runs.rule_modules import definition_of, mode_after
from ..runs.stored_parts import stored_parts
from ..runtime_files import machine_identity
from ..state_dir import DEFAULT_PATH, StateDir
from ..system.end_state import END_STATE
from ..system.localnet import PlannedRun, planned_rules
from ..system.localnet_options import AFTER_RULES, ALONE, BEFORE_RULES

_Step = Mapping[str, Any]
_Result = dict[str, Any]
_FAILED = {"failed": True}
#: The values of ``state`` with which a module writes.
_WRITING = (None, "present", "absent")


def main() -> None:
    """Run the command. Each step has ``name``, ``module`` and ``options``."""
    module = AnsibleModule({"steps": {"type": "list", "elements": "dict"}, "writes": {"type": "bool"},
                            "outlook": {"type": "dict"}, "plans": {"type": "dict"},
                            "effects": {"type": "dict"}, "own_trials": {"type": "dict"}, "note": {"type": "dict"},
                            "noted_runs": {"type": "dict"}, "selection": {"type": "dict"},
                            "exported_pods": {"type": "raw"}, "plain_names": {"type": "dict"},
                            "used_names": {"type": "dict"}, MAY_STAY: {"type": "bool"}}, supports_check_mode=True)
    # A run creates many small objects and no reference cycles, so garbage collection only costs time.
    gc.disable()
    with nullcontext() if module.params["writes"] else shared_reads.only_looking():
        answer = _answer(module)
    has_changes = answer.get("checked") or any(result.get("changed")
                                               for result in answer.get("step_results", {}).values())
    if module.params[MAY_STAY] and has_changes and not module.check_mode:
        from .resident import stay

        answer.update(stay())
    exit_with(module, lambda: {"changed": False, **answer})


@shared_reads.enabled()
def _answer(module: AnsibleModule) -> _Result:
    steps, request, selection = module.params["steps"], module.params["outlook"], module.params["selection"]
    run = _StepsRun(steps, module.check_mode, module._diff)
    if selection and (answer := _other_selection(steps, selection)):
        return answer
    unmanaged = _unmanaged_warnings(module, steps, selection)
    remembering = _update_stored(steps)
    if module.params["writes"]:
        run.write(steps, module.params["plans"] or {}, module.params["own_trials"], module.params["note"])
        run.store_used_names(module.params["used_names"])
    else:
        run.look(steps)
        run.find_cut_bridges(steps)
    if not (module.check_mode or run.checked):
        _follow_pods(steps, run.results)
    _note_pods(module.params["exported_pods"])
    run.warn(unmanaged)
    # Unless a plan is pinned, a real run needs no verdict about a node without changes.
    needs_outlook = request and (module.check_mode or run.checked or request["is_pinned"])
    outlook = run.compare_traffic(steps, request if needs_outlook else None)
    effects = module.params["effects"]
    effect_warnings = run.effect_warnings(steps, effects["sysctls"]) if effects and not outlook else []
    return {"step_results": run.results, "checked": run.checked, "kube_proxy_mode": run.proxy_mode,
            "remembering": remembering, "differing": run.differing, "outlook": outlook,
            "other_guard": _other_guard(steps), "effect_warnings": effect_warnings, "machine": machine_identity(),
            "noted_runs": read_noted_runs(module.params["noted_runs"]),
            "used_names": read_used_names(module.params["plain_names"]),
            "built_in": run.built_in_trials(steps, request["built_in"]) if request and request.get("built_in") else ""}


def _note_pods(rows: Sequence[Sequence[Any]] | None) -> None:
    if rows:
        from ..agent.exported_pods import note_exported_pods

        note_exported_pods(rows)


def _update_stored(steps: Sequence[_Step]) -> list[str]:
    """Switch ``remember`` on for each module that has a last-applied configuration, and return these modules.

    Otherwise healing would bring the older input back.
    """
    remembering = []
    for step in steps:
        options = step["options"]
        if step["module"] not in MODULE_ORDER or options.get("saves") or options.get("state") not in _WRITING:
            continue
        # The module reports an invalid directory.
        with suppress(NetfilterError):
            if has_configuration(StateDir(options.get("state_dir") or DEFAULT_PATH), step["module"]):
                options["remember"] = True
                remembering.append(step["name"])
    return remembering


def _other_selection(steps: Sequence[_Step], selection: Mapping[str, Any]) -> _Result:
    """Return why the controller must choose the steps again; nothing if it need not."""
    # The steps report an invalid directory, and files of a newer release.
    with suppress(NetfilterError):
        state_dir = StateDir(selection["state_dir"])
        if selection["asks_for_proxy"] and is_kept_by_proxy(steps, state_dir):
            return {KEPT_BY_PROXY: True}
        if selection["asks_for_stored"] and (stored := stored_parts(state_dir)):
            return {STORED_PARTS: stored}
    return {}


def _unmanaged_warnings(module: AnsibleModule, steps: Sequence[_Step],
                        selection: Mapping[str, Any] | None) -> list[str]:
    """Return the result of ``check_unmanaged``, or end the execution with its error."""
    if not (selection and selection["without_input"]):
        return []
    states = {step["options"].get("state") for step in steps if step["module"] in MODULE_ORDER}
    check = partial(check_unmanaged, selection["without_input"], selection["state_dir"], states == {"absent"})
    result, has_failed = outcome_of(lambda: {WARNINGS: check()}, {})
    if has_failed:
        module.fail_json(**result)
    return list(result[WARNINGS])


def _follow_pods(steps: Sequence[_Step], results: Mapping[str, _Result]) -> None:
    """Start the service for the entries that a real run has written, or has found in place."""
    # That step has started the service, or leaves this to the write.
    if results.get(POD_SERVICE, {}).get("changed"):
        return
    for step in (step for step in steps if step["module"] in PREFIXES and not step["options"].get("saves")):
        if not results.get(step["name"], _FAILED).get("failed"):
            follow_pods_if_needed(step["options"].get("state_dir") or DEFAULT_PATH,
                                  results[step["name"]].setdefault(WARNINGS, []).append)
            return


def _other_guard(steps: Sequence[_Step]) -> _Result:
    """Return the result of ``guard_of_other_run`` for the first module that has one."""
    places = {(step["options"].get("state_dir"), step["options"].get("guard")): None for step in steps
              if step["module"] in MODULE_ORDER and not step["options"].get("saves")}
    return next(filter(None, (guard_of_other_run(*place) for place in places)), {})


class _StepsRun:
    """One execution."""

    def __init__(self, steps: Sequence[_Step], is_check: bool, with_diff: bool) -> None:
        self._steps, self._is_check, self._with_diff = steps, is_check, with_diff
        self._is_real_run = not is_check
        self.results: dict[str, _Result] = {}
        #: The modules whose results are those of check mode.
        self.checked: list[str] = []
        #: The mode that kube-proxy's module has detected. It replaces the controller's guess in the later steps.
        self.proxy_mode = ""
        #: The modules that have kept a write from beginning, because they have another plan than the judged one.
        self.differing: list[str] = []
        self._open_results: dict[str, OpenResult] = {}
        #: Where the options of kube-proxy's module have come from.
        self._origins: Mapping[str, Any] | None = None
        #: The state directory and the run of the guard that this execution has armed.
        self._guard: tuple[StateDir, str] | None = None

    def look(self, steps: Sequence[_Step]) -> None:
        """Give each step its result, and write nothing."""
        for step in steps:
            if self._add(step, may_write=False) or self._is_check or step["module"] not in MODULE_ORDER:
                continue
            self._is_check = True
            self._add(step, may_write=False)

    def write(self, steps: Sequence[_Step], plans: Mapping[str, str], own_trials: Mapping[str, Any] | None,
              note: Mapping[str, Any] | None) -> None:
        """Run the steps up to the first that fails.

        ``plans``: the ``plan_sha256`` that some modules must still have, unless they have nothing to change. Otherwise
        no step runs. ``own_trials``: the ``OwnTrials`` for the guard that a step arms. ``note``: see ``note_run``.
        """
        self.differing = differing_steps([step for step in steps if step["name"] in plans], plans)
        if self.differing:
            return
        with ExitStack() as cleanup:
            for step in steps:
                if not self._add(step, may_write=True):
                    return
                if note and step["module"] == "commit_guard":
                    note_run(StateDir(step["options"]["state_dir"]), step["options"]["run_id"], note)
                if own_trials and self._guard and step["module"] == "commit_guard":
                    from ..agent.commit_confirm.own_trials import OwnTrials, writing
                    cleanup.enter_context(writing(self._guard[0], OwnTrials.of_data(own_trials),
                                                  self.results[step["name"]][WARNINGS].append))

    def compare_traffic(self, steps: Sequence[_Step], request: Mapping[str, Any] | None) -> _Result | None:
        """Give each checked module its effects. Return the outlook, if that saves comparisons or an execution.

        ``request``: its arguments; None if some modules are missing. If several modules change, their traffic is
        compared only together, and each gets the changes that it causes.
        """
        edits, outlook = edits_in(self.results), None
        has_failed = any(step["module"] in MODULE_ORDER and self.results.get(step["name"], _FAILED).get("failed")
                         for step in steps)
        modules = [step for step in steps if step["module"] in MODULE_ORDER]
        if not request or has_failed:
            self._complete(None)
            return None
        # A real run gets here only if a verdict follows, which needs the entries and routes of each node.
        is_needed_without_edits = request["expectations"] or self._is_real_run or request["effects"]
        if len(edits) > 1 or (is_needed_without_edits and not edits):
            outlook = self._outlook(modules, request)
        self._complete(outlook)
        note_writer_change(steps, self.results, self._open_results)
        if len(edits) == 1:
            return self._outlook_of_one(next(iter(edits)), modules, request)
        return outlook

    def effect_warnings(self, steps: Sequence[_Step], sysctls: Sequence[str]) -> list[str]:
        """Return the warnings about entries without effect; none unless all modules have run for real."""
        modules = [step["name"] for step in steps if step["module"] in MODULE_ORDER]
        if self.checked or any(self.results.get(name, _FAILED).get("failed") for name in modules):
            return []
        from ..felix.effects.warnings import effect_warnings
        from ..review.outlook import present_effects

        try:
            return [printable(text_of(warning)) for warning in effect_warnings(present_effects(sysctls).entries)]
        except Exception as error:
            # The result of a write must reach the controller.
            return [printable(f"whether the pools, floating IPs and blocked ranges are in effect is unknown: {error}")]

    def built_in_trials(self, steps: Sequence[_Step], request: Mapping[str, Any]) -> str:
        """Return the result of ``find_built_in`` for a node with changes. Without Services, they must end."""
        runs = {step["module"]: self._options(step) for step in steps if step["module"] in MODULE_ORDER}
        edits = edits_in(self.results)
        prepares = any(self.results.get(stage, {}).get("changed") for stage in (BEFORE_RULES, AFTER_RULES))
        if not (edits or prepares) or any(self.results.get(name, _FAILED).get("failed") for name in runs):
            return ""
        removing = {name for name in edits if runs[name].get("state") == "absent"}
        if SERVICE_MODULE in removing or all(options.get("state") == "absent" for options in runs.values()):
            return ""
        from .trials import find_built_in
        try:
            return find_built_in(runs, request)
        except NetfilterError as error:
            self.warn([printable(f"the connections of pods to the API server and to DNS are not tried: {error}")])
            return ""

    def store_used_names(self, request: Mapping[str, Any] | None) -> None:
        """Store the names, unless the write has not begun."""
        if request and self.results:
            self.warn(store_used_names(**request))

    def warn(self, warnings: Sequence[str]) -> None:
        """Add warnings about the whole execution to the result of its first step."""
        if warnings:
            next(iter(self.results.values())).setdefault(WARNINGS, []).extend(warnings)

    def find_cut_bridges(self, steps: Sequence[_Step]) -> None:
        """Add what the sysctls of the run do to bridges to the result of the step that sets them."""
        for step in steps:
            if step["name"] not in (ALONE, BEFORE_RULES) or self.results.get(step["name"], _FAILED).get("failed"):
                continue
            from .prepare_node import switched_bridge_values
            if values := switched_bridge_values(step["options"]["br_netfilter"], step["options"]["bridge_nf_call"]):
                # On most nodes, the sysctls are on.
                from ..harms.cut_bridges import cut_bridges
                from ..node_state.from_kernel import KernelState
                self.results[step["name"]].setdefault(HARMS, []).extend(
                    map(list, cut_bridges(KernelState(read_only=True), values)))

    def _complete(self, outlook: _Result | None) -> None:
        edits = edits_in(self.results)
        for module, result in self._open_results.items():
            traffic = traffic_of_module(outlook, module) if outlook and module in edits else None
            completed, is_error = outcome_of(partial(result.complete, module, traffic,
                                                     self._open_results.get(INGRESS_MODULE)), {})
            self.results[module] = {**completed, **_FAILED} if is_error else completed

    def _outlook_of_one(self, name: str, modules: Sequence[_Step], request: Mapping[str, Any]) -> _Result | None:
        """Return the outlook for the only module that changes. Its own comparison is enough if it is complete."""
        traffic = self.results[name].get("traffic")
        if not traffic:
            return None
        compares_all = request["compares_all"] and not traffic["complete"]
        return self._outlook(modules, {**request, "compares_all": compares_all})

    def _outlook(self, modules: Sequence[_Step], request: Mapping[str, Any]) -> _Result | None:
        from ..review.outlook import outlook

        edits = edits_in(self.results)
        runs = [validated_run(step["module"], self._options(step)) for step in modules if edits]
        checked = self._open_results.get(next(iter(edits))) if len(edits) == 1 else None
        result, has_failed = outcome_of(partial(outlook, runs, bool(runs) and request["compares_all"],
                                                request["expectations"], edits,
                                                request.get("effects"), checked.compared if checked else None), {})
        return None if has_failed else result

    def _add(self, step: _Step, may_write: bool) -> bool:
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

    def _options(self, step: _Step) -> dict[str, Any]:
        """Return the options of a step, with the mode of kube-proxy if it has been detected."""
        options = dict(step["options"])
        if self.proxy_mode and "kube_proxy_mode" in options:
            options["kube_proxy_mode"] = self.proxy_mode
        return options

    def _result(self, step: _Step, may_write: bool) -> _Result | None:
        """Return None if the step would write but must not."""
        options = self._options(step)
        if step["module"] == POD_SERVICE:
            return pod_service_result(options["state_dir"], self._steps, self.results, self._is_check or not may_write,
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
        if definition.has_services and not (self._is_check or may_write) and _has_new_cluster(definition.name, params):
            return None
        try:
            result = module_result(definition, params, self._is_check, may_write, self._open_results)
        except WriteNeeded:
            return None
        self._origins = result.pop(ORIGINS, self._origins)
        return result

    def _command_result(self, module: str, options: Mapping[str, Any], is_check: bool) -> _Result:
        """Return the result of a module that changes no rules."""
        warnings: list[str] = []
        table, run, arguments = _command(module, self._with_diff)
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

    def _prepare(self, run: Callable[..., _Result], options: Any, *arguments: Any) -> _Result:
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
        checked = self._open_results.get("kube_nat_chains")
        return PlannedRun(planned_rules(checked.result.plans) if checked else None, self._origins)


def _command(module: str, with_diff: bool) -> tuple[Any, Any, tuple[bool, ...]]:
    """Return the options of a module, its function, and the arguments between options and ``warn``."""
    if module == "prepare_node":
        from ..system import prepare_options
        from . import prepare_node
        return prepare_options.PrepareOptions, prepare_node.run, (with_diff,)
    if module == "persist_rules":
        from ..agent import agent_options
        from . import persist_rules
        return agent_options.PersistOptions, persist_rules.run, (with_diff,)
    if module == "node_agent":
        from . import node_agent
        return node_agent.NodeAgentOptions, node_agent.run, ()
    if module == "host_state":
        from . import host_state
        return host_state.HostStateOptions, host_state.run, ()
    from . import commit_guard
    return commit_guard.GuardOptions, commit_guard.run, ()


def _invalid(errors: Sequence[str]) -> _Result:
    return {**_FAILED, "msg": "; ".join(errors)}


def _has_new_cluster(module: str, params: Mapping[str, Any]) -> bool:
    """Return whether a run must store another cluster file. That saves to plan the rules of many Services twice."""
    # A file on the node has no known hash.
    if not params["remember"] or params["state"] != "present" or not params["cluster_sha256"]:
        return False

    def compare() -> _Result:
        state_dir = StateDir(params["state_dir"])
        # A followed node keeps its file.
        return {"is_new": not is_followed_node(state_dir)
                and last_configuration(state_dir, module).cluster_sha256 != params["cluster_sha256"]}

    return bool(outcome_of(compare, params)[0].get("is_new"))
