# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""etcd, the API server with RBAC, and the controller manager, with the certificates and accounts of kubeadm."""

from __future__ import annotations

from contextlib import ExitStack

import yaml
from lab.machine import SHARED, Machine
from lab.network import CONTROLLER_ADDRESS
from live.api_server import ClusterAdmin, etcd, kube_apiserver
from live.binaries import KUBERNETES, binary
from support.fakes.cluster_api import HOST
from support.harness.waiting import wait_until

_PKI = "/etc/kubernetes/pki"
_ADMIN = "/etc/kubernetes/admin.conf"
_KUBEADM = [
    {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "InitConfiguration",
     "localAPIEndpoint": {"advertiseAddress": CONTROLLER_ADDRESS},
     "nodeRegistration": {"name": "ctl", "criSocket": "unix:///run/none.sock"}},
    {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration", "kubernetesVersion": f"v{KUBERNETES}",
     "encryptionAlgorithm": "ECDSA-P256", "apiServer": {"certSANs": [HOST]},
     "networking": {"podSubnet": "10.244.0.0/16", "serviceSubnet": "10.96.0.0/12"}},
    # The size of the connection tracking table belongs to the real machine.
    {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
     "conntrack": {"maxPerCore": 0}},
]


def start_control_plane(ctl: Machine, cleanup: ExitStack) -> ClusterAdmin:
    """Start the programs. Write ``~/.kube/config`` for an administrator, and ``ca.crt`` in the lab's directory."""
    # kubeadm would use the certificates of a cluster that the real machine belongs to.
    ctl.exec("mount", "-t", "tmpfs", "-o", "X-mount.mkdir", "tmpfs", "/etc/kubernetes")
    ctl.write("/run/kubeadm.yml", yaml.safe_dump_all(_KUBEADM))
    _kubeadm(ctl, "certs", "all")
    _kubeadm(ctl, "kubeconfig", "all")
    ctl.exec("install", "-D", "--mode=600", _ADMIN, ".kube/config")
    for source, name in (("ca.crt", "ca.crt"), ("apiserver.crt", "server.crt"), ("apiserver.key", "server.key")):
        ctl.exec("cp", f"{_PKI}/{source}", str(SHARED / name))
    cleanup.enter_context(etcd(ctl.network, ctl.folder))
    admin = cleanup.enter_context(kube_apiserver(
        ctl.network, ctl.folder, "--bind-address=0.0.0.0", f"--advertise-address={CONTROLLER_ADDRESS}",
        "--endpoint-reconciler-type=lease", "--allow-privileged"))
    # This phase also grants the administrator's permissions.
    install_kube_proxy(ctl)
    ctl.start("controller-manager", str(binary("kube-controller-manager")), f"--kubeconfig={_ADMIN}",
              "--leader-elect=false", "--secure-port=0", "--controllers=serviceaccount-token,serviceaccount",
              f"--service-account-private-key-file={SHARED}/server.key", f"--root-ca-file={_PKI}/ca.crt")
    wait_until(lambda: admin.request("GET", "/api/v1/namespaces/default/serviceaccounts")["items"],
               "the controller manager has created a ServiceAccount")
    return admin


def install_kube_proxy(ctl: Machine) -> None:
    """Create or restore the DaemonSet, the ConfigMap and the account of kube-proxy."""
    _kubeadm(ctl, "addon", "kube-proxy")


def _kubeadm(ctl: Machine, *phase: str) -> None:
    ctl.exec(str(binary("kubeadm")), "init", "phase", *phase, "--config=/run/kubeadm.yml")
