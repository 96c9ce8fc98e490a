# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The two tasks of apply.yml that compare all nodes with the plan before the first one changes."""

from __future__ import annotations

import json
from typing import Any

from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import NodeModules
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import OF_EXPECTATIONS, terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.expectations import count_expectations
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import Fleet, read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.refusal import (
    advice,
    not_as_planned,
    refusal,
    refusal_texts,
    unused_warnings,
    with_advice,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.decision import (
    JUDGED_PATHS,
    TAKEN_OVER,
    check_node,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.host_notes import HostNotes
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import error_of, results_folder
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.values import first_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import shown_as_skipped
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.time_limit import TIMED_OUT
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import INPUT_ERRORS, Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.evaluated_once import forget_values

#: The outcome and the reason for each host that was compared. The reason is empty if the host is as planned.
_COMPARED = HostNotes("compared")
_RESULTS = "nodenet-compared-results"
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
        JUDGED_PATHS.discard(self.host)
        try:
            modules = NodeModules(self, self.variables, cluster)
            plan, failure = check_node(modules, Window.of_host(self.host), judges_losses)
            if judges_losses and not failure:
                if plan.outlook:
                    plan = plan._replace(results=modules.with_causes(*plan))
                plan.record(_RESULTS, self.host, modules.gate)
                if plan.paths:
                    JUDGED_PATHS.add(self.host, plan.paths)
        except INPUT_ERRORS as error:
            failure = {"failed": True, "msg": str(error)}
        outcome = outcomes.FAILED if TIMED_OUT.get(self.host) else outcomes.REFUSED
        if failure and failure.get("unreachable_node"):
            outcome = outcomes.UNREACHABLE
        _COMPARED.add(self.host, json.dumps([outcome, error_of(failure or {})]))
        return shown_as_skipped(bool(failure))

    def _judge_all(self, judges_losses: bool) -> dict[str, Any]:
        compared = _COMPARED.all()
        _COMPARED.clear()
        passed = [host for host, text in compared.items() if not json.loads(text)[1]]
        fleet = _judge_losses(passed) if judges_losses else Fleet()
        losses = _refusals(fleet)
        compared.update({host: json.dumps([outcomes.REFUSED, problem]) for host, problem in losses.items()})
        groups: dict[tuple[str, str], list[str]] = {}
        for host in self.variables.get("ansible_play_hosts_all"):
            outcome, problem = outcomes.FAILED, "its variables are invalid, see the error above"
            if host in compared:
                outcome, problem = json.loads(compared[host])
            if problem:
                groups.setdefault((outcome, problem), []).append(host)
        if not groups:
            return {}
        JUDGED_PATHS.clear()
        stopped = {host: problem for (_outcome, problem), hosts in groups.items() for host in hosts}
        message = _message(groups, stopped, has_only_losses=losses.keys() == stopped.keys())
        return {"failed": True, "outcomes": [[*outcome, hosts] for outcome, hosts in groups.items()],
                "msg": with_advice(message, fleet.verdict)}


def _message(groups: dict[tuple[str, str], list[str]], stopped: dict[str, str], has_only_losses: bool) -> str:
    if has_only_losses:
        return f"{compact_hosts(stopped)}: {_REFUSED}"
    return not_as_planned(stopped, [host for (outcome, _problem), hosts in groups.items()
                                    if outcome == outcomes.UNREACHABLE for host in hosts])


def _refusals(fleet: Fleet) -> dict[str, str]:
    refusing = dict.fromkeys(host for harm in fleet.verdict.refused for host in harm.hosts)
    return {host: refusal(fleet.verdict, first_of(refusal_texts(fleet.verdict, fleet.entries, host), ". "))
            for host in refusing}


def _judge_losses(hosts: list[str]) -> Fleet:
    """Return the verdict with its summary. Note the floating IPs that move, for the check before each batch."""
    shown = {host: Window.of_host(host).shown_losses(host) for host in hosts}
    fleet = read_fleet(results_folder(_RESULTS), sorted(hosts), {}, shown)
    TAKEN_OVER.clear()
    for address in fleet.verdict.taken_over:
        TAKEN_OVER.add(address)
    for warning in unused_warnings(fleet.verdict):
        Display().warning(printable(warning))
    lines = terminal_lines([entry for entry in fleet.entries if entry.is_accepted or entry.kind in OF_EXPECTATIONS])
    last = [count_expectations(fleet.expectations), *advice(fleet.verdict)]
    for text in (*(line for line, _is_red in lines), *filter(None, last)):
        show(printable(text))
    return fleet
