# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kube-proxy of a node, with the configuration and the ServiceAccount that kubeadm gives it."""

from __future__ import annotations

import re
import shutil
from typing import Any

import yaml
from lab.machine import SHARED, SYSTEM_PATH, Machine
from live.api_server import ClusterAdmin
from live.binaries import KUBERNETES, binary
from live.kube_proxy import NFTABLES, backend_tools
from support.harness.waiting import wait_until

_API = "/api/v1/namespaces/kube-system"
_ACCOUNT = "/run/secrets/kubernetes.io/serviceaccount"
_FILES = "/var/lib/kube-proxy"
#: Older versions have one value for both address families.
_synced = re.compile(r"^kubeproxy_sync_proxy_rules_last_timestamp_seconds(\S*IPv4\S*)? [1-9]", re.MULTILINE).search


class KubeProxy:
    """Starts and stops kube-proxy. A mode is ``nft`` or ``legacy`` (iptables with this backend), or ``nftables``."""

    def __init__(self, node: Machine, api: ClusterAdmin, default_mode: str) -> None:
        self._node = node
        self._default_mode = default_mode
        self._pid = ""
        files = api.request("GET", f"{_API}/configmaps/kube-proxy")["data"]
        self._configuration = yaml.safe_load(files["config.conf"])
        token = api.request("POST", f"{_API}/serviceaccounts/kube-proxy/token", {"spec": {"expirationSeconds": 86400}})
        node.write(f"{_FILES}/kubeconfig.conf", files["kubeconfig.conf"])
        node.write(f"{_ACCOUNT}/token", token["status"]["token"])
        node.write(f"{_ACCOUNT}/ca.crt", (node.folder / "ca.crt").read_text())

    def start(self, mode: str = "", version: str = KUBERNETES, hostname: str = "", **configuration: Any) -> None:
        """Start or restart kube-proxy, and wait until it has written its IPv4 rules.

        ``hostname``: its ``--hostname-override``. ``configuration``: fields of KubeProxyConfiguration. Dictionaries are
        merged with those of kubeadm.
        """
        node, mode = self._node, mode or self._default_mode
        assert mode in ("nft", "legacy", NFTABLES), f"unknown mode: {mode}"
        self.stop()
        merged = {**self._configuration, "mode": NFTABLES if mode == NFTABLES else ""}
        for name, value in configuration.items():
            merged[name] = {**merged.get(name, {}), **value} if isinstance(value, dict) else value
        node.write(f"{_FILES}/config.conf", yaml.safe_dump(merged))
        # Nodes do not see the home directories of the real machine.
        program = node.folder / "bin" / version / "kube-proxy"
        if not program.exists():
            program.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(binary("kube-proxy", version), program)
        tools = backend_tools(node.network.backend if mode == NFTABLES else mode, node.folder)
        self._pid = node.start(
            "kube-proxy", "env", f"PATH={SHARED / tools.name}:{SYSTEM_PATH}", f"{SHARED}/bin/{version}/kube-proxy",
            f"--config={_FILES}/config.conf", f"--hostname-override={hostname or node.name}")
        wait_until(self._has_synced, f"kube-proxy on {node.name} has written its rules")

    def stop(self) -> None:
        """Kill kube-proxy if it runs. Its rules stay."""
        if self._pid and self._node.is_running(self._pid):
            self._node.exec("kill", "-KILL", self._pid)
            wait_until(lambda: not self._node.is_running(self._pid), f"kube-proxy on {self._node.name} has ended")
        self._pid = ""

    def freeze(self) -> None:
        """Suspend kube-proxy: the process exists, but neither answers nor writes rules."""
        self._node.exec("kill", "-STOP", self._pid)

    def thaw(self) -> None:
        """Let kube-proxy continue after :meth:`freeze`."""
        self._node.exec("kill", "-CONT", self._pid)

    def metrics(self) -> str:
        """Return the response to a request for the metrics. Raises OSError if kube-proxy does not answer."""
        with self._node.network.connect("127.0.0.1", 10249) as connection, connection.makefile() as response:
            connection.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
            return response.read()

    def _has_synced(self) -> bool:
        self._node.assert_running("kube-proxy", self._pid)
        try:
            metrics = self.metrics()
            # The service that follows the cluster has the same metric, and may still have the port.
            return bool(_synced(metrics)) and "nodenet_follow" not in metrics
        except OSError:
            return False
