# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides why a traced connection fails, and whether somebody may have intended that.

Audit, explain and readiness all use :func:`judge`, so they give one outage the same code.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import dropwhile

from ..finding import BROKEN, DRIFT, NOTE, WARNING, Code
from ..messages import one_line
from ..netfilter.model import IPV4
from ..netfilter.nftables.ingress_rules import entry_name_in
from ..netfilter.nftables.own_table import FIP_SNAT, INGRESS, is_own_table
from ..reconcile.drift import NOT_DELIVERED
from ..trace.evaluate.connection import Exchange
from ..trace.evaluate.path import End
from ..trace.model import rules
from ..trace.model.packets import Branch, Step
from ..trace.model.ranges import intersect, only, subtract
from .cause import UNCERTAIN, Cause, Status
from .clients import NODE_ITSELF, OTHER_NODES, OUTSIDE
from .drops import BLOCKED, LINK_DOWN, NO_ROUTE, UNTRACKED, drop_of
from .frontends import CLUSTER_IP, EXTERNAL_KINDS, NODE_PORT
from .intent import RESTRICTED, Intent, endpoint_of
from .policies.denial import engine_cause, untracking_policy
from .proxy_rules import REDIRECTED, undelivered, unknown_translation, unmasqueraded
from .view import LOCAL_POD, OTHER_HOST, REMOTE_POD, NodeView

DIVERTED = Code(
    "diverted", BROKEN, "a nat rule of another program translates a cluster IP or node port, or ends the chain first",
    "Delete or restrict the rule. A host port can be left over from a deleted pod")
UNMASQUERADED = Code(
    "unmasqueraded", BROKEN,
    "a rule removes kube-proxy's mark or ends POSTROUTING, so replies bypass the node, or a pod "
    "cannot reach itself through a Service",
    "Let packets with kube-proxy's mark reach its rule that masquerades them")
OLD_RULES = Code(
    "old-rules", DRIFT, "service rules of another mode or iptables backend are still active, and lead to other "
    "endpoints", "Delete the old rules, or reboot the node")
COMPETING_NAT = Code(
    "competing-nat", WARNING, "two nat chains with the same priority translate differently. The kernel does not show "
    "their order", "Delete the nat rules that are out of date")
KEPT_OUT = Code(
    "kept-out", NOTE, "only from `explain`: an entry of `node_ingress` drops the connection",
    "If the client should get in, add it to the key allow of that entry in node_ingress, and write the node. For a new "
    "node, write this one with an export or a play that has both")
_mask_of_mark = re.compile(r"--set-xmark \w+/(0x[0-9a-f]+)").search


def judge(exchange: Exchange, intent: Intent | None = None, view: NodeView | None = None) -> Cause | None:
    """Return why one way of a connection fails or may fail on a node; None if it passes.

    Without ``intent``, the packets need not be for a Service, and only have to get through. The names of
    policies and pods then need ``view``.
    """
    if intent is None:
        return _failure(exchange, view, may_be_intended=False)
    if intent.port is None:
        return _failure(exchange, intent.view, intent.client_kind == OUTSIDE or intent.endpoint_kind == OTHER_HOST)
    view, branch, is_current = intent.view, exchange.request.branch, intent.has_current_rules
    steps = branch.all_steps()
    foreign = [step for step in steps if _is_foreign(view, step)]
    return ((unknown_translation(exchange, intent) if is_current else None)
            or _wrong_destination(branch, intent, steps, foreign)
            or (undelivered(exchange, intent) if is_current else None)
            or lost_hairpin(exchange.request, view)
            or _failure(exchange, view, _may_be_intended(exchange, intent), intent.port.is_essential)
            or _kept_source(exchange.request, intent)
            or (unmasqueraded(exchange, intent) if is_current else None)
            or _foreign_source(view, branch, foreign))


