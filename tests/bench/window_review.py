# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the review of a window beside a ping: ``python tests/bench/window_review.py [SERVICES [ROUNDS]]`` (as root).

Three dual-stack nodes have the gate on. One in ten Services has a node port. The window has eight edits, and the run is
``site.yml --check --diff``. The figures are medians of the CPU time of controller and nodes together.
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.builders import endpoint, endpoint_slice, kubernetes_node, service
from support.fleet import Fleet
from support.node import node

POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:244::/32", "masquerade": True}]
BEFORE = {
    "node_cluster": "cluster.json", "node_name": "{{ inventory_hostname }}", "number": "{{ node_name[-1] }}",
    "node_refuse": ["losses"], "node_prerequisites": False, "persistence_units": "never", "node_calico_nat": True,
    "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16", "fd00:244::/32"]}, "calico_nat_masq_pools": POOLS,
    "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"], "pod": 5, "calico_nat_floating_ip_mappings": [
        {"external": "198.51.100.1{{ number }}", "internal": "10.244.{{ number }}.{{ pod if number == '1' else 5 }}"}]}
WINDOW = {
    "kube_nat_detect_local": {"cidrs": ["10.244.0.0/15", "fd00:244::/32"]}, "pod": 6,
    "kube_nat_nodeport_addresses": ["192.0.2.0/24", "2001:db8::/64"], "calico_nat_service_loop_block_action": "reject",
    "calico_nat_masq_nat_outgoing_address": "192.0.2.2{{ number }}",
    "calico_nat_masq_pools": [*POOLS, {"cidr": "10.245.0.0/16", "masquerade": True}],
    "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12", "fd00:96::/108"]}


def export(services, moved):
    items = [kubernetes_node(f"node{number}") for number in (1, 2, 3)]
    for index in range(services):
        name, addresses = f"web{index}", [f"10.96.{index // 250}.{index % 250 + 1}", f"fd00:96::{index + 1}"]
        items.append(service(name, clusterIP=addresses[0], clusterIPs=addresses, ipFamilies=["IPv4", "IPv6"]))
        if index % 10 == 0:
            items[-1]["spec"].update(type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": 30000 + index}])
        last = 6 if index == moved else 10 + index % 240
        for family, form in (("IPv4", "10.244.{}.{}"), ("IPv6", "fd00:244:{}::{}")):
            items.append(endpoint_slice(*(endpoint(form.format(at, last), node=f"node{at}") for at in (1, 2)),
                                        name=f"{name}-{family.lower()}", service_name=name, address_type=family))
    return {"apiVersion": "v1", "kind": "List", "items": items}


def prepare(stack, folder, services):
    fleet = Fleet(folder, {f"node{number}": stack.enter_context(node()) for number in (1, 2, 3)}, **BEFORE)
    for number, host in enumerate(fleet.nodes.values(), 1):
        host.add_interface("eth0", [f"192.0.2.1{number}/24", f"192.0.2.2{number}/24", f"2001:db8::1{number}/64"])
        host.ip("route", "add", "default", "via", "192.0.2.1")
    play = {"hosts": "nodes", "gather_facts": False}
    fleet.write("ping.yml", [{**play, "tasks": [{"ansible.builtin.ping": None}]}])
    fleet.write("site.yml", [{**play, "roles": ["metal.nodenet.node"]}])
    fleet.write("cluster.json", export(services, moved=None))
    run(folder, "site.yml", "-e", '{"node_refuse": []}')
    fleet.write("cluster.json", export(services, moved=1))
    fleet.set_variables(**BEFORE | WINDOW)


def run(folder, *arguments):
    """Return the CPU seconds and the output of a playbook."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = subprocess.run(["ansible-playbook", "-i", "inventory.yml", *arguments], cwd=folder, text=True, timeout=1800,
                          env={**os.environ, "ANSIBLE_PIPELINING": "True"}, stdin=subprocess.DEVNULL,
                          capture_output=True, check=False)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, done.stdout


def main(services="100", rounds="3"):
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        prepare(stack, folder, int(services))
        pings = [run(folder, "ping.yml")[0] for _round in range(3)]
        reviews = [run(folder, "site.yml", "--check", "--diff") for _round in range(int(rounds))]
    summary = reviews[-1][1].partition("Summarise the changes]")[2].partition("\nTASK")[0]
    ping, review = statistics.median(pings), statistics.median(seconds for seconds, _output in reviews)
    print(f"{summary}\n{services} Services: review {review:.1f} s, ping {ping:.2f} s, ratio {review / ping:.1f}")
    assert "8 edits, 1 with a loss" in summary, "an edit is missing, or an effect has no cause"


if __name__ == "__main__":
    main(*sys.argv[1:])
