# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the user which guards a playbook leaves armed, when they expire, and how to end them earlier.

The action plugin ``commit_guard`` notes each guard in a file. An interrupted task has no result that could name it.
"""

from __future__ import annotations

import getpass
import json
import os
import platform
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ...common.host_notes import HostNotes
from ...common.node.running_guards import RUNNING_GUARDS
from ...common.report.host_ranges import compact_hosts
from ...common.runtime.transfer import remote_state_dir
from ...common.written import note_rollback
from .commands import confirm_command, rollback_command

_NOTES = "armed-guards"


def noting_guard(host: str, arguments: dict[str, Any], check_mode: bool,
                 run_module: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    """Return the result of the module ``commit_guard``, and note whether the host has an armed guard afterwards."""
    notes, state = HostNotes(_NOTES), arguments.get("state")
    noted = json.loads(notes.get(host) or "{}")
    is_arming = state == "armed" and not check_mode and not noted
    if is_arming:
        # The node may arm the guard although its answer never arrives.
        notes.add(host, json.dumps({"run_id": str(arguments.get("run_id")), "controller": arguments["controller"],
                                    "state_dir": remote_state_dir(arguments).path, "deadline": ""}))
    result = run_module()
    guard = result.get("status", result).get("guard")
    if guard and state in ("armed", "gathered"):
        note_guard(host, guard)
    elif result.get("failed"):
        if is_arming:
            notes.discard(host)
    elif not check_mode and arguments.get("run_id") in (None, "", noted.get("run_id")):
        notes.discard(host)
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
    HostNotes(_NOTES).add(host, json.dumps(guard))


def take_descriptions() -> list[str]:
    """Return the lines for the guards that are still armed, and forget these guards."""
    notes = HostNotes(_NOTES)
    guards = {host: json.loads(text) for host, text in sorted(notes.all().items())}
    notes.clear()
    for host in guards:
        note_rollback(host)
    return list(_describe(guards))


def _describe(guards: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    groups = defaultdict(list)
    for host, guard in guards.items():
        groups[guard["run_id"], guard["controller"], guard["state_dir"], bool(guard["deadline"])].append(host)
    for (run_id, controller, state_dir, is_certain), hosts in groups.items():
        subject = f"{compact_hosts(hosts)}: the guard of run {run_id}{f' from {controller}' if controller else ''}"
        if is_certain:
            first, last = (pick(guards[host]["deadline"] for host in hosts) for pick in (min, max))
            yield (f"{subject} is armed. Unless the run is confirmed, it restores the old rules "
                   f"{f'at {first}' if first == last else f'between {first} and {last}'}, by the node's clock.")
        else:
            yield f"{subject} may be armed: the node has not answered. Until it expires, no other run can write."
        yield "To roll back now:"
        yield f"  {rollback_command(run_id, hosts)}"
        if is_certain:
            yield "To keep the rules as they are, although they may be incomplete and untested:"
            yield f"  {confirm_command(run_id, hosts, state_dir)}"
