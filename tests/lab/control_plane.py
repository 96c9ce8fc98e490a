# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""etcd, the API server with RBAC, and the controller manager, with the certificates and accounts of kubeadm."""

from __future__ import annotations

import yaml
from lab.machine import SHARED, Machine
from lab.network import CONTROLLER_ADDRESS
from lab.waiting import wait_until
from live.api_server import ClusterAdmin
from live.binaries import KUBERNETES, binary
from support.cluster_api import HOST, TOKEN

_PKI = "/etc/kubernetes/pki"
_ADMIN = "/etc/kubernetes/admin.conf"
_SERVICES = "10.96.0.0/12"
_KUBEADM = [
    {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "InitConfiguration",
     "localAPIEndpoint": {"advertiseAddress": CONTROLLER_ADDRESS},
     "nodeRegistration": {"name": "ctl", "criSocket": "unix:///run/none.sock"}},
    {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration", "kubernetesVersion": f"v{KUBERNETES}",
     "encryptionAlgorithm": "ECDSA-P256", "apiServer": {"certSANs": [HOST]},
     "networking": {"podSubnet": "10.244.0.0/16", "serviceSubnet": _SERVICES}},
    # The size of the connection tracking table belongs to the real machine.
    {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
     "conntrack": {"maxPerCore": 0}},
]


def start_control_plane(ctl: Machine) -> ClusterAdmin:
    """Start the programs. Write ``~/.kube/config`` for an administrator, and ``ca.crt`` in the lab's directory."""
    # kubeadm would use the certificates of a cluster that the real machine belongs to.
    ctl.exec("mount", "-t", "tmpfs", "-o", "X-mount.mkdir", "tmpfs", "/etc/kubernetes")
    ctl.write("/run/kubeadm.yml", yaml.safe_dump_all(_KUBEADM))
    _kubeadm(ctl, "certs", "all")
    _kubeadm(ctl, "kubeconfig", "all")
    ctl.exec("install", "-D", "--mode=600", _ADMIN, ".kube/config")
    ctl.exec("cp", f"{_PKI}/ca.crt", str(SHARED))
    admin = _start_api_server(ctl)
    # This phase also grants the administrator's permissions.
    _kubeadm(ctl, "addon", "kube-proxy")
    ctl.start("controller-manager", str(binary("kube-controller-manager")), f"--kubeconfig={_ADMIN}",
              "--leader-elect=false", "--secure-port=0", "--controllers=serviceaccount-token,serviceaccount",
              f"--service-account-private-key-file={_PKI}/sa.key", f"--root-ca-file={_PKI}/ca.crt")
    wait_until(lambda: admin.request("GET", "/api/v1/namespaces/default/serviceaccounts")["items"],
               "the controller manager has created a ServiceAccount")
    return admin


def _start_api_server(ctl: Machine) -> ClusterAdmin:
    ctl.write("/run/tokens.csv", f"{TOKEN},admin,admin,system:masters\n")
    etcd = ctl.start("etcd", str(binary("etcd")), "--data-dir=/run/etcd")
    server = ctl.start(
        "apiserver", str(binary("kube-apiserver")), f"--etcd-servers=http://{HOST}:2379",
        f"--advertise-address={CONTROLLER_ADDRESS}", "--authorization-mode=Node,RBAC", "--allow-privileged",
        f"--service-cluster-ip-range={_SERVICES}", "--token-auth-file=/run/tokens.csv",
        f"--client-ca-file={_PKI}/ca.crt", f"--tls-cert-file={_PKI}/apiserver.crt",
        f"--tls-private-key-file={_PKI}/apiserver.key", "--service-account-issuer=https://lab.example",
        f"--service-account-key-file={_PKI}/sa.pub", f"--service-account-signing-key-file={_PKI}/sa.key")
    admin = ClusterAdmin(ctl.network, ctl.folder)

    def is_ready() -> bool:
        ctl.assert_running("etcd", etcd)
        ctl.assert_running("apiserver", server)
        return admin.is_ready()

    wait_until(is_ready, "the API server is ready")
    return admin


def _kubeadm(ctl: Machine, *phase: str) -> None:
    ctl.exec(str(binary("kubeadm")), "init", "phase", *phase, "--config=/run/kubeadm.yml")
