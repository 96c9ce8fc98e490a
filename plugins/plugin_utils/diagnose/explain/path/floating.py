# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges what a node does with a request for a floating IP."""

from __future__ import annotations

from .....module_utils.announcements.state import ANNOUNCEMENTS
from .....module_utils.diagnosis.cause import Cause, Status
from .....module_utils.diagnosis.check import Hop
from .....module_utils.diagnosis.checks.absent_pods import FLOATING_IP_DEAD
from .....module_utils.diagnosis.drops import REPLY_NOT_TRANSLATED, drop_of
from .....module_utils.diagnosis.frontends import FLOATING_IP
from .....module_utils.diagnosis.intent import endpoint_of
from .....module_utils.diagnosis.pod_network.evidence import hidden_dataplane
from .....module_utils.felix import names
from .....module_utils.finding import NOTE, Code
from .....module_utils.netfilter.nftables.own_table import FIP_DNAT, FIP_SNAT, announced_in, is_own_table
from .....module_utils.node_state.inside_pods import INSIDE_PODS
from .....module_utils.own_table.floating_rules import keys_in
from .....module_utils.reconcile.drift import NOT_DELIVERED, NOT_MASQUERADED
from .....module_utils.trace.model.describe import describe_endpoint
from .....module_utils.trace.model.rules import DNAT, DROP
from ..question.floating_ips import MappingOrigin, NodeMapping
from ..question.question import Question
from .loops import returns_to_router

PORT_CLOSED = Code("port-closed", NOTE, "only from `explain`: the key `ports` of a floating IP does not have this port",
                   "If clients should reach it, add it to ports of the mapping, and apply the inventory")

_FIXES = {
    MappingOrigin.INVENTORY: "Check that calico_nat_floating_ip_mappings of this node has the entry, and apply the "
                             "inventory with a current export of the cluster. metal.nodenet.verify shows what differs",
    MappingOrigin.OBJECTS: "Check that floatingIPs is Enabled in the FelixConfiguration, and that calico-node works "
                           "there. Without Felix, apply the inventory with a current export of the cluster",
    MappingOrigin.RULES: "Write Calico's rules again, with the program or playbook that has written this mapping"}


def floating_ip_cause(question: Question, hop: Hop) -> Cause | None:
    """Return a cause if a node does not translate a floating IP as it should, or if replies cannot come back."""
    mapping, exchange = question.destination.mapping, hop.exchange
    if mapping is None or hidden_dataplane(hop.view.network):
        return None
    branch = exchange.request.branch
    if endpoint_of(hop.view, branch.packets, hop.intent.endpoints or ()):
        return _after_translation(question, mapping, hop) if exchange.works else _own_address(mapping, hop)
    if not branch.original:
        return _closed_port(question, mapping, hop) or _untranslated(question, mapping, hop)
    step = exchange.last_step(DNAT)
    if step and step.chain.endswith(FIP_DNAT):
        target = describe_endpoint(hop.view.rules, branch.packets.destination, branch.packets.destination_port)
        return Cause(NOT_DELIVERED, f"the {FLOATING_IP} leads to {target} instead of {mapping.internal}", step,
                     "because of", fix=_FIXES[mapping.origin])
    return None


def _closed_port(question: Question, mapping: NodeMapping, hop: Hop) -> Cause | None:
    """Return a cause if the node drops the request because of the key ``ports``."""
    step, frontend = hop.exchange.deciding_step if not hop.exchange.works else None, question.frontend
    if not (step and step.effect == DROP and step.chain == FIP_DNAT and is_own_table(step.table)):
        return None
    keys = keys_in(hop.view.state.own_table(frontend.family)).get(frontend.address)
    if keys is None or keys.ports is None:
        return None
    port = f"{frontend.port}/{frontend.protocol}"
    text = f"the {FLOATING_IP} has ports: {', '.join(ports.text for ports in keys.ports)}, so {port} is closed"
    is_wanted = mapping.ports is None or any(
        ports.protocol == frontend.protocol and ports.first <= frontend.port <= ports.last for ports in mapping.ports)
    if mapping.origin is MappingOrigin.INVENTORY and is_wanted:
        return Cause(NOT_DELIVERED, f"{text}, although the inventory opens it", step, fix=_FIXES[mapping.origin])
    return Cause(PORT_CLOSED, text, step, fix=f"If clients should reach it, add {port} to ports of the mapping for "
                 f"{frontend.address}, and apply the inventory")


