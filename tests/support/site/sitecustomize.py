# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes Python start quickly on test nodes. Python imports this file at startup if PYTHONPATH has its folder."""

from __future__ import annotations

import _socket
import os
import sys


def run_on_server() -> None:
    """Let ``support/node_python.py`` run the script of this process, and exit. Return if that server cannot."""
    server = _socket.socket(_socket.AF_UNIX)
    if server.connect_ex(os.environ.get("TEST_PYTHON_SERVER", "/nonexistent")) != 0:
        return
    streams = b"".join(number.to_bytes(4, sys.byteorder) for number in range(3))
    server.sendmsg([os.fsencode(f"{word}\0") for word in sys.argv], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, streams)])
    answer = server.recv(16)
    if not answer:
        # The fork was killed.
        os.kill(os.getpid(), 9)
    if answer != b"refused":
        os._exit(int(answer))


# Ansible gives Python a module on standard input, or as a file.
if sys.argv == [""] or os.path.basename(sys.argv[0]).startswith("AnsiballZ_"):
    run_on_server()

import compile_cache  # noqa: E402, F401
