# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure ``floating_ip`` on both dataplanes: ``python tests/bench/floating_ips.py [FLOATING_IPS …]`` (as root).

The node also has chains like those of Felix for the policies of its pods. Each run of the module is compared with the
tools alone, which do the same with files. The dataplanes take turns, because the speed of a machine varies.
"""

from __future__ import annotations

import json
import platform
import resource
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

_HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(_HERE.parent))

from support.harness.node import Node, node

#: How often each run is repeated (odd). The median counts.
_ROUNDS = 15
#: The default limit of the kubelet.
_PODS = 110
_DATAPLANES = ("iptables", "nftables")
_ROW = "{:>12}  {:<9} {:<11} {:>7} {:>6} {:>11} {:>6} {:>6}"

#: The rules of a chain for one direction of a pod, in iptables and in nftables.
_POLICY = (
    ("-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", "ct state established,related counter accept"),
    ("-m conntrack --ctstate INVALID -j DROP", "ct state invalid counter drop"),
    ("-j MARK --set-xmark 0x0/0x30000", "counter meta mark set meta mark & 0xfffcffff"),
    ("-p udp -m multiport --dports 4789 -j DROP", "udp dport 4789 counter drop"),
    ("-p ipencap -j DROP", "meta l4proto ipencap counter drop"),
    ("-j cali-pro-kns.default", "counter jump filter-cali-pro-kns.default"),
    ("-m mark --mark 0x10000/0x10000 -j RETURN", "meta mark & 0x10000 == 0x10000 counter return"),
    ("-j DROP", "counter drop"))


class Times(NamedTuple):
    """Seconds, and CPU seconds of all processes."""

    seconds: float
    cpu: float


def main(sizes: list[int]) -> None:
    print(f"floating_ip beside the policy chains of {_PODS} pods, {platform.python_implementation()} "
          f"{platform.python_version()}, Linux {platform.release()}\n"
          "tools: nft alone, or iptables-save and iptables-restore alone. CPU: that of the module and its tools\n")
    print(_ROW.format("floating IPs", "dataplane", "run", "seconds", "CPU", "tools alone", "CPU", "/tools"))
    for size in sizes:
        results: dict[tuple[str, str], list[tuple[Times, Times]]] = {}
        for _round in range(_ROUNDS):
            for dataplane in _DATAPLANES:
                with tempfile.TemporaryDirectory() as folder, node() as host:
                    host.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
                    _load_policies(host, dataplane)
                    for run, module, tools in _runs(host, dataplane, size, Path(folder)):
                        results.setdefault((run, dataplane), []).append((module, tools))
        for (run, dataplane), rounds in results.items():
            module, tools = (Times(*map(median, zip(*side))) for side in zip(*rounds))
            print(_ROW.format(size, dataplane, run, *(f"{value:.3f}" for value in (*module, *tools)),
                              f"{module.seconds / tools.seconds:.1f}"), flush=True)


def _load_policies(host: Node, dataplane: str) -> None:
    chains = [f"cali-{way}-cali{pod:011x}" for pod in range(_PODS) for way in ("fw", "tw")]
    comment = "cali:0123456789abcdef"
    for family, nft_family in (("ipv4", "ip"), ("ipv6", "ip6")):
        if dataplane == "iptables":
            lines = [f":{chain} - [0:0]" for chain in ("cali-pro-kns.default", *chains)]
            lines += [f'-A {chain} -m comment --comment "{comment}" {rule}' for chain in chains
                      for rule, _nft_rule in _POLICY]
            host.load(family, "\n".join(["*filter", *lines, "COMMIT", ""]))
        else:
            rules = "".join(f'{rule} comment "{comment};"\n' for _rule, rule in _POLICY)
            blocks = "".join(f"chain filter-{chain} {{\n{rules}}}\n" for chain in chains)
            host.exec("nft", "-f", "-",
                      text=f"table {nft_family} calico {{\nchain filter-cali-pro-kns.default {{\n}}\n{blocks}}}\n")


def _runs(host: Node, dataplane: str, size: int, folder: Path) -> Iterator[tuple[str, Times, Times]]:
    """Yield the name of each run, its times, and those of the tools alone."""
    mappings = [{"external": f"198.18.{number // 250}.{number % 250 + 1}",
                 "internal": f"10.244.{number // 250}.{number % 250 + 1}"} for number in range(size)]
    changed = [*mappings[:size // 2], {**mappings[size // 2], "internal": "10.245.0.1"}, *mappings[size // 2 + 1:]]
    read = (["nft list table ip calico", "nft list table ip6 calico"] if dataplane == "nftables"
            else [host.tool(family, "-save") for family in ("ipv4", "ipv6")])
    for name, before, after in (("first load", None, mappings), ("no change", mappings, mappings),
                                ("one change", mappings, changed)):
        # Later runs detect the dataplane from the rules.
        run = _run_module(host, folder, after, dataplane=None if before else dataplane)
        assert run["changed"] == (before != after)
        assert not run["inputs" if dataplane == "nftables" else "scripts"], "the module has detected another dataplane"
        commands = list(read)
        if run["changed"]:
            _run_module(host, folder, before, dataplane)
            inputs = [("nft -f", text) for text in run["scripts"]]
            inputs += [(f"{host.tool(family, '-restore')} --noflush", text) for family, text in run["inputs"]]
            for number, (command, text) in enumerate(inputs):
                (folder / str(number)).write_text(text)
                commands.append(f"{command} {folder}/{number}")
        yield name, Times(run["seconds"], run["cpu_with_tools"]), _time(host, " && ".join(commands), folder)


def _run_module(host: Node, folder: Path, mappings: list[dict[str, str]] | None,
                dataplane: str | None) -> dict[str, Any]:
    """Run the module, for None with ``state: absent``, and return what ``measure_run.py`` prints."""
    arguments: dict[str, Any] = {"state_dir": str(folder / "state"),
                                 **({"dataplane": dataplane} if dataplane else {})}
    arguments.update({"state": "absent"} if mappings is None else {"mappings": mappings})
    (folder / "arguments.json").write_text(json.dumps(arguments))
    run: dict[str, Any] = json.loads(host.exec(sys.executable, str(_HERE / "measure_run.py"),
                                               str(folder / "arguments.json"), "floating_ip"))
    return run


def _time(host: Node, commands: str, folder: Path) -> Times:
    started, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
    host.exec("sh", "-c", f"exec >{folder}/output; {commands}")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return Times(time.monotonic() - started, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)


if __name__ == "__main__":
    main([int(word) for word in sys.argv[1:]] or [1000])
