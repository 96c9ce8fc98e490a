# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews the modules' own tasks with the look, the verdict and the report of a role.

:func:`review_tasks` runs the playbook ``review_tasks.yml``, whose two tasks call the other public functions.
"""

from __future__ import annotations

import json
import pickle
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ansible.errors import AnsibleError

from ....module_utils.harms.accepted_names import AcceptedNames
from ....module_utils.harms.gate import Gate
from ....module_utils.state_dir import DEFAULT_PATH
from ...change.judge.gate_variables import gate_of
from ...change.look.host_record import HostRecord
from ...change.look.host_settings import HostExpectations, HostSettings
from ...change.look.host_steps import HostSteps
from ...change.look.modules import NodeModules
from ...change.look.node_plan import node_plan, step_errors
from ...change.pin.window_settings import WindowSettings
from ...change.records.host_changes import HostChanges
from ...change.report.fleet import judge_fleet
from ...change.report.formats import format_entries
from ...change.report.refusal import unused_warnings
from ...change.report.write import write_review
from ...common.files import write_private
from ...common.node.membership import lacks_node
from ...common.node.rule_request import module_cluster
from ...common.report.groups import only_stores
from ...common.report.output import show_report
from ...common.run_store import run_folder
from ...common.runtime.time_limit import NodeTimeout
from ...common.step import INPUT_ERRORS
from ...common.variables.settings import Options, Variables
from ..isolation import CONTAINER_FILES
from .play_record import ModuleTask
from .task_steps import Steps, task_steps

_PLAYBOOK = str(CONTAINER_FILES / "review_tasks.yml")
_REQUEST, _LOOKS = "request.json", "nodenet-task-looks"


class TaskChange(NamedTuple):
    """What a change does to the own tasks of all hosts."""

    tasks: Sequence[ModuleTask]
    #: Those of the base, which have written the rules that the hosts have.
    earlier: Sequence[ModuleTask]
    #: The names of the trailers ``Accept-Loss``.
    accepted: Sequence[str] = ()
    #: The modules that a role runs, for each host on which one does.
    of_role: Mapping[str, Collection[str]] = {}


def review_tasks(change: TaskChange, folder: Path, run: Callable[[str, dict[str, str]], object]) -> list[Path]:
    """Return the saved reviews, as files of JSON. Usually there is one, and none if no task has or had rules.

    ``run`` runs a playbook with extra variables. The variable ``nodenet_hosts`` must select the hosts of the tasks.
    """
    request = {}
    for host in dict.fromkeys(task.host for task in (*change.tasks, *change.earlier)):
        tasks, earlier = ([task for task in side if task.host == host] for side in (change.tasks, change.earlier))
        # The name of a host that the playbook leaves accepts all its losses.
        may_leave = not (tasks or host in change.of_role) and AcceptedNames(change.accepted).covering([host])
        if looks := task_steps(tasks, earlier, change.of_role.get(host, ())):
            request[host] = {"looks": looks, "accepted": [*change.accepted, "*"] if may_leave else change.accepted}
    if not request:
        return []
    folder.mkdir(parents=True, exist_ok=True)
    write_private(str(folder / _REQUEST), json.dumps(request).encode())
    try:
        run(_PLAYBOOK, {"task_review_folder": str(folder)})
    finally:
        # Options can come from a vault.
        (folder / _REQUEST).unlink()
    return [folder / f"tasks-{position}.json" for position in range(max(len(own["looks"]) for own in request.values()))]


def look_at_tasks(action: Any, variables: Variables, folder: Path) -> None:
    """Keep what the tasks would change on the host of a task. ``action``: the plugin of that task."""
    host, request = str(variables.raw["inventory_hostname"]), json.loads((folder / _REQUEST).read_bytes())
    if host not in request:
        return
    gate, looks = gate_of(variables), []
    gate = gate._replace(accepted=[*gate.accepted, *request[host]["accepted"]])
    for steps in request[host]["looks"]:
        try:
            looks.append(_look(action, variables, steps, gate))
        except (AnsibleError, *INPUT_ERRORS) as error:
            looks.append(HostChanges(host, error=str(getattr(error, "message", error))))
    write_private(f"{run_folder()}/{_LOOKS}-{list(request).index(host)}", pickle.dumps(looks))


def _look(action: Any, variables: Variables, given: Steps, gate: Gate) -> HostChanges:
    host = str(variables.raw["inventory_hostname"])
    steps = {module: Options(dict(options), {}) for module, options in given.items()}
    steps = {module: options for module, options in steps.items()
             if options.values.get("node_name") or not lacks_node(action, variables, options)}
    if not steps:
        return HostChanges(host)
    clusters = {module: cluster for module in steps if (cluster := module_cluster(action, variables, steps[module]))}
    state_dir = next(iter(steps.values())).values.get("state_dir") or DEFAULT_PATH
    settings = HostSettings(host, steps, clusters, "", state_dir, False, gate, HostExpectations(),
                            WindowSettings({}, {}), NodeTimeout(None, 0), has_all_modules=False)
    modules = NodeModules(HostSteps(action, variables.raw), HostRecord(host), settings)
    modules.look(is_check=True)
    if errors := step_errors(modules):
        return HostChanges(host, error=errors)
    plan = node_plan(modules)
    # Joined tasks have the same entries in another form than the one that the node has stored.
    results = {module: {**result, "changed": False, "remembered": False}
               if given[module].get("exclusive") and only_stores(result) else result
               for module, result in modules.with_causes(*plan).items()}
    plan = plan._replace(results=results)
    gate = gate._replace(accepted=[*gate.accepted, *_accepted_by_other_names(plan.changes(modules))])
    modules.settings = settings._replace(gate=gate)
    return plan.changes(modules)


def _accepted_by_other_names(changes: HostChanges) -> list[str]:
    """Return the subjects whose lost connections are all accepted by their Service, floating IP or module."""
    names, is_covered = AcceptedNames(changes.gate.accepted), defaultdict(list)
    modules = [module.name for module in changes.modules if module.plan_sha256]
    for change in changes.evidence().traffic.known_changes:
        name = change.service_name or change.floating_ip or next(iter(change.entries), "")
        for subject in change.causes if change.is_loss else ():
            is_covered[subject].append(names.covering([name] if name else modules))
    return [subject for subject, covered in is_covered.items() if all(covered)]


def judge_tasks(folder: Path) -> None:
    """Judge the looks at all hosts, and print and save their reviews."""
    hosts = json.loads((folder / _REQUEST).read_bytes())
    by_host: list[list[HostChanges]] = [pickle.loads(Path(run_folder(), f"{_LOOKS}-{position}").read_bytes())
                                        for position in range(len(hosts))]
    for position in range(max(map(len, by_host))):
        fleet = judge_fleet([looks[position] for looks in by_host if position < len(looks)], has_all_hosts=True)
        # These names can be meant for a role, or for the scenario.
        for warning in unused_warnings(fleet.verdict):
            del fleet.warnings[warning]
        write_review(fleet, folder, f"tasks-{position}", {}, {}, ())
        entries = format_entries(fleet)
        show_report([line for line, _is_red in entries], red={line for line, is_red in entries if is_red})
