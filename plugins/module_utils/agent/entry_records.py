# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the record of each module's entries in ``/run``. ``felix/entries/earlier.py`` describes its content.

The record belongs to the rules that the node has. A guard's snapshot has a copy, which a rollback restores with the
rules. A node without a record, as after a reboot, has the entries of its last-applied configuration.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ..runtime_files import read_runtime_file, write_runtime_file
from ..state_dir import StateDir
from ..stored.format import StateError
from .commit_confirm import guard, history
from .installed_agent import reads_current_formats

Record = Mapping[str, Any]

#: The modules that have the option ``exclusive``.
ENTRY_MODULES = ("calico_masq", "floating_ip", "service_loop_block")


def read_record(module: str) -> Record:
    """Return the record of a module; nothing if it has none."""
    return read_runtime_file(f"entries-{module}")


def write_records(records: Mapping[str, Record]) -> None:
    """Replace the records of these modules. An empty one is removed."""
    for module, record in records.items():
        write_runtime_file(f"entries-{module}", record)


def record_entries(state_dir: StateDir, module: str, record: Record, is_stored: bool) -> None:
    """Write the record of a run.

    ``is_stored``: the node has a last-applied configuration. A record without families then says that it is outdated.
    """
    with suppress(StateError):
        armed = guard.read_armed(state_dir)
        # The agent of an older release restores no record, so ``is_rolled_back`` must find out what it did.
        if armed is not None and not reads_current_formats(armed.agent):
            record = {**record, "params": {**record["params"], "guard": armed.run_id}}
    write_records({module: record if record["families"] or is_stored else {}})


def is_rolled_back(state_dir: StateDir, record: Record) -> bool:
    """Return whether an older release has, or may have, rolled back the run of a record and left the record."""
    params = record.get("params")
    run_id = params.get("guard") if isinstance(params, dict) else None
    if run_id is None:
        return False
    try:
        outcomes = {run["run_id"]: run["outcome"] for run in history.as_result(state_dir)}
    except StateError:
        return True
    return outcomes.get(run_id) == guard.ROLLED_BACK
