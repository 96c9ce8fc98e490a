# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects what the modules of a role would change, and ends with the summary of a plan.

A real run that refuses losses first runs its modules in check mode: the rehearsal. Each step runs on each host, and
relies on the strategy ``linear`` to finish it on all hosts before the next. With ``free``, a summary covers the hosts
that are ready.
"""

from __future__ import annotations

import fcntl
import shutil
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.module_utils.common.validation import check_type_list

from ...module_utils.trace.compare.effects import LOSSES
from ..common.host_notes import HostNotes
from ..common.report.groups import read_result, read_results
from ..common.report.output import show_report
from ..common.report.results import Recorder, error_of, results_folder
from ..common.settings import Options, Variables
from ..common.task_result import shown_as_skipped
from .checked_ahead import Checked
from .decision import NodePlan
from .losses import refuses_losses
from .modules import NodeModules, accept_losses
from .report.fleet import Fleet, read_fleet
from .report.formats import format_lines, format_summary, format_table
from .report.outcome import plan_failure_message

_RESULTS, _AHEAD = "nodenet-review-results", "ahead"
_CHECKS, _REHEARSES, _APPROVED = "checks", "rehearses", "approved"
_STAGES = HostNotes("review-stages")
#: The hosts that the next summary covers, each with its error, if it has one.
_READY = HostNotes("review-ready")
_REFUSALS = HostNotes("review-refusals")
#: The hosts that a summary has covered. One that has left the play is named only once.
_REPORTED = HostNotes("review-reported")
#: These files exist if some host of the next summary refuses losses, or changes.
_GATE, _CHANGES = "nodenet-review-gate", "nodenet-review-changes"


class HostReview:
    """The part of one host in the review of a role."""

    def __init__(self, variables: Variables, is_check: bool) -> None:
        """``is_check``: the task runs in check mode."""
        self._variables, self._is_check = variables, is_check
        self._host = str(variables.raw["inventory_hostname"])
        self._folder = results_folder(_RESULTS) / self._host
        # A removal has no review, and must not continue one that has failed.
        self._stage = "" if variables.raw.get("fleet_removes") else _STAGES.get(self._host)
        #: Whether the results of the modules go into a summary.
        self.is_open = is_check and self._stage in (_CHECKS, _REHEARSES)
        self.is_rehearsal = is_check and self._stage == _REHEARSES

    def begin(self) -> dict[str, Any]:
        """Forget an earlier review. In a real run, return the file ``gate``, which exists if a rehearsal is needed."""
        for notes in (_STAGES, _READY, _REFUSALS, _REPORTED):
            notes.discard(self._host)
        # The first kind of play writes its own report. Results are stored under the name of the host.
        if self._variables.is_on("nodenet_results_only") or Path(self._host).name != self._host or self._host == "..":
            return shown_as_skipped()
        shutil.rmtree(self._folder, ignore_errors=True)
        _STAGES.add(self._host, _CHECKS if self._is_check else _REHEARSES)
        if self._is_check:
            return {}
        if self._refuses_losses():
            results_folder(_GATE).touch()
        return {"gate": str(results_folder(_GATE))}

    def adjust(self, options: Options) -> Options:
        """Return the options of a module, without the refusal of losses if the summary decides that."""
        is_judged = self.is_open or (self._stage == _APPROVED and not self._is_check)
        if is_judged and self._refuses_losses():
            accept_losses(options)
        return options

    def checked_ahead(self) -> dict[str, Checked]:
        """Return the runs that the task of an earlier module has made for later ones."""
        return {module: Checked(*run) for module, run in (read_result(self._folder / f"{_AHEAD}.json") or {}).items()}

    def record(self, module: str, arguments: Mapping[str, Any], result: dict[str, Any],
               ahead: dict[str, Checked]) -> None:
        """Store the result of a module, the arguments that the node has got, and the runs of later modules."""
        Recorder(_RESULTS, self._host, _AHEAD).write(ahead)
        Recorder(_RESULTS, self._host, module).write(result)
        Recorder(_RESULTS, self._host, f"{module}-arguments").write(dict(arguments))
        if result.get("failed"):
            _READY.add(self._host, f"{module}: {error_of(result)}")
        elif result.get("changed"):
            results_folder(_CHANGES).touch()

    @contextmanager
    def noting_errors(self, module: str) -> Iterator[None]:
        """Let the summary name an error of a module's task, also if the play ignores or rescues it."""
        try:
            yield
        except AnsibleError as error:
            if self.is_open:
                _READY.add(self._host, f"{module}: {error.message}")
            raise

    def join_modules(self, action: Any) -> dict[str, Any]:
        """Record the joint effect of the modules, and the entries of the node. ``action``: the plugin of the task."""
        results = read_results(self._folder) if self.is_open and not _READY.get(self._host) else {}
        if not results:
            return shown_as_skipped()
        is_gate, outlook = self._refuses_losses(), None
        # The entries and routes of an unchanged host matter for the changes of others.
        if results_folder(_CHANGES).exists() or any(result.get("changed") for result in results.values()):
            modules = NodeModules(action, self._variables, "")
            modules.sent.update({name: read_result(self._folder / f"{name}-arguments.json") or {} for name in results})
            outlook = modules.outlook(results, is_gate)
        if outlook and outlook.get("failed") and is_gate:
            problem = f"losses are refused, and cannot be determined: {error_of(outlook)}"
            _READY.add(self._host, problem)
            raise AnsibleActionFail(problem)
        NodePlan(results, outlook).record(_RESULTS, self._host, is_gate)
        _READY.add(self._host)
        return {}

    def summarise(self) -> dict[str, Any]:
        """Print the summary, unless the task of another host has done that. Return ``refusal``, and the statistics."""
        if not self._is_check:
            return shown_as_skipped()
        statistics = {}
        with results_folder("nodenet-review-lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if self._host in _READY:
                statistics = _statistics(self._summarise_all())
        return {"refusal": _REFUSALS.get(self._host), **statistics}

    def _summarise_all(self) -> Fleet:
        errors = self._errors_by_host()
        fleet = read_fleet(results_folder(_RESULTS), errors, errors)
        changes = format_lines(fleet)
        show_report([*changes, *([""] if changes else []), *format_table(fleet), "", format_summary(fleet)],
                    red=[line for line, is_loss in changes.items() if is_loss])
        # All hosts stop, because the change of one can depend on that of another.
        refusal = plan_failure_message(fleet, ()) if fleet.refused else ""
        for host in errors:
            _READY.discard(host)
            _REPORTED.add(host)
            if refusal:
                _REFUSALS.add(host, refusal)
            elif host in fleet.failed:
                # If the play ignores the error, each module must refuse its own losses.
                _STAGES.discard(host)
            elif _STAGES.get(host) == _REHEARSES:
                _STAGES.add(host, _APPROVED)
        for name in (_GATE, _CHANGES):
            results_folder(name).unlink(missing_ok=True)
        return fleet

    def _errors_by_host(self) -> dict[str, str]:
        """Return the hosts of the summary in the order of the play. The error of most is empty."""
        hosts: Sequence[str] = self._variables.get("ansible_play_hosts_all")
        has_left = set(hosts) - set(self._variables.get("ansible_play_hosts")) - _REPORTED.all().keys()
        errors = {**dict.fromkeys(has_left, "an earlier task has failed, see above"), **_READY.all()}
        return {str(host): errors[host] for host in hosts if host in errors}

    def _refuses_losses(self) -> bool:
        role = Path(self._variables.get("role_path")).name
        if role == "node" or self._variables.get("nodenet_node_options"):
            return refuses_losses(self._variables)
        return LOSSES in check_type_list(self._variables.read(f"{role}_refuse") or [])


def _statistics(fleet: Fleet) -> dict[str, Any]:
    """Return the result of the module ``set_stats``. Ansible adds up the numbers of all batches."""
    counts = {"changes": len(fleet.changes), "losses": sum(line.is_loss for line in fleet.changes),
              "changed_hosts": len(fleet.changed_hosts), "failed_hosts": len(fleet.failed)}
    return {"ansible_stats": {"data": {f"nodenet_review_{name}": count for name, count in counts.items()},
                              "per_host": False, "aggregate": True}}
