# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The statistics with which a review or a write ends, for the next job of a workflow. See docs/reports.md."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ...common.command_state import STATE
from ...common.plan_value import INCOMPLETE, STATISTIC

#: The value of ``nodenet_rollback_run`` after a write that has changed no node.
NO_RUN = "none"


def note_plan(value: str) -> None:
    """Keep the value of the plan that a review has saved."""
    STATE.plan_statistic.set(value)


def review_statistics() -> dict[str, Any]:
    """Return those of a command that should have made a plan."""
    return {STATISTIC: STATE.plan_statistic.get() or INCOMPLETE}


def write_statistics(results: Mapping[str, str], run_ids: Sequence[str]) -> dict[str, Any]:
    """Return those of a write. ``results``: by host. ``run_ids``: the runs that nodes know, the oldest first."""
    hosts: dict[str, list[str]] = {}
    for host, result in results.items():
        hosts.setdefault(result.replace(" ", "_"), []).append(str(host))
    return {"nodenet_write_hosts": hosts, "nodenet_write_run": run_ids[-1] if run_ids else NO_RUN}
