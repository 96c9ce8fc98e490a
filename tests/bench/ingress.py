# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The cost of ingress entries: ``python tests/bench/ingress.py [ENTRIES …]`` (as root).

Each entry has 25 networks of its own, so 200 have 5,000. Half of them are for node ports, and the others for one port
of 100 addresses each. The role ``node`` runs on one node with an export of 100 Services. The figures are the CPU
seconds of the controller and the node together, and the seconds until the table is back after a flush. The exit status
is 1 if a review of 200 entries takes more than 10 CPU seconds, or if the table is missing for more than 2 seconds.
"""

from __future__ import annotations

import os
import random
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.fleet import Fleet
from support.harness.node import node
from support.harness.waiting import wait_until
from support.networks.addressed_node import cluster_node
from support.samples.builders import endpoint_slice, service
from support.samples.many_entries import add_bridge

NETWORKS, SERVICES, MOST_CPU_SECONDS, MOST_OPEN_SECONDS = 25, 100, 10, 2
REVIEW = ("site.yml", "--check", "--diff")


def entries_of(count):
    """No two networks are adjacent, so that no set can join them."""
    numbers = iter(random.Random(count).sample(range(1 << 19), count * NETWORKS))
    entries = []
    for number in range(count):
        allow = [f"{64 + (own >> 15)}.{own >> 7 & 255}.{(own & 127) * 2}.0/24"
                 for own in (next(numbers) for _network in range(NETWORKS))]
        place = {"address": f"198.18.{number >> 8}.{number & 255}", "ports": [443]} if number % 2 else {
            "ports": [30000 + number, f"{30000 + number}/udp"]}
        entries.append({**place, "allow": allow})
    return entries


def exported():
    items = [cluster_node(1, "192.0.2.11")]
    for number in range(SERVICES):
        name = f"web{number}"
        items += [service(name, type="NodePort", clusterIP=f"10.96.1.{number + 1}",
                          ports=[{"name": "http", "port": 80, "nodePort": 30000 + number}]),
                  endpoint_slice(f"10.244.1.{number + 2}", name=name, service_name=name)]
    return {"apiVersion": "v1", "kind": "List", "items": items}


def cpu_seconds(fleet, *arguments):
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = subprocess.run(["ansible-playbook", "-i", "inventory.yml", *arguments], cwd=fleet.folder, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=900, check=False,
                          env={**os.environ, "ANSIBLE_PIPELINING": "True"})
    assert done.returncode == 0, done.stdout[-5000:] + done.stderr
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def seconds_open(host):
    host.exec("nft", "delete table ip nodenet")
    started = time.monotonic()
    wait_until(lambda: "table ip nodenet" in host.exec("nft", "list tables"), "the table is back", 60)
    return time.monotonic() - started


def measure(count):
    """Return the figure of each run."""
    with node() as host, tempfile.TemporaryDirectory() as folder:
        add_bridge(host)
        fleet, entries = Fleet(Path(folder), {"node1": host}), entries_of(count)
        fleet.write("cluster.json", exported())
        fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
        common = {"node_cluster": "cluster.json", "node_prerequisites": False, "persistence_units": "never"}
        fleet.set_variables(**common)
        cpu_seconds(fleet, "site.yml")
        if entries:
            fleet.set_variables(node_ingress=entries, **common)
        figures = {"first review": cpu_seconds(fleet, *REVIEW), "first write": cpu_seconds(fleet, "site.yml"),
                   "no change": cpu_seconds(fleet, "site.yml"), "audit": cpu_seconds(fleet, "metal.nodenet.verify")}
        if entries:
            figures["open"] = seconds_open(host)
            fleet.set_variables(node_ingress=[{**entry, "allow": entry["allow"][1:]} for entry in entries], **common)
            figures["review of edits"] = cpu_seconds(fleet, *REVIEW)
        return figures


def main(counts):
    is_exceeded = False
    for count in counts:
        figures = measure(count)
        print(f"{count:4} entries:", ", ".join(f"{run} {value:.1f}" for run, value in figures.items()), flush=True)
        if count == 200:
            is_exceeded = figures["open"] > MOST_OPEN_SECONDS or max(
                figures["first review"], figures["review of edits"]) > MOST_CPU_SECONDS
    return is_exceeded


if __name__ == "__main__":
    sys.exit(main(list(map(int, sys.argv[1:])) or [0, 2, 200, 400, 800]))
