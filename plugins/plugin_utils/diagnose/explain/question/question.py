# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts names to the first packet of a connection, and to what the cluster says about its path."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .....module_utils.cluster.kept_fields import MARKER_KIND
from .....module_utils.cluster.reduce import is_proxy_config
from .....module_utils.cluster.workloads import Pod
from .....module_utils.diagnosis.frontends import FLOATING_IP, OUTSIDE_HOST
from .....module_utils.diagnosis.networks.all_cnis import pool_networks
from .....module_utils.diagnosis.pod_network.evidence import open_cause
from .....module_utils.kube_proxy.objects.cluster import Cluster, Node
from .....module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from .....module_utils.messages import short_repr
from .....module_utils.netfilter.model import IPV4
from ....common.cluster.reduce import reduce_objects
from .addresses import node_at, to_address, to_pod
from .destination import AskedFrontend, Destination, Lookup, read_newest
from .floating_ips import MappingsOf
from .names import Names, family_at
from .pods import node_with_block, node_with_pod_cidr, pod_named
from .services import service_named, to_service
from .source import Source, find_source
from .workloads import AskedWorkloads, asked_workloads

_NETWORK_KINDS = ("Node", "IPPool", "BlockAffinity", "BGPConfiguration", "FelixConfiguration", "BGPPeer",
                  "ClusterInformation", MARKER_KIND)


class Question(NamedTuple):
    """A connection to explain."""

    source: Source
    destination: Destination
    #: Those of the destination, by address and port.
    endpoints: Mapping[str, Endpoint]
    #: All Nodes, and only the service port that is asked about, if any.
    cluster: Cluster
    #: The networks of Calico's pools, if the input has them.
    pools: Sequence[str]
    notes: Sequence[str]
    #: See ``NodeView.objects``. The ConfigMap of kube-proxy is there, too.
    objects: Sequence[Any] = ()
    workloads: AskedWorkloads = AskedWorkloads()
    #: The one of the notes that says at which node a client outside is assumed to arrive.
    entry_note: str = ""

    def arriving_at(self, node: str) -> Question:
        """Return the question for a client outside whose packets were seen to arrive at a node."""
        frontends = [self.frontend._replace(node=node), *self.destination.frontends[1:]]
        note = f"The packets of {self.source.title} were seen to arrive at {node}, not at {self.frontend.node}"
        return self._replace(destination=self.destination._replace(frontends=frontends), entry_note=note,
                             notes=[*(text for text in self.notes if text != self.entry_note), note])

    def pod_with(self, address: str) -> Pod | None:
        """Return the running Pod that the question means by an address."""
        named = self.source.pod if address in self.source.addresses else self.destination.pods.get(address)
        holders = self.workloads.holders.get(address, ())
        return next((pod for pod in holders if not named or pod.title == named.title), None)

    @property
    def uids(self) -> dict[str, str]:
        """Those of the Pods at both ends, by address. In a sandbox such as gVisor, the node sees no program."""
        pods = {address: self.pod_with(address) for address in self.workloads.holders}
        return {address: pod.uid for address, pod in pods.items() if pod and not pod.runtime_class}

    @property
    def frontend(self) -> AskedFrontend:
        """What the source connects to; the first endpoint of a headless Service."""
        return self.destination.frontends[0]

    @property
    def nodes(self) -> Mapping[str, Node]:
        """The Nodes by name."""
        return self.cluster.nodes

    @property
    def address(self) -> str:
        """The address of the source; empty if its node selects one."""
        return next((address for address in self.source.addresses if family_at(address) == self.frontend.family), "")

    def node_with(self, address: str) -> str:
        """Return the node that has this address itself; empty if none has."""
        return node_at(address, self.cluster)

    def node_of(self, endpoint: Endpoint) -> str:
        """Return the node of an endpoint; empty if it has none or that is not known. Calico ignores pod CIDRs."""
        return endpoint.node_name or (node_with_block(endpoint.ip, self.objects) if self.pools
                                      else node_with_pod_cidr(endpoint.ip, self.nodes))[0]

    def addresses_of(self, node: str) -> list[str]:
        """Return the addresses of a node in the family of the connection, the primary one first."""
        known = self.nodes[node].addresses if node in self.nodes else ()
        return [address for address in known if family_at(address) == self.frontend.family]


