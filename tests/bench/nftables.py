# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure ``kube_nat_chains`` in nftables mode: ``python tests/bench/nftables.py [SERVICESxENDPOINTS …]`` (as root).

Each run of the module is compared with ``nft`` alone, which does the same with files, in the same series.
"""

from __future__ import annotations

import platform
import resource
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from bench.clusters import cluster
from bench.kernel import Objects, forget_results, run_module, with_changed_endpoint
from support.harness.node import Node, node

#: How often each run is repeated (odd). The median counts.
_ROUNDS = 3
_ROW = "{:>9}  {:<21} {:>7} {:>6} {:>7} {:>6} {:>5} {:>12}"


class Times(NamedTuple):
    """Seconds, and CPU seconds of all processes."""

    seconds: float
    cpu: float

    def __add__(self, other: object) -> Times:
        assert isinstance(other, Times)
        return Times(self.seconds + other.seconds, self.cpu + other.cpu)


def main(clusters: list[str]) -> None:
    print("kube_nat_chains in nftables mode, "
          f"{platform.python_implementation()} {platform.python_version()}, Linux {platform.release()}\n"
          "\"/nft\": divided by the same value of nft alone. CPU: that of the module and its tools. MB: peak memory of "
          "the module\n")
    print(_ROW.format("cluster", "run", "seconds", "/nft", "CPU", "/nft", "MB", "transactions"))
    for name in clusters:
        services, endpoints = map(int, name.split("x"))
        objects = cluster(services, endpoints)
        with tempfile.TemporaryDirectory() as folder, node("nft", "nftables") as one:
            one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
            for row in _rows(one, name, Path(folder), objects):
                print(row, flush=True)


def _rows(one: Node, name: str, folder: Path, objects: Objects) -> Iterator[str]:
    """Measure the runs in turns with nft, and yield their medians."""
    changed = with_changed_endpoint(objects)
    modules: dict[str, list[dict[str, Any]]] = {}
    tools: dict[str, list[Times]] = {}
    for _round in range(_ROUNDS):
        one.exec("nft", "flush", "ruleset")
        modules.setdefault("first load", []).append(run_module(one, folder, objects))
        listing = _nft(one, f"list table ip kube-proxy > {folder}/rules")
        listing += _nft(one, f"list table ip6 kube-proxy >> {folder}/rules")
        forget_results(folder)
        modules.setdefault("no change", []).append(run_module(one, folder, objects))
        tools.setdefault("no change", []).append(listing)
        modules.setdefault("no change, cached", []).append(run_module(one, folder, objects))
        tools.setdefault("no change, cached", []).append(listing)
        update = run_module(one, folder, changed)
        modules.setdefault("one endpoint changed", []).append(update)
        run_module(one, folder, objects)
        (folder / "update").write_text("".join(update["scripts"]))
        tools.setdefault("one endpoint changed", []).append(listing + _nft(one, f"-f {folder}/update"))
        one.exec("nft", "flush", "ruleset")
        tools.setdefault("first load", []).append(_nft(one, f"-f {folder}/rules"))
    for run, results in modules.items():
        nft = Times(median(one.seconds for one in tools[run]), median(one.cpu for one in tools[run]))
        seconds, cpu = (median(one[field] for one in results) for field in ("seconds", "cpu_with_tools"))
        yield _ROW.format(name, run, f"{seconds:.2f}", f"{seconds / nft.seconds:.2f}", f"{cpu:.2f}",
                          f"{cpu / nft.cpu:.2f}", f"{results[0]['memory']:.0f}", len(results[0]["scripts"]))
        yield _ROW.format(name, "  nft alone", f"{nft.seconds:.2f}", "", f"{nft.cpu:.2f}", "", "", "").rstrip()


def _nft(one: Node, arguments: str) -> Times:
    """Run nft, and return how long it took."""
    started, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
    one.exec("sh", "-c", f"exec nft {arguments}")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return Times(time.monotonic() - started,
                 after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)


if __name__ == "__main__":
    main(sys.argv[1:] or ["1000x5", "10000x5", "44000x1"])
