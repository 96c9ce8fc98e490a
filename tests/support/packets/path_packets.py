# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends many connections at once between namespaces, and tells who got each request and who answered.

One thread is all clients and servers, so a loaded machine cannot make a server late. A request has its number in the
datagram, or as the segment size of its SYN. So it is also recognised after NAT, and if its reply is dropped.
"""

from __future__ import annotations

import selectors
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from support.harness.node import enter_namespace

_KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
_FIRST_NUMBER, _MOST_CLIENTS, _QUIET_SECONDS = 500, 400, 0.4
_SO_RCVBUFFORCE, _SYN, _TOTAL_RETRANSMISSIONS = 33, 2, slice(100, 104)


class Probe(NamedTuple):
    client: str
    source: str
    protocol: str
    address: str
    port: int
    #: Selects a routing table of the client.
    mark: int = 0


@dataclass
class Fate:
    sent: int
    answered: int = 0
    #: The hosts whose rules let a request in, and the sources that they saw.
    receivers: set = field(default_factory=set)
    sources: set = field(default_factory=set)


def send(hosts, ports, tries):
    """Return the fate of each probe. ``ports``: where each host listens. ``tries``: the connections of each probe."""
    batches, fates = [{}], {}
    for probe, count in tries.items():
        if sum(batches[-1].values()) + count > _MOST_CLIENTS:
            batches.append({})
        batches[-1][probe] = count
    with ThreadPoolExecutor(1) as pool:
        for batch in batches:
            with ExitStack() as stack:
                fates |= pool.submit(_Exchange(stack, batch).run, hosts, ports).result()
    return fates


@contextmanager
def listening(hosts, ports):
    """Keep the servers open without clients, so that a review finds the hosts as the packets do."""
    with ExitStack() as stack:
        with ThreadPoolExecutor(1) as pool:
            pool.submit(_Exchange(stack, {}).run, hosts, ports).result()
        yield


class _Exchange:
    def __init__(self, stack, tries):
        self._stack, self._selector = stack, stack.enter_context(selectors.DefaultSelector())
        self._fates = {probe: Fate(count) for probe, count in tries.items()}
        self._numbered = dict(enumerate(self._fates.values(), _FIRST_NUMBER))

    def run(self, hosts, ports):
        for name, host in hosts.items():
            enter_namespace(host.name)
            self._listen(name, ports[name])
        for number, (probe, fate) in enumerate(self._fates.items(), _FIRST_NUMBER):
            enter_namespace(hosts[probe.client].name)
            for _try in range(fate.sent):
                self._connect(probe, number)
            self._serve(0)
        self._serve(_QUIET_SECONDS)
        return self._fates

    def _serve(self, seconds):
        while events := self._selector.select(seconds):
            for key, _mask in events:
                # A rule can reject any packet.
                with suppress(OSError):
                    key.data(key.fileobj)

    def _socket(self, handler, *kind):
        one = self._stack.enter_context(socket.socket(*kind))
        one.setblocking(False)
        one.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, 1 << 22)
        # Leave nothing behind that sends packets later.
        one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self._selector.register(one, selectors.EVENT_READ, handler)
        return one

    def _listen(self, name, ports):
        for family in (socket.AF_INET, socket.AF_INET6):
            self._socket(partial(self._see_segment, name), family, socket.SOCK_RAW, socket.IPPROTO_TCP)
        for port in ports:
            server = self._socket(self._greet, socket.AF_INET6, socket.SOCK_STREAM)
            server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            server.bind(("::", port))
            server.listen(_MOST_CLIENTS)
            server = self._socket(partial(self._echo, name), socket.AF_INET6, socket.SOCK_DGRAM)
            server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
            server.bind(("::", port))

    def _connect(self, probe, number):
        client = self._socket(partial(self._read_answer, number),
                              socket.AF_INET6 if ":" in probe.address else socket.AF_INET, _KINDS[probe.protocol])
        client.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, probe.mark)
        client.bind((probe.source, 0))
        if probe.protocol == "tcp":
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, number)
        client.connect_ex((probe.address, probe.port))
        if probe.protocol == "udp":
            with suppress(OSError):
                client.send(number.to_bytes(2, "big"))

    def _record(self, name, number, peer):
        fate = self._numbered[int.from_bytes(number, "big")]
        fate.receivers.add(name)
        fate.sources.add(peer[0].removeprefix("::ffff:"))

    def _see_segment(self, name, raw):
        data, peer = raw.recvfrom(100)
        segment = data[20:] if raw.family == socket.AF_INET else data
        if segment[13] & 0x3F == _SYN:
            self._record(name, segment[22:24], peer)

    def _greet(self, server):
        self._stack.enter_context(server.accept()[0]).send(b"!")

    def _echo(self, name, server):
        data, [(level, kind, destination)], _flags, peer = server.recvmsg(2, 100)
        self._record(name, data, peer)
        server.sendmsg([data], [(level, kind, destination[:16] + bytes(4))], 0, peer)

    def _read_answer(self, number, client):
        self._selector.unregister(client)
        # A second SYN can get another endpoint, which would hide that the first one was dropped.
        is_late = client.type == socket.SOCK_STREAM and any(
            client.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 104)[_TOTAL_RETRANSMISSIONS])
        self._numbered[number].answered += bool(client.recv(2)) and not is_late
