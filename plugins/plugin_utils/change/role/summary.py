# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints and saves the review of one ``ansible-playbook`` after its last role, and ends the run if it is refused."""

from __future__ import annotations

import atexit
import traceback
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from ansible import context

from ...common.command_state import STATE
from ...common.node.role_task import take_notes
from ...common.report.output import print_report, show_report
from ...common.runtime.awx import passes_on_statistics
from ...common.runtime.failed_exit import exit_with_error
from ...common.runtime.running_playbook import RunState, add_last_statistics
from ...common.terminal import show_warning
from ..journal.entries import all_entries, current_entries
from ..journal.permission import JournalBatch, stop_of, untold_refusal
from ..journal.result import written_modules
from ..journal.written import written_so_far
from ..look.clearance import STOPPED, note_refusal
from ..records.host_changes import HostChanges
from ..records.machines import noted_machines
from ..records.statistics import review_statistics
from ..records.store import ReviewedUse, ReviewStore, VerdictNotes, add_record, read_records, remove_files
from ..report.formats import format_counts, format_entries
from ..report.outcome import plan_failure_message
from ..report.refusal import hosts_have_failed, with_advice, write_command
from ..write.result import EARLIER_ENDS, finish_result, result_statistics
from .plan import save_review
from .uses import RecordedUse, UseReview, review_uses

#: Ansible imports this file in its main process. At the end of the run, the stack no longer has this state.
RUN = RunState()


def end_use(store: ReviewStore, use: ReviewedUse, waits: bool, unreached: Sequence[str] = ()) -> None:
    """Judge the waiting hosts of a check. ``waits``: other uses follow. ``unreached``: see ``review_uses``."""
    hosts, use.waiting = use.waiting, []
    store.looks_of(use.name).needs_verdict = False
    if use.is_part and context.CLIARGS.get("check"):
        store.is_summary_due, use.passed = True, hosts
        if not waits:
            _show_command(store)
        return
    # In a real run, the hosts of earlier parts may have been written.
    [review] = review_uses([RecordedUse(use, read_records(use.name, hosts))], unreached,
                           machines=noted_machines(), without_node=STATE.without_node.all())
    saved: tuple[list[str], str] = [], ""
    if use.own_name:
        saved = _save_as(review, use.report_folder, [use.own_name])
    elif use.report_folder:
        saved = _save(store, _of_command(store)[-1])
    show_review(store, review, *saved, is_last=bool(use.own_name))
    use.passed, use.notes = [] if review.is_refused else hosts, VerdictNotes.of(review.fleet.verdict)


def show_review(store: ReviewStore, review: UseReview, saved: Sequence[str] = (), pin: str = "",
                is_last: bool = False) -> None:
    """Print a summary. This is the only place that prints a refusal.

    ``saved`` and ``pin``: see ``save_review``. ``is_last``: nothing follows it, so it can wait for Ansible's recap.
    """
    entries = format_entries(review.fleet)
    red = {line for line, is_red in entries if is_red}
    last = write_command(review.fleet.verdict, pin)
    if review.is_refused:
        refusal = _refusal(review, pin, is_last)
        note_refusal(review.hosts, refusal)
        red.add(refusal)
        last = ["", refusal]
    lines = [*(line for line, _is_red in entries), "", *format_counts(review.fleet), *saved, *last]
    (print_report if is_last else show_report)(lines, red=red)
    for name, counted in review.counted().items():
        store.counted[name] = dict(Counter(store.counted.get(name)) | counted)


def _refusal(review: UseReview, pin: str, is_plan: bool) -> str:
    fleet = review.fleet
    if fleet.failed and review.needs_all_hosts and not (is_plan or (fleet.wrong_cluster and not review.is_pinned)):
        return with_advice(hosts_have_failed(fleet.failed, RUN.unreachable_hosts(), review.is_pinned), fleet.verdict)
    message = plan_failure_message(fleet, review.fail_on, pin=pin)
    return f"{written_so_far()}. {message}" if written_modules(all_entries()) else message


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
    return review_uses([RecordedUse(use, read_records(use.name, use.hosts)) for use in store.parts], unreached,
                       machines=noted_machines(), without_node=STATE.without_node.all())


