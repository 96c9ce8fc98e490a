# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The standard input and the outputs of a tool.

They are pipes, because SELinux lets the tools of a service use those of their parent. For a file that a tool may not
use, such as a file in memory, the kernel gives it the null device, and the tool succeeds without doing anything.
"""

from __future__ import annotations

import fcntl
import os
import select
import tempfile
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import IO

#: Python has this constant from 3.10 on.
_F_SETPIPE_SZ = 1031
#: The largest pipe that a process gets by default without ``CAP_SYS_RESOURCE``.
_PIPE_BYTES = 1 << 20
#: SELinux lets the tools of a service read the files that it creates here, but not those in /run or /dev/shm.
_TEMPORARY = "/tmp"


def complete_input(text: str) -> IO[bytes]:
    """Return a file from which a tool can read all of a text, whatever happens to this process. Raises ``OSError``.

    Nothing is left to write when the tool starts. Otherwise, nft and ipset would take the death of this process for
    the end of their input, and apply a part of it.
    """
    data = text.encode("utf-8", "surrogateescape")
    with suppress(OSError):
        return _filled_pipe(data)
    try:
        return _filled(tempfile.TemporaryFile(buffering=0, dir=_TEMPORARY), data)
    except OSError:
        # Portable builds of Python, such as those of conda, lack this function.
        if not hasattr(os, "memfd_create"):
            raise
    # A full or read-only disk must not prevent a rollback.
    return _filled(os.fdopen(os.memfd_create("nodenet-input"), "w+b", buffering=0), data)


def _filled_pipe(data: bytes) -> IO[bytes]:
    """Return the reading end of a pipe that has all data. Raises ``OSError`` if no pipe can be that large."""
    reading, writing = os.pipe()
    try:
        if data:
            fcntl.fcntl(writing, _F_SETPIPE_SZ, len(data))
            os.set_blocking(writing, False)
            if os.write(writing, data) != len(data):
                raise BlockingIOError("the pipe is too small")
    except BaseException:
        os.close(reading)
        raise
    finally:
        os.close(writing)
    return os.fdopen(reading, "rb", buffering=0)


def _filled(file: IO[bytes], data: bytes) -> IO[bytes]:
    try:
        rest = memoryview(data)
        while rest:
            rest = rest[file.write(rest):]
        file.seek(0)
    except BaseException:
        file.close()
        raise
    return file


class OutputPipe:
    """One output of a tool. The tool gets the descriptor ``writing``. Raises ``OSError``."""

    def __init__(self) -> None:
        self.reading, self.writing = os.pipe()
        os.set_blocking(self.reading, False)
        # While another thread computes, Python allows only about a hundred reads a second.
        with suppress(OSError):
            fcntl.fcntl(self.writing, _F_SETPIPE_SZ, _PIPE_BYTES)
        self._data = bytearray()

    def read(self) -> None:
        """Take all that is in the pipe, without waiting."""
        with suppress(BlockingIOError):
            self._data += os.read(self.reading, _PIPE_BYTES)

    def text(self) -> str:
        """Return all that a tool has written before its end. A child of the tool may keep the pipe open."""
        self.read()
        return self._data.decode("utf-8", "surrogateescape")

    def close(self) -> None:
        """Close both ends."""
        os.close(self.reading)
        os.close(self.writing)


class ToolEnd:
    """The end of a tool's first process. While the caller waits for it, the outputs of the tool are read."""

    def __init__(self, pid: int, outputs: Sequence[OutputPipe]) -> None:
        self._outputs = {output.reading: output for output in outputs}
        self._notice, sending = os.pipe()
        self._poller = select.poll()
        for descriptor in (self._notice, *self._outputs):
            self._poller.register(descriptor, select.POLLIN)
        # Popen.wait polls if it has a timeout, and so would delay each call.
        try:
            threading.Thread(target=_announce_end, args=(pid, sending), daemon=True).start()
        except RuntimeError:
            os.close(sending)
            self.close()
            raise

    def wait(self, seconds: float) -> bool:
        """Return whether the process ends within so many seconds. The caller must reap it."""
        deadline = time.monotonic() + seconds
        while True:
            ready = dict(self._poller.poll(max(0.0, deadline - time.monotonic()) * 1000))
            if self._notice in ready:
                return True
            for descriptor in ready:
                self._outputs[descriptor].read()
            if time.monotonic() >= deadline:
                return False

    def close(self) -> None:
        """Stop listening."""
        os.close(self._notice)


def _announce_end(pid: int, sending: int) -> None:
    # Leave the process in the table, so that its id is not used again while it may still be killed.
    with suppress(OSError):
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    with suppress(OSError):
        os.write(sending, b"\0")
    os.close(sending)
