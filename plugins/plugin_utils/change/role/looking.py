# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The first task of the role: reads the variables of one host, looks at its node, and adds its changes to the review.

A host without changes is done after this task, unless the changes of another host need a verdict. The look of a new
node waits for the options of the others, and ends in a later task; see ``new_nodes.py``. So does one that needs
the addresses of the others; see ``play_nodes.py``.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from ansible import context
from ansible.errors import AnsibleActionFail, AnsibleConnectionFailure, AnsibleError
from ansible.utils.display import Display

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.netfilter.nftables.own_table import FLOATING_IP_MODULE
from ...common.cluster.selection import IGNORED_BY_FOLLOW
from ...common.command_state import STATE
from ...common.node.membership import NO_NODE
from ...common.report.groups import ModuleResult
from ...common.report.results import UNREACHABLE
from ...common.run_store import once_per_run
from ...common.runtime.private_names import hide_source, play_id, task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.runtime.time_limit import set_timeout
from ...common.selection.host_pattern import count_beyond_limit
from ...common.step import INPUT_ERRORS
from ...common.terminal import show_warning
from ...common.variables.settings import KUBE_PROXY, Variables
from ..journal.entries import JournalStep, all_entries, enter
from ..journal.outcomes import SKIPPED, Outcome
from ..journal.records import Done, Looked
from ..journal.result import REMOVE, ROLE, written_modules
from ..look.clearance import StoppedError, stop_unless_allowed
from ..look.host_record import HostRecord
from ..look.host_settings import HostSettings
from ..look.host_steps import HasStoredParts, HostSteps, KeptByProxy
from ..look.modules import NodeModules
from ..look.node_plan import HostRefusedError, NodePlan, compare_input, node_plan, refuse_obstacles, step_errors
from ..look.system_changes import note_system_changes
from ..look.task_output import PACKAGES, task_result
from ..records.host_changes import HostChanges
from ..records.machines import note_machines
from ..records.store import ReviewedUse, ReviewStore, add_record, read_record
from ..report.window import describe_selection
from ..write.earlier_runs import guard_problem, with_earlier_runs
from ..write.node_write import install_packages
from ..write.result import begin_result
from ..write.runs import enter_run, log_directory
from ..write.undo import roll_back_run
from .entry import HostEntry
from .filter_checks import refuse_unfiltered
from .left_out import has_left_out, note_left_out
from .new_nodes import other_nodes, waits_for_others
from .plan import as_saved, remove_last_review
from .play_hosts import with_other_hosts
from .play_nodes import HostsOfLook, closed_beyond_limit
from .playbook_uses import later_hosts, serial_batches
from .protections import check_strategy, free_strategy
from .request import RoleRequest
from .source_moves import note_sources, with_sources
from .summary import finish_earlier_uses
from .uses import joined_record


