# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs commands in a container for the controller: commands.py SOCKET.

"podman exec" needs longer than most commands. It starts only this server, whose commands inherit its capabilities, its
seccomp filter and its cgroup. With nsenter, a user's task could switch off the swap of the whole machine.

A client sends one byte with its three streams, and then the command as JSON. The answer is the exit code.
"""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys

_NOT_FOUND = 127


def run(connection: socket.socket) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    stdin, stdout, stderr = socket.recv_fds(connection, 1, 3)[1]
    try:
        code = subprocess.call(json.load(connection.makefile("rb")), stdin=stdin, stdout=stdout, stderr=stderr,
                               start_new_session=True)
    except OSError as error:
        os.write(stderr, f"{error}\n".encode())
        code = _NOT_FOUND
    # A shell reports a signal in this way.
    connection.sendall(str(128 - code if code < 0 else code).encode())


def main(path: str) -> None:
    server = socket.socket(socket.AF_UNIX)
    server.bind(path)
    os.chmod(path, 0o600)
    server.listen(64)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    # The command of podman ends once clients can connect.
    if os.fork():
        return
    os.setsid()
    for stream in range(3):
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)
    while True:
        with server.accept()[0] as connection:
            if not os.fork():
                try:
                    run(connection)
                finally:
                    os._exit(0)


if __name__ == "__main__":
    main(sys.argv[1])
