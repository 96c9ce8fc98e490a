# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what it means that the request of a pod leaves the cluster with or without a new source address."""

from __future__ import annotations

from collections.abc import Sequence

from ..cluster.workloads import Pod
from ..finding import BROKEN, NOTE, Code
from ..kube_proxy.other_proxies import ebpf_dataplanes
from ..trace.model import rules
from ..trace.model.packets import Branch, Step
from ..trace.model.ranges import Ranges, intersect, only_interface
from .cause import UNCERTAIN, UNKNOWN, WORKS, Cause
from .clients import PRIVATE
from .pod_network.objects import Pool
from .policies.calico_pods import calico_tables
from .view import NodeView

MASQUERADE_MISSING = Code(
    "masquerade-missing", BROKEN, "pods leave the cluster with their own address, although their IPPool has "
    "`natOutgoing`, or the other nodes masquerade them",
    "Restart the program that masquerades pods on this node, such as calico-node, flannel or ip-masq-agent")
POD_OUTSIDE_POOLS = Code(
    "pod-outside-pools", BROKEN, "the address of a pod is in no IPPool, so Calico does not masquerade it, and gives "
    "other nodes no route to it",
    "Delete the pod, so that it gets an address of a pool, or add its network as an IPPool")
POD_ADDRESS_KEPT = Code(
    "pod-address-kept", NOTE, "pods leave the cluster with their own address, which is right in a routed network",
    "Give the network routes to the pods, or let the CNI masquerade them")
POD_MASQUERADED = Code("pod-masqueraded", NOTE, "only from `explain`: the rule that masquerades a pod", "Nothing")

_CALICO_CHAIN = "cali-nat-outgoing"
_KEPT = "pods are not masqueraded when they leave the cluster"


def pool_of(view: NodeView, addresses: Ranges) -> Pool | None:
    """Return the IPPool that has an address. If pools overlap, one with ``natOutgoing`` decides."""
    return max((pool for pool in view.cni.pools if intersect(pool.addresses, addresses)),
               key=lambda pool: pool.nat_outgoing, default=None)


def source_cause(view: NodeView, branch: Branch) -> Cause:
    """Return what decides about the source of a request that leaves the cluster. The branch needs all its steps."""
    source, steps = branch.with_original_source().packets.source, branch.all_steps()
    pool = pool_of(view, source)
    if branch.new_source:
        step = next((step for step in steps if step.effect == rules.SNAT), None)
        reason = f", as natOutgoing of IPPool {pool.name} asks," if pool and step and _is_calicos(step) else ""
        return Cause(POD_MASQUERADED, f"requests that leave the cluster are masqueraded{reason}", step, "by", WORKS)
    if dataplanes := ebpf_dataplanes(view.state):
        return Cause(UNCERTAIN, f"{dataplanes[0]} may masquerade pods with eBPF, which is not evaluated",
                     outcome=UNKNOWN)
    outcome = WORKS if _is_routed(view, branch, source) else UNKNOWN
    if _has_calico(view, branch):
        if pool:
            return _in_pool(view, branch, pool, outcome)
        if outcome == UNKNOWN and any(other.nat_outgoing for other in view.cni.pools):
            return _outside_pools(view, view.rules.address_text(source[0]))
    step = _exempting_step(branch)
    return Cause(POD_ADDRESS_KEPT, _KEPT if step else f"{_KEPT}: no rule in POSTROUTING masquerades them", step,
                 "because of", outcome)


def unrouted_pod(view: NodeView, address: Ranges, pod: Pod) -> Cause | None:
    """Return a cause if a pod of another node is in no pool, and this node has routes only to those that are."""
    routing = view.rules.routing
    if routing is None or pod.is_host_network or not view.cni.pools or pool_of(view, address) or (
            not _has_calico_chains(view) or not routing.route_to(address).network.endswith("/0")):
        return None
    if not any(route.gateway and pool_of(view, view.addresses([route.network])) for route in view.pod_routes):
        return None
    return Cause(POD_OUTSIDE_POOLS, f"the pod {pod.title} with the address {view.rules.address_text(address[0])} is "
                 "in no IPPool, so this node has no route to it")


