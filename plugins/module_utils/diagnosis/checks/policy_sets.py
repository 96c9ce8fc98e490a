# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds IP sets of Felix that lack a pod which a policy allows. For ``explain``, it also tells what a policy saw."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ...cluster.workloads import Pod
from ...felix.names import set_name
from ...finding import BROKEN, Code, Finding
from ...netfilter.model import CurrentSet
from ...netfilter.nftables.model import NftTable
from ...trace.evaluate.connection import connect
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import Branch
from ...trace.model.ranges import Ranges, contains, intersect, only, union
from ...trace.model.values import address_number, protocol_number
from ..cause import Cause
from ..check import Check, Hop
from ..drops import drop_of
from ..judge import judge
from ..networks.engine import INGRESS
from ..policies.calico_pods import calico_tables, local_pods, stable_endpoints
from ..policies.denial import NETWORK_POLICY, contradicted, denial_of, denied
from ..policies.objects import PolicyEnd, PolicyFlow, allowing_policies
from ..policies.peers import Peer, labels_of, peers_of
from ..policies.titles import address_in
from ..view import NodeView

SET_LACKS_POD = Code(
    "set-lacks-pod", BROKEN, "a policy allows a pod, but Felix's IP set for that selector lacks its address",
    "Check the log of calico-node on this node and its connection to the API server or Typha, or restart it")


class _PolicySet(NamedTuple):
    """The set that a node has for a selector."""

    policy: str
    peer: Peer
    name: str
    #: The table of nftables that has it; empty for an ipset.
    table: str
    members: Ranges

    def has(self, address: str) -> bool:
        """Return whether an address is a member."""
        return contains(self.members, address_number(address))

    def lacks(self, pod: str) -> Cause:
        """Return the cause for a pod that is no member."""
        return Cause(SET_LACKS_POD, f"{self.policy} allows {pod}, but Felix has not added it to the set {self.name}")


def _sets(view: NodeView) -> Iterator[_PolicySet]:
    peers = {peer: f"{policy.kind} {'/'.join(filter(None, (policy.namespace, policy.name)))}"
             for policy in reversed(view.workloads.policies) for peer in peers_of(policy)}
    for table in calico_tables(view):
        content = view.rules.tables[table]
        for peer, policy in peers.items():
            if isinstance(content, NftTable):
                if (name := set_name(view.family, f"s-{peer.set_id}")) in content.sets:
                    yield _PolicySet(policy, peer, name, table, view.addresses(content.sets[name].elements))
            elif ipset := view.rules.find_set(name := set_name(view.family, f"s:{peer.set_id}")):
                yield _PolicySet(policy, peer, name, "", view.addresses(ipset.members))


def _of_family(view: NodeView) -> Iterator[Finding]:
    """Check the local pods, and the endpoints of the Services whose selectors tell enough labels."""
    sets, workloads = list(_sets(view)), view.workloads
    if not sets:
        return
    pods = [(local, labels_of(local.pod.namespace, local.pod.labels, workloads.namespaces))
            for local in local_pods(view) if local.pod and local.pod.is_settled]
    own = {address for pod in workloads.pods for address in pod.addresses}
    endpoints: dict[str, dict[str, set[str]]] = {}
    for address, ports in stable_endpoints(view).items():
        for port in ports if address not in own else ():
            endpoints.setdefault(port.partition(":")[0], {}).setdefault(address, set()).add(port)
    services: dict[str, dict[str, dict[str, str]]] = {}
    for name in workloads.selectors.keys() & endpoints.keys():
        namespace = name.partition("/")[0]
        services.setdefault(namespace, {})[name] = labels_of(namespace, workloads.selectors[name], workloads.namespaces)
    namespaces = {name: labels_of(name, {}, workloads.namespaces) for name in services}
    for policy_set in sets:
        for local, labels in pods:
            if not policy_set.has(local.address) and policy_set.peer.selects(labels, True):
                yield policy_set.lacks("a pod").finding([f"{local.title} at {local.address}"])
        any_pod = policy_set.peer._replace(pod_terms=())
        for name in sorted(name for namespace, inherited in namespaces.items() if any_pod.selects(inherited, False)
                           for name, labels in services[namespace].items() if policy_set.peer.selects(labels, False)):
            for address, ports in endpoints[name].items():
                if not policy_set.has(address):
                    yield policy_set.lacks("a pod").finding([address, *sorted(ports)])


