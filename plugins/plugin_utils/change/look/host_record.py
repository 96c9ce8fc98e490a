# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the tasks of a role know about one host. Each task runs in a process of its own."""

from __future__ import annotations

import pickle
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.system.end_state import HostItem
from ....module_utils.system.system_change import SystemChange
from ...common.files import write_private
from ...common.report.results import results_folder
from .host_settings import HostSettings


class StepResult(NamedTuple):
    """The result of a step, with the arguments that the node has got."""

    sent: dict[str, Any]
    result: dict[str, Any]


@dataclass
class HostRecord:
    """The state of one host."""

    host: str
    #: The names of the uses of a role that the host has begun. The last is the current one.
    reviews: list[str] = field(default_factory=list)
    #: Where the controller keeps its records of runs, and the name of the command; empty if it writes nothing.
    folder: str = ""
    command: str = ""
    #: None until the variables have been read.
    settings: HostSettings | None = None
    #: The results of the last look by step, and its outlook. They are dropped when the review has got them.
    results: dict[str, StepResult] = field(default_factory=dict)
    outlook: dict[str, Any] | None = None
    #: The steps that a real run has to take, and the warnings about entries without effect if there are none.
    work: list[str] = field(default_factory=list)
    effect_warnings: list[str] = field(default_factory=list)
    #: The ``TrialSet`` with the built-in connections that the node can try, as JSON; empty if there are none.
    built_in: str = ""
    #: The built-in connections that it cannot try, with the reasons.
    untried: str = ""
    #: What the steps besides the modules change, and the state in which they leave the host.
    system_changes: list[SystemChange] = field(default_factory=list)
    end_state: list[HostItem] = field(default_factory=list)
    #: Whether these changes include sysctls, a kernel module or their files.
    sets_sysctls: bool = False
    #: What the node lacks, if packages must be installed.
    missing: Mapping[str, list[str]] = field(default_factory=dict)
    #: The result of ``guard_of_other_run`` in the last look, and the seconds that this has taken.
    other_guard: dict[str, Any] = field(default_factory=dict)
    seconds: float = 0
    #: The result of ``read_noted_runs`` in that look.
    noted_runs: list[dict[str, Any]] = field(default_factory=list)
    #: The result of ``read_used_names`` in that look.
    used_names: dict[str, list[str]] = field(default_factory=dict)
    #: The result of ``read_sources`` in that look; None if the host has no rules to write.
    sources: dict[str, Any] | None = None
    #: The newer Python that the modules have needed; empty if Ansible's has worked.
    python: str = ""
    #: Whether a module has failed because the node shows that its cluster file is partial or old.
    has_wrong_cluster: bool = False
    #: Whether the look has relied on the addresses that the node has kept of the other hosts.
    uses_kept_hosts: bool = False
    #: Whether the review has the changes of the host, and whether a verdict has approved them.
    is_joined: bool = False
    is_approved: bool = False
    #: Why the host has failed, and whether that is a refusal.
    error: str = ""
    is_refused: bool = False

    @classmethod
    def read(cls, host: str) -> HostRecord:
        """Return the record of a host; an empty one if it has none."""
        path = _path(host)
        record: HostRecord = pickle.loads(path.read_bytes()) if path.exists() else cls(host)
        return record

    @property
    def review(self) -> str:
        """The name of the current use; empty if there is none."""
        return self.reviews[-1] if self.reviews else ""

    @property
    def changes_traffic(self) -> bool:
        """Whether a real run writes what can affect packets. Such a write needs a guard."""
        return self.sets_sysctls or any(step in MODULE_ORDER for step in self.work)

    def begin_review(self, prefix: str) -> None:
        """Begin the next use of a role in a play. It has the same name on the hosts of all batches."""
        self.reviews.append(f"{prefix}-{sum(name.startswith(prefix) for name in self.reviews)}")

    def save(self) -> None:
        """Store the record for the later tasks. Only this command reads the file, which is in its private directory."""
        _path(self.host).parent.mkdir(mode=0o700, exist_ok=True)
        write_private(str(_path(self.host)), pickle.dumps(self))


def _path(host: str) -> Path:
    return results_folder("nodenet-host-records") / f"{quote(host, safe='')}.record"
