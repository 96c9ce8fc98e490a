# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the guide's ``site.yml``: ``python tests/bench/rollout.py [NODES [LATE_NODES]]`` (as root).

Twelve nodes by default have 100 Services, Calico's masquerading and no pods. The edit blocks one range. Each figure is
the CPU time of controller and nodes in one run with five forks, divided by that of one ``ping`` task. The last one is
a check without changes after each node has got 200 floating IPs.

Then 30 nodes by default have a pod each, which keeps connecting to a server. All get a harmless edit,
and the last one also an outgoing address that the server drops. The figure is the longest outage of a pod.
"""

from __future__ import annotations

import re
import socket
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.clusters import cluster
from bench.window_review import PYTHON, run
from support.harness.first_steps import FILES
from support.harness.fleet import Fleet
from support.harness.node import enter_namespace, node
from support.networks.tried_site import routed_pod
from support.packets.servers import CountingServers

VARIABLES = {
    "node_cluster": "cluster.json", "node_name": "{{ inventory_hostname }}", "ansible_become": False,
    "node_prerequisites": False, "persistence_units": "never", "nodenet_dir": "reports", "node_refuse": ["losses"],
    "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]}, "node_probe_expectations": True, "node_calico_nat": True,
    "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
    "ansible_python_interpreter": "{{ inventory_dir }}/python-{{ inventory_hostname }}"}
#: For the writes that only prepare a measurement.
UNPROTECTED = '{"node_probe_expectations": false, "nodenet_commit_confirm": false, "node_refuse": []}'
EDIT = {"calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"]}
SERVER, PORT = "198.51.100.10", 5432
FLOATING_IPS = 200


def prepare(stack, nodes):
    """Return the router, and a fleet that has its first rules."""
    folder, router = Path(stack.enter_context(tempfile.TemporaryDirectory())), stack.enter_context(node())
    router.exec("ip", "-batch", "-", text=f"link add lan up type bridge\naddr add 192.0.2.1/24 dev lan\n"
                                          f"addr add {SERVER} dev lo")
    fleet = Fleet(folder, {f"node{at}": stack.enter_context(node()) for at in range(1, nodes + 1)}, **VARIABLES)
    for at, (name, host) in enumerate(fleet.nodes.items(), 11):
        router.ip("link", "add", name, "up", "master", "lan", "type", "veth", "peer", "name", "eth0",
                  "netns", host.name)
        host.exec("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        host.exec("ip", "-batch", "-", text=f"link set eth0 up\naddr add 192.0.2.{at}/24 dev eth0\n"
                                            "route add default via 192.0.2.1")
        (folder / f"python-{name}").write_text(PYTHON)
        (folder / f"python-{name}").chmod(0o755)
    objects = cluster(100, 5)
    fleet.write("cluster.json", {"kind": "List", "items": [item for item in objects if item["kind"] != "Node"]})
    (folder / "site.yml").write_text(FILES["site.yml"])
    fleet.write("ping.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [{"ansible.builtin.ping": None}]}])
    measure(fleet, "site.yml", "-e", UNPROTECTED)
    return router, fleet


def measure(fleet, *arguments):
    cost = run(fleet.folder, *arguments)
    assert set(re.findall(r" (?:failed|unreachable)=(\d+)", cost.output)) == {"0"}, cost.output[-5000:]
    return cost


def costs(nodes):
    with ExitStack() as stack:
        _router, fleet = prepare(stack, nodes)
        ping = measure(fleet, "ping.yml").seconds

        def row(name, *options):
            cost = measure(fleet, "site.yml", *options)
            print(f"{name:<26} {cost.seconds / ping:4.1f} x ping, {cost.seconds / nodes:4.2f} s for each node, "
                  f"{max(cost.executions)} executions, {cost.output.count('TASK [')} tasks, "
                  f"{len(cost.output.splitlines())} lines", flush=True)
            return cost.output

        print(f"{nodes} nodes, ping {ping / nodes:.2f} s for each node")
        row("no change, with --check", "--check")
        row("no change")
        fleet.set_variables(**VARIABLES, **EDIT)
        row("review of one edit", "--check")
        assert f"{nodes} nodes: {nodes} changed" in row("its pinned write", "-e", "nodenet_plan=reports/review.json")
        # Only the first guard of a node tries the agent.
        fleet.set_variables(**VARIABLES, calico_nat_service_loop_block_cidrs=["10.96.0.0/12", "10.96.0.0/16"])
        measure(fleet, "site.yml", "--check")
        later = row("a later pinned write", "-e", "nodenet_plan=reports/review.json")
        assert f"{nodes} nodes: {nodes} changed" in later
        add_floating_ips(fleet)
        row(f"{FLOATING_IPS} floating IPs, --check", "--check")


def add_floating_ips(fleet):
    """Give each node the routes of many pods, each with its floating IP, and write these."""
    (fleet.folder / "host_vars").mkdir()
    numbers = range(1, FLOATING_IPS + 1)
    for at, (name, host) in enumerate(fleet.nodes.items(), 1):
        host.exec("ip", "-batch", "-", text="\n".join(
            f"link add cali{number} up type veth peer name pod{number}\nlink set pod{number} up\n"
            f"route add 10.244.{at}.{number} dev cali{number}" for number in numbers))
        fleet.write(f"host_vars/{name}.yml", {"calico_nat_floating_ip_mappings": [
            {"external": f"198.18.{at}.{number}", "internal": f"10.244.{at}.{number}"} for number in numbers]})
    measure(fleet, "site.yml", "-e", UNPROTECTED)


def fails(pod):
    with pod.new_socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.settimeout(0.5)
        return bool(client.connect_ex((SERVER, PORT)))


def outage(nodes):
    with ExitStack() as stack:
        router, fleet = prepare(stack, nodes)
        pods = [stack.enter_context(routed_pod(host, f"10.244.{at}.10"))
                for at, host in enumerate(fleet.nodes.values(), 1)]
        servers, last = CountingServers(stack), f"node{nodes}"
        servers.start(router, SERVER, PORT)
        for pod in pods:
            # Without a listener or a process, it would count as abandoned.
            servers.start(pod, "0.0.0.0", 8080)
        fleet.nodes[last].ip("addr", "add", "192.0.2.250/24", "dev", "eth0")
        router.iptables("-A", "INPUT", "-s", "192.0.2.250", "-p", "tcp", "-j", "DROP")
        fleet.set_variables(**VARIABLES, **EDIT, node_expect=[{"from": "pods", "to": f"{SERVER}:{PORT}"}])
        (fleet.folder / "host_vars").mkdir()
        fleet.write(f"host_vars/{last}.yml", {"calico_nat_masq_nat_outgoing_address": "192.0.2.250"})
        enter_namespace(router.name)
        failures = [[] for _pod in pods]
        with ThreadPoolExecutor(1) as thread:
            play, turn = thread.submit(run, fleet.folder, "site.yml"), 0
            while not play.done():
                # The last pod is asked each time, and one of the others.
                for position in (nodes - 1, turn % nodes):
                    start = time.monotonic()
                    if fails(pods[position]):
                        failures[position] += [start, time.monotonic()]
                turn += 1
                time.sleep(0.05)
        output = play.result().output
        assert "rolled back" in output and not any(map(fails, pods)), output[-5000:]
        print(re.search(r"(?m)^\d+ nodes: \d+ changed.*", output)[0])
        print(f"The longest outage is {max(times[-1] - times[0] for times in failures if times):.1f} s")


def main(nodes=12, late_nodes=30):
    if nodes:
        costs(nodes)
    if late_nodes:
        outage(late_nodes)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