def conditional(cause: Cause, branch: Branch, view: NodeView) -> Cause:
    """Return what to report if a cause holds only under the assumptions of its branch, and other ways work."""
    step = next((step for step in branch.all_steps() if step.effect == rules.DNAT), None)
    if step and cause.code in (DIVERTED, NOT_DELIVERED) and any(
            condition.subject for condition, _value in branch.assumptions):
        is_own = view.is_own(step.table, step.chain)
        if step.table in view.old_tables or (is_own and view.old_tables):
            rules_of = "the node has service rules of several modes or backends. Some of them" if is_own else (
                f"{view.old_tables[step.table].text}. They")
            return Cause(OLD_RULES, f"{rules_of} lead to other endpoints, and the kernel does not tell whether they "
                         "come first", step, outcome=cause.outcome)
        if not is_own:
            return Cause(COMPETING_NAT, f"table {one_line(step.table)} translates services otherwise (DNAT), with the "
                         "priority of kube-proxy's rules. The kernel does not tell which come first", step,
                         outcome=cause.outcome)
    if cause.code.severity != BROKEN:
        return cause
    conditions = [condition.subject or f"`{condition.text}`" for condition, _value in branch.assumptions]
    return cause._replace(code=UNCERTAIN,
                          text=f"depending on {' and '.join(conditions[:2]) or 'port and interface'}, {cause.text}")


def _failure(exchange: Exchange, view: NodeView | None, may_be_intended: bool,
             is_essential: bool = False) -> Cause | None:
    if exchange.works:
        return None
    cause = drop_of(exchange)
    if exchange.last.verdict == rules.UNKNOWN:
        return cause._replace(code=UNCERTAIN, outcome=Status.UNKNOWN)
    step = exchange.deciding_step
    if step.chain.startswith(INGRESS) and is_own_table(step.table) and (entry := entry_name_in(step.rule)):
        return Cause(KEPT_OUT, f"the ingress entry {one_line(entry)} keeps this client out", step)
    cause = engine_cause(cause, view, exchange, is_essential) or cause
    if view and cause.code == NO_ROUTE:
        cause = view.network.with_root_cause(cause)
    if may_be_intended and cause.code in (BLOCKED, NO_ROUTE, LINK_DOWN):
        # To accept packets helps only against a rule.
        return cause._replace(code=RESTRICTED, fix=cause.fix or ("" if cause.code == BLOCKED else cause.code.fix))
    return cause


def _may_be_intended(exchange: Exchange, intent: Intent) -> bool:
    """Return whether administrators commonly close this kind of connection."""
    client, is_cluster_ip = intent.client_kind, intent.frontend_kind == CLUSTER_IP
    if client == NODE_ITSELF and not exchange.works and not exchange.request.branch.original and (
            drop_of(exchange).code == NO_ROUTE):
        return not is_cluster_ip or intent.view.family != IPV4
    if client == OUTSIDE or (not is_cluster_ip and client != OTHER_NODES):
        return True
    # A node that serves a Service is a part of the cluster, like a pod.
    return intent.endpoint_kind == OTHER_HOST and not (intent.port and intent.port.is_essential) and not intersect(
        exchange.request.branch.packets.destination, intent.view.hosts)


def _wrong_destination(branch: Branch, intent: Intent, steps: Sequence[Step], foreign: Sequence[Step]) -> Cause | None:
    """Return a cause if a rule of another program keeps the request from its endpoint."""
    view, kind = intent.view, intent.frontend_kind
    is_local = not subtract(branch.packets.destination, view.rules.local)
    translating = next((step for step in foreign if step.effect == rules.DNAT), None)
    if translating and intent.endpoints is not None and not endpoint_of(view, branch.packets, intent.endpoints):
        # Local proxies take over cluster IPs, and some load balancers use host ports.
        return Cause(REDIRECTED if is_local or kind in EXTERNAL_KINDS else DIVERTED,
                     "requests are diverted to an address that is not an endpoint", translating, "by",
                     Status.UNKNOWN if is_local else Status.FAILS)
    # A node-local DNS cache has the cluster IP as an address of the node. Other nodes translate their own node ports.
    if branch.original or intent.client_kind == OTHER_NODES or is_local != (kind == NODE_PORT):
        return None
    has_met_services = False
    for step in steps:
        has_met_services = has_met_services or (step.target == "KUBE-SERVICES" and _is_nat_of_proxy(view, step))
        if step.effect == rules.NOTRACK and not branch.is_tracked and step in foreign:
            return (untracking_policy(view, steps, "requests are not translated")
                    or Cause(UNTRACKED, "requests are untracked and not translated", step, "because of"))
        if step.hook != "POSTROUTING" and not has_met_services and _ends_nat(view, step) and step in foreign:
            return Cause(DIVERTED if kind == CLUSTER_IP else RESTRICTED, "requests are not translated", step,
                         "because of", fix="Unless that is intended, delete or restrict the rule")
    return None


