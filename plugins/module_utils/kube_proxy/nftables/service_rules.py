# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders everything that a service port adds to kube-proxy's tables."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ...netfilter.nftables.model import NftChain, NftSet
from ...netfilter.nftables.spelling import address_set
from ...netfilter.rules.text import clip_comment
from ..objects.endpoint_slices import Endpoint
from ..objects.services import ServicePort
from ..topology import SelectedEndpoints, select_endpoints
from . import names
from .context import RenderContext
from .endpoint_rules import balance, endpoint_objects


class PortRules(NamedTuple):
    """What a service port adds to the table of one family."""

    #: Name of a set or map, key, and what follows the key.
    elements: list[tuple[str, str, str]]
    #: The sets that belong only to this service port.
    sets: dict[str, NftSet]
    chains: dict[str, NftChain]


class _Targets(NamedTuple):
    """Where traffic to the frontends of a service port goes."""

    port: ServicePort
    endpoints: SelectedEndpoints
    #: The names of the chains for the traffic policies Cluster and Local, and for external traffic.
    cluster_chain: str
    local_chain: str
    external_chain: str
    firewall_chain: str
    has_internal_endpoints: bool
    has_external_endpoints: bool

    @property
    def internal_chain(self) -> str:
        """The chain for traffic to the cluster IP."""
        return self.local_chain if self.port.internal_policy_local else self.cluster_chain


def port_rules(port: ServicePort, endpoints: Sequence[Endpoint], context: RenderContext) -> PortRules:
    """Return everything for one service port. ``endpoints``: all of them, each once."""
    selected = select_endpoints(port, endpoints, context.options)
    base = names.port_base(port.key)
    has_any, has_local = selected.has_any, bool(selected.local)
    targets = _Targets(port, selected, f"service-{base}", f"local-{base}", f"external-{base}", f"firewall-{base}",
                       has_any and (has_local or not port.internal_policy_local),
                       has_any and (has_local or not port.external_policy_local))
    rules = PortRules([(names.CLUSTER_IPS, port.cluster_ip, "")], {}, {})
    _add_frontends(targets, rules)
    _add_endpoints(targets, context, rules)
    if has_any and port.externally_accessible:
        rules.chains[targets.external_chain] = NftChain((), _external(targets, context))
    if port.load_balancer_vips and port.load_balancer_source_ranges:
        rules.chains[targets.firewall_chain] = NftChain((), _firewall(port, context))
    return rules


def _add_frontends(targets: _Targets, rules: PortRules) -> None:
    port, elements = targets.port, rules.elements
    frontend = f"{port.key.protocol} . {port.port}"
    note = f'comment "{clip_comment(port.name)}" :'
    refuse = f"{note} {'drop' if targets.endpoints.has_any else f'goto {names.REJECT}'}"
    if targets.has_internal_endpoints:
        elements.append((names.SERVICE_IPS, f"{port.cluster_ip} . {frontend}", f": goto {targets.internal_chain}"))
    else:
        elements.append((names.NO_ENDPOINT_SERVICES, f"{port.cluster_ip} . {frontend}", refuse))
    for ip in (*port.external_ips, *port.load_balancer_vips):
        if targets.endpoints.has_any:
            elements.append((names.SERVICE_IPS, f"{ip} . {frontend}", f": goto {targets.external_chain}"))
        if not targets.has_external_endpoints:
            elements.append((names.NO_ENDPOINT_SERVICES, f"{ip} . {frontend}", refuse))
    if port.load_balancer_source_ranges:
        elements += [(names.FIREWALL_IPS, f"{ip} . {frontend}", f": goto {targets.firewall_chain}")
                     for ip in port.load_balancer_vips]
    if port.node_port:
        node_port = f"{port.key.protocol} . {port.node_port}"
        if targets.endpoints.has_any:
            elements.append((names.SERVICE_NODEPORTS, node_port, f": goto {targets.external_chain}"))
        if not targets.has_external_endpoints:
            elements.append((names.NO_ENDPOINT_NODEPORTS, node_port, refuse))


def _add_endpoints(targets: _Targets, context: RenderContext, rules: PortRules) -> None:
    """Add the chains that choose an endpoint, and those of endpoints if there are any."""
    port, version = targets.port, context.options.version
    bases: dict[str, str] = {}
    if port.sticky_max_age_seconds or not version.nftables_hairpin_set:
        bases = {one.text: names.endpoint_base(port.key, one) for one in targets.endpoints.all_reachable}
    for name, endpoints in ((targets.cluster_chain, targets.endpoints.cluster),
                            (targets.local_chain, targets.endpoints.local)):
        if endpoints:
            rules.chains[name] = NftChain((), (*_masquerade_cluster_ip(targets, context, name),
                                               *balance(port, endpoints, bases, context)))
    if bases:
        endpoint_objects(port, targets.endpoints.all_reachable, bases, context, rules.sets, rules.chains)
    if version.nftables_hairpin_set and context.options.node_name:
        rules.elements.extend(
            (names.HAIRPIN_CONNECTIONS,
             f"{one.ip} . {one.ip} . {port.key.protocol} . {one.target.rpartition(':')[2]}", "")
            for one in targets.endpoints.all_reachable if one.node_name == context.options.node_name)


def _masquerade_cluster_ip(targets: _Targets, context: RenderContext, chain: str) -> tuple[str, ...]:
    """Return the rule of older versions that masquerades traffic to the cluster IP."""
    version, port = context.options.version, targets.port
    if version.nftables_hairpin_set or chain != targets.internal_chain or not targets.has_internal_endpoints:
        return ()
    source = "" if context.options.masquerade_all else context.if_not_local
    if source is None:
        return ()
    frontend = f" {port.key.protocol} dport {port.port}" if version.nftables_masquerades_by_port else ""
    return (" ".join(filter(None, [f"{context.ip} daddr {port.cluster_ip}{frontend}", source, context.masquerade])),)


def _external(targets: _Targets, context: RenderContext) -> list[str]:
    """Return the rules for external traffic. With the policy Local, pods and the node itself reach all endpoints."""
    port = targets.port
    if not port.external_policy_local:
        note = ' comment "masquerade"' if context.options.version.nftables_hairpin_set else ""
        rules = [f"{context.masquerade}{note}"]
    else:
        rules = [f'fib saddr type local {context.masquerade} comment "masquerade local traffic"',
                 f'fib saddr type local goto {targets.cluster_chain} comment "short-circuit local traffic"']
        if context.if_local is not None:
            rules.insert(0, f'{context.if_local} goto {targets.cluster_chain} comment "short-circuit pod traffic"')
    if targets.has_external_endpoints:
        rules.append(f"goto {targets.local_chain if port.external_policy_local else targets.cluster_chain}")
    return rules


def _firewall(port: ServicePort, context: RenderContext) -> tuple[str]:
    """Return the rule that drops traffic from outside of the source ranges, but not from the node itself."""
    ranges = [network.text for network in port.load_balancer_source_ranges]
    if any(network.contains(context.node_ip) for network in port.load_balancer_source_ranges):
        ranges += port.load_balancer_vips
    return (f"{context.ip} saddr != {address_set(ranges)} drop",)
