# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the modules of one host, for the playbooks plan and apply. ``role/steps.py`` adapts this to the roles."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail, AnsibleConnectionFailure, AnsibleError
from ansible.utils.display import Display

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.expectations.expectation import Expectation
from ....module_utils.expectations.results import EXPECTED, EntryPaths, EntryProblem, NodePaths, as_json
from ....module_utils.felix.address_names import FLOATING_IPS
from ....module_utils.felix.effects.records import EFFECTS, NodeEffects
from ....module_utils.felix.effects.warnings import effect_warnings
from ....module_utils.finding import text_of
from ....module_utils.reconcile.result import CAUSES, OBSTACLE, edits_in
from ....module_utils.system.localnet import BEFORE_RULES
from ...common.report.results import OUTLOOK, UNREACHABLE, error_of, without_index
from ...common.runtime.inner_action import load_action
from ...common.runtime.private_names import remove_sent_files, task_of
from ...common.runtime.python import run_on_node
from ...common.variables.expect_variables import read_expectations
from ...common.variables.role_defaults import ROLE_DEFAULTS
from ...common.variables.settings import (
    KUBE_PROXY,
    STORED_BEFORE,
    Options,
    Variables,
    is_switched_on,
    prefix_of,
    task_options,
)
from ..journal.written import note_addresses
from ..judge.evidence import MAPPINGS
from ..judge.floating_ips import places_by_objects
from ..judge.gate import Gate
from ..judge.losses import node_traffic
from ..pin.module_changes import with_options
from ..records.machines import note_machines
from .clearance import clear_for_writing, judged_digest, leave_to_verdict
from .connection import server_of
from .host_export import HostExport, name_clients
from .host_record import STORED, HostRecord, ReviewStage, StepResult
from .host_steps import HostSteps, needs_prerequisites, steps_of_node, with_cached_cluster
from .play_entries import entries_of_play

_FOR_ANSIBLE = ("warnings", "deprecations")


class Demands(NamedTuple):
    """What a task requires of the modules, whatever the variables of the roles say."""

    #: Whether the modules write nothing, and a verdict about their results decides what is refused.
    is_judged_later: bool
    #: The run whose guard is armed.
    guard: str = ""
    #: Whether the run must write only what a plan has shown.
    is_pinned: bool = False
    #: Separate the movement of endpoints from other changes.
    review: bool = False


