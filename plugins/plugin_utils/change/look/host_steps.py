# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the steps of one host in few executions: each execution also covers the steps whose turn has not come yet.

The options of those steps are a guess. A result is used only if its step then has exactly these options, so a wrong
guess costs an execution and nothing else. ``module_utils/commands/steps.py`` is the part on the node.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.utils.display import Display

from ....module_utils.agent.installed_agent import AGENT_OUTDATED
from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.commands.module_exit import WRONG_CLUSTER
from ....module_utils.messages import printable
from ....module_utils.state_dir import CACHE, CACHE_SUFFIX
from ....module_utils.system.localnet import AFTER_RULES, BEFORE_RULES
from ...common.node.role_arguments import persist_arguments, prepare_arguments
from ...common.node.rule_request import RuleRequest, RuleRequests
from ...common.report.results import error_of
from ...common.runtime.inner_action import load_action
from ...common.runtime.private_names import remove_sent_files, task_of
from ...common.runtime.python import NEWER_PYTHON, run_on_node
from ...common.runtime.transfer import remote_state_dir
from ...common.variables.role_defaults import HOST_DEFAULTS
from ...common.variables.settings import CALICO_MODULES, KUBE_PROXY, STORED_BEFORE, Options, Variables
from .host_record import STORED, HostRecord, ReviewStage, StepResult, digest_of

#: The steps besides the modules that change rules. Those of ``prepare_node`` have the names of its stages.
PERSISTENCE, GUARD, GUARD_STATUS = "persistence", "commit_guard", "guard_status"
_MODULES = {BEFORE_RULES: "prepare_node", AFTER_RULES: "prepare_node", STORED: "node_agent",
            PERSISTENCE: "persist_rules", GUARD_STATUS: "commit_guard"}


def steps_of_node(variables: Variables, modules: Sequence[str], prepares: bool, persists: bool) -> list[str]:
    """Return the steps of the role ``node`` in their order. Raises ``ValueError``.

    ``prepares``, ``persists``: whether the caller has the tasks of the roles ``prerequisites`` and ``persistence``.
    """
    steps = list(modules)
    if modules and needs_stored(variables):
        steps.insert(0, STORED)
    if prepares and needs_prerequisites(variables):
        steps = [BEFORE_RULES, *steps, AFTER_RULES]
    if persists and needs_persistence(variables):
        steps.append(PERSISTENCE)
    return steps


def needs_stored(variables: Variables) -> bool:
    """Return whether the modules of the role ``node`` must know which of them have a last-applied configuration."""
    return not variables.is_on("node_persistence") or bool(variables.raw.get("fleet_removes"))


def needs_prerequisites(variables: Variables) -> bool:
    """Return whether the role ``node`` installs packages and sets sysctls."""
    return variables.read("node_state") == "present" and variables.is_on("node_prerequisites")


def needs_persistence(variables: Variables) -> bool:
    """Return whether the role ``node`` installs or removes what restores the rules."""
    return variables.read("node_state") == "present" or not variables.is_on("node_persistence")


