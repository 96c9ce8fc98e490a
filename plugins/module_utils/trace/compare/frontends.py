# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the addresses and ports that the rules of kube-proxy have for Services, with or without endpoints."""

from __future__ import annotations

import re
from collections.abc import Callable

from ...netfilter.nftables.model import NftTable
from ..evaluate.rule_set import RuleSet
from ..model.packets import Packets
from ..model.ranges import ANY, Ranges, contains, intersect, single, union
from .affected import Destination, matching
from .pools import by_addresses

_PROXY_TABLE = "kube-proxy"
_NODE_PORT_SET = "nodeport-ips"
_PROXY_CHAINS = ("KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES")


def service_addresses(rules: RuleSet) -> Ranges:
    """Return the cluster IPs, external IPs and addresses of load balancers."""
    addresses = {model.destination(rule) for table, model in rules.models.items()
                 for chain, texts in model.expanded().items()
                 if chain in _PROXY_CHAINS or (table.endswith(_PROXY_TABLE) and chain != "masquerading")
                 for rule in texts}
    return union(single(address) for address in addresses if address is not None)


def cluster_ips(rules: RuleSet) -> Ranges:
    """Return the cluster IPs. In the table filter, KUBE-SERVICES has only those that lack endpoints."""
    table = rules.tables.get(_PROXY_TABLE)
    in_set = table.sets["cluster-ips"].elements if isinstance(table, NftTable) and "cluster-ips" in table.sets else ()
    addresses = {model.destination(rule) for name, model in rules.models.items()
                 for rule in model.chains.get("KUBE-SERVICES", ()) if name.startswith("filter") or "cluster IP" in rule}
    return union([*by_addresses(in_set), *(single(address) for address in addresses if address is not None)])


def node_port_addresses(rules: RuleSet) -> Ranges:
    """Return the addresses that the rules list for node ports; none if all local addresses have them."""
    table = rules.tables.get(_PROXY_TABLE)
    sets = table.sets if isinstance(table, NftTable) else {}
    in_set = sets[_NODE_PORT_SET].elements if _NODE_PORT_SET in sets else ()
    addresses = {model.destination(rule) for model in rules.models.values()
                 for rule in model.chains.get("KUBE-SERVICES", ()) if rule.endswith("-j KUBE-NODEPORTS")}
    return union([*by_addresses(in_set), *(single(address) for address in addresses if address is not None)])


def has_own_rule(rules: RuleSet, packets: Packets) -> bool:
    """Return whether a rule names address and port of these packets, as for an external IP, but not for a node port."""
    any_port = Destination(packets.destination, packets.protocol)
    for model in rules.models.values():
        for rule in (rule for texts in model.expanded().values() for rule in texts if _NODE_PORT_SET not in rule):
            address = model.destination(rule)
            if address is None or not contains(packets.destination, address):
                continue
            ports = {branch.entered.destination_port for branch in matching(model, rule, any_port)} - {ANY}
            if intersect(union(ports), packets.destination_port):
                return True
    return False


def has_proxy_rules(rules: RuleSet) -> bool:
    """Return whether there are rules for Services, in any mode."""
    return any(texts and (chain in _PROXY_CHAINS or table.endswith(_PROXY_TABLE))
               for table, model in rules.models.items() for chain, texts in model.expanded().items())


def has_frontend(rules: RuleSet, service: str, packets: Packets, service_of: Callable[[str], str]) -> bool:
    """Return whether a rule of a service port names the port of these packets, and matches them.

    That can be a rule of another Service than ``service``, as after a change of its name.
    """
    name, any_port = service.partition(":")[0], Destination(packets.destination, packets.protocol)
    port = re.compile(rf"(?<![\w.:]){packets.destination_port[0]}(?![\w.:])")
    is_node_port = bool(intersect(packets.destination, rules.local))
    word = str(packets.destination_port[0]) if is_node_port else rules.address_text(packets.destination[0])
    for model in rules.models.values():
        for rule in (rule for texts in model.expanded().values() for rule in texts
                     if name in rule or (word in rule and port.search(rule))):
            ports = {branch.entered.destination_port for branch in matching(model, rule, any_port)} - {ANY}
            # The rule of a node port has no address, but only packets to the node get there.
            has_address = is_node_port or model.destination(rule) is not None
            if packets.destination_port in ports and has_address and service_of(rule):
                return True
    return False
