# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the records of one ``ansible-playbook`` for its later tasks, each of which runs in a process of its own."""

from __future__ import annotations

import fcntl
import json
import os
import pickle
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

from ....module_utils.harms.harm import Ruling
from ...common.expected.grades import Grade
from ...common.expected.outcomes import ExpectationResult
from ...common.files import write_private
from ...common.report.earlier_files import remove_report
from ...common.report.results import results_folder
from ..judge.floating_ips import FleetFloatingIP
from ..judge.verdict import Verdict
from .host_changes import HostChanges

_FOLDER, _INDEX, _WHOLE = "nodenet-review", "index.json", "review"


class VerdictNotes(NamedTuple):
    """What a write needs of a verdict without a refusal."""

    #: Entry and label of each break that is accepted.
    accepted_breaks: Sequence[list[str]] = ()
    #: The floating IPs that no host keeps, because their pod is gone.
    released: Sequence[str] = ()
    #: The old and the new hosts of each floating IP that moves between hosts.
    moves: Mapping[str, Sequence[str]] = {}
    #: The entries that are not met.
    unmet: Sequence[str] = ()
    #: See ``Verdict``.
    taken_over: Sequence[str] = ()
    #: The Services that lose connections, as far as that is accepted.
    accepted_services: Sequence[str] = ()
    #: The old hosts alone of each floating IP in ``moves``.
    old_hosts: Mapping[str, Sequence[str]] = {}
    #: See ``Verdict``.
    used_names: Mapping[str, Sequence[str]] = {}

    @classmethod
    def of(cls, verdict: Verdict) -> VerdictNotes:
        """Return the notes about a verdict."""
        return cls([broken.connections for harm in verdict.harms
                    if (broken := harm.finding_of(ExpectationResult)) and harm.ruling == Ruling.ACCEPTED],
                   [floating.address for floating in verdict.floating_ips
                    if floating.is_released and not floating.after],
                   {floating.address: hosts for floating in verdict.floating_ips if (hosts := _moved_on(floating))},
                   sorted({result.text for result in verdict.expectations
                           if result.grade is not None and result.grade > Grade.UNKNOWN and not result.is_broken}),
                   sorted(verdict.taken_over), _accepted_services(verdict),
                   {floating.address: floating.left for floating in verdict.floating_ips if _moved_on(floating)},
                   verdict.used_names)

    def joined(self, later: VerdictNotes) -> VerdictNotes:
        """Return the notes about two verdicts of one run."""
        breaks = [connections for connections in later.accepted_breaks if connections not in self.accepted_breaks]
        return VerdictNotes([*self.accepted_breaks, *breaks], sorted({*self.released, *later.released}),
                            {**self.moves, **later.moves}, sorted({*self.unmet, *later.unmet}),
                            sorted({*self.taken_over, *later.taken_over}),
                            sorted({*self.accepted_services, *later.accepted_services}),
                            {**self.old_hosts, **later.old_hosts},
                            {name: sorted({*self.used_names.get(name, ()), *later.used_names.get(name, ())})
                             for name in {*self.used_names, *later.used_names}})


def _accepted_services(verdict: Verdict) -> list[str]:
    accepted = [harm for harm in verdict.harms if harm.ruling == Ruling.ACCEPTED]
    return sorted({name for harm in accepted
                   for name in (harm.subject, *(change.service_name for change in harm.connections)) if name})


def _moved_on(floating: FleetFloatingIP) -> list[str]:
    """Return the hosts whose rules change because a floating IP moves. Its new host can still have an older rule."""
    new_hosts = [*floating.joined, *floating.with_other_pod]
    follows_pod = floating.is_released and floating.after
    return [*floating.left, *new_hosts] if floating.left and (new_hosts or follows_pod) else []


