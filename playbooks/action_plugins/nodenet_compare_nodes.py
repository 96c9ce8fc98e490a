# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The two tasks of apply.yml that compare all nodes with the plan before the first one changes."""

from __future__ import annotations

from typing import Any

from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.outcomes import Outcome
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.clearance import note_refusal, note_told
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import NodeModules
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import check_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import (
    OF_APPLY,
    ReviewStore,
    VerdictNotes,
    read_records,
    save_record,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import OF_EXPECTATIONS, terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.expectations import count_expectations
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import Fleet, judge_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.refusal import (
    advice,
    not_as_planned,
    refusal,
    refusal_texts,
    unused_warnings,
    with_advice,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.earlier_runs import (
    guard_problem,
    with_earlier_runs,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.running_batch import batches_of, limits_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import error_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.values import first_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import shown_as_skipped
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.time_limit import TIMED_OUT
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import INPUT_ERRORS, Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.evaluated_once import forget_values

_REFUSED = "the run would break connections, the table shows which. No node was changed"


class ActionModule(Step):
    """Compare one node. With ``judges_all``, fail unless all nodes are as planned."""

    ARGUMENTS = {"judges_all": {"type": "bool", "default": False}, "cluster": {"type": "str", "default": ""},
                 # Some host refuses losses, so the results of all are summarised as in a plan.
                 "judges_losses": {"type": "bool", "default": False}}

    def step(self, judges_all: bool, cluster: str, judges_losses: bool) -> dict[str, Any]:
        """Return a task as skipped if its node is not as planned. The table shows the reason."""
        if judges_all:
            return self._judge_all(judges_losses)
        forget_values(self.host)
        try:
            record = self._compare(cluster, judges_losses)
        except INPUT_ERRORS as error:
            record = HostChanges(self.host, error=" ".join(str(error).split()))
        save_record(OF_APPLY, record)
        return shown_as_skipped(bool(record.error))

    def _compare(self, cluster: str, judges_losses: bool) -> HostChanges:
        modules, window = NodeModules(self, self.variables, cluster), Window.of_host(self.host)
        modules.counts_triable, modules.is_reviewed = window.tries_connections, judges_losses
        if window.plan:
            modules.include_system()
        plan, failure = check_node(modules, window, judges_losses)
        if failure:
            return HostChanges(self.host, error=error_of(failure), is_unreachable=bool(failure.get("unreachable_node")))
        # Arming rolls back a guard that has expired.
        can_go_on = self._task.check_mode or modules.record.other_guard.get("is_expired")
        if not can_go_on and (problem := guard_problem(modules)):
            return HostChanges(self.host, error=problem)
        if not plan.results:
            return HostChanges(self.host)
        if judges_losses and plan.outlook:
            plan = plan._replace(results=modules.with_causes(*plan))
        return with_earlier_runs(modules, plan.record(self.host, modules.gate, window.shown_losses(self.host)))

    def _judge_all(self, judges_losses: bool) -> dict[str, Any]:
        hosts = self.variables.get("ansible_play_hosts_all")
        records = read_records(OF_APPLY, sorted(hosts))
        passed = [record for record in records.values() if not record.error]
        fleet = _judge_losses(passed) if judges_losses else Fleet()
        losses = _refusals(fleet)
        groups: dict[tuple[str, str], list[str]] = {}
        for host in hosts:
            outcome = Outcome(outcomes.REFUSED, losses[host]) if host in losses else _outcome(records.get(host))
            if outcome.details:
                groups.setdefault(outcome, []).append(host)
        for warning in dict.fromkeys(warning for record in passed for warning in record.warnings):
            Display().warning(printable(warning))
        if not groups:
            limits = limits_of(Window.of_host(self.host), self.variables, self._task)
            with ReviewStore.locked() as store:
                store.batches = batches_of(hosts, records, store.verdict_notes.moves.values(), limits)
            return {}
        stopped = {host: problem for (_outcome, problem), hosts in groups.items() for host in hosts}
        message = _message(groups, stopped, has_only_losses=losses.keys() == stopped.keys())
        message = with_advice(message, fleet.verdict)
        note_refusal([], message, {host: outcome for outcome, hosts in groups.items() for host in hosts})
        note_told(self.host)
        return {"failed": True, "msg": message}


def _outcome(record: HostChanges | None) -> Outcome:
    """Return why a host stops the run. The details are empty if it is as planned."""
    if record is None:
        return Outcome(outcomes.FAILED, "its variables are invalid, see the error above")
    if record.is_unreachable:
        return Outcome(outcomes.UNREACHABLE, record.error)
    return Outcome(outcomes.FAILED if TIMED_OUT.get(record.host) else outcomes.REFUSED, record.error)


def _message(groups: dict[tuple[str, str], list[str]], stopped: dict[str, str], has_only_losses: bool) -> str:
    if has_only_losses:
        return f"{compact_hosts(stopped)}: {_REFUSED}"
    return not_as_planned(stopped, [host for (outcome, _problem), hosts in groups.items()
                                    if outcome == outcomes.UNREACHABLE for host in hosts])


def _refusals(fleet: Fleet) -> dict[str, str]:
    refusing = dict.fromkeys(host for harm in fleet.verdict.refused for host in harm.hosts)
    return {host: refusal(fleet.verdict, first_of(refusal_texts(fleet.verdict, fleet.entries, host), ". "))
            for host in refusing}


def _judge_losses(records: list[HostChanges]) -> Fleet:
    """Return the verdict with its summary. Note the floating IPs that move, for the check before each batch."""
    fleet = judge_fleet(records)
    with ReviewStore.locked() as store:
        store.taken_over = sorted(fleet.verdict.taken_over)
        store.note_verdict(VerdictNotes.of(fleet.verdict))
    for warning in unused_warnings(fleet.verdict):
        Display().warning(printable(warning))
    lines = terminal_lines([entry for entry in fleet.entries if entry.is_accepted or entry.kind in OF_EXPECTATIONS])
    last = [count_expectations(fleet.expectations), *advice(fleet.verdict)]
    for text in (*(line for line, _is_red in lines), *filter(None, last)):
        show(printable(text))
    return fleet
