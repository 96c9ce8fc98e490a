# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints and saves the review of one ``ansible-playbook`` after its last role, and ends the run if it is refused."""

from __future__ import annotations

import atexit
import os
import shutil
import sys
import traceback
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, NoReturn

import ansible.constants as C
from ansible import context
from ansible.utils.display import Display

from ...common.host_notes import HostNotes
from ...common.node.role_task import take_notes
from ...common.report import output
from ...common.report.output import show_report
from ...common.runtime.awx import passes_on_statistics
from ...common.runtime.running_playbook import RunState, add_last_statistics
from ...common.written import take_stranded_addresses, written_modules, written_so_far
from ..look.clearance import STOPPED, note_refusal
from ..records.host_changes import HostChanges
from ..records.statistics import review_statistics
from ..records.store import ReviewedUse, ReviewStore, VerdictNotes, add_record, marker_of, read_records, remove_files
from ..report.formats import format_counts, format_entries
from ..report.outcome import plan_failure_message
from ..report.refusal import not_as_planned, with_advice, write_command
from ..write.armed_guards import take_descriptions
from .plan import save_review
from .result import has_result, outcomes_of_role, show_result, statistics_of_write
from .rollout import GUARDED_BY_OTHERS, stop_after_lost_batch
from .uses import RecordedUse, UseReview, review_uses

#: Ansible's exit code if a task has failed.
_FAILED = 2
#: Ansible imports this file in its main process. At the end of the run, the stack no longer has this state.
RUN = RunState()
#: The hosts on which a check enforces a plan, and so makes none.
PINNED_CHECK = HostNotes("pinned-check")
_REFUSED_AT_END = HostNotes("refused-at-end")


def end_use(store: ReviewStore, use: ReviewedUse, waits: bool) -> bool:
    """Judge the waiting hosts of a use, and return whether that is refused. ``waits``: other uses follow."""
    hosts, use.waiting = use.waiting, []
    marker_of(use.name).unlink(missing_ok=True)
    if use.is_part and context.CLIARGS.get("check"):
        store.is_summary_due, use.passed = True, hosts
        return not waits and _show_command(store)
    # In a real run, the hosts of earlier parts may have been written.
    [review] = review_uses([RecordedUse(use, read_records(use.name, hosts))])
    saved = _save(store, _of_command(store)[-1]) if use.report_folder else ([], "")
    show_review(store, review, *saved)
    use.passed, use.notes = [] if review.is_refused else hosts, VerdictNotes.of(review.fleet.verdict)
    return review.is_refused


def show_review(store: ReviewStore, review: UseReview, saved: Sequence[str] = (), pin: str = "") -> None:
    """Print a summary. This is the only place that prints a refusal. The last arguments: see ``save_review``."""
    entries = format_entries(review.fleet)
    red = {line for line, is_red in entries if is_red}
    last = write_command(review.fleet.verdict, pin)
    if review.is_refused:
        refusal = _refusal(review, pin)
        note_refusal(review.hosts, refusal)
        red.add(refusal)
        last = ["", refusal]
    show_report([*(line for line, _is_red in entries), "", *format_counts(review.fleet), *saved, *last], red=red)
    for name, counted in review.counted().items():
        store.counted[name] = dict(Counter(store.counted.get(name)) | counted)


def _refusal(review: UseReview, pin: str) -> str:
    fleet = review.fleet
    if fleet.failed and review.is_pinned:
        return with_advice(not_as_planned(fleet.failed, RUN.unreachable_hosts()), fleet.verdict)
    message = plan_failure_message(fleet, (), pin=pin)
    return f"{written_so_far()}. {message}" if written_modules() else message


def statistics_of(store: ReviewStore) -> dict[str, Any]:
    """Return the result of the module ``set_stats`` for the command so far. No task may follow a summary that waits."""
    counted = _of_command(store)[-1].counted() if store.is_summary_due else store.counted
    numbers = {f"nodenet_review_{name}": sum(counts.values()) for name, counts in counted.items()}
    return {"ansible_stats": {"data": numbers, "per_host": False, "aggregate": False}}


def add_failed_hosts(use: ReviewedUse, hosts: Iterable[str]) -> None:
    """Add those of some hosts without a record that are down. Others have left out the role."""
    unreachable, failed = RUN.unreachable_hosts(), RUN.failed_hosts()
    for host in (host for host in hosts if host not in use.waiting):
        if failed is None:
            add_record(use, HostChanges(host, error="it has not reached the role"))
        elif host in failed:
            cause = "it was unreachable" if host in unreachable else "it has failed"
            add_record(use, HostChanges(host, error=f"{cause} before the role, see above"))


