# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The sockets that wait for connections: those of the node, and those in the namespaces of its pods."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.listeners import listener_programs, node_listeners, pod_sockets
from ...netfilter.sockets import Listener, PodSockets
from ..part import Part


def _of_node(_node: object) -> list[Listener] | None:
    return node_listeners()


def listener_key(listener: Listener) -> str:
    """Return the key of a listener in ``LISTENER_PROGRAMS``."""
    return f"{listener.address} {listener.port}/{listener.protocol}"


def _programs(_node: object) -> dict[str, str] | None:
    try:
        return {listener_key(listener): name for listener, name in listener_programs().items()}
    except OSError:
        return None


def _of_pods(_node: object) -> list[PodSockets] | None:
    try:
        return pod_sockets()
    except (OSError, NetfilterError):
        return None


def _listeners(rows: Sequence[Sequence[Any]]) -> list[Listener]:
    return [Listener(*row) for row in rows]


def _by_address(rows: Sequence[Sequence[Any]]) -> Mapping[str, PodSockets]:
    """Return the namespaces by address. If several have one, such as that of an old pod, its listeners are unknown."""
    by_address: dict[str, PodSockets] = {}
    for pod in (PodSockets(*row) for row in rows):
        typed = pod._replace(listeners=None if pod.listeners is None else _listeners(pod.listeners))
        for address in pod.addresses:
            by_address[address] = PodSockets([address], None) if address in by_address else typed
    return by_address


NODE_LISTENERS = Part("listeners", "listeners", read=_of_node, from_json=_listeners, unknown=[])
LISTENER_PROGRAMS: Part[Mapping[str, str]] = Part("programs of listeners", "programs of listeners", read=_programs,
                                                  from_json=dict, unknown={})
POD_SOCKETS = Part("sockets of pods", "sockets of pods", read=_of_pods, from_json=_by_address, unknown=[])
