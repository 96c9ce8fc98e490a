# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the playbook verify beside one ping task: ``python tests/bench/verify.py [HOSTS ...]`` (as root).

The cluster has Calico, 100 services, and a Node, a block and a Pod for each host. All hosts share one network
namespace, so this machine does the work of the controller and of all nodes. That namespace has a VXLAN tunnel with a
route, a neighbour and an FDB entry for each host. Ansible runs as it does for users, with pipelining and 5 forks.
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
from support.harness.fleet import Fleet, cluster
from support.harness.node import node
from support.samples.builders import kubernetes_node

_ROW = "{:>6} {:<8} {:>8} {:>8} {:>13} {:>7} {:>12}"
_PING = [{"hosts": "all", "gather_facts": False, "become": True, "tasks": [{"ansible.builtin.ping": None}]}]


def main(*sizes):
    print("CPU: seconds of all processes. /ping: CPU per host, divided by that of the first line\n")
    print(_ROW.format("hosts", "playbook", "seconds", "CPU", "CPU per host", "/ping", "main MiB"))
    ping = 0
    for size in sizes or (100, 1000):
        hosts = [f"node{number}" for number in range(1, size + 1)]
        objects = cluster([f"10.244.1.{number}" for number in range(5, 10)], services=100, nodes=())
        with node() as one, tempfile.TemporaryDirectory() as folder:
            add_pod_network(one, ["10.244.1.5", "10.244.1.6"], ["10.244.0.0/16"])
            objects["items"] += add_peers(one, hosts)
            fleet = Fleet(Path(folder), dict.fromkeys(hosts, one), node_name="{{ inventory_hostname }}",
                          nodenet_cluster_file="cluster.json", node_calico_nat=True)
            fleet.role("node", "--limit=node1", node_prerequisites=False, node_persistence=False,
                       nodenet_commit_confirm=False, node_cluster=str(fleet.write("cluster.json", objects))).ok()
            playbooks = {} if ping else {"ping": str(fleet.write("ping.yml", _PING))}
            for name, playbook in {**playbooks, "verify": "metal.nodenet.verify"}.items():
                seconds, cpu, memory = measure(folder, playbook)
                ping = ping or cpu / size
                print(_ROW.format(size, name, f"{seconds:.1f}", f"{cpu:.1f}", f"{cpu / size:.3f}",
                                  f"{cpu / size / ping:.2f}", f"{memory:.0f}"), flush=True)
            report = fleet.read(".nodenet/verify.json")
            assert report["counts"]["ok"] == size
            skipped = [finding["evidence"] for finding in report["findings"] if finding["code"] == "not-diagnosed"]
            assert not skipped, skipped
            assert all(report["summaries"][name]["tunnel ends"]["ipv4"][1] for name in hosts), "no tunnel was compared"


def add_peers(one, hosts):
    """Add a tunnel to the pods of all hosts, and return the objects that describe it.

    The hosts share the tunnel's device, so all have its MAC address, and the public address of one NAT gateway.
    """
    mac, public = "66:00:00:00:00:01", "198.51.100.1"
    blocks = [f"10.248.{at // 4}.{at % 4 * 64}" for at in range(len(hosts))]
    one.exec("ip", "-batch", "-", text="".join([
        f"link add vxlan.calico address {mac} up type vxlan id 4096 dstport 4789 dev eth0 nolearning\n",
        "link set pod0 mtu 1450\nlink set pod1 mtu 1450\n",
        *(f"neigh add {block} lladdr {mac} dev vxlan.calico\nroute add {block}/26 via {block} dev vxlan.calico onlink\n"
          for block in blocks)]))
    # Only the first entry is used, but a node of a real cluster has as many to read.
    one.exec("bridge", "-batch", "-", text="".join(
        f"fdb add 66:00:00:00:{at // 256:02x}:{at % 256:02x} dev vxlan.calico dst {public}\n"
        for at in range(1, len(hosts) + 1)))
    calico = {"apiVersion": "crd.projectcalico.org/v1"}
    items = [{**calico, "kind": "IPPool", "metadata": {"name": "blocks"},
              "spec": {"cidr": "10.248.0.0/16", "natOutgoing": True, "vxlanMode": "Always"}}]
    for name, block in zip(hosts, blocks):
        item = kubernetes_node(name, addresses=[{"type": "ExternalIP", "address": public}], ready="True")
        item["metadata"]["annotations"] = {"projectcalico.org/IPv4Address": f"{public}/32"}
        items += [item, {**calico, "kind": "BlockAffinity", "metadata": {"name": name},
                         "spec": {"node": name, "cidr": f"{block}/26", "state": "confirmed"}},
                  {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
                   "spec": {"nodeName": name, "containers": [{"name": "main"}]},
                   "status": {"phase": "Running", "podIP": block}}]
    return items


def measure(folder, playbook):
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
