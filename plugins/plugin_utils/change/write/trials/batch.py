# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the trials of the running batch between its tasks, and those of earlier batches for the summary."""

from __future__ import annotations

import os
import pickle
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

from .....module_utils.expectations.trials.records import (
    TrialSet,
)
from .....module_utils.text_enum import TextEnum
from ....common.files import write_private
from ....common.report.results import results_folder

_OPEN = "open"


class SenderKind(TextEnum):
    """Who opens connections."""

    #: A host of the batch whose rules change.
    WRITER = "writer"
    #: Another host of the run.
    WITNESS = "witness"
    CONTROLLER = "controller"


class SenderTrials(NamedTuple):
    """The trials of one sender in one batch."""

    kind: SenderKind
    #: Empty for the controller.
    host: str
    order: TrialSet
    #: The phases that it has finished.
    phases: Sequence[str] = ()
    #: Why it could not run the next one.
    error: str = ""
    #: For a writer: the argument with which it finds its targets, and whether a strict window has no other probe.
    request: Mapping[str, Any] = {}
    is_only_probe: bool = False
    #: The names of its source pods by address.
    pod_names: Mapping[str, str] = {}
    #: For a writer: its floating IPs before and after the write, or None if they are unknown.
    floating_ips: Sequence[str] | None = None
    #: For a writer: see ``OwnTrials``.
    independent: Sequence[int] = ()
    #: For a writer: whether ``order`` already has the targets of ``request``.
    has_targets: bool = False

    @property
    def name(self) -> str:
        """The sender for people."""
        return self.host or "the controller"

    def save(self) -> None:
        """Store it for the running batch."""
        path = _path_of(self.host)
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_private(str(path), pickle.dumps(self))


def _path_of(host: str) -> Path:
    return _folder() / _OPEN / f"of-{quote(host, safe='')}.trials"


def read_sender(host: str) -> SenderTrials:
    """Return a sender of the running batch. Raises ``OSError``."""
    return _read(_path_of(host))


def senders_of_batch() -> list[SenderTrials]:
    """Return those of the running batch."""
    return list(map(_read, sorted(_folder().glob(f"{_OPEN}/*.trials"))))


def senders_of_last_batch() -> list[SenderTrials]:
    """Return those of the last batch with trials before the running one."""
    numbers = [int(path.name) for path in _folder().glob("[0-9]*")]
    return list(map(_read, _folder().glob(f"{max(numbers)}/*.trials"))) if numbers else []


def put_senders_aside() -> None:
    """Keep the senders of the last batch only for the summary."""
    with suppress(FileNotFoundError):
        (_folder() / _OPEN).rename(_folder() / str(len(os.listdir(_folder()))))


def all_senders() -> list[SenderTrials]:
    """Return those of all batches, the earlier batches first."""
    def position(path: Path) -> tuple[float, str]:
        return float("inf") if path.parent.name == _OPEN else int(path.parent.name), path.name

    return list(map(_read, sorted(_folder().glob("*/*.trials"), key=position)))


def take_senders() -> list[SenderTrials]:
    """Return those of all batches, and forget them."""
    senders = all_senders()
    shutil.rmtree(_folder(), ignore_errors=True)
    return senders


def _read(path: Path) -> SenderTrials:
    return SenderTrials(*pickle.loads(path.read_bytes()))


def _folder() -> Path:
    return results_folder("nodenet-trials")