class NodeModules:
    """The modules on the host of a task, with the options that the role ``node`` would give them."""

    IS_ROLE = False

    def __init__(self, action: Any, variables: Variables, cluster: str = "", record: HostRecord | None = None) -> None:
        """``action``: the plugin of the task. ``cluster``: the snapshot; empty if the host has its own input.

        ``record``: what earlier tasks know about the host.
        """
        self.action, self.host = action, str(variables.raw["inventory_hostname"])
        self.record = record or HostRecord(self.host)
        #: The values of ``variables``. Each step adds the result that the options of later steps can use.
        self._values = self._values_of(variables)
        if cluster and "node_cluster" not in variables.extra:
            self._values["node_cluster"] = cluster
        self.variables = variables.of_values(self._values)
        self._demands = Demands(is_judged_later=True)
        self.steps = HostSteps(action, self.variables, self.record, self._demanded, self._outlook_request,
                               self._effects_request)
        #: Whether a playbook reads the outlook of a node without changes, too. Its check then returns one.
        self.is_reviewed = False
        #: Whether an outlook counts the entries that the node can try, for the choice of the canary.
        self.counts_triable = False
        #: What Ansible has discovered about the node. The task returns it, so that later tasks need not look again.
        self.facts: dict[str, Any] = {}
        #: The arguments that each module has got on the node.
        self.sent: dict[str, Mapping[str, Any]] = {}

    def _values_of(self, variables: Variables) -> dict[str, Any]:
        """Return the variables as the tasks of the role ``node`` have them, so ``settings.py`` decides alike."""
        return {**ROLE_DEFAULTS, **variables.raw, "nodenet_role_options": True, "nodenet_node_options": True,
                "kube_nat_result": None, STORED_BEFORE: None}

    def _arguments_of(self, module: str) -> dict[str, Any]:
        """Return the arguments that the task of a module has besides its variables."""
        return {}

    def names(self) -> list[str]:
        """Return the modules that are switched on. Raises ``ValueError``."""
        return [name for name in MODULE_ORDER if is_switched_on(name, self.variables)]

    @cached_property
    def gate(self) -> Gate:
        """What the host demands of a verdict."""
        return Gate.of(self.variables)

    @cached_property
    def expectations(self) -> list[Expectation]:
        """The entries of ``node_expect``. Raises ``AnsibleActionFail``."""
        if self.variables.raw.get("fleet_removes"):
            return []
        try:
            return read_expectations(self.variables.raw, self.variables.read)
        except ValueError as error:
            raise AnsibleActionFail(str(error)) from None

    @cached_property
    def other_expectations(self) -> list[Expectation]:
        """The entries that only other hosts of the play have. A change of this host can break them."""
        if self.variables.raw.get("fleet_removes"):
            return []
        return [entry for entry in entries_of_play(self.action, self.variables) if entry not in self.expectations]

    @property
    def traces_paths(self) -> bool:
        """Whether the host can have a part in an expectation."""
        return bool(self.expectations or self.other_expectations)

    @property
    def needs_verdict(self) -> bool:
        """Whether the variables ask for a verdict. Only a verdict can accept that Ansible is locked out."""
        return bool(self.traces_paths or self.gate.refused or self.gate.accepted)

    @cached_property
    def _export(self) -> HostExport:
        return HostExport(self.action, self.variables, (self.options(name).values for name in self.names()))

    def note_machine(self) -> None:
        """Let the review find out whether another host is the same machine."""
        cluster_file = ""
        # The modules report an invalid option.
        with suppress(ValueError):
            cluster_file = self._export.path
        note_machines(self.action, self.variables, cluster_file)

    def _is_whole(self) -> bool:
        """Return whether the run has all modules and steps that the variables give the node."""
        return True

    @property
    def use_of_node(self) -> int | None:
        """The number under which a plan has the end state of these steps; None for a role that has only modules."""
        return 0

    def removal_arguments(self) -> dict[str, dict[str, Any]]:
        """Return the arguments of each module with which a removal deletes files, units and the agent."""
        return {}

    def _prepares(self) -> bool:
        return needs_prerequisites(self.variables)

    def _outlook_request(self, sent: Mapping[str, Mapping[str, Any]]) -> dict[str, Any] | None:
        if any(arguments.get("saves") for arguments in sent.values()):
            return None
        bridge_calls = {name: self.variables.is_on(f"prerequisites_{name}", True)
                        for name in (("br_netfilter", "bridge_nf_call") if self._prepares() else ())}
        effects, is_summarised = self._effects_request(sent), self.record.stage == ReviewStage.OPEN
        return {"compares_all": self.needs_verdict, "expectations": self.expectation_request(sent),
                "bridge_calls": bridge_calls, "effects": effects,
                "is_reviewed": bool(effects) and (is_summarised or self.is_reviewed),
                "is_summarised": is_summarised, "is_pinned": self._demands.is_pinned}

    def _effects_request(self, modules: Iterable[str]) -> dict[str, Any] | None:
        """Return what the node needs to trace the effects of entries; None without a module of Calico."""
        if all(module == KUBE_PROXY for module in modules):
            return None
        return {"sysctls": self._export.sysctls() if self._prepares() else []}

    def expectation_request(self, sent: Mapping[str, Mapping[str, Any]]) -> dict[str, Any] | None:
        """Return what the node needs to look up the expectations. ``sent``: the arguments of each module."""
        if not self.traces_paths or not sent:
            return None
        request = self._export.request(self.expectations, self.other_expectations, sent, self._prepares(),
                                       self._is_whole())
        return {**request, "counts_triable": self.counts_triable}

    def _with_contradictions(self, module: str, options: Options, result: dict[str, Any]) -> dict[str, Any]:
        warnings = [] if result.get("failed") else self._export.warnings(module, options.values)
        if self.record.effect_warnings and self.record.stage != ReviewStage.JOINED and self.names()[-1:] == [module]:
            warnings += [f"{self.host}: {warning}" for warning in self.record.effect_warnings]
        return {**result, "warnings": [*(result.get("warnings") or ()), *warnings]} if warnings else result

    def look(self, demands: Demands) -> dict[str, Any]:
        """Check all steps of apply in one execution. Return the result of a failed task if the run cannot write."""
        # The task of each step reports an invalid variable, or a node that cannot be reached.
        with suppress(AnsibleError, ValueError):
            self.record.steps = steps_of_node(self.variables, self.names(), prepares=True, persists=True)
            self.look_at_steps(demands, is_check=True)
        self.record.save()
        for module, known in self.record.results.items():
            # The write would set sysctls first.
            if OBSTACLE in known.result and not task_of(self.action).check_mode:
                return {"failed": True, "refused": True,
                        "msg": f"{module}: {self.options(module).name_variables(known.result[OBSTACLE])}"}
        return {}

    def include_system(self) -> None:
        """Let the execution of ``run`` also check the other steps of apply. Raises ``ValueError``."""
        steps = steps_of_node(self.variables, self.names(), prepares=True, persists=True)
        # An execution covers only the steps that follow its first one.
        self.record.steps = sorted(steps, key=lambda step: step == BEFORE_RULES)

    def look_at_steps(self, demands: Demands, is_check: bool, finds_lockouts: bool = False,
                      is_judged: bool = False) -> None:
        """Put the results of the record's steps into it, and write nothing. See ``HostSteps.look``."""
        self._demands = demands
        self.steps.look(is_check, finds_lockouts, is_judged)

    def run(self, demands: Demands) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield each module with its result. An error is a failed result, and a lost connection ends the list."""
        names, self._demands = self.names(), demands
        if not self.record.steps:
            self.record.steps = steps_of_node(self.variables, names, prepares=False, persists=False)
        if STORED in self.record.steps:
            self._values[STORED_BEFORE] = self._outcome_of(self.steps.stored)
        for name in names:
            result = self._values[f"{prefix_of(name)}_result"] = self._outcome_of(self._run_module, name)
            yield name, result
            if result.get("unreachable"):
                return

    def judged_options(self, demands: Demands) -> dict[str, Options]:
        """Return the options with which the modules write, all in one execution. Raises ``AnsibleError``.

        Where a variable uses the result of an earlier module, it gets that of the check, as it did for the verdict.
        """
        for _name, result in self.run(Demands(is_judged_later=True)):
            if result.get("unreachable"):
                raise AnsibleConnectionFailure(result["msg"].removeprefix(f"{UNREACHABLE}: "))
        self._demands = demands
        return {name: self._demanded(name, self.variables) for name in self.names()}

    def written_result(self, module: str, options: Options, result: dict[str, Any]) -> dict[str, Any]:
        """Return what the task of a module returns after it has run with its ``judged_options``."""
        note_addresses(self.host, result, bool(task_of(self.action).check_mode))
        return self._with_contradictions(module, options, result)

    def find_stored(self, demands: Demands) -> dict[str, Any]:
        """Return the value of ``STORED_BEFORE``, for the task of one module. Raises ``AnsibleError``."""
        self._demands = demands
        stored = self._values[STORED_BEFORE] = self.steps.stored()
        return stored

    def run_for_task(self, module: str, options: Options, demands: Demands) -> dict[str, Any]:
        """Return the result of a module that has a task of its own. Raises ``AnsibleError``."""
        self._demands = demands
        self._add_demands(module, options)
        known = self._result(module, options, bool(task_of(self.action).check_mode))
        result = self.steps.with_ansible_fields(known.for_task())
        if not demands.review:
            # The look of a pinned run has asked for it.
            result.pop("review", None)
        return self._with_contradictions(module, options, result)

    def with_ansible_fields(self, result: Mapping[str, Any]) -> dict[str, Any]:
        """Return a result with the warnings and facts that Ansible has added to the executions."""
        merged = self.steps.with_ansible_fields(result)
        if self.facts:
            merged["ansible_facts"] = {**self.facts, **merged.get("ansible_facts", {})}
        return merged

    def checked_effect_warnings(self) -> list[str]:
        """Return the warnings about entries without effect, after a check that has found no changes."""
        outlook = self.record.outlook or {}
        effects = NodeEffects.from_text(outlook[EFFECTS]).entries if EFFECTS in outlook else ()
        return [f"{self.host}: {text_of(warning)}" for warning in effect_warnings(effects)]

    def guard_status(self) -> dict[str, Any]:
        """Return the result of ``commit_guard`` with ``state: gathered``, after ``run`` in check mode."""
        return self._outcome_of(self.steps.guard_status)

    def outlook(self, results: Mapping[str, Mapping[str, Any]], is_gate: bool = False) -> dict[str, Any] | None:
        """Return the result of ``commands/outlook.py`` after ``run`` in check mode; None if it would add nothing.

        ``is_gate``: losses are refused, so all destinations must be compared.
        """
        changing = [name for name, result in results.items() if result.get("plan_sha256")]
        compares_all = is_gate and (len(changing) > 1 or bool(node_traffic(results, None).unfinished))
        if not (compares_all or self.traces_paths) and results.keys() <= {KUBE_PROXY}:
            return None
        outlook: dict[str, Any] = {}
        if not any(arguments.get("saves") for arguments in self.sent.values()):
            outlook = self._read_outlook(results, compares_all)
        if self.traces_paths and EXPECTED not in outlook:
            problem = EntryProblem(error_of(outlook) or "saved rules cannot show it", False, is_broken=bool(changing))
            outlook[EXPECTED] = as_json(NodePaths([EntryPaths(entry, problems=[problem])
                                                   for entry in (*self.expectations, *self.other_expectations)]))
        return outlook or None

    def _read_outlook(self, results: Mapping[str, Mapping[str, Any]], compares_all: bool) -> dict[str, Any]:
        outlook = self.record.outlook
        if not outlook or (compares_all and not self.needs_verdict):
            sent, edits = {name: with_cached_cluster(values) for name, values in self.sent.items()}, edits_in(results)
            outlook = self.command(OUTLOOK, {
                "runs": [{"module": name, "options": sent[name]} for name in edits], "edits": edits,
                "compares_all": compares_all, "expectations": self.expectation_request(sent),
                "effects": self._effects_request(sent)})
        if "after" not in outlook:
            return outlook
        mapped = self._export.mapped_pods(self.sent)
        outlook[MAPPINGS] = self._export.mappings(self.sent, mapped)
        if outlook["pods"]:
            outlook["pods"] = places_by_objects(outlook["pods"], self.host, self.sent.values())
            outlook["pod_names"] = mapped.names(outlook["after"][FLOATING_IPS])
        return outlook

    def with_causes(self, results: Mapping[str, dict[str, Any]],
                    outlook: Mapping[str, Any] | None) -> dict[str, dict[str, Any]]:
        """Return the results of ``run`` with that of ``commands/causes.py``, for a summary."""
        first = next(iter(edits_in(results)), None)
        if not first or any(sent.get("saves") for sent in self.sent.values()):
            return dict(results)
        outlook = outlook or self._read_outlook(results, compares_all=False)
        causes: dict[str, Any] = outlook.get(CAUSES) or {"unfinished": error_of(outlook)}
        if use := causes.get("use"):
            name_clients(use, {sent.get("cluster_sha256") or "" for sent in self.sent.values()})
        return {**results, first: {**results[first], CAUSES: causes}}

    def command(self, name: str, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Return the result of a command of ``commands/plan_commands.py``."""
        action = load_action(self.action, KUBE_PROXY, KUBE_PROXY, {}, self.variables.templar)
        task_of(action).check_mode = True

        def run() -> dict[str, Any]:
            try:
                return run_on_node(action, f"metal.nodenet.{name}", arguments, self._values)
            finally:
                remove_sent_files(action)

        return self._outcome_of(run)

    def options(self, module: str) -> Options:
        """Return the options that the variables give a module."""
        return task_options(module, self._arguments_of(module), self.variables)

    def guard(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Return the result of ``commit_guard``."""
        action = load_action(self.action, "commit_guard", "commit_guard", arguments, self.variables.templar)
        of_task = {"nodenet_role_options": False, "nodenet_task_options": {"state_dir": "node_state_dir"}}
        return self._outcome_of(action.run, None, {**self._values, **of_task})

    def _run_module(self, module: str) -> dict[str, Any]:
        demands, options = self._demands, self._demanded(module, self.variables)
        known = self._result(module, options, demands.is_judged_later or bool(task_of(self.action).check_mode))
        self.sent[module], result = known.sent, self.steps.with_ansible_fields(known.result)
        result = self._with_contradictions(module, options, result)
        self.record.judged[module], self.record.followed[module] = judged_digest(options), bool(result.get("followed"))
        return with_options(module, options.values, result) if demands.review and not result.get("failed") else result

    def _result(self, module: str, options: Options, is_check: bool) -> StepResult:
        known = self.steps.result(module, options, is_check)
        note_addresses(self.host, known.result, is_check)
        return known

    def _demanded(self, module: str, variables: Variables) -> Options:
        options = task_options(module, self._arguments_of(module), variables)
        self._add_demands(module, options)
        return options

    def _add_demands(self, module: str, options: Options) -> None:
        demands, (values, names) = self._demands, options
        if demands.guard:
            if values.get("guard"):
                Display().warning(f"{names['guard']}: {values['guard']} is ignored, because this run arms its own "
                                  "guard. To use yours, set nodenet_commit_confirm: false")
            values["guard"] = demands.guard
        if demands.review and module == KUBE_PROXY:
            values["review"] = True
        if server := server_of(self.action, self.variables):
            values["keep_reachable"] = server
        if demands.is_judged_later:
            leave_to_verdict(module, options, self.gate)
        else:
            clear_for_writing(module, options, self.record, self.gate, demands.is_pinned, bool(self.expectations))

    def _outcome_of(self, run: Any, *arguments: Any) -> dict[str, Any]:
        try:
            result = dict(run(*arguments))
        except AnsibleConnectionFailure as error:
            return {"failed": True, "msg": f"{UNREACHABLE}: {error.message}", "unreachable": True}
        except AnsibleError as error:
            return {"failed": True, "msg": error.message}
        self.facts.update(result.pop("ansible_facts", {}))
        return result


def task_result(results: Mapping[str, Mapping[str, Any]], facts: Mapping[str, Any]) -> dict[str, Any]:
    """Return the ``modules`` of a task's result, and what Ansible itself handles: warnings, deprecations and facts."""
    collected: dict[str, Any] = {key: [entry for result in results.values() for entry in result.get(key) or ()]
                                 for key in _FOR_ANSIBLE}
    collected["ansible_facts"] = dict(facts)
    collected["modules"] = {
        name: {key: value for key, value in without_index(result).items() if key not in _FOR_ANSIBLE}
        for name, result in results.items()}
    return {key: value for key, value in collected.items() if value}


def failure_of(name: str, result: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of a task in which the module ``name`` has failed."""
    failure = {key: value for key, value in result.items() if key not in ("unreachable", "invocation")}
    # With the key "unreachable", Ansible would remove the host from the run, and no rescue section could roll it back.
    if result.get("unreachable") or result.get("unreachable_node"):
        return {**failure, "unreachable_node": True}
    return {**failure, "msg": f"{name}: {result.get('msg') or 'failed'}"}
