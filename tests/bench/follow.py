# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the program that follows the cluster: ``python tests/bench/follow.py [SERVICES …]`` (as root).

It runs in a network namespace, beside an API server in this process. An *update* is what the program does for a change,
from its start until the new rules are verified. The rules of one endpoint are in the kernel earlier: on legacy, by the
time of a save.
"""

from __future__ import annotations

import copy
import json
import os
import re
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import chain_lines, parse
from bench.clusters import cluster
from bench.kernel import time_restore, time_save
from support.fakes.cluster_api import ClusterApi, cluster_api
from support.harness.agent import Agent
from support.harness.follower import Follower, follower, write_options
from support.harness.node import Node, node

_ENDPOINTS = 5
_CHANGES = 5
_IDLE_SECONDS = 10
_HEADER = f"{'backend':<8}{'services':>8}  {'change':<24}{'latency':>8}{'update':>8}{'CPU':>6}{'updates':>8}"
#: The names of the first services, the number of the others, and the seconds.
_update = re.compile(r"^nodenet: kube_nat_chains: (\S+?/.*?)(?: and (\d+) more)?: \d.* in (\d+\.\d+) s$", re.MULTILINE)


def main(sizes: list[int]) -> None:
    print(_HEADER)
    for backend in ("nft", "legacy"):
        for size in sizes:
            with tempfile.TemporaryDirectory() as folder, node(backend) as one:
                one.add_interface("eth0", ["192.0.2.11/24"])
                _measure(one, size, Path(folder))


def _measure(one: Node, size: int, folder: Path) -> None:
    agent = Agent(one, folder)
    objects = cluster(size, _ENDPOINTS)
    file = folder / "cluster.json"
    file.write_text(json.dumps({"kind": "List", "items": objects}))
    result = one.module(cluster=str(file), remote_src=True, node_name="node1", layout="1.37", backend=one.backend,
                        detect_local={"cidrs": ["10.128.0.0/9"]}, **agent.options)
    assert not result.get("failed"), result["msg"]
    with cluster_api(one, folder / "pki") as api:
        api.put(*objects)
        write_options(agent, folder / "pki", min_sync_period=1)
        with follower(agent) as program:
            program.wait(lambda: agent.status()["follow"] and not agent.status()["follow"]["waiting_for"], 300)
            slices = [item for item in objects if item["kind"] == "EndpointSlice"]
            rows = [_change(program, api, [_changed(slices[index], index)]) for index in range(_CHANGES)]
            _print(one, size, "one endpoint", *(median(row[column] for row in rows) for column in range(3)), 1)
            many = [_changed(item, 100) for item in slices[:min(1000, size)]]
            _print(one, size, f"endpoints of {len(many)} services", *_change(program, api, many))
            before = cpu_seconds(_pid(program))
            time.sleep(_IDLE_SECONDS)
            idle = 100 * (cpu_seconds(_pid(program)) - before) / _IDLE_SECONDS
            memory = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{_pid(program)}/status").read_text())
            assert memory
            print(f"{one.backend:<8}{size:>8}  idle: {idle:.2f} % of a core, {int(memory[1]) // 1024} MB at most",
                  flush=True)
    name, rules = next((name, rules) for name, rules in parse(one.save("ipv4"))["nat"].chains.items()
                       if name.startswith("KUBE-SEP-"))
    text = f"*nat\n:{name} - [0:0]\n{chain_lines(name, rules)}COMMIT\n"
    restore = median(time_restore(one, folder, [("ipv4", text)]) for _round in range(_CHANGES))
    print(f"{one.backend:<8}{size:>8}  tools: restore of one chain {restore:.2f}, save {time_save(one, folder):.2f}",
          flush=True)


def _changed(item: dict[str, Any], number: int) -> dict[str, Any]:
    """Return an EndpointSlice in which the first endpoint has another address."""
    changed = copy.deepcopy(item)
    changed["endpoints"][0]["addresses"] = [f"10.{200 + number // 250}.{hash(item['metadata']['name']) % 250}.{number}"]
    return changed


def _change(program: Follower, api: ClusterApi, items: list[dict[str, Any]]) -> tuple[float, float, float, int]:
    """Change one object of each of some Services.

    Return the time until the last update has ended, that of all updates, CPU time, and their number.
    """
    known, cpu, started = len(_update.findall(program.log)), cpu_seconds(_pid(program)), time.monotonic()

    def updates() -> list[tuple[str, str, str]]:
        return _update.findall(program.log)[known:]

    api.put(*items)
    program.wait(lambda: sum(len(names.split(", ")) + int(more or 0) for names, more, _time in updates()) >= len(items),
                 300)
    latency = time.monotonic() - started
    # Garbage collection, and updates that should not happen.
    time.sleep(3)
    cpu = cpu_seconds(_pid(program)) - cpu
    return latency, sum(float(seconds) for _names, _more, seconds in updates()), cpu, len(updates())


def _pid(program: Follower) -> int:
    # "ip netns exec" has become the program.
    return program.process.pid


def cpu_seconds(pid: int) -> float:
    """Return the CPU seconds of a program and the tools that it has started."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def _print(one: Node, size: int, change: str, latency: float, update: float, cpu: float, updates: int) -> None:
    print(f"{one.backend:<8}{size:>8}  {change:<24}{latency:>8.2f}{update:>8.2f}{cpu:>6.2f}{updates:>8}", flush=True)


if __name__ == "__main__":
    main([int(word) for word in sys.argv[1:]] or [10, 1000, 10_000])
