# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the service that lets entries follow pods: ``python tests/bench/own_pods.py [SERVICES]`` (as root).

The node has 110 pods, which one egress entry selects, many processes, and kube-proxy's rules for 100 Services. A pod is
a network namespace with a file in the cache of the CNI. Its time begins when that file is written, which completes a
sandbox. It ends when the kernel reports the transaction with the pod's address, for a floating IP the last such one.
The CPU time includes the tools. The last figures are for the same node with an ingress entry that allows 50,000
networks, and for pods that start while a run writes 10,000 Services. The exit status is 1 if a figure exceeds its
limit.
"""

from __future__ import annotations

import json
import os
import re
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.namespaces import run_in
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip, ingress_filter
from bench.clusters import cluster
from bench.follow import cpu_seconds
from bench.loaded_node import many_processes
from support.fakes.kubelet import Kubelet, shown_name
from support.harness.agent import Agent
from support.harness.node import node
from support.harness.waiting import wait_until

_PODS, _NEW_PODS, _REST_SECONDS = 110, 30, 120
_NETWORKS, _MANY_SERVICES = 50_000, 10_000
_POD_NETWORK, _BILLING, _FLOATING_IP = "10.244.0.0/16", "192.0.2.31", "192.0.2.25"
#: The name of each figure, the name of its pods, and which of their transactions counts.
_KINDS = (("egress entry", "billing/job", 0), ("floating IP", "mail/smtp-0", -1))
#: Seconds in which the service ends an update, so that the next measurement does not wait for it.
_PAUSE_SECONDS = 0.5
#: Constants of linux/netlink.h, linux/netfilter/nfnetlink.h and asm/socket.h.
_NETLINK_NETFILTER, _NFTABLES_GROUP, _SO_RCVBUFFORCE = 12, 1 << 6, 33


class _PodNode:
    """The node with its pods and its service."""

    def __init__(self, services: int, cleanup: ExitStack) -> None:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self._host = cleanup.enter_context(node())
        self._host.add_interface("eth0", ["192.0.2.11/24", f"{_BILLING}/24"])
        self._host.ip("route", "add", "default", "via", "192.0.2.1")
        self._host.forward()
        cleanup.enter_context(many_processes(self._host))
        self._kubelet = Kubelet(self._host)
        cleanup.callback(self._kubelet.close)
        # No two are adjacent, so that no rule can join them to a range.
        self._addresses = (f"10.244.{number // 120}.{number % 120 * 2 + 2}" for number in range(10_000))
        for number in range(_PODS):
            self._kubelet.start(f"billing/old-{number}", next(self._addresses))
        self._agent, self._file = Agent(self._host, folder), folder / "cluster.json"
        self._write(services)
        [self.pid] = self._host.pod_followers()
        #: The time and the content of each message about changed rules.
        self._messages: list[tuple[float, bytes]] = []
        threading.Thread(target=self._listen, args=(self._subscribe(),), daemon=True).start()

    def _write(self, services: int) -> None:
        assert not self._agent.install().get("failed")
        self.export(services)
        self.write_services()
        mapping = {"external": _FLOATING_IP, "endpoint": "mail/smtp-0", "announce": True, "outgoing": True}
        self._run(module=floating_ip, mappings=[mapping], pod_networks=[_POD_NETWORK])
        self._run(module=egress_nat, entries=[{"from": "billing/*", "address": _BILLING}], pod_networks=[_POD_NETWORK])

    def _run(self, **options: object) -> None:
        result = self._host.module(node_name="node1", families=["ipv4"], **self._agent.options, **options)
        assert not result.get("failed"), result["msg"]

    def export(self, services: int) -> None:
        self._file.write_text(json.dumps({"kind": "List", "items": cluster(services, 5)}))

    def write_services(self) -> None:
        self._run(cluster=str(self._file), remote_src=True, layout="1.34")

    def allow(self, count: int) -> None:
        """Close a port to all but so many networks, of which no two are adjacent. 0 removes the entry."""
        allow = [f"198.{18 + (number >> 15)}.{number >> 7 & 255}.{(number & 127) * 2}" for number in range(count)]
        self._run(module=ingress_filter, entries=[{"ports": [9100], "allow": allow}] if count else [],
                  pod_networks=[_POD_NETWORK], refuse=[])
        self.wait_for_rest()

    def wait_for_rest(self) -> None:
        used = -1.0
        while (now := cpu_seconds(self.pid)) > used + 0.05:
            used = now
            time.sleep(2)

    def _subscribe(self) -> socket.socket:
        with open(f"/run/netns/{self._host.name}", "rb") as namespace:
            kernel = run_in(namespace.fileno(),
                            lambda: socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER))
        kernel.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, 1 << 24)
        kernel.bind((0, _NFTABLES_GROUP))
        return kernel

    def _listen(self, kernel: socket.socket) -> None:
        while message := kernel.recv(1 << 16):
            self._messages.append((time.monotonic(), message))

    def times_of(self, address: str, since: float) -> list[float]:
        """Return the seconds until each message with an address, as soon as there is one."""
        packed = socket.inet_aton(address)
        return wait_until(lambda: [when - since for when, message in self._messages
                                   if when > since and packed in message], f"{address} has a rule", 30)

    @contextmanager
    def new_pods(self, names: list[str]) -> Iterator[list[list[float]]]:
        """Start pods together, and yield the times of each. They end with the block."""
        addresses = [next(self._addresses) for _name in names]
        self._messages.clear()
        with ExitStack() as pods, ThreadPoolExecutor(len(names)) as threads:
            def start(name: str, address: str) -> float:
                pod = self._kubelet.start(name, address, shown=False)
                pods.callback(self._kubelet.end, name)
                started = time.monotonic()
                pods.enter_context(shown_name(pod, name, [address]))
                return started

            starts = list(threads.map(start, names, addresses))
            time.sleep(_PAUSE_SECONDS)
            yield list(map(self.times_of, addresses, starts))
        time.sleep(_PAUSE_SECONDS)


def _row(what: str, figure: float, unit: str, limit: float | None = None) -> bool:
    """Print a figure. Return whether it exceeds its limit."""
    is_exceeded = limit is not None and figure > limit
    print(f"{what:<64}{figure:>8.2f} {unit:<3}{'' if limit is None else limit:>6}{'  EXCEEDED' * is_exceeded}",
          flush=True)
    return is_exceeded


def _one_by_one(site: _PodNode, what: str, name: str, position: int) -> bool:
    cpu, times = cpu_seconds(site.pid), []
    for _number in range(_NEW_PODS):
        with site.new_pods([name]) as [seconds]:
            times.append(seconds[position] * 1000)
    is_exceeded = _row(f"{what}: median of {_NEW_PODS} new pods", median(times), "ms", 100)
    _row(f"{what}: the slowest of them", max(times), "ms")
    _row(f"{what}: CPU for the start and the end of one", (cpu_seconds(site.pid) - cpu) * 1000 / _NEW_PODS, "ms")
    return is_exceeded


def _together(site: _PodNode) -> bool:
    with site.new_pods([f"billing/job-{number}" for number in range(_NEW_PODS)]) as times:
        return _row(f"egress entry: the slowest of {_NEW_PODS} pods that start together",
                    max(seconds[0] for seconds in times) * 1000, "ms", 1000)


def _beside_run(site: _PodNode, what: str, name: str, position: int) -> bool:
    """Start one pod after the other, for as long as a run replaces the Services."""
    site.export(_MANY_SERVICES)
    times = []
    with ThreadPoolExecutor(1) as threads:
        run = threads.submit(site.write_services)
        while not run.done():
            with site.new_pods([name]) as [seconds]:
                times.append(seconds[position] * 1000)
        run.result()
    is_exceeded = _row(f"{what} beside a run: median of {len(times)} new pods", median(times), "ms", 100)
    _row(f"{what} beside a run: the slowest of them", max(times), "ms")
    return is_exceeded


def _at_rest(site: _PodNode) -> bool:
    time.sleep(5)
    cpu = cpu_seconds(site.pid)
    time.sleep(_REST_SECONDS)
    share = (cpu_seconds(site.pid) - cpu) / _REST_SECONDS
    [kibibytes] = re.findall(r"VmRSS:\s*(\d+)", Path(f"/proc/{site.pid}/status").read_text())
    return any([_row(f"at rest: share of a core in {_REST_SECONDS} seconds", share * 100, "%", 0.2),
                _row("at rest: resident memory", int(kibibytes) * 1024 / 1e6, "MB", 50)])


def main(services: int) -> bool:
    # With this variable of the tests, the service would load its compiled code from a cache.
    os.environ.pop("PYTHONPATH", None)
    with ExitStack() as cleanup:
        site = _PodNode(services, cleanup)
        print(f"{'':<64}{'figure':>8}{'limit':>10}")
        exceeded = [*(_one_by_one(site, *kind) for kind in _KINDS), _together(site), _at_rest(site)]
        site.allow(_NETWORKS)
        exceeded += [_one_by_one(site, f"{what}, long list", *pod) for what, *pod in _KINDS]
        site.allow(0)
        for kind in _KINDS:
            exceeded.append(_beside_run(site, *kind))
            site.export(services)
            site.write_services()
            site.wait_for_rest()
        return any(exceeded)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]) if sys.argv[1:] else 100))
