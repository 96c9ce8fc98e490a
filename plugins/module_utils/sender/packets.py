# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Opens one connection in the network namespace of the calling thread."""

from __future__ import annotations

import errno
import ipaddress
import os
import socket
import struct
import time
from collections.abc import Callable
from contextlib import suppress

from .attempts import DNS, TCP, UDP, Attempt, AttemptOutcome, Connection
from .tags import set_tag, trailer

#: Level and name of the options IP_RECVERR and IPV6_RECVERR.
_RECEIVE_ERRORS = {socket.AF_INET: (socket.IPPROTO_IP, 11), socket.AF_INET6: (socket.IPPROTO_IPV6, 25)}
#: Where the sender's address is in a ``sock_extended_err`` with the socket address that follows it.
_SENDER = {socket.AF_INET: slice(20, 24), socket.AF_INET6: slice(24, 40)}
_FROM_ICMP = (2, 3)
_IP_HEADER = {socket.AF_INET: 20, socket.AF_INET6: 40}
_TCP_HEADER, _TIMESTAMPS = 20, 12
_PTR, _INTERNET, _SERVFAIL = 12, 1, 2
_OPT, _LOCAL_OPTION = 41, 65001
#: Seconds in which the watchers learn the ports of a tagged datagram.
_LEARNING = 0.3
#: Gets a connection that was tried, while its socket is still open.
AttemptObserver = Callable[[socket.socket, Attempt], None]


def open_socket(connection: Connection, kind: int, protocol: int = 0) -> socket.socket:
    """Return a socket that has the source address, if there is one. Raises ``OSError``."""
    client = socket.socket(socket.AF_INET6 if ":" in connection.address else socket.AF_INET, kind, protocol)
    try:
        if connection.source:
            client.bind((connection.source, 0))
    except OSError:
        client.close()
        raise
    return client


def attempt(connection: Connection, seconds: float, in_pod: bool, tag: int = 0, binds: bool = True,
            datagrams: int = 1, observe: AttemptObserver | None = None) -> Attempt:
    """Make a TCP handshake without data, or send one datagram. Raises ``OSError`` if there is no socket for it.

    Without ``binds``, the kernel chooses the source address, as it does for most applications.
    ``datagrams``: how often one is sent within the ``seconds``, if there is no reply.
    """
    kind = socket.SOCK_STREAM if connection.protocol == TCP else socket.SOCK_DGRAM
    with open_socket(connection if binds else connection._replace(source=""), kind) as client:
        client.setsockopt(*_RECEIVE_ERRORS[client.family], 1)
        client.settimeout(seconds)
        if tag and connection.protocol == TCP:
            set_tag(client, tag)
        ended = _connect(client, connection, seconds, in_pod, tag, datagrams)
        if observe:
            observe(client, ended)
        return ended


def _connect(client: socket.socket, connection: Connection, seconds: float, in_pod: bool, tag: int,
             datagrams: int) -> Attempt:
    try:
        client.connect((connection.address, connection.port))
        if connection.protocol != TCP:
            client.settimeout(seconds / datagrams)
            for _repetition in range(datagrams - 1):
                with suppress(socket.timeout):
                    return _exchange(client, connection, tag)
            return _exchange(client, connection, tag)
    except OSError as error:
        return _failure(client, connection, error, seconds)
    if in_pod and connection.address != connection.source and _ends_here(client):
        return Attempt(connection, AttemptOutcome.INTERCEPTED, "accepted by a proxy in the source pod")
    return Attempt(connection, AttemptOutcome.ANSWERED, "connected", _largest_packet(client))


def _failure(client: socket.socket, connection: Connection, error: OSError, seconds: float) -> Attempt:
    if not error.strerror:
        outcome = AttemptOutcome.IGNORED if connection.protocol == UDP else AttemptOutcome.NO_REPLY
        return Attempt(connection, outcome, f"no reply in {seconds:g} s")
    sender = _icmp_sender(client)
    is_reset = error.errno == errno.ECONNREFUSED and connection.protocol == TCP and not sender
    return Attempt(connection, AttemptOutcome.REFUSED if is_reset else AttemptOutcome.REJECTED,
                   error.strerror.lower() + (f" (ICMP from {sender})" if sender else ""))


def dns_question(name: str, kind: int) -> bytes:
    """Return the part of a DNS query that follows its header."""
    labels = b"".join(bytes([len(label)]) + label for label in name.encode().split(b"."))
    return labels + struct.pack("!BHH", 0, kind, _INTERNET)


def datagram(connection: Connection, tag: int = 0) -> bytes:
    """Return what is sent to a UDP port."""
    end = trailer(tag) if tag else b""
    return _dns_query(connection.address, end) if connection.protocol == DNS else b"\n" + end


def _exchange(client: socket.socket, connection: Connection, tag: int) -> Attempt:
    query = datagram(connection, tag)
    client.send(query)
    if tag:
        # A reply has no tag. The watchers recognise that to a second datagram by its addresses and ports.
        time.sleep(_LEARNING)
        client.send(query)
    reply = client.recv(512)
    if connection.protocol == DNS and reply[:2] == query[:2] and len(reply) > 3 and reply[3] & 0xF == _SERVFAIL:
        return Attempt(connection, AttemptOutcome.SERVER_FAILURE, "got the reply SERVFAIL")
    return Attempt(connection, AttemptOutcome.ANSWERED, "got a reply")


def _dns_query(server: str, end: bytes) -> bytes:
    """Return a query for the name of the server's own address. A cluster's DNS knows it, whatever its domain is."""
    question = dns_question(ipaddress.ip_address(server).reverse_pointer, _PTR)
    query = os.urandom(2) + struct.pack("!5H", 0, 1, 0, 0, bool(end)) + question
    if not end:
        return query
    # Servers ignore an option of EDNS that they do not know.
    return query + struct.pack("!BHHIHHH", 0, _OPT, 512, 0, len(end) + 4, _LOCAL_OPTION, len(end)) + end


def _icmp_sender(client: socket.socket) -> str:
    """Return who has sent an ICMP error about the connection; empty if nobody has."""
    client.setblocking(False)
    with suppress(OSError):
        for _level, _kind, error in client.recvmsg(1, 512, socket.MSG_ERRQUEUE)[1]:
            if error[4] in _FROM_ICMP:
                return socket.inet_ntop(client.family, error[_SENDER[client.family]])
    return ""


def _ends_here(client: socket.socket) -> bool:
    """Return whether the other end of a TCP connection is a socket of the same namespace."""
    address, port = client.getsockname()[:2]
    words = (word for word, in struct.iter_unpack("=I", socket.inet_pton(client.family, address)))
    own_end = "".join(f"{word:08X}" for word in words) + f":{port:04X}"
    for name in ("tcp", "tcp6"):
        with suppress(OSError), open(f"/proc/thread-self/net/{name}", encoding="ascii") as table:
            if any(line.split()[2].endswith(own_end) for line in table if own_end in line):
                return True
    return False


def _largest_packet(client: socket.socket) -> int:
    has_timestamps = client.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 8)[5] & 1
    return (client.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG) + _IP_HEADER[client.family] + _TCP_HEADER
            + (_TIMESTAMPS if has_timestamps else 0))
