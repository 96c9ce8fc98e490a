# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the Felix that runs on this node whether it is ready. Only loopback addresses are used."""

from __future__ import annotations

import re
import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...node_state.local_http import http_get
from ...node_state.part import Part
from ...node_state.state import NodeState
from .sources import Configuration, configuration_of

READY, NOT_READY, SILENT, CLOSED = "ready", "not ready", "silent", "closed"
_OUTCOMES = {200: READY, 204: READY, 503: NOT_READY}
#: Where Felix answers, by the parameter healthHost.
_LOOPBACK = {"localhost": ("127.0.0.1", "::1"), "": ("127.0.0.1",), "0.0.0.0": ("127.0.0.1",),
             "127.0.0.1": ("127.0.0.1",), "::": ("::1",), "::1": ("::1",)}
_TIMEOUT_SECONDS = 2
_MAX_BYTES = 1 << 14
#: The rows of Felix's table that name a component with a problem.
_failing = re.compile(r"^\| (\w{1,40}) .*(?:timed out|non-ready|non-live)", re.MULTILINE).findall


class Health(NamedTuple):
    """The answer of Felix."""

    #: Such as ``READY``; empty if Felix was not asked, or if another program has answered.
    outcome: str = ""
    port: int = 0
    components: Sequence[str] = ()


def read_health(node: NodeState, objects: Sequence[Any], node_name: str) -> Health:
    """Return the health of a node's Felix. Unlike ``node.read``, this knows the port of a FelixConfiguration."""
    if node.is_live and FELIX_HEALTH.key not in node.facts:
        node.facts[FELIX_HEALTH.key] = _ask(node, configuration_of(node, objects, node_name))
    return node.read(FELIX_HEALTH)


def _ask_as_started(node: NodeState) -> Health:
    with suppress(ValueError):
        return _ask(node, configuration_of(node, (), ""))
    return Health()


def _ask(node: NodeState, configuration: Configuration) -> Health:
    if not node.programs(FELIX_PROGRAMS) or not configuration.read("healthenabled").value:
        return Health()
    port, addresses = configuration.read("healthport").value, _LOOPBACK.get(configuration.read("healthhost").value, ())
    for address in addresses if port else ():
        status, body, error = http_get(address, port, "/readiness", _TIMEOUT_SECONDS, _MAX_BYTES)
        if isinstance(error, socket.timeout):
            return Health(SILENT, port)
        if error is None:
            return Health(_OUTCOMES.get(status, ""), port, _failing(body.decode("utf-8", "replace"))[:5])
    return Health(CLOSED if addresses and port else "", port)


FELIX_HEALTH = Part("felix health", "health of Felix", read=_ask_as_started, from_json=lambda fields: Health(*fields),
                    unknown=[])
