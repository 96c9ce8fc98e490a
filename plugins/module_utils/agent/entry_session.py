# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a module whose tasks can build on the entries of earlier tasks."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ..reconcile.result import RunResult
from ..reconcile.states import ModuleOptions
from ..runtime_files import one_at_a_time
from ..state_dir import StateDir
from .earlier_runs import last_configuration
from .entry_records import read_record
from .lock import WAIT
from .session import run_session


def run_entry_session(module: ModuleDefinition[ModuleOptions], params: ModuleOptions, context: RunContext) -> RunResult:
    """Call ``run_session``, and give the detection the record of the entries and the last-applied configuration."""
    def detect(options: ModuleOptions, run_context: RunContext, earlier: EarlierRuns,
               objects: Sequence[Any] | None) -> Detection[ModuleOptions]:
        # The session holds the lock of the state directory now.
        state_dir, record = StateDir(options.state_dir), read_record(module.name)
        stored = last_configuration(state_dir, module.name, options.guard is not None)
        return module.detect(options, run_context, earlier._replace(record=record, stored=stored.params or {}), objects)

    if params.state not in ("present", "absent") or params.saves:
        return run_session(module, params, context)
    if params.check_mode:
        return run_session(replace(module, detect=detect), params, context)
    # Two runs that read the same entries would lose one of their changes. A node without state directory has no lock.
    with one_at_a_time(module.name, WAIT):
        return run_session(replace(module, detect=detect), params, context)
