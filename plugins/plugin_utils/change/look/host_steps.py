# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs steps on one node, all in one execution. ``module_utils/commands/steps.py`` is the part on the node."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail, AnsibleConnectionFailure, AnsibleError

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.reconcile.result import STORED_PARTS
from ....module_utils.reconcile.writer_change import KEPT_BY_PROXY
from ....module_utils.state_dir import CACHE, CACHE_SUFFIX
from ....module_utils.system.localnet_options import AFTER_RULES, ALONE, BEFORE_RULES
from ...common.node.rule_request import ModuleCluster, RuleRequest, RuleRequests
from ...common.report.repeats import alike_on_all_nodes
from ...common.report.results import UNREACHABLE, error_of
from ...common.runtime.inner_action import load_plugin
from ...common.runtime.private_names import remove_sent_files, task_of
from ...common.runtime.python import NEWER_PYTHON, run_on_node
from ...common.runtime.transfer import remote_state_dir
from ...common.variables.settings import KUBE_PROXY, Options
from .host_record import StepResult
from .host_settings import FILE_REMOVAL, PERSISTENCE, STOP_HEALING

#: The steps that a write adds to those of the settings.
GUARD, AGENT = "commit_guard", "node_agent"
#: The steps that set sysctls.
PREPARING = (ALONE, BEFORE_RULES, AFTER_RULES)
#: The command of each step that has another name.
_COMMANDS = {**dict.fromkeys((*PREPARING, FILE_REMOVAL), "prepare_node"),
             **dict.fromkeys((PERSISTENCE, STOP_HEALING), "persist_rules")}
_Sent = Mapping[str, Mapping[str, Any]]


class KeptByProxy(Exception):
    """The node has run no step, because kube-proxy keeps its Services. The steps must be read again without them."""


class HasStoredParts(Exception):
    """The node has run no step of a removal. The steps must be read again with the argument, what it has stored."""


class Execution(NamedTuple):
    """The answer of a node."""

    results: dict[str, StepResult]
    #: The other fields of the answer.
    fields: dict[str, Any]


def plain(value: Any) -> Any:
    """Return a copy that has only the types of JSON. Ansible's own ones cannot all be stored."""
    return json.loads(json.dumps(value, default=str))


def with_cached_cluster(sent: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments that a module has got, for a second run on the node."""
    arguments = dict(sent)
    if sent.get("cluster_sha256") and sent.get("remote_src") is True:
        # A file that was just sent is no longer in the temporary directory. The module has copied it to the cache.
        arguments["cluster"] = [remote_state_dir(arguments).file(CACHE, sent["cluster_sha256"] + CACHE_SUFFIX)]
    return arguments


def failure_of_execution(error: AnsibleError) -> dict[str, Any]:
    """Return the result of a failed task. With the key ``unreachable``, no rescue section could roll the node back."""
    if isinstance(error, AnsibleConnectionFailure):
        return {"failed": True, "msg": f"{UNREACHABLE}: {error.message}", "unreachable_node": True}
    return {"failed": True, "msg": error.message}


class HostSteps:
    """The node of a task."""

    def __init__(self, action: Any, task_vars: Mapping[str, Any]) -> None:
        """``action``: the plugin of the task. ``task_vars``: Ansible needs them to reach the node."""
        self.action, self.task_vars = action, task_vars
        #: Whether an execution may have begun on the node, and the newer Python that it has needed.
        self.has_reached_node, self.python = False, ""
        #: What Ansible has added to the executions: warnings, and the interpreter that it has discovered.
        self._of_ansible: dict[str, Any] = {}

    def execute(self, steps: Mapping[str, Options], clusters: Mapping[str, ModuleCluster], is_check: bool,
                outlook: Callable[[_Sent], Mapping[str, Any] | None] | None = None, **more: Any) -> Execution:
        """Run steps, and correct their options by what the node has detected. Raises ``AnsibleError``.

        ``outlook``: returns the arguments of an outlook, given those of the modules. ``more``: other arguments of the
        command. With ``selection``, this can raise ``KeptByProxy`` and ``HasStoredParts``.
        """
        action = self._load(is_check)
        try:
            sender = RuleRequests(action)
            requests = {step: sender.request(options, clusters.get(step)) for step, options in steps.items()}
            sent = {step: request.arguments for step, request in requests.items() if step in MODULE_ORDER}
            answer = self._run(action, "steps", {
                "steps": [{"name": step, "module": _COMMANDS.get(step, step), "options": request.arguments}
                          for step, request in requests.items()],
                "outlook": outlook(sent) if outlook and sent else None, **more})
        finally:
            remove_sent_files(action)
        if answer.get("failed"):
            raise AnsibleActionFail(error_of(answer))
        if answer.get(KEPT_BY_PROXY):
            raise KeptByProxy
        if answer.get(STORED_PARTS):
            raise HasStoredParts(plain(answer[STORED_PARTS]))
        return Execution({step: _step_result(step, requests[step], answer) for step in steps
                          if step in answer["step_results"]}, answer)

    def check(self, step: str, options: Options) -> dict[str, Any]:
        """Return the result of one step that changes no rules, in check mode. An error is a failed result."""
        try:
            return self.execute({step: options}, {}, is_check=True).results[step].result
        except AnsibleError as error:
            return failure_of_execution(error)

    def command(self, name: str, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Return the result of a command of ``commands/plan_commands.py``. An error is a failed result."""
        action = self._load(is_check=True)
        try:
            return self._run(action, name, arguments)
        except AnsibleError as error:
            return failure_of_execution(error)
        finally:
            remove_sent_files(action)

    def with_ansible_fields(self, result: Mapping[str, Any]) -> dict[str, Any]:
        """Return the result of a task with what Ansible has added to its executions."""
        warnings = [*self._of_ansible.get("warnings", ()), *result.get("warnings", ())]
        return {**self._of_ansible, **result, **({"warnings": warnings} if warnings else {})}

    def _run(self, action: Any, command: str, arguments: Mapping[str, Any]) -> dict[str, Any]:
        self.has_reached_node = True
        answer = run_on_node(action, f"metal.nodenet.{command}", arguments, self.task_vars)
        self.python = str(answer.get(NEWER_PYTHON, self.python))
        for key in ("warnings", "deprecations", "ansible_facts"):
            if value := answer.pop(key, None):
                self._of_ansible.setdefault(key, value)
        return answer

    def _load(self, is_check: bool) -> Any:
        # Ansible keeps no bytecode of collections, so each host would compile another plugin of ours.
        action = load_plugin(self.action, "ansible.builtin.normal", f"metal.nodenet.{KUBE_PROXY}", {})
        task_of(action).check_mode = is_check
        return action


def _step_result(step: str, request: RuleRequest, answer: Mapping[str, Any]) -> StepResult:
    result = answer["step_results"][step]
    if step not in MODULE_ORDER:
        if result.get("failed"):
            result["msg"] = request.options.name_variables(error_of(result))
        return StepResult(request.arguments, result)
    for values in (request.options.values, request.arguments):
        if answer["kube_proxy_mode"] and "kube_proxy_mode" in values:
            values["kube_proxy_mode"] = str(answer["kube_proxy_mode"])
        if step in answer["remembering"]:
            values["remember"] = True
    return StepResult(request.arguments, alike_on_all_nodes(request.explained(result, has_verdict=True)))
