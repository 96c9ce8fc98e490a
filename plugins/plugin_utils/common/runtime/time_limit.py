# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Limits how long a task waits for one command or file transfer on a node: ``nodenet_node_timeout``.

The limit belongs to the connection, so it covers all modules and the discovery of the interpreter, and no work on the
controller. Ansible's keyword ``timeout`` would not do: it leaves the processes running, and Ansible then waits without
a limit to remove its temporary directory on the node.
"""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property, partial
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail

from ..command_state import STATE
from ..node.running_guards import Patience
from ..terminal import show_warning
from ..variables.resolver import given_value
from ..variables.settings import Variables
from .hooks import missing_hook
from .processes import end_shared_ssh, kill_commands, start_without_signals

VARIABLE = "nodenet_node_timeout"
#: The default in seconds, and the number of services that add one second to it.
_DEFAULT, _SERVICES_PER_SECOND = 240, 50
#: The default for installing packages, which depends on a mirror and is harmful to interrupt.
_DEFAULT_FOR_PACKAGES = 1800
PACKAGE_ACTION = "ansible.builtin.package"
_METHODS = ("exec_command", "put_file", "fetch_file", "reset")
#: The attribute of a connection that has the value of ``set_timeout``.
_OWN_TIMEOUT = "nodenet_timeout"
#: Seconds after which the progress names a node.
_SLOW = 5
#: SIGALRM belongs to the keyword ``timeout``, which tasks of the user may have.
_SIGNAL = signal.SIGUSR1



class _Expired(BaseException):
    """Interrupts a connection plugin. The plugin ssh would retry after an ``Exception``."""


class NodeTimeout(NamedTuple):
    """The limit of one host, in seconds."""

    #: The value of the user.
    given: int | None
    default: int

    @classmethod
    def of(cls, variables: Variables, services: int, has_guard: bool) -> NodeTimeout:
        """Return the limit for a cluster of this size. Raises ``AnsibleActionFail`` if the variable is invalid."""
        seconds = _DEFAULT + services // _SERVICES_PER_SECOND
        # Whatever can end before the guard expires must have the time for it, and so must the rollback.
        guard = str(variables.get("nodenet_commit_confirm_timeout")) if has_guard else ""
        return cls(given_value(VARIABLE, variables.get(VARIABLE)),
                   max(seconds, 2 * int(guard)) if guard.isdecimal() else seconds)

    def seconds_for(self, action_name: str) -> int:
        """Return the limit of a task's commands."""
        return self.given or (_DEFAULT_FOR_PACKAGES if action_name == PACKAGE_ACTION else self.default)


def limit_connection(action: Any, variables: Variables) -> None:
    """Make the connection of an action plugin raise ``AnsibleActionFail`` if its host does not answer in time."""
    def read_timeout() -> NodeTimeout:
        services = (variables.raw.get("fleet_snapshot") or {}).get("services") or 0
        return getattr(action._connection, _OWN_TIMEOUT, None) or NodeTimeout.of(variables, int(services),
                                                                                 bool(STATE.running_guards.all()))

    _limit(action, str(variables.raw["inventory_hostname"]), read_timeout)


def set_timeout(action: Any, host: str, timeout: NodeTimeout) -> None:
    """The same for a limit that is known. It also holds for the inner action plugins of the task."""
    setattr(action._connection, _OWN_TIMEOUT, timeout)
    _limit(action, host, lambda: timeout)


def _limit(action: Any, host: str, read_timeout: Callable[[], NodeTimeout]) -> None:
    connection = action._connection
    limit = _TimeLimit(action._task, connection, host, read_timeout)
    for name in _METHODS:
        # The method of the class, because the items of a loop share their connection.
        setattr(connection, name, partial(limit.call, partial(getattr(type(connection), name), connection)))


def require_limit(action: Any, variables: Variables) -> None:
    """Raise ``AnsibleActionFail`` if a task of our plays has not got its limit from the callback plugin."""
    if "fleet_hosts" in variables.raw and not all(name in vars(action._connection) for name in _METHODS):
        raise AnsibleActionFail(missing_hook(f"enforce {VARIABLE}"))