def _is_nat_of_proxy(view: NodeView, step: Step) -> bool:
    return view.is_own(step.table, "KUBE-POSTROUTING")


def _ends_nat(view: NodeView, step: Step) -> bool:
    """Return whether a rule keeps packets from kube-proxy's chains in the same table."""
    return _is_nat_of_proxy(view, step) and (
        step.effect == rules.ACCEPT or (step.effect in (rules.RETURN, rules.GOTO) and step.chain == step.hook))


def lost_hairpin(request: End, view: NodeView) -> Cause | None:
    """Return a cause if a pod is its own endpoint, and a rule of another program keeps it from being masqueraded."""
    packets = request.branch.packets
    is_hairpin = only(packets.source) is not None and packets.source == packets.destination
    step = _before_masquerading(request, view) if is_hairpin else None
    return step and Cause(UNMASQUERADED, "pods cannot reach themselves through a Service, because requests are not "
                          "masqueraded", step, "after")


def _kept_source(request: End, intent: Intent) -> Cause | None:
    """Return a cause if a rule of another program keeps a request from outside from being masqueraded."""
    if intent.client_kind != OUTSIDE or intent.endpoint_kind == LOCAL_POD:
        return None
    needs_masquerading = intent.endpoint_kind == REMOTE_POD or _after_marking(request.branch, intent.view)
    step = _before_masquerading(request, intent.view) if needs_masquerading else None
    return step and Cause(UNMASQUERADED, "replies bypass this node, because requests are not masqueraded", step,
                          "after", in_reply=True)


def _before_masquerading(request: End, view: NodeView) -> Step | None:
    """Return the foreign rule because of which a translated request leaves with its own source.

    It ends the table nat above the jump to ``KUBE-POSTROUTING``, or it removes kube-proxy's mark. What a CNI accepts
    below that jump, or marks in other bits, is harmless.
    """
    branch = request.branch
    if request.verdict != rules.ACCEPT or request.is_local or branch.new_source or not branch.original:
        return None
    return _ending_step(branch, view) or _unmarking_step(branch, view)


def _ending_step(branch: Branch, view: NodeView) -> Step | None:
    for step in branch.all_steps():
        if step.target == "KUBE-POSTROUTING":
            break
        if step.hook == "POSTROUTING" and _is_foreign(view, step) and _ends_nat(view, step) and any(
                rule.endswith("-j KUBE-POSTROUTING") for rule in view.rules.iptables[step.table].chains[step.hook]):
            return step
    return None


def _unmarking_step(branch: Branch, view: NodeView) -> Step | None:
    mark = 1 << view.options.masquerade_bit
    marking = [step for step in _after_marking(branch, view) if step.effect == rules.MARK and _is_foreign(view, step)]
    return None if branch.mark & mark else next(
        (step for step in reversed(marking) if not (mask := _mask_of_mark(step.rule)) or int(mask[1], 16) & mark), None)


def _after_marking(branch: Branch, view: NodeView) -> list[Step]:
    """Return the steps from the one on in which kube-proxy marks a request for masquerading; none if it does not."""
    return list(dropwhile(lambda step: step.effect != rules.MARK or _is_foreign(view, step), branch.all_steps()))


def _is_foreign(view: NodeView, step: Step) -> bool:
    return bool(step.position) and not view.is_own(step.table, step.chain)


def _foreign_source(view: NodeView, branch: Branch, foreign: Sequence[Step]) -> Cause | None:
    """Return a cause if replies go to an address that the node does not have. The network may route it here."""
    # A pod that is its own client gets its floating IP, and sends the replies to it through the node.
    for step in (step for step in foreign if not step.chain.endswith(FIP_SNAT)):
        if step.effect == rules.SNAT and view.rules.routing and not intersect(branch.packets.source, view.rules.local):
            return Cause(UNCERTAIN, f"replies go to {branch.new_source}, which is not an address of the node, and may "
                         "not come back", step, "because of", Status.UNKNOWN, in_reply=True,
                         fix="Exclude traffic to pods from this rule, unless the address is routed to the node")
    return None
