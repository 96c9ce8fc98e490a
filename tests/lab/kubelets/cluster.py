# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The cluster with kubelets as tests use it. No link leads out of it, and it has no DNS.

    ctl 192.0.2.1       Ansible and kubectl
    node1 192.0.2.11    pods in 10.244.0.0/24, and the control plane
    node2 192.0.2.12    pods in 10.244.1.0/24

With two families, the nodes also have 2001:db8::11 and ::12, and their pods fd00:10:244::/64 and fd00:10:244:1::/64.

kube-proxy is kubeadm's DaemonSet, in iptables mode. ``workloads.yml`` has the Deployment and Service web
(10.96.0.80:80, node port 30080), whose pods reply with their name, and the DaemonSet client.
"""

from __future__ import annotations

import shutil
from collections.abc import Collection, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

from lab.controller import run_playbook, set_up_controller
from lab.kubelets import kubeadm
from lab.kubelets.images import write_image
from lab.kubelets.leftovers import machine_unchanged
from lab.kubelets.node import PROGRAMS, boot_node, start_kubelet
from lab.kubelets.programs import copy_programs
from lab.machine import SHARED, Machine, boot
from lab.network import CONTROLLER_ADDRESS, Network, node_address
from lab.nodes import set_up_node
from support.harness.playbooks import PlaybookRun
from support.harness.waiting import wait_until

#: Nodes get them in the order in which they join.
_POD_CIDRS = {1: "10.244.0.0/24", 2: "10.244.1.0/24"}
_POD_CIDRS_V6 = {1: "fd00:10:244::/64", 2: "fd00:10:244:1::/64"}
_GATEWAY_V6 = "2001:db8::fe"


class Cluster:
    """Two nodes with kubelet, containerd and sshd, and an Ansible controller."""

    def __init__(self, folder: Path, cleanup: ExitStack, dual_stack: bool = False,
                 ip_masq: Collection[int] = ()) -> None:
        """Start the cluster with its logs in ``folder``. ``cleanup`` removes it, also after a failed start.

        ``ip_masq``: the numbers of the nodes on which the plugin ``bridge`` masquerades.
        """
        own_names = cleanup.enter_context(machine_unchanged())
        cleanup.callback(shutil.rmtree, folder / PROGRAMS.name, ignore_errors=True)
        copy_programs(folder / PROGRAMS.name)
        network = self.network = Network(cleanup)
        network.add_host("ctl", CONTROLLER_ADDRESS)
        for number in _POD_CIDRS:
            network.add_node(number, _POD_CIDRS)
        #: The addresses of each node and the networks of its pods, by its number. IPv4 comes first.
        self.addresses = {number: [node_address(number)] for number in _POD_CIDRS}
        self.pod_cidrs = {number: [cidr] for number, cidr in _POD_CIDRS.items()}
        if dual_stack:
            self._add_ipv6()
        own_names += [str(folder), *(host.name for host in (network.switch, *network.hosts.values()))]

        self.ctl = cleanup.enter_context(boot("ctl", network.hosts["ctl"], folder))
        #: The directory in which commands on ctl run. Reports are in its ``.nodenet``.
        self.home = set_up_controller(self.ctl)
        self.nodes: dict[str, Machine] = {}
        for number, pod_cidrs in self.pod_cidrs.items():
            name = f"node{number}"
            self.nodes[name] = cleanup.enter_context(boot_node(name, network.hosts[name], folder))
            set_up_node(self.nodes[name], node_address(number), self.home / ".ssh")
            start_kubelet(self.nodes[name], self.addresses[number], pod_cidrs, number in ip_masq)
        self._start_kubernetes(dual_stack)
        self._start_workloads()

    def kubectl(self, *words: str, text: str = "") -> str:
        """Run kubectl as the administrator of the cluster. It must succeed. Return its standard output."""
        return self.ctl.exec("kubectl", *words, text=text)

    def exec(self, host: str, *argv: str, text: str = "") -> str:
        """Run a command as root on ctl or a node. It must succeed. Return its standard output."""
        return {**self.nodes, "ctl": self.ctl}[host].exec(*argv, text=text)

    def playbook(self, name: str, *options: str, **variables: Any) -> PlaybookRun:
        """Run a playbook on ctl, see :func:`lab.controller.run_playbook`."""
        return run_playbook(self.ctl, name, *options, **variables)

    def build_image(self, name: str, files: Mapping[str, str | Path], nodes: Sequence[str] = ()) -> str:
        """Put an image on these nodes (default: all). Return its name for pods, such as ``localhost/tools:1``.

        ``name`` needs a tag other than ``latest``, such as ``tools:1``. The image has busybox, and ``files`` with their
        libraries: ``{PATH_IN_THE_IMAGE: PATH_ON_THIS_MACHINE}``. Its default command waits.
        """
        image, archive = f"localhost/{name}", self.ctl.folder / "image.tar"
        try:
            write_image(archive, image, files)
            for node in nodes or self.nodes:
                self.exec(node, "ctr", "--namespace=k8s.io", "images", "import", str(SHARED / archive.name))
        finally:
            archive.unlink(missing_ok=True)
        return image

    def _add_ipv6(self) -> None:
        self.network.switch.ip("address", "add", f"{_GATEWAY_V6}/64", "dev", "cni0", "nodad")
        for number, cidr in _POD_CIDRS_V6.items():
            self.addresses[number].append(f"2001:db8::1{number}")
            self.pod_cidrs[number].append(cidr)
        for number in _POD_CIDRS_V6:
            host = self.network.hosts[f"node{number}"]
            host.exec("sysctl", "-qw", "net.ipv6.conf.all.forwarding=1", "net.bridge.bridge-nf-call-ip6tables=1")
            host.ip("address", "add", f"{self.addresses[number][1]}/64", "dev", "eth0", "nodad")
            host.ip("route", "add", "default", "via", _GATEWAY_V6)
            host.ip("route", "add", _POD_CIDRS_V6[3 - number], "via", self.addresses[3 - number][1])

    def _start_kubernetes(self, dual_stack: bool) -> None:
        first, *others = self.nodes.values()
        for name, files in kubeadm.node_images().items():
            self.build_image(name, files)
        for name, files in kubeadm.control_plane_images().items():
            self.build_image(name, files, [first.name])
        self.ctl.exec("install", "-D", "--mode=600", "/dev/stdin", ".kube/config",
                      text=kubeadm.create_cluster(first, others, dual_stack))

    def _start_workloads(self) -> None:
        wait_until(partial(self._succeeds, "get", "serviceaccount", "default"), "pods can be created")
        self.kubectl("apply", "--filename=-", text=Path(__file__).with_name("workloads.yml").read_text())
        self.kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=5m")
        for workload in ("deployment/web", "daemonset/client"):
            self.kubectl("rollout", "status", workload, "--timeout=5m")
        for pod in self.kubectl("get", "pods", "--selector=app=client", "--output=name").split():
            wait_until(partial(self._succeeds, "exec", pod, "--", "timeout", "3", "wget", "-qO-", "http://10.96.0.80"),
                       f"web replies to {pod}")

    def _succeeds(self, *words: str) -> bool:
        return self.ctl.run("kubectl", *words).returncode == 0
