# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a new node the options that the other nodes of its cluster have.

In a role, each node returns an ``Offer``. The controller passes those of the others to a node that has had no rules.
A node offers only what it knows of kube-proxy: neither a default, nor what its task sets.

Rules have the addresses that accept node ports, and not the networks that selected them. So a node offers the networks
of the interfaces with these addresses. Two values agree if they select the same addresses of the new node.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from ipaddress import ip_interface
from typing import Any, NamedTuple

from ...cluster.lenient import mappings_among, value_at
from ...messages import first_names, short_repr
from ...netfilter.model import FAMILIES
from ...netfilter.rules.addresses import family_of, host_cidr, parse_address
from ...reconcile.origin import Origin
from ..options import PRIMARY
from .node_ports import NODE_PORTS, NodePorts, selected_addresses
from .past_runs import Known

_ADVICE = "Set {name} for this host"


class Offer(NamedTuple):
    """What one node knows."""

    #: True if it has had no rules, or has got them while the other nodes could not be read.
    asks: bool = False
    #: Whether its cluster file has the ConfigMap.
    is_configured: bool = False
    #: Its name and some of its addresses, by which the controller finds its Node.
    names: Sequence[str] = ()
    #: By option, with ``mode`` and ``feature_gates``. For ``layout``, all versions that it can have.
    values: Mapping[str, Any] = {}
    #: The addresses that accept node ports, if only its rules tell them.
    accepting: Sequence[str] = ()
    #: True in the second of those cases.
    is_provisional: bool = False


class Choice(NamedTuple):
    """What the other nodes give one option."""

    known: Known | None = None
    #: Why the node must not be written.
    unknown: str = ""
    warning: str = ""


def offered_networks(value: Sequence[str], interface_addresses: Iterable[str]) -> list[str]:
    """Return node port addresses that rules show, each as the network of its interface.

    ``interface_addresses``: with their prefix lengths. An address stays single if another in its network is closed.
    """
    own = [address for address in map(ip_interface, interface_addresses) if not address.is_loopback]
    accepting = {cidr.partition("/")[0] for cidr in value}
    wider = {str(address.ip): str(address.network) for address in own
             if all(str(other.ip) in accepting for other in own if other.ip in address.network)}
    return list(dict.fromkeys(wider.get(cidr.partition("/")[0], cidr) for cidr in value))


class NewNode(NamedTuple):
    """What the values of other nodes mean on this one."""

    addresses: Collection[str] = ()
    #: Its first InternalIP of each family, as a CIDR, and the addresses of all Nodes.
    primary: Sequence[str] = ()
    of_nodes: Collection[str] = ()
    #: What an empty ``nodeport_addresses`` stands for in its mode.
    default: Sequence[str] = ()

    @classmethod
    def of(cls, objects: Sequence[Any], name: str, addresses: Collection[str], default: Sequence[str]) -> NewNode:
        """Read the Nodes of a cluster."""
        primary: dict[str, str] = {}
        of_nodes = set()
        for node in (item for item in objects if value_at(item, "kind") == "Node"):
            for entry in mappings_among(value_at(node, "status", "addresses")):
                if entry.get("type") == "InternalIP" and family_of(str(entry.get("address"))):
                    address = parse_address(entry["address"])
                    of_nodes.add(address.text)
                    if value_at(node, "metadata", "name") == name:
                        primary.setdefault(address.family, host_cidr(address))
        return cls(addresses, list(primary.values()), of_nodes, default)

    def selected(self, value: Sequence[str]) -> list[str]:
        """Return the addresses on which other hosts reach node ports."""
        return selected_addresses(value or self.default, [cidr.partition("/")[0] for cidr in self.primary],
                                  self.addresses)

    def node_ports(self, offer: Offer) -> list[str]:
        """Return the value of another node. Where that has opened the IP of its Node, this one opens its own."""
        value = list(offer.values[NODE_PORTS])
        has_only_node_ips = bool(offer.accepting) and all(ip in self.of_nodes for ip in offer.accepting)
        if self.default and (value == [PRIMARY] or (
                has_only_node_ips and (not self.selected(value) or {*self.selected([])} <= {*self.selected(value)}))):
            return []
        own = {family_of(cidr.partition("/")[0]): cidr for cidr in self.primary}
        single = {host_cidr(parse_address(ip)): family_of(ip) for ip in offer.accepting if ip in self.of_nodes}
        return [own.get(single[cidr], cidr) if cidr in single else cidr for cidr in value]


