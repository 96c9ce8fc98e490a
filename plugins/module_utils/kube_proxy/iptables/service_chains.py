# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The chains of a service port. KUBE-EXT- and KUBE-FW- lead to KUBE-SVC- and KUBE-SVL-, these to KUBE-SEP-.

In large clusters, kube-proxy omits the comments in KUBE-SVC-, KUBE-SVL- and KUBE-SEP- chains. When a cluster becomes
large or small, it rewrites only the chains of Services that change. So comments in these chains are not compared.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache

from ...netfilter.model import Chain
from ..objects.endpoint_slices import Endpoint
from . import chain_names
from .context import PortChains, RenderContext, comment, frontend_match

_MASQ = f"-j {chain_names.MARK_MASQ}"
_DROP = f"-j {chain_names.MARK_DROP}"


def add_service_chains(chains: PortChains, context: RenderContext, into: dict[str, Chain]) -> None:
    """Add the chains of a service port to ``into``. Each chain follows the chains that it jumps to."""
    if not chains.endpoints.has_any:
        return
    name, title = chains.port.name, chains.title
    endpoint_chains = {endpoint.text: chain_names.endpoint_chain(name, chains.port.key.protocol, endpoint.text)
                       for endpoint in chains.endpoints.all_reachable}
    _add_endpoint_chains(chains, context, endpoint_chains, into)
    if chains.uses_cluster_policy_chain:
        chain = chains.cluster_policy_chain
        into[chain] = Chain(chain, (*_masquerade_cluster_ip(chains, context, chain),
                                    *_balance(chains, context, chains.endpoints.cluster, endpoint_chains)), title,
                            comments_matter=False)
    if chains.uses_local_policy_chain:
        chain = chains.local_policy_chain
        rules = [*_masquerade_cluster_ip(chains, context, chain),
                 *_balance(chains, context, chains.endpoints.local, endpoint_chains)]
        if not chains.endpoints.local:
            rules.append(f"{comment(f'{name} has no local endpoints')} {_DROP}")
        into[chain] = Chain(chain, rules, title, comments_matter=False)
    if chains.uses_external_chain:
        into[chains.external_chain] = Chain(chains.external_chain, _external(chains, context), title)
    if chains.uses_firewall_chain:
        into[chains.firewall_chain] = Chain(chains.firewall_chain, _firewall(chains, context), title)


@lru_cache(maxsize=4096)
def probability(count: int) -> str:
    """Return 1/``count`` as ``iptables-save`` prints it: kube-proxy writes ten digits, the kernel stores 31 bits."""
    return f"{round(float(f'{1 / count:.10f}') * 2**31) / 2**31:.11f}"


def _masquerade_cluster_ip(chains: PortChains, context: RenderContext, chain: str) -> list[str]:
    """Return the rule that masquerades traffic to the cluster IP: from outside of the cluster, or all of it."""
    if chain != chains.internal_policy_chain or not chains.has_internal_endpoints:
        return []
    source = interface = ""
    if not context.options.masquerade_all:
        if context.if_local is None:
            return []
        source, interface = context.if_not_local_source, context.if_not_local_interface
    match = frontend_match(chains.port, context, chains.port.cluster_ip, "cluster IP", source, interface)
    return [f"{match} {_MASQ}"]


def _external(chains: PortChains, context: RenderContext) -> list[str]:
    """Return the rules of KUBE-EXT-. With the policy Local, pods and the node itself still reach all endpoints."""
    destinations = f"{chains.port.name} external destinations"
    if not chains.port.external_policy_local:
        rules = [f"{comment(f'masquerade traffic for {destinations}')} {_MASQ}"]
    else:
        from_node = "-m addrtype --src-type LOCAL"
        target = f"-j {chains.cluster_policy_chain}"
        rules = [
            f"{comment(f'masquerade LOCAL traffic for {destinations}')} {from_node} {_MASQ}",
            f"{comment(f'route LOCAL traffic for {destinations}')} {from_node} {target}",
        ]
        if context.if_local is not None:
            rules.insert(0, f"{context.if_local}{comment(f'pod traffic for {destinations}')} {target}")
    if chains.has_external_endpoints:
        rules.append(f"-j {chains.external_policy_chain}")
    return rules


def _firewall(chains: PortChains, context: RenderContext) -> list[str]:
    """Return the rules of KUBE-FW-, which accept the source ranges, and the node itself if one of them contains it."""
    port = chains.port
    note = comment(f"{port.name} loadbalancer IP")
    target = f"-j {chains.external_chain}"
    allowed = [f"{'' if network.length == 0 else f'-s {network.text} '}{note} {target}"
               for network in port.load_balancer_source_ranges]
    # Traffic from the node to a load balancer IP may have this IP as its source.
    from_node = []
    if any(network.contains(context.node_ip) for network in port.load_balancer_source_ranges):
        from_node = [f"-s {ip}/{context.bits} {note} {target}" for ip in port.load_balancer_vips]
    if not context.options.version.uses_mark_drop:
        if not context.options.version.firewall_chains_end_with_comment:
            return [*allowed, *from_node]
        other = comment(f"other traffic to {port.name} will be dropped by {chain_names.PROXY_FIREWALL}")
        return [*allowed, *from_node, other]
    rules = []
    for index in range(len(port.load_balancer_vips)):
        # kube-proxy 1.24 repeats all rules for each load balancer IP, although the first KUBE-MARK-DROP ends the chain.
        rules += [*allowed, *from_node[index:index + 1], f"{note} {_DROP}"]
    return rules


def _balance(chains: PortChains, context: RenderContext, endpoints: Sequence[Endpoint],
             endpoint_chains: Mapping[str, str]) -> list[str]:
    """Return the rules that choose an endpoint: the one of the last connection, if affinity is on, or a random one."""
    name, affinity = chains.port.name, chains.port.sticky_max_age_seconds
    notes = ["" if context.large_cluster else f"{comment(f'{name} -> {endpoint.text}')} " for endpoint in endpoints]
    targets = [endpoint_chains[endpoint.text] for endpoint in endpoints]
    rules = []
    if affinity:
        rules = [f"{note}-m recent --rcheck --seconds {affinity} --reap --name {target} --mask {context.recent_mask} "
                 f"--rsource -j {target}" for note, target in zip(notes, targets)]
    left = len(targets)
    for note, target in zip(notes, targets):
        if left > 1:
            rules.append(f"{note}-m statistic --mode random --probability {probability(left)} -j {target}")
        else:
            rules.append(f"{note}-j {target}")
        left -= 1
    return rules


def _add_endpoint_chains(chains: PortChains, context: RenderContext, endpoint_chains: Mapping[str, str],
                         into: dict[str, Chain]) -> None:
    """Add the KUBE-SEP- chains: DNAT to the endpoint, and masquerading of traffic from the endpoint to itself."""
    protocol, affinity = chains.port.key.protocol, chains.port.sticky_max_age_seconds
    note = "" if context.large_cluster else f"{comment(chains.port.name)} "
    bits = context.bits
    title = chains.title
    recent = ""
    for endpoint in chains.endpoints.all_reachable:
        name = endpoint_chains[endpoint.text]
        if affinity:
            recent = f"-m recent --set --name {name} --mask {context.recent_mask} --rsource "
        into[name] = Chain(name, (
            f"-s {endpoint.ip}/{bits} {note}{_MASQ}",
            f"-p {protocol} {note}{recent}-m {protocol} -j DNAT --to-destination {endpoint.target}",
        ), f"{title} -> {endpoint.text}", comments_matter=False)
