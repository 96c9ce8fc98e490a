# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds rules of other programs that masquerade the clients of a Service with ``externalTrafficPolicy: Local``.

In an audit, ``delivery.py`` applies these functions to its traces.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...finding import WARNING, Code
from ...trace.evaluate.connection import Exchange
from ...trace.model.packets import Branch, Packets, Step
from ...trace.model.rules import DNAT, MARK, SNAT
from ..cause import Cause, Status
from ..check import Check, Hop
from ..clients import OUTSIDE
from ..frontends import CLUSTER_IP
from ..intent import Intent
from ..view import NodeView

CLIENT_ADDRESS_LOST = Code(
    "client-address-lost", WARNING, "a Service has `externalTrafficPolicy: Local`, but another program masquerades its "
    "clients. Logs, allow lists and rate limits in the pods see an address of the node",
    "Exclude packets to the node's own pods from this rule, in the configuration of the program that owns the chain")


def must_keep_address(intent: Intent) -> bool:
    """Return whether Kubernetes promises that the endpoint sees the address of the client."""
    is_external = intent.client_kind == OUTSIDE and intent.frontend_kind != CLUSTER_IP
    return is_external and intent.port is not None and intent.port.external_policy_local


def lost_address(view: NodeView, exchanges: Sequence[Exchange]) -> Cause | None:
    """Return a cause if another program replaces the source on each of the ways that work."""
    steps = [_masquerading_step(view, exchange) for exchange in exchanges if exchange.works]
    if not steps or None in steps:
        return None
    return Cause(CLIENT_ADDRESS_LOST, "despite externalTrafficPolicy Local, pods do not see the addresses of their "
                 "clients: requests are masqueraded", steps[0], "because of", Status.WORKS)


def _masquerading_step(view: NodeView, exchange: Exchange) -> Step | None:
    """Return the rule of another program that masquerades a request, or that makes kube-proxy do so."""
    branch = exchange.request.branch
    if not branch.new_source:
        return None
    foreign = [step for step in branch.all_steps() if not step.mismatch and not view.is_own(step.table, step.chain)]
    # The request goes to something else than the Service, such as the host port of a load balancer.
    if any(step.effect == DNAT for step in foreign):
        return None
    for step in reversed(foreign):
        if step.effect == SNAT or step.target == "KUBE-MARK-MASQ":
            return step
        if step.effect == MARK and _sets_masquerade_bit(view, step):
            return step
    return None


def _sets_masquerade_bit(view: NodeView, step: Step) -> bool:
    """Return whether a rule gives kube-proxy's mark to any packet. Policy engines set other marks on the same way."""
    return any(verdict.branch.mark & (1 << view.options.masquerade_bit)
               for rule in view.rules.models[step.table].compiled(step.rule) for verdict in rule.run(Branch(Packets())))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    is_entry = hop.sender is None
    if is_entry and must_keep_address(hop.intent) and (cause := lost_address(hop.view, [hop.exchange])):
        yield cause


CHECK = Check("addresses of clients", of_hop=_of_hop)
