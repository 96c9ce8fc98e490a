# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the role ``node`` write as apply does, for ``node_probe_expectations``.

The guarded write follows the verdict. The later task of each module returns its result. No other way may change rules.
"""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.utils.display import Display

from ....module_utils.agent.last_applied import MODULE_ORDER
from ...common.report.output import show_report
from ...common.runtime.private_names import hide_source, task_of
from ...common.runtime.python import NEWER_PYTHON
from ...common.variables.settings import Options
from ...common.written import written_modules
from ..look.clearance import STOPPED, note_refusal, stop_if_refused
from ..look.host_record import STORED, HostRecord
from ..pin.window_settings import TRIES
from ..records.host_changes import HostChanges
from ..records.store import ReviewStore, read_records
from ..write import outcomes, runs
from ..write.armed_guards import take_descriptions
from ..write.guarded import announce_run, begin_write, write_rules
from ..write.outcomes import Outcome, Outcomes
from ..write.trials.batch import take_senders
from ..write.trials.results import summarise_trials
from .steps import RoleSteps, strategy_out_of_step


def needs_guard(role: RoleSteps, record: HostChanges) -> bool:
    """Return whether a host has something to write under a guard. Raises ``ValueError`` if it cannot get one."""
    if not any(module.changed for module in record.modules):
        return False
    obstacle = _obstacle(role)
    if any(module.plan_sha256 for module in record.modules):
        if obstacle:
            raise ValueError(_refusal(obstacle))
        role.window.check_protections()
    return not obstacle


def _obstacle(role: RoleSteps) -> str:
    if role.name != "node":
        return f"the role {role.name} has no guard. Use the role node, or metal.nodenet.apply"
    if strategy := strategy_out_of_step(task_of(role.action).get_play()):
        return f"the strategy {strategy} does not keep the hosts of a batch together. Use the strategy linear"
    return ""


def _refusal(obstacle: str) -> str:
    return f"{TRIES}: the rules are not written, because {obstacle}"


def forbid_changes(role: RoleSteps, module: str, options: Options) -> None:
    """Keep the task of a module from changing rules without a guard. Raises ``AnsibleError`` if it would."""
    result = role.result_without_write(module, options)
    if result is None:
        return
    if result.get("plan_sha256"):
        raise AnsibleActionFail(_refusal(_obstacle(role) or (
            "no guard is armed: tags or --start-at-task have skipped a task, one has failed, or the node has just "
            "changed. Run the whole role again")))
    # This is the checksum of a plan without changes.
    options.values["expect_plan"], options.variables["expect_plan"] = "", TRIES


def begin_role_write(role: RoleSteps) -> dict[str, Any]:
    """Return the result of ``begin_write`` for the changes that the verdict has approved."""
    stop_if_refused(role.host, task_of(role.action))
    record = read_records(role.record.review, [role.host])[role.host]
    with ReviewStore.locked() as store:
        # A node can undo only its last run, so a second use of the role on it is a new one.
        if all(role.host in hosts for hosts in list(store.role_runs.values())[-1:]):
            store.role_runs[runs.new_run_id()] = []
            announce_run(list(store.role_runs)[-1], role.window)
        run_id = list(store.role_runs)[-1]
        store.role_runs[run_id].append(role.host)
    python = max((known.result.get(NEWER_PYTHON, "") for known in role.record.results.values()), default="")
    return {**begin_write(role, role.window, record, run_id, runs.controller_directory(role.variables)),
            "python": python}


def write_role_rules(role: RoleSteps, run_id: str, has_trials: bool) -> dict[str, Any]:
    """Return the result of ``write_rules``, and keep those of the modules for their tasks."""
    record = role.record
    record.steps = [step for step in record.steps if step == STORED or step in MODULE_ORDER]
    record.forget_results()
    result = write_rules(role, role.window, run_id, has_trials)
    record.forget_results()
    record.written = result.pop("modules", {})
    # The tasks of the modules print it.
    result.pop("diff", None)
    record.save()
    return result


def note_failure(host: str, outcome: Outcome) -> None:
    """Keep the outcome of a host for the end of its batch."""
    record = HostRecord.read(host)
    record.written, record.outcome = {}, list(outcome)
    record.save()


def end_batch(role: RoleSteps) -> dict[str, Any]:
    """Print what the connections have shown. After a failure, also print the outcome of each host, and stop all."""
    hosts, remaining, batch = (list(map(str, role.variables.get(f"ansible_play_{name}")))
                               for name in ("hosts_all", "hosts", "batch"))
    records = [record for record in map(HostRecord.read, hosts) if record.review == role.record.review]
    tried = summarise_trials(take_senders())
    if not any(record.outcome or (record.needs_guard and record.host not in remaining) for record in records):
        show_report(tried)
        return {}
    table, guards = Outcomes(hosts, check_mode=False), take_descriptions()
    for record in records:
        table.host_ended(record.host, _outcome(record, record.host in remaining, record.host in batch))
    show_report([*guards, *table.format(Display().columns).splitlines(), *tried])
    # All hosts of the batch fail with this task. If the play rescues or ignores that, later writes still stop.
    note_refusal(hosts, STOPPED)
    hide_source(task_of(role.action))
    return {"failed": True, "msg": STOPPED}


def _outcome(record: HostRecord, is_in_play: bool, is_in_batch: bool) -> Outcome:
    if record.outcome:
        return Outcome(*record.outcome)
    if not is_in_play:
        return Outcome(outcomes.FAILED, record.error or "it has left the run, see above")
    if modules := written_modules().get(record.host):
        return Outcome(outcomes.CHANGED, ", ".join(modules))
    has_changes = any(known.result.get("plan_sha256") for known in record.results.values())
    return Outcome(outcomes.NOT_REACHED if is_in_batch and has_changes else outcomes.UNCHANGED)
