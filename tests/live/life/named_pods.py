# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The pods that the entries of a life name, and the real connections and steady UDP flows that they have."""

from __future__ import annotations

import select
import socket
import threading
from contextlib import ExitStack, suppress
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.namespaces import run_in
from support.networks.window_network import CLIENT, VERSIONS, version_of

#: Each pod listens on these. The server outside has ``_SERVER_PORT``.
OPEN_PORT, OTHER_PORT, UDP_PORT = 80, 8080, 53
#: All pods send from the same port, so a new pod finds the tracked flow of the last one at its address.
_SERVER_PORT, _FLOW_PORT = 5000, 5353
_FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
_PATIENCE = 0.3


class Pod(NamedTuple):
    """A running pod. Its addresses end with ``number``."""

    name: str
    host: str
    number: int
    namespace: int
    listeners: list
    receiver: socket.socket
    flows: dict
    sockets: ExitStack

    def new_socket(self, family, kind):
        return run_in(self.namespace, lambda: socket.socket(family, kind))


class NamedPods:
    """A thread keeps the flows alive: from each pod to a server outside, and from there to the floating IPs."""

    def __init__(self, stack, network, machines, floating_ips):
        self.pods, self._machines, self._outside = {}, machines, network.hosts["outside"]
        self._lock, self._started, stopped = threading.Lock(), 0, threading.Event()
        self._server = _bound(stack, self._outside, socket.SOCK_STREAM, _SERVER_PORT)
        self._receiver = _bound(stack, self._outside, socket.SOCK_DGRAM, _SERVER_PORT)
        self._clients = {address: stack.enter_context(self._outside.new_socket(_FAMILIES[version], socket.SOCK_DGRAM))
                         for version, address in floating_ips.items()}
        for version, address in floating_ips.items():
            self._clients[address].bind((CLIENT[version], _FLOW_PORT))

        def keep_flows_alive():
            while not stopped.wait(0.5):
                with self._lock:
                    self._send(b"steady")

        thread = threading.Thread(target=keep_flows_alive)
        thread.start()
        stack.callback(lambda: [pod.sockets.close() for pod in self.pods.values()])
        stack.callback(thread.join)
        stack.callback(stopped.set)

    def start(self, name, host, number=None):
        """Start a pod, by default at a new address. The CNI's cache and the kubelet's folders show them in turn."""
        self._started += 1
        number, system, sockets = number or 20 + self._started, self._machines[host].system, ExitStack()
        sandbox = self._script(host, ("cache", "logs")[self._started % 2], name,
                               f"10.244.{host[-1]}.{number}", f"fd00:244:{host[-1]}::{number}").strip()
        namespace = sockets.enter_context((system.root / "run/netns" / sandbox).open("rb")).fileno()
        pod = Pod(name, host, number, namespace, [], None, {}, sockets)
        pod.listeners.extend(_bound(sockets, pod, socket.SOCK_STREAM, port) for port in (OPEN_PORT, OTHER_PORT))
        for version, family in _FAMILIES.items():
            pod.flows[version] = sockets.enter_context(pod.new_socket(family, socket.SOCK_DGRAM))
            if version == 6:
                pod.flows[version].setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            pod.flows[version].bind(("", _FLOW_PORT))
        with self._lock:
            self.pods[name] = pod._replace(receiver=_bound(sockets, pod, socket.SOCK_DGRAM, UDP_PORT))

    def forget(self, name):
        """Return a pod that goes on running, but no longer counts."""
        with self._lock:
            return self.pods.pop(name)

    def end(self, pod):
        """End a pod that :meth:`forget` has returned."""
        pod.sockets.close()
        self._script(pod.host, "end", pod.name)

    def _script(self, host, action, name, *addresses):
        return self._machines[host].system.exec("sh", "/var/lib/systemd_pod.sh", action, *name.split("/"), *addresses)

    def _send(self, word):
        for pod in self.pods.values():
            for version, flow in pod.flows.items():
                with suppress(OSError):
                    flow.sendto(b" ".join([word, pod.name.encode()]), (CLIENT[version], _SERVER_PORT))
        for address, client in self._clients.items():
            with suppress(OSError):
                client.sendto(b" ".join([word, address.encode()]), (address, UDP_PORT))

    def flows(self):
        """Return the source of each pod's flow by name and version, and the pod of the flow to each floating IP."""
        with self._lock:
            receivers = {"": self._receiver, **{pod.name: pod.receiver for pod in self.pods.values()}}
            for receiver in receivers.values():
                list(_datagrams(receiver))
            self._send(b"now")
            select.select([], [], [], 0.05)
            sources = {(name, version_of(source)): source for name, source in _datagrams(receivers.pop(""))}
            return sources, {address: name for name, receiver in receivers.items()
                             for address, _source in _datagrams(receiver)}

    def sources(self):
        """Return the source with which the server outside sees a new connection, by pod and version."""
        seen = {}
        for pod in self.pods.values():
            for version in VERSIONS:
                source = _try(pod, CLIENT[version], _SERVER_PORT, {self._server: pod.name})[1]
                if source:
                    seen[pod.name, version] = source
        return seen

    def reached(self, client, address, port=OPEN_PORT):
        """Return the pod that gets a new connection of a pod or a host; empty if none does."""
        listeners = {listener: pod.name for pod in self.pods.values() for listener in pod.listeners}
        return _try(client, address, port, listeners)[0]


def _try(client, address, port, listeners):
    """Return the name of the listener that accepts a new connection, and the source that it sees."""
    for listener in listeners:
        with suppress(BlockingIOError):
            while True:
                listener.accept()[0].close()
    with client.new_socket(_FAMILIES[version_of(address)], socket.SOCK_STREAM) as opened:
        opened.setblocking(False)
        opened.connect_ex((address, port))
        waiting = select.poll()
        for listener in listeners:
            waiting.register(listener, select.POLLIN)
        ready = dict(waiting.poll(1000 * _PATIENCE))
        for listener, name in listeners.items():
            if listener.fileno() in ready:
                connection, source = listener.accept()
                connection.close()
                return name, source[0].removeprefix("::ffff:")
    return "", ""


def _bound(stack, host, kind, port):
    server = stack.enter_context(host.new_socket(socket.AF_INET6, kind))
    server.bind(("::", port))
    server.setblocking(False)
    if kind == socket.SOCK_STREAM:
        server.listen()
    return server


def _datagrams(receiver):
    """Yield the text and the source of each datagram that :meth:`NamedPods.flows` has sent."""
    with suppress(BlockingIOError):
        while True:
            text, source = receiver.recvfrom(200)
            word, _space, name = text.decode().partition(" ")
            if word == "now":
                yield name, source[0].removeprefix("::ffff:")
