# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints the table of ``plan_report``, or that of a change, at the end of the output.

Ansible's recap has one line for each host, and would push the table off the screen. Ansible loads this plugin for the
playbooks in the directory above.
"""

from __future__ import annotations

import atexit
import multiprocessing
import os
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from typing import Any

from ansible.errors import AnsibleError
from ansible.plugins.callback import CallbackBase
from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import current_entries, enter
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.permission import stop_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.records import Left, Noted, Stopped, Told
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.statistics import review_statistics
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.result import (
    EARLIER_ENDS,
    LastLines,
    finish_result,
    result_statistics,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.role_task import take_notes
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report import output
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import error_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.processes import kill_commands
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.running_playbook import (
    RunState,
    add_last_statistics,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import TaskResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import show_warning

DOCUMENTATION = r"""
name: nodenet_report
type: aggregate
short_description: Print the table of plan_report at the end of the output
description:
  - Prints the table of M(metal.nodenet.plan_report), or what happened on each node, after the recap.
  - After Ctrl-C, SIGTERM or SIGHUP, writes the report with the results of the nodes that are finished.
  - Names the guards that are still armed. After these signals, it also writes that to the terminal.
"""

#: Seconds to wait for the processes of the running tasks to end, before they are killed.
_END_OF_TASKS = 3
#: Seconds after which Ctrl-C is repeated, if Ansible has not left its play.
_END_OF_PLAY = 5
_INTERRUPTED = "The playbook was interrupted. A task that had started may still end on its node."


class CallbackModule(CallbackBase):
    """Keep the last report until the recap has been printed."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_report"

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._report = ""
        self._run = RunState()
        #: Whether the running play belongs to a playbook that changes nodes, and whether such a play has no result yet.
        self._changes_nodes = self._is_open = False
        #: The snapshot of a play that has not yet written its report.
        self._snapshot: dict[str, Any] | None = None
        self._has_report = False
        #: Whether any play belongs to the playbook plan, and whether the running one does.
        self._is_plan = self._is_planning = False
        #: The messages of failed tasks. Many hosts can fail with the same one.
        self._failures: set[str] = set()
        output.printed_at_end = True
        add_last_statistics(self._statistics)
        # After Ctrl-C, Ansible calls no callback.
        atexit.register(self._print_interrupted)
        EARLIER_ENDS.append(self._print_interrupted)
        for number in (signal.SIGTERM, signal.SIGHUP):
            previous = signal.getsignal(number)
            # nohup has asked to ignore SIGHUP.
            if previous != signal.SIG_IGN:
                signal.signal(number, partial(self._terminate, os.getpid(), previous))
        if callable(previous := signal.getsignal(signal.SIGINT)):
            signal.signal(signal.SIGINT, partial(_interrupt, os.getpid(), previous))

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Note whether the play writes a report."""
        self._has_report, self._snapshot = "fleet_dest" in play.vars, None
        self._is_planning = play.vars.get("fleet_playbook") == "plan"
        self._is_plan |= self._is_planning
        self._changes_nodes = play.vars.get("fleet_playbook") in ("apply", "rollback", "remove")
        self._is_open |= self._changes_nodes
        self._report = "" if self._changes_nodes else self._report

    def _statistics(self) -> dict[str, Any]:
        return {**(review_statistics() if self._is_plan else {}), **result_statistics(self._run)}

    def v2_runner_on_ok(self, result: Any) -> None:
        """Keep the report of this task."""
        ended = TaskResult.of(result)
        if report := output.take_report():
            self._report, self._snapshot = report, None
        if self._has_report and ended.task.action == "nodenet_read_cluster":
            snapshot = dict(ended.take_unmasked())
            # The role writes the report of a plan.
            self._snapshot = snapshot if not self._is_planning or "preview" in snapshot else None

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        """Record why a task has failed."""
        if not ignore_errors:
            self._enter_failure(result, is_unreachable=False)
            self._repeat_failure(result)

    def v2_runner_on_unreachable(self, result: Any) -> None:
        """Record that a host is lost."""
        self._enter_failure(result, is_unreachable=True)

    def v2_playbook_on_stats(self, _stats: Any) -> None:
        """Print the tables below the recap."""
        self._snapshot, self._is_planning = None, False
        self._report = output.take_report() or self._report
        self._print(finish_result(self._run, has_succeeded=not self._run.failed_hosts()))

    def _terminate(self, main_process: int, previous: Any, number: int, _frame: Any) -> None:
        """Report before a signal ends Ansible, as when a CI job is cancelled. The processes of tasks inherit this."""
        # A closed terminal sends SIGHUP twice.
        signal.signal(number, signal.SIG_IGN)
        try:
            if os.getpid() == main_process:
                self._print_interrupted()
        finally:
            signal.signal(number, previous)
            signal.raise_signal(number)

    def _print_interrupted(self) -> None:
        # An impatient user presses Ctrl-C twice.
        with _signals_ignored():
            signal.alarm(0)
            _end_tasks()
            if self._is_open:
                enter(Noted([_INTERRUPTED], is_interrupted=True))
            last = finish_result(self._run, has_succeeded=False)
            output.show_beside_pipe(list(map(printable, last.guards)))
        if self._is_planning:
            from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.summary import finish_earlier_uses

            self._is_planning = False
            finish_earlier_uses(is_cut_short=True)
            self._report = output.take_report()
        if self._snapshot is not None:
            # Runs that end normally need not import all reports in the process that Ansible forks for each task.
            from ansible_collections.metal.nodenet.plugins.action.plan_report import write_interrupted_report

            snapshot, self._snapshot = self._snapshot, None
            try:
                write_interrupted_report(snapshot)
                self._report = output.take_report()
            except (AnsibleError, OSError) as error:
                show_warning(f"the report of the finished nodes cannot be written: {error}")
        # The reader of a pipe may have ended by the same signal.
        with suppress(OSError):
            self._print(last)
            output.flush()

    def _print(self, last: LastLines) -> None:
        # The notes are not wrapped like the table, so that their commands can be pasted.
        for lines, end in (([*take_notes(), *last.notes, *last.guards], "\n\n"), (last.table, "\n")):
            if lines:
                output.show("\n".join(map(printable, lines)) + end)
        if self._report:
            output.show(self._report)
        if last.stranded:
            output.show_report(list(last.stranded), red=last.stranded)
        self._report, self._is_open = "", False

    def _repeat_failure(self, result: Any) -> None:
        host, _task, content = TaskResult.of(result)
        message = error_of({**content, "failed": True})
        if message not in self._failures:
            self._failures.add(message)
            output.show_long_failure(host, message)

    def _enter_failure(self, result: Any, is_unreachable: bool) -> None:
        """Ansible runs no task on a host that it has lost, so no task can do this."""
        if not self._changes_nodes:
            return
        host, task, content = TaskResult.of(result)
        error = error_of({**content, "failed": True})
        if is_unreachable or not task.run_once:
            enter(Left(is_unreachable, error), host)
            return
        if not stop_of(current_entries(), host):
            enter(Stopped(error))
        enter(Told(), host)


def _interrupt(main_process: int, previous: Any, number: int, frame: Any) -> None:
    """Let Ansible handle Ctrl-C, within a time limit.

    A task that dies while it sends its result keeps the lock of Ansible's queue. Ansible would wait for it for ever.
    """
    if os.getpid() == main_process:
        signal.signal(signal.SIGALRM, _interrupt_again)
        signal.alarm(_END_OF_PLAY)
    previous(number, frame)


def _interrupt_again(_number: int, _frame: Any) -> None:
    # The main thread counts as ended while the functions of atexit run. They have their own limits.
    if threading.main_thread().is_alive():
        signal.alarm(_END_OF_PLAY)
        raise KeyboardInterrupt


def _end_tasks() -> None:
    """End the running tasks, so that none arms or confirms a guard after the report. Ansible does not always do it."""
    workers, deadline = multiprocessing.active_children(), time.monotonic() + _END_OF_TASKS
    for worker in workers:
        worker.terminate()
    for worker in workers:
        worker.join(max(deadline - time.monotonic(), 0))
        # Python waits for these processes without a limit when it exits.
        if worker.is_alive():
            kill_commands(worker.pid)
            worker.kill()


@contextmanager
def _signals_ignored() -> Iterator[None]:
    with ExitStack() as cleanup:
        # SIGTTOU stops a job in the background that writes to its terminal.
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGTTOU):
            cleanup.callback(signal.signal, number, signal.signal(number, signal.SIG_IGN))
        yield