class PlannedBatch(NamedTuple):
    """A batch that has not begun. The journal has what becomes of it."""

    #: What the output calls it.
    title: str
    hosts: Sequence[str]
    #: See ``BatchBegun``.
    helpers: Sequence[str]
    #: Whether it is the first of the batches that remain.
    is_canary: bool
    #: Whether it needs the tasks for probes, and those for floating IPs that move between its hosts.
    has_probes: bool
    has_moves: bool
    #: How many hosts Ansible serves at once.
    forks: int


@dataclass
class OpenLooks:
    """What the looks of one use leave to the tasks that follow."""

    #: A change of some host needs the entries and routes of all hosts.
    needs_verdict: bool = False
    #: A look ends only when other nodes have been asked.
    has_waiting: bool = False
    #: A node has other addresses than some filter has kept, so the looks that have relied on these are repeated.
    has_new_addresses: bool = False
    #: A look has not added its host to the review, because the host has no changes.
    has_unjoined: bool = False


@dataclass
class ReviewedUse:
    """One use of a role in one play, with all its batches."""

    name: str
    role: str
    #: The hosts of its play, and those of the uses that follow.
    hosts: list[str]
    later_hosts: list[str] = field(default_factory=list)
    #: Whether it is a part of the command's review. A real run, a removal and the playbook plan are not.
    is_part: bool = True
    #: The number of hosts that ``--limit`` has left out.
    beyond_limit: int = 0
    #: Where the review is saved; empty if it is not.
    report_folder: str = ""
    #: Whether it writes nothing, and the name of its files if it is a review of its own.
    is_check: bool = True
    own_name: str = ""
    #: Its inventory, hosts and limit, as lines by subject.
    selection: dict[str, list[str]] = field(default_factory=dict)
    is_pinned: bool = False
    #: Whether one host that cannot be read stops all others, and what else fails the review: see ``plan_fails_on``.
    needs_all_hosts: bool = False
    fail_on: list[str] = field(default_factory=list)
    #: The hosts whose records wait for a verdict, and those whose records later real runs are judged with.
    waiting: list[str] = field(default_factory=list)
    passed: list[str] = field(default_factory=list)
    #: The ``VerdictNotes`` of the verdict that they have passed together.
    notes: Sequence[Any] = ()
    #: For a review: the result of ``serial_batches``.
    serial_batches: list[dict[str, int]] = field(default_factory=list)
    #: For a real run: how many batches have written an edit.
    written_batches: int = 0
    #: The run of the hosts that were judged last; empty if none of them is written in a batch.
    run_id: str = ""
    batches: list[PlannedBatch] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.batches = list(map(PlannedBatch._make, self.batches))