def _untranslated(question: Question, mapping: NodeMapping, hop: Hop) -> Cause | None:
    exchange = hop.exchange
    if not (exchange.works or exchange.later) and hop.view.rules.hook_of(exchange.deciding_step) in (
            "INGRESS", "PREROUTING"):
        # The request has not got as far as the translation.
        return None
    text = f"no rule translates the {FLOATING_IP} to {next(iter(question.endpoints))}"
    circles = exchange.works and returns_to_router(hop)
    if circles:
        text += ", so requests circle between the node and its router"
    # The network can still lead the requests of the node's own clients to another node that translates them.
    if hop.view.node_name == mapping.node and not (hop.source_node and hop.next_node):
        return Cause(NOT_DELIVERED, text, fix=_FIXES[mapping.origin])
    if hop.source_node == hop.view.node_name and not exchange.works:
        # This node is not meant to translate, so the rule or route that stops the request is the cause.
        return None
    if hop.next_node and not circles:
        return None
    return Cause(NOT_DELIVERED, text, fix=f"The pod is on {mapping.pod_node}. Give that node the mapping, apply the "
                 "inventory, and let the network lead the address there")


def _after_translation(question: Question, mapping: NodeMapping, hop: Hop) -> Cause | None:
    view, branch = hop.view, hop.exchange.request.branch
    if hop.next_node:
        if branch.original and not branch.new_source and hop.source_node != view.node_name:
            return Cause(NOT_MASQUERADED, f"the pod is on {hop.next_node}, and requests are not masqueraded, so "
                         "replies bypass this node", in_reply=True,
                         fix=f"Give the mapping to {hop.next_node}, and let the network lead the address there")
        return None
    if hop.exchange.request.is_local or hop.destination_node != view.node_name:
        return None
    return _absent_pod(question, mapping.internal, hop) or _unannounced(question, hop)


def _unannounced(question: Question, hop: Hop) -> Cause | None:
    """Return a cause if the node should answer for the address, and does not. A route can still lead it there."""
    state, frontend = hop.view.state, question.frontend
    if hop.source_node or hop.sender or frontend.address not in announced_in(state.own_table(frontend.family)):
        return None
    if not state.has(ANNOUNCEMENTS) or any(announced.address == frontend.address and announced.is_complete
                                           for announced in state.read(ANNOUNCEMENTS)):
        return None
    return Cause(NOT_DELIVERED, f"the {FLOATING_IP} has announce, but the node does not answer for it",
                 outcome=Status.UNKNOWN, fix=_FIXES[MappingOrigin.INVENTORY])


def _own_address(mapping: NodeMapping, hop: Hop) -> Cause | None:
    """Return a cause if a connection fails because the pod is its own client, and keeps its address."""
    packets = hop.exchange.request.branch.packets
    if packets.source != packets.destination or drop_of(hop.exchange).code != REPLY_NOT_TRANSLATED:
        return None
    step = hop.exchange.last_step(DNAT)
    chain = FIP_SNAT if step and is_own_table(step.table) else names.FIP_SNAT
    return Cause(NOT_MASQUERADED, "the pod gets its own requests with its own address as the source, because no rule "
                 f"in {chain} translates it", fix=_FIXES[mapping.origin])


def _absent_pod(question: Question, address: str, hop: Hop) -> Cause | None:
    """Return a cause if only the mapping says that a pod on a bridge has an address. A routed pod has its own route."""
    view, route = hop.view, hop.exchange.request.branch.route
    is_on_bridge = route is not None and not route.gateway and any(map(view.network.bridges.get, route.interfaces))
    if not is_on_bridge or view.state.read(INSIDE_PODS).get(address) or address in question.destination.pods:
        return None
    return Cause(FLOATING_IP_DEAD, f"the {FLOATING_IP} leads to {address}, but neither the node nor the cluster's "
                 "objects show a pod with this address", outcome=Status.UNKNOWN)
