# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The guard of a node: which run has armed it, and which steps are unfinished."""

from __future__ import annotations

import os
import re
import shlex
import time
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from ...netfilter.nftables.own_table import INGRESS_MODULE
from ...state_dir import APPLIED, DEFAULT_PATH, GUARD, PENDING, StateDir
from ...stored.format import NewerFormatError, StateError
from ..installed_agent import agent_path
from ..launcher import lasting_python
from ..opened_filter import is_opened, was_opened_before_run
from . import clock

if TYPE_CHECKING:
    from ..last_applied import Configuration, OnDamage

#: Exists while a guard is armed.
ARMED = (GUARD, "armed.json")
#: Exists while a confirmation is in progress.
CONFIRMED = (GUARD, "confirmed.json")
#: Exists while an ended run is being undone. It is a link to the snapshot of that run, so it needs no space.
UNDOING = (GUARD, "undoing")
#: The same, and the files with which earlier releases say that of their last confirmed run.
ROLLING_BACK_FILES = (UNDOING, (GUARD, "rolling-back.json"), (GUARD, "returning.json"))
#: The state before the run that is armed.
SNAPSHOT = (GUARD, "snapshot.json")
#: The sysctls and files that the run has changed, with their old contents.
SYSTEM = (GUARD, "system.json")
#: The trials of the run. They stay after a rollback, for a controller that comes late.
TRIALS = (GUARD, "trials.json")
#: The reason of a rollback that a task or a command has asked for.
REQUESTED = "requested by the user"

_RUN_ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
_FIELDS: dict[str, Any] = {"run_id": str, "since": (int, float), "deadline": (int, float), "timer": str, "agent": str,
                           "controller": str}


class ArmedGuard(NamedTuple):
    """A guard that is armed. Times are seconds since the epoch. Only their difference decides when it expires."""

    run_id: str
    since: float
    deadline: float
    #: What waits for the deadline: ``systemd`` or ``process``.
    timer: str
    #: The path of the node agent that rolls back.
    agent: str
    #: User and host that armed the guard.
    controller: str = ""

    @property
    def age(self) -> float:
        """Return the seconds since the guard was armed."""
        return clock.elapsed(self.run_id, self.since)

    @property
    def remaining(self) -> float:
        """Return the seconds until the deadline. They are negative after it."""
        return self.deadline - self.since - self.age

    @property
    def expired(self) -> bool:
        """Return True after the deadline."""
        return self.remaining <= 0

    def describe(self) -> str:
        """Return the run, who armed the guard, and the times."""
        controller = f" from {self.controller}" if self.controller else ""
        return f"run {self.run_id}{controller} since {format_time(self.since)}, until {format_time(self.deadline)}"

    def as_result(self, state_dir: StateDir) -> dict[str, Any]:
        """Return the guard as modules do."""
        return {"run_id": self.run_id, "armed_since": format_time(self.since), "deadline": format_time(self.deadline),
                "timer": self.timer, "controller": self.controller, "state_dir": state_dir.path}


def format_time(seconds: float) -> str:
    """Return a time for people: ``2026-11-29 23:04:05 UTC``."""
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seconds))


def check_run_id(run_id: str) -> None:
    """Raise ``ValueError`` if a run id cannot be part of a systemd unit's name."""
    if not _RUN_ID.fullmatch(run_id):
        raise ValueError(f"run id {run_id!r} is not valid. Use up to 64 letters, digits, '_', '.' and '-', and start "
                         "with a letter or digit.")


def read_armed(state_dir: StateDir) -> ArmedGuard | None:
    """Return the guard that is armed. Raises ``StateError`` if its file is damaged."""
    found = state_dir.read_json(*ARMED)
    if found is None:
        return None
    for field, kind in _FIELDS.items():
        if not isinstance(found.get(field), kind):
            raise StateError(f"{state_dir.file(*ARMED)} is damaged: {field} is {found.get(field)!r}")
    return ArmedGuard(**{field: found[field] for field in _FIELDS})


