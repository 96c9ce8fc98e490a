# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real kube-proxy in the network namespace of a test node."""

from __future__ import annotations

import json
import os
import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from live.binaries import KUBERNETES, binary
from support.fakes.programs import process
from support.generators.random_states import Case
from support.harness.node import Node

NFTABLES = "nftables"
_SECONDS = 240
_MODES = {"cluster_cidr": "ClusterCIDR", "node_cidr": "NodeCIDR", "bridge_interface": "BridgeInterface",
          "interface_prefix": "InterfaceNamePrefix"}
_HAS_SYNCED = r"""exec 3<>/dev/tcp/127.0.0.1/10249 && printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3 &&
    grep -q '^kubeproxy_sync_proxy_rules_last_timestamp_seconds.* [1-9]' <&3"""


class Proxy(NamedTuple):
    """A kube-proxy to test with."""

    version: str
    mode: str = "iptables"
    #: The backend of the node's iptables.
    backend: str = "nft"

    @property
    def layout(self) -> str:
        """The minor version."""
        return ".".join(self.version.split(".")[:2])


_IPTABLES = [Proxy(version) for version in (os.environ.get("NODENET_LIVE_VERSIONS") or KUBERNETES).split()]
#: Each version in each of its modes.
PROXIES = [*_IPTABLES, *(one._replace(mode=NFTABLES) for one in _IPTABLES if PROXY_VERSIONS[one.layout].nftables_mode)]
#: The same, and with the other backend.
ALL_PROXIES = [*PROXIES, *(one._replace(backend="legacy") for one in _IPTABLES)]


@contextmanager
def kube_proxy(one: Node, proxy: Proxy, folder: Path, node_name: str, **configuration: Any) -> Iterator[None]:
    """Run kube-proxy on a node that runs an API server with the certificates in ``folder/pki``.

    The block begins when kube-proxy has written rules. ``configuration``: fields of KubeProxyConfiguration.
    """
    with start_kube_proxy(one, proxy, folder, node_name, **configuration) as program:
        end = time.monotonic() + _SECONDS
        while one.status("bash", "-c", _HAS_SYNCED):
            assert time.monotonic() < end and program.poll() is None, (folder / "log").read_text()[-5000:]
            time.sleep(0.1 + (time.monotonic() - end + _SECONDS) / 10)
        yield


@contextmanager
def start_kube_proxy(one: Node, proxy: Proxy, folder: Path, node_name: str, **configuration: Any) -> Iterator[Any]:
    """Do the same without waiting for the rules. The tools that kube-proxy has started end with it."""
    (folder / "config.json").write_text(json.dumps({
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "mode": proxy.mode,
        "hostnameOverride": node_name,
        "clientConnection": {"kubeconfig": str(folder / "pki/kubeconfig"), "contentType": "application/json",
                             "acceptContentTypes": "application/json"},
        # The limits of connection tracking belong to the whole machine.
        "conntrack": {"maxPerCore": 0, "min": 0},
        "iptables": {"minSyncPeriod": "0.1s"}, "nftables": {"minSyncPeriod": "0.1s"},
        **configuration}))
    command = [str(binary("kube-proxy", proxy.version)), f"--config={folder / 'config.json'}"]
    environment = {**os.environ, "PATH": f"{backend_tools(one.backend, folder)}:{os.environ['PATH']}"}
    with open(folder / "log", "a", encoding="utf-8") as log, process(
            one, command, stderr=log, env=environment, process_group=0) as program:
        try:
            yield program
        finally:
            with suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)


def configuration_of(case: Case) -> dict[str, Any]:
    """Return kube-proxy's configuration for the options of a recording."""
    config = case.config
    return {
        "clusterCIDR": ",".join(config.get("cluster_cidrs", [])),
        "detectLocalMode": _MODES[config["detect_local"]],
        "detectLocal": {"bridgeInterface": config.get("bridge_interface", ""),
                        "interfaceNamePrefix": config.get("interface_prefix", "")},
        "nodePortAddresses": config["nodeport_addresses"],
        "iptables": {"masqueradeAll": config["masquerade_all"], "masqueradeBit": config["masquerade_bit"],
                     "localhostNodePorts": config["localhost_nodeports"], "minSyncPeriod": "0.1s"},
        "nftables": {"masqueradeAll": config["masquerade_all"], "minSyncPeriod": "0.1s"},
        "ipvs": {"syncPeriod": "1h", **config.get("ipvs", {})},
    }


def backend_tools(backend: str, folder: Path) -> Path:
    """Return a directory in ``folder`` in which ``iptables`` and its relatives are those of a backend."""
    tools = folder / f"tools-{backend}"
    tools.mkdir(exist_ok=True)
    for name in (f"{tool}-{backend}{what}" for tool in ("iptables", "ip6tables") for what in ("", "-save", "-restore")):
        link = tools / name.replace(f"-{backend}", "")
        if not link.exists():
            link.symlink_to(shutil.which(name) or name)
    return tools
