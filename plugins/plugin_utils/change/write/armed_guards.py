# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the user which guards a playbook leaves armed, when they expire, and how to end them earlier.

The action plugin ``commit_guard`` enters each guard in the journal. An interrupted task has no result that could
name it.
"""

from __future__ import annotations

import getpass
import os
import platform
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ...common.command_state import STATE
from ...common.report.host_ranges import compact_hosts
from ...common.runtime.transfer import remote_state_dir
from ..journal.entries import enter
from ..journal.records import ArmingFailed, GuardArmed, GuardEnded, RolledBackAlone
from ..journal.result import CommandResult
from .commands import confirm_command, console_command
from .saved.content import SavedGuard
from .undo_advice import undo_commands


def enter_guard_step(host: str, arguments: Mapping[str, Any]) -> None:
    """Enter that ``commit_guard`` is about to run. The node may arm a guard although its answer never arrives."""
    if arguments.get("state") == "armed":
        enter(GuardArmed(str(arguments.get("run_id") or ""), "", arguments["controller"],
                         remote_state_dir(arguments).path), host)


def enter_guard_result(host: str, arguments: Mapping[str, Any], result: Mapping[str, Any],
                       check_mode: bool = False) -> None:
    """Enter whether the host has an armed guard after ``commit_guard``."""
    state, run_id = arguments.get("state"), str(arguments.get("run_id") or "")
    if result.get("failed") and state == "armed" and not check_mode:
        enter(ArmingFailed(run_id), host)
    for rollback in result.get("own_rollbacks", ()):
        enter(RolledBackAlone(rollback["run_id"], rollback["reason"]), host)
    guard = result.get("status", result).get("guard")
    if guard and state in ("armed", "gathered"):
        note_guard(host, guard)
    elif not (result.get("failed") or check_mode):
        enter(GuardEnded(run_id), host)
        STATE.running_guards.discard(host)


def user_and_host() -> str:
    """Return who runs Ansible, such as ``admin@control``."""
    try:
        user = getpass.getuser()
    except (KeyError, OSError):
        user = str(os.getuid())
    return f"{user}@{platform.node()}"


def note_guard(host: str, guard: Mapping[str, Any]) -> None:
    """Note an armed guard, so that the run ends with the commands to confirm it and to roll it back."""
    enter(GuardArmed(guard["run_id"], guard["deadline"], guard["controller"], guard["state_dir"]), host)


def own_guards(result: CommandResult) -> list[SavedGuard]:
    """Return the guards that the command has armed or seen, and that have not ended."""
    return [SavedGuard(host, run_id, guard.deadline or None, guard.controller, guard.state_dir or None,
                       STATE.used_python.get(host))
            for host, progress in result.hosts.items() for run_id, guard in progress.guards.items()]


def describe_guards(guards: Sequence[SavedGuard], result: CommandResult) -> Iterator[str]:
    """Yield the lines for guards that are still armed, also for those of earlier commands."""
    groups, own = defaultdict(list), own_guards(result)
    for guard in sorted(guards, key=lambda guard: guard.host):
        groups[guard.run_id, guard.controller, guard.state_dir, bool(guard.expires), guard in own].append(guard)
    for (run_id, controller, state_dir, is_certain, is_own), group in groups.items():
        hosts = [guard.host for guard in group]
        subject = f"{compact_hosts(hosts)}: the guard of run {run_id}{f' from {controller}' if controller else ''}"
        yield f"{subject} {_state_of(group, is_own)}"
        yield "To roll back now:"
        yield from (f"  {undo.command}" for undo in undo_commands(result, run_id, hosts))
        yield from console_lines(group)
        if is_certain and state_dir:
            yield "To keep the rules as they are, although they may be incomplete and untested:"
            yield f"  {confirm_command(run_id, hosts, state_dir)}"


def _state_of(guards: Sequence[SavedGuard], is_own: bool) -> str:
    """Return what is known about the guards of one run, which differ only in their deadlines."""
    first, last = (pick(guard.expires or "" for guard in guards) for pick in (min, max))
    if not first:
        return "may be armed: the node has not answered. Until it expires, no other run can write."
    when = f"at {first}" if first == last else f"between {first} and {last}"
    if not is_own:
        return ("was left armed by an earlier command, and this one has not seen it end. It is set to restore the old "
                f"rules {when}, by the node's clock.")
    return f"is armed. Unless the run is confirmed, it restores the old rules {when}, by the node's clock."


def console_lines(guards: Sequence[SavedGuard]) -> Iterator[str]:
    """Yield the commands that end guards on hosts that Ansible cannot reach."""
    hosts_by_command = defaultdict(list)
    for guard in guards:
        # The result of an older release has no state directory.
        if guard.state_dir:
            command = console_command(guard.run_id, guard.python or "python3", guard.state_dir)
            hosts_by_command[command].append(guard.host)
    for command, names in hosts_by_command.items():
        yield f"Or without the network, as root on the console of {compact_hosts(names)}:"
        yield f"  {command}"
