# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the kernel's drop counters in some network namespaces, many times a second."""

from __future__ import annotations

import socket
import struct
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from io import FileIO
from threading import Event
from typing import BinaryIO

from ..netfilter.kernel.netlink import NETLINK_NETFILTER, NETLINK_ROUTE, Netlink, attributes, printable_name
from ..sender.source import Source
from .counter_names import LINK_COLUMNS, MEANINGS, OF_CONNTRACK, QUEUE_DROPS, QUEUE_LENGTH, QUEUE_SENT, TC_DROPS
from .model import DropCounter, Interval

#: The least seconds between two readings, and how many times as long as its CPU time the pause after a reading is.
_PAUSE, _REST = 0.02, 9
# Constants of linux/rtnetlink.h, pkt_sched.h and netfilter/nfnetlink_conntrack.h.
_GET_QDISC, _KIND, _STATISTICS, _GET_CONNTRACK_STATISTICS = 38, 1, 3, 0x104
_QDISC, _QUEUE = struct.Struct("=4xi12x"), struct.Struct("=8xII12xI")
#: The fields of ``DropCounter`` after the pod, and the value.
_Values = Iterator[tuple[tuple[str, ...], int]]


@contextmanager
def counting(sources: Sequence[Source]) -> Iterator[list[Interval]]:
    """Yield a list that has the readings after the block. A thread makes them, because the kernel can be slow."""
    intervals, ended = list[Interval](), Event()
    with ThreadPoolExecutor(1) as thread:
        reading = thread.submit(lambda: list(_intervals(sources, ended)) if sources else [])
        try:
            yield intervals
        finally:
            ended.set()
    intervals += reading.result()


def _intervals(sources: Sequence[Source], ended: Event) -> Iterator[Interval]:
    earlier, read_at, pause = Counter[DropCounter](), 0.0, 0.0
    with ExitStack() as cleanup:
        readers = [(source.address, read) for source in sources for read in source.run(partial(_open, cleanup))]
        while not ended.wait(pause):
            start, used, values = time.time(), time.thread_time(), Counter[DropCounter]()
            for pod, read in readers:
                with suppress(OSError):
                    for fields, value in read():
                        values[DropCounter(pod, *fields)] += value
            if read_at:
                yield Interval(read_at, time.time(), [(counter, rise) for counter, rise in (values - earlier).items()
                                                      if counter in earlier])
            earlier, read_at, pause = values, start, max(_PAUSE, _REST * (time.thread_time() - used))


def _open(cleanup: ExitStack) -> list[Callable[[], _Values]]:
    """Return functions that read the counters of this thread's namespace from any thread. A kernel can lack some."""
    readers: list[Callable[[], _Values]] = []
    for name, parse in (("snmp", _in_columns), ("netstat", _in_columns), ("snmp6", _in_rows), ("xfrm_stat", _in_rows),
                        ("dev", _of_links)):
        with suppress(OSError):
            readers.append(partial(parse, cleanup.enter_context(FileIO(f"/proc/thread-self/net/{name}"))))
    with suppress(OSError):
        readers.append(partial(_of_queues, cleanup.enter_context(Netlink(NETLINK_ROUTE)), dict(socket.if_nameindex())))
        conntrack = partial(_of_conntrack, cleanup.enter_context(Netlink(NETLINK_NETFILTER)))
        # Each request that fails would let the kernel look for the module again.
        if list(conntrack()):
            readers.append(conntrack)
    return readers


def _rows(file: BinaryIO) -> list[list[str]]:
    file.seek(0)
    return [line.split() for line in file.read().decode(errors="replace").replace(":", " ").splitlines()]


def _in_columns(file: BinaryIO) -> _Values:
    rows = _rows(file)
    for names, values in zip(rows[::2], rows[1::2]):
        yield from (((names[0] + name,), int(value)) for name, value in zip(names, values)
                    if names[0] + name in MEANINGS)


def _in_rows(file: BinaryIO) -> _Values:
    return (((name,), int(value)) for name, value in _rows(file) if name in MEANINGS)


def _of_links(file: BinaryIO) -> _Values:
    return (((name, row[0]), int(row[column])) for row in _rows(file)[2:] for column, name in LINK_COLUMNS.items())


def _of_queues(kernel: Netlink, links: dict[int, str]) -> _Values:
    for message in kernel.dump_once(_GET_QDISC, bytes(_QDISC.size))[0]:
        fields, link = dict(attributes(message, _QDISC.size)), links.get(_QDISC.unpack_from(message)[0])
        kind = printable_name(fields.get(_KIND, b""))
        # mq only sums up the queues below it.
        if link and _STATISTICS in fields and kind not in ("noqueue", "mq"):
            names = QUEUE_SENT, TC_DROPS if kind in ("ingress", "clsact") else QUEUE_DROPS, QUEUE_LENGTH
            yield from zip(((name, link, kind) for name in names), _QUEUE.unpack_from(fields[_STATISTICS]))


def _of_conntrack(kernel: Netlink) -> _Values:
    for of_cpu in kernel.dump_once(_GET_CONNTRACK_STATISTICS, bytes(4))[0]:
        yield from (((OF_CONNTRACK[kind],), int.from_bytes(value, "big")) for kind, value in attributes(of_cpu, 4)
                    if kind in OF_CONNTRACK)
