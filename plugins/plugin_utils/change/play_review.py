# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects the changes that a role has found on the hosts of a play, and judges them together as a plan does."""

from __future__ import annotations

import atexit
import fcntl
import json
import os
import shutil
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple

from ansible.utils.display import Display

from ..common.report.output import show_report
from ..common.report.results import results_folder
from ..common.selection.running_playbook import run_statistics
from .clearance import STOPPED, note_refusal
from .decision import NodePlan
from .gate import Gate
from .losses import ShownLosses
from .report.fleet import Fleet, read_fleet
from .report.formats import format_counts, format_entries
from .report.outcome import plan_failure_message
from .report.refusal import not_as_planned, with_advice
from .role_plan import save_review

_OPEN, _PASSED = "nodenet-open-reviews", "nodenet-passed-reviews"
#: Files in the directory of a host, beside the results of its modules.
_ERROR, _SHOWN = "error.txt", "shown.txt"
#: Ansible's exit code if a task has failed.
_FAILED = 2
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


class PlayReview:
    """The hosts that are ready for one summary. They can be in different batches."""

    def __init__(self, name: str) -> None:
        """``name``: identifies one use of a role in one play."""
        self._folder = results_folder(_OPEN) / name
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
        plan.record(str(self._folder), host, gate)
        if shown:
            (self._folder / host / _SHOWN).write_text(json.dumps(shown, default=sorted), encoding="utf-8")

    def add_error(self, host: str, error: str) -> None:
        """Add a host whose changes are unknown. Needs the lock."""
        (self._folder / host).mkdir(mode=0o700, parents=True, exist_ok=True)
        (self._folder / host / _ERROR).write_text(error, encoding="utf-8", errors="replace")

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
        return (self._folder / host).exists()

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Let one task at a time add hosts or summarise them."""
        with results_folder("nodenet-review-lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def add_from_passed(self, hosts: Iterable[str]) -> None:
        """Add those hosts that are not ready with the changes that an earlier review of all hosts has found."""
        passed = results_folder(_PASSED) / self.play.role
        for host in hosts:
            if not self.has(host) and (passed / host).exists():
                shutil.copytree(passed / host, self._folder / host)

    def read(self, hosts: Iterable[str]) -> Fleet:
        """Return the changes of those hosts that are ready."""
        ready = [host for host in hosts if self.has(host)]
        shown = {}
        for host, text in self._texts(ready, _SHOWN).items():
            keys, *flags = json.loads(text)
            shown[host] = ShownLosses(frozenset(keys), *flags)
        fleet = read_fleet(self._folder, ready, self._texts(ready, _ERROR), shown,
                           has_all_hosts=not self.play.beyond_limit and len(ready) == len(self.play.hosts))
        fleet.beyond_limit = self.play.beyond_limit
        return fleet

    def _texts(self, hosts: Iterable[str], name: str) -> dict[str, str]:
        return {host: (self._folder / host / name).read_text(encoding="utf-8") for host in hosts
                if (self._folder / host / name).exists()}

    def hosts(self) -> list[str]:
        """Return the hosts that are ready."""
        return sorted(os.listdir(self._folder))

    def refusal_of(self, fleet: Fleet) -> str:
        """Return why all hosts must stop; an empty text if they need not. One host's change can depend on another's."""
        if fleet.failed and self.play.is_pinned:
            return with_advice(not_as_planned(fleet.failed), fleet.verdict)
        return plan_failure_message(fleet, ()) if fleet.verdict.refused else ""

    def show(self, fleet: Fleet, refusal: str) -> None:
        """Print the summary of a plan, and save it. This is the only place that prints a refusal."""
        entries, play, pin = format_entries(fleet), self.play, ""
        last: list[str] = []
        try:
            if play.report_folder:
                last, pin = save_review(fleet, play.report_folder, play.role)
        except OSError as error:
            Display().warning(f"nodenet_dir: the reports cannot be saved: {error}")
        if pin and refusal:
            refusal = plan_failure_message(fleet, (), pin=pin)
        elif pin:
            last.append(f"To write exactly this, run the play or apply with: {pin}")
        red = {line for line, is_red in (*entries, (refusal, bool(refusal))) if is_red}
        show_report([*(line for line, _is_red in entries), "", *format_counts(fleet), *last,
                     *(["", refusal] if refusal else [])], red=red)

    def close(self, has_passed: bool = False) -> None:
        """Forget all hosts. With ``has_passed``, keep them for the real runs of the role in later plays."""
        passed = results_folder(_PASSED) / self.play.role
        self.marker.unlink(missing_ok=True)
        self._play_note.unlink()
        if not has_passed:
            shutil.rmtree(self._folder)
            return
        shutil.rmtree(passed, ignore_errors=True)
        passed.parent.mkdir(mode=0o700, exist_ok=True)
        self._folder.rename(passed)


def has_passed_review(role: str, host: str) -> bool:
    """Return whether an earlier play has reviewed a host together with all others, and refused nothing."""
    return (results_folder(_PASSED) / role / host).exists()


def statistics_of(fleet: Fleet) -> Mapping[str, Any]:
    """Return the result of the module ``set_stats``. Ansible adds up the numbers of all summaries."""
    counts = {"changes": len(fleet.entries), "losses": sum(entry.is_loss for entry in fleet.entries),
              "changed_hosts": len(fleet.changed_hosts), "failed_hosts": len(fleet.failed)}
    return {"ansible_stats": {"data": {f"nodenet_review_{name}": count for name, count in counts.items()},
                              "per_host": False, "aggregate": True}}


def finish_earlier_reviews(play: str = "") -> list[str]:
    """Summarise the reviews whose last hosts never reached the role, and return their refusals.

    No task of their play can do that: ``meta: end_host``, a condition or a failure can keep all remaining hosts from
    the role. ``play``: the id of the running play, whose reviews stay open.
    """
    folder, refusals = results_folder(_OPEN), []
    for name in sorted(os.listdir(folder)) if folder.exists() else ():
        if play and name.startswith(play):
            continue
        review = PlayReview(name)
        with review.locked():
            # The task of another host may have been faster.
            if not (folder / name).exists():
                continue
            review.add_absent(review.play.hosts)
            fleet = review.read(review.hosts())
            refusal = review.refusal_of(fleet)
            review.show(fleet, refusal)
            if refusal:
                note_refusal(review.play.hosts, refusal)
                refusals.append(refusal)
            review.close()
    return refusals


@atexit.register
def finish_open_reviews() -> None:
    """Summarise the reviews that are still open at the end of the run, and fail the run if one is refused.

    Ansible imports this file in its main process, and the processes of tasks run no functions at their exit.
    """
    if finish_earlier_reviews():
        Display().error(STOPPED)
        # Python ignores SystemExit here. Ansible's own functions remove its temporary directory.
        atexit.unregister(finish_open_reviews)
        atexit._run_exitfuncs()
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(_FAILED)