def with_cached_cluster(sent: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments that a module has got, for a second run on the node."""
    arguments = dict(sent)
    if sent.get("cluster_sha256") and sent.get("remote_src") is True:
        # A file that was just sent is no longer in the temporary directory. The module has copied it to the cache.
        arguments["cluster"] = [remote_state_dir(arguments).file(CACHE, sent["cluster_sha256"] + CACHE_SUFFIX)]
    return arguments


class HostSteps:
    """The steps of ``record``, whose results it keeps. Methods raise ``AnsibleError``."""

    def __init__(self, action: Any, variables: Variables, record: HostRecord,
                 module_options: Callable[[str, Variables], Options],
                 outlook_request: Callable[[Mapping[str, Mapping[str, Any]]], dict[str, Any] | None],
                 effects_request: Callable[[Iterable[str]], dict[str, Any] | None]) -> None:
        """``action``: the plugin of the task. ``module_options``: returns those of a module that changes rules.

        ``outlook_request``: returns the arguments of an outlook, given those of all modules. ``effects_request``:
        returns those for tracing the effects of entries, given the names of the modules.
        """
        self._action, self._variables, self._record = action, variables, record
        self._module_options, self._outlook_request = module_options, outlook_request
        self._effects_request = effects_request
        self._outcomes: list[dict[str, Any]] = []
        #: Whether an execution may have begun on the node.
        self.has_reached_node = False

    def look(self, is_check: bool, finds_lockouts: bool, is_judged: bool) -> None:
        """Get the results of all steps, and write nothing. A step without a result reports its error later.

        ``is_judged``: a real run also checks the steps that would write, for its verdict.
        """
        try:
            self._execute(self.guesses(self._record.steps), is_check, finds_lockouts=finds_lockouts,
                          is_judged=is_judged)
        except AnsibleActionFail:
            return

    def write(self, options: Mapping[str, Options], is_check: bool, plans: Mapping[str, str] | None = None,
              own_trials: Mapping[str, Any] | None = None) -> Iterator[tuple[str, dict[str, Any]]]:
        """Run steps in one execution, and yield each with its result, up to the first that fails.

        ``plans``: the ``plan_sha256`` that some modules must have before the first step.
        ``own_trials``: the ``OwnTrials`` for the guard that a step arms.
        If the execution as a whole fails, any of the steps may have run, and this raises its error.
        """
        remaining = dict(options)
        while remaining:
            if failure := self._execute(remaining, is_check, writes=len(remaining), plans=plans, own_trials=own_trials):
                raise AnsibleActionFail(error_of(failure))
            plans = None
            for step in list(remaining):
                known, of_step = self._record.results.get(step), remaining.pop(step)
                # The module itself reports invalid options, and upgrades the agent.
                is_complete = known is not None and not known.result.get(AGENT_OUTDATED)
                result = (known if known and is_complete else self._alone(step, of_step, is_check)).result
                yield step, result
                if result.get("failed"):
                    return
                if not is_complete:
                    break

    def result(self, step: str, options: Options, is_check: bool) -> StepResult:
        """Return the result of a step. In a real run, a module writes unless it is known to change nothing."""
        known = self._record.results.get(step)
        if known and known.answers(options.values, is_check):
            return known
        steps = self._record.steps
        later = steps[steps.index(step) + 1:] if step in steps else []
        if is_check and step in CALICO_MODULES and AFTER_RULES in self._record.results:
            # Only the execution that checks the service rules knows whether they need route_localnet.
            later = [name for name in later if name != AFTER_RULES]
        self._record.results.pop(step, None)
        failure = self._execute({step: options, **self.guesses(later, follows_proxy=step == KUBE_PROXY)}, is_check,
                                writes=0 if is_check else 1)
        if failure:
            return StepResult("", {}, failure, is_check)
        known = self._record.results.get(step)
        if known and not known.result.get(AGENT_OUTDATED):
            return known
        # The module itself reports invalid options, and upgrades the agent.
        return self._alone(step, options, is_check)

    def stored(self) -> dict[str, Any]:
        """Return the value of ``STORED_BEFORE``. The modules report a node that cannot be read."""
        return self.result(STORED, self._options(STORED, self._variables), is_check=True).result

    def guard_status(self) -> dict[str, Any]:
        """Return the result of ``commit_guard`` with ``state: gathered``."""
        return self.result(GUARD_STATUS, self._options(GUARD_STATUS, self._variables), is_check=True).result

    def check_aside(self, arguments: Mapping[str, dict[str, Any]]) -> dict[str, dict[str, Any]]:
        """Check some modules that change no rules in one execution, and leave the record as it is.

        ``arguments``: by the name of the module. Returns the result of each.
        """
        record, self._record = self._record, HostRecord(self._record.host)
        try:
            failure = self._execute({module: Options(values, {}) for module, values in arguments.items()}, True)
            results = {module: known.result for module, known in self._record.results.items()}
        finally:
            self._record = record
        return {module: results.get(module) or failure or {"failed": True, "msg": "its options are invalid"}
                for module in arguments}

    def guesses(self, steps: Sequence[str], follows_proxy: bool = False) -> dict[str, Options]:
        """Return the options of steps, up to one whose options cannot be evaluated yet."""
        assumed: dict[str, Any] = {STORED_BEFORE: None} if STORED in steps else {}
        if follows_proxy or KUBE_PROXY in steps:
            # The node corrects the mode that follows from this.
            assumed["kube_nat_result"] = {"changed": False}
        variables = self._variables.of_values({**HOST_DEFAULTS, **self._variables.raw, **assumed})
        guesses = {}
        for step in steps:
            try:
                guesses[step] = self._options(step, variables)
            except (AnsibleError, ValueError, TypeError):
                # That step reports the error, unless an earlier result gives its variable a value.
                break
        return guesses

    def options(self, step: str) -> Options:
        """Return the options of a step that is no module."""
        return self._options(step, self._variables.of_values({**HOST_DEFAULTS, **self._variables.raw}))

    def _options(self, step: str, variables: Variables) -> Options:
        if step in MODULE_ORDER:
            return self._module_options(step, variables)
        if step == PERSISTENCE:
            return Options(persist_arguments({}, variables, of_node=True), {})
        if step in (BEFORE_RULES, AFTER_RULES):
            return Options(prepare_arguments({"stage": step}, variables, of_role=True), {})
        arguments: dict[str, Any] = {"state": "forgotten", "modules": []} if step == STORED else {"state": "gathered"}
        return Options({**arguments, "state_dir": variables.read("node_state_dir")}, {"state_dir": "node_state_dir"})

    def _execute(self, options: Mapping[str, Options], is_check: bool, writes: int = 0, is_judged: bool = False,
                 **more: Any) -> dict[str, Any]:
        """Put the results of one execution into the record. Return its failure, if it has one.

        ``writes``: how many of the steps may write. ``more``: other arguments of the command.
        """
        if not options:
            return {}
        action, start = self._load(KUBE_PROXY, is_check), time.monotonic()
        if writes:
            self._record.forget_results()
        try:
            requests = self._requests(action, options)
            steps = [{"name": step, "module": _MODULES.get(step, step), "options": request.arguments}
                     for step, request in requests.items()]
            needs_outlook = (is_check or is_judged) and not writes
            arguments = {"steps": steps, "writes": writes, "is_judged": is_judged, **more,
                         "outlook": self._for_outlook(requests) if needs_outlook else None,
                         "effects": None if is_check else self._for_warnings(requests)}
            self.has_reached_node = True
            outcome = run_on_node(action, "metal.nodenet.steps", arguments, self._variables.raw)
        finally:
            remove_sent_files(action)
        if outcome.get("failed"):
            return outcome
        self._outcomes.append(outcome)
        record = self._record
        record.outlook, record.concerns_others = outcome["outlook"], outcome["concerns_others"]
        if not requests.keys().isdisjoint(MODULE_ORDER):
            record.effect_warnings = outcome["effect_warnings"]
            record.other_guard, record.seconds = outcome["other_guard"], time.monotonic() - start
        for warning in outcome["warnings_before_write"]:
            Display().warning(printable(f"{record.host}: {warning}"))
        for step in outcome["step_results"]:
            self._keep(step, requests[step], outcome)
        return {}

    def _keep(self, step: str, request: RuleRequest, outcome: Mapping[str, Any]) -> None:
        result, is_module = outcome["step_results"][step], step in MODULE_ORDER
        self._record.has_wrong_cluster |= bool(result.pop(WRONG_CLUSTER, False))
        if NEWER_PYTHON in outcome:
            result[NEWER_PYTHON] = outcome[NEWER_PYTHON]
        if outcome["kube_proxy_mode"] and "kube_proxy_mode" in request.arguments:
            for values in (request.options.values, request.arguments):
                values["kube_proxy_mode"] = outcome["kube_proxy_mode"]
        self._record.results[step] = StepResult(digest_of(request.options.values), request.arguments,
                                                request.explained(result) if is_module else result,
                                                step in outcome["checked"] or not is_module)

    def _for_outlook(self, requests: Mapping[str, RuleRequest]) -> dict[str, Any] | None:
        """Return the arguments of the outlook; None unless an execution has all modules that may change rules."""
        sent = {}
        for module in filter(MODULE_ORDER.__contains__, self._record.steps):
            known = self._record.results.get(module)
            if module in requests:
                sent[module] = requests[module].arguments
            elif known and not (known.result.get("plan_sha256") or known.result.get("failed")):
                sent[module] = with_cached_cluster(known.sent)
            else:
                return None
        return None if sent.keys().isdisjoint(requests) else self._outlook_request(sent)

    def _for_warnings(self, requests: Mapping[str, RuleRequest]) -> dict[str, Any] | None:
        """Return the argument ``effects`` if an execution has the last module, and no summary has covered the host."""
        modules = [step for step in self._record.steps if step in MODULE_ORDER]
        if not modules or modules[-1] not in requests or self._record.stage == ReviewStage.JOINED:
            return None
        return None if requests[modules[-1]].arguments.get("saves") else self._effects_request(modules)

    def _requests(self, action: Any, options: Mapping[str, Options]) -> dict[str, RuleRequest]:
        """Send the files of the steps, up to one whose files are invalid. Raises its error if it is the first."""
        sender, requests = RuleRequests(action, self._variables.raw), {}
        for step, of_step in options.items():
            try:
                requests[step] = sender.request(of_step)
            except AnsibleActionFail:
                if not requests:
                    raise
                break
        return requests

    def _alone(self, step: str, options: Options, is_check: bool) -> StepResult:
        if not is_check:
            self._record.forget_results()
        action = self._load(_MODULES.get(step, step), is_check)
        result = action.run_module(options, self._variables.raw)
        self._record.results[step] = StepResult(digest_of(options.values), action.sent_arguments, result, is_check)
        return self._record.results[step]

    def _load(self, module: str, is_check: bool) -> Any:
        action = load_action(self._action, KUBE_PROXY, module, {}, self._variables.templar)
        task_of(action).check_mode = is_check
        return action

    def with_ansible_fields(self, result: Mapping[str, Any]) -> dict[str, Any]:
        """Return a result with the warnings and facts that Ansible has added to the executions since the last call."""
        merged = dict(result)
        while self._outcomes:
            outcome = self._outcomes.pop()
            for key in ("warnings", "deprecations"):
                if outcome.get(key):
                    merged[key] = [*outcome[key], *(merged.get(key) or ())]
            if outcome.get("ansible_facts"):
                merged["ansible_facts"] = {**outcome["ansible_facts"], **merged.get("ansible_facts", {})}
        return merged
