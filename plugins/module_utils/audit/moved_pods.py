# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Accepts a floating IP that the follower has moved with its pod since the Pods were read."""

from __future__ import annotations

from dataclasses import replace

from ..felix.floating_ips.chains import mappings_in
from ..felix.floating_ips.named_pods import LocatedMapping, locate
from ..felix.names import FIP_DNAT
from ..felix.options import FloatingIPOptions
from ..felix.parameter import Sign
from ..felix.unread import rules_in
from ..finding import WARNING, Code
from ..node_state.local_pods import absent_pods
from ..node_state.parts.follower import FOLLOWER, FollowerFault
from ..node_state.state import NodeState
from ..pods.cluster_pods import PodLocation
from ..reconcile.context import RunContext

POD_MOVED = Code(
    "pod-moved", WARNING, "the follower has moved a floating IP with its pod since the Pods were exported or read, or "
    "a pod of an egress entry has ended. Its rule is not compared",
    "Export the cluster again, or repeat an audit that reads it with nodenet_cluster_api", whole_node=True)


def has_working_follower(node: NodeState) -> bool:
    """Return whether nodenet-follow runs, and reports no fault."""
    follower = node.read(FOLLOWER)
    return bool(follower and follower.fault == FollowerFault.NONE)


def with_moved_pods(params: FloatingIPOptions, detected: FloatingIPOptions, context: RunContext) -> FloatingIPOptions:
    """Return the parameters with those pods where the node shows them. ``detected``: the options of the node.

    Raises ``NetfilterError`` and ``ValueError``.
    """
    rules = mappings_in(rules_in(detected, context, Sign(FIP_DNAT)))
    pods, moved = dict(params.named_pods or {}), []
    for located in locate(params, (), []):
        external, name = located.mapping.external, located.mapping.pod
        target = rules.get(external.text, "")
        if _has_moved(located, target, params, context.node):
            addresses = {**PodLocation(*pods[name]).addresses, external.family: target or located.internal}
            pods[name] = PodLocation(params.node_name or "" if target else "", addresses)
            moved.append(external.text)
    if moved:
        context.warnings.append(POD_MOVED.finding(
            "the export is old: nodenet-follow has moved these floating IPs with their pods. Not compared", moved))
    return replace(params, named_pods=pods)


def _has_moved(located: LocatedMapping, target: str, params: FloatingIPOptions, node: NodeState) -> bool:
    """Return whether the known address has no pod any more, and the rule leads to a new pod or is gone."""
    known = located.internal if located.is_here else ""
    if target == known or (known and not absent_pods(node, [known], needs_all=True)):
        return False
    return not target or (target not in (params.pod_addresses or ()) and not absent_pods(node, [target]))
