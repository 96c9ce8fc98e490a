# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A process that watches the interfaces of a node and of some pods, between two tasks of a playbook.

It writes no file and no rule. It hands its report to a later task over an abstract Unix socket, and ends then or at
its deadline.
"""

from __future__ import annotations

import ctypes
import json
import os
import select
import socket
import struct
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, suppress
from functools import partial

from ..diagnosis.networks.all_cnis import hidden_dataplanes
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.process import run_detached
from ..netfilter.kernel.rtnetlink import read_neighbours
from ..node_state.from_kernel import KernelState
from ..node_state.parts.network import NETWORK
from ..sender.pods import find_pods
from ..sender.source import Source
from .counters import counting
from .exits import Exits
from .headers import HeaderReader
from .model import REQUEST, Sighting, Solicitation, WatchOrder, WatchReport
from .socket_filter import MOST_BYTES, MOST_NEIGHBOURS, MOST_REPLIES, Selection, attach_filter

_ALL_PROTOCOLS, _TIMESTAMP, _FORCE_BUFFER, _SOL_PACKET, _STATISTICS = 3, 35, 33, 263, 6
_MOST_SIGHTINGS = 10_000
#: Those of VXLAN, for a node that lacks its device.
_USUAL_PORTS = (4789, 8472)
#: Seconds: the limit for a report, and how long an ARP reply may take. Proxy ARP waits up to 0.8.
_TRANSFER, _ARP_SECONDS = 30, 0.85


class _Watcher:
    """The packet sockets, and what they have seen."""

    def __init__(self, order: WatchOrder, uids: Mapping[str, str], cleanup: ExitStack) -> None:
        node = KernelState(read_only=True)
        self._exits = Exits(node.read(NETWORK))
        self._hidden = [f"the {cni.hidden_in} of {cni.title}" for cni in hidden_dataplanes(node)]
        ports = {*_USUAL_PORTS, *self._exits.tunnel_ports}
        hops = dict.fromkeys(hop for address in order.addresses for hop in (address, self._exits.next_hop(address)))
        neighbours = [hop for hop in hops if hop not in self._exits.addresses][:MOST_NEIGHBOURS]
        self._reader, self._selection = HeaderReader(order, ports), Selection(order, ports, neighbours, ())
        #: The address of each socket's pod.
        self.sockets: dict[socket.socket, str] = {}
        self.pods = list(find_pods(sorted(set(order.addresses) - {order.client}), cleanup, uids))
        self._exits_of_pods = {pod.address: Exits(pod.run(lambda: KernelState().read(NETWORK))) for pod in self.pods}
        self._moments: list[float] = []
        #: By tag: when its last request was seen, and when the filters have learnt the ports of its UDP replies.
        self._requested: dict[int, float] = {}
        self._learnt: dict[int, float] = {}
        for source in (Source(""), *self.pods):
            self.sockets[cleanup.enter_context(source.run(self._open))] = source.address
        self._sightings: dict[Sighting, float] = {}
        self._asked: dict[Solicitation, float] = {}
        self._answered: set[tuple[str, str]] = set()
        self._received = 0

    def _open(self) -> socket.socket:
        # With the protocol 0, it receives nothing until it has its filter.
        watching = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK, 0)
        attach_filter([watching], self._selection)
        watching.setsockopt(socket.SOL_SOCKET, _TIMESTAMP, 1)
        with suppress(PermissionError):
            watching.setsockopt(socket.SOL_SOCKET, _FORCE_BUFFER, 4 << 20)
        # Python can bind only to one link.
        address = struct.pack("HH16x", socket.AF_PACKET, socket.htons(_ALL_PROTOCOLS))
        if ctypes.CDLL(None, use_errno=True).bind(watching.fileno(), address, len(address)):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        return watching

    def receive(self) -> None:
        """Read the packets that wait, in the order in which the kernel has seen them."""
        packets = [packet for watching in self.sockets for packet in self._waiting(watching)]
        self._received += len(packets)
        if self._received > _MOST_SIGHTINGS:
            raise NetfilterError(f"more than {_MOST_SIGHTINGS} packets were seen")
        for seen_at, pod, link, ether_type, direction, data in sorted(packets, key=lambda packet: packet[0]):
            content = self._reader.read(ether_type, data)
            if isinstance(content, Sighting):
                self._moments.append(seen_at / 1e9)
                if content.kind == REQUEST:
                    self._requested[content.tag] = seen_at / 1e9
                self._sightings.setdefault(content._replace(
                    pod=pod, link=link, is_outgoing=direction == socket.PACKET_OUTGOING,
                    is_misaddressed=direction == socket.PACKET_OTHERHOST), seen_at)
            elif content and content.is_answer:
                self._answered.add((content.address, content.asking))
            elif content and content.address != content.asking:
                self._asked.setdefault(Solicitation(content.address, content.asking, pod, link), seen_at)
        self._learn_replies()

    def _learn_replies(self) -> None:
        replies = list(self._reader.replies)[-MOST_REPLIES:]
        if new := set(replies).difference(self._selection.replies):
            self._selection = self._selection._replace(replies=replies)
            attach_filter(self.sockets, self._selection)
            self._learnt.update(dict.fromkeys(map(self._reader.replies.__getitem__, new), time.time()))

    @property
    def _late_tags(self) -> list[int]:
        return [tag for tag, learnt_at in self._learnt.items() if self._requested.get(tag, 0) < learnt_at]

    def _waiting(self, watching: socket.socket) -> Iterator[tuple[float, str, str, int, int, bytes]]:
        with suppress(BlockingIOError):
            for _count in range(_MOST_SIGHTINGS + 1):
                data, [(_level, _kind, stamp)], _flags, (link, ether_type, direction, *_more) = watching.recvmsg(
                    MOST_BYTES, 64)
                seconds, nanoseconds = struct.unpack("ll", stamp)
                yield seconds * 10**9 + nanoseconds, self.sockets[watching], link, ether_type, direction, data

    def report(self) -> WatchReport:
        """Return all that was seen. Raises ``NetfilterError`` if it is incomplete, and would suggest a wrong place."""
        for watching in self.sockets:
            _count, dropped = struct.unpack("II", watching.getsockopt(_SOL_PACKET, _STATISTICS, 8))
            if dropped:
                raise NetfilterError(f"the watcher has missed {dropped} packets")
        sightings = [self._exits_of_pods.get(sighting.pod, self._exits).described(sighting)._replace(time=seen_at / 1e9)
                     for sighting, seen_at in sorted(self._sightings.items(), key=lambda item: item[1])]
        unanswered: dict[tuple[str, str], Solicitation] = {}
        for asked, asked_at in self._asked.items():
            if (asked.address, asked.sender) not in self._answered and time.time() - asked_at / 1e9 > _ARP_SECONDS:
                unanswered.setdefault((asked.address, asked.sender), asked)
        # The kernel can have given up on an address without asking again.
        wanted = {*self._selection.neighbours, *map(self._exits.next_hop, {seen.destination for seen in sightings})}
        failed = [Solicitation(entry.address, "", "", entry.interface) for entry in read_neighbours()
                  if entry.state in ("failed", "incomplete") and entry.address in wanted]
        failed += [asked for pod in self.pods for asked in pod.run(partial(_silent_gateways, pod.address))]
        return WatchReport(sightings, [*unanswered.values(), *failed], list(filter(None, self.sockets.values())),
                           self._exits.addresses, self._hidden, self._received, time.process_time(), self._late_tags,
                           self._moments)


def _silent_gateways(pod: str) -> list[Solicitation]:
    """Return the gateways in this namespace that do not answer. An earlier connection can have asked for them."""
    silent = [entry for entry in read_neighbours() if entry.state in ("failed", "incomplete")]
    if not silent:
        return []
    gateways = {route.gateway for routes in KernelState(read_only=True).read(NETWORK).routes.values()
                for route in routes}
    return [Solicitation(entry.address, pod, pod, entry.interface) for entry in silent if entry.address in gateways]


def start_watcher(order: WatchOrder, uids: Mapping[str, str]) -> None:
    """Return when the watcher sees packets. Raises ``NetfilterError``."""
    try:
        with ExitStack() as cleanup:
            watcher = _Watcher(order, uids, cleanup)
            listener = cleanup.enter_context(socket.socket(socket.AF_UNIX))
            listener.bind(_address(order.name))
            listener.listen()
            namespaces = [pod.namespace for pod in watcher.pods if pod.namespace is not None]
            run_detached(partial(_serve, watcher, listener, order.counts), order.seconds,
                         [kept.fileno() for kept in (listener, *watcher.sockets)] + namespaces)
    except OSError as error:
        raise NetfilterError(f"packets cannot be watched: {error}") from None


def fetch_report(name: str) -> WatchReport:
    """End a watcher, and return its report. Raises ``NetfilterError``."""
    try:
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(_TRANSFER)
            client.connect(_address(name))
            if not _is_same_user(client):
                raise NetfilterError("another user's program has the socket of the watcher")
            report = json.loads(b"".join(iter(partial(client.recv, 1 << 16), b"")))
    except (OSError, ValueError) as error:
        raise NetfilterError(f"the watcher has ended before its report was fetched: {error}") from None
    if isinstance(report, str):
        raise NetfilterError(report)
    return WatchReport.from_json(report)


def _serve(watcher: _Watcher, listener: socket.socket, counts: bool) -> None:
    result: WatchReport | str
    client = None
    try:
        with counting([Source(""), *watcher.pods] if counts else ()) as intervals:
            while client is None:
                ready = select.select([listener, *watcher.sockets], [], [])[0]
                watcher.receive()
                client = _accept(listener) if listener in ready else None
        result = watcher.report()._replace(intervals=intervals)
    except (OSError, NetfilterError) as error:
        result = str(error)
    while client is None:
        client = _accept(listener)
    listener.close()
    client.sendall(json.dumps(result).encode())
    client.close()


def _accept(listener: socket.socket) -> socket.socket | None:
    client = listener.accept()[0]
    if _is_same_user(client):
        return client
    client.close()
    return None


def _is_same_user(connected: socket.socket) -> bool:
    _pid, user, _group = struct.unpack("3i", connected.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    return bool(user == os.geteuid())


def _address(name: str) -> str:
    return f"\0nodenet-watcher-{name}"