def look_up(names: Names, items: Sequence[Any], frontend: str = "", via: str = "",
            notes: Sequence[str] = (), mappings_of: MappingsOf | None = None) -> Question:
    """Return the question for the options of ``_explain_step``. Raises ``ValueError``.

    With ``mappings_of``, the caller must run a ``RuleSearch`` if the destination awaits one.
    """
    notes = list(notes)
    cluster = read_newest([raw for raw in items if isinstance(raw, dict) and raw.get("kind") == "Node"])
    if via and via not in cluster.nodes:
        raise ValueError(f"via: the cluster has no Node {short_repr(via)}")
    source = find_source(names, items, cluster.nodes, notes)
    lookup = Lookup(names.target, source, items, cluster.nodes, frontend, via, notes, mappings_of)
    destination = _find_destination(lookup)
    _check_options(lookup, destination)
    first, endpoints = destination.frontends[0], list(destination.endpoints or ())
    entry_note = _entry_note(lookup, destination)
    notes += filter(None, [entry_note])
    if first.service:
        cluster = cluster._replace(ports={first.family: (first.service,)},
                                   endpoints={**cluster.endpoints, first.family: {first.service.key: endpoints}})
    return Question(source, destination, {endpoint.target: endpoint for endpoint in endpoints}, cluster,
                    pool_networks(raw for raw in items if isinstance(raw, dict)), notes,
                    [*(raw for raw in items if isinstance(raw, dict) and raw.get("kind") in _NETWORK_KINDS),
                     *reduce_objects(list(filter(is_proxy_config, items)))],
                    asked_workloads(items, source, destination, notes), entry_note)


def _entry_note(lookup: Lookup, destination: Destination) -> str:
    """Return the note on the node at which a client outside is assumed to arrive; empty if nothing is assumed."""
    if lookup.source.node or lookup.via or destination.awaits_search:
        return ""
    entry = destination.frontends[0].node if len(destination.frontends) == 1 else "the node of each endpoint"
    return (f"{lookup.source.title} is taken for a host outside the cluster whose packets arrive at {entry}. "
            "nodenet_via selects another node")


def _find_destination(lookup: Lookup) -> Destination:
    target = lookup.target
    if target.host_name:
        return _unresolved(lookup)
    if target.address:
        return to_address(lookup)
    if target.kind != "Pod" and (service := service_named(target.namespace, target.name, lookup.items)):
        return to_service(lookup, service)
    if target.kind != "Service" and (pod := pod_named(target.namespace, target.name, lookup.items, "destination")):
        return to_pod(lookup, pod)
    missing = f"the cluster has no {target.kind or 'Service'} {target.namespace}/{target.name}"
    if target.kind == "Service":
        raise target.error(missing)
    raise target.error(". ".join([
        missing if target.kind else f"{missing}, and no pod of this name", *lookup.notes,
        "Check the name, or give ADDRESS:PORT. To find a pod by its name, a cluster file must contain the Pod"]))


def _unresolved(lookup: Lookup) -> Destination:
    """Return a name as a destination without an address. ``resolving.py`` replaces it."""
    target, source = lookup.target, lookup.source
    if not source.node or not target.numbered_port:
        raise target.error(f"{target.host_name} can be resolved only for a source in the cluster. Give ADDRESS:PORT")
    nowhere = AskedFrontend(OUTSIDE_HOST, "0.0.0.0" if source.can_use(IPV4) else "::", *target.numbered_port, "")
    title = f"{target.host_name}:{target.port}"
    return Destination(title, title, [nowhere], (), problem=open_cause("the name was not resolved"))


def _check_options(lookup: Lookup, destination: Destination) -> None:
    """Raise ``ValueError`` if the source or an option does not fit the destination."""
    source, first = lookup.source, destination.frontends[0]
    if lookup.frontend and (lookup.target.address or not first.service):
        raise ValueError(f"frontend: {short_repr(lookup.frontend)} selects an address of a Service that is given by "
                         f"its name, but the destination is {destination.title}")
    if not source.can_use(first.family):
        raise ValueError(f"source: {source.title} has no {first.family} address to reach {destination.title}")
    # The node in via can have a floating IP that only its rules show.
    may_be_floating = first.kind == FLOATING_IP or (first.kind == OUTSIDE_HOST and lookup.mappings_of is not None)
    if lookup.via and source.node not in ("", lookup.via) and not (first.service or may_be_floating):
        raise ValueError(f"via: {source.title} does not use {lookup.via} to reach {destination.title}")
    if not source.node and not first.node:
        raise ValueError(f"source: {source.title} belongs to no pod, and the cluster has no Node at which it arrives")
