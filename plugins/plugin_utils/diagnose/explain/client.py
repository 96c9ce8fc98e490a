# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the user what to run on a client outside the cluster while the nodes watch."""

from __future__ import annotations

import shlex

from ....module_utils.commands.connection_probe import protocol_for
from ....module_utils.probes.model import SERIES_SECONDS
from ....module_utils.sender.attempts import TCP, Connection
from ....module_utils.sender.packets import datagram
from ....module_utils.sender.tags import tcp_options
from ..connect.pursuit import Pursuit
from .probes import client_connections
from .question.question import Question


def client_command(connection: Connection, prefix: int, count: int) -> str:
    """Return a command for Linux that opens ``count`` tagged connections, as ``probes/packets.py`` does."""
    family = "AF_INET6" if ":" in connection.address else "AF_INET"
    destination = f'("{connection.address}",{connection.port})'
    if connection.protocol == TCP:
        options = ",".join(f"({option},{value}{'+n' if abs(value) > 2 else ''})"
                           for option, value in tcp_options(prefix))
        kind, steps = "SOCK_STREAM", f"[s.setsockopt(6,*o) for o in ({options})],s.connect_ex({destination})"
    else:
        data = f'bytes.fromhex("{datagram(connection, prefix)[:-1].hex()}")+bytes([n])'
        kind, steps = "SOCK_DGRAM", f"[(s.sendto({data},{destination}),time.sleep(.3)) for _ in (1,2)]"
    # The tags are even, so n counts in steps of two. Each connection waits for its own moment after the start t.
    wait = f"time.sleep(max(0,t+n*{SERIES_SECONDS / (count - 1) / 2:.2f}-time.time()))"
    return "python3 -c " + shlex.quote(
        f"import time;from socket import *;t=time.time();[({wait},s.settimeout(.9),{steps},s.close()) "
        f"for n in range(0,{2 * count},2) for s in [socket({family},{kind})]]")


def client_lines(question: Question, pursuit: Pursuit) -> list[str]:
    """Return what the playbook prints when the watchers run."""
    frontend = question.frontend
    connection = Connection("", frontend.address, frontend.port, protocol_for(frontend.protocol, frontend.port))
    return [f"The nodes watch for {pursuit.client_seconds} seconds. Run this as root on {question.address} now:", "",
            client_command(connection, pursuit.prefix, client_connections(question)), "",
            f"Any other client that connects to {connection.target} is seen, too, but only until it is masqueraded."]
