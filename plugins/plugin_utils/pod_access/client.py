# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts the process in ``keeper.py``, and asks it. Its socket is in Ansible's private directory of this run."""

from __future__ import annotations

import fcntl
import os
import pickle
import socket
from collections.abc import Callable, Mapping
from contextlib import chdir
from typing import Any, NamedTuple

import ansible.constants as C
from ansible.utils.display import Display

from ...module_utils.messages import printable
from ..background import start_process
from .model import PodError, Settings

#: The methods of ``Pods``.
START, RUN, DELETE = "start", "run", "delete"
#: The path of a socket can have only about 100 characters, so it is used from within its directory.
_SOCKET = "nodenet-pods"


class Job(NamedTuple):
    """What the process gets at its start."""

    #: The option ``api`` of ``cluster_snapshot``.
    api: Mapping[str, Any]
    settings: Settings
    ansible_pid: int
    socket_path: str
    #: The file descriptor of the socket.
    listener: int


def start_keeper(api: Callable[[], Mapping[str, Any]], settings: Settings) -> None:
    """Start the process from a task, unless it runs."""
    path = os.path.join(C.DEFAULT_LOCAL_TMP, _SOCKET)
    with open(f"{path}.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(path):
            return
        with socket.socket(socket.AF_UNIX) as listener:
            job = Job(api(), settings, os.getppid(), path, listener.fileno())
            with chdir(C.DEFAULT_LOCAL_TMP):
                listener.bind(_SOCKET)
            listener.listen(socket.SOMAXCONN)
            start_process(f"{__package__}.keeper", pickle.dumps(job), [job.listener])


def ask(method: str, *arguments: Any) -> Any:
    """Return the result of a method of ``Pods``. Raises :class:`PodError`."""
    try:
        with socket.socket(socket.AF_UNIX) as keeper, keeper.makefile("rb") as file:
            with chdir(C.DEFAULT_LOCAL_TMP):
                keeper.connect(_SOCKET)
            keeper.sendall(pickle.dumps((method, arguments)))
            result = pickle.load(file)
    except (OSError, EOFError, pickle.UnpicklingError):
        raise PodError("the process on the controller that keeps the pods has ended. Pods that it has not deleted end "
                       "at their deadline") from None
    if isinstance(result, PodError):
        raise result
    return result


def delete_pods() -> None:
    """Delete the pods of the play, if it has any, and end the process."""
    path = os.path.join(C.DEFAULT_LOCAL_TMP, _SOCKET)
    if not os.path.exists(path):
        return
    try:
        warnings = ask(DELETE)
    except PodError as error:
        warnings = [str(error)]
    os.unlink(path)
    for warning in warnings:
        Display().warning(printable(f"nodenet_access: {warning}"))
