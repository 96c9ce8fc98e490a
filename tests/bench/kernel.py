# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure ``kube_nat_chains`` on a real kernel: ``python tests/bench/kernel.py [SERVICES …]`` (as root).

For each backend and number of services, this runs the module in a network namespace: a first load, runs without
changes, a changed endpoint, an added service, and the removal of everything. It compares them with the iptables tools
alone, which only read and write files. A cached run has the same input as the last one.

``--memory`` prints only the peak memory and the CPU time of each kind of run. With ``--against COMMIT``, that version
makes the same runs on a node of its own, in turn with this checkout.
"""

from __future__ import annotations

import argparse
import copy
import hashlib
import json
import platform
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

_HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(_HERE.parent))

from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import CACHE_SUFFIX
from bench.clusters import cluster
from support.harness.commits import export_collection
from support.harness.node import Node, node

#: Clusters with more services than this have one endpoint per service, otherwise five.
_MANY_SERVICES = 10_000
#: How often the most important runs are repeated (odd), except for very large clusters. The median counts, because the
#: speed of a machine varies.
_ROUNDS = 5
#: Up to how many services the rules are also written with a single restore. For more, nft needs minutes.
_SINGLE_RESTORE_LIMIT = {"nft": 2000, "legacy": 1_000_000}
_MODULE = "ansible_collections.metal.nodenet.plugins.modules.kube_nat_chains"
_EMPTY_TABLES = "".join(f"*{table}\nCOMMIT\n" for table in ("mangle", "filter", "nat"))
_ROW = "{:<7} {:>8}  {:<23} {:>7} {:>6} {:>6} {:>5} {:>8} {:>7} {:>5}"
_MEMORY_ROW = "{:<7} {:>8}  {:<23} {:<9} {:>6} {:>6}"
#: Converts the objects to a cluster file. Each version of the collection has its own format.
_REDUCE = """
import json, sys
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items, reduce_items
sys.stdout.buffer.write(compress_items(reduce_items(json.load(sys.stdin))))
"""

Objects = list[dict[str, Any]]


def main(sizes: list[int]) -> None:
    print(f"kube_nat_chains with five endpoints per service, above {_MANY_SERVICES} services with one, "
          f"{platform.python_implementation()} {platform.python_version()}, Linux {platform.release()}\n"
          "\"tools: …\" are the iptables tools alone, without the module. \"/save\" is the time divided by that of "
          "\"tools: save\".\nCPU: seconds of the module's Python. MB: its peak memory\n")
    print(_ROW.format("backend", "services", "run", "seconds", "/save", "CPU", "MB", "restores", "chains", "edits"))
    for backend in ("nft", "legacy"):
        for size in sizes:
            with tempfile.TemporaryDirectory() as folder, node(backend) as one:
                one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
                for row in _rows(one, size, Path(folder)):
                    print(row, flush=True)


def _rows(one: Node, size: int, folder: Path) -> Iterator[str]:
    endpoints, rounds = (5, _ROUNDS) if size <= _MANY_SERVICES else (1, 1)
    objects = cluster(size, endpoints)
    changed_endpoint = with_changed_endpoint(objects)
    loads = [_load(one, folder, objects) for _round in range(rounds)]
    first_load = median_run([load.module for load in loads])
    save = median(load.save for load in loads)

    def module_row(name: str, run: dict[str, Any]) -> str:
        return _ROW.format(one.backend, size, name, f"{run['seconds']:.2f}", f"{run['seconds'] / save:.2f}",
                           f"{run['cpu']:.2f}", f"{run['memory']:.0f}", run["restores"], run["chains"], run["edits"])

    def tools_row(name: str, seconds: float, note: str = "") -> str:
        row = _ROW.format(one.backend, size, f"tools: {name}", f"{seconds:.2f}", f"{seconds / save:.2f}", *[""] * 5)
        return f"{row.rstrip()}   {note}".rstrip()

    run_module(one, folder, objects)
    yield module_row("first load", first_load)
    forget_results(folder)
    yield module_row("no change", run_module(one, folder, objects))
    yield module_row("no change, cached", median_run([run_module(one, folder, objects) for _round in range(rounds)]))
    run = run_module(one, folder, changed_endpoint, check=True)
    yield f"{module_row('check: one endpoint', run)}   {run['traffic']:.2f} s of this for the effects on traffic"
    changes = [changed_endpoint, objects] * (rounds // 2) + [changed_endpoint]
    runs = [run_module(one, folder, changed) for changed in changes]
    yield module_row("one endpoint changed", median_run(runs))
    yield tools_row("same restore", time_restore(one, folder, runs[-1]["inputs"]))
    run = run_module(one, folder, [*changed_endpoint, *cluster(size + 1, endpoints)[-2:]])
    yield module_row("one service added", run)
    yield tools_row("same restore", time_restore(one, folder, run["inputs"]))
    yield module_row("everything removed", run_module(one, folder, None))
    yield tools_row("save", save)
    for name, seconds in (("first load", median(load.restores for load in loads)),
                          ("single restore", median(load.single_restore for load in loads))):
        if seconds:
            ratio = first_load["seconds"] / (save + seconds)
            yield tools_row(name, seconds, f"the module needs {ratio:.2f} x (save + this)")


def print_memory(sizes: list[int], against: str | None) -> None:
    """Print the peak memory and the CPU time of the module's Python, for each backend, size, run and version."""
    print(_MEMORY_ROW.format("backend", "services", "run", "version", "MiB", "CPU"))
    with tempfile.TemporaryDirectory() as other:
        versions = {"checkout": ""}
        if against:
            export_collection(against, Path(other))
            versions[against] = other
        for collections in versions.values():
            # Compiling would count for the first run.
            subprocess.run([*_python(collections), "-c", f"import {_MODULE}"], check=True)
        for backend in ("nft", "legacy"):
            for size in sizes:
                _print_memory_rows(backend, size, versions)


