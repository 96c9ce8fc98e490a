# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The result of a command whose first task has not run yet. It keeps a cancelled job from showing an old success."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from ....module_utils.stored.format import StateError
from ..journal.entries import JournalEntry
from ..journal.records import CommandEnded, JournalRecord, Stopped
from ..journal.result import result_of
from .result import command_begun, own_result, save
from .saved.files import folder_lock, last_files, last_result, restore_last_files


class EarlyResult:
    """Saves such a result. The first task of the command replaces it."""

    def __init__(self, command: str, hosts: Sequence[str], folder: str, inventory_hosts: Sequence[str]) -> None:
        self.command, self.folder = command, folder
        self._begun = command_begun(command, hosts, folder, inventory_hosts)
        self._replaced = last_files(folder)
        self._save()

    def fail(self) -> None:
        """Save that the command has failed without such a task."""
        self._save(Stopped("the playbook has failed before it has read a node"), CommandEnded(has_succeeded=False))

    def withdraw(self) -> None:
        """Bring the result before it back, unless another command has saved one since."""
        with suppress(OSError, StateError), folder_lock(self.folder):
            if (last := last_result(self.folder)) and last.id == self._begun.result_id:
                restore_last_files(self.folder, self._replaced)

    def _save(self, *records: JournalRecord) -> None:
        result = result_of([JournalEntry(record) for record in (self._begun, *records)])
        with suppress(OSError, StateError):
            save(result, own_result(result))
