# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure what a changed endpoint costs follow and kube-proxy on a loaded node, with a real API server.

    python tests/bench/follow_cost.py [--modes nft nftables] [--changes 12] [SERVICES …]

Each program has its own node; see ``loaded_node.py``. A relay gives them each event in turn, so that they do not
compete. Each round replaces one endpoint, in every fourth round that of a UDP Service. The time to the first packet is
measured in the other rounds, by a client that opens a connection every 2 ms. The CPU time is all that a program and its
tools use during the rounds, also between the changes.
"""

from __future__ import annotations

import argparse
import copy
import itertools
import json
import os
import select
import socket
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from bench.follow import cpu_seconds
from bench.loaded_node import UDP_SERVICES, ApiRelay, ConfinedAgent, NodeLoad, many_processes, mixed_cluster
from live.api_server import ClusterAdmin, etcd, kube_apiserver
from live.binaries import KUBERNETES
from live.kube_proxy import NFTABLES, Proxy, start_kube_proxy
from support.harness.follower import follower, write_options
from support.harness.node import Node, enter_namespace, node
from support.harness.waiting import wait_until
from support.samples.builders import Object

_PODS = "10.128.0.0/9"
#: The number of the measured Service, and its frontend.
_MEASURED, _FRONTEND = 2, ("10.96.0.3", 80)
_ROUNDS_PER_UDP_CHANGE = 4
#: The first rounds wait for the start of a program, and are not counted.
_WARM_UP = 2
_PROBE_SECONDS, _LIMIT_SECONDS = 0.002, 120
#: After each turn, so that a program ends its update, and its minimum period passes before its next turn.
_PAUSE_SECONDS = 0.7
_addresses = (f"10.250.{number // 250}.{number % 250 + 1}" for number in itertools.count())


class _LoadedSide:
    """The node of one program. The endpoint of the measured Service is an address of the node."""

    def __init__(self, proxy: Proxy, control_plane: Node, pki: Path, cleanup: ExitStack) -> None:
        self._proxy, self._cleanup = proxy, cleanup
        self._folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        (self._folder / "pki").symlink_to(pki)
        self._node = cleanup.enter_context(node(proxy.backend))
        self._node.ip("route", "add", "local", "10.250.0.0/16", "dev", "lo")
        self.load, self.relay = NodeLoad(self._node), ApiRelay(self._node, control_plane, cleanup)
        self._inside = cleanup.enter_context(
            ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(self._node.name,)))
        self.pid = 0
        self.times: list[float] = []

    def start_follow(self, objects: list[Object]) -> None:
        agent, file = ConfinedAgent(self._node, self._folder), self._folder / "cluster.json"
        file.write_text(json.dumps({"kind": "List", "items": objects}))
        result = self._node.module(cluster=str(file), remote_src=True, node_name="node1", layout=self._proxy.layout,
                                   mode=self._proxy.mode, backend=self._proxy.backend, detect_local={"cidrs": [_PODS]},
                                   **agent.options)
        assert not result.get("failed"), result["msg"]
        write_options(agent, self._folder / "pki", min_sync_period=1)
        self.pid = self._cleanup.enter_context(follower(agent)).process.pid
        wait_until(lambda: "Seccomp:\t2" in Path(f"/proc/{self.pid}/status").read_text(), "follow has its filter", 30)

    def start_kube_proxy(self) -> None:
        period = {"minSyncPeriod": "1s"}
        # Without a content type, it uses Protocol Buffers, as in a real cluster.
        self.pid = self._cleanup.enter_context(start_kube_proxy(
            self._node, self._proxy, self._folder, "node1", clusterCIDR=_PODS, iptables=period, nftables=period,
            clientConnection={"kubeconfig": str(self._folder / "pki/kubeconfig")})).pid

    def deliver(self, address: str | None) -> None:
        """Pass the event on. With an address, measure the time until a connection arrives there."""
        if address:
            self.times.append(self._inside.submit(self._first_packet, address).result())
        self.relay.is_open.set()
        time.sleep(_PAUSE_SECONDS)

    def _first_packet(self, address: str) -> float:
        with socket.create_server((address, 8080)) as server:
            started = time.monotonic()
            self.relay.is_open.set()
            while time.monotonic() - started < _LIMIT_SECONDS:
                with socket.socket() as client:
                    client.setblocking(False)
                    client.connect_ex(_FRONTEND)
                    if select.select([server], [], [], _PROBE_SECONDS if self.times else 0.2)[0]:
                        return time.monotonic() - started
        raise TimeoutError("".join(log.read_text()[-3000:] for log in self._folder.glob("*log")))


def _round(admin: ClusterAdmin, objects: list[Object], sides: list[_LoadedSide], is_udp: bool) -> None:
    address = next(_addresses)
    changed = copy.deepcopy(objects[2 + 2 * (UDP_SERVICES[0] if is_udp else _MEASURED)])
    changed["endpoints"][0]["addresses"] = [address]
    if not is_udp:
        del changed["endpoints"][1:]
    for side in sides:
        side.relay.is_open.clear()
    admin.put(changed)
    # The event reaches the relays.
    time.sleep(0.05)
    for side in sides:
        side.deliver(None if is_udp else address)


def _measure(admin: ClusterAdmin, objects: list[Object], sides: list[_LoadedSide], changes: int) -> str:
    for _number in range(_WARM_UP):
        _round(admin, objects, sides, False)
    for side in sides:
        side.load.create_flows()
    before = [cpu_seconds(side.pid) for side in sides]
    for number in range(1, changes + 1):
        for side in sides:
            side.load.next_round()
        _round(admin, objects, sides, number % _ROUNDS_PER_UDP_CHANGE == 0)
    cpu = [(cpu_seconds(side.pid) - start) / changes for side, start in zip(sides, before)]
    times = [median(side.times[_WARM_UP:]) for side in sides]
    return "".join(f"{1000 * ours:>16.0f}{1000 * theirs:>12.0f}{ours / theirs:>7.2f}" for ours, theirs in (times, cpu))


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("sizes", nargs="*", type=int, default=[200, 1000], help="at least 200")
    parser.add_argument("--modes", nargs="+", choices=["nft", NFTABLES], default=["nft", NFTABLES])
    parser.add_argument("--changes", type=int, default=12)
    options = parser.parse_args()
    print(f"{'mode':<9}{'services':>8}" + "".join(
        f"{title:>16}{'kube-proxy':>12}{'ratio':>7}" for title in ("packet, ms", "CPU, ms")) + f"{'load':>6}")
    with tempfile.TemporaryDirectory() as folder, node() as control_plane, etcd(control_plane, Path(folder)), \
            kube_apiserver(control_plane, Path(folder, "pki")) as admin, many_processes(control_plane):
        admin.put(*({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"ns{n}"}} for n in range(50)))
        objects: list[Object] = []
        for size in sorted(options.sizes):
            existing, objects = len(objects), mixed_cluster(size)
            # The API server's own Service has the first address.
            objects[1]["spec"].update(clusterIP="10.111.0.1", clusterIPs=["10.111.0.1"])
            admin.put(*objects[existing:])
            admin.request("PATCH", "/api/v1/nodes/node1/status?fieldManager=test&force=true", objects[0])
            for mode in options.modes:
                proxy = Proxy(KUBERNETES, NFTABLES) if mode == NFTABLES else Proxy(KUBERNETES)
                with ExitStack() as cleanup:
                    sides = [_LoadedSide(proxy, control_plane, Path(folder, "pki"), cleanup) for _side in range(2)]
                    sides[0].start_follow(objects)
                    sides[1].start_kube_proxy()
                    row = _measure(admin, objects, sides, options.changes)
                print(f"{mode:<9}{size:>8}{row}{os.getloadavg()[0]:>6.1f}", flush=True)


if __name__ == "__main__":
    main()
