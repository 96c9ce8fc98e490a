# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The client of ``playbooks/molecule/containers/files/commands.py``."""

from __future__ import annotations

import json
import os
import socket
import subprocess
from collections.abc import Sequence
from contextlib import ExitStack


def run_in_container(server: str, argv: Sequence[str], stdin: bytes = b"",
                     seconds: float | None = None) -> subprocess.CompletedProcess[bytes]:
    """Run a command. ``server``: the path of the socket. Raises ``OSError``, also after that many seconds."""
    with ExitStack() as stack:
        # A daemon that the command starts would keep a pipe open.
        streams = [stack.enter_context(open(os.memfd_create("stream"), "r+b", buffering=0)) for _number in range(3)]
        streams[0].write(stdin)
        streams[0].seek(0)
        connection = stack.enter_context(socket.socket(socket.AF_UNIX))
        connection.settimeout(seconds)
        connection.connect(server)
        socket.send_fds(connection, [b"."], [stream.fileno() for stream in streams])
        connection.sendall(json.dumps(list(argv)).encode())
        connection.shutdown(socket.SHUT_WR)
        if not (code := connection.recv(16)):
            raise ConnectionError("the server for commands has ended")
        for stream in streams[1:]:
            stream.seek(0)
        return subprocess.CompletedProcess(argv, int(code), streams[1].readall(), streams[2].readall())
