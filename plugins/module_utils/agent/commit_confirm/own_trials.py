# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The trials that a guard keeps, so that its node can undo a write that breaks them without the controller.

Three programs use them, one at a time (:func:`turn`):

- The write stores them, and starts the node agent. Its turn lasts until its last module has ended.
- The controller's step after the write repeats them, and stores the results (``trial_phase.py``).
- The agent repeats them if that step is late, and rolls back if one is broken (``self_check.py``).
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Any, NamedTuple

from ...expectations.results import as_json, from_json
from ...expectations.trials.records import TrialSet
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.process import find_tool, run_tool, start_detached
from ...state_dir import GUARD, LOG, StateDir, try_to_lock
from ...stored.format import StateError
from ..lock import WAIT, LockedError
from . import guard, timer

_RETRY_SECONDS = 0.05


class OwnTrials(NamedTuple):
    """The trials of this node in one guarded write."""

    run_id: str
    #: The node in the inventory, and its source pods by address.
    name: str
    pod_names: Mapping[str, str]
    order: TrialSet
    #: The positions of the trials that have worked before the write, and that need no other node of the batch.
    independent: Sequence[int]
    #: Whether the controller's step has run. All nodes of the batch are written by then, so each result counts.
    is_complete: bool = False

    def as_data(self) -> dict[str, Any]:
        """Return what the controller sends, and what is stored."""
        return {**self._asdict(), "order": as_json(self.order)}

    @classmethod
    def of_data(cls, data: Mapping[str, Any]) -> OwnTrials:
        """Return the record of :meth:`as_data`. Raises ``KeyError``, ``TypeError`` and ``ValueError``."""
        return cls(**{**data, "order": from_json(data["order"])})


def read(state_dir: StateDir, run_id: str) -> OwnTrials | None:
    """Return the trials of a run; None if it has none. Raises ``StateError``."""
    data = state_dir.read_json(*guard.TRIALS)
    if data is None or data.get("run_id") != run_id:
        return None
    try:
        return OwnTrials.of_data(data)
    except (KeyError, TypeError, ValueError) as error:
        raise StateError(f"{state_dir.file(*guard.TRIALS)} is damaged: {error!r}") from None


def store(state_dir: StateDir, own: OwnTrials) -> None:
    """Replace the trials. Raises ``StateError``."""
    state_dir.write_json(own.as_data(), *guard.TRIALS)


def was_undone(state_dir: StateDir, run_id: str) -> bool:
    """Return whether the node has decided by itself to roll a run back."""
    with suppress(StateError):
        own = read(state_dir, run_id)
        return own is not None and own.order.is_undone
    return False


@contextmanager
def turn(state_dir: StateDir, seconds: float, while_waiting: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Wait until no other program writes for the guard or repeats its trials. Raises ``StateError``.

    This is not the lock of the state directory: a rollback and the follower must not wait for connections.
    """
    path, deadline = state_dir.file(GUARD), time.monotonic() + seconds
    with ExitStack() as cleanup:
        try:
            handle = os.open(path, os.O_RDONLY)
            cleanup.callback(os.close, handle)
            while not try_to_lock(handle):
                if time.monotonic() >= deadline:
                    raise LockedError(f"another program has held {path} for more than {seconds:g} seconds")
                while_waiting()
                time.sleep(_RETRY_SECONDS)
        except OSError as error:
            raise StateError(f"{path} cannot be locked: {error.strerror}") from None
        yield


@contextmanager
def writing(state_dir: StateDir, own: OwnTrials, warn: Callable[[str], None]) -> Iterator[None]:
    """Give the armed guard its trials. The agent waits for the end of the block, or of this process."""
    with ExitStack() as cleanup:
        try:
            cleanup.enter_context(turn(state_dir, WAIT))
            store(state_dir, own)
            if armed := guard.read_armed(state_dir):
                _start_agent(state_dir, armed)
        except NetfilterError as error:
            warn(f"the node cannot try its connections by itself: {error}. Without the controller, it rolls back only "
                 "when its guard expires")
        yield


def _start_agent(state_dir: StateDir, armed: guard.ArmedGuard) -> None:
    argv = [sys.executable, armed.agent, "--state-dir", state_dir.path, "roll-back", "--run", armed.run_id,
            "--if-broken"]
    if armed.timer != timer.SYSTEMD:
        start_detached(argv, state_dir.file(LOG))
        return
    # systemd can end all processes of an SSH session with it. The unit of an earlier guard may not have ended yet.
    run_tool([find_tool("systemd-run") or "systemd-run", f"--unit=nodenet-trials-{armed.run_id}-{os.getpid()}",
              "--property=SyslogIdentifier=nodenet", "--collect", "/usr/bin/env",
              *(word.replace("$", "$$") for word in argv)])
