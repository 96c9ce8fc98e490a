# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads for an audit what a node knows about the pods of its egress entries."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Any

from ..agent.follow.sharing import FollowerState, ask_follower
from ..agent.lock import locked
from ..audit.egress import POD_EVIDENCE, PodEvidence
from ..audit.moved_pods import has_working_follower
from ..cluster.kinds import LOCAL_POD, markers
from ..felix.floating_ips.named_pods import followed_pods
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import node_path
from ..netfilter.nftables.own_table import EGRESS_MODULE
from ..node_state.state import NodeState
from ..pods.local import LOCAL_PODS, read_bindings
from ..pods.selection import SelectedPod, pod_selectors, selected_pods
from ..state_dir import StateDir

#: Seconds to wait for an update of the follower to end.
_LOCK_TIME = 10.0


def read_egress_pods(node: NodeState, params: Mapping[str, Any]) -> None:
    """Read the rules of this node together with its pods, between two updates of the follower.

    ``params``: those of the module. Call this before anything else reads rules. The comparison reports an error.
    """
    selectors, followed = pod_selectors(params["entries"]), {}
    with suppress(NetfilterError), ExitStack() as stack:
        if selectors and has_working_follower(node):
            with suppress(NetfilterError):
                stack.enter_context(locked(StateDir(node_path(params["state_dir"])), holder=None, wait=_LOCK_TIME))
            followed = _pods_of_follower(selectors)
        node.facts[POD_EVIDENCE.key] = PodEvidence(read_bindings(), followed)
        for family in node.families():
            node.own_table(family)
        if selectors:
            node.read(LOCAL_PODS)


def _pods_of_follower(selectors: Sequence[str]) -> dict[str, list[SelectedPod]]:
    answer = ask_follower(EGRESS_MODULE, with_objects=True)
    pods = (answer.objects or {}).get(LOCAL_POD) if answer.state == FollowerState.CURRENT else None
    directory = None if pods is None else followed_pods([*pods, *markers([LOCAL_POD])])
    return {} if directory is None else selected_pods(directory, selectors)