class HostLook:
    """The task on one host."""

    def __init__(self, action: Any, variables: Variables, request: RoleRequest,
                 waiting: HostRecord | None = None) -> None:
        """``action``: the plugin of the task. ``waiting``: the record of a look that this task finishes."""
        self._action, self._task, self._request = action, task_of(action), request
        self._host, self._play = str(variables.raw["inventory_hostname"]), play_id(self._task.get_play())
        self.record = waiting or HostRecord(self._host, HostRecord.read(self._host).reviews)
        if waiting is None:
            self.record.begin_review(f"{self._play if request.joins_review else f'own-{self._play}'}-{request.kind}")
        self._waits = False
        self._entry = HostEntry(action, variables, request, self.record)
        self._variables, self._is_check = self._entry.given, self._entry.is_check
        #: What is known about the use, also if a variable turns out to be invalid.
        self._use: dict[str, Any] = {"needs_all_hosts": request.is_whole_change}

    def run(self) -> dict[str, Any]:
        """Return the result of the task. It tells the next one whether a verdict follows."""
        record = self.record
        if not self._entry.parts:
            return shown_as_skipped()
        try:
            result = self._finish_waiting(record.settings) if record.settings else self._look()
        except StoppedError:
            record.save()
            raise
        except HostRefusedError as error:
            self._fail(str(error), is_refused=True)
            result = shown_as_skipped() if self._is_stopping() else {"failed": True, "msg": record.error}
        except AnsibleConnectionFailure as error:
            self._fail(f"{UNREACHABLE}: {error.message}")
            raise
        except (AnsibleError, *INPUT_ERRORS) as error:
            self._fail(str(getattr(error, "message", error)))
            hide_source(self._task)
            result = {"failed": True, "msg": record.error}
        if result.get("failed") and not self._task.ignore_errors:
            # Ansible prints all fields of a failure, and the host runs no task that reads them.
            return result
        return {**result, "is_joined": record.is_joined, "waits": self._waits, "review": record.review,
                "is_in_step": not free_strategy(self._task.get_play())}

    def _begin(self) -> None:
        """Do what must happen even if a variable is invalid."""
        entry, record, is_real_command = self._entry, self.record, not context.CLIARGS.get("check")
        # A play of the user may have repaired the node.
        STATE.timed_out.discard(self._host)
        record.folder = log_directory(self._variables)
        finish_earlier_uses(self._play, waits=self._is_check)
        if is_real_command and not self._request.plan_name:
            record.command = self._request.command
            once_per_run(f"result {record.review}", (), self._begin_result)
        stop_unless_allowed(self._host, JournalStep.LOOK, self._task)
        if entry.makes_plan and not self._request.plan_name:
            remove_last_review(self._variables, self._request.role, entry.folder)
        self._describe_use()

    def _describe_use(self) -> None:
        entry = self._entry
        if entry.makes_plan:
            self._use["report_folder"] = entry.folder
        if entry.is_pinned:
            self._use.update(is_pinned=True, needs_all_hosts=True)
            if self._is_check:
                STATE.pinned_checks.add(self._host)
        if entry.has_rules:
            self._use["fail_on"] = entry.fail_on()

    def _begin_result(self, _path: str) -> None:
        """Let the command end with a result, also for its later plays."""
        later = self._later_hosts()
        if later or not self._is_check:
            hosts = sorted({*self._hosts("ansible_play_hosts_all"), *later})
            begin_result(REMOVE if self._request.removes else ROLE, hosts, self._variables)

    def _look(self) -> dict[str, Any]:
        self._begin()
        steps = HostSteps(self._action, self._variables.raw)
        try:
            return self._look_with_settings(steps)
        except KeptByProxy:
            self._entry.leave_services_to_proxy()
        except HasStoredParts as answer:
            self._entry.remove_stored(*answer.args)
        return self._look_with_settings(steps)

    def _look_with_settings(self, steps: HostSteps) -> dict[str, Any]:
        record = self.record
        settings = record.settings = with_sources(self._task, self._variables, self._entry.settings(), record.review)
        if self._entry.is_left_out:
            return self._leave_out(settings)
        if not settings.steps:
            self._enter_look()
            record.save()
            return shown_as_skipped()
        set_timeout(self._action, self._host, settings.timeout)
        modules = NodeModules(steps, record, settings)
        if settings.modules and not settings.is_removal:
            note_machines(self._action, self._variables, settings.export.path if settings.export else "")
        if problem := settings.window.lost_protections(self._host):
            raise HostRefusedError(problem)
        compare_input(settings)
        return self._first_look(modules)

    def _first_look(self, modules: NodeModules) -> dict[str, Any]:
        """Look at the node, or prepare the look that ends when the other hosts have been read."""
        record, settings = self.record, modules.settings
        hosts = HostsOfLook(modules, self._variables)
        lacks_hosts = hosts.prepare()
        # Only a look tells whether a node is new.
        is_read_later = lacks_hosts and KUBE_PROXY not in settings.modules
        installed, done = ({}, {}) if is_read_later else self._read_node(modules, is_first=True)
        if not (hosts.compare() or lacks_hosts or waits_for_others(settings, self._variables)):
            return self._finish(modules, installed, done)
        self._waits = True
        record.save()
        with ReviewStore.locked() as store:
            looks = store.looks_of(record.review)
            looks.has_waiting = looks.needs_verdict = True
        return modules.steps.with_ansible_fields(done)

    def _finish_waiting(self, settings: HostSettings) -> dict[str, Any]:
        """Look at a node again if the other nodes have something to tell."""
        self._describe_use()
        set_timeout(self._action, self._host, settings.timeout)
        modules = NodeModules(HostSteps(self._action, self._variables.raw), self.record, settings)
        is_new = waits_for_others(settings, self._variables)
        if others := is_new and other_nodes(self._action, self._variables, settings, self.record.review):
            modules.options(KUBE_PROXY).values["other_nodes"] = others
        self.record.is_joined = False
        if HostsOfLook(modules, self._variables).add_options() or others:
            return self._finish(modules, *self._read_node(modules))
        return self._finish(modules, note_system_changes(modules), {})

    def _finish(self, modules: NodeModules, installed: dict[str, Any], done: dict[str, Any]) -> dict[str, Any]:
        """Add the changes to the review, and return the result of the task. Arguments: from ``_read_node``."""
        record, settings, entry = self.record, modules.settings, self._entry
        shown = self._shown(modules, installed, done)
        self._check_protections(modules)
        if not self._is_check and (record.work or settings.window.has_current_endpoints):
            record.settings = settings._replace(
                reach=entry.reach(), expectations=with_other_hosts(self._action, entry.variables, settings))
        self._enter_own_guards(settings)
        if not self._request.is_first_play:
            note_left_out(modules)
        if note_sources(modules, self._variables) or has_left_out():
            with ReviewStore.locked() as store:
                store.looks_of(record.review).needs_verdict = True
        self._add_to_review(modules)
        self._enter_look()
        if Display().verbosity > 2:
            shown = {**shown, "invocation": {"module_args": modules.sent}}
        return modules.steps.with_ansible_fields(shown)

    def _enter_own_guards(self, settings: HostSettings) -> None:
        """Enter the run of ``node_guard``. An earlier command may have armed its guard."""
        if self.record.work and not self._is_check:
            for run_id in {settings.steps[module].values.get("guard") or "" for module in settings.modules} - {""}:
                enter_run(self.record.folder, run_id, [self._host])

    def _leave_out(self, settings: HostSettings) -> dict[str, Any]:
        """Skip a host that is no Node. Raises ``HostRefusedError`` if a pinned plan has its rules."""
        if (plan := settings.window.plan) and plan.has_host(self._host):
            raise HostRefusedError(f"this host is in the plan, but is now {NO_NODE}")
        self._enter_look()
        self.record.save()
        if self.record.command:
            enter(Done(Outcome(SKIPPED, NO_NODE)), self._host)
        has_report = self._entry.has_rules and self._entry.modules if self._is_check else self.record.command
        return shown_as_skipped() if has_report else {"warnings": [f"{self._host}: {NO_NODE}"]}

    def _read_node(self, modules: NodeModules, is_first: bool = False) -> tuple[dict[str, Any], dict[str, Any]]:
        """Fill the record. Return the results of the package manager's check and of ``_clear_the_way``."""
        is_check = self._is_check or modules.settings.is_removal
        modules.look(is_check, is_first)
        installed, done = note_system_changes(modules), {}
        if not self._is_check and (done := self._clear_the_way(modules)):
            modules.look(is_check)
            installed = note_system_changes(modules)
        if errors := step_errors(modules):
            raise AnsibleActionFail(errors)
        return installed, done

    def _shown(self, modules: NodeModules, installed: dict[str, Any], done: dict[str, Any]) -> dict[str, Any]:
        """Return what the task shows. Raises ``AnsibleError`` and ``HostRefusedError``."""
        record = self.record
        results = {step: known.result for step, known in record.results.items() if not known.result.get("failed")}
        self._warn_about_selection(results)
        if self._request.is_first_play:
            # The later play reports the changes, and notifies the handlers.
            return {}
        if self._is_check:
            # The review beside a running kube-proxy prepares the handover, so it only warns.
            refuse_obstacles(modules, left_out=[KUBE_PROXY])
            return task_result(self._host, {**({PACKAGES: installed} if installed else {}), **results},
                               is_summarised=True)
        if problem := guard_problem(modules):
            raise AnsibleActionFail(problem)
        refuse_obstacles(modules)
        if record.work or modules.settings.is_removal:
            # The summary and the write show the rest.
            return done
        return self._result_without_work(results, done)

    def _warn_about_selection(self, results: dict[str, dict[str, Any]]) -> None:
        if self._variables.raw.get("nodenet_select") and any(result.get("followed") for result in results.values()):
            show_warning(IGNORED_BY_FOLLOW)

    def _result_without_work(self, results: dict[str, dict[str, Any]], done: dict[str, Any]) -> dict[str, Any]:
        """No summary follows for such a host, so the task shows its warnings. ``done``: from ``_clear_the_way``."""
        shown = task_result(self._host, results)
        of_entries = [f"{self._host}: {text}" for text in self.record.effect_warnings]
        return {**shown, **done, "warnings": [*done.get("warnings", ()), *shown.get("warnings", ()), *of_entries]}

    def _clear_the_way(self, modules: NodeModules) -> dict[str, Any]:
        """Change what keeps a real run from reading the node's true state. Return the result, if there is one."""
        record = self.record
        if record.other_guard.get("is_expired"):
            # The timer of that guard should have done this already.
            rollback = roll_back_run(modules, {"run_id": record.other_guard["guard"]["run_id"]},
                                     "its guard had expired")
            return {} if rollback.failure else {"changed": True}
        lacks_commands = record.missing and any(result.get("failed") for result in modules.results().values())
        return install_packages(modules) if lacks_commands and not self._use["needs_all_hosts"] else {}

    def _check_protections(self, modules: NodeModules) -> None:
        """Raise ``ValueError`` if the changes cannot get what the variables demand. A check fails like its write."""
        if FLOATING_IP_MODULE in self.record.work and modules.results()[FLOATING_IP_MODULE].get("changed"):
            refuse_unfiltered(self._entry.variables, modules.settings.steps,
                              (self.record.outlook or {}).get("addresses"))
        is_last_word = not self._is_check or (context.CLIARGS.get("check") and not self._request.is_first_play)
        if not (is_last_word and self._changes_traffic(modules)) or self._request.removes:
            return
        check_strategy(self._entry.window_settings, self._variables, self._is_check)
        # A review makes the plan that a strict write needs.
        if not self._is_check:
            modules.settings.window.check_protections()

    def _changes_traffic(self, modules: NodeModules) -> bool:
        if not self._is_check:
            return self.record.changes_traffic
        return self.record.sets_sysctls or any(result.get("changed") for result in modules.results().values())

    def _add_to_review(self, modules: NodeModules) -> None:
        record, settings = self.record, modules.settings
        # A host without modules is in the plan, too. Otherwise it could not be written with the others.
        has_review = self._entry.has_rules or settings.modules
        is_judged = (has_review and (self._is_check or self._entry.is_pinned)) or modules.sysctl_harms()
        if is_judged or (not self._is_check and (record.work or settings.is_removal)):
            self._join(self._changes(modules))
            self._warn_about_partial_review(modules)
            return
        record.save()
        with ReviewStore.locked() as store:
            store.looks_of(record.review).has_unjoined = True

    def _changes(self, modules: NodeModules) -> HostChanges:
        """Return the changes, with their effects together with those that earlier roles have found on the host."""
        own = node_plan(modules)
        plan, earlier = own, self._earlier_changes()
        others = {name: module for name, module in earlier.by_module.items() if name not in own.results}
        if others:
            modules.sent, self.record.outlook = {**earlier.sent, **modules.sent}, None
            results = {name: own.results.get(name) or _for_outlook(others[name])
                       for name in MODULE_ORDER if name in modules.sent}
            plan = NodePlan(results, modules.outlook(results, is_gate=True))
        changes = plan._replace(results=modules.with_causes(*plan)).changes(modules)
        changes = with_earlier_runs(modules, changes._replace(
            modules=[replace(others.get(module.name, module), causes=module.causes) for module in changes.modules]))
        changes = changes._replace(warnings=[*changes.warnings, *closed_beyond_limit(changes, self._task,
                                                                                     self._variables)])
        return as_saved(changes, self._entry, modules, own, is_later_part=bool(others))

    def _earlier_changes(self) -> HostChanges:
        has_written = not context.CLIARGS.get("check") and self._host in written_modules(all_entries())
        if not (self._is_check and self._request.joins_review) or has_written:
            return HostChanges(self._host)
        records = (read_record(use.name, self._host) for use in ReviewStore.read().parts)
        return joined_record(self._host, list(filter(None, records)))

    def _fail(self, error: str, is_refused: bool = False) -> None:
        """Note why the host has failed. The summary names it, also if the play ignores or rescues the failure."""
        record = self.record
        record.error, record.is_refused = error, is_refused
        if self._is_stopping() or (self._is_check and self._entry.has_rules):
            self._join(HostChanges(self._host, error=error, has_wrong_cluster=record.has_wrong_cluster))
        else:
            record.results = {}
            record.save()
        self._enter_look()

    def _is_stopping(self) -> bool:
        """Return whether the failure of this host keeps the others from being written."""
        return bool(self._use["needs_all_hosts"] or self.record.has_wrong_cluster)

    def _join(self, changes: HostChanges) -> None:
        record = self.record
        record.results, record.outlook, record.is_joined = {}, None, True
        with ReviewStore.locked() as store:
            use = store.use(record.review) or self._new_use(store)
            for name, value in self._use.items():
                setattr(use, name, getattr(use, name) or value)
            record.save()
            add_record(use, changes)
            store.looks_of(record.review).needs_verdict = True

    def _new_use(self, store: ReviewStore) -> ReviewedUse:
        request, variables = self._request, self._variables
        is_part = self._is_check and request.joins_review
        store.uses.append(ReviewedUse(
            self.record.review, request.kind, self._hosts("ansible_play_hosts_all"), self._later_hosts(), is_part,
            count_beyond_limit(variables, self._task), is_check=self._is_check, own_name=request.plan_name,
            selection=describe_selection(variables.get("ansible_inventory_sources") or (),
                                         _pattern_of(self._task.get_play().hosts), variables.get("ansible_limit")),
            serial_batches=serial_batches() if is_part else []))
        return store.uses[-1]

    def _warn_about_partial_review(self, modules: NodeModules) -> None:
        """Warn that a real run judges losses without all hosts, unless an earlier play has judged them."""
        strategy = free_strategy(self._task.get_play())
        has_serial = len(self._hosts("ansible_play_batch")) < len(self._hosts("ansible_play_hosts"))
        # The default gate refuses no floating IP that follows its pod, so it is no reason for a warning in each run.
        settings = modules.settings
        can_refuse = any([settings.gate.has_own_effects, settings.gate.accepted, settings.expectations.entries,
                          self._entry.is_pinned])
        if self._is_check or not (can_refuse and (strategy or has_serial)):
            return
        if self._host not in ReviewStore.read().passed(self._request.kind):
            show_warning(
                f"With {f'the strategy {strategy}' if strategy else 'serial'}, this run cannot judge the losses of all "
                "hosts before its first write. It can stop after some hosts have changed, and refuse a floating IP "
                "that only moves. Check all hosts in a first play, which imports the role "
                f"metal.nodenet.{self._request.role} with tasks_from: review")

    def _enter_look(self) -> None:
        """Enter what the host has to do, or why it cannot. Nothing that a mere check finds is part of a result."""
        record = self.record
        if record.command:
            has_answered = record.seconds > 0 and bool(record.settings and record.settings.modules)
            enter(Looked(record.work, record.error, record.is_refused,
                         bool(record.other_guard) if has_answered else None), self._host)

    def _later_hosts(self) -> list[str]:
        if not self._request.joins_review:
            return []
        return later_hosts(sum(name.startswith(self._play) for name in self.record.reviews))

    def _hosts(self, variable: str) -> list[str]:
        return list(map(str, self._variables.get(variable)))


def _pattern_of(hosts: Any) -> str:
    return ",".join(map(str, hosts)) if isinstance(hosts, list) else str(hosts)


def _for_outlook(module: ModuleResult) -> dict[str, Any]:
    """Return the fields of an earlier role's result that decide what the node compares."""
    return {"plan_sha256": module.plan_sha256, "traffic": module.traffic, "option_changes": module.option_changes,
            "followed": module.is_followed, "findings": []}
