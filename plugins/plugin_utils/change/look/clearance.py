# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Enters the refusals of a command, and fails the tasks that must not go on after one."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleActionFail

from ...common.runtime.private_names import hide_source
from ...common.runtime.running_playbook import RunState, pending_handlers, running_play_id
from ..journal.entries import JournalStep, current_entries, enter
from ..journal.permission import JournalBatch, is_rescued, stop_of, untold_refusal, why_not
from ..journal.records import Refused, Resumed, Stopped, Told

#: The error of each host of a refused run. Ansible prints it for every host, so the summary has the refusal itself.
STOPPED = "The summary says why this run stops"


class StoppedError(AnsibleActionFail):  # type: ignore[misc]
    """A task fails because the command has stopped. Its host has no fault of its own."""


def note_refusal(hosts: Iterable[str], reason: str, outcomes: Mapping[str, Sequence[str]] | None = None) -> None:
    """Stop all later writes of the command, because these hosts are refused. ``outcomes``: those with own reasons."""
    enter(Refused(reason, running_play_id(), outcomes or {}, list(hosts)))


def resume_if_rescued(hosts: Iterable[str]) -> None:
    """Let hosts begin again after refusals that their play has rescued or ignored."""
    entries = current_entries()
    failed = RunState().failed_hosts() if entries else None
    if failed is not None and (resumed := [host for host in hosts if is_rescued(entries, host, failed)]):
        enter(Resumed(resumed))


def stop_unless_allowed(host: str, step: JournalStep, task: Any) -> None:
    """Raise ``StoppedError`` if the journal forbids a step. ``task``: Ansible's object."""
    entries = current_entries()
    if (stop := stop_of(entries, host)) and (step == JournalStep.LOOK or stop.play != running_play_id()):
        resume_if_rescued([host])
        entries = current_entries()
    if untold_refusal(entries, host) if task.check_mode else why_not(entries, host, step):
        note_told(host)
        hide_source(task)
        raise StoppedError(STOPPED)


def stop_in_later_play(host: str, task: Any) -> None:
    """The same for a user's own task. Within the play that has stopped, its rescue section may repair the node."""
    entries = current_entries()
    if (stop_of(entries, host) or JournalBatch(entries).begun).play != running_play_id():
        stop_unless_allowed(host, JournalStep.UNGUARDED, task)


def note_told(host: str) -> None:
    """Enter that a task of a host fails because of a stop. That can end its play, whose handlers then do not run."""
    entries = current_entries()
    if not stop_of(entries, host):
        enter(Stopped(why_not(entries, host, JournalStep.BATCH), running_play_id()))
    is_first = not any(isinstance(entry.record, Told) for entry in entries)
    enter(Told(pending_handlers() if is_first else {}), host)
