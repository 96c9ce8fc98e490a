# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure how fast a node counts the use of a loss: ``python tests/bench/loss_use.py [CONNECTIONS]`` (as root).

Each tracked connection has its own client, and all are lost, which is the worst case. The times are CPU seconds.
"""

from __future__ import annotations

import resource
import socket
import statistics
import subprocess
import sys
import time
from ipaddress import ip_address
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from ansible_collections.metal.nodenet.plugins.module_utils.review import causes
from ansible_collections.metal.nodenet.plugins.module_utils.review.outlook import outlook
from ansible_collections.metal.nodenet.plugins.module_utils.runs.module_run import validated_run
from support.harness.node import enter_namespace, node
from support.samples.builders import endpoint_slice, service


def listing_seconds():
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    subprocess.run(["conntrack", "-L"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def peak_mebibytes():
    return int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024


def measured(rows, find_use=causes.find_use):
    # This resets the peak.
    Path("/proc/self/clear_refs").write_text("5")
    memory, seconds = peak_mebibytes(), []
    for _round in range(3):
        start = time.process_time()
        use = find_use(rows)
        seconds.append(time.process_time() - start)
    growth = peak_mebibytes() - memory
    own, listing = statistics.median(seconds), statistics.median(listing_seconds() for _round in range(3))
    counted = sum(path["connections"] for paths in use["paths"].values() for path in paths)
    print(f"{counted} connections: {own:.2f} s and {growth:.1f} MiB more; conntrack -L {listing:.2f} s; "
          f"ratio {own / listing:.1f}. {use.get('unknown', '')}")
    return use


def main(connections=200_000):
    with node() as host, node() as clients:
        host.ip("link", "add", "eth0", "up", "type", "veth", "peer", "name", "eth0", "netns", clients.name)
        for own, address, other in ((host, "192.0.2.11", "192.0.2.1"), (clients, "192.0.2.1", "192.0.2.11")):
            own.exec("ip", "-batch", "-", text=f"link set eth0 up\naddr add {address}/24 dev eth0\n"
                                               f"route add default via {other}")
        clients.ip("route", "add", "local", "100.64.0.0/10", "dev", "lo")
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.netfilter.nf_conntrack_udp_timeout=3600")
        options = {"services": [service(ports=[{"name": "http", "port": 53, "protocol": "UDP"}])],
                   "state_dir": "/nonexistent", "allow_empty": True}
        assert host.module(endpoint_slices=[endpoint_slice("10.244.1.5", protocol="UDP")], **options)["changed"]
        enter_namespace(clients.name)
        for number in range(connections):
            with socket.socket(type=socket.SOCK_DGRAM) as client:
                client.bind((str(ip_address("100.64.0.1") + number), 5000))
                client.sendto(b"", ("10.96.0.10", 53))
        enter_namespace(host.name)
        causes.find_use = measured
        outlook([validated_run("kube_nat_chains", {**options, "endpoint_slices": []})], compares_all=True,
                edits={"kube_nat_chains": {"options": [], "is_followed": False}})


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
