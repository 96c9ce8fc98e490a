# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the playbook that ansible-playbook is running, and loads the callback plugins that belong to it.

Ansible shows a playbook only to callback plugins, and loads these only for the first playbook of a command. So this
code reads them from the stack, while Ansible evaluates ``hosts`` of a play. The
process of a task inherits that stack.
"""

from __future__ import annotations

import traceback
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from ansible.executor.playbook_executor import PlaybookExecutor
from ansible.executor.task_queue_manager import TaskQueueManager
from ansible.plugins.loader import callback_loader

from ..files import COLLECTION
from .private_names import play_id

PLAYBOOKS = COLLECTION / "playbooks"


class RunningPlaybook(NamedTuple):
    """What the executor of ansible-playbook knows."""

    plays: Sequence[Any]
    play: Any
    #: Whether the run has reached the task of ``--start-at-task``.
    has_started: bool
    #: Ansible's own list of the loaded callback plugins.
    callbacks: list[Any]


def running_playbook() -> RunningPlaybook | None:
    """Return the playbook; None if none is running, or if Ansible keeps it in another way."""
    try:
        names = _executor_variables()
        manager = names["self"]._tqm
        return RunningPlaybook(names["pb"].get_plays(), names["play"], manager._start_at_done,
                               manager._callback_plugins)
    except (StopIteration, KeyError, AttributeError):
        return None


class RunState:
    """What Ansible knows about the command on whose stack this is created, also after that has ended."""

    def __init__(self) -> None:
        self._main = next((frame for frame, _line in traceback.walk_stack(None)
                           if frame.f_code.co_name == "cli_executor"), None)
        try:
            self._counts = _executor_variables()["self"]._tqm._stats
        except (StopIteration, KeyError, AttributeError):
            self._counts = None

    def has_succeeded(self) -> bool:
        """Return whether the command is known to have ended without a failure or an interruption."""
        return self._main is not None and self._main.f_locals.get("exit_code") == 0

    def unreachable_hosts(self) -> set[str]:
        """Return the hosts that are known to be unreachable."""
        return {host for host, count in self._counts.dark.items() if count} if self._counts else set()

    def failed_hosts(self) -> set[str] | None:
        """Return the hosts that have left the run, also the unreachable ones; None if they are unknown."""
        if self._counts is None:
            return None
        return {host for host, count in self._counts.failures.items() if count} | self.unreachable_hosts()


def running_play_id() -> str:
    """Return the result of ``play_id`` for the running play; an empty text if there is none."""
    playbook = running_playbook()
    return play_id(playbook.play) if playbook else ""


def pending_handlers() -> dict[str, list[str]]:
    """Return the hosts that wait for each handler of the running play, unless it also runs them after a failure."""
    hosts: dict[str, list[str]] = {}
    with suppress(StopIteration, KeyError, AttributeError):
        names = next(frame.f_locals for frame, _line in traceback.walk_stack(None)
                     if frame.f_code is TaskQueueManager.run.__code__)
        for host, state in () if names["new_play"].force_handlers else names["iterator"].host_states.items():
            for handler in state.handler_notifications:
                hosts.setdefault(str(handler), []).append(str(host))
    return hosts


def _executor_variables() -> Mapping[str, Any]:
    return next(frame.f_locals for frame, _line in traceback.walk_stack(None)
                if frame.f_code is PlaybookExecutor.run.__code__)


def add_last_statistics(compute: Callable[[], Mapping[str, Any]]) -> None:
    """Let the running playbook end with more statistics, as if ``set_stats`` had run after its last task.

    No task could do that, because none runs after the last host has failed. No callback plugin could, because that of
    AWX is called first. Call this in Ansible's main process.
    """
    def add(event: str, statistics: Any) -> None:
        for name, value in compute().items() if event == "v2_playbook_on_stats" else ():
            statistics.set_custom_stats(name, value)

    observe_events(add)


def observe_events(observe: Callable[[str, Any], None]) -> None:
    """Pass each event of the running command and its first argument to a function, before the callback plugins get it.

    Call this in Ansible's main process. It does nothing if Ansible only lists or checks a playbook.
    """
    try:
        manager = _executor_variables()["self"]._tqm
        send = manager.send_callback
    except (StopIteration, KeyError, AttributeError):
        return

    def send_observed(method: str, *arguments: Any, **options: Any) -> Any:
        observe(method, arguments[0] if arguments else None)
        return send(method, *arguments, **options)

    manager.send_callback = send_observed


def load_callbacks(playbook: RunningPlaybook) -> None:
    """Load the callback plugins beside one of our plays, unless Ansible has done that. Reports and limits need them."""
    path = file_of(playbook.play)
    if not is_ours(path):
        return
    loaded = {getattr(callback, "CALLBACK_NAME", "") for callback in playbook.callbacks}
    for file in sorted(path.parent.glob("callback_plugins/nodenet_*.py")):
        if file.stem in loaded:
            continue
        callback_loader.add_directory(str(file.parent))
        callback = callback_loader.get(file.stem)
        # ansible-core 2.18 has no such step.
        if hasattr(callback, "_init_callback_methods"):
            callback._init_callback_methods()
        callback.set_options()
        playbook.callbacks.append(callback)


def file_of(play: Any) -> Path:
    """Return the file that defines a play."""
    return Path(play.get_path().rpartition(":")[0]).resolve()


def is_ours(path: Path) -> bool:
    """Return whether a file is a playbook of the collection."""
    return path.parent in (PLAYBOOKS, PLAYBOOKS / "molecule")
