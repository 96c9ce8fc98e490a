# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes Python start quickly in tests. Python imports this file at startup if PYTHONPATH has its folder."""

from __future__ import annotations

import _socket
import gc
import os
import sys
import time


def run_on_server() -> None:
    """Let ``support/harness/node_python.py`` run the script of this process, and exit. Return if that server cannot."""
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


if not os.environ.get("NODENET_NO_PATCHES"):
    program = os.path.basename(sys.argv[0])
    # Ansible gives Python a module on standard input, or as a file. The third program is that of ``Agent.run``.
    if sys.argv == [""] or program.startswith("AnsiballZ_") or program == "sent.pyz":
        run_on_server()
    if program == "ansible-playbook":
        # It would look for results 1,000 times in a second. No variable of the environment changes that.
        time.sleep = lambda seconds, sleep=time.sleep: sleep(max(seconds, 0.01))
    # Imports create many objects and no garbage.
    gc.set_threshold(100_000)

    import compile_cache  # noqa: F401  # pylint: disable=unused-import
