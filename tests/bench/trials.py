# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure what real connections add to a write: ``python tests/bench/trials.py [NODES [ROUNDS]]`` (as root).

Ten nodes by default have the Services and the twenty entries of ``expectations.py``, a client pod and a server pod.
``apply`` removes an endpoint of one Service or adds it again, in its default batches, with and without
``node_probe_expectations``. The figures are medians of the CPU time of controller and nodes. The servers count the
connections.
Last, a Service gets an endpoint that drops all packets, and a client on the canary measures the outage.
"""

from __future__ import annotations

import socket
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.expectations import ENTRIES, export, measure
from bench.window_review import PYTHON, run
from support.harness.fleet import Fleet
from support.harness.node import enter_namespace, node
from support.networks.tried_site import routed_pod
from support.packets.servers import CountingServers

APPLY, TRYING = ("metal.nodenet.apply", "-e", "node_probe_expectations=false"), ("-e", "node_probe_expectations=true")


def wire(stack, router, servers, at, nodes):
    host = stack.enter_context(node())
    router.ip("link", "add", f"n{at}", "up", "master", "lan", "type", "veth", "peer", "name", "eth0",
              "netns", host.name)
    host.exec("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
    host.exec("ip", "-batch", "-", text="\n".join([
        "link set eth0 up", f"addr add 192.0.2.{10 + at}/24 dev eth0", "route add default via 192.0.2.1",
        *(f"route add 10.244.{other}.0/24 via 192.0.2.{10 + other}" for other in range(1, nodes + 1) if other != at)]))
    pod = stack.enter_context(routed_pod(host, *(f"10.244.{at}.{last}" for last in range(2, 20))))
    # Without a listener or a process, it would count as abandoned.
    servers.start(stack.enter_context(routed_pod(host, f"10.244.{at}.200")), "0.0.0.0", 8080)
    servers.start(pod, "0.0.0.0", 8080)
    servers.start(host, "0.0.0.0", 6443)
    return host


def edited(objects, edit):
    """Return an export with other endpoints for one of the expected Services."""
    for item in objects["items"]:
        if (item["kind"], item["metadata"]["name"]) == ("EndpointSlice", "web4"):
            item["endpoints"] = edit(item["endpoints"])
    return objects


def prepare(stack, folder, servers, nodes):
    router = stack.enter_context(node())
    router.exec("ip", "-batch", "-", text="link add lan up type bridge\naddr add 192.0.2.1/24 dev lan")
    fleet = Fleet(folder, {f"node{at}": wire(stack, router, servers, at, nodes) for at in range(1, nodes + 1)},
                  node_cluster="cluster.json", node_name="{{ inventory_hostname }}", node_prerequisites=False,
                  persistence_units="never", node_families=["ipv4"], node_expect=ENTRIES, ansible_become=False,
                  kube_nat_detect_local={"cidrs": ["10.244.0.0/16"]}, nodenet_commit_confirm_timeout=900,
                  ansible_python_interpreter="{{ inventory_dir }}/python")
    (folder / "python").write_text(PYTHON)
    (folder / "python").chmod(0o755)
    fleet.write("ping.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [{"ansible.builtin.ping": None}]}])
    fleet.write("cluster.json", export(nodes))
    fleet.write("edited.json", edited(export(nodes), lambda endpoints: endpoints[1:]))
    enter_namespace(router.name)
    measure(folder, [*APPLY, "-e", "nodenet_serial=100%"])
    return fleet


def outage(fleet):
    """Return the seconds between the first and the last failed connection on the canary."""
    fleet.write("cluster.json", edited(fleet.read("cluster.json"), lambda _old: [{"addresses": ["198.18.0.1"]}]))
    failures = []
    with ThreadPoolExecutor(1) as thread:
        play = thread.submit(run, fleet.folder, *APPLY, *TRYING)
        while not play.done():
            with fleet.nodes["node1"].new_socket(socket.AF_INET, socket.SOCK_STREAM) as client:
                client.settimeout(0.1)
                if client.connect_ex(("10.96.0.5", 80)):
                    failures.append(time.monotonic())
            time.sleep(0.05)
    assert "1 rolled back" in play.result().output, play.result().output[-5000:]
    return failures[-1] - failures[0]


def main(nodes=10, rounds=3):
    runs = [["ping.yml"], [*APPLY, "-e", "node_cluster=edited.json"], [*APPLY, *TRYING]]
    with ExitStack() as stack:
        folder, servers = Path(stack.enter_context(tempfile.TemporaryDirectory())), CountingServers(stack)
        fleet = prepare(stack, folder, servers, nodes)
        costs = [[measure(folder, arguments) for arguments in runs] for _round in range(rounds)]
        ping, plain, trying = (sorted(column)[rounds // 2] for column in zip(*costs, strict=True))
        assert "20 expectations: 19 work, 1 not tried" in trying.output, trying.output[-5000:]
        for name, cost in (("ping", ping), ("apply", plain), ("with connections", trying)):
            print(f"{name}: {cost.seconds:.1f} s, of which nodes {cost.node_seconds:.1f} s")
        print(f"{nodes} nodes: the connections add {(trying.seconds - plain.seconds) / ping.seconds:.1f} pings. "
              f"A write opens {servers.clients.total() // rounds // nodes} for each node")
        print(f"A broken canary stays broken for {outage(fleet):.1f} s")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