def configuration_in_force(state_dir: StateDir, module: str) -> Configuration | None:
    """Return the configuration that a module's rules belong to: until its guard expires, that of an unconfirmed run.

    An opened filter has none. This reads no file of another module. Raises ``StateError`` if its own is damaged.
    """
    # The processes that only wait for the end of a guard load no options of modules.
    from .. import last_applied

    if module == INGRESS_MODULE and is_opened(state_dir):
        return None
    is_pending = state_dir.exists(PENDING, module + ".json") and _may_be_confirmed(state_dir)
    configuration = last_applied.read(state_dir, PENDING if is_pending else APPLIED, module)
    return None if configuration is None or configuration.params is None else configuration


def _may_be_confirmed(state_dir: StateDir) -> bool:
    if state_dir.exists(*CONFIRMED):
        return True
    try:
        armed = read_armed(state_dir)
    except NewerFormatError:
        raise
    except StateError:
        # A guard whose file is damaged cannot be confirmed. Healing reports the file.
        return False
    return armed is not None and not armed.expired


def configurations_in_force(state_dir: StateDir, on_damage: OnDamage | None = None) -> list[Configuration]:
    """Return :func:`configuration_in_force` of all modules. ``on_damage``: see ``last_applied.read_each``."""
    from .. import last_applied

    return last_applied.read_each(partial(configuration_in_force, state_dir), on_damage)


def keeps_filter_open(state_dir: StateDir) -> bool:
    """Return whether an operator has opened the filter, and no confirmed run has closed it since."""
    return is_opened(state_dir) or (was_opened_before_run(state_dir) and state_dir.exists(*ARMED))


def is_rolling_back(state_dir: StateDir) -> bool:
    """Return True if the undo of an ended run has begun and not ended."""
    return any(state_dir.exists(*path) for path in ROLLING_BACK_FILES)


def is_unfinished(state_dir: StateDir) -> bool:
    """Return True if a guard is armed, or if a confirmation or a rollback is not completely recorded."""
    return state_dir.exists(*ARMED) or state_dir.exists(*CONFIRMED) or is_rolling_back(state_dir)


def check_recorded(state_dir: StateDir) -> None:
    """Raise ``StateError`` if the end of the last run could not be recorded."""
    if is_unfinished(state_dir):
        raise StateError(f"the end of the last run cannot be recorded in {state_dir.path}, so nothing was changed. "
                         "Check that the disk is neither full nor read-only, and try again.")


def check_no_rollback(state_dir: StateDir) -> None:
    """Raise ``StateError`` if the undo of an ended run was interrupted."""
    if is_rolling_back(state_dir):
        raise StateError("the rollback of a confirmed run was interrupted on this node. To finish it, run on "
                         f"the node: {_agent_command(state_dir, 'restore')}")


def guarded_by(state_dir: StateDir, armed: ArmedGuard) -> str:
    """Return the message for a run that must wait for the guard of another run."""
    future = ("That time is over, but the node has not rolled back yet" if armed.expired else
              "Unless that run is confirmed by then, the node rolls back")
    return (f"this node is guarded by {armed.describe()}. {future}. To roll back now, run on the node: "
            f"{_agent_command(state_dir, 'roll-back', '--run', armed.run_id)}")


def guard_of_other_run(path: str | None, own_run_id: str | None) -> dict[str, Any]:
    """Return the guard that another run has armed in a state directory; an empty dictionary if there is none.

    The keys are ``problem`` for people, ``is_expired``, and ``guard`` as modules return it. If the file is damaged,
    there is only a problem.
    """
    try:
        state_dir = StateDir(os.path.expanduser(os.path.expandvars(path or DEFAULT_PATH)))
    except StateError:
        # The module reports the invalid path.
        return {}
    try:
        armed = read_armed(state_dir)
    except StateError as error:
        return {"problem": f"whether a guard is armed is unknown: {error}"}
    if armed is None or armed.run_id == own_run_id:
        return {}
    return {"problem": guarded_by(state_dir, armed), "is_expired": armed.expired, "guard": armed.as_result(state_dir)}


def _agent_command(state_dir: StateDir, *words: str) -> str:
    return shlex.join(["sudo", lasting_python(), agent_path(state_dir), "--state-dir", state_dir.path, *words])
