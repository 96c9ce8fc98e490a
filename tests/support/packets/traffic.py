# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Servers and clients in the network namespaces of test nodes.

A server replies with its name and the client address that it sees. So a test learns which pod received a packet and how
NAT changed the source address.
"""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from support.harness.node import Node


@dataclass(frozen=True)
class Reply:
    """The name of the server that replied, and the client address that it saw."""

    server: str
    client: str
    client_port: int = field(default=0, compare=False)


#: The reply if the connection was refused.
REFUSED = Reply("", "refused")

_SERVER = """
import socket, sys, threading
name, port = sys.argv[1], int(sys.argv[2])
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind(("0.0.0.0", port))
tcp = socket.create_server(("0.0.0.0", port), backlog=512)
def serve_tcp():
    while True:
        connection, client = tcp.accept()
        connection.sendall(f"{name} {client[0]} {client[1]}".encode())
        connection.close()
threading.Thread(target=serve_tcp, daemon=True).start()
print("ready", flush=True)
while True:
    _request, client = udp.recvfrom(100)
    udp.sendto(f"{name} {client[0]} {client[1]}".encode(), client)
"""

_CLIENT = """
import socket, sys
protocol, address, port, source_port, seconds = sys.argv[1:]
family = socket.AF_INET6 if ":" in address else socket.AF_INET
client = socket.socket(family, socket.SOCK_DGRAM if protocol == "udp" else socket.SOCK_STREAM)
client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
client.bind(("", int(source_port)))
client.settimeout(float(seconds))
try:
    client.connect((address, int(port)))
    if protocol == "udp":
        client.send(b"request")
    print(client.recv(100).decode())
except ConnectionRefusedError:
    print("refused")
except OSError:
    pass
"""

_CONTINUOUS_CLIENT = """
import signal, socket, struct, sys, time
address, port, pause, seconds = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), float(sys.argv[4])
stop, succeeded, errors = [], 0, []
signal.signal(signal.SIGTERM, lambda *_: stop.append(1))
print("ready", flush=True)
while not stop:
    try:
        with socket.create_connection((address, port), timeout=1) as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.settimeout(seconds)
            if not connection.recv(100):
                raise OSError("connected, but received no reply")
            succeeded += 1
    except OSError as error:
        errors.append(str(error))
    time.sleep(pause)
print(succeeded, len(errors), *errors[:3])
"""


@contextmanager
def run_server(node: Node, name: str, port: int) -> Iterator[None]:
    """Run a server on ``node`` that replies over TCP and UDP."""
    with subprocess.Popen(["ip", "netns", "exec", node.name, sys.executable, "-c", _SERVER, name, str(port)],
                          stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout is not None
            assert server.stdout.readline() == b"ready\n"
            yield
        finally:
            server.kill()


def request(node: Node, protocol: str, address: str, port: int, source_port: int = 0,
            seconds: float = 1.0) -> Reply | None:
    """Send a request from ``node`` and return the reply, :data:`REFUSED`, or None after a timeout."""
    output = node.exec(sys.executable, "-c", _CLIENT, protocol, address, str(port), str(source_port), str(seconds))
    if not output.strip():
        return None
    if output.strip() == "refused":
        return REFUSED
    server, client, client_port = output.split()
    return Reply(server, client, int(client_port))


def replying_server(node: Node, protocol: str, address: str, port: int, source_port: int = 0) -> str | None:
    """Return the name of the server that replies to a request from ``node``, or None."""
    reply = request(node, protocol, address, port, source_port)
    return reply.server if reply else None


class ContinuousClient:
    """A client that opens one TCP connection after the other until :meth:`stop`, and counts failures.

    It ends each one with a reset. Otherwise the server keeps it in TIME_WAIT, and can reject a later connection to
    which masquerading gives the same port.

    ``pause``: seconds between two connections. ``seconds``: how long the server may take to reply once it is connected.
    """

    def __init__(self, node: Node, address: str, port: int, pause: float = 0, seconds: float = 1) -> None:
        self._process = subprocess.Popen(
            ["ip", "netns", "exec", node.name, sys.executable, "-c", _CONTINUOUS_CLIENT, address, str(port),
             str(pause), str(seconds)], stdout=subprocess.PIPE, text=True)
        assert self._process.stdout is not None
        assert self._process.stdout.readline() == "ready\n"

    def __enter__(self) -> ContinuousClient:
        return self

    def __exit__(self, *_exception: object) -> None:
        self._process.kill()
        self._process.wait()

    def stop(self) -> tuple[int, int, str]:
        """Stop, and return the numbers of successful and failed connections and the first errors."""
        self._process.terminate()
        output, _errors = self._process.communicate(timeout=10)
        succeeded, failed, *errors = output.split(" ", 2)
        return int(succeeded), int(failed), " ".join(errors).strip()
