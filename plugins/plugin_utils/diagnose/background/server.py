# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The process behind ``client.py``. It closes the objects that remain if Ansible ends, or is killed."""

from __future__ import annotations

import logging
import os
import pickle
import signal
import socket
import sys
import threading
from contextlib import suppress
from typing import Any

from .client import CLOSE, CREATE, SOCKET, failure, log_path

#: Seconds between two checks whether Ansible still runs.
_PAUSE = 0.2


def _result(objects: dict[str, Any], name: str, method: str, arguments: tuple[Any, ...]) -> Any:
    if method == CREATE:
        kind, *values = arguments
        objects[name] = kind(*values)
        return None
    result = getattr(objects[name], method)(*arguments)
    if method == CLOSE:
        objects.pop(name, None)
    return result


def _answer(task: socket.socket, objects: dict[str, Any], folder: str) -> None:
    # A task that was interrupted no longer listens.
    with suppress(OSError), task, task.makefile("rb") as file:
        try:
            answer = pickle.dumps(_result(objects, *pickle.load(file)))
        except Exception as error:  # The task must not wait for a thread that has ended.
            logging.exception("a request of a task has failed")
            answer = pickle.dumps(failure(folder, f"has failed: {type(error).__name__}: {error}"))
        task.sendall(answer)


def _is_needed(folder: str, ansible: int) -> bool:
    try:
        os.kill(ansible, 0)
    except OSError:
        return False
    return os.path.exists(os.path.join(folder, SOCKET))


def _main(folder: str, ansible: str, descriptor: str) -> None:
    logging.basicConfig(format="%(asctime)s %(message)s")
    # It would log each attempt, and can quote credentials.
    logging.getLogger("urllib3").setLevel(logging.CRITICAL)
    objects: dict[str, Any] = {}
    ended = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_arguments: ended.set())
    try:
        with socket.socket(fileno=int(descriptor)) as listener:
            listener.settimeout(_PAUSE)
            while _is_needed(folder, int(ansible)) and not ended.is_set():
                with suppress(TimeoutError):
                    threading.Thread(target=_answer, args=(listener.accept()[0], objects, folder), daemon=True).start()
    finally:
        for remaining in list(objects.values()):
            remaining.close()
    if ended.is_set():
        logging.warning("ended by SIGTERM")
    with suppress(OSError):
        if not os.path.getsize(log_path(folder)):
            os.unlink(log_path(folder))


if __name__ == "__main__":
    _main(*sys.argv[1:])
