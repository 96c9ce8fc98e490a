# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node with containerd, CNI plugins and a kubelet that waits for kubeadm."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from lab.kubelets import cgroups
from lab.machine import SHARED, SYSTEM_PATH, Machine, boot
from support.harness.node import Node
from support.harness.waiting import wait_until

#: The directory of ``copy_programs``.
PROGRAMS = SHARED / "bin"
_CONTAINERD = f"""\
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/busybox:1"
  restrict_oom_score_adj = true
  # It would load a profile into the kernel of the real machine.
  disable_apparmor = true
  cni.bin_dir = "{PROGRAMS}/cni"
"""
#: Like the kubelet's systemd unit, it tries again until kubeadm has written the configuration.
_KUBELET = """\
while sleep 0.5; do
    [ -f /var/lib/kubelet/config.yaml ] && [ -f /var/lib/kubelet/kubeadm-flags.env ] || continue
    . /var/lib/kubelet/kubeadm-flags.env
    kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \\
        --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS --node-ip="$0"
done
"""


@contextmanager
def boot_node(name: str, network: Node, folder: Path) -> Iterator[Machine]:
    """Run a machine with its own cgroups, devices and directories for containers."""
    with (cgroups.child_cgroups(network.name) as own_cgroups,
          boot(name, network, folder, ("/home", "/root", "/tmp"), own_cgroups) as node):
        try:
            node.environment["PATH"] = f"{PROGRAMS}:{SYSTEM_PATH}"
            node.exec("bash", "-s", *cgroups.hierarchies(), text=Path(__file__).with_name("isolate.sh").read_text())
            yield node
        finally:
            cgroups.thaw(own_cgroups)


def start_kubelet(node: Machine, addresses: Sequence[str], pod_cidrs: Sequence[str], ip_masq: bool) -> None:
    """Start containerd and the kubelet. Pods get an address of each of ``pod_cidrs`` on the bridge cni0."""
    node.write("/etc/cni/net.d/10-lab.conflist", json.dumps({"cniVersion": "1.0.0", "name": "lab", "plugins": [
        {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True, "ipMasq": ip_masq,
         "ipam": {"type": "host-local", "ranges": [[{"subnet": cidr}] for cidr in pod_cidrs]}},
        {"type": "portmap", "capabilities": {"portMappings": True}}]}))
    node.write("/etc/containerd/config.toml", _CONTAINERD)
    containerd = node.start("containerd", "containerd")
    node.start("kubelet", "sh", "-c", _KUBELET, ",".join(addresses))

    def answers() -> bool:
        node.assert_running("containerd", containerd)
        return node.run("ctr", "version").returncode == 0

    wait_until(answers, f"containerd on {node.name} answers")
