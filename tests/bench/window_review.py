# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure a review beside a ping: ``python tests/bench/window_review.py [SERVICES [ROUNDS [NODES]]]`` (as root).

Up to 120 dual-stack nodes have the gate on. One in ten Services has a node port. The window has eight edits, and
the run is ``site.yml --check --diff``. The figures are those of the round with the median CPU time.
The controller's memory is the sum of the proportional set sizes of Ansible and its workers, sampled twice a second.
"""

from __future__ import annotations

import os
import re
import resource
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.fleet import Fleet
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:244::/32", "masquerade": True}]
BEFORE = {
    "node_cluster": "cluster.json", "node_name": "{{ inventory_hostname }}", "number": "{{ node_name[4:] }}",
    "ansible_python_interpreter": "{{ inventory_dir }}/python-{{ inventory_hostname }}",
    "node_refuse": ["losses"], "node_prerequisites": False, "persistence_units": "never", "node_calico_nat": True,
    "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16", "fd00:244::/32"]}, "calico_nat_masq_pools": POOLS,
    "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"], "pod": 5, "calico_nat_floating_ip_mappings": [
        {"external": "198.51.100.{{ 10 + number | int }}",
         "internal": "10.244.{{ number }}.{{ pod if number | int == 1 else 5 }}"}]}
WINDOW = {
    "kube_nat_detect_local": {"cidrs": ["10.244.0.0/15", "fd00:244::/32"]}, "pod": 6,
    "kube_nat_nodeport_addresses": ["192.0.2.0/24", "2001:db8::/64"], "calico_nat_service_loop_block_action": "reject",
    "calico_nat_masq_nat_outgoing_address": "192.0.2.{{ 130 + number | int }}",
    "calico_nat_masq_pools": [*POOLS, {"cidr": "10.245.0.0/16", "masquerade": True}],
    "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12", "fd00:96::/108"]}
#: The interpreter of a node. It writes two lines with CPU times for each execution.
PYTHON = f'#!/bin/sh\n{sys.executable} "$@"\nstatus=$?\ntimes >>"$0.times"\nexit $status\n'
TIME_LIMIT = 3600


class Cost(NamedTuple):
    seconds: float
    node_seconds: float
    megabytes: float
    executions: list[int]
    output: str
    wall_seconds: float

    def __str__(self):
        return (f"{self.seconds:.2f} s (nodes {self.node_seconds:.2f} s, "
                f"controller {self.seconds - self.node_seconds:.2f} s and {self.megabytes:.0f} MB), "
                f"{min(self.executions)} to {max(self.executions)} executions on each node; "
                f"it takes {self.wall_seconds:.0f} s")


def export(services, nodes, moved):
    items = [kubernetes_node(f"node{number}") for number in range(1, max(nodes, 2) + 1)]
    for index in range(services):
        name, addresses = f"web{index}", [f"10.96.{index // 250}.{index % 250 + 1}", f"fd00:96::{index + 1:x}"]
        items.append(service(name, clusterIP=addresses[0], clusterIPs=addresses, ipFamilies=["IPv4", "IPv6"]))
        if index % 10 == 0:
            items[-1]["spec"].update(type="NodePort",
                                     ports=[{"name": "http", "port": 80, "nodePort": 30000 + index // 10}])
        last = 6 if index == moved else 10 + index % 240
        for family, form in (("IPv4", "10.244.{}.{}"), ("IPv6", "fd00:244:{}::{}")):
            items.append(endpoint_slice(*(endpoint(form.format(at, last), node=f"node{at}") for at in (1, 2)),
                                        name=f"{name}-{family.lower()}", service_name=name, address_type=family))
    return {"apiVersion": "v1", "kind": "List", "items": items}


def prepare(stack, folder, services, nodes):
    fleet = Fleet(folder, {f"node{number}": stack.enter_context(node()) for number in range(1, nodes + 1)}, **BEFORE)
    for number, host in enumerate(fleet.nodes.values(), 1):
        (folder / f"python-node{number}").write_text(PYTHON)
        (folder / f"python-node{number}").chmod(0o755)
        host.add_interface("eth0", [f"192.0.2.{10 + number}/24", f"192.0.2.{130 + number}/24",
                                    f"2001:db8::{10 + number}/64"])
        host.ip("route", "add", "default", "via", "192.0.2.1")
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        # Without these pods, the review would report the floating IPs as without effect.
        for pod in (5, 6):
            host.add_interface(f"cali{pod}", [])
            host.ip("route", "add", f"10.244.{number}.{pod}", "dev", f"cali{pod}")
    play = {"hosts": "nodes", "gather_facts": False}
    fleet.write("ping.yml", [{**play, "tasks": [{"ansible.builtin.ping": None}]}])
    fleet.write("site.yml", [{**play, "roles": ["metal.nodenet.node"]}])
    fleet.write("cluster.json", export(services, nodes, moved=None))
    # One node shows what the gate costs before a first write. In a fleet, that would only delay the review.
    unguarded = ("site.yml", "-e", "nodenet_commit_confirm=false")
    first = run(folder, *unguarded) if nodes == 1 else run(folder, *unguarded, "-e", '{"node_refuse": []}')
    assert "failed=1" not in first.output, first.output
    print(f"first write {'with' if nodes == 1 else 'without'} the gate: {first}", flush=True)
    fleet.write("cluster.json", export(services, nodes, moved=1))
    fleet.set_variables(**BEFORE | WINDOW)


def megabytes_of(pid):
    """Return the memory of a process and its children."""
    kilobytes = 0
    with suppress(OSError):
        for process in (pid, *Path(f"/proc/{pid}/task/{pid}/children").read_text().split()):
            with suppress(OSError):
                sizes = Path(f"/proc/{process}/smaps_rollup").read_text()
                kilobytes += sum(map(int, re.findall(r"\nPss: +(\d+)", sizes)))
    return kilobytes / 1024


def run(folder, *arguments):
    """Run a playbook, and return its cost."""
    for path in folder.glob("*.times"):
        path.write_text("")
    before, megabytes, end = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]), 0, time.monotonic() + TIME_LIMIT
    with (folder / "output").open("w") as output, subprocess.Popen(
            ["ansible-playbook", "-i", "inventory.yml", *arguments], cwd=folder, stdin=subprocess.DEVNULL,
            stdout=output, stderr=subprocess.STDOUT, env={**os.environ, "ANSIBLE_PIPELINING": "True"}) as play:
        while play.poll() is None:
            if time.monotonic() > end:
                play.kill()
                raise TimeoutError(f"{arguments[0]} took more than {TIME_LIMIT} seconds")
            megabytes = max(megabytes, megabytes_of(play.pid))
            time.sleep(0.5)
    times = [path.read_text() for path in folder.glob("*.times")]
    on_nodes = sum(60 * int(minutes) + float(seconds)
                   for minutes, seconds in re.findall(r"(\d+)m([\d.]+)s", "".join(times)))
    return Cost(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, on_nodes, megabytes,
                [text.count("\n") // 2 for text in times], (folder / "output").read_text(),
                time.monotonic() - end + TIME_LIMIT)


def median_run(rounds, folder, *arguments):
    return sorted(run(folder, *arguments) for _round in range(rounds))[rounds // 2]


def main(services=100, rounds=3, nodes=3):
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        prepare(stack, folder, services, nodes)
        ping = median_run(3 if nodes < 10 else rounds, folder, "ping.yml")
        review = median_run(rounds, folder, "site.yml", "--check", "--diff")
    after_title = review.output.partition("Summarise the changes]")[2].partition("\n")[2]
    summary = re.split(r"\n(?:TASK|PLAY|ok:)", after_title)[0].strip()
    print(f"{summary}\n\nping: {ping}\nreview: {review}")
    print(f"{nodes} nodes, {services} Services: {review.seconds / ping.seconds:.1f} pings, "
          f"{len(summary.splitlines())} lines of summary")
    # A plan lists only 400 harmless changes, and the summary says so.
    counts = "8 edits, 1 with a loss" if services <= 300 else "8 edits"
    assert counts in summary and "unknown cause" not in summary, "an edit is missing, or an effect has no cause"


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