def _show_command(store: ReviewStore, unreached: Sequence[str] = ()) -> None:
    store.is_summary_due, store.counted = False, {}
    *earlier, last = _of_command(store, unreached)
    for review in earlier:
        show_review(store, review)
    show_review(store, last, *_save(store, last))


def _save(store: ReviewStore, review: UseReview) -> tuple[list[str], str]:
    saved: tuple[list[str], str] = [], ""
    for folder in dict.fromkeys(use.report_folder for use in store.parts if use.report_folder):
        saved = _save_as(review, folder, store.names_in(folder))
    return saved


def _save_as(review: UseReview, folder: str, names: Sequence[str]) -> tuple[list[str], str]:
    try:
        if not review.conflict:
            return save_review(review, folder, names) if folder else ([], "")
        remove_files(folder, names)
    except OSError as error:
        show_warning(f"nodenet_dir: the reports cannot be saved: {error}")
        return [], ""
    return [f"No plan can describe this playbook, so none is saved: {review.conflict}"], ""


def finish_earlier_uses(play: str = "", waits: bool = False, is_cut_short: bool = False) -> None:
    """End the uses whose last hosts never reached the role.

    No task of their play can do that: ``meta: end_host``, a condition or a failure can keep all remaining hosts from
    the role. ``play``: the id of the running play, whose uses stay open. ``waits``: another use in check mode begins.
    """
    if not ReviewStore.read().uses:
        return
    with ReviewStore.locked() as store:
        unreached = [host for use in store.parts[-1:] for host in use.later_hosts]
        for use in store.uses:
            # The result says what has become of the hosts of a real run.
            if use.waiting and use.is_check and not (play and play in use.name):
                unreached += _end_open_use(store, use, is_cut_short)
        if store.is_summary_due and not waits:
            _show_command(store, unreached if is_cut_short else ())


def _end_open_use(store: ReviewStore, use: ReviewedUse, is_cut_short: bool) -> list[str]:
    """End a check that still waits for hosts, and return these hosts."""
    add_failed_hosts(use, use.hosts)
    missing = [host for host in use.hosts if host not in use.waiting]
    if is_cut_short and use.is_part:
        store.is_summary_due = True
    else:
        end_use(store, use, waits=True, unreached=missing if is_cut_short else ())
    return missing


def _last_statistics() -> dict[str, Any]:
    """Return the plan of a review, and the result of a write. A check that is pinned keeps the plan that it has got."""
    is_check = bool(context.CLIARGS.get("check"))
    has_own_plan = any(use.own_name for use in ReviewStore.read().uses)
    makes_plan = has_own_plan or (is_check and not STATE.pinned_checks.all())
    if has_own_plan or (makes_plan and passes_on_statistics()):
        finish_earlier_uses(is_cut_short=bool(RUN.failed_hosts()))
    return {**(review_statistics() if makes_plan else {}), **({} if is_check else result_statistics(RUN))}


add_last_statistics(_last_statistics)


@atexit.register
def finish_command() -> None:
    """Summarise what is still open at the end of the run, and fail the run if that is refused.

    The processes of tasks run no functions at their exit.
    """
    try:
        for end in EARLIER_ENDS:
            end()
        finish_earlier_uses(is_cut_short=not RUN.has_succeeded())
        if notes := take_notes():
            show_report(notes)
        entries = current_entries()
        # Ansible counts no failure for a host that ``meta: end_host`` has taken out of its batch.
        has_lost_batch = not stop_of(entries) and RUN.has_succeeded() and bool(JournalBatch(entries).unconfirmed)
        is_refused = has_lost_batch or bool(untold_refusal(entries))
        last = finish_result(RUN, RUN.has_succeeded())
        for lines in filter(None, (last.guards, last.table)):
            show_report(list(lines))
        if last.stranded:
            show_report(list(last.stranded), red=last.stranded)
    except BaseException:
        # Python would print it, and keep the exit code. Ctrl-C must not pass a review either.
        exit_with_error(f"The review could not be finished:\n{traceback.format_exc()}")
    if is_refused:
        exit_with_error(STOPPED)
