# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Resolves a name as the C library of a pod would: by its ``hosts``, its search domains and its DNS servers."""

from __future__ import annotations

import os
import socket
import struct
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from ipaddress import ip_address

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.pod_namespaces import program_of
from ..node_state.resolver_files import ResolverSettings, has_own_resolver, listed_addresses, read_resolver
from ..sender.attempts import Connection
from ..sender.packets import dns_question, open_socket
from ..sender.pods import find_sources, not_found
from .model import TRIES, NameQuery, Resolution
from .series import has_stopped_working, spread

_A, _AAAA, _TRUNCATED, _HEADER = 1, 28, 0x02, 12
_REPLIES = {0: "no address", 2: "SERVFAIL", 3: "NXDOMAIN", 5: "REFUSED"}
_INVALID = "invalid name"
#: After these replies, the next server is not asked.
_FINAL = (0, 3)
#: Seconds for one reply, and for all queries.
_REPLY_SECONDS, _SECONDS = 2.5, 30
#: The errors that are about the name, and not about the server.
NOT_FOUND = (*(_REPLIES[code] for code in _FINAL), _INVALID)
_KUBELET_NDOTS = 5


def resolve(query: NameQuery, uids: Mapping[str, str], duration: float) -> Resolution:
    """Return the addresses of a name, or why it has none. The lookups are spread over ``duration`` seconds.

    Raises ``NetfilterError`` if the source is not found.
    """
    with ExitStack() as cleanup:
        source = next(iter(find_sources([query.source], cleanup, uids if query.source else {})), None)
        if source is None:
            raise NetfilterError(not_found(query.source))
        pid = program_of(uids[""]) if uids.get("") else source.pid
        is_assumed = source.namespace is not None and not has_own_resolver(pid)
        if not is_assumed and (listed := listed_addresses(pid, query.name)):
            return Resolution(listed)
        if is_assumed and not query.cluster_servers:
            raise NetfilterError("the pod's resolv.conf cannot be read, and the cluster has no DNS Service")
        settings = read_resolver("" if is_assumed else pid)
        if is_assumed:
            settings = ResolverSettings(query.cluster_servers, [*query.cluster_domains, *settings.search],
                                        _KUBELET_NDOTS)
        return source.run(partial(_resolve, query.name, settings, duration))._replace(
            servers=settings.servers, search=settings.search, is_assumed=is_assumed)


def _resolve(name: str, settings: ResolverSettings, duration: float) -> Resolution:
    plain, deadline = name.rstrip("."), time.monotonic() + _SECONDS
    candidates = [f"{plain}.{domain}" for domain in settings.search if name == plain]
    candidates.insert(0 if plain.count(".") >= settings.ndots else len(candidates), plain)
    # The threads inherit the namespace.
    with ThreadPoolExecutor(TRIES) as threads:
        results = list(threads.map(lambda _number: _search(candidates, settings.servers, deadline),
                                   spread(range(TRIES), duration)))
    result = next((result for result in results if result.addresses), results[0])._replace(
        failures=[(failed.full_name, failed.error) for failed in results if not failed.addresses],
        has_stopped=has_stopped_working([bool(lookup.addresses) for lookup in results]))
    return _with_hidden(result, plain, partial(_look_up, list(settings.servers) * 2, deadline))


def _search(candidates: Sequence[str], servers: Sequence[str], deadline: float) -> Resolution:
    """Look a name up once. Without an address, the failure of a server says more than that a name does not exist."""
    results, order = [], list(servers)
    for candidate in candidates:
        results.append(_look_up(order, deadline, candidate))
        if results[-1].addresses or not results[-1].error:
            return results[-1]
    return next((result for result in results if result.error not in NOT_FOUND), results[-1])


def _with_hidden(result: Resolution, plain: str, look_up: Callable[[str], Resolution]) -> Resolution:
    """Add the addresses that the name has without its search domain."""
    if not result.addresses or result.full_name == plain or "." not in plain:
        return result
    hidden = look_up(plain).addresses
    if not hidden or set(hidden) & set(result.addresses):
        return result
    invented = look_up(f"nodenet-{os.urandom(6).hex()}{result.full_name.removeprefix(plain)}")
    return result._replace(hidden=hidden, is_wildcard=bool(invented.addresses))


def _look_up(servers: list[str], deadline: float, name: str) -> Resolution:
    """Ask one server after the other. One that replies is asked first for the next name."""
    if len(name) > 253 or not name.isascii() or not all(0 < len(label) < 64 for label in name.split(".")):
        return Resolution((), name, error=_INVALID)
    error = ""
    for server in list(servers):
        if time.monotonic() > deadline:
            break
        with suppress(OSError, IndexError, ValueError, struct.error):
            reply = _ask(server, name, _A)
            code, addresses = reply[3] & 0xF, list(_addresses_in(reply))
            error = _REPLIES.get(code, f"error {code}")
            if code == 0:
                with suppress(OSError):
                    addresses += _addresses_in(_ask(server, name, _AAAA))
            if code in _FINAL:
                servers.sort(key=server.__ne__)
                return Resolution(addresses, name, error="" if addresses else error)
    return Resolution((), name, error=error)


def _ask(server: str, name: str, kind: int) -> bytes:
    query = os.urandom(2) + struct.pack("!5H", 0x0100, 1, 0, 0, 0) + dns_question(name, kind)
    reply = _exchange(server, socket.SOCK_DGRAM, query)
    if reply[:2] != query[:2]:
        raise ConnectionError("the reply is for another query")
    if reply[2] & _TRUNCATED and not any(reply[6:8]):
        return _exchange(server, socket.SOCK_STREAM, struct.pack("!H", len(query)) + query)[2:]
    return reply


def _exchange(server: str, kind: int, data: bytes) -> bytes:
    with open_socket(Connection("", server, 53), kind) as client:
        client.settimeout(_REPLY_SECONDS)
        client.connect((server, 53))
        client.sendall(data)
        return client.recv(1 << 16)


def _addresses_in(reply: bytes) -> Iterator[str]:
    """Yield the addresses among the answers, as far as the reply is complete."""
    with suppress(IndexError, ValueError, struct.error):
        position = _after_name(reply, _HEADER) + 4
        for _answer in range(int.from_bytes(reply[6:8], "big")):
            start = _after_name(reply, position) + 10
            kind, length = struct.unpack_from("!H6xH", reply, start - 10)
            position = start + length
            if kind in (_A, _AAAA) and position <= len(reply):
                yield str(ip_address(reply[start:position]))


def _after_name(reply: Sequence[int], position: int) -> int:
    while 0 < reply[position] < 64:
        position += reply[position] + 1
    # The name ends with a pointer, or with an empty label.
    return position + (2 if reply[position] else 1)
