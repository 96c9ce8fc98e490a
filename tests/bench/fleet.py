# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a playbook on many nodes: ``python tests/bench/fleet.py [NODES [SERVICES [FORKS]]]`` (as root).

Network namespaces represent the nodes, so this machine does the work of the controller and of all nodes. The data sent
to a node is the same as over a network.
"""

from __future__ import annotations

import platform
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

_HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(_HERE.parent))

from bench.clusters import cluster
from support.harness.fleet import Fleet, make_nodes

_ENDPOINTS = 5
_ROW = "{:<22} {:>7} {:>9} {:>7} {:>10} {:>7}"


def main(nodes: int = 100, services: int = 1000, forks: int = 20) -> None:
    print(f"{nodes} nodes, {services} services with {_ENDPOINTS} endpoints, {forks} forks, "
          f"{platform.python_implementation()} {platform.python_version()}, Linux {platform.release()}\n"
          "seconds: run time of ansible-playbook. files sent: nodes that did not have the cluster file yet\n")
    print(_ROW.format("run", "seconds", "per node", "changed", "files sent", "kB each"))
    fleet_nodes = make_nodes([f"node{number:03d}" for number in range(1, nodes + 1)])
    try:
        with tempfile.TemporaryDirectory() as folder:
            fleet = Fleet(Path(folder), fleet_nodes)
            for row in _rows(fleet, services, forks):
                print(row, flush=True)
    finally:
        for one in fleet_nodes.values():
            one.close()


def _rows(fleet: Fleet, services: int, forks: int) -> Iterator[str]:
    objects = cluster(services, _ENDPOINTS)
    yield _run(fleet, "check mode", objects, forks, "--check")
    yield _run(fleet, "first load", objects, forks)
    yield _run(fleet, "no change", objects, forks)
    yield _run(fleet, "no change, cached", objects, forks)
    objects[2]["endpoints"][0]["addresses"] = ["10.250.0.1"]
    yield _run(fleet, "one endpoint changed", objects, forks)


def _run(fleet: Fleet, name: str, objects: list[dict[str, Any]], forks: int, *options: str) -> str:
    source = fleet.write("cluster.json", {"kind": "List", "items": objects})
    task = {"name": "Apply", "metal.nodenet.kube_nat_chains": {
        "cluster": str(source), "node_name": "{{ inventory_hostname }}", "state_dir": "{{ node_state_dir }}",
        "diff_limit": 100, "detect_local": {"cidrs": ["10.128.0.0/9"]}}}
    play = fleet.write("play.json", [{"hosts": "nodes", "gather_facts": False, "tasks": [task]}])
    started = time.monotonic()
    run = fleet.run(str(play), "-vv", "--forks", str(forks), *options).ok()
    seconds = time.monotonic() - started
    sizes = [path.stat().st_size for path in fleet.state_dir(next(iter(fleet.nodes))).glob("cache/*.json.gz")]
    return _ROW.format(name, f"{seconds:.1f}", f"{seconds / len(fleet.nodes):.2f}", sum(run.count("changed").values()),
                       run.stdout.count("was sent"), f"{max(sizes) / 1024:.0f}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