def _exempting_step(branch: Branch, tables: Sequence[str] = ()) -> Step | None:
    """Return the rule that keeps packets from the rest of a nat chain in POSTROUTING, unless it is kube-proxy's.

    ``tables``: the tables of nftables that should masquerade. A rule in iptables cannot keep packets from them.
    """
    return next((step for step in reversed(branch.all_steps()) if step.position and not step.mismatch
                 and step.effect in (rules.ACCEPT, rules.RETURN)
                 and (step.hook == "nat-POSTROUTING" and step.table in tables if tables else
                      step.hook == "POSTROUTING" and step.table.startswith("nat"))
                 and not step.chain.startswith("KUBE-")), None)


def _in_pool(view: NodeView, branch: Branch, pool: Pool, outcome: str) -> Cause:
    title = f"IPPool {pool.name} ({pool.network})"
    if not pool.nat_outgoing:
        return Cause(POD_ADDRESS_KEPT, f"{_KEPT}, because {title} has no natOutgoing", outcome=outcome)
    if other := pool_of(view, branch.packets.destination):
        return Cause(POD_ADDRESS_KEPT, f"{_KEPT}, because the destination is in IPPool {other.name}", outcome=outcome)
    text = f"{_KEPT}, although {title} has natOutgoing"
    step = next((step for step in reversed(branch.all_steps()) if _is_calicos(step) and step.mismatch), None)
    if step is None:
        tables = [table for table, prefix in calico_tables(view).items() if prefix.startswith("filter-")]
        exempting = _exempting_step(branch, tables)
        return Cause(MASQUERADE_MISSING, f"{text}. They do not reach a rule in Calico's chain "
                     f"{'nat-' if tables else ''}{_CALICO_CHAIN}", exempting, "because of",
                     fix="Delete or restrict the rule" if exempting else "")
    name = next((word.lstrip("@") for word in step.mismatch.split() if word.endswith("masq-ipam-pools")), "")
    if name:
        return Cause(MASQUERADE_MISSING, f"{text}. The set {name} lacks its network", step)
    if "-pools" in step.mismatch:
        return Cause(MASQUERADE_MISSING, f"{text}. A set of Calico has the destination", step)
    # Felix can leave the decision to eBPF, and exclude interfaces and hosts.
    return Cause(POD_ADDRESS_KEPT, f"pods of {title} are masqueraded only if they match `{step.mismatch}`", step, "in",
                 UNKNOWN)


def _outside_pools(view: NodeView, address: str) -> Cause:
    names = [f"{pod.title} " for pod in view.workloads.pods if address in pod.addresses and not pod.is_host_network]
    return Cause(POD_OUTSIDE_POOLS, f"the pod {names[0] if names else ''}with the address {address} is in no IPPool, "
                 "so it is not masqueraded")


def _is_calicos(step: Step) -> bool:
    return step.chain.endswith(_CALICO_CHAIN)


def _has_calico(view: NodeView, branch: Branch) -> bool:
    """Return False if the IPPools may be left over from an earlier CNI, or Calico's rules were not saved."""
    is_calicos_pod = (only_interface(branch.packets.in_interface) or "").startswith("cali")
    return (is_calicos_pod and bool(view.state.all_tables())) or _has_calico_chains(view)


def _has_calico_chains(view: NodeView) -> bool:
    return any(chain in model.chains for model in view.rules.models.values()
               for chain in ("cali-FORWARD", "filter-cali-FORWARD"))


def _is_routed(view: NodeView, branch: Branch, source: Ranges) -> bool:
    """Return whether the network outside is known to have routes to pods."""
    routing, route = view.rules.routing, branch.route
    if not intersect(view.addresses(PRIVATE[view.family]), source):
        return True
    if routing is None or route is None:
        return False
    if intersect(view.addresses(text for name in route.interfaces for text in routing.networks(name)), source):
        return True
    # Pods of other nodes are reached through the same router.
    remote = [network for node in view.cluster.nodes.values() if node.name != view.node_name
              for network in [view.addresses(node.pod_cidrs)] if network][:1]
    return bool(route.gateway) and not view.pod_gateways and any(
        routing.route_to((network[0], network[0] + 1)).gateway == route.gateway for network in remote)
