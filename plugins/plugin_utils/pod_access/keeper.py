# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A process on the controller that keeps the pods of a play, and runs the commands of its tasks in them.

It logs in to the cluster once for all hosts. It also deletes the pods if Ansible ends without telling it.
"""

from __future__ import annotations

import os
import pickle
import signal
import socket
import sys
import threading
from contextlib import ExitStack, suppress
from typing import Any

from ...module_utils.cluster.file import ClusterFileError
from ..cluster.transport import connected
from .client import DELETE, RUN, Job
from .model import PodError, Refusal
from .pods import Pods

#: Seconds between two checks whether Ansible still runs.
_PAUSE = 0.2


def _result(pods: Pods | Refusal, method: str, arguments: tuple[Any, ...]) -> Any:
    if isinstance(pods, Refusal):
        return [] if method == DELETE else pods
    try:
        if method == DELETE:
            return pods.delete()
        namespace, *others = arguments
        if namespace != pods.manifests.settings.namespace:
            return PodError(f"nodenet_pod_namespace: {namespace} differs from {pods.manifests.settings.namespace} of "
                            "another host. Use one namespace for all hosts")
        return pods.run(*others) if method == RUN else pods.start(*others)
    except PodError as error:
        return error
    except Exception as error:  # The task must not wait for a thread that has ended.
        return PodError(f"{type(error).__name__}: {error}")


def _answer(task: socket.socket, pods: Pods | Refusal, ended: threading.Event) -> None:
    with suppress(OSError, EOFError), task, task.makefile("rb") as file:
        method, arguments = pickle.load(file)
        try:
            task.sendall(pickle.dumps(_result(pods, method, arguments)))
        finally:
            if method == DELETE:
                ended.set()


def _is_needed(job: Job) -> bool:
    try:
        os.kill(job.ansible_pid, 0)
    except OSError:
        return False
    return os.path.exists(job.socket_path)


def _main() -> None:
    job: Job = pickle.load(sys.stdin.buffer)
    ended = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_arguments: ended.set())
    with ExitStack() as cleanup, socket.socket(fileno=job.listener) as listener:
        pods: Pods | Refusal
        try:
            pods = Pods(cleanup.enter_context(connected(job.api)), job.settings)
            cleanup.callback(pods.delete)
        except ClusterFileError as error:
            pods = Refusal(str(error))
        listener.settimeout(_PAUSE)
        while _is_needed(job) and not ended.is_set():
            with suppress(TimeoutError):
                threading.Thread(target=_answer, args=(listener.accept()[0], pods, ended), daemon=True).start()


if __name__ == "__main__":
    _main()
