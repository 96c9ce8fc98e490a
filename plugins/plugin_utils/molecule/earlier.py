# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the plan of a scenario needs to know about the base. Values can come from a vault, so it has only hashes."""

from __future__ import annotations

import hashlib
import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ...module_utils.harms.gate import BY_CAUSE
from ...module_utils.messages import printable
from ...module_utils.netfilter.rules.addresses import family_of
from ...module_utils.trace.compare.effects import LOSSES
from ..change.report.containers import PodChange
from ..common.report.host_ranges import compact_hosts
from ..common.variables.entry_lists import EXPECT, parts_of
from ..common.variables.settings import EGRESS, INGRESS
from .entries.calico import CalicoChecks
from .export import Export, Item, plain, value
from .kept_proxy import stand_in_options
from .nodes import Node
from .variables import TRAITS, WITHOUT_EXPORT

#: The change of a host that the base does not have.
NEW_HOST = "new"
_MOST_PODS = 500
_FLOATING_IPS = "floating IPs"


class EarlierNode(NamedTuple):
    """One Node in the base."""

    host: str
    gets_rules: bool
    #: By the name of a variable or a trait.
    hashes: Mapping[str, str]
    floating_ips: Mapping[str, str]
    #: By the address of each pod: its NAMESPACE/NAME, which is empty if it is unknown, and then its Services.
    pods: Mapping[str, Sequence[str]]
    #: The addresses with which its pods leave, if these are not those of its Node.
    nat_addresses: Sequence[str]
    #: The variables with expectations.
    lists: Sequence[str]
    #: The texts of its expectations, and the effects that it refuses.
    expectations: Sequence[str] = ()
    refused: Sequence[str] = ()
    #: The hash of each Service of ``Export.health_checked`` that has a ready endpoint on it.
    balanced: Mapping[str, str] = {}
    #: The options of kube-proxy's rules if it has ``node_kube_nat: false``; otherwise None.
    kept_proxy: Mapping[str, Any] | None = None
    #: See ``Node.named_pods``, and whether the node must show their names.
    named_pods: Mapping[str, Sequence[str]] = {}
    needs_names: bool = False
    #: The name or the address that the mapping of each of its ``floating_ips`` gives the pod.
    mapped_pods: Mapping[str, str] = {}

    @classmethod
    def of(cls, export: Export, node: Node) -> EarlierNode:
        """Describe a Node with its host."""
        calico = CalicoChecks(export, node)
        floating_ips = calico.written_floating_ips()
        values = {**node.variables, **node.variables.get(TRAITS, {}), TRAITS: None, _FLOATING_IPS: floating_ips}
        hashes = {name: _hash(given) for name, given in values.items()}
        balanced = {name: _hash_of_service(item) for name, item in export.health_checked.items()
                    if node.name in _ready_nodes(export, name)}
        pods = [pod for pod, name in export.layout.node_by_pod.items() if name == node.name]
        named = {pod: export.names_by_pod.get(pod, [""]) for pod in (*floating_ips.values(), *pods[:_MOST_PODS])}
        return cls(node.host, node.gets_rules, hashes, floating_ips, named,
                   [calico.nat_address(), *calico.egress_checks().addresses()], parts_of(EXPECT, node.variables),
                   [entry.text for entry in node.expectations], node.refused, balanced,
                   None if node.switch("node_kube_nat", True) else stand_in_options(node), node.named_pods(export),
                   WITHOUT_EXPORT in node.variables, _mapped_pods(calico.mappings(), floating_ips))

    def lasting_pods(self, export: Export) -> list[str]:
        """Return those of its pods of which a later export does not say whether they still run.

        A real node may have them. Without them, the review would miss that a floating IP to one of them is lost.
        """
        def is_known(address: str, name: str, *services: str) -> bool:
            return (export.pods.has_all or address in export.layout.node_by_pod
                    or bool(name and export.pods.find(name).is_known_in(str(family_of(address))))
                    or any(service in export.endpoints for service in services))

        return [address for address, names in self.pods.items() if not is_known(address, *names)]


def _mapped_pods(mappings: Iterable[Item], floating_ips: Mapping[str, str]) -> dict[str, str]:
    by_address = {plain(mapping["external"]): mapping for mapping in mappings}
    return {address: pod if by_address[address].get("internal") else str(by_address[address]["endpoint"])
            for address, pod in floating_ips.items() if address in by_address}


def _hash(given: object) -> str:
    return hashlib.sha256(json.dumps(given, sort_keys=True).encode()).hexdigest()[:8]


def _hash_of_service(item: Item) -> str:
    return _hash([item.get("spec"), value(item, "status", "loadBalancer")])


