# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the record of each module's entries in ``/run``. ``felix/entries/earlier.py`` describes its content.

The record belongs to the rules that the node has. A guard's snapshot has a copy, which a rollback restores with the
rules. A node without a record, as after a reboot, has the entries of its last-applied configuration.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..runtime_files import read_runtime_file, write_runtime_file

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


def record_entries(module: str, record: Record, is_stored: bool) -> None:
    """Write the record of a run.

    ``is_stored``: the node has a last-applied configuration. A record without families then says that it is outdated.
    """
    write_records({module: record if record["families"] or is_stored else {}})
