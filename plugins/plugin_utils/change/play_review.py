# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects the changes that a role has found on the hosts of a play, and judges them together as a plan does."""

from __future__ import annotations

import fcntl
import json
import os
import shutil
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple

from ..common.report.output import show_report
from ..common.report.results import results_folder
from ..common.selection.running_playbook import run_statistics
from ..common.written import written_modules, written_so_far
from .decision import NodePlan
from .gate import Gate
from .losses import ShownLosses
from .report.fleet import Fleet, read_fleet
from .report.formats import format_counts, format_entries
from .report.outcome import plan_failure_message
from .report.refusal import not_as_planned, unused_warnings, with_advice

_OPEN, _PASSED = "nodenet-open-reviews", "nodenet-passed-reviews"
#: Files in the directory of a host, beside the results of its modules.
ERROR, _SHOWN = "error.txt", "shown.txt"
#: The arguments of its modules, the result of ``note_for_plan``, and ``HostEvidence.turn``.
SENT, CLUSTER, TURN = "sent.txt", "cluster.txt", "turn.txt"
#: At the end of the run, the stack no longer has them.
_STATISTICS = run_statistics()


class ReviewedPlay(NamedTuple):
    """What a review must know of its play, also after that has ended."""

    role: str
    hosts: list[str]
    #: Where the review is saved; empty if it is not.
    report_folder: str
    #: Whether a host is pinned to a plan.
    is_pinned: bool
    #: The number of hosts that ``--limit`` has left out.
    beyond_limit: int
    #: Whether it is a part of the command's review. A real run and a removal are not.
    is_part: bool = False