@contextmanager
def keeping_limit(connection: Any) -> Iterator[None]:
    """Give a connection its limit back after an inner action plugin has set its own."""
    methods = {name: getattr(connection, name) for name in _METHODS}
    try:
        yield
    finally:
        for name, method in methods.items():
            setattr(connection, name, method)


class _TimeLimit:
    """The limit of one task on one connection."""

    def __init__(self, task: Any, connection: Any, host: str, read_timeout: Callable[[], NodeTimeout]) -> None:
        self._task, self._connection, self._host, self._read_timeout = task, connection, host, read_timeout
        self._target = str(task.delegate_to or self._host)
        self._is_running = False
        #: Why the watchdog has ended the command.
        self._reason = ""

    @cached_property
    def _timeout(self) -> NodeTimeout:
        return self._read_timeout()

    def call(self, method: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        """Return the result of a method of the connection."""
        # A transfer can consist of commands.
        if self._is_running:
            return method(*arguments, **options)
        # A probe of one node that hangs on the controller says nothing about the probes of others.
        key = self._host if self._target == self._host else f"{self._host} -> {self._target}"
        message = STATE.timed_out.get(key)
        if not message:
            try:
                with self._watched(self._timeout.seconds_for(self._task.action)):
                    return method(*arguments, **options)
            except _Expired:
                kill_commands(os.getpid())
                end_shared_ssh(self._connection)
            message = self._reason
            STATE.timed_out.set(key, message)
            # Loops and no_log hide the message of a task.
            show_warning(f"{self._target}: {message}")
        # Otherwise Ansible tries to remove this directory, which replaces the result of the task by another error.
        self._connection._shell.tmpdir = None
        raise AnsibleActionFail(message)

    @contextmanager
    def _watched(self, seconds: int) -> Iterator[None]:
        ended = threading.Event()
        # A limit that the user has set is the only one.
        patience = Patience() if self._timeout.given is None else None
        watchdog = threading.Thread(target=self._watch, args=(seconds, patience, ended, threading.get_ident()),
                                    daemon=True)
        with ExitStack() as cleanup:
            cleanup.callback(signal.signal, _SIGNAL, signal.signal(_SIGNAL, self._expire))
            for number in (signal.SIGINT, signal.SIGTERM):
                previous = signal.getsignal(number)
                if previous != signal.SIG_IGN:
                    signal.signal(number, partial(self._interrupt, previous))
                    cleanup.callback(signal.signal, number, previous)
            start_without_signals(watchdog)
            cleanup.callback(watchdog.join)
            cleanup.callback(ended.set)
            self._is_running = True
            try:
                yield
            finally:
                self._is_running = False

    def _watch(self, seconds: int, patience: Patience | None, ended: threading.Event, thread: int) -> None:
        start = time.monotonic()
        if ended.wait(min(_SLOW, seconds)):
            return
        STATE.waiting.set(self._host, self._target)
        try:
            while True:
                end, waiting_host = start + seconds, ""
                if patience:
                    end, waiting_host = min((end, ""), patience.first_end(STATE.waiting.all()))
                if end <= time.monotonic():
                    break
                if ended.wait(min(_SLOW, end - time.monotonic())):
                    return
            self._reason = _reason(round(end - start), waiting_host)
            signal.pthread_kill(thread, _SIGNAL)
        finally:
            STATE.waiting.discard(self._host)

    def _expire(self, _number: int, _frame: Any) -> None:
        if self._is_running:
            raise _Expired

    def _interrupt(self, previous: Any, number: int, _frame: Any) -> None:
        """End a frozen SSH connection after Ctrl-C, and then let Ansible handle the signal."""
        # Ansible sends SIGTERM right after SIGINT.
        for ignored in (signal.SIGINT, signal.SIGTERM):
            signal.signal(ignored, signal.SIG_IGN)
        end_shared_ssh(self._connection)
        # ansible-core 2.18 would connect again to remove this directory.
        self._connection._shell.tmpdir = None
        signal.signal(number, previous)
        signal.raise_signal(number)


def _reason(seconds: int, waiting_host: str) -> str:
    if waiting_host:
        return (f"no answer within {seconds} seconds, while the guard of {waiting_host} was running: a program or the "
                f"connection hangs. If the host is only slow, raise nodenet_commit_confirm_timeout")
    return (f"no answer within {seconds} seconds: a program or the connection hangs. If the host is only slow, raise "
            f"{VARIABLE}")
