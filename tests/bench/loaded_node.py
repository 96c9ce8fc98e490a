# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A test node with the load of a real one: pods, processes, UDP flows, health checks and a CNI."""

from __future__ import annotations

import itertools
import os
import select
import signal
import socket
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from bench.clusters import cluster
from support.fakes.cluster_api import HOST, PORT
from support.fakes.programs import process
from support.harness.agent import Agent
from support.harness.follower import ask
from support.harness.node import Node
from support.samples.builders import Object

ADDRESS = "192.0.2.11"
_PODS, _FLOWS, _HEALTH_PORTS = 110, 10_000, range(32000, 32010)
#: Every tenth Service of the first 200 has a UDP port.
UDP_SERVICES = range(1, 200, 10)
#: The CNI adds a pod in every fifth round.
_ROUNDS_PER_POD = 5
#: 300 processes, 500 threads, and 20 new processes and threads a second, as probes and runtimes start them.
_PROCESSES = """
import subprocess, threading, time
for _ in range(300):
    subprocess.Popen(["setpriv", "--pdeathsig=KILL", "sleep", "inf"])
for _ in range(500):
    threading.Thread(target=threading.Event().wait).start()
while True:
    subprocess.run(["sleep", "0.1"])
    threading.Thread(target=time.sleep, args=(1,)).start()
"""


class ConfinedAgent(Agent):
    """Runs with the capabilities and the system calls of the unit ``nodenet-follow``, and has ``/run`` in memory."""

    def command(self, *words: str) -> list[str]:
        command = super().command(*words)
        start = command.index(sys.executable)
        return [*command[:start], "unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs /run && exec "$@"', "sh",
                "setpriv", "--no-new-privs",
                "--bounding-set=-all,+net_admin,+net_raw,+sys_ptrace,+sys_admin",
                sys.executable, str(Path(__file__).with_name("unit_filter.py")), *command[start:]]


def mixed_cluster(services: int) -> list[Object]:
    """Return a cluster with five endpoints for each Service. Some have a UDP port, and some a health check."""
    objects = cluster(services, 5)
    for index in UDP_SERVICES:
        service, endpoints = objects[1 + 2 * index:3 + 2 * index]
        service["spec"]["ports"][0]["protocol"] = endpoints["ports"][0]["protocol"] = "UDP"
    for service, port in zip(objects[1::40], _HEALTH_PORTS):
        service["spec"].update(type="LoadBalancer", externalTrafficPolicy="Local", healthCheckNodePort=port)
    return objects


@contextmanager
def many_processes(one: Node) -> Iterator[None]:
    """Run processes in the network of a node. All nodes see them, as a real node sees those of its pods."""
    with process(one, [sys.executable, "-c", _PROCESSES], process_group=0) as parent:
        try:
            yield
        finally:
            os.killpg(parent.pid, signal.SIGKILL)


class NodeLoad:
    """The pods of a node, their traffic, and a load balancer."""

    def __init__(self, one: Node) -> None:
        self._node = one
        self._rounds = itertools.count(1)
        one.add_interface("eth0", [f"{ADDRESS}/24"])
        one.ip("route", "add", "default", "dev", "eth0")
        one.exec("sysctl", "-qw", "net.netfilter.nf_conntrack_udp_timeout=600")
        # The packets of the flows end at the other end of eth0.
        one.ip("link", "set", "eth0", "arp", "off")
        self._add_pods(range(_PODS))

    def _add_pods(self, numbers: range) -> None:
        """Add for each pod a link with a link-local address, a route, and a chain with ten rules."""
        self._node.exec("ip", "-batch", "-", text="".join(
            f"link add pod{pod} up type veth peer name far{pod}\n"
            f"address add fe80::1:{pod}/64 dev pod{pod} nodad\n"
            f"route add 10.251.{pod // 250}.{pod % 250} dev pod{pod}\n" for pod in numbers))
        self._node.load("ipv4", "*filter\n" + "".join(
            f":CNI-{pod} - [0:0]\n-A FORWARD -o pod{pod} -j CNI-{pod}\n"
            + "".join(f"-A CNI-{pod} -p tcp --dport {port} -j ACCEPT\n" for port in range(1, 11))
            for pod in numbers) + "COMMIT\n")

    def create_flows(self) -> None:
        """Send to the UDP Services from many ports. The node must have its rules."""
        with ExitStack() as cleanup:
            for _client in range(_FLOWS // len(UDP_SERVICES)):
                client = cleanup.enter_context(self._node.new_socket(socket.AF_INET, socket.SOCK_DGRAM))
                for index in UDP_SERVICES:
                    client.sendto(b"", (f"10.96.0.{index + 1}", 80))
        assert int(self._node.exec("sysctl", "-n", "net.netfilter.nf_conntrack_count")) >= _FLOWS

    def next_round(self) -> None:
        """Ask each health check, and add a pod if it is time."""
        for port in _HEALTH_PORTS:
            assert ask(self._node, port, "/healthz", host=ADDRESS)[0], f"port {port} is closed"
        pod, rest = divmod(next(self._rounds), _ROUNDS_PER_POD)
        if not rest:
            self._add_pods(range(_PODS + pod, _PODS + pod + 1))


class ApiRelay:
    """Makes the API server of another namespace available on a node. It can hold back the events."""

    def __init__(self, one: Node, control_plane: Node, cleanup: ExitStack) -> None:
        self.is_open = threading.Event()
        self.is_open.set()
        self._control_plane = control_plane
        listener = cleanup.enter_context(one.listen(HOST, PORT))
        cleanup.callback(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def _accept(self, listener: socket.socket) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=(listener.accept()[0],), daemon=True).start()

    def _relay(self, client: socket.socket) -> None:
        with suppress(OSError), client, self._control_plane.connect(HOST, PORT) as server:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                for source in select.select([client, server], [], [])[0]:
                    self.is_open.wait()
                    data = source.recv(1 << 16)
                    if not data:
                        return
                    (server if source is client else client).sendall(data)
