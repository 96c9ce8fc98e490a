# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the node agent and Molecule start quickly. Python imports this file if PYTHONPATH has its folder."""

from __future__ import annotations

import _socket
import gc
import importlib
import os
import sys


def run_on_server() -> None:
    """Let ``support/harness/node_python.py`` run the command of this process, and exit. Return if it cannot."""
    server = _socket.socket(_socket.AF_UNIX)
    if server.connect_ex(os.environ.get("TEST_PYTHON_SERVER") or "/nonexistent") != 0:
        return
    streams = b"".join(number.to_bytes(4, sys.byteorder) for number in range(3))
    server.sendmsg([os.fsencode(f"{word}\0") for word in sys.argv], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, streams)])
    answer = server.recv(16)
    if not answer:
        # The fork was killed.
        os.kill(os.getpid(), 9)
    if answer != b"refused":
        os._exit(int(answer))


# The program of ``Agent.run``, and the commands that a guard starts
if sys.argv[0].endswith("/sent.pyz") or " ".join(sys.argv[1:4:2]) in ("--state-dir check", "--state-dir roll-back"):
    run_on_server()
# Imports create many objects and no garbage.
gc.set_threshold(100_000)
importlib.import_module("compile_cache")
