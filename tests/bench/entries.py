# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure how the cost of effects grows: ``python tests/bench/entries.py [CASE[:DATAPLANE] …]`` (as root).

The cases are ``ranges``, ``floating_ips``, ``pools``, and the reviews ``review``, ``announced``, ``own_ports`` and
``one_pod``. The last three have mappings with ``announce`` and ``ports``: with three lists of ports, with another list
for each address, and for a single pod. Each case runs with a tenth of its entries, and with all. The node has its pods
on a bridge. In the case ``floating_ips``, each pod has the rules that the bridge plugin writes with ``ipMasq``. The
figures are the CPU seconds of all processes: those of a module's task on the node, with its default checks, or for a
review those of the whole ``site.yml --check``. The exit status is 1 if a limit is exceeded.
"""

from __future__ import annotations

import json
import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.fleet import Fleet
from support.harness.node import node
from support.samples.many_entries import (
    add_bridge,
    add_ip_masq,
    add_neighbours,
    announced_floating_ips,
    blocked_ranges,
    floating_ips,
    floating_ips_of_one_pod,
    floating_ips_with_own_ports,
    pools,
)

#: The module, its option, the function for the entries, their number, and the most CPU seconds.
CASES = {"ranges": ("service_loop_block", "cidrs", blocked_ranges, 1000, 2),
         "floating_ips": ("floating_ip", "mappings", floating_ips, 500, 2),
         "pools": ("calico_masq", "pools", pools, 1000, None),
         "review": ("", "calico_nat_floating_ip_mappings", floating_ips, 2000, 20),
         "announced": ("", "calico_nat_floating_ip_mappings", announced_floating_ips, 600, 15),
         "own_ports": ("", "calico_nat_floating_ip_mappings", floating_ips_with_own_ports, 600, 15),
         "one_pod": ("", "calico_nat_floating_ip_mappings", floating_ips_of_one_pod, 600, 15)}
#: Ten times the entries may cost so many times as much.
MOST_GROWTH = 12
RUNS = ("first write", "no change", "one change")
ROW = "{:<13} {:<9} {:<12} {:>7} {:>6} {:>7} {:>6} {:>6} {:>6}  {}"


def cpu_seconds(action):
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    action()
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def run_task(host, folder, module, arguments, changes):
    arguments = {"state_dir": str(folder / "state"), "families": ["ipv4"], **arguments}
    (folder / "arguments.json").write_text(json.dumps({**arguments, "default_refusal": {}}))
    output = host.exec(sys.executable, str(Path(__file__).with_name("measure_run.py")), str(folder / "arguments.json"),
                       module)
    assert json.loads(output)["changed"] == changes


def run_role(folder, *arguments):
    play = subprocess.run(["ansible-playbook", "-i", "inventory.yml", "site.yml", *arguments], cwd=folder, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=3600, check=False,
                          env={**os.environ, "ANSIBLE_PIPELINING": "True"})
    assert play.returncode == 0, play.stdout + play.stderr


def costs(case, dataplane, count):
    """Yield the CPU seconds of each of the runs. A review has only the first."""
    module, option, make_entries, *_limits = CASES[case]
    entries = make_entries(count + 1)
    with tempfile.TemporaryDirectory() as name, node() as host:
        folder = Path(name)
        add_bridge(host)
        if case in ("announced", "own_ports", "one_pod"):
            add_neighbours(host)
        if not module:
            fleet = Fleet(folder, {"node1": host}, node_kube_nat=False, node_calico_nat=True, node_families=["ipv4"],
                          node_prerequisites=False, persistence_units="never", calico_nat_dataplane=dataplane,
                          calico_nat_masq_pools=pools(1), **{option: entries[:count]})
            fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
            yield cpu_seconds(lambda: run_role(folder, "--check"))
            return
        if case == "floating_ips":
            add_ip_masq(host, [mapping["internal"] for mapping in entries])
        for listed, changes in ((entries[:count], True), (entries[:count], False), (entries, True)):
            arguments = {option: listed, "dataplane": dataplane}
            yield cpu_seconds(lambda: run_task(host, folder, module, arguments, changes))  # noqa: B023


def main(names):
    print(ROW.format("case", "dataplane", "run", "entries", "CPU", "entries", "CPU", "growth", "limit", ""))
    is_exceeded = False
    for name in names:
        case, _colon, only = name.partition(":")
        count, limit = CASES[case][3:]
        for dataplane in [only] if only else ["iptables", "nftables"]:
            few, many = (list(costs(case, dataplane, number)) for number in (count // 10, count))
            for run, small, large in zip(RUNS, few, many):
                is_over = large > min(MOST_GROWTH * small, limit or large)
                is_exceeded |= is_over
                print(ROW.format(case, dataplane, run, count // 10, f"{small:.2f}", count, f"{large:.2f}",
                                 f"{large / small:.1f}", limit or "", "EXCEEDED" if is_over else "ok"), flush=True)
    return is_exceeded


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or list(CASES)))
