# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-router's network policies."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ...trace.model.packets import Packets, Step
from ..policies.titles import address_in, pod_title
from ..view import NodeView
from .engine import EGRESS, INGRESS, Denial, PolicyEngine
from .kube_router import KubeRouter

#: A pod has one chain for both directions.
_POD_CHAIN = "KUBE-POD-FW"
#: The comments up to version 2.10.
_old_pod = re.compile(r"POD name: ?(?P<name>[\w.-]+) namespace: ?(?P<namespace>[\w.-]+)").search
_old_policy = re.compile(r"run through nw policy ([\w.-]+)").search
#: Since 2.11, a comment begins with the object, as in ``shop/db-0 reject`` and ``shop/db-from-api policy``.
_pod = re.compile(r'comment "(?P<namespace>[\w.-]+)/(?P<name>[\w.-]+) ').search
_policy = re.compile(r'comment "([\w.-]+/[\w.-]+) policy').search
_address_match = re.compile(r"(?:^| )(-[sd]|[sd]addr) ").search


def _read_denial(view: NodeView, steps: Sequence[Step], packets: Packets) -> Denial:
    last = steps[-1]
    if not last.chain.startswith(_POD_CHAIN):
        return Denial()
    entered = max((index for index, step in enumerate(steps) if step.target == last.chain), default=0)
    jump = steps[entered].rule
    pod = _old_pod(last.rule) or _old_pod(jump) or _pod(last.rule) or _pod(jump)
    names = (_policy_name(step, pod["namespace"] if pod else "") for step in steps[entered:] if step.target)
    policies = tuple(dict.fromkeys(f"NetworkPolicy {name}" for name in names if name))
    match = _address_match(jump)
    if match is None:
        return Denial(policies)
    if match[1] in ("-d", "daddr"):
        direction, address = INGRESS, address_in(view, packets.destination)
    else:
        direction, address = EGRESS, address_in(view, packets.source)
    endpoint = f"the pod {pod['namespace']}/{pod['name']}" if pod else pod_title(view, address, last.chain)
    return Denial(policies, direction=direction, endpoint=endpoint)


def _policy_name(jump: Step, namespace: str) -> str:
    """Return the policy that a rule leads to; empty for any other rule. ``namespace``: that of the pod, if known."""
    if match := _policy(jump.rule):
        return match[1]
    if match := _old_policy(jump.rule):
        return f"{namespace}/{match[1]}" if namespace else match[1]
    return ""


ENGINE = PolicyEngine(KubeRouter.title, chains=(_POD_CHAIN, "KUBE-NWPLCY", "KUBE-ROUTER"), tables=("kube-router",),
                      policy_chains=(_POD_CHAIN,), read_denial=_read_denial)
