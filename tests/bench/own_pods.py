# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the service that lets entries follow pods: ``python tests/bench/own_pods.py [SERVICES]`` (as root).

The node has 110 pods, which one egress entry selects, many processes, and kube-proxy's rules for 100 Services. A pod is
a network namespace with a file in the cache of the CNI. Its time begins when that file is written, which completes a
sandbox. It ends when the kernel has the pod's address, for a floating IP in both tables. The script looks every 2 ms.
The CPU time includes the tools. The last figures are for the same node with an ingress entry that allows 50,000
networks, and for pods that start while a run writes 10,000 Services. The exit status is 1 if a figure exceeds its
limit.
"""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from itertools import pairwise
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import lock_time
from ansible_collections.metal.nodenet.plugins.module_utils.felix.names import FIP_DNAT
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import nf_tables as nf
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.namespaces import run_in
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    NETLINK_NETFILTER,
    Netlink,
    attribute,
    generation_on,
    name_attribute,
    table_request,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft_messages import fields_of
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.own_table import (
    INGRESS_MODULE,
    PREFIXES,
    TABLE,
)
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
#: The name of each figure, the name of its pods, and the number of transactions for one of them.
_KINDS = (("egress entry", "billing/job", 1), ("floating IP", "mail/smtp-0", 2))
#: Seconds in which the service ends an update, so that the next measurement does not wait for it.
_PAUSE_SECONDS = 0.5
_POLL_SECONDS = 0.002


def _rules_of_pods(link: Netlink) -> bytes:
    """Return the rules and elements that can have the address of a pod, as the kernel sends them."""
    own, nat = table_request("ip", TABLE), table_request("ip", "nat")
    sets = [fields_of(message)[nf.SET_NAME] for message in link.stream(nf.GET_SET, own)]
    requests = [(nf.GET_RULE, own), (nf.GET_RULE, nat + name_attribute(nf.RULE_CHAIN, FIP_DNAT)),
                *((nf.GET_ELEMENTS, own + attribute(nf.SET_NAME, name)) for name in sets
                  if not name.startswith(PREFIXES[INGRESS_MODULE].encode()))]
    messages: list[bytes] = []
    for request in requests:
        with suppress(FileNotFoundError):
            messages += link.stream(*request)
    return b"".join(messages)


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
        # Without systemd, this stands for the unit's CPUWeight.
        with suppress(FileNotFoundError):
            Path(f"/proc/{self.pid}/autogroup").write_text("-10")
        #: The time of each transaction, and the rules for pods after it.
        self._states: list[tuple[float, bytes]] = []
        self._namespace = os.open(f"/run/netns/{self._host.name}", os.O_RDONLY)
        cleanup.callback(os.close, self._namespace)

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

    def begin_run(self, threads: ThreadPoolExecutor) -> Future[None]:
        """Return when a run has the node's lock. Its fork would keep the pipes of a pod that starts with it open."""
        before, run = lock_time(self._agent.state), threads.submit(self.write_services)
        wait_until(lambda: lock_time(self._agent.state) != before, "the run has the lock", 60)
        return run

    def bare_write(self) -> float:
        """Return the seconds that iptables-restore needs for one rule in the table nat, in a chain that is not used."""
        def write(command: str) -> None:
            subprocess.run(["iptables-restore", "--noflush"], check=True, text=True,
                           input=f"*nat\n:BARE - [0:0]\n{command}\nCOMMIT\n")

        started = time.monotonic()
        run_in(self._namespace, lambda: write("-A BARE -j DNAT --to-destination 192.0.2.99"))
        seconds = time.monotonic() - started
        run_in(self._namespace, lambda: write("-X BARE"))
        return seconds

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

    def _watch(self, is_done: threading.Event) -> None:
        """Note the rules after each transaction. With a subscriber, the kernel would describe each rule of a run."""
        generation = 0
        with Netlink(NETLINK_NETFILTER) as link:
            while not is_done.wait(_POLL_SECONDS):
                if generation != (generation := generation_on(link)):
                    rules = _rules_of_pods(link)
                    self._states.append((time.monotonic(), rules))

    def times_of(self, address: str, since: float) -> list[float]:
        """Return the seconds until each transaction that has added an address."""
        counts = [(since, 0), *((when, rules.count(socket.inet_aton(address))) for when, rules in self._states)]
        return [when - since for (_earlier, before), (when, after) in pairwise(counts) if after > before]

    @contextmanager
    def new_pods(self, names: list[str], transactions: int = 1) -> Iterator[list[list[float]]]:
        """Start pods together, and yield the times of each. They end with the block."""
        addresses = [next(self._addresses) for _name in names]
        self._states, is_done = [], threading.Event()
        with ExitStack() as pods, ThreadPoolExecutor(len(names) + 1) as threads:
            def start(name: str, address: str) -> float:
                pod = self._kubelet.start(name, address, shown=False)
                pods.callback(self._kubelet.end, name)
                started = time.monotonic()
                pods.enter_context(shown_name(pod, name, [address]))
                return started

            watch = threads.submit(run_in, self._namespace, lambda: self._watch(is_done))
            try:
                starts = list(threads.map(start, names, addresses))
                wait_until(lambda: all(len(self.times_of(address, 0)) >= transactions for address in addresses),
                           "the pods have their rules", 30)
            finally:
                is_done.set()
            watch.result()
            time.sleep(_PAUSE_SECONDS)
            yield list(map(self.times_of, addresses, starts))
        time.sleep(_PAUSE_SECONDS)


def _row(what: str, figure: float, unit: str, limit: float | None = None) -> bool:
    """Print a figure. Return whether it exceeds its limit."""
    is_exceeded = limit is not None and figure > limit
    print(f"{what:<64}{figure:>8.2f} {unit:<3}{'' if limit is None else limit:>6}{'  EXCEEDED' * is_exceeded}",
          flush=True)
    return is_exceeded


def _one_by_one(site: _PodNode, what: str, name: str, transactions: int) -> bool:
    cpu, times = cpu_seconds(site.pid), []
    for _number in range(_NEW_PODS):
        with site.new_pods([name], transactions) as [seconds]:
            times.append(seconds[-1] * 1000)
    is_exceeded = _row(f"{what}: median of {_NEW_PODS} new pods", median(times), "ms", 100)
    _row(f"{what}: the slowest of them", max(times), "ms")
    _row(f"{what}: CPU for the start and the end of one", (cpu_seconds(site.pid) - cpu) * 1000 / _NEW_PODS, "ms")
    return is_exceeded


def _together(site: _PodNode) -> bool:
    with site.new_pods([f"billing/job-{number}" for number in range(_NEW_PODS)]) as times:
        return _row(f"egress entry: the slowest of {_NEW_PODS} pods that start together",
                    max(seconds[0] for seconds in times) * 1000, "ms", 1000)


def _beside_run(site: _PodNode, what: str, name: str, transactions: int) -> bool:
    """Start one pod after the other, for as long as a run replaces the Services."""
    site.export(_MANY_SERVICES)
    times = []
    with ThreadPoolExecutor(1) as threads:
        run = site.begin_run(threads)
        while not run.done():
            with site.new_pods([name], transactions) as [seconds]:
                times.append(seconds[-1] * 1000)
        run.result()
    is_exceeded = _row(f"{what} beside a run: median of {len(times)} new pods", median(times), "ms", 100)
    _row(f"{what} beside a run: the slowest of them", max(times), "ms")
    bare_seconds = median(site.bare_write() for _number in range(5))
    _row("after that run: a bare iptables-restore, median of 5", bare_seconds * 1000, "ms")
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