def _ready_nodes(export: Export, service: str) -> set[str]:
    return {endpoint.node for endpoint in export.endpoints.get(service, ()) if endpoint.ready}


def left_by_pods(export: Export, earlier: Mapping[str, EarlierNode],
                 present: Mapping[str, EarlierNode]) -> dict[str, list[str]]:
    """Return by host the Services with the traffic policy Local whose last pod there has moved to other nodes.

    The host then drops their connections from outside, and the load balancer stops sending any. That is no fault of
    the change if it edits neither the Service nor a variable that the host's rules for Services can depend on.
    """
    services = defaultdict(list)
    for name in earlier.keys() & present.keys():
        old, new = earlier[name], present[name]
        edited = {variable for variable, _text in old.hashes.items() ^ new.hashes.items()}
        if any(not variable.startswith("calico_nat_") for variable in edited - {_FLOATING_IPS, EGRESS, INGRESS}):
            continue
        for service in sorted(old.balanced.keys() - new.balanced.keys()):
            item = export.health_checked.get(service)
            if item and _hash_of_service(item) == old.balanced[service] and _ready_nodes(export, service):
                services[new.host].append(service)
    return dict(services)


def changes_of(earlier: Mapping[str, EarlierNode], present: Mapping[str, EarlierNode]) -> dict[str, str]:
    """Return a text for each host that has changed. It is equal for hosts with the same old and new values."""
    changes = {}
    for name, node in present.items():
        if name not in earlier:
            changes[node.host] = NEW_HOST
        elif (node.gets_rules or earlier[name].gets_rules) and (
                differences := earlier[name].hashes.items() ^ node.hashes.items()):
            changes[node.host] = json.dumps(sorted(differences))
    return changes


def pod_changes(earlier: Mapping[str, EarlierNode],
                present: Mapping[str, EarlierNode]) -> dict[str, dict[str, PodChange]]:
    """Return ``ContainerReview.pod_changes``. Only the pods that the base names are taken to exist."""
    known = {pod for old in earlier.values() for pod in (*old.mapped_pods.values(), *old.named_pods)}
    anywhere = {address: pod for node in present.values() for address, pod in node.mapped_pods.items()}
    changes = {}
    for name in earlier.keys() & present.keys():
        new_pods = {**anywhere, **present[name].mapped_pods}
        changes[present[name].host] = {
            address: PodChange(printable(pod), printable(new_pods[address]), new_pods[address] not in known)
            for address, pod in earlier[name].mapped_pods.items() if address in new_pods}
    return changes


def weaker_checks(earlier: Mapping[str, EarlierNode], present: Mapping[str, EarlierNode]) -> Iterator[str]:
    """Yield a sentence for each expectation and each refusal that the change takes from hosts."""
    hosts = defaultdict(list)
    for old, new in ((earlier[name], node) for name, node in present.items() if name in earlier):
        for text in (text for text in old.expectations if text not in new.expectations):
            hosts[f"removes or edits the expectation {text}"].append(new.host)
        for effect in (effect for effect in old.refused if effect not in new.refused):
            if effect != BY_CAUSE or LOSSES not in new.refused:
                hosts[f"no longer refuses {effect}"].append(new.host)
    return (f"The change {text} on {compact_hosts(names)}" for text, names in hosts.items())


def writer_changes(earlier: Mapping[str, EarlierNode], present: Mapping[str, EarlierNode]) -> Iterator[str]:
    """Yield a sentence for the hosts whose Services the change takes from kube-proxy, and one for the opposite."""
    taken, left = [], []
    for old, new in ((earlier[name], node) for name, node in present.items() if name in earlier):
        if old.kept_proxy and not new.kept_proxy and new.gets_rules:
            taken.append(new.host)
        elif new.kept_proxy and not old.kept_proxy and old.gets_rules:
            left.append(new.host)
    if taken:
        yield (f"The collection will write the Services on {compact_hosts(taken)} instead of kube-proxy, because "
               "node_kube_nat is no longer false. If kube-proxy is to keep them, set it again")
    if left:
        yield (f"The collection leaves the Services on {compact_hosts(left)} to kube-proxy, because node_kube_nat is "
               "now false. Unless kube-proxy runs there, nothing updates their rules")


def unseen_moves(earlier: Mapping[str, EarlierNode], present: Mapping[str, EarlierNode],
                 tested: Collection[str]) -> dict[str, str]:
    """Return the host of each floating IP that leaves the tested Nodes, and that another Node will have."""
    before, after = ({address for name in tested if name in side for address in side[name].floating_ips}
                     for side in (earlier, present))
    leaving = before - after
    return {address: node.host for node in present.values() for address in node.floating_ips if address in leaving}
