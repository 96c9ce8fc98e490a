# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes a cluster of nodes with kubeadm. The control plane and kube-proxy run as pods."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import yaml
from lab.machine import Machine
from live.binaries import KUBERNETES, binary

_CONFIGURATION = [
    {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "InitConfiguration", "nodeRegistration": {"taints": []},
     # The preflight checks would pull images.
     "skipPhases": ["preflight", "addon/coredns"]},
    {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration", "kubernetesVersion": f"v{KUBERNETES}",
     "imageRepository": "localhost", "encryptionAlgorithm": "ECDSA-P256",
     # The packaged etcd is too old for kubeadm's manifest.
     "etcd": {"external": {"endpoints": ["http://127.0.0.1:2379"]}},
     "networking": {"podSubnet": "10.244.0.0/16", "serviceSubnet": "10.96.0.0/12"},
     "controllerManager": {"extraArgs": [{"name": "leader-elect", "value": "false"}]},
     "scheduler": {"extraArgs": [{"name": "leader-elect", "value": "false"}]}},
    {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs",
     "failSwapOn": False, "oomScoreAdj": 0, "resolvConf": "/etc/resolv.conf",
     # Disk and memory are those of the real machine.
     "evictionHard": {"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"},
     "imageGCHighThresholdPercent": 100},
    # The size of the connection tracking table belongs to the real machine.
    {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "oomScoreAdj": 0,
     "conntrack": {"maxPerCore": 0}},
]
_DUAL_STACK = {"podSubnet": "10.244.0.0/16,fd00:10:244::/56", "serviceSubnet": "10.96.0.0/12,fd00:10:96::/112"}

Images = dict[str, dict[str, str | Path]]


def control_plane_images() -> Images:
    """Return the files of the images that only the first node needs, by the name of the image."""
    return {f"{name}:v{KUBERNETES}": {f"/usr/local/bin/{name}": binary(name)}
            for name in ("kube-apiserver", "kube-controller-manager", "kube-scheduler")}


def node_images() -> Images:
    """Return the files of the images that all nodes need, by the name of the image."""
    iptables = {f"/usr/sbin/{tool}{action}": f"/usr/sbin/{tool}-nft{action}"
                for tool in ("iptables", "ip6tables") for action in ("", "-save", "-restore")}
    others = ["/usr/sbin/nft", "/usr/sbin/conntrack", "/etc/protocols", *map(str, Path("/usr/lib").glob("*/xtables"))]
    return {"busybox:1": {},
            f"kube-proxy:v{KUBERNETES}": {"/usr/local/bin/kube-proxy": binary("kube-proxy"), **iptables,
                                          **{path: path for path in others}}}


def create_cluster(first: Machine, others: Sequence[Machine], dual_stack: bool) -> str:
    """Start the control plane on the first node, and join the others. Return the administrator's kubeconfig."""
    first.start("etcd", "etcd", "--data-dir=/run/etcd", "--unsafe-no-fsync")
    documents = [{**document, "networking": _DUAL_STACK} if dual_stack and "networking" in document else document
                 for document in _CONFIGURATION]
    first.write("/run/kubeadm.yml", yaml.safe_dump_all(documents))
    first.exec("kubeadm", "init", "--config=/run/kubeadm.yml")
    join = first.exec("kubeadm", "token", "create", "--print-join-command").split()
    for node in others:
        node.exec(*join, "--skip-phases=preflight")
    return first.exec("cat", "/etc/kubernetes/admin.conf")
