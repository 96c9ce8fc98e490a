# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds Kubernetes objects for tests, and renders kube-proxy's rules for them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.finding import text_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import (
    endpoint_chain,
    port_hash,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, DesiredState

#: Minor versions of kube-proxy, the oldest first.
VERSIONS = tuple(name for name, version in PROXY_VERSIONS.items() if not version.patches)
SINCE_1_30 = tuple(version for version in VERSIONS if version >= "1.30")
NEWEST = VERSIONS[-1]

Object = dict[str, Any]


def service(
    name: str = "web",
    namespace: str = "default",
    ports: list[Object] | None = None,
    lb: Sequence[Any] = (),
    labels: dict[str, str] | None = None,
    annotations: dict[str, str] | None = None,
    **spec: Any,
) -> Object:
    """Return a Service. ``lb``: load balancer IPs or complete ingress entries. ``spec``: further fields of the spec."""
    ingress = [entry if isinstance(entry, dict) else {"ip": entry} for entry in lb]
    spec.setdefault("type", "LoadBalancer" if lb else "ClusterIP")
    spec.setdefault("clusterIP", "10.96.0.10")
    spec["ports"] = ports if ports is not None else [{"name": "http", "port": 80, "protocol": "TCP"}]
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": namespace, "labels": labels or {}, "annotations": annotations or {}},
        "spec": spec,
        "status": {"loadBalancer": {"ingress": ingress}},
    }


def endpoint(
    *addresses: str,
    node: str | None = None,
    zones: Sequence[str] = (),
    nodes: Sequence[str] = (),
    **conditions: bool,
) -> Object:
    """Return an endpoint for :func:`endpoint_slice`. ``zones`` and ``nodes`` are topology hints."""
    entry: Object = {"addresses": list(addresses), "conditions": conditions}
    if node:
        entry["nodeName"] = node
    if zones or nodes:
        entry["hints"] = {"forZones": [{"name": zone} for zone in zones], "forNodes": [{"name": one} for one in nodes]}
    return entry


def endpoint_slice(
    *endpoints: Any,
    name: str = "web-a",
    service_name: str = "web",
    namespace: str = "default",
    port: int = 8080,
    port_name: str | None = "http",
    protocol: str = "TCP",
    address_type: str = "IPv4",
) -> Object:
    """Return an EndpointSlice with one port. ``endpoints``: results of :func:`endpoint`, or addresses."""
    entries = [endpoint(one) if isinstance(one, str) else one for one in endpoints]
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "addressType": address_type,
        "metadata": {"name": name, "namespace": namespace, "labels": {"kubernetes.io/service-name": service_name}},
        "ports": [{"name": port_name, "port": port, "protocol": protocol}],
        "endpoints": entries,
    }


def kubernetes_node(name: str, labels: Any = None, addresses: Any = (), version: str = "", ready: str = "") -> Object:
    """Return a Node. ``version``: version of the kubelet. ``ready``: status of the condition Ready, if it has one."""
    conditions = [{"type": "Ready", "status": ready, "reason": "KubeletReady"}] if ready else []
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": labels or {}},
        "status": {"addresses": addresses if isinstance(addresses, str) else list(addresses), "conditions": conditions,
                   "nodeInfo": {"kubeletVersion": version, "architecture": "amd64"}},
    }


class Rendered:
    """The desired state of one family, and warnings."""

    def __init__(self, state: DesiredState, warnings: list[str]) -> None:
        self.state = state
        self.warnings = list(map(text_of, warnings))

    def chain(self, table: str, name: str) -> list[str]:
        """Return the rules of a chain, which must exist."""
        return list(self.state.tables[table].chains[name].rules)

    def names(self, table: str, prefix: str = "") -> list[str]:
        """Return the names of chains with this prefix."""
        return sorted(name for name in self.state.tables[table].chains if name.startswith(prefix))

    def rules(self) -> list[str]:
        """Return the rules of all chains."""
        return [rule for table in self.state.tables.values() for chain in table.chains.values() for rule in chain.rules]

    def warned(self, *words: str) -> bool:
        """Return whether one of the warnings contains all these texts."""
        return any(all(word in warning for word in words) for warning in self.warnings)


def render(objects: list[Object], version: str = NEWEST, family: str = IPV4, **options: Any) -> Rendered:
    """Return the desired state for these objects and options of :class:`ProxyOptions`."""
    proxy_options = ProxyOptions(version=PROXY_VERSIONS[version], **options)
    cluster = read_cluster(objects, proxy_options.version)
    state, warnings = desired_state(cluster, proxy_options, family)
    return Rendered(state, [*cluster.warnings, *warnings])


def port_chain(kind: str, port_name: str = "default/web:http", protocol: str = "tcp") -> str:
    """Return the name of a service port's chain. ``kind``: SVC, SVL, EXT or FW."""
    return f"KUBE-{kind}-{port_hash(port_name, protocol)}"


def sep_chain(endpoint_text: str, port_name: str = "default/web:http", protocol: str = "tcp") -> str:
    """Return the name of an endpoint's chain. ``endpoint_text``: such as ``10.0.1.1:8080``."""
    return endpoint_chain(port_name, protocol, endpoint_text)


def running_pod(name: str, node: str, *addresses: str) -> Object:
    """Return a Pod. ``name`` is NAMESPACE/NAME."""
    namespace, _slash, name = name.partition("/")
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": namespace, "name": name},
            "spec": {"nodeName": node, "containers": [{"name": "main", "image": "main"}]},
            "status": {"phase": "Running", "podIPs": [{"ip": address} for address in addresses]}}
