# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the sources of events share in the loop of ``follow.py``: the wait, the lock, and the updates of the modules."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Protocol

from ...netfilter.errors import NetfilterError
from ...netfilter.nftables.own_table import PREFIXES
from ...pods.local import LocalPod
from ...state_dir import StateDir
from ..last_applied import Configuration
from ..lock import LockedError
from .garbage import GarbageCollector
from .left_part import LeftPart
from .resources import Objects
from .updater import ModuleUpdater, Updated

Log = Callable[[str], None]


def not_updated(cause: object) -> str:
    """Return the error of a module. If two sources meet one cause, it is then logged once."""
    return f"NOT updated: {cause}"


class EventSource(Protocol):
    """Something whose changes cause updates. Its threads notify ``Loop.changed``."""

    def start(self) -> None:
        """Begin to watch. Raises ``NetfilterError``."""

    def seconds_until_due(self) -> float:
        """Return how long :meth:`step` has nothing to do, unless an event arrives."""

    def step(self) -> None:
        """Do what is due. This is called at least once a second."""

    def stop(self) -> None:
        """Save what the next process needs."""


class Loop:
    """The state of the program."""

    def __init__(self, state_dir: StateDir, log: Log) -> None:
        self.state_dir, self.log = state_dir, log
        self.changed, self.stopped = threading.Condition(), threading.Event()
        self.updaters: dict[str, ModuleUpdater] = {}
        self.left_parts = {module: LeftPart(module) for module in PREFIXES}
        #: The sources that do not need the node's lock.
        self.independent: Sequence[EventSource] = ()
        self.garbage = GarbageCollector()
        #: The error of each module. That of a whole update has an empty name.
        self.errors: dict[str, str] = {}

    def while_waiting(self) -> None:
        """Serve the pods during a wait for the node's lock. Raises ``LockedError`` to end that wait."""
        if self.stopped.is_set():
            raise LockedError("the update is left out, because another program holds the lock")
        for source in self.independent:
            source.step()

    def update(self, configuration: Configuration, objects: Objects | None, compare: bool,
               pods: Sequence[LocalPod] | None = None) -> tuple[Updated | None, str]:
        """Return the result of ``ModuleUpdater.update``, and the error if that has failed. Needs the module's lock."""
        module = configuration.module
        updater = self.updaters.setdefault(module, ModuleUpdater(self.state_dir, module, self.log))
        part, transactions = self.left_parts.get(module), -1
        if part:
            with suppress(OSError):
                transactions = part.foreign_transactions()
        try:
            updated = updater.update(configuration, objects, compare, pods)
        except (NetfilterError, ValueError) as error:
            return None, not_updated(error)
        except KeyError as error:
            return None, not_updated(f"the last-applied configuration lacks the option {error}. Apply it again")
        if updated and updated.summary:
            self.log(f"{module}: {updated.summary} in {updated.seconds:.2f} s")
        if updated and part:
            # The part stays unverified after an error, which ``TableWatch`` then meets and reports.
            with suppress(NetfilterError, OSError):
                part.note_update(transactions, has_written=bool(updated.summary))
        return updated, ""

    def report(self, module: str, error: str) -> None:
        """Log an error of a module, and its end, once."""
        if error != self.errors.get(module, ""):
            self.log(f"{module}: {error or 'updated again'}".lstrip(": "))
        if error:
            self.errors[module] = error
        else:
            self.errors.pop(module, None)
