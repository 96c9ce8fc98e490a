# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds pods and hosts that Calico cuts off although no policy says so. In ``explain``, the judge finds them."""

from __future__ import annotations

from collections.abc import Iterator

from ...felix.names import CIDR_BLOCK
from ...finding import Finding
from ...trace.evaluate.chains import Walk
from ...trace.model.packets import Branch, Packets, Step
from ...trace.model.ranges import Ranges, interface_names, intersect, single, union
from ...trace.model.rules import DROP, REJECT
from ...trace.model.values import network_ranges
from ..check import Check
from ..clients import Client
from ..intent import RESTRICTED
from ..policies.calico_drops import POD_NOT_PROGRAMMED, blocked_range, dispatch_chain, old_chains
from ..policies.calico_pods import LocalPod, calico_name, calico_tables, local_pods, stable_endpoints
from ..view import NodeView

#: Stands for an interface that is not a pod's.
UPLINK = interface_names("uplink")


def forward_drop(view: NodeView, table: str, packets: Packets, hook: str = "FORWARD") -> Step | None:
    """Return the rule at which a table drops all these packets when the node forwards them; None if some pass."""
    for base in (base for base in view.rules.hooks.get(hook, ()) if base.table == table):
        verdicts = Walk(view.rules, False).run(base, Branch(packets, steps=()))
        if all(verdict.name in (DROP, REJECT) for verdict in verdicts):
            return verdicts[0].branch.all_steps()[-1]
    return None


def _of_family(view: NodeView) -> Iterator[Finding]:
    pods = local_pods(view)
    for table, prefix in calico_tables(view).items():
        chains = view.rules.models[table].chains
        yield from _unprogrammed(view, table, [pod for pod in pods if f"{prefix}fw-{pod.interface}" not in chains])
        if f"{prefix}from-endpoint-mark" in chains:
            # Beside IPVS, requests to Services pass INPUT, where Felix has another list of the pods.
            yield from _unprogrammed(view, table, [pod for pod in pods if f"{prefix}fw-{pod.interface}" in chains],
                                     "INPUT")
        if chains.get(f"{prefix}cidr-block"):
            yield from _covered_hosts(view, table, f"{prefix}cidr-block")


def _unprogrammed(view: NodeView, table: str, pods: list[LocalPod], hook: str = "FORWARD") -> Iterator[Finding]:
    endpoints = stable_endpoints(view) if pods else {}
    for local in pods:
        # Felix needs a moment for a new pod. Without its Pod, only a ready endpoint shows that it is not new.
        if local.pod:
            is_due = view.workloads.is_due(local.pod)
        else:
            is_due = local.address in endpoints and not view.workloads.pods
        if not is_due:
            continue
        step = forward_drop(view, table, _packets(network_ranges(local.address), interface_names(local.interface),
                                                  single(1)), hook)
        if step and dispatch_chain(calico_name(step.chain)):
            subject = [local.title, *sorted(endpoints.get(local.address, ()))]
            old = old_chains(view, step)
            yield old.finding(subject) if old else POD_NOT_PROGRAMMED.finding(
                "Felix has not programmed some pods, so Calico drops their packets as those of an unknown interface",
                subject)


def _covered_hosts(view: NodeView, table: str, chain: str) -> Iterator[Finding]:
    """Yield a finding for each blocked range that contains other nodes or pods. Delivery checks the endpoints."""
    hosts = [(f"node {node.name}", text) for node in view.cluster.nodes.values() if node.name != view.node_name
             for text in node.node_ips.values()]
    hosts += [(local.title, local.address) for local in local_pods(view)]
    model = view.rules.models[table]
    addresses = [(name, address) for name, text in hosts if (address := view.addresses([text]))]
    for rule in (rule for text in model.chains[chain] for rule in model.compiled(text)):
        blocked = union(verdict.branch.packets.destination for verdict in rule.run(Branch(Packets()))
                        if verdict.name in (DROP, REJECT))
        named = [(name, address) for name, address in addresses if intersect(blocked, address)]
        deciding = forward_drop(view, table, _packets(single(1), UPLINK, named[0][1])) if named else None
        if deciding and calico_name(deciding.chain) == CIDR_BLOCK:
            cause = old_chains(view, deciding) or blocked_range(deciding, view)
            # Without a BGPConfiguration, an operator may have blocked the range on purpose with service_loop_block.
            if not any(item.get("kind") == "BGPConfiguration" for item in view.objects):
                cause = cause._replace(code=RESTRICTED, fix=cause.fix or cause.code.fix)
            yield cause.finding([name for name, _address in named])


def _packets(source: Ranges, interface: Ranges, destination: Ranges) -> Packets:
    return Client(source, interface).packets("tcp", destination[0], 443)._replace(out_interface=UPLINK)


CHECK = Check("the chains of Calico", of_family=_of_family, applies=lambda view: bool(calico_tables(view)),
              needs_pod_routes=False, needs_services=False, needs_all_rules=True)
