# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""End the program that keeps the lock from a rollback.

While a guard is armed, only the modules of its run can change rules, and the rollback undoes whatever they have
written. So no rule is lost if a program of the collection is killed then. Other processes are never killed.

The position of the open lock file tells why a process holds the lock.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ...netfilter.kernel.process_tree import Process, kill_tree, processes, tree
from ...netfilter.kernel.tool_limit import idle_seconds
from ...state_dir import LOCK, StateDir
from ..lock import Purpose, holder_name, purpose_of

#: Seconds between two looks at the holder.
_LOOK_SECONDS = 1.0


class _Patience(NamedTuple):
    #: How long a holder may work, as a multiple of the time for which it may do nothing.
    factor: float
    description: str


_PATIENCE = {
    Purpose.GUARDED_WRITE: _Patience(0.5, "writes for the run that is to be rolled back"),
    Purpose.OTHER: _Patience(1.5, "has not begun to write, and is in the way of the rollback"),
    Purpose.ONE_MODULE: _Patience(1.5, "updates an entry, and is in the way of the rollback"),
    Purpose.ROLLBACK: _Patience(30, "is rolling back too"),
}


class Blockers:
    """Watches who holds the lock. Pass :meth:`look` to ``locked``."""

    def __init__(self, state_dir: StateDir, is_due: Callable[[], bool], log: Callable[[str], None]) -> None:
        """``is_due`` returns whether a guard is armed that the caller is going to roll back."""
        self._state_dir, self._is_due, self._log = state_dir, is_due, log
        self._next_look = 0.0
        #: The oldest process that holds the lock with its purpose, when it was first seen, and when it last worked.
        self._holder: object = None
        self._since = self._worked = 0.0
        self._cpu = 0
        self._logged = ""

    def look(self) -> None:
        """Log who holds the lock, and kill it with its tools if its time is over."""
        now = time.monotonic()
        if now < self._next_look:
            return
        self._next_look = now + _LOOK_SECONDS
        if not self._is_due():
            return
        path = self._state_dir.file(LOCK)
        purposes = {process: purpose for process in processes() if (purpose := purpose_of(process.pid, path))}
        if not purposes:
            self._tell(f"waiting for {path}. Its holder is in another PID namespace, or has just ended")
            return
        # The service for pods comes and goes beside a run, and must not start the time of that run again.
        oldest = min(purposes, key=lambda process: (purposes[process] is Purpose.ONE_MODULE, process.started))
        purpose = purposes[oldest]
        if purpose not in _PATIENCE:
            self._tell(f"waiting for {path}, which {_names([oldest])} holds. That is no program of this release, so it "
                       "is not ended. End it to let the rollback begin")
            return

        def is_holder(process: Process) -> bool:
            return purpose_of(process.pid, path) is purpose

        patience, idle_limit = _PATIENCE[purpose], idle_seconds()
        if self._holder != (oldest.pid, oldest.started, purpose):
            self._holder, self._since, self._worked = (oldest.pid, oldest.started, purpose), now, now
            self._tell(f"waiting for {path}: {self._name(purpose)} {patience.description}. It is ended "
                       f"in {patience.factor * idle_limit:g} seconds at the latest")
        self._note_work(tree(is_holder), now)
        if now - self._since >= patience.factor * idle_limit or now - self._worked >= idle_limit:
            self._end(is_holder, self._name(purpose))

    def _note_work(self, members: Sequence[Process], now: float) -> None:
        earlier_cpu, self._cpu = self._cpu, sum(member.cpu for member in members)
        if self._cpu != earlier_cpu or any(member.state == "R" for member in members):
            self._worked = now

    def _name(self, purpose: Purpose) -> str:
        return "the service for pods" if purpose is Purpose.ONE_MODULE else holder_name(self._state_dir)

    def _end(self, is_holder: Callable[[Process], bool], name: str) -> None:
        if killed := kill_tree(is_holder):
            # A killed tool can still complete a transaction, so the lock is not taken from it.
            self._tell(f"{name} has not released the lock. Killed {_names(killed)}; the rollback begins when the "
                       "kernel has ended them")

    def _tell(self, text: str) -> None:
        if text != self._logged:
            self._log(text)
        self._logged = text


def _names(members: Sequence[Process]) -> str:
    return ", ".join(f"{member.name} (pid {member.pid})" for member in members)
