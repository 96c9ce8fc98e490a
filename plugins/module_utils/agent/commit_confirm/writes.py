# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets a module write, and notes that before its first change. A rollback restores no more than what is noted.

Healing and the follower only repeat a last-applied configuration, and note nothing. All functions need the lock.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from ...felix.names import TABLE as CALICO_TABLE
from ...netfilter.nftables.own_table import PREFIXES
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, ModuleDefinition
from ...reconcile.failure import ReconcileError
from ...reconcile.states import ModuleOptions
from ...runtime_files import read_runtime_file, write_runtime_file
from ...state_dir import StateDir
from ...stored.format import StateError
from ..installed_agent import reads_current_formats
from ..lock import Purpose, declare
from . import guard, runs
from .history import why_not_armed


class ModuleWrite(NamedTuple):
    """What a module is about to write."""

    module: str
    #: One of ``runs.KINDS``.
    kind: str
    #: Whether it has other options than its last run.
    is_edit: bool = True
    takeover: bool = False
    is_beside_felix: bool = False


def check_guard_can_roll_back(state_dir: StateDir, module: ModuleDefinition[ModuleOptions],
                              found: Detection[ModuleOptions], context: RunContext) -> None:
    """Raise ``StateError`` if the guard could not undo this run."""
    armed = guard.read_armed(state_dir)
    if armed is None:
        return
    # A snapshot has each of these under its name.
    tables = [OWN_TABLE] if module.name in PREFIXES and OWN_TABLE in context.node.table_names() else []
    if module.absent_part and (found.table or CALICO_TABLE in context.node.table_names()):
        tables.append(CALICO_TABLE)
    snapshot = (state_dir.read_json(*guard.SNAPSHOT) or {}) if tables else {}
    if not reads_current_formats(armed.agent):
        problem = (f"the guard of run {armed.run_id} cannot roll back what this release writes, because an older "
                   "release armed it, or its agent is damaged")
    elif unread := [table for table in tables if not snapshot.get(table)]:
        problem = (f"the guard of run {armed.run_id} cannot roll back the tables {unread[0]}, because nft could "
                   "not read them")
    else:
        return
    raise StateError(f"guard: {problem}. Confirm that run or roll it back, then arm a new guard.")


def begin_write(state_dir: StateDir, run_id: str | None, write: ModuleWrite) -> None:
    """Raise ``StateError`` if the module must not write now. ``run_id``: the run's guard, if it has one."""
    guard.check_no_rollback(state_dir)
    armed = guard.read_armed(state_dir)
    if armed is None and run_id is not None:
        raise StateError(f"guard: {why_not_armed(state_dir, run_id)}")
    if armed is None:
        _note_unguarded(write)
        return
    if armed.run_id != run_id:
        raise StateError(f"guard: {guard.guarded_by(state_dir, armed)}")
    if armed.expired:
        raise StateError(f"guard: the time of run {run_id} was over at {guard.format_time(armed.deadline)}. The node "
                         "is about to roll back. Arm a new guard and run again.")
    declare(Purpose.GUARDED_WRITE)
    runs.update(state_dir, _with_write(runs.of_guard(state_dir, armed), write))


def _with_write(run: runs.Run, write: ModuleWrite) -> runs.Run:
    module, beside_felix = write.module, [name for name in run.beside_felix if name != write.module]
    if write.is_beside_felix and (module in run.beside_felix or module not in run.modules):
        beside_felix.append(module)
    most = max(run.modules.get(module, write.kind), write.kind, key=runs.KINDS.index)
    is_edit = write.is_edit and write.kind != runs.OBJECTS
    return run._replace(modules={**run.modules, module: most}, beside_felix=sorted(beside_felix),
                        edited=sorted({*run.edited, module} if is_edit else run.edited),
                        takeovers=sorted({*run.takeovers, module} if write.takeover else run.takeovers))


def _note_unguarded(write: ModuleWrite) -> None:
    """A runtime file also works on a full disk, and for a task that has named another state directory."""
    if write.kind != runs.OBJECTS:
        name = runs.LATER_CHANGE.format(write.module)
        was_edit = read_runtime_file(name).get("is_edit", False)
        write_runtime_file(name, {"at": time.time(), "is_edit": write.is_edit or was_edit})


@contextmanager
def keeping_notes(state_dir: StateDir, module: str) -> Iterator[None]:
    """Keep what the block writes without a guard in mind over a reboot, unless it fails and restores the old rules."""
    name = runs.LATER_CHANGE.format(module)
    earlier = read_runtime_file(name)
    try:
        yield
    except ReconcileError as error:
        if error.details.get("rolled_back"):
            write_runtime_file(name, earlier)
        raise
    finally:
        with suppress(StateError):
            if read_runtime_file(name) != earlier and (records := runs.read(state_dir)):
                runs.save(state_dir, records)
