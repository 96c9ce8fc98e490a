# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows the lab's cluster for ``NODENET_ENDURANCE_MINUTES``, with churn and one fault after the other.

Each node of the lab, with its kube-proxy, gets a twin: a namespace with the same name and address that runs follow.
Kills and reboots happen in the first half only, so that the second half shows the memory of one process.
"""

from __future__ import annotations

import itertools
import json
import os
import re
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from statistics import median

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from conformance.saved_rules import sorted_rules, used_objects
from lab.cluster import Lab
from lab.network import NUMBERS, node_address
from lab.objects import SERVERS, endpoints
from live.binaries import KUBERNETES
from live.kube_proxy import NFTABLES, Proxy
from support.fakes.balancer import balancer
from support.fakes.cluster_api import HOST, PORT, TOKEN
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.harness.node import Node, node
from support.samples.builders import service

pytestmark = pytest.mark.spoils_lab

_SECONDS = 60 * float(os.environ.get("NODENET_ENDURANCE_MINUTES") or 0)
#: More than half of all Services.
_REPLACED = 80


class Twin:
    """A node that follows the lab's cluster through a balancer."""

    def __init__(self, lab: Lab, number: int, folder: Path, cleanup: ExitStack) -> None:
        self.name, self._address, self._lab = f"node{number}", node_address(number), lab
        self._original = lab.network[self.name]
        self._node = cleanup.enter_context(node(self._original.backend, NFTABLES if number == 3 else "iptables"))
        self._network, self._process = cleanup.enter_context(ExitStack()), cleanup.enter_context(ExitStack())
        #: Resident kilobytes of the current process after each fault.
        self.memory: list[int] = []
        folder.mkdir()
        self._agent = Agent(self._node, folder)
        self._connect()
        (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": list(lab.api.objects.values())}))
        result = self._node.module(
            cluster=str(folder / "cluster.json"), remote_src=True, node_name=self.name, mode=self._node.mode,
            layout=Proxy(KUBERNETES).layout, detect_local={"cidrs": ["10.244.0.0/16"]}, backend=self._node.backend,
            **self._agent.options)
        assert not result.get("failed"), result["msg"]
        (folder / "token").write_text(TOKEN)
        write_options(self._agent, folder, ca_file=str(lab.ctl.folder / "ca.crt"), min_sync_period=1)
        self.restart()

    def begin(self, fault: str) -> None:
        """Cause a fault, if it concerns the node or its balancer."""
        self.balancer.down = fault == "outage"
        if fault == "hang":
            self.balancer.hang()
        elif fault == "kill":
            self.restart()
        elif fault == "reboot":
            self.reboot()

    def restart(self) -> None:
        """Kill the program, and start it again."""
        self._process.close()
        self.program = self._process.enter_context(follower(self._agent))
        self.memory = []

    def reboot(self) -> None:
        """Replace the namespace by an empty one, and do what the systemd units do."""
        self._process.close()
        self._network.close()
        self._node.close()
        self._node.open()
        self._connect()
        self._agent.ok("restore")
        self.restart()

    def wait_until_equal(self, address: str) -> None:
        """Wait until the rules are those of kube-proxy and contain an address. Then measure the memory."""
        end = time.monotonic() + 300
        while (ours := self._rules(self._node)) != self._rules(self._original) or address not in str(ours):
            assert time.monotonic() < end, self.program.log[-3000:]
            time.sleep(1)
        status = Path(f"/proc/{self.program.process.pid}/status").read_text()
        self.memory.append(int(re.findall(r"VmRSS:\s+(\d+)", status)[0]))

    def _connect(self) -> None:
        self._node.add_interface("eth0", [f"{self._address}/24"])
        self.balancer = self._network.enter_context(
            balancer(self._node.listen(HOST, PORT), lambda: self._lab.network["ctl"].connect(HOST, PORT)))

    def _rules(self, one: Node) -> dict[str, object]:
        if self._node.mode == NFTABLES:
            return used_objects(parse_table(one.exec("nft", "list", "table", "ip", "kube-proxy")))
        return {f"{table} {chain}": rules for table, chains in sorted_rules(one.save("ipv4")).items()
                for chain, rules in chains.items() if table != "mangle"}


def _replace_services(lab: Lab, generation: int) -> None:
    for number in range(_REPLACED):
        if generation:
            for group, kind in (("api/v1", "services"), ("apis/discovery.k8s.io/v1", "endpointslices")):
                lab.api.request("DELETE", f"/{group}/namespaces/default/{kind}/g{generation - 1}-{number}")
        name = f"g{generation}-{number}"
        lab.api.put(service(name, ports=[{"name": "main", "port": 80, "protocol": "TCP"}],
                            clusterIP=f"10.97.{generation % 250}.{number + 1}"), endpoints(name, SERVERS))


@pytest.mark.skipif(not _SECONDS, reason="NODENET_ENDURANCE_MINUTES is not set")
@pytest.mark.timeout(_SECONDS + 1800)
def test_rules_stay_equal_and_memory_steady(lab: Lab, tmp_path: Path) -> None:
    generations = itertools.count()
    _replace_services(lab, next(generations))
    done: Counter[str] = Counter()
    with ExitStack() as cleanup:
        twins = [Twin(lab, number, tmp_path / str(number), cleanup) for number in NUMBERS]
        started, faults = time.monotonic(), itertools.cycle(("replace", "reboot", "outage", "kill", "hang"))
        while (elapsed := time.monotonic() - started) < _SECONDS:
            fault = next(faults)
            if fault in ("kill", "reboot") and elapsed > _SECONDS / 2:
                continue
            with lab.churn(2) as churn:
                for twin in twins:
                    twin.begin(fault)
                if fault in ("replace", "outage"):
                    _replace_services(lab, next(generations))
                time.sleep(30)
                for twin in twins:
                    twin.balancer.down = False
            # The churn undoes its changes, so only this one shows that a twin still follows.
            marker = f"10.244.2.{30 + sum(done.values()) % 200}"
            lab.set_endpoints("web2", marker)
            for twin in twins:
                twin.wait_until_equal(marker)
            done.update({fault: 1, "endpoint changes": churn.changes})
            print(f"{time.monotonic() - started:.0f} s: {fault}, kB: {[twin.memory[-1] for twin in twins]}", flush=True)
        print(dict(done))
        for twin in twins:
            assert "Traceback" not in twin.program.log
            half = len(twin.memory) // 2
            assert not half or median(twin.memory[half:]) < 1.1 * max(twin.memory[:half]), (twin.name, twin.memory)
