# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pods whose names the node shows, in the cache of the CNI, as containerd and CRI-O write it.

A file names the network namespace of its pod, so the nodes of parallel tests can share the folder.
"""

from __future__ import annotations

import contextlib
import json
import secrets
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path

from support.harness.node import Node, node

CACHE = Path("/var/lib/cni/results")


@contextlib.contextmanager
def shown_name(pod: Node, name: str, addresses: Sequence[str]) -> Iterator[None]:
    """Let the node of a namespace show it as the pod NAMESPACE/NAME, with these addresses on its eth0."""
    namespace, _slash, pod_name = name.partition("/")
    sandbox = secrets.token_hex(32)
    path = CACHE / f"nodenet-test-{sandbox}-eth0"
    CACHE.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({
        "kind": "cniCacheV1", "containerId": sandbox, "ifName": "eth0", "networkName": "nodenet-test",
        "cniArgs": [["K8S_POD_NAMESPACE", namespace], ["K8S_POD_NAME", pod_name], ["K8S_POD_UID", str(uuid.uuid4())]],
        "result": {"interfaces": [{"name": "eth0", "sandbox": f"/var/run/netns/{pod.name}"}],
                   "ips": [{"address": f"{text}/{128 if ':' in text else 32}"} for text in addresses]}}))
    try:
        yield
    finally:
        path.unlink()


class Kubelet:
    """Starts and ends routed pods on one node. :meth:`close` ends all."""

    def __init__(self, host: Node) -> None:
        self.host = host
        self.pods: dict[str, Node] = {}
        self._stacks: dict[str, contextlib.ExitStack] = {}

    def start(self, name: str, *addresses: str, shown: bool = True) -> Node:
        """Start a pod. Without ``shown``, the node has only its namespace."""
        stack = self._stacks[name] = contextlib.ExitStack()
        pod = self.pods[name] = stack.enter_context(node())
        link, mac = f"cali{secrets.token_hex(4)}", "ee:ee:ee:ee:ee:ee"
        self.host.exec("ip", "-batch", "-", text="\n".join([
            f"link add {link} address {mac} up type veth peer name eth0 netns {pod.name}",
            *(f"route add {address} dev {link}" for address in addresses)]))
        stack.callback(self.host.status, "ip", "link", "del", link)
        commands = ["link set eth0 up"]
        for address in addresses:
            gateway, flag = ("fe80::1", "nodad") if ":" in address else ("169.254.1.1", "")
            commands += [f"addr add {address} dev eth0 {flag}", f"route add default via {gateway} dev eth0 onlink",
                         f"neigh add {gateway} lladdr {mac} dev eth0"]
        pod.exec("ip", "-batch", "-", text="\n".join(commands))
        if shown:
            stack.enter_context(shown_name(pod, name, addresses))
        return pod

    def end(self, name: str) -> None:
        """End a pod."""
        del self.pods[name]
        self._stacks.pop(name).close()

    def close(self) -> None:
        """End all pods."""
        for name in list(self.pods):
            self.end(name)