class PlayReview:
    """The hosts that are ready for one summary. They can be in different batches."""

    def __init__(self, name: str, parent: str = _OPEN) -> None:
        """``name``: identifies one use of a role in one play."""
        self.folder = results_folder(parent) / name
        #: It exists if a change of some host needs the entries and routes of all hosts.
        self.marker = results_folder(f"nodenet-compares-{name}")
        self._play_note = results_folder(f"nodenet-play-{name}")

    @property
    def play(self) -> ReviewedPlay:
        """What the hosts that are ready have said about their play."""
        return ReviewedPlay(*json.loads(self._play_note.read_bytes()))

    def describe(self, own: ReviewedPlay) -> None:
        """Note what one host knows about the play. Needs the lock."""
        if self._play_note.exists():
            known = self.play
            own = own._replace(report_folder=own.report_folder or known.report_folder,
                               is_pinned=own.is_pinned or known.is_pinned)
        self._play_note.write_text(json.dumps(own), encoding="utf-8")

    def add(self, host: str, plan: NodePlan, gate: Gate, shown: ShownLosses | None) -> None:
        """Add the changes of a host. ``shown``: its losses in the plan to which it is pinned. Needs the lock."""
        plan.record(str(self.folder), host, gate)
        if shown:
            self.add_text(host, _SHOWN, json.dumps(shown, default=sorted))

    def add_error(self, host: str, error: str) -> None:
        """Add a host whose changes are unknown. Needs the lock."""
        self.add_text(host, ERROR, error)

    def add_text(self, host: str, name: str, text: str) -> None:
        """Write a file of a host. Needs the lock."""
        (self.folder / host).mkdir(mode=0o700, parents=True, exist_ok=True)
        (self.folder / host / name).write_text(text, encoding="utf-8", errors="replace")

    def add_absent(self, hosts: Iterable[str]) -> None:
        """Add those of some hosts without a result that are down. Others have left out the role. Needs the lock."""
        statistics = run_statistics() or _STATISTICS
        for host in (host for host in hosts if not self.has(host)):
            if statistics is None:
                self.add_error(host, "it has not reached the role")
            elif statistics.dark.get(host):
                self.add_error(host, "it was unreachable before the role, see above")
            elif statistics.failures.get(host):
                self.add_error(host, "it has failed before the role, see above")

    def has(self, host: str) -> bool:
        """Return whether a host is ready, and no summary has covered it."""
        return (self.folder / host).exists()

    @staticmethod
    @contextmanager
    def locked() -> Iterator[None]:
        """Let one task at a time add hosts or summarise them."""
        with results_folder("nodenet-review-lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def add_from_passed(self, hosts: Iterable[str]) -> None:
        """Add those hosts that are not ready with the changes that an earlier review has found."""
        passed = results_folder(_PASSED) / self.play.role
        for host in hosts:
            if not self.has(host) and (passed / host).exists():
                shutil.copytree(passed / host, self.folder / host)

    def read(self, hosts: Iterable[str], is_whole: bool = True) -> Fleet:
        """Return the changes of those hosts that are ready. ``is_whole``: the command has no other changes."""
        ready = [host for host in hosts if self.has(host)]
        shown = {}
        for host, text in self.texts(ready, _SHOWN).items():
            keys, *flags = json.loads(text)
            shown[host] = ShownLosses(frozenset(keys), *flags)
        fleet = read_fleet(self.folder, ready, self.texts(ready, ERROR), shown,
                           has_all_hosts=is_whole and not self.play.beyond_limit and {*self.play.hosts} <= {*ready},
                           turns={host: int(turn) for host, turn in self.texts(ready, TURN).items()})
        if not is_whole:
            # These names can be meant for another play.
            for warning in unused_warnings(fleet.verdict):
                del fleet.warnings[warning]
        fleet.beyond_limit = self.play.beyond_limit
        return fleet

    def texts(self, hosts: Iterable[str], name: str) -> dict[str, str]:
        """Return a file of each host that has it."""
        return {host: (self.folder / host / name).read_text(encoding="utf-8") for host in hosts
                if (self.folder / host / name).exists()}

    def hosts(self) -> list[str]:
        """Return the hosts that are ready."""
        return sorted(os.listdir(self.folder))

    def refusal_of(self, fleet: Fleet) -> str:
        """Return why all hosts must stop; an empty text if they need not. One host's change can depend on another's."""
        if fleet.failed and self.play.is_pinned:
            return with_advice(not_as_planned(fleet.failed), fleet.verdict)
        return plan_failure_message(fleet, ()) if fleet.verdict.refused else ""

    def show(self, fleet: Fleet, refusal: str, saved: Sequence[str] = (), pin: str = "") -> None:
        """Print a summary. This is the only place that prints a refusal. The last arguments: see ``save_review``."""
        entries, last = format_entries(fleet), list(saved)
        if pin and refusal:
            refusal = plan_failure_message(fleet, (), pin=pin)
        elif pin:
            last.append(f"To write exactly this, run the play or apply with: {pin}")
        if refusal and written_modules() and not (fleet.failed and self.play.is_pinned):
            refusal = f"{written_so_far()}. {refusal}"
        red = {line for line, is_red in (*entries, (refusal, bool(refusal))) if is_red}
        show_report([*(line for line, _is_red in entries), "", *format_counts(fleet), *last,
                     *(["", refusal] if refusal else [])], red=red)

    def close(self, kept: Iterable[str] = ()) -> None:
        """Forget all hosts, except those that later real runs of the role are judged with."""
        passed = results_folder(_PASSED) / self.play.role
        passed.mkdir(mode=0o700, parents=True, exist_ok=True)
        for host in kept:
            shutil.rmtree(passed / host, ignore_errors=True)
            (self.folder / host).rename(passed / host)
        self.marker.unlink(missing_ok=True)
        self._play_note.unlink()
        shutil.rmtree(self.folder)


def passed_hosts(role: str) -> list[str]:
    """Return the hosts that an earlier play has reviewed together with all others, or has given a floating IP."""
    folder = results_folder(_PASSED) / role
    return sorted(os.listdir(folder)) if folder.exists() else []


def open_reviews() -> list[str]:
    """Return the names of the reviews that no summary has covered."""
    folder = results_folder(_OPEN)
    return sorted(os.listdir(folder)) if folder.exists() else []


def failed_hosts() -> set[str]:
    """Return the hosts that have left the run with a failure."""
    statistics = run_statistics() or _STATISTICS
    counts = [*statistics.dark.items(), *statistics.failures.items()] if statistics else []
    return {host for host, count in counts if count}


def statistics_of(fleet: Fleet) -> Mapping[str, Any]:
    """Return the result of the module ``set_stats``. Ansible adds up the numbers of all summaries."""
    counts = {"changes": len(fleet.entries), "losses": sum(entry.is_loss for entry in fleet.entries),
              "changed_hosts": len(fleet.changed_hosts), "failed_hosts": len(fleet.failed)}
    return {"ansible_stats": {"data": {f"nodenet_review_{name}": count for name, count in counts.items()},
                              "per_host": False, "aggregate": True}}
