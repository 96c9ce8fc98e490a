# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Derives the checks of masquerading, floating IPs and blocked ranges from the export and from inline data.

Both count. So inline data fails the checks if it contradicts the export, or lacks a part of it.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from ipaddress import ip_network
from typing import Any, NamedTuple

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.messages import join_first, short_repr
from ....module_utils.netfilter.model import FAMILIES
from ...common.node.exported_pods import pool_networks_in
from ...common.variables.settings import CALICO_MODULES, EGRESS, prefix_of
from ..checks import Checks
from ..export import Export, Item, family, plain, value
from ..network import CLIENT, GATEWAY, PORT, Network, is_in
from ..nodes import Node
from ..settings import ScenarioError
from ..variables import TASKS
from .egress import OUTGOING, EgressChecks
from .open_ports import tested_ports

_MAPPINGS = "calico_nat_floating_ip_mappings"
_MODULES = {prefix_of(module): module for module in CALICO_MODULES}
_SHOWN = 4


class AddressClaim(NamedTuple):
    """An entry or an object that gives a floating IP to a pod."""

    host: str
    #: Such as "the Pod shop/web".
    source: str
    internal: str
    #: Whether the pod is being deleted.
    is_ending: bool = False


def describe_claims(claims: Sequence[AddressClaim]) -> str:
    """Return a list such as ``the Pod shop/web on node1 (to 10.244.1.5)``."""
    return join_first(list(dict.fromkeys(f"{claim.source} on {claim.host} (to {claim.internal})" for claim in claims)),
                      _SHOWN)


def duplicate_text(external: str, claims: Sequence[AddressClaim]) -> str:
    """Return the sentences about an address that several lasting pods are to get; empty if there is only one."""
    if len({claim.internal for claim in claims if not claim.is_ending}) < 2:
        return ""
    return (f"the floating IP {external} is given more than once: by {describe_claims(claims)}. Only one pod gets its "
            "connections. Keep one of them, and remove the others or give them other addresses")


def _objects(given: Any) -> list[Item]:
    """Return the objects in a variable, which can be an object, a List, or a list of these."""
    entries = given if isinstance(given, list) else [given] if given else []
    return [item for entry in entries for item in entry.get("items", [entry])]


def _cidr(text: str) -> str:
    return str(ip_network(text.strip(), strict=False))


