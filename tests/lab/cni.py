# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hands the pods of the lab to CNIs that masquerade. ``support/networks/cnis.py`` describes them."""

from __future__ import annotations

import json
import os
import signal
import subprocess
from collections.abc import Mapping
from contextlib import ExitStack, suppress

from lab.cluster import Lab
from lab.network import NUMBERS, OUTSIDE, connect_pod, node_address
from support.harness.node import node
from support.networks.cnis import BRIDGE, CNIS, PodRanges

_POD_NETWORK = "10.244.0.0/16"
#: The last byte of the addresses of serverN and podN.
_FIXED_PODS = {"server": 10, "pod": 20}


class LabCni:
    """A started CNI on some nodes. Its pods are serverN, podN and those of :meth:`add_pod`."""

    def __init__(self, lab: Lab, names: Mapping[int, str], cleanup: ExitStack) -> None:
        """``names``: the CNI by the number of its node. ``cleanup`` undoes all but the rules and sets on the nodes."""
        self._lab = lab
        self._added: dict[str, ExitStack] = {}
        addresses = tuple(map(node_address, NUMBERS))
        self._cnis = {number: CNIS[name](lab.network[f"node{number}"], lab.ctl.folder,
                                         {"ipv4": PodRanges(_POD_NETWORK, f"10.244.{number}.0/24", addresses)})
                      for number, name in names.items()}
        for number, cni in self._cnis.items():
            # Otherwise the bridge would change its MAC address with its ports.
            [bridge] = json.loads(cni.node.ip("-json", "link", "show", BRIDGE))
            cni.node.ip("link", "set", BRIDGE, "address", bridge["address"])
            cni.start()
            for kind, last_byte in _FIXED_PODS.items():
                name = f"{kind}{number}"
                lab.network[name].ip("link", "delete", "eth0")
                cni.add_pod(name, lab.network[name], last_byte)
                cleanup.callback(self._hand_back, number, name)
            cni.node.ip("neighbour", "flush", "dev", BRIDGE)
        cleanup.callback(self._remove_added_pods)

    def restart(self, *numbers: int) -> None:
        """Restart the CNI's agent on these nodes, by default on all. The pods stay connected."""
        for number in numbers or self._cnis:
            self._cnis[number].start()

    def recreate_pods(self, number: int) -> None:
        """Connect the pods of a node again, as after a boot. They lose the addresses that a test has added."""
        for name in list(self._cnis[number].pods):
            self._cnis[number].recreate_pod(name)

    def add_pod(self, name: str, number: int, last_byte: int, host_ports: Mapping[int, int] | None = None,
                namespace: str = "default") -> str:
        """Create a pod with a process and a Pod, and return its address.

        It is then a host of the lab under this name. ``host_ports`` has the pod's port by host port, for TCP and UDP.
        """
        lab, cni, cleanup = self._lab, self._cnis[number], ExitStack()
        self._added[name] = cleanup
        network = lab.network[name] = cleanup.enter_context(node())
        cleanup.callback(lab.network.pop, name)
        address = cni.add_pod(name, network, last_byte, host_ports).addresses["ipv4"]
        cleanup.callback(cni.remove_pod, name)
        lab.nodes[f"node{number}"].add_pod(network)
        cleanup.callback(_end_processes, network.name)
        lab.run_pod(namespace, name, address, host_ports)
        cleanup.callback(lab.kubectl, "-n", namespace, "delete", "pod", name, "--force", "--ignore-not-found")
        return address

    def remove_pod(self, name: str) -> None:
        """Remove all that :meth:`add_pod` has created."""
        self._added.pop(name).close()

    def source_seen(self, pod: str) -> str | None:
        """Return the source that a server outside sees, or None if the pod cannot connect to it within ten seconds."""
        with self._lab.network["client"].listen(OUTSIDE, 0) as server, suppress(OSError):
            server.settimeout(10)
            with self._lab.network[pod].connect(*server.getsockname()), server.accept()[0] as connection:
                return str(connection.getpeername()[0])
        return None

    def _remove_added_pods(self) -> None:
        for name in list(self._added):
            self.remove_pod(name)

    def _hand_back(self, number: int, name: str) -> None:
        cni = self._cnis[number]
        pod = cni.remove_pod(name)
        connect_pod(name, pod.network, cni.node, pod.addresses["ipv4"])
        cni.node.ip("neighbour", "flush", "dev", BRIDGE)


def _end_processes(namespace: str) -> None:
    """Kill the processes in the network namespace of a pod."""
    for pid in subprocess.check_output(["ip", "netns", "pids", namespace], text=True).split():
        with suppress(ProcessLookupError):
            os.kill(int(pid), signal.SIGKILL)