def _print_memory_rows(backend: str, size: int, versions: dict[str, str]) -> None:
    objects = cluster(size, 5 if size <= _MANY_SERVICES else 1)
    changed = with_changed_endpoint(objects)
    with ExitStack() as cleanup:
        hosts = {version: cleanup.enter_context(node(backend)) for version in versions}
        folders = {version: Path(cleanup.enter_context(tempfile.TemporaryDirectory())) for version in versions}
        for host in hosts.values():
            host.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        for name, given, check in (("first load", objects, False), ("no change", objects, False),
                                   ("check: one endpoint", changed, True), ("one endpoint changed", changed, False),
                                   ("everything removed", None, False)):
            for version, collections in versions.items():
                forget_results(folders[version])
                run = run_module(hosts[version], folders[version], given, check, collections)
                print(_MEMORY_ROW.format(backend, size, name, version, f"{run['memory']:.0f}", f"{run['cpu']:.2f}"),
                      flush=True)


def _python(collections: str) -> list[str]:
    """Return the command for a Python that imports the collection from this directory; if empty, the checkout."""
    return ["env", f"PYTHONPATH={collections}", sys.executable] if collections else [sys.executable]


def forget_results(folder: Path) -> None:
    """Delete the cached results, so that the next run compares all rules."""
    for result in (folder / "state/cache").glob("result-*"):
        result.unlink()


def median_run(runs: list[dict[str, Any]]) -> dict[str, Any]:
    return sorted(runs, key=lambda run: run["seconds"])[len(runs) // 2]


class _Load(NamedTuple):
    """A first load by the module, and the same with the iptables tools alone, in seconds."""

    module: dict[str, Any]
    save: float
    restores: float
    #: 0 if it would take minutes.
    single_restore: float


def _load(one: Node, folder: Path, objects: Objects) -> _Load:
    """Write all rules to an empty node in several ways, and remove them each time."""
    module = run_module(one, folder, objects)
    save = time_save(one, folder)
    dump = (folder / "ipv4").read_text()
    run_module(one, folder, None)
    restores = time_restore(one, folder, module["inputs"])
    _flush(one, folder)
    single_restore = 0.0
    if len(objects) // 2 <= _SINGLE_RESTORE_LIMIT[one.backend]:
        single_restore = time_restore(one, folder, [("ipv4", dump)], flush=True)
        _flush(one, folder)
    return _Load(module, save, restores, single_restore)


def with_changed_endpoint(objects: Objects) -> Objects:
    """Return a cluster in which one endpoint has another address."""
    changed = list(objects)
    index = next(index for index, item in enumerate(objects) if item["kind"] == "EndpointSlice")
    changed[index] = copy.deepcopy(objects[index])
    changed[index]["endpoints"][0]["addresses"] = ["10.250.0.1"]
    return changed


def run_module(one: Node, folder: Path, objects: Objects | None, check: bool = False,
               collections: str = "") -> dict[str, Any]:
    """Run the module for a cluster, or with ``state: absent`` for None, and return what ``measure_run.py`` prints.

    ``collections``: a directory with another version of the collection.
    """
    arguments: dict[str, Any] = {"state": "absent", **one.options, "state_dir": str(folder / "state")}
    if objects is not None:
        data = subprocess.check_output([*_python(collections), "-c", _REDUCE], input=json.dumps(objects).encode())
        sha256 = hashlib.sha256(data).hexdigest()
        path = folder / "state/cache" / (sha256 + CACHE_SUFFIX)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        # The action plugin calls the module like this if the node already has the file.
        arguments = {"cluster": str(path), "remote_src": True, "cluster_sha256": sha256, "node_name": "node1",
                     **one.options, "state_dir": str(folder / "state"), "remember": True,
                     "detect_local": {"cidrs": ["10.128.0.0/9"]}}
    (folder / "arguments.json").write_text(json.dumps({**arguments, "_ansible_check_mode": check}))
    run: dict[str, Any] = json.loads(one.exec(*_python(collections), str(_HERE / "measure_run.py"),
                                              str(folder / "arguments.json")))
    return run


def time_save(one: Node, folder: Path) -> float:
    """Return the seconds that ``iptables-save`` and ``ip6tables-save`` need, the best of three."""
    times = []
    for _round in range(3):
        started = time.monotonic()
        for family in ("ipv4", "ipv6"):
            one.exec("sh", "-c", 'exec "$0" >"$1"', one.tool(family, "-save"), str(folder / family))
        times.append(time.monotonic() - started)
    return min(times)


def time_restore(one: Node, folder: Path, inputs: list[tuple[str, str]], flush: bool = False) -> float:
    """Return the seconds that ``iptables-restore`` needs for some inputs (address family and text)."""
    seconds = 0.0
    for family, text in inputs:
        (folder / "input").write_text(text)
        started = time.monotonic()
        one.exec("sh", "-c", 'exec "$0" $1 <"$2"', one.tool(family, "-restore"), "" if flush else "--noflush",
                 str(folder / "input"))
        seconds += time.monotonic() - started
    return seconds


def _flush(one: Node, folder: Path) -> None:
    time_restore(one, folder, [("ipv4", _EMPTY_TABLES), ("ipv6", _EMPTY_TABLES)], flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("services", type=int, nargs="*", default=[100, 1000, 10_000, 44_000])
    parser.add_argument("--memory", action="store_true")
    parser.add_argument("--against", metavar="COMMIT", help="implies --memory")
    options = parser.parse_args()
    if options.memory or options.against:
        print_memory(options.services, options.against)
    else:
        main(options.services)