class CalicoChecks:
    """Adds the checks of Calico's rules for one node."""

    def __init__(self, export: Export, node: Node) -> None:
        self._export, self._node = export, node
        self._felix = {**(export.named("FelixConfiguration", "default").get("spec") or {}),
                       **(export.named("FelixConfiguration", f"node.{node.name}").get("spec") or {})}
        self._action = str(self._option("calico_nat_service_loop_block_action", "serviceLoopPrevention")).lower()

    def pools(self) -> dict[str, bool]:
        """Return the pools of pods, and whether each is masqueraded."""
        pools = {}
        for pool in [*_objects(self._node.variables.get("calico_nat_masq_pools")), *self._export.kinds["IPPool"]]:
            spec = pool.get("spec") or {"cidr": pool["cidr"], "natOutgoing": pool.get("masquerade")}
            if spec.get("allowedUses") != ["LoadBalancer"]:
                pools[_cidr(spec["cidr"])] = bool(boolean(spec.get("natOutgoing") or False))
        return pools

    def blocked(self) -> list[str]:
        """Return the ranges whose unused addresses the node blocks."""
        return self._ranges() if not self._switched_off("calico_nat_service_loop_block") else []

    def add(self, network: Network, checks: Checks) -> None:
        """Add all checks, and note the features that are switched off."""
        for feature, switch, subjects, add in (
                ("masquerading", "calico_nat_masq", list(self.pools()), self._masquerading),
                ("floating IPs", "calico_nat_floating_ip", list(self.floating_ips()), self._floating_ip),
                ("blocked ranges", "calico_nat_service_loop_block", self._ranges(), self._blocked_range)):
            reason = self._switched_off(switch) or ("" if subjects else "neither the export nor a variable has any")
            if reason:
                checks.left_out[f"{feature}, because {reason}"].add(self._node.host)
                continue
            for subject in subjects:
                if family(subject) == 6 and self._felix.get("ipv6Support") is False:
                    checks.left_out["IPv6 of Calico, because ipv6Support is false"].add(subject)
                else:
                    add(subject, network, checks)

    def add_contradictions(self, checks: Checks) -> None:
        """Add the failures that the export shows without a packet."""
        node, pods = self._node, self._export.placed_pods
        if not self._switched_off("calico_nat_masq") and node.switch("calico_nat_masq_exclusive", True):
            pools = pool_networks_in(_objects(node.variables.get("calico_nat_masq_pools"))) or pods.pools
            for text in pods.outside_of_pools(node.name, pools, FAMILIES):
                checks.fail(node, "pools", node.host, text)
        if not self._switched_off("calico_nat_floating_ip"):
            for mapping in node.variables.get("calico_nat_floating_ip_mappings", ()):
                for text in pods.on_other_nodes(node.name, [mapping]):
                    checks.fail(node, "floating IP", plain(mapping["external"]), text)
                if not (mapping.get("internal") or self._named_address(mapping)):
                    checks.fail(node, "floating IP", plain(mapping["external"]),
                                f"the export has no running pod {mapping.get('endpoint')} with such an address")

    def add_duplicates(self, checks: Checks) -> None:
        """Add a failure for each floating IP that two pods of the node are to get. The module only warns."""
        for external, claims in ({} if self._switched_off("calico_nat_floating_ip") else self.claims()).items():
            if text := duplicate_text(external, claims):
                checks.fail(self._node, "floating IP", external, text)

    def mappings(self) -> list[Item]:
        """Return the mappings from which the node gets rules, if their pods run on it."""
        if not self._node.gets_rules or self._switched_off("calico_nat_floating_ip"):
            return []
        return list(self._node.variables.get("calico_nat_floating_ip_mappings", ()))

    def node_of_pod(self, mapping: Item) -> str:
        """Return the Node of the pod that a mapping names; empty if it names none that runs."""
        return "" if mapping.get("internal") else self._export.layout.node_by_pod.get(self._named_address(mapping), "")

    def _named_address(self, mapping: Item) -> str:
        addresses = self._export.placed_pods.by_name.get(mapping.get("endpoint") or "", ())
        return next((address for address in addresses if family(address) == family(mapping["external"])
                     and address in self._export.layout.node_by_pod), "")

    def _option(self, variable: str, felix_field: str) -> Any:
        return self._node.variables.get(variable, self._felix.get(felix_field))

    def _switched_off(self, switch: str) -> str:
        """Return why a module writes no rules on this node; empty if it does."""
        if not self._node.runs_calico(_MODULES[switch]):
            is_off = "node_calico_nat" in self._node.variables
            return "node_calico_nat is false" if is_off else "neither their list nor node_calico_nat is set"
        if not self._node.switch(switch, True):
            return "the playbook does not write them" if TASKS in self._node.variables else f"{switch} is false"
        if switch == "calico_nat_service_loop_block" and self._action == "disabled":
            return "their action is disabled"
        inline = {"calico_nat_floating_ip_mappings", "calico_nat_floating_ip_objects"} & set(self._node.variables)
        if switch == "calico_nat_floating_ip" and not self._node.switch(
                "calico_nat_floating_ip_enabled", bool(inline) or self._felix.get("floatingIPs") == "Enabled"):
            return "they are not enabled"
        return ""

    def _masquerading(self, pool: str, network: Network, checks: Checks) -> None:
        node, version = self._node, family(pool)
        source = network.pod_client_in(node, [pool])
        if source is None:
            checks.left_out["pools without a free address"].add(pool)
            return
        if interface := self._option("calico_nat_masq_interface_filter", "iptablesNATOutgoingInterfaceFilter"):
            if not re.fullmatch(r"\w[\w.+-]{0,14}", interface):
                raise ScenarioError(f"{node.host}: the interface filter of masquerading, {short_repr(interface)}, is "
                                    "not the name of an interface")
            network.interfaces[node.name] = interface.replace("+", "0")
        fixed = self.nat_address() if version == 4 else None
        masqueraded = self.pools()[pool]
        outside = network.outside_client(version)
        seen = (fixed or network.node_address(node, version)) if masqueraded else source
        if by_entry := EgressChecks(self._export, node).seen_as(source, outside):
            checks.left_out["the usual source address of pools, where node_egress sets another"].add(pool)
            seen = by_entry
        checks.add(node, "masquerading" if masqueraded else "no masquerading", pool, (node.name, CLIENT),
                   f"tcp {outside} {PORT}",
                   {"source": source, "replies_from": [f"{outside} {PORT}"], "client_addresses": [seen]})

    def floating_ips(self) -> dict[str, str]:
        """Return the address of the pod for each floating IP on this node."""
        return {external: min(claim.internal for claim in claims) for external, claims in self.claims().items()}

    def claims(self) -> dict[str, list[AddressClaim]]:
        """Return the entries and objects on this node that have each floating IP. The lowest pod address gets it."""
        variables, node = self._node.variables, self._node
        claims: dict[str, list[AddressClaim]] = defaultdict(list)
        for entry in variables.get(_MAPPINGS, ()):
            internal = entry.get("internal") or self._named_address(entry)
            if entry.get("internal") or self._export.layout.node_by_pod.get(internal) == node.name:
                source = f"the entry of {_MAPPINGS}" + ("" if entry.get("internal") else f" for {entry['endpoint']}")
                claims[plain(entry["external"])].append(AddressClaim(node.host, source, plain(internal)))
        for item in [*_objects(variables.get("calico_nat_floating_ip_objects")), *self._export.with_floating_ips]:
            if (value(item, "spec", "nodeName") or value(item, "spec", "node")) in (node.name, None):
                source = f"the {item.get('kind') or 'object'} {value(item, 'metadata', 'namespace') or 'default'}/"
                for external, internal in _translations(item):
                    claims[plain(external)].append(AddressClaim(
                        node.host, f"{source}{value(item, 'metadata', 'name')}", plain(internal),
                        bool(value(item, "metadata", "deletionTimestamp"))))
        return dict(claims)

    def written_floating_ips(self) -> dict[str, str]:
        """Return the same, or none if the node gets no rules for them."""
        return self.floating_ips() if self._node.gets_rules and not self._switched_off("calico_nat_floating_ip") else {}

    def egress_checks(self) -> EgressChecks:
        """Return the checks of the node's ``node_egress``."""
        pods = self.written_floating_ips().items() if self._node.variables.get(EGRESS) else ()
        outgoing = {pod for external, pod in pods if self._has(external, "outgoing")}
        return EgressChecks(self._export, self._node, outgoing)

    @cached_property
    def _by_external(self) -> dict[str, Item]:
        return {plain(mapping["external"]): mapping for mapping in self.mappings()}

    def _key(self, external: str, key: str) -> Any:
        return self._by_external.get(external, {}).get(key)

    def _has(self, external: str, key: str) -> bool:
        return bool(boolean(self._key(external, key) or False))

    def nat_address(self) -> str:
        """Return the fixed source address of masqueraded connections; usually empty."""
        return str(self._option("calico_nat_masq_nat_outgoing_address", "natOutgoingAddress") or "")

    def _floating_ip(self, external: str, network: Network, checks: Checks) -> None:
        node, internal = self._node, self.floating_ips()[external]
        # The scenario would create a pod with any address, and so hide a typo.
        if (reason := self._why_no_pod_has(internal)) and not checks.settings.skips(external):
            raise ScenarioError(f"{node.host}: the floating IP {external} leads to {internal}, but {reason}. Correct "
                                f"the address, renew the export, or add {external} to the setting skip")
        network.add_endpoint(internal, PORT, self._export.layout.node_by_pod.get(internal, node.name))
        if network.places[internal][0] != node.name:
            if self._export.layout.node_by_pod.get(internal, node.name) == node.name:
                checks.fail(node, "floating IP", external, f"{internal} is also used on another node")
            return
        self._connections_of(external, internal, network, checks)

    def _connections_of(self, external: str, internal: str, network: Network, checks: Checks) -> None:
        node, outside = self._node, network.outside_client(family(external))
        if self._has(external, "announce") or self._has(external, "outgoing"):
            network.lead_to(node.name, external, by_neighbours=self._has(external, "announce"))
        for (protocol, port), is_open in tested_ports(self._key(external, "ports")).items():
            # The pod also listens on the closed ports.
            network.add_endpoint(internal, port, node.name)
            reply = {"replies_from": [f"{internal} {port}"], "client_addresses": [outside]}
            checks.add(node, "floating IP" if is_open else "floating IP at a closed port", external, (GATEWAY, CLIENT),
                       f"{protocol} {external} {port}",
                       {"source": outside, **(reply if is_open else {"dropped": True})})
        if self._has(external, "outgoing"):
            checks.add(node, OUTGOING, external, network.places[internal], f"tcp {outside} {PORT}",
                       {"source": internal, "replies_from": [f"{outside} {PORT}"], "client_addresses": [external]})

    def _why_no_pod_has(self, address: str) -> str:
        """Return how the export shows that no pod has an address; empty if it does not."""
        known = self._export.pods
        if address in known.nodes:
            return ""
        if known.has_all:
            return "no Pod of the export has that address"
        pools = [pool for pool in self.pools() if family(pool) == family(address)]
        of_nodes = [cidr for item in self._export.kinds["Node"] for cidr in value(item, "spec", "podCIDRs") or ()]
        if pools and self._export.kinds["IPPool"] and not is_in(address, [*pools, *of_nodes]):
            return "that address is in no IP pool"
        return ""

    def _ranges(self) -> list[str]:
        variables = self._node.variables
        configurations = [*_objects(variables.get("calico_nat_service_loop_block_bgp_configuration")),
                          *self._export.kinds["BGPConfiguration"]]
        cidrs = [entry["cidr"] for item in configurations if value(item, "metadata", "name") in ("default", None)
                 for key in ("serviceClusterIPs", "serviceExternalIPs", "serviceLoadBalancerIPs")
                 for entry in value(item, "spec", key) or ()]
        cidrs += check_type_list(variables.get("calico_nat_service_loop_block_cidrs", []))
        return sorted(set(map(_cidr, cidrs)))

    def _blocked_range(self, cidr: str, network: Network, checks: Checks) -> None:
        address = network.unused(cidr)
        if address is None:
            checks.left_out["blocked ranges without an unused address"].add(cidr)
            return
        # Port 9 (discard) is unused even if the range is the one address of a Service.
        checks.add(self._node, "blocked range", cidr, (GATEWAY, CLIENT), f"tcp {address} 9",
                   {"source": network.outside_client(family(cidr)), **self._block_result(address)})

    def _block_result(self, address: str) -> dict[str, bool]:
        # In nftables mode, kube-proxy also rejects or drops unused addresses of a ServiceCIDR.
        if any(is_in(address, value(item, "spec", "cidrs") or ()) for item in self._export.kinds["ServiceCIDR"]):
            return {"blocked": True}
        return {"refused" if self._action == "reject" else "dropped": True}


