# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the user which guards a playbook leaves armed, when they expire, and how to end them earlier.

The action plugin ``commit_guard`` enters each guard in the journal. An interrupted task has no result that could
name it.
"""

from __future__ import annotations

import getpass
import json
import os
import platform
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.stored.format import StateError
from ....module_utils.stored.formats import WRITE_RESULT
from ...common.node.running_guards import RUNNING_GUARDS
from ...common.report.host_ranges import compact_hosts
from ...common.runtime.python import USED_PYTHON
from ...common.runtime.transfer import remote_state_dir
from ..journal.entries import enter
from ..journal.progress import HostProgress
from ..journal.records import ArmingFailed, GuardArmed, GuardEnded
from ..journal.result import CommandResult, EarlierGuard
from .commands import Reach, confirm_command, console_command, rollback_commands


def noting_guard(host: str, arguments: dict[str, Any], check_mode: bool,
                 run_module: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    """Return the result of the module ``commit_guard``, and enter whether the host has an armed guard afterwards."""
    state, run_id = arguments.get("state"), str(arguments.get("run_id") or "")
    is_arming = state == "armed" and not check_mode
    if is_arming:
        # The node may arm the guard although its answer never arrives.
        enter(GuardArmed(run_id, "", arguments["controller"], remote_state_dir(arguments).path), host)
    result = run_module()
    if result.get("failed") and is_arming:
        enter(ArmingFailed(run_id), host)
    guard = result.get("status", result).get("guard")
    if guard and state in ("armed", "gathered"):
        note_guard(host, guard)
    elif not (result.get("failed") or check_mode):
        enter(GuardEnded(run_id), host)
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
    enter(GuardArmed(guard["run_id"], guard["deadline"], guard["controller"], guard["state_dir"]), host)


def saved_guards(result: CommandResult) -> list[dict[str, Any]]:
    """Return the guards that are still armed, as ``result.json`` has them."""
    return [{"host": host, "run_id": run_id, "expires": guard.deadline or None, "controller": guard.controller,
             "state_dir": guard.state_dir or None, "python": _python_of(host, guard)}
            for host, progress in result.hosts.items() for run_id, guard in progress.guards.items()]


def earlier_guards(path: str) -> list[dict[str, Any]]:
    """Return the guards in the ``result.json`` of an earlier command; none if it cannot be read."""
    now = format_time(time.time())
    with suppress(OSError, ValueError, KeyError, TypeError, StateError), open(path, encoding="utf-8") as file:
        return [{"host": saved["host"], "run_id": saved["run_id"], "deadline": saved["expires"] or "",
                 "controller": saved["controller"], "state_dir": saved["state_dir"] or "", "python": saved["python"],
                 "is_earlier": True, "is_due": bool(saved["expires"]) and saved["expires"] < now}
                for saved in WRITE_RESULT.read(json.load(file), path)["guards"] or ()]
    return []


def _python_of(host: str, guard: GuardArmed) -> str | None:
    return guard.python or USED_PYTHON.get(host) or None


def describe_guards(result: CommandResult) -> Iterator[str]:
    """Yield the lines for the guards that are still armed."""
    groups = defaultdict(list)
    for host, progress in sorted(result.hosts.items()):
        for guard in progress.guards.values():
            groups[guard.run_id, guard.controller, guard.state_dir, bool(guard.deadline), type(guard)].append(host)
    for (run_id, controller, state_dir, is_certain, _is_earlier), hosts in groups.items():
        subject = f"{compact_hosts(hosts)}: the guard of run {run_id}{f' from {controller}' if controller else ''}"
        yield f"{subject} {_state_of([result.hosts[host].guards[run_id] for host in hosts])}"
        yield "To roll back now:"
        yield from (f"  {command}" for command in undo_commands(result, run_id, hosts))
        yield from console_lines(result, run_id, hosts)
        if is_certain and state_dir:
            yield "To keep the rules as they are, although they may be incomplete and untested:"
            yield f"  {confirm_command(run_id, hosts, state_dir)}"


def _state_of(guards: Sequence[GuardArmed]) -> str:
    """Return what is known about the guards of one run, which differ only in their deadlines."""
    first, last = (pick(guard.deadline for guard in guards) for pick in (min, max))
    if not first:
        return "may be armed: the node has not answered. Until it expires, no other run can write."
    when = f"at {first}" if first == last else f"between {first} and {last}"
    if isinstance(guards[0], EarlierGuard):
        return ("was left armed by an earlier command, and this one has not seen it end. It is set to restore the old "
                f"rules {when}, by the node's clock.")
    return f"is armed. Unless the run is confirmed, it restores the old rules {when}, by the node's clock."


def console_lines(result: CommandResult, run_id: str, hosts: Sequence[str]) -> Iterator[str]:
    """Yield the commands that end the guards of a run on hosts that Ansible cannot reach."""
    hosts_by_command = defaultdict(list)
    for host in hosts:
        guard = result.hosts[host].guards.get(run_id)
        # The result of an older release has no state directory.
        if guard and guard.state_dir:
            command = console_command(run_id, _python_of(host, guard) or "python3", guard.state_dir)
            hosts_by_command[command].append(host)
    for command, names in hosts_by_command.items():
        yield f"Or without the network, as root on the console of {compact_hosts(names)}:"
        yield f"  {command}"


def describe_running_guards(result: CommandResult) -> Iterator[str]:
    """Yield the lines for the guards of earlier commands, while this one runs. Its table has its own guards."""
    hosts = {name: HostProgress(guards={run_id: guard for run_id, guard in host.guards.items()
                                        if run_id not in result.runs})
             for name, host in result.hosts.items() if host.guards}
    return describe_guards(CommandResult(hosts=hosts))


def undo_commands(result: CommandResult, run_id: str, hosts: Sequence[str]) -> list[str]:
    """Return the commands that undo a run on some hosts."""
    turns = {host: result.hosts[host].turns for host in hosts}
    reach = {host: Reach(*own[-1].member.turn.reach) if own else Reach() for host, own in turns.items()}
    return rollback_commands(run_id, reach)
