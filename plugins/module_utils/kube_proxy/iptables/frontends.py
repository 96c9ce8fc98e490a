# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules that match the frontends of a service port. They are in chains that all service ports use."""

from __future__ import annotations

from typing import NamedTuple

from .context import PortChains, RenderContext, comment, frontend_match


class FrontendRules(NamedTuple):
    """Rules by chain."""

    #: nat: KUBE-SERVICES and KUBE-NODEPORTS
    nat_services: list[str]
    nat_nodeports: list[str]
    #: filter: KUBE-SERVICES, KUBE-EXTERNAL-SERVICES, KUBE-NODEPORTS and KUBE-PROXY-FIREWALL
    services: list[str]
    external_services: list[str]
    nodeports: list[str]
    proxy_firewall: list[str]


def add_frontend_rules(chains: PortChains, context: RenderContext, rules: FrontendRules) -> None:
    """Append the rules of a service port in kube-proxy's order."""
    _cluster_ip(chains, context, rules)
    _external_ips(chains, context, rules)
    _load_balancer(chains, context, rules)
    port = chains.port
    if port.node_port and context.serves_node_ports:
        _node_port(chains, context, rules)
    if port.health_check_node_port:
        rules.nodeports.append(f"-p tcp {comment(f'{port.name} health check node port')} "
                               f"-m tcp --dport {port.health_check_node_port} -j ACCEPT")


def _cluster_ip(chains: PortChains, context: RenderContext, rules: FrontendRules) -> None:
    port = chains.port
    if chains.has_internal_endpoints:
        match = frontend_match(port, context, port.cluster_ip, "cluster IP")
        rules.nat_services.append(f"{match} -j {chains.internal_policy_chain}")
    else:
        rules.services.append(_refuse(chains, context, port.cluster_ip))


def _external_ips(chains: PortChains, context: RenderContext, rules: FrontendRules) -> None:
    for ip in chains.port.external_ips:
        if chains.endpoints.has_any:
            match = frontend_match(chains.port, context, ip, "external IP")
            rules.nat_services.append(f"{match} -j {chains.external_chain}")
        if not chains.has_external_endpoints:
            rules.external_services.append(_refuse(chains, context, ip))


def _load_balancer(chains: PortChains, context: RenderContext, rules: FrontendRules) -> None:
    port = chains.port
    for ip in port.load_balancer_vips:
        if chains.endpoints.has_any:
            target = chains.firewall_chain if chains.uses_firewall_chain else chains.external_chain
            rules.nat_services.append(f"{frontend_match(port, context, ip, 'loadbalancer IP')} -j {target}")
        if chains.uses_firewall_chain and not context.options.version.uses_mark_drop:
            match = frontend_match(port, context, ip, f"traffic not accepted by {chains.firewall_chain}")
            rules.proxy_firewall.append(f"{match} -j DROP")
    if not chains.has_external_endpoints:
        rules.external_services.extend(_refuse(chains, context, ip) for ip in port.load_balancer_vips)


def _node_port(chains: PortChains, context: RenderContext, rules: FrontendRules) -> None:
    port = chains.port
    protocol = port.key.protocol
    if chains.endpoints.has_any:
        rules.nat_nodeports.append(
            f"-p {protocol} {comment(port.name)} -m {protocol} --dport {port.node_port} -j {chains.external_chain}")
    if not chains.has_external_endpoints:
        reason, target = _filter_target(chains, context)
        rules.external_services.append(
            f"-p {protocol} {comment(f'{port.name} {reason}')} -m addrtype --dst-type LOCAL "
            f"-m {protocol} --dport {port.node_port} {target}")


def _refuse(chains: PortChains, context: RenderContext, ip: str) -> str:
    reason, target = _filter_target(chains, context)
    return f"{frontend_match(chains.port, context, ip, reason)} {target}"


def _filter_target(chains: PortChains, context: RenderContext) -> tuple[str, str]:
    """Return the reason for refusing traffic, and the target: REJECT if there is no endpoint at all.

    DROP if other nodes have endpoints: a load balancer then tries another node.
    """
    if chains.endpoints.has_any:
        return "has no local endpoints", "-j DROP"
    return "has no endpoints", context.reject
