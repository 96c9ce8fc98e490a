# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins the reviews of all plays and roles of one ``ansible-playbook`` into one, with one summary and one pin."""

from __future__ import annotations

import atexit
import json
import os
import shutil
import sys
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ansible import context
from ansible.utils.display import Display

from ...module_utils.reconcile.result import CAUSES
from ..common.report.groups import read_results
from ..common.report.output import show_report
from ..common.report.results import results_folder
from ..common.written import take_stranded_addresses, written_modules
from .clearance import STOPPED, note_refusal
from .play_review import CLUSTER, ERROR, SENT, TURN, PlayReview, failed_hosts, open_reviews
from .report.fleet import Fleet
from .review_files import remove_files
from .role_plan import save_review

#: Ansible's exit code if a task has failed.
_FAILED = 2
_PROGRESS = "nodenet-progress"


@dataclass
class _Progress:
    """What the earlier parts have left to do."""

    parts: int = 0
    #: The hosts of the parts for which the summary waits.
    awaited: Sequence[str] = ()
    #: Where the next summary is saved.
    folders: list[str] = field(default_factory=list)
    #: Why no plan can describe the command.
    conflict: str = ""


class CommandReview:
    """The parts that have ended. Each is one use of a role in check mode. Methods need the lock of the reviews."""

    def __init__(self) -> None:
        self._whole, self._note = PlayReview("command", "nodenet-whole-review"), results_folder(_PROGRESS)
        self._progress = _Progress(**json.loads(self._note.read_bytes())) if self._note.exists() else _Progress()

    def other_modules(self, host: str, own: Collection[str]) -> dict[str, tuple[Mapping[str, Any], dict[str, Any]]]:
        """Return the arguments and the result of each module that only an earlier role has checked on a host."""
        sent = json.loads(self._whole.texts([host], SENT).get(host, "{}"))
        if sent.keys() <= {*own} or host in written_modules():
            return {}
        return {name: (sent[name], {key: value for key, value in result.items() if key != CAUSES})
                for name, result in read_results(self._whole.folder / host).items() if name not in own}

    def end_part(self, part: PlayReview, fleet: Fleet, later_hosts: Sequence[str] = ()) -> str:
        """Add a review, and return the refusal. With ``--check``, the summary waits for ``later_hosts``."""
        if not part.play.is_part:
            return _conclude(part, fleet)
        is_check = bool(context.CLIARGS.get("check"))
        if is_check and (conflict := self._conflict_with(part)):
            self._progress.conflict = conflict
            if refusal := self.finish():
                return refusal
            self._whole.close()
        is_alone = not self._whole.folder.exists()
        self._add(part)
        self._progress.awaited = later_hosts if is_check else ()
        if self._progress.awaited:
            self._save_progress()
            return ""
        whole = fleet if is_alone else self._whole.read(self._whole.play.hosts)
        # In a real run, the hosts of earlier parts may have been written.
        return _conclude(*((self._whole, whole) if is_check else (part, fleet)), *self._save(whole))

    def finish(self, has_run_ended: bool = False) -> str:
        """Print a summary that still waits, and return its refusal."""
        awaited, self._progress.awaited = self._progress.awaited, ()
        if not awaited:
            return ""
        if has_run_ended and (failed := failed_hosts()):
            errors = self._whole.texts(awaited, ERROR)
            for host in awaited:
                if host not in errors and (host in failed or not self._whole.has(host)):
                    self._whole.add_error(host, "the run has stopped before its last role, see above")
        fleet = self._whole.read(dict.fromkeys([*self._whole.play.hosts, *awaited]))
        return _conclude(self._whole, fleet, *self._save(fleet))

    def _conflict_with(self, part: PlayReview) -> str:
        """Check mode cannot show what a module changes after an earlier use of it has written other rules."""
        for host in filter(self._whole.has, part.hosts()):
            earlier = read_results(self._whole.folder / host)
            for name, result in read_results(part.folder / host).items():
                # The rules of a followed node change with each pod.
                key = "option_changes" if result.get("followed") else "plan_sha256"
                if earlier.get(name, result).get(key) != result.get(key):
                    return f"it runs {name} twice on {host}, with different changes"
        return ""

    def _add(self, part: PlayReview) -> None:
        whole, play, progress = self._whole, part.play, self._progress
        if whole.folder.exists():
            play = play._replace(hosts=list(dict.fromkeys([*whole.play.hosts, *play.hosts])),
                                 beyond_limit=max(play.beyond_limit, whole.play.beyond_limit))
        whole.describe(play)
        errors, turns = whole.texts(part.hosts(), ERROR), whole.texts(part.hosts(), TURN)
        for host in part.hosts():
            if host not in errors:
                shutil.rmtree(whole.folder / host, ignore_errors=True)
                shutil.copytree(part.folder / host, whole.folder / host)
                if "floating_ip" in read_results(whole.folder / host):
                    whole.add_text(host, TURN, turns.get(host, str(progress.parts)))
        progress.parts += 1
        if play.report_folder and play.report_folder not in progress.folders:
            progress.folders.append(play.report_folder)

    def _save(self, fleet: Fleet) -> tuple[list[str], str]:
        folders, self._progress.folders = self._progress.folders, []
        self._save_progress()
        clusters = self._whole.texts(fleet.hashes, CLUSTER)
        saved: tuple[list[str], str] = [], ""
        for folder in folders:
            try:
                if self._progress.conflict:
                    remove_files(folder)
                    saved = [f"No plan can describe this playbook, so none is saved: {self._progress.conflict}"], ""
                else:
                    saved = save_review(fleet, folder, {clusters.get(host, "") for host in fleet.hashes})
            except OSError as error:
                Display().warning(f"nodenet_dir: the reports cannot be saved: {error}")
        return saved

    def _save_progress(self) -> None:
        self._note.write_text(json.dumps(vars(self._progress)), encoding="utf-8")


def _conclude(review: PlayReview, fleet: Fleet, saved: Sequence[str] = (), pin: str = "") -> str:
    refusal = review.refusal_of(fleet)
    review.show(fleet, refusal, saved, pin)
    if refusal:
        note_refusal(review.play.hosts, refusal)
    return refusal


def finish_earlier_reviews(play: str = "", later_hosts: Sequence[str] = ()) -> bool:
    """End the reviews whose last hosts never reached the role, and return whether one is refused.

    No task of their play can do that: ``meta: end_host``, a condition or a failure can keep all remaining hosts from
    the role. ``play``: the id of the running play, whose reviews stay open. ``later_hosts``: its hosts, if it checks.
    """
    if not open_reviews() and not results_folder(_PROGRESS).exists():
        return False
    refusals = []
    with PlayReview.locked():
        for review in (PlayReview(name) for name in open_reviews() if not (play and name.startswith(play))):
            review.add_absent(review.play.hosts)
            refusals.append(CommandReview().end_part(review, review.read(review.hosts()), later_hosts))
            review.close()
        if not later_hosts:
            refusals.append(CommandReview().finish(has_run_ended=not play))
    return any(refusals)


@atexit.register
def finish_command() -> None:
    """Summarise the reviews that are still open at the end of the run, and fail the run if one is refused.

    Ansible imports this file in its main process, and the processes of tasks run no functions at their exit.
    """
    is_refused = finish_earlier_reviews()
    if stranded := take_stranded_addresses():
        show_report(stranded, red=stranded)
    if is_refused:
        Display().error(STOPPED)
        # Python ignores SystemExit here. Ansible's own functions remove its temporary directory.
        atexit.unregister(finish_command)
        atexit._run_exitfuncs()
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(_FAILED)
