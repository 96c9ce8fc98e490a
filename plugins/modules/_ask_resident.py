#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The client of the resident process, whose file ``commands/resident.py`` describes their dialogue.

It imports nothing of Ansible or of the collection. So Ansible only inserts the arguments, and packs nothing.
"""

from __future__ import annotations

DOCUMENTATION = r"""
module: _ask_resident
short_description: "Internal: run a step of a write in the process that the node keeps for it"
version_added: 0.16.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - The role C(node) uses it during a write, so that a node imports the code of the collection only once.
    You cannot use it in a task.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
attributes:
  check_mode:
    support: full
  diff_mode:
    support: full
  platform:
    platforms: posix
"""

EXAMPLES = r"""
# This play uses _ask_resident if it finds changes.
- name: Write the rules
  hosts: all
  roles:
    - metal.nodenet.node
"""

RETURN = r"""
"""

import sys

if __name__ == "__main__" and sys.path[:1] == [""]:
    # With pipelining, Python would first look for its modules in the directory of the login user.
    del sys.path[0]

import json
import os
import signal
import socket
import struct

ARGUMENTS = r"""<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>"""
_READY = b"R"
_REFUSED = b"N"
_GO = b"G"
#: Seconds to wait for the resident process before a command has begun.
_SECONDS = 10


def main() -> None:
    """Let the resident process run the command, and end as it does. Otherwise say why nothing has run."""
    if sys.hexversion < 0x03090000:
        raise SystemExit(f"metal.nodenet needs Python 3.9 or newer, but {sys.executable} is {sys.version.split()[0]}")
    # ansible-test runs this file without arguments.
    if not ARGUMENTS.startswith("{"):
        return
    arguments = json.loads(ARGUMENTS)
    if "nodenet_code" not in arguments:
        raise SystemExit("only the action plugins of metal.nodenet can use this module")
    with socket.socket(socket.AF_UNIX) as server:
        try:
            answer = _offer(server, arguments)
        except OSError:
            answer = b""
        if answer.startswith(_READY):
            os._exit(_run(server, int(answer[len(_READY):])))
    sys.stdout.write(json.dumps({"nodenet_not_begun": "refused" if answer == _REFUSED else "absent"}))


def _offer(server: socket.socket, arguments: dict[str, dict[str, str]]) -> bytes:
    """Send the request, and return the answer. Raises ``OSError``."""
    server.settimeout(_SECONDS)
    server.connect(arguments["nodenet_code"]["socket"])
    _pid, user, _group = struct.unpack("iII", server.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    if user != 0:
        return _REFUSED
    # The other end stays open until this process ends.
    lifeline = os.pipe()[0]
    socket.send_fds(server, [b"\0"], [1, 2, lifeline])
    server.sendall(json.dumps([sys.executable, arguments]).encode() + b"\n")
    return server.recv(32)


def _run(server: socket.socket, pid: int) -> int:
    """Let the command begin, and return its exit code. The controller limits its time, as that of any module."""
    # After Ctrl-C, a module undoes its write.
    if signal.getsignal(signal.SIGINT) != signal.SIG_IGN:
        signal.signal(signal.SIGINT, lambda number, _frame: os.kill(pid, number))
    server.settimeout(None)
    server.sendall(_GO)
    exit_code = server.recv(32)
    if not exit_code:
        raise SystemExit(f"the process {pid}, which has run this step, was killed")
    return int(exit_code)


if __name__ == "__main__":
    main()