@dataclass
class ReviewStore:
    """The index of the records. Methods that change something need :meth:`locked`."""

    uses: list[ReviewedUse] = field(default_factory=list)
    #: By the name of a use, which may have no record yet.
    looks: dict[str, OpenLooks] = field(default_factory=dict)
    #: Whether the summary of a check waits for later uses.
    is_summary_due: bool = False
    #: The union of ``UseReview.counted`` for all summaries.
    counted: dict[str, dict[str, int]] = field(default_factory=dict)
    #: The names under which the review is saved, by directory.
    names: dict[str, list[str]] = field(default_factory=dict)
    #: The directories with a plan to which the command is pinned, and the plans that it has removed.
    kept_folders: list[str] = field(default_factory=list)
    replaced_plans: list[str] = field(default_factory=list)
    #: The ``VerdictNotes`` of all verdicts that have approved a write.
    notes: Sequence[Any] = ()

    @classmethod
    def read(cls) -> ReviewStore:
        """Return the index as it is now."""
        path = results_folder(_FOLDER) / _INDEX
        fields = json.loads(path.read_bytes()) if path.exists() else {"uses": [], "looks": {}}
        return cls(**{**fields, "uses": [ReviewedUse(**use) for use in fields["uses"]],
                      "looks": {name: OpenLooks(**looks) for name, looks in fields["looks"].items()}})

    @classmethod
    @contextmanager
    def locked(cls) -> Iterator[ReviewStore]:
        """Let one task at a time change the index."""
        lock = os.open(_folder(), os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            store = cls.read()
            yield store
            write_private(str(_folder() / _INDEX), json.dumps(asdict(store)).encode())
        finally:
            os.close(lock)

    @property
    def verdict_notes(self) -> VerdictNotes:
        """What the verdicts so far mean for the batches and their connections."""
        return VerdictNotes(*self.notes)

    def note_verdict(self, notes: VerdictNotes) -> None:
        """Add the notes about a verdict that approves a write."""
        self.notes = self.verdict_notes.joined(notes)

    def use(self, name: str) -> ReviewedUse | None:
        """Return a use; None if it has no record yet."""
        return next((use for use in self.uses if use.name == name), None)

    def looks_of(self, name: str) -> OpenLooks:
        """Return what the looks of a use have left open."""
        return self.looks.setdefault(name, OpenLooks())

    @property
    def parts(self) -> list[ReviewedUse]:
        """The uses that make up the review of the command."""
        return [use for use in self.uses if use.is_part]

    def passed(self, role: str) -> dict[str, ReviewedUse]:
        """Return the last use of a role that has reviewed a host with all others, or has given it a floating IP."""
        return {host: use for use in self.uses if use.role == role for host in use.passed}

    def claim_files(self, folder: str, role: str, has_several_uses: bool, pinned_plans: Collection[str]) -> None:
        """Remove the files of the last review, so that a review that fails does not seem to have written them."""
        known = self.names.setdefault(folder, [])
        own = file_name(role)
        plans = {name: os.path.join(folder, f"{name}.json")
                 for name in (own, _WHOLE if known or has_several_uses else own) if name not in known}
        known[:] = sorted([*known, *plans])
        existing = list(filter(os.path.exists, plans.values()))
        if any(plan in pinned_plans for plan in existing):
            self.kept_folders.append(folder)
        if folder not in self.kept_folders:
            self.replaced_plans += existing
            remove_files(folder, plans)

    def saves(self, plan: Path) -> bool:
        """Return whether the command saves its review under this absolute path."""
        return plan.name in [f"{name}.json" for name in self.names_in(str(plan.parent))]

    def names_in(self, folder: str) -> list[str]:
        """Return the names of the review in a directory, the main one first; none if a pinned plan is there."""
        return [] if folder in self.kept_folders else self.names.get(folder, [])


def save_record(review: str, record: HostChanges) -> None:
    """Store the record of a host. Only this command reads the file, which is in its private directory."""
    path = _path(review, record.host)
    path.parent.mkdir(mode=0o700, exist_ok=True)
    write_private(str(path), pickle.dumps(record))


def add_record(use: ReviewedUse, record: HostChanges) -> None:
    """Store a record for the next verdict about a use."""
    save_record(use.name, record)
    if record.host not in use.waiting:
        use.waiting.append(record.host)


def read_record(review: str, host: str) -> HostChanges | None:
    """Return the record of a host; None if it has none."""
    path = _path(review, host)
    return pickle.loads(path.read_bytes()) if path.exists() else None


def read_records(review: str, hosts: Iterable[str]) -> dict[str, HostChanges]:
    """Return the records that some hosts have."""
    return {host: record for host in hosts if (record := read_record(review, host))}


def file_name(role: str) -> str:
    """Return the name of the files of a role's review."""
    return _WHOLE if role == "node" else f"{_WHOLE}-{role}"


def remove_files(folder: str, names: Iterable[str]) -> None:
    """Remove reviews from a directory. Raises ``OSError`` and ``NewerFormatError``."""
    for name in names:
        remove_report(Path(folder), name, keep=())
        Path(folder, f"{name}.xml").unlink(missing_ok=True)


def _path(review: str, host: str) -> Path:
    return _folder() / review / f"{quote(host, safe='')}.record"


def _folder() -> Path:
    folder = results_folder(_FOLDER)
    folder.mkdir(mode=0o700, exist_ok=True)
    return folder
