# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the playbook verify beside one ping task: ``python tests/bench/verify.py [HOSTS ...]`` (as root).

The cluster has Calico, 100 services and a Node for each host. All hosts share one network namespace, so this machine
does the work of the controller and of all nodes. Ansible runs as it does for users, with pipelining and 5 forks.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import resource

from bench.diagnosis import add_pod_network
from support.fleet import Fleet, cluster
from support.node import node

_ROW = "{:>6} {:<8} {:>8} {:>8} {:>13} {:>7} {:>12}"
_PING = [{"hosts": "all", "gather_facts": False, "become": True, "tasks": [{"ansible.builtin.ping": None}]}]


def main(*sizes):
    print("CPU: seconds of all processes. /ping: CPU per host, divided by that of the first line\n")
    print(_ROW.format("hosts", "playbook", "seconds", "CPU", "CPU per host", "/ping", "main MiB"))
    ping = 0
    for size in sizes or (100, 1000):
        hosts = [f"node{number}" for number in range(1, size + 1)]
        objects = cluster([f"10.244.1.{number}" for number in range(5, 10)], services=100, nodes=())
        objects["items"] += [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}} for name in hosts]
        with node() as one, tempfile.TemporaryDirectory() as folder:
            add_pod_network(one, ["10.244.1.5", "10.244.1.6"], ["10.244.0.0/16"])
            fleet = Fleet(Path(folder), dict.fromkeys(hosts, one), node_name="{{ inventory_hostname }}",
                          nodenet_cluster_file="cluster.json", node_calico_nat=True)
            fleet.role("node", "--limit=node1", tasks_from="modules", node_remember=False,
                       node_cluster=str(fleet.write("cluster.json", objects))).ok()
            playbooks = {} if ping else {"ping": str(fleet.write("ping.yml", _PING))}
            for name, playbook in {**playbooks, "verify": "metal.nodenet.verify"}.items():
                seconds, cpu, memory = _measure(folder, playbook)
                ping = ping or cpu / size
                print(_ROW.format(size, name, f"{seconds:.1f}", f"{cpu:.1f}", f"{cpu / size:.3f}",
                                  f"{cpu / size / ping:.2f}", f"{memory:.0f}"), flush=True)
            report = fleet.read(".nodenet/verify.json")
            assert report["counts"]["ok"] == size
            assert "not-diagnosed" not in {found["code"] for found in report["findings"]}


def _measure(folder, playbook):
    """Return seconds, CPU seconds, and the peak memory of Ansible's main process in MiB."""
    started, cpu, memory = time.monotonic(), _cpu(), 0
    with tempfile.TemporaryFile("w+") as output:
        process = subprocess.Popen(["ansible-playbook", "-i", "inventory.yml", playbook], cwd=folder, stdout=output,
                                   stderr=output, env={**os.environ, "ANSIBLE_PIPELINING": "True"})
        while process.poll() is None:
            peak = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())
            memory = int(peak[1]) / 1024 if peak else memory
            time.sleep(0.1)
        output.seek(0)
        assert process.returncode == 0, output.read()[-5000:]
    return time.monotonic() - started, _cpu() - cpu, memory


def _cpu():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
