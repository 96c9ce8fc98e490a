# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the cost of real connections: ``python tests/bench/watch.py [HOSTS]`` (as root).

First, one watcher runs beside other traffic. Then verify runs with ``nodenet_connect``, on a healthy cluster and with
one node cut off in the switch. Nodes and pods are network namespaces, so this machine does the work of all of them.
"""

from __future__ import annotations

import json
import os
import resource
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from ansible_collections.metal.nodenet.plugins.module_utils.probes.model import ProbeRequest, WatchOrder
from ansible_collections.metal.nodenet.plugins.module_utils.sender.attempts import Connection
from support.drivers.probes import run_request
from support.harness.playbooks import write_inventory
from support.networks.tunnel_cluster import HOST_GW, tunnel_cluster

_PER_SECOND, _SECONDS, _PREFIX = 50_000, 10, 0x12345600


def beside_traffic(cluster, per_second):
    node = cluster.nodes["node2"]
    assert cluster.connects("client1", "10.96.0.2")
    run_request(node, ProbeRequest(watch=WatchOrder(_PREFIX, "bench", ["10.244.2.10"], 120)))
    with cluster.hosts["client1"].new_socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.connect(("10.244.2.10", 8080))
        start, sent = time.monotonic(), 0
        while (elapsed := time.monotonic() - start) < _SECONDS:
            if sent < elapsed * per_second:
                sent += bool(client.send(bytes(100)))
    run_request(cluster.nodes["node1"], ProbeRequest(tagged=[(_PREFIX, Connection("10.244.1.20", "10.96.0.2", 80))]))
    report = run_request(node, ProbeRequest(fetch="bench")).report
    print(f"{sent / _SECONDS:.0f} other packets a second for {_SECONDS} s: the watcher has received {report.received} "
          f"packets, of which {len(report.sightings)} are sightings, in {report.cpu_seconds:.3f} CPU seconds")


def verify(cluster, title):
    before, start = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]), time.monotonic()
    output = subprocess.run(["ansible-playbook", "-i", "inventory.yml", "metal.nodenet.verify", "-e",
                             "nodenet_connect=true"], cwd=cluster.folder, capture_output=True, text=True,
                            env={**os.environ, "ANSIBLE_PIPELINING": "True"}, check=False, timeout=3600).stdout
    cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    report = json.loads((cluster.folder / ".nodenet/verify.json").read_text())
    others = [name for name, node in report["nodes"].items() if node["verdict"] != "ok"]
    print(f"{title}: {time.monotonic() - start:.0f} s, {cpu:.0f} CPU seconds, {output.count('TASK [Open or check')} "
          f"rounds. Not ok: {others}", flush=True)


def main(hosts=100):
    with tempfile.TemporaryDirectory() as folder:
        # The first run shows what a watcher receives in any case: the watched connection, and ARP.
        for per_second in (0, _PER_SECOND):
            with tunnel_cluster(Path(folder), count=2) as cluster:
                beside_traffic(cluster, per_second)
        if not hosts:
            return
        with tunnel_cluster(Path(folder), HOST_GW, count=hosts) as cluster:
            write_inventory(cluster.folder, cluster.nodes, ansible_become=False, node_name="{{ inventory_hostname }}",
                            nodenet_cluster_file=str(cluster.cluster_file),
                            kube_nat_detect_local={"cidrs": ["10.244.0.0/16"]})
            verify(cluster, f"{hosts} healthy hosts")
            cluster.run("outside", "nft 'add table bridge lan; add chain bridge lan c { type filter hook forward "
                                   "priority -200; }; add rule bridge lan c iifname eth0-3 ether type ip drop'")
            verify(cluster, "node3 cut off")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
