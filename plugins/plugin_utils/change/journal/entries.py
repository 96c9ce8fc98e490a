# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the journal, and its files. Each task runs in a process of its own, and an entry is never changed."""

from __future__ import annotations

import fcntl
import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import ansible.constants as C

from ....module_utils.text_enum import TextEnum


class JournalStep(TextEnum):
    """What an entry is about. The comments name its details."""

    # Of the command.
    #: A play begins whose hosts get a result: ``command``, ``hosts``, ``is_check``, ``time``, and its ``folder``.
    BEGIN = "begin"
    #: The role has named a run: ``run_id``, and the ``hosts`` that join it.
    RUN = "run"
    #: ``hosts``, ``run_id``, ``play``, and the ``partners`` of each host in the move of a floating IP.
    BATCH = "batch"
    #: No later step may write: ``reason``, ``play``, and for a refusal its ``hosts`` and their ``outcomes``.
    STOP = "stop"
    #: ``lines`` for the end of the output, and whether a playbook ``is_interrupted`` by a signal.
    NOTES = "notes"
    #: Whether the rollback of the running batch has helped: ``text``.
    EFFECT = "effect"
    #: The command has ended: ``has_succeeded``. This entry is not stored.
    ENDED = "ended"
    #: The result so far has been printed. A later playbook of the command gets a new one.
    REPORTED = "reported"

    # Of a host in the running batch, in their order.
    #: Packages, and the first connections: ``writes``, ``is_guarded``, and the number of its ``checks``.
    PREPARE = "prepare"
    #: The guard and the rules: ``changes``, and whether the guard ``may_be_armed``.
    WRITE = "write"
    #: One probe, the probe tasks, or the connections after the write.
    CHECK = "check"
    #: What the node ``wrote``.
    CONFIRM = "confirm"
    #: The ``error`` of the failed task, and the result of the ``rollback``.
    UNDO = "undo"

    # Of any host.
    #: A role has read the node: the steps with ``work``, or an ``error``.
    LOOK = "look"
    #: A step without a guard: its ``name``, and whether it has ``changed`` something, or its ``error``.
    UNGUARDED = "unguarded"
    #: The floating IPs ``before`` and ``after`` a module.
    ADDRESSES = "addresses"
    #: The ``guard`` that a node has or may have, or the run whose guard has ``ended``.
    GUARD = "guard"
    #: A task has failed because of a stop. The first such entry has the pending ``handlers``.
    TOLD = "told"
    #: Ansible has taken the host out of the run: ``is_unreachable``, and the ``error`` if it is known.
    LEFT = "left"
    #: A playbook is done with the host: its ``outcome``, unless the other entries tell it.
    DONE = "done"


class StepStatus(TextEnum):
    """A step that changes a node is entered before it is sent, and again with its outcome."""

    SENT = "sent"
    PASSED = "passed"
    FAILED = "failed"


class JournalEntry(NamedTuple):
    """One line of the journal."""

    step: str
    host: str = ""
    status: str = StepStatus.PASSED
    details: Mapping[str, Any] = {}


BATCH_STEPS = (JournalStep.PREPARE, JournalStep.WRITE, JournalStep.CHECK, JournalStep.CONFIRM, JournalStep.UNDO)
#: What decides about the next step. No batch follows a stop, so the entries since the last batch are enough.
DECIDING_STEPS = (*BATCH_STEPS, JournalStep.BATCH, JournalStep.EFFECT, JournalStep.STOP, JournalStep.TOLD)
_WHOLE, _CURRENT = "nodenet-journal", "nodenet-journal-current"


def enter(step: JournalStep, host: str = "", status: StepStatus = StepStatus.PASSED, **details: Any) -> None:
    """Add an entry."""
    line = json.dumps(JournalEntry(step, str(host), status, details), default=str) + "\n"
    with open(_path(_WHOLE), "a", encoding="utf-8") as whole:
        fcntl.flock(whole, fcntl.LOCK_EX)
        whole.write(line)
        if step in DECIDING_STEPS:
            with open(_path(_CURRENT), "w" if step == JournalStep.BATCH else "a", encoding="utf-8") as current:
                current.write(line)


def all_entries() -> list[JournalEntry]:
    """Return the whole journal."""
    return _read(_WHOLE)


def current_entries() -> list[JournalEntry]:
    """Return the stops, and the entries of the running batch. Their number does not grow with the fleet."""
    return _read(_CURRENT)


@contextmanager
def saving_lock() -> Iterator[None]:
    """Let one task at a time save the result, so that no older one replaces a newer one."""
    with open(_path("nodenet-result.lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _read(name: str) -> list[JournalEntry]:
    with suppress(FileNotFoundError), open(_path(_WHOLE), encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_SH)
        # A task that is killed can leave half a line.
        return [JournalEntry(*json.loads(line)) for line in _path(name).read_text(encoding="utf-8").split("\n")[:-1]]
    return []


def _path(name: str) -> Path:
    return Path(C.DEFAULT_LOCAL_TMP, name)
