# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin ``change_step``. Only the step ``find_python`` connects to the host of the task."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError
from ansible_collections.metal.nodenet.plugins.modules.change_step import DOCUMENTATION
from ansible_collections.metal.nodenet.plugins.plugin_utils.arguments import documented_arguments
from ansible_collections.metal.nodenet.plugins.plugin_utils.change import outcomes, runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.commands import rollback_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.enforce import EnforcedPlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.host_pattern import ignored_pattern
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.probes import probe_steps
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.kubeconfig import read_context
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.selection import IGNORED_BY_FOLLOW
from ansible_collections.metal.nodenet.plugins.plugin_utils.files import write_private
from ansible_collections.metal.nodenet.plugins.plugin_utils.node.python import NEWER_PYTHON, run_on_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.node.time_limit import TIMED_OUT
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.fleet import ReportError, read_results
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import error_of, results_folder
from ansible_collections.metal.nodenet.plugins.plugin_utils.settings import Variables, prefix_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.unknown_variables import warn_about_unknown

_ARGUMENTS = documented_arguments(DOCUMENTATION)


class ActionModule(ActionBase):
    """Make the decisions of the playbooks apply, rollback, remove and follow."""

    TRANSFERS_FILES = False
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Carry out one step and return its result."""
        super().run(tmp, task_vars)
        self._variables = Variables.of_task(self, task_vars)
        self._value = self._variables.get
        warn_about_unknown(self._variables.raw)
        step = self.validate_argument_spec(argument_spec=_ARGUMENTS)[1]["step"]
        steps: dict[str, Callable[[], dict[str, Any]]] = {
            "check_variables": self._check_variables, "start": self._start, "start_apply": self._start_apply,
            "check_input": self._check_input, "check_nodes": self._check_nodes, "decide": self._decide,
            "applied": self._applied, "select_run": self._select_run, "rolled_back": self._rolled_back,
            "removed": self._completed, "connect": self._connect, "find_python": self._find_python}
        if step not in steps:
            raise AnsibleActionFail(f"step: {step!r} is not one of {', '.join(steps)}")
        try:
            return {"changed": False, **steps[step]()}
        except (ClusterFileError, ReportError, StateError, OSError, ValueError) as error:
            raise AnsibleActionFail(str(error)) from None

    def _connect(self) -> dict[str, Any]:
        """Return options for the modules of kubernetes.core, with a kubeconfig that lasts for this run."""
        options = read_context(self._value("fleet_kubeconfig"), self._value("fleet_context")).options()
        # As an option, each of its words would be a secret that Ansible masks, also inside the token in a result.
        path = str(results_folder("kubeconfig"))
        write_private(path, json.dumps(options["kubeconfig"], default=str).encode())
        return {"options": {**options, "kubeconfig": path}}

    def _find_python(self) -> dict[str, Any]:
        """Return the path of a newer Python if Ansible's own modules need one; otherwise an empty path."""
        try:
            result = run_on_node(self, "ansible.builtin.ping", {}, self._variables.raw)
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        path = result.get(NEWER_PYTHON, "")
        if path and "ansible_python_interpreter" in self._variables.extra:
            raise ValueError("the extra variable ansible_python_interpreter names a Python that is too old for "
                             f"Ansible. Set it to {path}")
        return {"failed": True, "msg": error_of(result)} if result.get("failed") else {"path": path}

    def _check_variables(self) -> dict[str, Any]:
        """Stop a run that would change hosts which the user has tried to leave out."""
        if self._value("inventory_hostname") == self._value("ansible_play_hosts_all")[0]:
            self._variables.check_nested()
            problem = ignored_pattern(self._variables, self._task)
            if problem:
                raise ValueError(f"{problem}. No node was changed")
        return {}

    def _start(self) -> dict[str, Any]:
        self._check_variables()
        batch, hosts = self._value("ansible_play_batch"), self._value("ansible_play_hosts_all")
        show(f"{compact_hosts(batch)}: {len(batch)} of {len(hosts)} nodes")
        return {"hosts": list(hosts) if hosts[0] in batch else []}

    def _start_apply(self) -> dict[str, Any]:
        result, run_id = self._start(), runs.new_run_id()
        if self._has_guard():
            # A controller that is killed cannot say this later.
            show(f"This is run {run_id}. If it is interrupted, a node that is not confirmed rolls back "
                 f"{self._value('fleet_guard_timeout')} seconds after its change began. To undo the whole run:\n"
                 f"  {rollback_command(run_id)}")
        return {**result, "run_id": run_id}

    def _has_guard(self) -> bool:
        return bool(self._value("fleet_commit_confirm")) and not self._task.check_mode

    def _check_input(self) -> dict[str, Any]:
        self._probes()
        plan = self._plan()
        problem = plan and plan.input_problem(self._value("fleet_snapshot"))
        return {"failed": True, "msg": problem} if problem else {}

    def _check_nodes(self) -> dict[str, Any]:
        plan, folder = self._plan(), results_folder(self._value("nodenet_results_dir"))
        groups: dict[tuple[str, str], list[str]] = {}
        for host in self._value("ansible_play_hosts_all"):
            results = read_results(folder / host)
            error = self._variables.raw["hostvars"][host].get("fleet_error") or "; ".join(
                dict.fromkeys(filter(None, map(error_of, results.values()))))
            problem = error or (plan and plan.node_problem(host, results))
            if problem:
                outcome = outcomes.FAILED if TIMED_OUT.get(host) else outcomes.REFUSED
                if any(one.get("unreachable") for one in results.values()):
                    outcome = outcomes.UNREACHABLE
                groups.setdefault((outcome, problem), []).append(host)
        if not groups:
            return {}
        return {"failed": True, "outcomes": [[*outcome, hosts] for outcome, hosts in groups.items()],
                "msg": f"{compact_hosts([host for hosts in groups.values() for host in hosts])}: not as planned, the "
                       "table shows the reason. No node was changed. Run plan.yml again and review the new plan"}

    def _decide(self) -> dict[str, Any]:
        plan, results = self._plan(), self._results()
        problem = plan and plan.node_problem(self._value("inventory_hostname"), results)
        if problem:
            return {"failed": True, "refused": True, "msg": problem}
        if (self._variables.raw.get("fleet_follow") or {}).get("status", {}).get("follow"):
            Display().warning(IGNORED_BY_FOLLOW)
        writes = any(one.get("changed") for one in results.values())
        if writes and self._has_guard():
            try:
                runs.save_last_run(self._value("fleet_dir"), self._value("fleet_run_id"),
                                   self._value("inventory_hostname"))
            except OSError as error:
                Display().warning(f"nodenet_dir: the run cannot be noted in {self._value('fleet_dir')}: "
                                  f"{error.strerror}. A rollback with --limit must name it in nodenet_rollback_run")
        probes = self._probes()
        if probes and any(NEWER_PYTHON in result for result in results.values()):
            probes.insert(0, {"position": 0, "kind": "python"})
        return {"writes": writes, "probes": probes}

    def _applied(self) -> dict[str, Any]:
        error = self._value("fleet_error")
        if error:
            outcome, note = self._after_failure()
            error += self._delay_of_batch()
            return {"failed": True, "msg": f"{self._value('inventory_hostname')}: {error}{note}",
                    "outcome": [outcome, error if outcome == outcomes.ROLLED_BACK else error + note]}
        # Ansible removes a host from the run if a task cannot reach it. No rescue section handles that.
        lost = sorted(set(self._value("ansible_play_hosts_all")) - set(self._value("ansible_play_hosts")))
        if lost:
            return {**self._completed(), "failed": True,
                    "msg": f"{compact_hosts(lost)}: the connection was lost. If a guard is armed on the node, the node "
                           "rolls back when the guard expires"}
        return self._completed()

    def _delay_of_batch(self) -> str:
        """Return what to add to the error of a host whose guard has kept running while other hosts did not answer."""
        silent = TIMED_OUT.all()
        if not silent or self._value("inventory_hostname") in silent or not self._value("fleet_is_armed"):
            return ""
        return f". Its guard kept running while the batch waited for {compact_hosts(list(silent))}"

    def _after_failure(self) -> tuple[str, str]:
        """Return the outcome of a host on which a task has failed, and what to add to the error."""
        rollback, failure = self._value("fleet_rollback"), self._value("ansible_failed_result")
        if rollback.get("failed") and TIMED_OUT.get(self._value("inventory_hostname")):
            return outcomes.FAILED, ". The node rolls back by itself when its guard expires."
        if rollback.get("failed"):
            return outcomes.UNCONFIRMED, (f". The controller could not roll the node back ({error_of(rollback)}). The "
                                          "node rolls back by itself when its guard expires.")
        if not rollback.get("skipped"):
            return outcomes.ROLLED_BACK, ". The node was rolled back."
        if self._value("fleet_is_confirmed"):
            return outcomes.FAILED, ". The node keeps its new rules."
        if failure.get("unreachable_node"):
            return outcomes.UNREACHABLE, ""
        return outcomes.REFUSED if failure.get("refused") else outcomes.FAILED, ""

    def _completed(self) -> dict[str, Any]:
        changed = [name for name, one in self._results().items() if one.get("changed")]
        return {"outcome": [outcomes.CHANGED if changed else outcomes.UNCHANGED, ", ".join(changed)]}

    def _select_run(self) -> dict[str, Any]:
        hosts, read = self._value("ansible_play_hosts_all"), self._value("ansible_play_hosts")
        fleet = runs.FleetRuns({host: self._variables.raw["hostvars"][host]["fleet_status"] for host in read})
        selected, notes = str(self._value("fleet_wanted_run")), []
        try:
            if selected == runs.NEWEST:
                left_out = set(self._value("groups")["all"]) - set(hosts) if self._value("ansible_limit") else set()
                selected = fleet.newest(set(hosts) - set(read),
                                        runs.last_run_on(self._value("fleet_dir"), left_out) if left_out else "")
                notes.append(f"The newest run{' within --limit' if left_out else ''} is {fleet.describe(selected)}.")
            choices = fleet.choose(selected)
        except runs.SelectionError as error:
            notes = [f"{error} No node was changed."]
            if error.run_id:
                target = "the last change of each node" if error.run_id == runs.LAST_PER_NODE else "that run"
                notes += [f"To undo {target}:", f"  {rollback_command(error.run_id)}"]
            return {"failed": True, "msg": "\n".join(notes), "notes": notes,
                    "outcomes": [[outcomes.NOT_REACHED, "", list(read)]]}
        if not any(choice.undo for choice in choices.values()):
            notes.append("There is nothing to roll back. To undo an earlier run, name it in nodenet_rollback_run.")
        return {"choices": {host: choice._asdict() for host, choice in choices.items()}, "notes": notes}

    def _rolled_back(self) -> dict[str, Any]:
        result = self._value("fleet_rollback")
        choice = runs.Choice(**self._variables.raw["fleet_selection"]["choices"][self._value("inventory_hostname")])
        if not choice.undo:
            return {"outcome": [outcomes.UNCHANGED, choice.details]}
        details = f"{choice.details}: {', '.join(result['restored']) or 'nothing to restore'}"
        if not result["changed"]:
            return {"outcome": [outcomes.UNCHANGED, details]}
        return {"outcome": [outcomes.CHANGED if self._task.check_mode else outcomes.ROLLED_BACK, details]}

    def _plan(self) -> EnforcedPlan | None:
        if not self._value("fleet_by_plan"):
            return None
        current = self._value("fleet_current_endpoints")
        if current and self._variables.is_on("nodenet_planned_input"):
            raise ValueError("nodenet_planned_input: true contradicts nodenet_current_endpoints: true. Set one of them "
                             "to false")
        return EnforcedPlan(self._value("fleet_plan_file"), self._value("nodenet_plan"), current)

    def _probes(self) -> list[dict[str, Any]]:
        return list(probe_steps(self._value("nodenet_probes") or []))

    def _results(self) -> dict[str, Any]:
        """Return the registered results of the modules that have run on this host."""
        found = {name: self._variables.raw.get(f"{prefix_of(name)}_result") for name in MODULE_ORDER}
        return {name: result for name, result in found.items() if result and not result.get("skipped")}
