# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a traced connection is a failure, and whether somebody may have intended it."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.clients import NODE_ITSELF, OTHER_NODES, OUTSIDE
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.codes import CODES
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import (
    CLUSTER_IP,
    EXTERNAL_IP,
    NODE_PORT,
    OTHER_HOST,
    REMOTE_POD,
    Delivery,
    NodeView,
)
from ansible_collections.metal.nodenet.plugins.module_utils.finding import BROKEN
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.connection import Exchange, place_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.forwarding import UNROUTABLE
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import as_sent
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Branch, Packets, Step
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import intersect, subtract
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import (
    ACCEPT,
    DNAT,
    GOTO,
    MARK,
    NOTRACK,
    RETURN,
    SNAT,
    UNKNOWN,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.splits import Question
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges, number_range
from ansible_collections.metal.nodenet.plugins.module_utils.trace.show.causes import BLOCKED, UNTRACKED_CODE, cause_of

#: Chains and tables of programs that enforce NetworkPolicies. Chains with _policy_ are those of firewalld.
_POLICY_CHAIN = re.compile(r"cali-|KUBE-(?:POD-FW|NWPLCY|ROUTER)|WEAVE-NPC|CILIUM|AZURE-NPM|ANTREA-POL|MULTI-"
                           r"|(?!.*_policy_).*(?i:policy|netpol)")
_POLICY_TABLE = re.compile(r"calico|kube-router|network-?polic")
#: Each pod needs it, so no firewall is meant to block it.
_API_SERVER = ("default", "kubernetes")
OLD_RULES = "old-rules"


class Problem(NamedTuple):
    """The code and the text of a finding."""

    code: str
    text: str
    #: For a problem that depends on something unknown: the text that it would have if it were certain.
    if_certain: str = ""


def is_policy(table: str, chain: str) -> bool:
    """Return whether a chain belongs to a program that enforces NetworkPolicies."""
    return bool(_POLICY_CHAIN.match(chain) or _POLICY_TABLE.search(table))


def judge(view: NodeView, delivery: Delivery, client: str, sent: Packets,
          exchanges: Sequence[Exchange]) -> Problem | None:
    """Return what is wrong with the connections of a kind of client; None if they are delivered."""
    problems = [(one, _problem(view, delivery, client, one)) for one in exchanges]
    failing = [(one.request.branch, problem) for one, problem in problems if problem]
    if not failing:
        return None
    if len(failing) == len(exchanges):
        # If one of the ways may be intended, the failure may be.
        return min((problem for _branch, problem in failing), key=lambda one: CODES[one.code][0] == BROKEN)
    for branch, problem in failing:
        if not branch.assumptions and as_sent(branch, sent).entered == sent:
            return problem._replace(text=f"at random, {problem.text}")
    branch, problem = failing[0]
    questions = [text.subject if isinstance(text, Question) else f"`{text}`" for text, _value in branch.assumptions]
    if problem.code == "diverted" and any(isinstance(text, Question) for text, _value in branch.assumptions):
        for step in (one for one in branch.all_steps() if one.effect == DNAT):
            if step.table in view.old_tables:
                return Problem(OLD_RULES, f"{view.old_tables[step.table][1]}. They lead to other endpoints, and the "
                                          "kernel does not tell whether they come first")
            return Problem("competing-nat", f"table {one_line(step.table)} translates services otherwise (DNAT), with "
                           "the priority of kube-proxy's rules. The kernel does not tell which come first")
    if CODES[problem.code][0] != BROKEN or not (questions or view.rules.routing):
        return None
    return Problem("uncertain", f"depending on {' and '.join(questions[:2]) or 'port and interface'}, {problem.text}",
                   problem.text)


def failure_of(exchange: Exchange, may_be_intended: bool = False) -> Problem:
    """Return the problem of a connection that does not work."""
    cause = cause_of(exchange)
    if exchange.last.verdict == UNKNOWN:
        return Problem("uncertain", cause.text)
    if cause.code == BLOCKED and is_policy(cause.step.table, cause.step.chain):
        return Problem("network-policy", "network policies deny some clients")
    if may_be_intended and cause.code in (BLOCKED, UNROUTABLE):
        return Problem("restricted", cause.text)
    return Problem(cause.code, cause.text)


def _problem(view: NodeView, delivery: Delivery, client: str, exchange: Exchange) -> Problem | None:
    branch = exchange.request.branch
    foreign = [step for step in branch.all_steps() if step.position and not view.is_own(step.table, step.chain)]
    problem = _wrong_destination(view, delivery, client, exchange, foreign)
    if problem:
        return problem
    if not exchange.works:
        if exchange.deciding_step.effect == UNROUTABLE and client == NODE_ITSELF and not branch.original:
            return failure_of(exchange, delivery.frontend_kind != CLUSTER_IP or view.family != IPV4)
        return failure_of(exchange, client == OUTSIDE or (
            delivery.frontend_kind != CLUSTER_IP and client != OTHER_NODES) or (
            delivery.endpoint_kind == OTHER_HOST and delivery.port.key[:2] != _API_SERVER))
    if client == OUTSIDE and delivery.endpoint_kind == REMOTE_POD and branch.original and not branch.new_source:
        for step in reversed(foreign):
            if step.effect == MARK or _ends_nat(view, step):
                return Problem("unmasqueraded", "replies bypass this node, because requests are not masqueraded after "
                                                + place_of(step))
    return _foreign_source(view, branch, foreign)


def _wrong_destination(view: NodeView, delivery: Delivery, client: str, exchange: Exchange,
                       foreign: Sequence[Step]) -> Problem | None:
    """Return a problem if a rule of another program keeps the request from its endpoint."""
    branch, rules = exchange.request.branch, view.rules
    address, port = branch.packets.destination, branch.packets.destination_port
    is_local = not subtract(address, rules.local)
    for step in foreign:
        if step.effect == DNAT and not any(
                (network_ranges(one.ip), number_range(one.target.rpartition(":")[2])) == (address, port)
                for one in view.cluster.endpoints[view.family][delivery.port.key]):
            # Local proxies take over cluster IPs, and some load balancers use host ports.
            intended = is_local or delivery.frontend_kind == EXTERNAL_IP
            return Problem("redirected" if intended else "diverted", f"requests are diverted by {place_of(step)}")
        # A node-local DNS cache has the cluster IP as an address of the node.
        if branch.original or client == OTHER_NODES or (is_local and delivery.frontend_kind != NODE_PORT):
            continue
        if step.effect == NOTRACK and not branch.is_tracked:
            return Problem(UNTRACKED_CODE, f"requests are untracked, so not translated, because of {place_of(step)}")
        if step.hook != "POSTROUTING" and _ends_nat(view, step):
            return Problem("diverted" if delivery.frontend_kind == CLUSTER_IP else "restricted",
                           f"requests are not translated because of {place_of(step)}")
    return None


def _ends_nat(view: NodeView, step: Step) -> bool:
    """Return whether a rule keeps packets from kube-proxy's chains in the same table."""
    return view.is_own(step.table, "KUBE-POSTROUTING") and (
        step.effect == ACCEPT or (step.effect in (RETURN, GOTO) and step.chain == step.hook))


def _foreign_source(view: NodeView, branch: Branch, foreign: Sequence[Step]) -> Problem | None:
    """Return a problem if replies go to an address that the node does not have. The network may route it here."""
    for step in foreign:
        if step.effect == SNAT and view.rules.routing and not intersect(branch.packets.source, view.rules.local):
            return Problem("uncertain", "replies may not come back, because requests get a source that the node does "
                                        f"not have from {place_of(step)}")
    return None
