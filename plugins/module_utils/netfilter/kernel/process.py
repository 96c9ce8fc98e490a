# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Start processes. No other file on the node does."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import Any, NoReturn

from ..errors import NetfilterError, ToolError
from .tool_files import OutputPipe, ToolEnd, complete_input
from .tool_limit import RunningTool, work_limit

#: Directories to search after ``PATH``, which often has no sbin for unprivileged users.
_SBIN = "/usr/local/sbin:/usr/sbin:/sbin:/usr/local/bin:/usr/bin:/bin"

#: How often :func:`run_to_completion` starts a killed process.
_MAX_STARTS = 10

#: Most tools end within so many seconds. Only the others are watched.
_UNWATCHED_SECONDS = 0.2

#: Exit code and output of a command.
ToolResult = subprocess.CompletedProcess[str]

#: File descriptors that new processes inherit.
_inherited: list[int] = []


class BorrowedTool(str):
    """The path of a command as another process sees it; see ``tool_sources.py``."""

    #: Calls its argument with the further arguments of ``subprocess.Popen`` that this command needs.
    launch: Callable[[Callable[..., subprocess.Popen[Any]]], subprocess.Popen[Any]]


@contextlib.contextmanager
def inherited_by_tools(descriptor: int) -> Iterator[None]:
    """Let processes that are started meanwhile inherit a file descriptor.

    If the descriptor keeps a lock, that is held until the tools end, even if this process is killed.
    """
    _inherited.append(descriptor)
    try:
        yield
    finally:
        _inherited.remove(descriptor)


def find_tool(name: str) -> str | None:
    """Return the path of a command, None if it is not installed."""
    return shutil.which(name, path=search_path())


def run_tool(argv: Sequence[str], text: str | None = None, limit: float | None = None,
             watch: Callable[[], None] | None = None) -> ToolResult:
    """Run a command with ``text`` as its standard input. Raises ``ToolError`` if it fails.

    If it hangs, or still runs after ``limit`` seconds, it is killed with its children, and the error is a
    ``ToolTimeoutError``. The default limit is long and grows with the input; see ``tool_limit.py``. ``watch`` is
    called about ten times a second, and can end the command with an exception.
    """
    try:
        with complete_input(text or "") as stdin, contextlib.closing(OutputPipe()) as stdout, \
                contextlib.closing(OutputPipe()) as errors:
            # The tool keeps ignoring SIGPIPE, as Python does. So a warning does not end it if this process is gone.
            start = partial(subprocess.Popen, argv, stdin=stdin, stdout=stdout.writing, stderr=errors.writing,
                            restore_signals=False)
            child = (argv[0].launch(start) if isinstance(argv[0], BorrowedTool)
                     else start(env=dict(os.environ, LC_ALL="C", PATH=search_path()), pass_fds=_inherited))
            try:
                _wait(child.pid, argv, (stdout, errors), work_limit(text or "") if limit is None else limit, watch)
            finally:
                child.poll()
            result = subprocess.CompletedProcess(argv, child.returncode, stdout.text(), errors.text())
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        raise ToolError(f"{argv[0]} could not be run: {error}", argv) from None
    if result.returncode != 0:
        stderr = result.stderr.strip()
        raise ToolError(f"{' '.join(argv)} failed with exit code {result.returncode}: {stderr or 'no message'}",
                        argv, result.returncode, stderr)
    return result


def _wait(pid: int, argv: Sequence[str], outputs: tuple[OutputPipe, OutputPipe], limit: float,
          watch: Callable[[], None] | None) -> None:
    """Read the outputs of a tool until it ends, or end it. Raises ``ToolTimeoutError``."""
    started = time.monotonic()
    with contextlib.closing(ToolEnd(pid, outputs)) as end:
        if end.wait(_UNWATCHED_SECONDS):
            return
        tool = RunningTool(pid, argv, outputs[0].writing, end)
        try:
            tool.wait(started, limit, watch)
        finally:
            tool.end()


def start_detached(argv: Sequence[str], log: str) -> None:
    """Start a program that continues to run after this process and its session end. Raises ``ToolError``.

    Its output is appended to the file ``log``. It stays in the network namespace of this process.
    """
    try:
        with open(log, "ab", opener=lambda path, flags: os.open(path, flags, 0o600)) as output:
            # Nobody waits for the process. When this process ends, init becomes its parent.
            # pylint: disable-next=ansible-bad-function
            subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd="/",
                             env=dict(os.environ, LC_ALL="C", PATH=search_path()), start_new_session=True)
    except OSError as error:
        raise ToolError(f"{argv[0]} could not be started: {error}", argv) from None


def start_again() -> NoReturn:
    """Replace this Python program by a new start of its command line."""
    os.execv(sys.executable, [sys.executable, *sys.argv])


def run_detached(action: Callable[[], None], seconds: float, kept: Collection[int]) -> None:
    """Run a function in a process that outlives this one, and that the kernel ends after some seconds.

    ``kept``: the only file descriptors that it has. Any other could keep the session of Ansible open.
    """
    child = os.fork()
    if child:
        os.waitpid(child, 0)
        return
    try:
        os.setsid()
        if os.fork() == 0:
            signal.signal(signal.SIGALRM, signal.SIG_DFL)
            signal.setitimer(signal.ITIMER_REAL, seconds)
            os.chdir("/")
            null = os.open(os.devnull, os.O_RDWR)
            for descriptor in set(map(int, os.listdir("/proc/self/fd"))).difference(kept):
                os.dup2(null, descriptor)
            action()
    finally:
        os._exit(0)


def run_in_fork(action: Callable[[], None]) -> None:
    """Run a function in a child process, and do not wait for it. An exception ends the child without a message."""
    if os.fork() == 0:
        try:
            action()
        finally:
            os._exit(0)


def run_to_completion(action: Callable[[Callable[[str], None]], bool], log: Callable[[str], None]) -> bool:
    """Run a function in a child process, so that killing this process or the child does not stop it half-way.

    If the child is killed, the function is called again, so it must be repeatable.

    Arguments:
        action: the function; its argument is a function that logs a message
        log: receives the messages

    Returns the result of the function. Raises ``NetfilterError`` if the function raises an exception.
    """
    for _start in range(_MAX_STARTS):
        read_end, write_end = os.pipe()
        child = os.fork()
        if child == 0:
            os.close(read_end)
            _run_in_child(action, write_end)
        os.close(write_end)
        with os.fdopen(read_end, encoding="utf-8", errors="surrogateescape") as lines:
            error = ""
            for line in lines:
                kind, text = json.loads(line)
                if kind == "log":
                    log(text)
                else:
                    error = text
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if error:
            raise NetfilterError(error)
        if code >= 0:
            return code == 0
        log(f"killed by signal {-code}; starting again")
    raise NetfilterError(f"killed {_MAX_STARTS} times; not starting again")


def _run_in_child(action: Callable[[Callable[[str], None]], bool], pipe: int) -> NoReturn:
    exit_code = 1
    # The parent may have been killed. Continue without it.
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)

    def send(kind: str, text: str) -> None:
        with contextlib.suppress(OSError):
            os.write(pipe, json.dumps([kind, text]).encode() + b"\n")

    try:
        exit_code = 0 if action(lambda text: send("log", text)) else 1
    except BaseException as error:
        send("error", str(error) if isinstance(error, NetfilterError) else repr(error))
    os._exit(exit_code)


def search_path() -> str:
    """Return the directories in which this process looks for commands."""
    # Drop empty parts, which would stand for the current directory.
    return ":".join(filter(None, [*os.environ.get("PATH", "").split(":"), _SBIN]))
