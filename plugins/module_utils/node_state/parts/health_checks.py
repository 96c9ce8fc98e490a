# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the node answers on the health check node ports of Services. Only the node's own sockets are asked."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from ..local_http import http_get
from ..part import Part
from ..state import NodeState
from .listeners import NODE_LISTENERS

#: Seconds for one port, and for all of them.
_TIMEOUT, _TOTAL_SECONDS = 2, 6
_THREADS, _MAX_BYTES = 16, 4096
_LOOPBACK = {"0.0.0.0": "127.0.0.1", "::": "::1"}


class HealthAnswer(NamedTuple):
    """The result for one port."""

    port: int
    is_listening: bool
    #: That of HTTP; 0 without an answer.
    status: int = 0
    #: ``namespace/name``. Empty if the answer does not have kube-proxy's form.
    service: str = ""
    endpoints: int = 0


def _by_port(rows: Sequence[Sequence[Any]]) -> Mapping[int, HealthAnswer]:
    return {row[0]: HealthAnswer(*row) for row in rows}


#: Only the cluster tells the ports, so :func:`ask_health_checks` adds this part.
HEALTH_ANSWERS = Part("health checks", "answers to health checks", read=None, from_json=_by_port, unknown=[])


def ask_health_checks(node: NodeState, ports: Iterable[int]) -> None:
    """Add the answers to the state of a live node, unless it has them. A port for which no time is left has none."""
    if not node.is_live or node.has(HEALTH_ANSWERS) or not node.has(NODE_LISTENERS):
        return

    addresses = dict.fromkeys(sorted(ports), "")
    # IPv4 comes last, and replaces IPv6.
    for listener in sorted(node.read(NODE_LISTENERS), key=lambda listener: ":" not in listener.address):
        if listener.protocol == "tcp" and listener.port in addresses:
            addresses[listener.port] = "127.0.0.1" if listener.is_dual_stack else _LOOPBACK.get(
                listener.address, listener.address)
    with ThreadPoolExecutor(_THREADS) as threads:
        answers = threads.map(partial(_ask, time.monotonic() + _TOTAL_SECONDS), addresses.values(), addresses)
        node.facts[HEALTH_ANSWERS.key] = list(filter(None, answers))


def _ask(last_start: float, address: str, port: int) -> HealthAnswer | None:
    if not address:
        return HealthAnswer(port, False)
    if time.monotonic() > last_start:
        return None
    status, body, _error = http_get(address, port, "/healthz", _TIMEOUT, _MAX_BYTES)
    answer = HealthAnswer(port, True, status)
    with suppress(ValueError, LookupError, TypeError, OverflowError, RecursionError):
        content = json.loads(body)
        service = content["service"]
        answer = answer._replace(service=f"{service['namespace']}/{service['name']}",
                                 endpoints=int(content["localEndpoints"]))
    return answer
