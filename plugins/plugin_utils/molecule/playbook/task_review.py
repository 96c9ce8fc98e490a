# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the results of the modules' own tasks in check mode the form of a role's review."""

from __future__ import annotations

import difflib
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils.harms.accepted_names import AcceptedNames
from ....module_utils.harms.connections import Traffic, read_traffic
from ....module_utils.harms.harm import HARMS, harms_in
from ....module_utils.messages import printable
from .play_record import ModuleTask

_WITHOUT_ROLE: Mapping[str, Any] = {"failed": [], "groups": [], "entries": [],
                                    "verdict": {"harms": [], "accept": [], "refused": False, "result": ""}}
_MOST_LINES = 300
#: A host, the name that accepts the loss, and its text.
_Loss = tuple[str, str, str]


def with_tasks(saved: Mapping[str, Any] | None, tasks: Sequence[ModuleTask], edited: Collection[str],
               accepted: AcceptedNames) -> dict[str, Any]:
    """Return a role's review, if there is one, with the hosts and the losses of some tasks.

    ``edited``: the hosts whose tasks have got other options. On the others, only the export can cause a loss.
    """
    saved = saved or _WITHOUT_ROLE
    traffics = [(task, read_traffic(task.traffic)) for task in tasks if task.traffic]
    is_complete = not any(traffic.unfinished or traffic.unlisted_losses for _task, traffic in traffics)
    harms = _harms(_losses(tasks, traffics), edited, accepted)
    refused, verdict = sorted({harm["subject"] for harm in harms if harm["ruling"] == "refused"}), saved["verdict"]
    return {**saved, "groups": [*saved["groups"], {"hosts": [task.host for task in tasks]}],
            "verdict": {"harms": [*verdict["harms"], *harms], "accept": [*verdict["accept"], *refused],
                        "refused": verdict["refused"] or bool(refused),
                        "result": verdict["result"] if is_complete else "unknown"}}


def _losses(tasks: Sequence[ModuleTask], traffics: Sequence[tuple[ModuleTask, Traffic]]) -> Iterator[_Loss]:
    for task, traffic in traffics:
        for change in (change for change in traffic.known_changes if change.is_loss):
            name = change.service_name or change.floating_ip or next(iter(change.entries), task.module)
            yield task.host, name, change.text
    for task in tasks:
        yield from ((task.host, harm.subject, harm.text) for harm in harms_in({HARMS: task.harms}))


def _harms(losses: Iterable[_Loss], edited: Collection[str], accepted: AcceptedNames) -> list[dict[str, Any]]:
    hosts_by_loss = defaultdict(list)
    for host, name, text in losses:
        unless_accepted = "refused" if host in edited else "reported"
        hosts_by_loss[name, text, "accepted" if accepted.covering([name]) else unless_accepted].append(host)
    return [{"kind": "loss", "subject": name, "text": text, "ruling": ruling, "hosts": hosts}
            for (name, text, ruling), hosts in hosts_by_loss.items()]


def task_diff(tasks: Sequence[ModuleTask]) -> list[str]:
    """Return the lines that say what the tasks would change."""
    lines = [printable(line) for task in tasks for line in _lines_of(task)]
    return lines if len(lines) <= _MOST_LINES else [*lines[:_MOST_LINES], "… The log has the rest."]


def _lines_of(task: ModuleTask) -> Iterator[str]:
    if task.traffic:
        yield from (f"# {task.host}: {change.text}" for change in read_traffic(task.traffic).changes)
    for entry in task.diff or ():
        title = f"{task.host}: {task.module}: {entry.get('after_header', '')}"
        yield from difflib.unified_diff(entry.get("before", "").splitlines(), entry.get("after", "").splitlines(),
                                        title, title, lineterm="")
