# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects the changes that a role has found on the hosts of a play, and judges them together as a plan does."""

from __future__ import annotations

import atexit
import fcntl
import os
import shutil
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from ansible.utils.display import Display

from ..common.report.output import show_report
from ..common.report.results import results_folder
from .decision import NodePlan
from .gate import Gate
from .report.fleet import Fleet, read_fleet
from .report.formats import format_counts, format_entries
from .report.outcome import plan_failure_message
from .report.write import write_review

_OPEN, _PASSED = "nodenet-open-reviews", "nodenet-passed-reviews"
_ERROR = "error.txt"
#: Ansible's exit code if a task has failed.
_FAILED = 2


class PlayReview:
    """The hosts that are ready for one summary. They can be in different batches."""

    def __init__(self, name: str) -> None:
        """``name``: identifies one use of a role in one play."""
        self._folder = results_folder(_OPEN) / name
        #: It exists if a change of some host needs the entries and routes of all hosts.
        self.marker = results_folder(f"nodenet-compares-{name}")
        self._report_note = results_folder(f"nodenet-report-{name}")

    @property
    def report(self) -> Path | None:
        """Where the summary is saved; see :func:`show_summary`."""
        return Path(self._report_note.read_text(encoding="utf-8")) if self._report_note.exists() else None

    def save_in(self, folder: str, role: str) -> None:
        """Have the summary saved. Needs the lock."""
        report = Path(folder).expanduser().resolve() / ("review" if role == "node" else f"review-{role}")
        self._report_note.write_text(str(report), encoding="utf-8")

    def add(self, host: str, plan: NodePlan, gate: Gate) -> None:
        """Add the changes of a host. Needs the lock."""
        plan.record(str(self._folder), host, gate)

    def add_error(self, host: str, error: str) -> None:
        """Add a host whose changes are unknown. Needs the lock."""
        (self._folder / host).mkdir(mode=0o700, parents=True, exist_ok=True)
        (self._folder / host / _ERROR).write_text(error, encoding="utf-8", errors="replace")

    def has(self, host: str) -> bool:
        """Return whether a host is ready, and no summary has covered it."""
        return (self._folder / host).exists()

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Let one task at a time add hosts or summarise them."""
        with results_folder("nodenet-review-lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def add_from_passed(self, role: str, hosts: Iterable[str]) -> None:
        """Add those hosts that are not ready with the changes that an earlier review of all hosts has found."""
        for host in hosts:
            if not self.has(host) and (results_folder(_PASSED) / role / host).exists():
                shutil.copytree(results_folder(_PASSED) / role / host, self._folder / host)

    def read(self, hosts: Iterable[str]) -> Fleet:
        """Return the changes of those hosts that are ready."""
        ready = [host for host in hosts if self.has(host)]
        errors = {host: (self._folder / host / _ERROR).read_text(encoding="utf-8") for host in ready
                  if (self._folder / host / _ERROR).exists()}
        return read_fleet(self._folder, ready, errors)

    def hosts(self) -> list[str]:
        """Return the hosts that are ready."""
        return sorted(os.listdir(self._folder))

    def close(self, passed_role: str = "") -> None:
        """Forget all hosts. With ``passed_role``, keep them for the real runs of that role in later plays."""
        self.marker.unlink(missing_ok=True)
        self._report_note.unlink(missing_ok=True)
        if not passed_role:
            shutil.rmtree(self._folder)
            return
        passed = results_folder(_PASSED) / passed_role
        shutil.rmtree(passed, ignore_errors=True)
        passed.parent.mkdir(mode=0o700, exist_ok=True)
        self._folder.rename(passed)


def has_passed_review(role: str, host: str) -> bool:
    """Return whether an earlier play has reviewed a host together with all others, and refused nothing."""
    return (results_folder(_PASSED) / role / host).exists()


def refusal_of(fleet: Fleet) -> str:
    """Return why all hosts must stop; an empty text if they need not. The change of one can depend on another's."""
    return plan_failure_message(fleet, ()) if fleet.verdict.refused else ""


def show_summary(fleet: Fleet, report: Path | None = None) -> None:
    """Print the summary of a plan. ``report``: where to save it, without the suffixes of the files."""
    entries, last = format_entries(fleet), []
    try:
        last = write_review(fleet, report.parent, report.name) if report else []
    except OSError as error:
        Display().warning(f"nodenet_dir: the reports cannot be saved: {error}")
    show_report([*(line for line, _is_red in entries), "", *format_counts(fleet), *last],
                red={line for line, is_red in entries if is_red})


def statistics_of(fleet: Fleet) -> Mapping[str, Any]:
    """Return the result of the module ``set_stats``. Ansible adds up the numbers of all summaries."""
    counts = {"changes": len(fleet.entries), "losses": sum(entry.is_loss for entry in fleet.entries),
              "changed_hosts": len(fleet.changed_hosts), "failed_hosts": len(fleet.failed)}
    return {"ansible_stats": {"data": {f"nodenet_review_{name}": count for name, count in counts.items()},
                              "per_host": False, "aggregate": True}}


@atexit.register
def finish_open_reviews() -> None:
    """Summarise the reviews whose last batch never reached the role, and fail the run if one is refused.

    No task can do that: ``meta: end_host``, a condition or a failure can keep all remaining hosts from the role.
    Ansible imports this file in its main process, and the processes of tasks run no functions at their exit.
    """
    folder, is_refused = results_folder(_OPEN), False
    for name in sorted(os.listdir(folder)) if folder.exists() else ():
        review = PlayReview(name)
        fleet = review.read(review.hosts())
        show_summary(fleet, review.report)
        review.close()
        if refusal := refusal_of(fleet):
            Display().error(refusal)
            is_refused = True
    if is_refused:
        # Python ignores SystemExit here. Ansible's own functions remove its temporary directory.
        atexit.unregister(finish_open_reviews)
        atexit._run_exitfuncs()
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(_FAILED)
