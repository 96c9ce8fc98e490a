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
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ...common.node.running_guards import RUNNING_GUARDS
from ...common.report.host_ranges import compact_hosts
from ...common.runtime.transfer import remote_state_dir
from ..journal.entries import JournalStep, enter
from ..journal.result import CommandResult
from .commands import Reach, confirm_command, rollback_commands


def noting_guard(host: str, arguments: dict[str, Any], check_mode: bool,
                 run_module: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    """Return the result of the module ``commit_guard``, and enter whether the host has an armed guard afterwards."""
    state, run_id = arguments.get("state"), str(arguments.get("run_id") or "")
    is_arming = state == "armed" and not check_mode
    if is_arming:
        # The node may arm the guard although its answer never arrives.
        note_guard(host, {"run_id": run_id, "controller": arguments["controller"],
                          "state_dir": remote_state_dir(arguments).path, "deadline": ""})
    result = run_module()
    if result.get("failed") and is_arming:
        enter(JournalStep.GUARD, host, ended=run_id, was_not_armed=True)
    guard = result.get("status", result).get("guard")
    if guard and state in ("armed", "gathered"):
        note_guard(host, guard)
    elif not (result.get("failed") or check_mode):
        enter(JournalStep.GUARD, host, ended=run_id)
        RUNNING_GUARDS.discard(host)
    return result


def user_and_host() -> str:
    """Return who runs Ansible, such as ``admin@control``."""
    try:
        user = getpass.getuser()
    except (KeyError, OSError):
        user = str(os.getuid())
    return f"{user}@{platform.node()}"


def note_guard(host: str, guard: Mapping[str, Any]) -> None:
    """Note an armed guard, so that the run ends with the commands to confirm it and to roll it back."""
    enter(JournalStep.GUARD, host, guard=guard)


def describe_guards(result: CommandResult) -> Iterator[str]:
    """Yield the lines for the guards that are still armed."""
    groups = defaultdict(list)
    for host, progress in sorted(result.hosts.items()):
        for guard in progress.guards.values():
            groups[guard["run_id"], guard["controller"], guard["state_dir"], bool(guard["deadline"])].append(host)
    for (run_id, controller, state_dir, is_certain), hosts in groups.items():
        subject = f"{compact_hosts(hosts)}: the guard of run {run_id}{f' from {controller}' if controller else ''}"
        if is_certain:
            first, last = (pick(result.hosts[host].guards[run_id]["deadline"] for host in hosts) for pick in (min, max))
            yield (f"{subject} is armed. Unless the run is confirmed, it restores the old rules "
                   f"{f'at {first}' if first == last else f'between {first} and {last}'}, by the node's clock.")
        else:
            yield f"{subject} may be armed: the node has not answered. Until it expires, no other run can write."
        yield "To roll back now:"
        yield from (f"  {command}" for command in undo_commands(result, run_id, hosts))
        if is_certain:
            yield "To keep the rules as they are, although they may be incomplete and untested:"
            yield f"  {confirm_command(run_id, hosts, state_dir)}"


def undo_commands(result: CommandResult, run_id: str, hosts: Sequence[str]) -> list[str]:
    """Return the commands that undo a run on some hosts."""
    reach = {host: Reach(*(result.hosts[host].turns[-1].member.details.get("reach", ())
                           if result.hosts[host].turns else ())) for host in hosts}
    return rollback_commands(run_id, reach)
