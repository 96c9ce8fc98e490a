# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compare ``egress_nat`` with ``floating_ip``: ``python tests/bench/egress.py [WAY[:CASE] …]`` (as root).

200 entries select the 2,000 pods of 200 namespaces. In the case ``spread``, these are on 20 Nodes, and the 100 of the
measured node have network namespaces. In the case ``one node``, that node gets rules for all, and has no namespaces.
The same runs write 50 floating IPs with fixed addresses, which need no export.

The ways are ``module`` for the node's part alone, ``task`` for a play with one task, and ``role`` for the role node.
The default is ``module role:spread``. The figures of ``module`` are medians. The exit status is 1 if a run takes more
than twice the time of the floating IPs.
"""

from __future__ import annotations

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from ansible_collections.metal.nodenet.plugins.module_utils.pods.cluster_pods import ClusterPods
from ansible_collections.metal.nodenet.plugins.module_utils.pods.selection import pod_selectors, selected_pods
from support.harness.fleet import Fleet
from support.harness.node import node
from support.samples.builders import running_pod
from support.samples.many_entries import add_bridge, floating_ips

PODS, ENTRIES, FLOATING_IPS, MOST_RATIO = 2000, 200, 50, 2
BASE = "floating IPs"
#: The number of Nodes in each case of ``egress_nat``.
CASES = {"spread": 20, "one node": 1}
#: How often each way is repeated.
WAYS = {"module": 3, "task": 1, "role": 1}
#: Each run: whether it is a check, whether it has the changed input, and whether it changes something.
RUNS = {"first write, check": (True, False, True), "first write": (False, False, True),
        "no change": (False, False, False), "no change, check": (True, False, False),
        "one change, check": (True, True, True), "one change": (False, True, True)}
ADDRESSES = [f"192.0.2.{number}" for number in range(100, 120)]
ROW = "{:<7} {:<19} {:<13} {:>7} {:>6} {:>6}  {}"


def pod_address(number):
    """No two pods are adjacent, so that no rule can join them to a range."""
    return f"10.244.{number // 120}.{number % 120 * 2 + 2}"


def exported(node_count):
    nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
              "spec": {"podCIDRs": ["10.244.0.0/17" if number == 1 else f"10.244.{128 + number}.0/24"]},
              "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{10 + number}"}]}}
             for number in range(1, node_count + 1)]
    pods = []
    for number in range(PODS):
        place, position = divmod(number, PODS // node_count)
        address = f"10.244.{129 + place}.{position * 2 + 2}" if place else pod_address(position)
        pods.append(running_pod(f"team{number % ENTRIES}/pod{number}", f"node{place + 1}", address))
    return nodes, pods


class Case:
    """A new node, and the input of one case."""

    def __init__(self, cleanup, name):
        self._name, self._folder = name, Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self._host = cleanup.enter_context(node())
        add_bridge(self._host)
        self._host.exec("ip", "-batch", "-", text="\n".join(f"addr add {address}/24 dev eth0" for address in ADDRESSES))
        self._fleet = Fleet(self._folder, {"node1": self._host})
        if name == BASE:
            return
        self._nodes, self._pods = exported(CASES[name])
        self._fleet.write("nodes.json", {"apiVersion": "v1", "kind": "List", "items": self._nodes})
        self._fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": [*self._nodes, *self._pods]})
        if CASES[name] > 1:
            self._add_pods(cleanup, PODS // CASES[name])

    def _add_pods(self, cleanup, count):
        names = [f"{self._host.name}-{number}" for number in range(count)]
        cleanup.callback(subprocess.run, ["ip", "-force", "-batch", "-"], text=True, check=False,
                         input="\n".join(f"netns del {name}" for name in names))
        subprocess.run(["ip", "-batch", "-"], text=True, check=True,
                       input="\n".join(f"netns add {name}" for name in names))
        self._host.exec("ip", "-batch", "-", text="\n".join(
            f"link add port{number} up master cni0 type veth peer name eth0 netns {name}"
            for number, name in enumerate(names)))
        for number, name in enumerate(names):
            subprocess.run(["ip", "-n", name, "-batch", "-"], text=True, check=True,
                           input=f"addr add {pod_address(number)}/17 dev eth0\nlink set eth0 up")

    def _task(self, is_changed):
        """Return the module and its list."""
        if self._name == BASE:
            mappings = floating_ips(FLOATING_IPS)
            if is_changed:
                mappings[0]["internal"] = pod_address(FLOATING_IPS)
            return "floating_ip", {"mappings": mappings}
        entries = [{"from": f"team{number}/*", "to": [f"198.51.100.{number + 1}/32"],
                    "address": ADDRESSES[number % len(ADDRESSES)]} for number in range(ENTRIES)]
        if is_changed:
            entries[0]["address"] = ADDRESSES[1]
        return "egress_nat", {"entries": entries}

    def command(self, way, is_check, is_changed):
        """Write the input of a run, and return its command."""
        module, options = self._task(is_changed)
        arguments = {**options, "families": ["ipv4"], "node_name": "node1", "state_dir": str(self._folder / "state")}
        if way == "module":
            if self._name != BASE:
                # The controller looks the pods up, and leaves them out of the cluster file.
                own = ClusterPods.of([pod for pod in self._pods if pod["spec"]["nodeName"] == "node1"], has_all=True)
                arguments.update(cluster=str(self._folder / "nodes.json"), remote_src=True,
                                 named_pods=selected_pods(own, pod_selectors(options["entries"])))
            path = self._fleet.write("arguments.json", {**arguments, "default_refusal": {}, "_ansible_diff": is_check,
                                                        "_ansible_check_mode": is_check})
            return ["ip", "netns", "exec", self._host.name, sys.executable,
                    str(Path(__file__).with_name("measure_run.py")), str(path), module]
        cluster = {} if self._name == BASE else {"cluster": "cluster.json"}
        play = {"tasks": [{f"metal.nodenet.{module}": {**arguments, **cluster}}]}
        if way == "role":
            play = {"roles": ["metal.nodenet.node"]}
            self._set_variables(options)
        self._fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, **play}])
        return ["ansible-playbook", "-i", "inventory.yml", "site.yml", *(["--check", "--diff"] if is_check else [])]

    def _set_variables(self, options):
        own = {"node_calico_nat": False, "node_cluster": "cluster.json", "node_egress": options.get("entries")}
        if self._name == BASE:
            own = {"node_calico_nat": True, "calico_nat_masq_pools": [], "calico_nat_service_loop_block_cidrs": [],
                   "calico_nat_floating_ip_mappings": options["mappings"]}
        self._fleet.set_variables(node_kube_nat=False, node_families=["ipv4"], node_prerequisites=False,
                                  persistence_units="never", node_name="node1", nodenet_dir="reports", **own)

    def measure(self, way, is_check, is_changed, changes):
        """Return the seconds of a run, and the CPU seconds of all its processes."""
        command = self.command(way, is_check, is_changed)
        started, cpu = time.monotonic(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        done = subprocess.run(command, cwd=self._folder, text=True, stdin=subprocess.DEVNULL, capture_output=True,
                              timeout=600, check=False, env={**os.environ, "ANSIBLE_PIPELINING": "True"})
        times = time.monotonic() - started, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - cpu
        assert done.returncode == 0, done.stdout[-5000:] + done.stderr
        has_changed = json.loads(done.stdout)["changed"] if way == "module" else " changed=0 " not in done.stdout
        assert has_changed == changes, done.stdout[-5000:]
        if self._name != BASE and changes and not is_check:
            table = self._host.exec("nft", "list", "chain", "ip", "nodenet", "egress")
            assert all(pod_address(number) in table for number in range(PODS // CASES[self._name]))
        return times


def medians(way, names):
    """Return seconds and CPU seconds by run and case. The cases take turns, because the speed of a machine varies."""
    rounds = {}
    for _round in range(WAYS[way]):
        with ExitStack() as cleanup:
            cases = {name: Case(cleanup, name) for name in (BASE, *names)}
            for run, kind in RUNS.items():
                for name, case in cases.items():
                    rounds.setdefault((run, name), []).append(case.measure(way, *kind))
    return {key: tuple(map(median, zip(*times))) for key, times in rounds.items()}


def main(arguments):
    print(ROW.format("way", "run", "case", "seconds", "CPU", "ratio", ""))
    is_exceeded = False
    for argument in arguments:
        way, _colon, only = argument.partition(":")
        results = medians(way, [only] if only else list(CASES))
        for (run, name), (seconds, cpu) in results.items():
            ratio = seconds / results[run, BASE][0]
            is_exceeded |= ratio > MOST_RATIO
            print(ROW.format(way, run, name, f"{seconds:.2f}", f"{cpu:.2f}", f"{ratio:.1f}",
                             "EXCEEDED" if ratio > MOST_RATIO else "").rstrip(), flush=True)
    return is_exceeded


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or ["module", "role:spread"]))