def add_lacking_mappings(export: Export, nodes: Sequence[Node], checks: Checks) -> None:
    """Add a failure for each floating IP that gets no rule, because the host of its pod lacks the mapping."""
    calico, hosts = [CalicoChecks(export, node) for node in nodes], {node.name: node.host for node in nodes}
    mappings = [own.mappings() for own in calico]
    mapped = {node.name: {plain(entry["external"]) for entry in own} for node, own in zip(nodes, mappings)}
    lacking: dict[str, tuple[Node, str]] = {}
    for node, own, its_mappings in zip(nodes, calico, mappings):
        for mapping in its_mappings:
            address, pod_node = plain(mapping["external"]), own.node_of_pod(mapping)
            if pod_node in mapped and address not in mapped[pod_node]:
                lacking.setdefault(address, (node, f"its pod {mapping['endpoint']} is on {hosts[pod_node]}, whose "
                                                   "inventory lacks the mapping"))
    written = {address for own in calico for address in own.written_floating_ips()} if lacking else set()
    for address, (node, text) in lacking.items():
        if address not in written:
            checks.fail(node, "floating IP", address, text)


def _translations(item: Item) -> Iterator[tuple[str, str]]:
    """Yield the external and internal addresses of a WorkloadEndpoint, or of a running Pod."""
    yield from ((entry["externalIP"], entry["internalIP"]) for entry in value(item, "spec", "ipNATs") or ())
    if value(item, "status", "phase") in ("Succeeded", "Failed") or value(item, "spec", "hostNetwork"):
        return
    addresses = [entry["ip"] for entry in value(item, "status", "podIPs") or ()] or [value(item, "status", "podIP")]
    for external in json.loads(value(item, "metadata", "annotations", "cni.projectcalico.org/floatingIPs") or "[]"):
        yield from ((external, address) for address in addresses if address and family(address) == family(external))
