# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The content of ``result.json``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from ...journal import outcomes
from ...journal.outcomes import Outcome
from ...journal.result import WRITES
from ..commands import UndoCommand, undo_command


class SavedGuard(NamedTuple):
    """A guard that a node has, or may have. None stands for a value that is unknown."""

    host: str
    run_id: str
    expires: str | None
    controller: str
    state_dir: str | None
    python: str | None


@dataclass(frozen=True)
class SavedResult:
    """The result of one command. The fields are the keys of the file. An older release has not stored all."""

    id: str | None
    command: str | None
    #: Counts the saves in the directory. It orders the results, whatever the clock says.
    sequence: int = 0
    started: str | None = None
    #: None while the command runs.
    ended: str | None = None
    #: When it was last saved, in seconds since the epoch.
    saved: float = 0
    complete: bool = False
    #: Why it has stopped, if it has.
    reason: str = ""
    #: The files of its inventory.
    inventory: Sequence[str] = ()
    run_ids: Sequence[str] = ()
    hosts: Mapping[str, Outcome] = field(default_factory=dict)
    #: One line for each change besides the rules that hosts keep.
    host_changes: Sequence[str] = ()
    notes: Sequence[str] = ()
    advice: Sequence[str] = ()
    expectations: Sequence[str] = ()
    trials: Sequence[Mapping[str, Any]] = ()
    #: Also those of earlier commands.
    guards: Sequence[SavedGuard] = ()
    #: The hosts that a write has not brought to the desired state, if it has begun to write.
    unfinished: Sequence[str] = ()
    #: The runs that nodes can undo, or may be able to. The newest is first.
    undo: Sequence[UndoCommand] = ()
    #: The runs that a rollback has undone.
    undone: Sequence[str] = ()
    #: The newest is first. Their ``unfinished`` and ``undo`` have only what still holds.
    earlier: Sequence[SavedResult] = ()
    #: Instead of these, a file in ``runs`` has the ids under which they have their own files.
    refers_to: Sequence[str] = ()

    @classmethod
    def of_data(cls, data: Mapping[str, Any]) -> SavedResult:
        """Return the result in a parsed file. Raises ``KeyError``, ``TypeError`` and ``AttributeError``."""
        hosts = {host: Outcome(**outcome) for host, outcome in data["hosts"].items()}
        content = {**data, "hosts": hosts, "guards": [SavedGuard(**guard) for guard in data["guards"] or ()],
                   "undo": [UndoCommand(**command) for command in data["undo"] or ()],
                   "earlier": list(map(cls.of_data, data["earlier"]))}
        return cls(**{**content, **_of_older_release(data, hosts)} if data["undo"] is None else content)

    def as_data(self) -> dict[str, Any]:
        """Return the content of the file."""
        return {**vars(self), "hosts": {host: outcome._asdict() for host, outcome in self.hosts.items()},
                "guards": [guard._asdict() for guard in self.guards],
                "undo": [command._asdict() for command in self.undo],
                "earlier": [result.as_data() for result in self.earlier]}

    def alone(self) -> SavedResult:
        """Return what its file in ``runs`` has."""
        return replace(self, earlier=(),
                       refers_to=[saved.run_ids[0] for saved in self.earlier if saved.id and saved.run_ids])

    @property
    def is_write(self) -> bool:
        """Whether it is that of the role or of apply. Only these have saved version 1."""
        return self.command in (*WRITES, None)

    @property
    def title(self) -> str:
        """What messages call a write."""
        return f"run {', '.join(self.run_ids)}" if self.run_ids else f"the write of {self.started or self.ended}"


def unfinished_hosts(hosts: Mapping[str, Outcome], run_ids: Sequence[str]) -> list[str]:
    """Return the value of ``SavedResult.unfinished`` for a write."""
    return [host for host, outcome in hosts.items() if run_ids and outcome.result not in outcomes.DESIRED]


def _of_older_release(data: Mapping[str, Any], hosts: Mapping[str, Outcome]) -> dict[str, Any]:
    """Return what is still open in a result that has only the outcomes. Its commands get the present options."""
    written = [host for host, outcome in hosts.items()
               if outcome.result in (outcomes.CHANGED, outcomes.UNCONFIRMED, outcomes.INTERRUPTED)]
    return {"unfinished": unfinished_hosts(hosts, data["run_ids"]),
            "undo": [undo_command(run_id, written) for run_id in reversed(data["run_ids"]) if written]}
