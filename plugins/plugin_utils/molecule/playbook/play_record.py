# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What one run of a user's playbook has done."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ...common.files import COLLECTION

#: The variable of the environment that names the file in which the callback saves ``PlayRecord.files``.
FILES_FILE = "NODENET_FILES_FILE"


class ModuleTask(NamedTuple):
    """A user's task of a module that changes rules, on one host."""

    host: str
    module: str
    options: Mapping[str, Any]
    #: The options that the hosts of its play have added. A task that is only listed has none.
    of_play: Mapping[str, Any] = {}


class PlayRecord(NamedTuple):
    """It is empty if Ansible has not started a play."""

    #: By host: the files of the tasks that have run, and those of their plays.
    files: Mapping[str, Sequence[str]] = {}
    tasks: Sequence[ModuleTask] = ()

    @classmethod
    def take(cls, files: Path, tasks: Path) -> PlayRecord:
        """Read and remove what the playbook has written. Options can come from a vault."""
        record = cls(json.loads(files.read_bytes() or "{}"),
                     [ModuleTask(*json.loads(line)) for line in tasks.read_bytes().splitlines()])
        files.unlink()
        tasks.unlink()
        return record

    def roles_of(self, host: str) -> list[str]:
        """Return the roles of the collection that have run on a host."""
        roles, paths = (COLLECTION / "roles").resolve(), (Path(name).resolve() for name in self.files.get(host, ()))
        return sorted({path.relative_to(roles).parts[0] for path in paths if path.is_relative_to(roles)})
