# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lab as tests use it. ``network.py`` lists its hosts, and ``objects.py`` its Services."""

from __future__ import annotations

import itertools
import json
import shutil
from collections.abc import Mapping
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from typing import Any

from lab import objects
from lab.churn import Churn, churn
from lab.control_plane import start_control_plane
from lab.controller import run_playbook, set_up_controller
from lab.machine import Machine, boot
from lab.network import NUMBERS, create_network, node_address
from lab.nodes import add_kubelet_chains, set_up_node
from lab.proxy import KubeProxy
from support.harness.playbooks import PlaybookRun
from support.harness.waiting import wait_until
from support.packets.traffic import replying_server, run_server

_MODES = {"node1": "nft", "node2": "legacy", "node3": "nftables"}


class Lab:
    """A cluster with a real API server and three nodes, and an Ansible controller."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        """Start the lab with its files and logs in ``folder``. ``cleanup`` removes it, also after a failed start."""
        cleanup.callback(shutil.rmtree, folder / "bin", ignore_errors=True)
        self.network = create_network(cleanup)
        self.ctl = cleanup.enter_context(boot("ctl", self.network["ctl"], folder))
        #: The directory in which commands on ctl run. Reports are in its ``.nodenet``.
        self.home = set_up_controller(self.ctl)
        self.api = start_control_plane(self.ctl, cleanup)
        self.nodes: dict[str, Machine] = {}
        self.proxies: dict[str, KubeProxy] = {}
        for number in NUMBERS:
            cleanup.enter_context(run_server(self.network[f"server{number}"], f"server{number}", objects.SERVER_PORT))
        self._start_nodes(folder, cleanup)

    def _start_nodes(self, folder: Path, cleanup: ExitStack) -> None:
        for item in objects.nodes():
            self.api.request("POST", "/api/v1/nodes", item)
        self.api.put(*objects.services())
        for number in NUMBERS:
            name = f"node{number}"
            self.nodes[name] = cleanup.enter_context(boot(name, self.network[name], folder, ("/home", "/root", "/tmp")))
            # The node has its own copy of this directory of the real machine.
            self.nodes[name].exec("rm", "-rf", "/var/lib/nodenet")
            set_up_node(self.nodes[name], node_address(number), self.home / ".ssh")
            add_kubelet_chains(self.nodes[name])
            self.proxies[name] = KubeProxy(self.nodes[name], self.api, _MODES[name])
            self.proxies[name].start()
        self.wait_until_delivering()

    def exec(self, host: str, *argv: str, text: str = "") -> str:
        """Run a command as root on ctl, a node, a pod or the client. It must succeed. Return its standard output.

        Pods and the client have only their own network: their files and processes are those of the real machine.
        """
        return {**self.network, **self.nodes, "ctl": self.ctl}[host].exec(*argv, text=text)

    def kubectl(self, *words: str, text: str = "") -> str:
        """Run kubectl as the administrator of the cluster. Return its standard output."""
        return self.ctl.exec("kubectl", *words, text=text)

    def playbook(self, name: str, *options: str, **variables: Any) -> PlaybookRun:
        """Run a playbook on ctl, see :func:`lab.controller.run_playbook`."""
        return run_playbook(self.ctl, name, *options, **variables)

    def set_endpoints(self, service: str, *addresses: str) -> None:
        """Replace the endpoints of a Service. Does not wait for kube-proxy."""
        self.api.put(objects.endpoints(service, addresses))

    def run_pod(self, namespace: str, name: str, address: str, host_ports: Mapping[int, int] | None = None) -> None:
        """Create a Pod, or create it again. An address 10.244.N.x is on nodeN."""
        ports = [{"hostPort": host_port, "containerPort": port, "protocol": protocol}
                 for host_port, port in (host_ports or {}).items() for protocol in ("TCP", "UDP")]
        spec = {"nodeName": f"node{address.split('.')[2]}",
                "containers": [{"name": name, "image": "none", "ports": ports}]}
        self.kubectl("-n", namespace, "delete", "pod", name, "--force", "--ignore-not-found")
        self.kubectl("-n", namespace, "run", name, "--image=none", "--overrides", json.dumps({"spec": spec}))
        self.kubectl("-n", namespace, "patch", "pod", name, "--subresource=status",
                     "-p", json.dumps({"status": {"phase": "Running", "podIP": address}}))

    def show_pod(self, name: str, host: str, address: str) -> None:
        """Let only the node of an address show a pod, which is the namespace of a host."""
        for node in self.nodes.values():
            is_here = node.name == f"node{address.split('.')[2]}"
            node.show_pod(name, self.network[host] if is_here else None, address)

    def churn(self, rate: float, services: int = len(objects.APPS)) -> AbstractContextManager[Churn]:
        """Change ``rate`` endpoints per second during a block, spread over so many Services."""
        return churn(self.api, rate, services)

    def probe(self, host: str, address: str, port: int, protocol: str = "tcp", source_port: int = 0) -> str | None:
        """Send a request from a host. Return the server that replies, "" if it is refused, or None after a second."""
        return replying_server(self.network[host], protocol, address, port, source_port)

    def wait_for_reply(self, server: str, host: str, address: str, port: int, protocol: str = "tcp") -> None:
        """Wait until this server replies to a request from a host."""
        wait_until(lambda: self.probe(host, address, port, protocol) == server,
                   f"{server} replies to {host} at {address}:{port}")

    def wait_until_delivering(self) -> None:
        """Wait until the cluster IPs and node ports of web1 to web3 work on all nodes."""
        for node, web in itertools.product(NUMBERS, NUMBERS):
            self.wait_for_reply(f"server{web}", f"pod{node}", f"10.96.0.8{web}", 80)
            self.wait_for_reply(f"server{web}", "client", node_address(node), 30080 + web)
