# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Causes random faults on a wired node, and compares what the trace predicts with real connections."""

from __future__ import annotations

import pickle
import random
import subprocess
import tempfile
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState

from support.drivers.traces import trace_state
from support.generators.random_faults import Faults
from support.networks.wired_node import HOST, NODE, OUTSIDE, PORTS, REMOTE, Peer, WiredNode
from support.packets.connections import LONG, SHORT, Arrival

_CONNECTIONS = 4


class Attempt(NamedTuple):
    """A connection, and the peer that answers it on a healthy node."""

    client: Peer
    server: Peer
    protocol: str
    source_port: int
    destination: str
    port: int


class Outcome(NamedTuple):
    """A prediction and the real connection. None stands for a failure."""

    is_certain: bool
    predicted: Arrival | None
    real: Arrival | None
    #: Seed, faults, connection and the summary of the trace.
    text: str


def run_rounds(wired: WiredNode, seeds: Iterable[int]) -> list[Outcome]:
    """Run one round for each seed in the node's namespace, up to the first contradiction."""
    def run() -> None:
        outcomes: list[Outcome] = []
        for seed in seeds:
            outcomes += _run_round(wired, seed)
            if any(one.predicted != one.real for one in outcomes[-_CONNECTIONS:]):
                break
        pickle.dump(outcomes, file)

    with tempfile.TemporaryFile(buffering=0) as file:
        wired.node.run_inside(run)
        file.seek(0)
        return pickle.load(file)


def _run_round(wired: WiredNode, seed: int) -> list[Outcome]:
    """Cause the faults of a seed, try some connections, and undo the faults."""
    chance = random.Random(seed)
    ipv6 = chance.random() < 0.4
    attempts = [_attempt(chance, wired, ipv6, 33000 + (seed * _CONNECTIONS + n) % 30000) for n in range(_CONNECTIONS)]
    peers = [peer for one in attempts for peer in (one.client, one.server)]
    maker = Faults(chance, wired, ipv6, [one.addresses[ipv6] for one in peers] + [one.destination for one in attempts],
                   [PORTS[0]] * 2 + [one.port for one in attempts], [one.interface for one in peers])
    faults = [maker.fault() for _fault in range(chance.randint(1, 3))]
    script = "\n".join(one.cause for one in faults)
    _shell(script)
    state = KernelState()
    outcomes = [_compare(wired, state, one, f"seed {seed}:\n{script}") for one in attempts]
    _shell("\n".join([*(one.undo for one in reversed(faults)), "conntrack -F"]))
    return outcomes


def _shell(script: str) -> None:
    done = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, f"{script}\n{done.stderr}"


def _attempt(chance: random.Random, wired: WiredNode, ipv6: bool, source_port: int) -> Attempt:
    client, service = chance.choice([HOST, HOST, OUTSIDE, REMOTE, *wired.pods]), chance.choice(wired.services)
    other = chance.choice([one for one in (HOST, OUTSIDE, REMOTE, *wired.pods) if one != client])
    server, *destination = chance.choices(
        [(service.endpoint, service.addresses[ipv6], 80), (service.endpoint, NODE[ipv6], service.node_port),
         (other, other.addresses[ipv6], PORTS[0])], (3, 2, 1))[0]
    return Attempt(client, server, chance.choice(("tcp", "udp")), source_port, *destination)


def _compare(wired: WiredNode, state: KernelState, attempt: Attempt, faults: str) -> Outcome:
    source = "" if attempt.client == HOST else attempt.client.addresses[":" in attempt.destination]
    params = {"source": source or "node", "source_port": attempt.source_port, "protocol": attempt.protocol,
              "destination": attempt.destination, "destination_port": attempt.port,
              # A fault can change the route to the source, from which the trace would infer this.
              "in_interface": attempt.client.interface if source else None}
    result = trace_state(state, params)
    text = "\n".join([faults, " ".join(map(str, params.values())), *result["summary"]])
    predicted, *others = {_arrival(wired, end) for end in result["ends"]}
    if others or len({end["works"] for end in result["ends"]}) > 1 or any(
            end["result"] == "unknown" for end in result["ends"]):
        return Outcome(False, None, None, text)
    real = wired.servers.connect(wired.hosts[attempt.client], attempt.protocol, (source, attempt.source_port),
                                 (attempt.destination, attempt.port), LONG if predicted else SHORT)
    return Outcome(True, predicted, real, f"{text}\npredicted: {predicted}, real: {real}")


def _arrival(wired: WiredNode, end: Mapping[str, Any]) -> Arrival | None:
    """Add what the node cannot know: where servers listen, and that no peer forwards packets."""
    if not end["works"]:
        return None
    arrival = Arrival(end["destination"], int(end["destination_port"]), end["source"])
    reached = wired.local if end["local"] else [
        address for peer in wired.peers if peer.interface == end["out_interface"] for address in peer.addresses]
    return arrival if arrival.port in PORTS and arrival.destination in reached else None
