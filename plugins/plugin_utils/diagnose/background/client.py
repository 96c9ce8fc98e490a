# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets tasks use objects that outlive them. One process on the controller keeps all of them until Ansible ends.

Its socket is in Ansible's private directory of the run. A request and its answer are one pickle each.
"""

from __future__ import annotations

import fcntl
import os
import pickle
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import chdir
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

#: The path of a socket can have only about 100 characters, so it is used from within its directory.
SOCKET = "nodenet-background"
#: The first request for an object, and the last one. Each object has the method ``close``.
CREATE, CLOSE = "create", "close"
#: Seconds in which the process must start and create an object.
_START_SECONDS = 120
_working_directory = threading.Lock()


class BackgroundError(Exception):
    """The process has ended, hangs, or has met a defect. The message names its log."""


class Remote(NamedTuple):
    """An object in the process. ``folder``: Ansible's private directory. Methods raise :class:`BackgroundError`."""

    folder: str
    name: str

    def create(self, kind: type, arguments: Callable[[], tuple[Any, ...]]) -> None:
        """Create the object from a task, unless it exists. The first one starts the process."""
        with open(os.path.join(self.folder, f"{SOCKET}.lock"), "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if self.exists():
                return
            if not os.path.exists(os.path.join(self.folder, SOCKET)):
                _start_process(self.folder)
            self.call(_START_SECONDS, CREATE, kind, *arguments())
            self._marker.touch()

    def exists(self) -> bool:
        """Return whether the object was created and not closed."""
        return self._marker.exists()

    def call(self, seconds: float, method: str, *arguments: Any) -> Any:
        """Return the result of a method. If that is an exception, raise it."""
        try:
            with socket.socket(socket.AF_UNIX) as process, process.makefile("rb") as file:
                process.settimeout(seconds)
                with _working_directory, chdir(self.folder):
                    process.connect(SOCKET)
                process.sendall(pickle.dumps((self.name, method, arguments)))
                result = pickle.load(file)
        except TimeoutError:
            raise failure(self.folder, f"has not answered for {seconds:g} seconds") from None
        except (OSError, EOFError, pickle.UnpicklingError):
            raise failure(self.folder, "has ended") from None
        if isinstance(result, Exception):
            raise result
        return result

    def close(self, seconds: float) -> Any:
        """Remove the object, and return the result of its method ``close``."""
        try:
            return self.call(seconds, CLOSE)
        finally:
            self._marker.unlink(missing_ok=True)

    @property
    def _marker(self) -> Path:
        return Path(self.folder, f"{self.name}.created")


def log_path(folder: str) -> str:
    """Return the log of the process. It is beside the directory, because Ansible deletes that at its end."""
    return f"{folder.rstrip('/')}.nodenet.log"


def failure(folder: str, problem: str) -> BackgroundError:
    """Return the error for a problem of the process."""
    return BackgroundError(f"the background process on the controller {problem} (log: {log_path(folder)})")


def _start_process(folder: str) -> None:
    collections = Path(next(iter(import_module("ansible_collections.metal.nodenet").__path__))).parents[2]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(collections), *filter(None, sys.path)])}
    try:
        with socket.socket(socket.AF_UNIX) as listener, open(
                os.open(log_path(folder), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as log:
            with _working_directory, chdir(folder):
                listener.bind(SOCKET)
            listener.listen(socket.SOMAXCONN)
            subprocess.Popen([sys.executable, "-P", "-X", "faulthandler", "-m", f"{__package__}.server", folder,
                              str(os.getppid()), str(listener.fileno())], env=environment, start_new_session=True,
                             stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[listener.fileno()])
    except OSError as error:
        raise failure(folder, f"cannot be started: {error}") from None
