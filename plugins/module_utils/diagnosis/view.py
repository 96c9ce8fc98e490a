# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the checks of a diagnosis share: a node in one address family, and the services that it should deliver."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, NamedTuple

from ..kube_proxy.mode import ProxyMode
from ..kube_proxy.nftables.names import TABLE, is_of_service
from ..kube_proxy.objects.cluster import Cluster
from ..kube_proxy.objects.endpoint_slices import Endpoint
from ..kube_proxy.objects.services import ServicePort
from ..kube_proxy.options import ProxyOptions
from ..kube_proxy.service_ports import service_ports
from ..kube_proxy.topology import select_endpoints
from ..node_state.state import NodeState
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import contains, intersect, single, subtract, union
from ..trace.model.values import LOOPBACK, address_number
from .family_view import FamilyView
from .frontends import CLUSTER_IP, frontends_of
from .pod_network.network import PodNetwork
from .pod_network.peer_routes import PeerRoutes

#: Kinds of endpoints. ``OTHER_HOST``: a node's own address, or one outside of the cluster.
LOCAL_POD, REMOTE_POD, OTHER_HOST = "local pod", "remote pod", "other host"


class Delivery(NamedTuple):
    """One frontend of a service port with one of its endpoints."""

    port: ServicePort
    endpoint: Endpoint
    frontend_kind: str
    endpoint_kind: str
    #: Address and port of the frontend, and those of the endpoint.
    values: tuple[int, int, int, int]


class OldTable(NamedTuple):
    """A table with service rules of another mode or iptables backend."""

    text: str
    in_other_backend: bool = False


def plain_port(port: ServicePort) -> ServicePort:
    """Return a service port without what makes its endpoint depend on the client."""
    return port._replace(sticky_max_age_seconds=0, load_balancer_source_ranges=(), hints_enabled=False)


class NodeView(FamilyView):
    """A node with its services and its pod network. Each mode of kube-proxy has a subclass."""

    mode: ProxyMode

    def __init__(self, state: NodeState, rules: RuleSet, cluster: Cluster, options: ProxyOptions,
                 pools: Iterable[str], other_backend: Collection[str] = (), changing: Collection[str] = (),
                 objects: Sequence[Any] = ()) -> None:
        """``other_backend``: tables that are not compared.

        ``changing``: the services that have changed while the node was read, as ``namespace/name``.
        """
        super().__init__(state, rules, cluster, options, pools, objects)
        self._other_backend, self._changing = other_backend, changing
        self.services = service_ports(cluster, options, self.family)

    @property
    @abstractmethod
    def has_own_rules(self) -> bool:
        """Whether the node has service rules in the mode that is audited."""

    @property
    def has_services(self) -> bool:
        """Whether the cluster has services in this family, and the node has rules for them."""
        return bool(self.cluster.ports[self.family]) and self.has_own_rules

    @abstractmethod
    def is_own(self, table: str, chain: str) -> bool:
        """Return whether the audit compares a chain with kube-proxy's desired state."""

    @cached_property
    def network(self) -> PodNetwork:
        """The node's part of the pod network."""
        return PodNetwork(self)

    @cached_property
    def peers(self) -> PeerRoutes:
        """The routes to the pods of other nodes."""
        return PeerRoutes(self.network)

    def is_changing(self, port: ServicePort) -> bool:
        """Return whether the service of a port has changed while the node was read."""
        return "/".join(port.key[:2]) in self._changing

    @cached_property
    def old_tables(self) -> dict[str, OldTable]:
        """The tables with service rules of another mode or backend, by name."""
        found = {}
        for name, table in self.rules.iptables.items():
            chain = next((one for one in table.chains if one.startswith("KUBE-SVC-")), None)
            if chain and not self.is_own(name, chain):
                in_other_backend = name in self._other_backend
                what = "the other iptables backend" if in_other_backend else "iptables mode"
                found[name] = OldTable(f"service rules of {what} are left over in table {name}", in_other_backend)
        model = None if self.mode.table == TABLE else self.rules.models.get(TABLE)
        if model and model.base_chains and any(map(is_of_service, model.chains)):
            found[TABLE] = OldTable(f"service rules of nftables mode are left over in table {TABLE}")
        return found

    def is_programmed(self, address: int) -> bool:
        """Return whether the service rules on the node lead to an address. Otherwise, its pod may be gone."""
        return any(self.is_own(table, chain) for table, chain, _rule in self.rules.translations(single(address)))

    @abstractmethod
    def rules_for(self, delivery: Delivery) -> RuleSet:
        """Return the rules of the node, with kube-proxy's desired rules for a cluster with only this delivery.

        So neither drift nor later changes of the cluster matter, and the time does not grow with the cluster.
        """

    def cluster_of(self, delivery: Delivery) -> Cluster:
        """Return a cluster that has only this delivery."""
        port = plain_port(delivery.port)
        return Cluster(self.cluster.version, {}, {self.family: (port,)}, {self.family: {port.key: [delivery.endpoint]}},
                       frozenset(), ())

    @cached_property
    def node_port_address(self) -> int | None:
        """An address of the node that accepts node ports, if possible the primary one."""
        options = self.options
        if not options.nodeport_addresses:
            options = replace(options, nodeport_addresses=self.mode.default_nodeport_addresses)
        accepting = subtract(self.rules.local, union([LOOPBACK[self.family], self.addresses(["fe80::/10"])]))
        if options.nodeport_networks(self.family):
            accepting = intersect(accepting, self.addresses(options.nodeport_ips(self.family)))
        found = (intersect(accepting, self.addresses(options.node_ips.values()))
                 or subtract(accepting, self.pod_networks))
        return found[0] if found else None

    @cached_property
    def deliveries(self) -> list[Delivery]:
        """Each frontend with each ready endpoint that it uses on this node."""
        found = []
        for port, endpoints in zip(self.services.ports, self.services.endpoints):
            selected = select_endpoints(port, endpoints, self.options)
            for kind, address, number in self.frontends(port):
                only_local = port.internal_policy_local if kind == CLUSTER_IP else port.external_policy_local
                for one in selected.local if only_local else selected.cluster:
                    if one.ready:
                        target = address_number(one.ip)
                        found.append(Delivery(port, one, kind, self.endpoint_kind(one, target),
                                              (address, number, target, int(one.target.rpartition(":")[2]))))
        return found

    def frontends(self, port: ServicePort) -> Iterator[tuple[str, int, int]]:
        """Yield kind, address and port of each frontend."""
        for kind, address, number in frontends_of(port, self._node_port_texts):
            yield kind, address_number(address), number

    @cached_property
    def _node_port_texts(self) -> list[str]:
        return [] if self.node_port_address is None else [self.rules.address_text(self.node_port_address)]

    def endpoint_kind(self, endpoint: Endpoint, address: int) -> str:
        """Return the kind of an endpoint. ``address``: its address as a number."""
        if contains(self.hosts, address) or not (endpoint.node_name or contains(self.pod_networks, address)):
            return OTHER_HOST
        return LOCAL_POD if endpoint.node_name == self.options.node_name else REMOTE_POD

    @cached_property
    def pod_endpoints(self) -> dict[int, str]:
        return {one.values[2]: one.endpoint.node_name for one in self.deliveries if one.endpoint_kind != OTHER_HOST}