def _of_command(store: ReviewStore, unreached: Sequence[str] = ()) -> list[UseReview]:
    return review_uses([RecordedUse(use, read_records(use.name, use.hosts)) for use in store.parts], unreached)


def _show_command(store: ReviewStore, unreached: Sequence[str] = ()) -> bool:
    store.is_summary_due, store.counted = False, {}
    *earlier, last = reviews = _of_command(store, unreached)
    for review in earlier:
        show_review(store, review)
    show_review(store, last, *_save(store, last))
    return any(review.is_refused for review in reviews)


def _save(store: ReviewStore, review: UseReview) -> tuple[list[str], str]:
    saved: tuple[list[str], str] = [], ""
    for folder in dict.fromkeys(use.report_folder for use in store.parts if use.report_folder):
        try:
            if review.conflict:
                remove_files(folder, store.names_in(folder))
                saved = [f"No plan can describe this playbook, so none is saved: {review.conflict}"], ""
            else:
                saved = save_review(review, folder, store.names_in(folder))
        except OSError as error:
            Display().warning(f"nodenet_dir: the reports cannot be saved: {error}")
    return saved


def finish_earlier_uses(play: str = "", waits: bool = False, is_cut_short: bool = False) -> bool:
    """End the uses whose last hosts never reached the role, and return whether one is refused.

    No task of their play can do that: ``meta: end_host``, a condition or a failure can keep all remaining hosts from
    the role. ``play``: the id of the running play, whose uses stay open. ``waits``: another use in check mode begins.
    """
    if not ReviewStore.read().uses:
        return False
    is_refused = False
    with ReviewStore.locked() as store:
        unreached = [host for use in store.parts[-1:] for host in use.later_hosts]
        for use in store.uses:
            if use.waiting and not (play and use.name.startswith(play)):
                add_failed_hosts(use, use.hosts)
                unreached += [host for host in use.hosts if host not in use.waiting]
                if is_cut_short and use.is_part:
                    store.is_summary_due = True
                else:
                    is_refused |= end_use(store, use, waits=True)
        if store.is_summary_due and not waits:
            is_refused |= _show_command(store, unreached if is_cut_short else ())
    return is_refused


def _last_statistics() -> dict[str, Any]:
    """Return the plan of a review, or the result of a write. A check that is pinned keeps the plan that it has got."""
    if not context.CLIARGS.get("check"):
        return statistics_of_write(RUN) if has_result() else {}
    if PINNED_CHECK.all():
        return {}
    if passes_on_statistics() and finish_earlier_uses(is_cut_short=bool(RUN.failed_hosts())):
        _REFUSED_AT_END.add("")
    return review_statistics()


add_last_statistics(_last_statistics)


@atexit.register
def finish_command() -> None:
    """Summarise what is still open at the end of the run, and fail the run if that is refused.

    The processes of tasks run no functions at their exit.
    """
    try:
        is_refused = finish_earlier_uses(is_cut_short=not RUN.has_succeeded()) or bool(_REFUSED_AT_END.all())
        if notes := take_notes():
            show_report(notes)
        # Ansible counts no failure for a host that ``meta: end_host`` has taken out of its batch.
        is_refused |= bool(stop_after_lost_batch(())) and RUN.has_succeeded()
        table = outcomes_of_role(RUN, RUN.has_succeeded()) if has_result() else None
        if (table or GUARDED_BY_OTHERS.all()) and not output.printed_at_end and (guards := take_descriptions()):
            show_report(guards)
        if table:
            show_result(table)
        if stranded := take_stranded_addresses():
            show_report(stranded, red=stranded)
    except BaseException:
        # Python would print it, and keep the exit code. Ctrl-C must not pass a review either.
        _exit_with_error(f"The review could not be finished:\n{traceback.format_exc()}")
    if is_refused:
        _exit_with_error(STOPPED)


def _exit_with_error(message: str) -> NoReturn:
    """Python ignores ``SystemExit`` in the functions that run at its exit."""
    try:
        Display().error(message)
        shutil.rmtree(C.DEFAULT_LOCAL_TMP, ignore_errors=True)
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(_FAILED)
