# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Count failed connections during large changes: ``python tests/bench/connections.py [SERVICES]`` (as root).

A client continuously opens connections to one service. Meanwhile, all other services are added, get new endpoints, and
are removed. ``tests/integration/write/kube_nat_chains/test_no_gap.py`` does the same with fewer services.
"""

from __future__ import annotations

import sys
import time
from pathlib import Path
from typing import Any

_HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(_HERE.parent))

from bench.clusters import cluster
from support.harness.node import node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import ContinuousClient, run_server
from support.samples.builders import endpoint_slice, service

_ADDRESS = "10.200.0.10"
_ROW = "{:<7} {:>8}  {:<13} {:>7} {:>11} {:>6} {:>14}"


def main(services: int = 10_000) -> None:
    print(_ROW.format("backend", "services", "change", "seconds", "connections", "failed", "changed chains"))
    for backend in ("nft", "legacy"):
        with node(backend) as one:
            one.add_interface("eth0", ["192.0.2.11/24"])
            with PodNetwork(one, pods=1) as network, run_server(network.pod_nodes[0], "pod", 8080):
                _run_module(network, [])
                objects = cluster(services, 5)
                changes = {"add": objects, "new endpoints": _with_new_endpoints(objects), "remove": []}
                for name, items in changes.items():
                    print(_ROW.format(backend, services, name, *_measure(network, items)), flush=True)


def _measure(network: PodNetwork, objects: list[dict[str, Any]]) -> tuple[str, int, int, int]:
    connections = ContinuousClient(network.client, _ADDRESS, 80)
    started = time.monotonic()
    result = _run_module(network, objects)
    seconds = time.monotonic() - started
    good, failed, reasons = connections.stop()
    if failed:
        print(f"failed: {reasons}")
    return f"{seconds:.1f}", good, failed, sum(result["plan"]["chains"].values())


def _run_module(network: PodNetwork, objects: list[dict[str, Any]]) -> dict[str, Any]:
    """Run ``kube_nat_chains`` for the service of the client and for other objects."""
    items = [service(clusterIP=_ADDRESS), endpoint_slice(*network.pods), *objects]
    result = network.node.module(
        services=[item for item in items if item["kind"] == "Service"],
        endpoint_slices=[item for item in items if item["kind"] == "EndpointSlice"],
        backend=network.node.backend, diff_limit=100, conntrack_cleanup=True)
    if result.get("failed"):
        sys.exit(result["msg"])
    return result


def _with_new_endpoints(objects: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the same services with other endpoints."""
    return [{**item, "endpoints": [{**entry, "addresses": [entry["addresses"][0].replace("10.1", "10.2", 1)]}
                                   for entry in item["endpoints"]]}
            if item["kind"] == "EndpointSlice" else item for item in objects]


if __name__ == "__main__":
    main(*(int(word) for word in sys.argv[1:]))