class OtherNodes(NamedTuple):
    """The option ``other_nodes``."""

    #: By host. None until the controller has asked them.
    offers: Mapping[str, Offer] | None = None
    #: The hosts that could not be read. Empty if one that has had rules could.
    unread: Sequence[str] = ()
    node: NewNode = NewNode()

    @classmethod
    def from_json(cls, given: Mapping[str, Any] | None) -> OtherNodes:
        """Convert the option."""
        if not given:
            return cls()
        return cls({host: Offer(**offer) for host, offer in given["offers"].items()}, given["unread"])

    def values(self, name: str) -> dict[str, Any]:
        """Return the value of each host that knows one."""
        offers = {host: offer for host, offer in (self.offers or {}).items() if name in offer.values}
        if name != NODE_PORTS:
            return {host: offer.values[name] for host, offer in offers.items()}
        values = {host: self.node.node_ports(offer) for host, offer in offers.items()}
        # The rules of a node in another network show nothing about this one.
        elsewhere = [host for host, offer in offers.items() if offer.accepting and not self.node.selected(values[host])]
        if any(values[host] for host in values.keys() - elsewhere):
            return {host: value for host, value in values.items() if host not in elsewhere}
        return values

    def choose(self, name: str, last: Known | None = None) -> Choice:
        """Return the value on which they agree. ``last``: that of the node's last run."""
        values = self.values(name)
        if not values:
            return self._without_values(last) if name == NODE_PORTS else Choice()
        if problem := self.disagreement(name):
            return Choice(unknown=problem)
        host, value = min(values.items(), key=lambda item: (bool((self.offers or {})[item[0]].accepting), item[0]))
        if name == NODE_PORTS and (self.offers or {})[host].accepting and not self.node.selected(value):
            return Choice(unknown=f"{name}: the rules of {first_names(sorted(values))} limit node ports to networks "
                                  f"in which this node has no address. {_ADVICE.format(name=name)}, or add the "
                                  "ConfigMap kube-system/kube-proxy to the cluster")
        return Choice(Known(value, Origin.OTHER_NODES))

    def disagreement(self, name: str, configured: Known | None = None) -> str:
        """Return an error that names the hosts with each value; empty if they agree, also with the ConfigMap."""
        values = self.values(name)
        if configured:
            values[f"the {configured.origin}"] = configured.value
        by_effect: dict[str, list[str]] = {}
        for host, value in sorted(values.items()):
            by_effect.setdefault(repr(self.node.selected(value) if name == NODE_PORTS else value), []).append(host)
        if len(by_effect) < 2:
            return ""
        sides = "; ".join(f"{short_repr(values[hosts[0]])} on {first_names(hosts)}" for hosts in by_effect.values())
        return f"{name}: this node is new, and the others disagree: {sides}. {_ADVICE.format(name=name)}"

    def versions(self) -> list[str]:
        """Return the versions that all other nodes can have; none if they disagree, as they do during an upgrade."""
        lists = list(self.values("layout").values())
        return [version for version in lists[0] if all(version in other for other in lists)] if lists else []

    def _without_values(self, last: Known | None) -> Choice:
        """Keep node ports closed on all but the Node's own IPs, until the other nodes have been read."""
        if self.offers is None:
            return Choice(last if last and last.origin is Origin.PROVISIONAL else None)
        if not self.unread or self.node.default:
            return Choice()
        problem = f"{NODE_PORTS}: this node is new, and {first_names(self.unread)} could not be read"
        if not self.node.primary:
            return Choice(warning=f"{problem}. It has no Node with an IP, so node ports are open on all addresses")
        cidrs = {str(family_of(cidr.partition("/")[0])): [cidr] for cidr in self.node.primary}
        return Choice(Known(NodePorts(cidrs).value(FAMILIES), Origin.PROVISIONAL), warning=(
            f"{problem}. Until a run reads another node, node ports are open only on the IPs of this Node"))
