# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the time from an event of the API to the first packet at the new endpoint, for follow and kube-proxy.

    python tests/bench/first_packet.py [--modes nft legacy nftables] [--changes 15] [--limit 300] [SERVICES …]

Each program has its own node and API server, with the same objects. They get each change in turn, so that they have
the same background load and do not compete with each other. A client on the node opens a connection every 2 ms.
"""

from __future__ import annotations

import argparse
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

from bench.clusters import cluster
from live.binaries import KUBERNETES
from live.kube_proxy import NFTABLES, Proxy, start_kube_proxy
from support.fakes.cluster_api import cluster_api
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.harness.node import enter_namespace, node
from support.samples.builders import Object, endpoint_slice, service

_ENDPOINTS = 5
_PODS = "10.128.0.0/9"
_FRONTEND = ("10.111.0.1", 80)
_PROBE_SECONDS = 0.002
#: The first changes wait for the start of a program, and are not counted.
_WARM_UP = 2


class _Side:
    """A node with an API server. The endpoints of the measured Service are addresses of the node."""

    def __init__(self, proxy: Proxy, objects: list[Object], cleanup: ExitStack) -> None:
        self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.node = cleanup.enter_context(node(proxy.backend))
        self.node.add_interface("eth0", ["192.0.2.11/24"])
        self.node.ip("route", "add", "local", "10.250.0.0/24", "dev", "lo")
        self.node.ip("route", "add", _FRONTEND[0], "dev", "eth0")
        self._api = cleanup.enter_context(cluster_api(self.node, self.folder / "pki"))
        self._api.put(*objects)
        self._inside = cleanup.enter_context(
            ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(self.node.name,)))
        self.times: list[float] = []

    def change(self, limit: float) -> bool:
        """Replace the endpoint, and measure. Return False if no packet arrives within ``limit`` seconds."""
        return self._inside.submit(self._change, limit).result()

    def _change(self, limit: float) -> bool:
        address, is_counted = f"10.250.0.{len(self.times) % 250 + 2}", len(self.times) >= _WARM_UP
        with socket.create_server((address, 8080)) as server:
            started = time.monotonic()
            self._api.put(endpoint_slice(address, port=8080))
            while time.monotonic() - started < limit:
                with socket.socket() as client:
                    client.setblocking(False)
                    client.connect_ex(_FRONTEND)
                    if select.select([server], [], [], _PROBE_SECONDS if is_counted else 0.2)[0]:
                        self.times.append(time.monotonic() - started)
                        # The program ends its update, and its minimum period passes.
                        time.sleep(min(0.6 + 2 * self.times[-1], 6))
                        return True
        return False

    def summary(self) -> str:
        """Return median, minimum and maximum in milliseconds."""
        times = [1000 * one for one in self.times[_WARM_UP:]]
        return f"{median(times):.0f} ({min(times):.0f}-{max(times):.0f})"


def _start_follow(side: _Side, proxy: Proxy, objects: list[Object], cleanup: ExitStack) -> None:
    agent, file = Agent(side.node, side.folder), side.folder / "cluster.json"
    file.write_text(json.dumps({"kind": "List", "items": objects}))
    result = side.node.module(cluster=str(file), remote_src=True, node_name="node1", layout=proxy.layout,
                              mode=proxy.mode, backend=proxy.backend, detect_local={"cidrs": [_PODS]}, **agent.options)
    assert not result.get("failed"), result["msg"]
    write_options(agent, side.folder / "pki", min_sync_period=1)
    cleanup.enter_context(follower(agent))


def _measure(mode: str, size: int, changes: int, limit: float) -> str:
    proxy = Proxy(KUBERNETES, NFTABLES) if mode == NFTABLES else Proxy(KUBERNETES, backend=mode)
    objects = [*cluster(size, _ENDPOINTS), service(clusterIP=_FRONTEND[0], clusterIPs=[_FRONTEND[0]]),
               endpoint_slice("10.250.0.1", port=8080)]
    with ExitStack() as cleanup, ExitStack() as running_proxy:
        ours, theirs = _Side(proxy, objects, cleanup), _Side(proxy, objects, cleanup)
        # The legacy tools of all namespaces would share one lock.
        os.environ["XTABLES_LOCKFILE"] = str(theirs.folder / "xtables.lock")
        period = {"minSyncPeriod": "1s"}
        running_proxy.enter_context(start_kube_proxy(theirs.node, proxy, theirs.folder, "node1", clusterCIDR=_PODS,
                                                     iptables=period, nftables=period))
        os.environ["XTABLES_LOCKFILE"] = str(ours.folder / "xtables.lock")
        _start_follow(ours, proxy, objects, cleanup)
        finishes = True
        for _change in range(_WARM_UP + changes):
            assert ours.change(600), (ours.folder / "follow.log").read_text()
            if finishes and not theirs.change(limit):
                finishes = False
                running_proxy.close()
    if not finishes:
        return f"{ours.summary():>20}{f'over {limit:g} s, ' + ('change' if theirs.times else 'start'):>22}{'':>7}"
    ratio = median(ours.times[_WARM_UP:]) / median(theirs.times[_WARM_UP:])
    return f"{ours.summary():>20}{theirs.summary():>22}{ratio:>7.2f}"


def main() -> None:
    modes = ["nft", "legacy", NFTABLES]
    parser = argparse.ArgumentParser()
    parser.add_argument("sizes", nargs="*", type=int, default=[1000, 10_000])
    parser.add_argument("--modes", nargs="+", choices=modes, default=modes)
    parser.add_argument("--changes", type=int, default=15)
    parser.add_argument("--limit", type=float, default=300, help="seconds to wait for kube-proxy")
    options = parser.parse_args()
    print(f"{'mode':<9}{'services':>8}{'follow':>20}{'kube-proxy':>22}{'ratio':>7}{'load':>6}")
    for size in options.sizes:
        for mode in options.modes:
            row = _measure(mode, size, options.changes, options.limit)
            print(f"{mode:<9}{size:>8}{row}{os.getloadavg()[0]:>6.1f}", flush=True)


if __name__ == "__main__":
    main()
