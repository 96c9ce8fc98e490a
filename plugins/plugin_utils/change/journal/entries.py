# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The files of the journal. Each task runs in a process of its own, and an entry is never changed."""

from __future__ import annotations

import fcntl
import json
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from ....module_utils.text_enum import TextEnum
from ...common.run_store import run_folder
from . import records
from .records import BatchBegun, BatchRecord, JournalRecord, Resumed, RollbackTried, RoundBegun, Stopped, Told


class JournalStep(TextEnum):
    """What a host can ask to do."""

    LOOK = "look"
    #: Begin a batch, or go on after a verdict.
    BATCH = "batch"
    WRITE = "write"
    CONFIRM = "confirm"
    UNGUARDED = "unguarded"


class JournalEntry(NamedTuple):
    """One line of the journal."""

    record: JournalRecord
    #: Empty for a record of the command.
    host: str = ""


#: What decides about the next step: the records of the last batch, and all that concern stops.
OF_BATCH = (BatchBegun, BatchRecord, RoundBegun, records.SendersChosen, RollbackTried)
OF_STOPS = (Stopped, Told, Resumed)
_WHOLE, _BATCH, _STOPS = "nodenet-journal", "nodenet-journal-batch", "nodenet-journal-stops"


def enter(record: JournalRecord, host: str = "") -> None:
    """Add an entry."""
    line = json.dumps([type(record).__name__, str(host), vars(record)], default=str) + "\n"
    with open(_path(_WHOLE), "a", encoding="utf-8") as whole:
        fcntl.flock(whole, fcntl.LOCK_EX)
        whole.write(line)
        if isinstance(record, (*OF_BATCH, *OF_STOPS)):
            name = _STOPS if isinstance(record, OF_STOPS) else _BATCH
            with open(_path(name), "w" if isinstance(record, BatchBegun) else "a", encoding="utf-8") as part:
                part.write(line)


def all_entries() -> list[JournalEntry]:
    """Return the whole journal."""
    return _read(_WHOLE)


def current_entries() -> list[JournalEntry]:
    """Return the stops, and the entries of the running batch. Their number does not grow with the fleet."""
    return [*_read(_BATCH), *_read(_STOPS)]


def saving_lock() -> AbstractContextManager[None]:
    """Let one task at a time save the result, so that no older one replaces a newer one."""
    return _locked("nodenet-result.lock")


def round_lock() -> AbstractContextManager[None]:
    """Let one host at a time ask for the next round of a batch."""
    return _locked("nodenet-round.lock")


@contextmanager
def _locked(name: str) -> Iterator[None]:
    with open(_path(name), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _read(name: str) -> list[JournalEntry]:
    with suppress(FileNotFoundError), open(_path(_WHOLE), encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_SH)
        # A task that is killed can leave half a line.
        lines = map(json.loads, _path(name).read_text(encoding="utf-8").split("\n")[:-1])
        return [JournalEntry(getattr(records, kind)(**fields), host) for kind, host, fields in lines]
    return []


def _path(name: str) -> Path:
    return Path(run_folder(), name)
