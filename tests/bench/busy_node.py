# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure a node on which another program changes nftables: ``python tests/bench/busy_node.py [SERVICES …]`` (as root).

The other program adds and removes an element of its own set, 50 times a second. Each figure is the median of three.
With more than 1,000 services, it is one run.
"""

from __future__ import annotations

import json
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible_collections.metal.nodenet.plugins.modules import node_audit
from bench.clusters import cluster
from bench.kernel import run_module, with_changed_endpoint
from support.drivers.audits import audit_request, pack, unpack
from support.fakes.busy import busy
from support.harness.node import Node, node

_PER_SECOND = 50
_ROW = "{:>8}  {:<9} {:<21} {:>8} {:>8} {:>6}"


def main(sizes: list[int]) -> None:
    print(_ROW.format("services", "mode", "run", "quiet, s", "busy, s", "ratio"))
    for services in sizes:
        for mode in ("iptables", "nftables"):
            with tempfile.TemporaryDirectory() as folder, node("nft", mode) as host:
                host.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
                _measure(host, Path(folder), services)


def _measure(host: Node, folder: Path, services: int) -> None:
    objects = cluster(services, 5)
    run_module(host, folder, objects)
    request = pack(audit_request(objects, mode=host.mode, detect_local={"cidrs": ["10.128.0.0/9"]}))
    clusters = [objects, with_changed_endpoint(objects)]

    def audit() -> None:
        result = unpack(host.run_module(node_audit, {"request": request})["response"])["modules"]["kube_nat_chains"]
        assert not result.get("failed") and not result["changed"], json.dumps(result)[:1000]

    def change() -> None:
        clusters.reverse()
        assert run_module(host, folder, clusters[0])["changed"]

    rounds = 3 if services <= 1000 else 1
    for name, action in (("audit", audit), ("one changed endpoint", change)):
        quiet = _seconds(action, rounds)
        with busy(host, _PER_SECOND):
            loaded = _seconds(action, rounds)
        print(_ROW.format(services, host.mode, name, f"{quiet:.2f}", f"{loaded:.2f}", f"{loaded / quiet:.1f}"),
              flush=True)


def _seconds(action: Callable[[], None], rounds: int) -> float:
    times = []
    for _round in range(rounds):
        started = time.monotonic()
        action()
        times.append(time.monotonic() - started)
    return median(times)


if __name__ == "__main__":
    main([int(size) for size in sys.argv[1:]] or [1000, 10000])
