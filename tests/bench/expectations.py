# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure what twenty expectations add to a review: ``python tests/bench/expectations.py [NODES [ROUNDS]]`` (as root).

30 nodes by default have IPv4 and 100 Services, whose pods are spread over all of them. The review has one edit.
The figures are medians of CPU time. It fails if the expectations cost more than two pings.
"""

from __future__ import annotations

import re
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.window_review import PYTHON, run
from support.harness.fleet import Fleet
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

ENTRIES = [{"from": "pods", "to": "outside"}, {"from": "pods", "to": "192.0.2.11:6443"},
           *({"from": source, "to": f"default/web{index}"}
             for index, source in enumerate(["outside"] * 4 + ["nodes"] * 4 + ["pods"] * 10))]
_REVIEW = ("site.yml", "--check", "--diff", "-e", "kube_nat_masquerade_all=true")
RUNS = {"ping": ("ping.yml",), "no expectations": _REVIEW, "20 expectations": (*_REVIEW, "-e", "@expect.json")}


def export(nodes):
    items = [{**kubernetes_node(f"node{at}", addresses=[{"type": "InternalIP", "address": f"192.0.2.{10 + at}"}]),
              "spec": {"podCIDRs": [f"10.244.{at}.0/24"]}} for at in range(1, nodes + 1)]
    for index in range(100):
        name, hosts = f"web{index}", sorted({(3 * index + step) % nodes + 1 for step in range(3)})
        exposed = {"type": "NodePort", "ports": [{"name": "http", "port": 80, "nodePort": 30000 + index}]}
        items += [service(name, clusterIP=f"10.96.0.{index + 1}", **(exposed if index < 4 else {})),
                  endpoint_slice(*(endpoint(f"10.244.{at}.{index + 2}", node=f"node{at}") for at in hosts),
                                 name=name, service_name=name)]
    return {"apiVersion": "v1", "kind": "List", "items": items}


def prepare(stack, folder, nodes):
    numbers = range(1, nodes + 1)
    fleet = Fleet(folder, {f"node{at}": stack.enter_context(node()) for at in numbers}, node_cluster="cluster.json",
                  node_name="{{ inventory_hostname }}", node_prerequisites=False, persistence_units="never",
                  node_families=["ipv4"], kube_nat_detect_local={"cidrs": ["10.244.0.0/16"]}, node_calico_nat=True,
                  calico_nat_masq_pools=[{"cidr": "10.244.0.0/16", "masquerade": True}],
                  ansible_python_interpreter="{{ inventory_dir }}/python-{{ inventory_hostname }}")
    for at, host in enumerate(fleet.nodes.values(), 1):
        (folder / f"python-node{at}").write_text(PYTHON)
        (folder / f"python-node{at}").chmod(0o755)
        host.add_interface("eth0", [f"192.0.2.{10 + at}/24"])
        host.add_interface("pods", [f"10.244.{at}.1/24"])
        host.exec("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        host.exec("ip", "-batch", "-", text="\n".join(["route add default via 192.0.2.1", *(
            f"route add 10.244.{other}.0/24 via 192.0.2.{10 + other}" for other in numbers if other != at)]))
    play = {"hosts": "nodes", "gather_facts": False}
    fleet.write("ping.yml", [{**play, "tasks": [{"ansible.builtin.ping": None}]}])
    fleet.write("site.yml", [{**play, "roles": ["metal.nodenet.node"]}])
    fleet.write("cluster.json", export(nodes))
    fleet.write("expect.json", {"node_expect": ENTRIES})
    measure(folder, ["site.yml", "-e", "nodenet_commit_confirm=false"])


def measure(folder, arguments):
    cost = run(folder, *arguments)
    assert set(re.findall(r" (?:failed|unreachable)=(\d+)", cost.output)) == {"0"}, cost.output[-5000:]
    assert "@expect.json" not in arguments or "20 expectations: 20 met" in cost.output, cost.output[-5000:]
    return cost


def main(nodes=30, rounds=3):
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        prepare(stack, folder, nodes)
        costs = [[measure(folder, arguments) for arguments in RUNS.values()] for _round in range(rounds)]
    ping, plain, expecting = medians = [sorted(column)[rounds // 2] for column in zip(*costs, strict=True)]
    for name, cost in zip(RUNS, medians, strict=True):
        print(f"{name}: {cost}")
    pings = (expecting.seconds - plain.seconds) / ping.seconds
    print(f"{nodes} nodes: 20 expectations add {pings:.1f} pings")
    assert pings <= 2, "the limit is two pings"


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