def lacking_set(hop: Hop) -> Cause | None:
    """Return a cause if a connection that the policies deny would pass with a complete set."""
    view, packets = hop.view, hop.exchange.last.branch.packets
    is_ingress = denial_of(view, hop.exchange).direction == INGRESS
    pod = hop.source_pod if is_ingress else hop.destination_pod
    address = address_in(view, packets.source if is_ingress else packets.destination)
    if pod and pod.is_settled and not pod.is_host_network and address in pod.addresses:
        labels = labels_of(pod.namespace, pod.labels, view.workloads.namespaces)
        for policy_set in _sets(view):
            if not policy_set.has(address) and policy_set.peer.selects(labels, True) and any(
                    way.works for way in connect(_with_member(view, policy_set, address), Branch(hop.sent), False)):
                return policy_set.lacks(f"the pod {pod.title} at {address}")._replace(step=hop.exchange.deciding_step)
    return None


def _of_hop(hop: Hop) -> Iterator[Cause]:
    cause = None if hop.exchange.works else judge(hop.exchange, hop.intent)
    if cause is None or cause.code != NETWORK_POLICY or cause.in_reply or hop.exchange.request.branch.assumptions:
        return
    denial = denial_of(hop.view, hop.exchange)
    if denial.is_guess:
        return
    if lacking := lacking_set(hop):
        yield lacking
        return
    flow = _flow(hop)
    allowing = allowing_policies(hop.view.workloads, denial, flow) if flow else None
    if allowing:
        yield contradicted(drop_of(hop.exchange), hop.view, hop.exchange, allowing)
        return
    detailed = denied(drop_of(hop.exchange), hop.view, hop.exchange, is_confirmed=allowing is not None)
    seen = address_in(hop.view, hop.exchange.last.branch.packets.source)
    if denial.direction == INGRESS and seen:
        detailed = detailed._replace(text=detailed.text + _about_source(hop, seen))
    if detailed != cause:
        yield detailed


def _flow(hop: Hop) -> PolicyFlow | None:
    """Return the request as the deciding rule has seen it; None if a later packet is dropped, or a field is open."""
    packets = hop.exchange.last.branch.packets
    port = only(packets.destination_port)
    protocol = next((name for name in ("tcp", "udp", "sctp") if protocol_number(name) == only(packets.protocol)), "")
    if hop.exchange.later or not port or not protocol:
        return None
    return PolicyFlow(_end(hop.view, packets.source, hop.source_pod),
                      _end(hop.view, packets.destination, hop.destination_pod), protocol, port)


def _end(view: NodeView, addresses: Ranges, named: Pod | None) -> PolicyEnd:
    address = address_in(view, addresses)
    # A pod without a phase is only known from an EndpointSlice, which has no labels.
    pods = [pod for pod in (named, *view.workloads.pods) if pod and pod.phase and address in pod.addresses]
    return PolicyEnd(address, next((pod for pod in pods if not pod.is_host_network), None),
                     is_host=bool(intersect(addresses, view.hosts)) or not intersect(addresses, view.pod_networks))


def _is_tunnel_address(hop: Hop, address: str) -> bool:
    """Return whether the previous node has an address of the pod network on the link to this node."""
    link = hop.sender.link if hop.sender else None
    if link is None or not contains(hop.view.pod_networks, address_number(address)):
        return False
    return any(text.partition("/")[0] == address for text in link.addresses)


def _about_source(hop: Hop, seen: str) -> str:
    """Return why the source address is not the one that the author of a policy expects."""
    pod, view = hop.source_pod, hop.view
    if hop.sender:
        is_ordinary_pod = pod is not None and not pod.is_host_network
        if not is_ordinary_pod and _is_tunnel_address(hop, seen):
            return (f", because {hop.sender.node} uses its address on {hop.sender.interface} for its own connections "
                    "to pods, and for those that it masquerades")
        if pod:
            return "" if seen in pod.addresses else f", because {hop.sender.node} has masqueraded the pod {pod.title}"
        is_of_cluster = intersect(hop.sent.source, union([view.node_addresses, view.pod_networks]))
        if is_of_cluster and not hop.source_node:
            return f", because {hop.sender.node} has masqueraded the client"
    if hop.sender is None and not hop.source_node and hop.exchange.last.branch.mark & 1 << view.options.masquerade_bit:
        return (", because kube-proxy masquerades only after the policy has decided. Through another node, it would "
                "see an address of that node")
    return ""


def _with_member(view: NodeView, policy_set: _PolicySet, address: str) -> RuleSet:
    rules, name = view.rules, policy_set.name

    def find_set(wanted: str) -> CurrentSet | None:
        ipset = rules.find_set(wanted)
        return ipset._replace(members=ipset.members | {address}) if ipset and wanted == name else ipset

    table = rules.tables.get(policy_set.table)
    if not isinstance(table, NftTable):
        return rules.with_tables(rules.tables, find_set)
    elements: Mapping[str, str] = {**table.sets[name].elements, address: ""}
    return rules.with_tables({**rules.tables, policy_set.table: table._replace(
        sets={**table.sets, name: table.sets[name]._replace(elements=elements)})})


CHECK = Check("the sets of policies", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False,
              needs_services=False, needs_all_rules=True)
