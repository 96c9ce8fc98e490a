# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells which frontends of Services have endpoints. That needs no rules, so it can compare whole proposals."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.kube_proxy.versions import PROXY_NAME_LABEL
from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.store import ObjectStore, service_of
from .merge import port_identity

TRAFFIC_POLICIES = ("internalTrafficPolicy", "externalTrafficPolicy")


class ServiceFrontends:
    """The frontends of the Services among some objects."""

    def __init__(self, items: list[Any]) -> None:
        self.store = ObjectStore(items)
        #: The name and the protocol of the ports that have a ready endpoint, and the nodes of these, by Service.
        self._served: dict[ObjectKey | None, set[tuple[str, str]]] = defaultdict(set)
        self._nodes: dict[ObjectKey | None, set[str]] = defaultdict(set)
        for key, item in self.store.original("EndpointSlice").items():
            if ready := [endpoint for endpoint in mappings_among(item.get("endpoints"))
                         if value_at(endpoint, "conditions", "ready") is not False]:
                self._served[service_of(key, item)].update(map(_port_name, mappings_among(item.get("ports"))))
                self._nodes[service_of(key, item)].update(str(endpoint.get("nodeName")) for endpoint in ready)

    def has_endpoints(self, key: ObjectKey, port: ApiObject) -> bool:
        """Return whether a port of a Service has a ready endpoint."""
        return _port_name(port) in self._served.get(key, ())

    def frontends(self, key: ObjectKey) -> dict[str, bool]:
        """Return whether each frontend of a Service has endpoints. Other kinds have none."""
        service = self.store.get(key) if key.kind == "Service" else None
        spec = spec_of(service)
        if PROXY_NAME_LABEL in labels_of(service) or spec.get("type") == "ExternalName":
            return {}
        ingress = mappings_among(value_at(service, "status", "loadBalancer", "ingress"))
        addresses = [*(spec.get("clusterIPs") or [spec.get("clusterIP")])[1:], *(spec.get("externalIPs") or ()),
                     *(entry["ip"] for entry in ingress if entry.get("ip"))]
        frontends = {}
        for port in mappings_among(spec.get("ports")):
            number, protocol = port_identity(port)
            names = [f"port {number}/{protocol}", *(f"port {number}/{protocol} of {address}" for address in addresses)]
            if port.get("nodePort"):
                names.append(f"node port {port['nodePort']}/{protocol}")
            frontends.update(dict.fromkeys(names, self.has_endpoints(key, port)))
        return frontends

    def lost_in(self, after: ServiceFrontends, key: ObjectKey) -> frozenset[str]:
        """Return the frontends of a Service that have endpoints only before a change, and the nodes that lose them."""
        new = after.frontends(key)
        served = {name for name, is_served in self.frontends(key).items() if is_served}
        lost = {name for name in served if not new.get(name)}
        if served - lost:
            lost.update(f"the node {node}" for policy in TRAFFIC_POLICIES
                        for node in self.serving_nodes(key, policy) - after.serving_nodes(key, policy))
        return frozenset(lost)

    def serving_nodes(self, key: ObjectKey, policy: str) -> set[str]:
        """Return the nodes on which a traffic policy of a Service can find an endpoint."""
        nodes = {node.name for node in self.store.original("Node")}
        return nodes & self._nodes[key] if spec_of(self.store.get(key)).get(policy) == "Local" else nodes


def _port_name(port: ApiObject) -> tuple[str, str]:
    return port.get("name") or "", port.get("protocol") or "TCP"
