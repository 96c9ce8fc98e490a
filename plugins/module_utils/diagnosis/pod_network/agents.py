# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells whether the agent of the CNI runs, and with whom the routing daemons are connected."""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress

from ...netfilter.kernel.programs import running_programs
from ...node_state.part import Part
from ...node_state.state import NodeState
from ..networks.all_cnis import AGENTS, KUBELET, ROUTING_DAEMONS
from .network import PodNetwork

_ESTABLISHED = "01"


def agent_fault(network: PodNetwork) -> str:
    """Return a sentence if the agent of the CNI is known not to run; otherwise an empty text."""
    cni, state = network.cni, network.view.state
    if not cni.agents or state.read(AGENTS).intersection(cni.agents):
        return ""
    key, _equals, value = cni.agent_label.partition("=")
    for pod in network.view.workloads.pods:
        # Without the processes, a pod that runs may be unready because of the fault.
        if pod.labels.get(key) == value and not pod.is_ready and (state.has(AGENTS) or pod.phase == "Pending"):
            return f"{cni.agents[0]} does not run: its pod {pod.title} is not ready ({pod.unready_reason})"
    # Without a kubelet, one program may contain all others, as k3s does.
    return f"{cni.agents[0]} does not run" if KUBELET in state.read(AGENTS) else ""


def _connections(_node: NodeState) -> list[str] | None:
    """Return the addresses with which a routing daemon has a TCP connection; None if they cannot be read."""
    try:
        files = {os.readlink(entry.path) for program in running_programs(ROUTING_DAEMONS)
                 for entry in os.scandir(f"/proc/{program.pid}/fd")}
        return sorted({address for address, inode in _established() if f"socket:[{inode}]" in files}) if files else []
    except OSError:
        return None


def _established() -> Iterator[tuple[str, str]]:
    """Yield remote address and inode of each TCP connection."""
    for name, family in (("tcp", socket.AF_INET), ("tcp6", socket.AF_INET6)):
        with suppress(FileNotFoundError), open(f"/proc/thread-self/net/{name}", encoding="ascii") as file:
            for _number, _local, remote, state, *more in map(str.split, file):
                if state == _ESTABLISHED:
                    words = struct.iter_unpack("!I", bytes.fromhex(remote.partition(":")[0]))
                    packed = b"".join(struct.pack("=I", *word) for word in words)
                    yield socket.inet_ntop(family, packed).removeprefix("::ffff:"), more[5]


DAEMON_CONNECTIONS: Part[frozenset[str]] = Part("daemon connections", "BGP sessions", read=_connections,
                                                from_json=frozenset, unknown=[])
