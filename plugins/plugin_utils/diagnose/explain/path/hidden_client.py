# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Blames masquerading if it hides a client from a rule on a later node.

All clients of a node get the same new source. To allow that address would admit each of them.
"""

from __future__ import annotations

from typing import NamedTuple

from .....module_utils.diagnosis.cause import Cause, Status
from .....module_utils.diagnosis.drops import BLOCKED
from .....module_utils.diagnosis.frontends import CLUSTER_IP
from .....module_utils.diagnosis.policies.denial import NETWORK_POLICY
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.trace.evaluate.connection import place_of
from .....module_utils.trace.model.ranges import intersect
from .....module_utils.trace.model.rules import SNAT
from ..question.question import Question
from .hops import Request, Way, ways_through


class HiddenClient(NamedTuple):
    """Why a node replaces the address of the client."""

    reason: str
    #: How to keep the address.
    fix: str


def hidden_client(question: Question, view: NodeView, way: Way) -> HiddenClient | None:
    """Return why a node masquerades a request; None if it does not, or if the client is a node."""
    step = next((step for step in way.visit.steps if step.effect == SNAT), None)
    if step is None or _is_from_node(question):
        return None
    node, frontend = view.node_name, question.frontend
    if frontend.service and frontend.kind != CLUSTER_IP and question.source.node:
        return HiddenClient(f"{node} masquerades pods that use the {frontend.kind}", "Connect to the cluster IP")
    if not view.is_own(step.table, step.chain):
        return HiddenClient(f"{node} masquerades it with {place_of(step)}",
                            f"Exclude this destination from that rule on {node}")
    if not question.source.node:
        return HiddenClient("kube-proxy masquerades clients outside the cluster",
                            "Publish the Service with externalTrafficPolicy Local")
    return _by_option(view, question.address)


def _by_option(view: NodeView, address: str) -> HiddenClient:
    options, cidr, proxy = view.options, view.options.pod_cidr(view.family), f"kube-proxy on {view.node_name}"
    if options.masquerade_all:
        return HiddenClient(f"{proxy} has masqueradeAll", "Switch masqueradeAll of kube-proxy off")
    if cidr and not intersect(view.addresses([cidr]), view.addresses([address])):
        fix = "Set clusterCIDR of kube-proxy to the network of the pods"
        if options.detect_local == "cluster_cidr":
            return HiddenClient(f"{proxy} has the clusterCIDR {cidr}, which lacks this address", fix)
        return HiddenClient(f"{proxy} takes only {cidr} for pods", f"{fix}, and detectLocalMode to ClusterCIDR")
    return HiddenClient(f"{proxy} masquerades it", "Check detectLocalMode of kube-proxy, and which rule sets its mark")


def with_hidden_client(question: Question, view: NodeView, request: Request, way: Way,
                       hidden: HiddenClient | None) -> Way:
    """Return a way whose cause and fix take masquerading into account, if a rule has stopped the request."""
    cause = way.cause
    if cause is None or cause.code not in (NETWORK_POLICY, BLOCKED) or cause.in_reply or request.sender is None:
        return way
    if hidden:
        return way._replace(cause=_of_masqueraded(question, view, request, cause, hidden))
    if cause.code == NETWORK_POLICY and _is_from_node(question):
        return way._replace(cause=cause._replace(
            fix=f"{cause.fix or cause.code.fix}. Allow the source {request.source} only for this destination and "
                f"port, because the clients that {request.sender.node} masquerades have that address, too"))
    return way


def _is_from_node(question: Question) -> bool:
    return not question.address or bool(question.node_with(question.address))


def _of_masqueraded(question: Question, view: NodeView, request: Request, cause: Cause, hidden: HiddenClient) -> Cause:
    warning = f"Do not allow {request.source}: that admits each client that gets this address"
    unmasked = ways_through(question, view, request._replace(source=question.address))
    if all(other.cause is None or other.cause.outcome != Status.FAILS for other in unmasked):
        text = f"{cause.evidence}. The client's address {question.address} is not stopped there, but {hidden.reason}"
        return cause._replace(text=text, preposition="", fix=f"{hidden.fix}. {warning}")
    if cause.code == BLOCKED:
        return cause
    return cause._replace(fix=f"{cause.fix or cause.code.fix}. The rule needs the client's own address, but "
                              f"{hidden.reason}. {hidden.fix}. {warning}")
