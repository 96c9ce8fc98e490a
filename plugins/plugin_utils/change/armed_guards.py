# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the user which guards a playbook leaves armed, when they expire, and how to end them earlier."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.commands import confirm_command, rollback_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.host_ranges import compact_hosts


class ArmedGuards:
    """Follows the results of the module ``commit_guard`` on all hosts."""

    def __init__(self) -> None:
        self._guards: dict[str, Mapping[str, Any]] = {}

    def task_ended(self, host: str, state: str, result: Mapping[str, Any], check_mode: bool) -> None:
        """Record a result of the module. ``state``: its option."""
        guard = result.get("status", result).get("guard")
        if state in ("armed", "gathered"):
            if guard:
                self._guards[host] = guard
        elif not result.get("failed") and not check_mode:
            self._guards.pop(host, None)

    def describe(self) -> Iterator[str]:
        """Yield the lines for the guards that are still armed."""
        groups = defaultdict(list)
        for host, guard in self._guards.items():
            groups[guard["run_id"], guard["controller"], guard["state_dir"]].append(host)
        for (run_id, controller, state_dir), hosts in groups.items():
            first, last = (pick(self._guards[host]["deadline"] for host in hosts) for pick in (min, max))
            yield (f"{compact_hosts(hosts)}: the guard of run {run_id}{f' from {controller}' if controller else ''} is "
                   f"armed. Unless the run is confirmed, it restores the old rules "
                   f"{f'at {first}' if first == last else f'between {first} and {last}'}, by the node's clock.")
            yield "To roll back now:"
            yield f"  {rollback_command(run_id, hosts)}"
            yield "To keep the rules as they are, although they may be incomplete and untested:"
            yield f"  {confirm_command(run_id, hosts, state_dir)}"
