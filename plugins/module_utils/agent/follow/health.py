# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads on a node whether nodenet-follow does its work, for the audit. It changes nothing."""

from __future__ import annotations

import math
import os
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ...kube_proxy.module import KUBE_NAT_CHAINS
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.programs import PROXY_PROGRAMS, node_path
from ...netfilter.nftables.own_table import INGRESS_MODULE
from ...node_state.parts.follower import POD_FOLLOWER, FollowerFault, FollowerHealth
from ...node_state.state import NodeState
from ...pods.local import SHOWS_NAMES
from ...pods.lookup import BINDINGS
from ...reconcile.owner import is_followed_node
from ...runtime_files import (
    FOLLOW_STARTS,
    FOLLOW_STATUS,
    FOLLOW_STOPPED,
    PODS_STATUS,
    is_running,
    path_to_read,
    read_runtime_file,
)
from ...state_dir import FOLLOW, StateDir
from ..commit_confirm.guard import configurations_in_force
from ..pod_entries import has_pod_follower, kept_configuration, needs_follower, read_rules_with_pods
from .options import read_options
from .resources import KINDS, follows_cluster
from .sharing import FollowerAnswer, FollowerState, ask_follower

#: Seconds for which a fault must last. systemd restarts the follower after 2, and a watch after a failure takes 2.
_GRACE_TIME = 5.0
_RETRY_SECONDS = 0.25
#: Seconds that one update of a very large cluster can take.
_UPDATE_TIME = 60.0
#: Seconds between two signs of life of a service that follows only pods.
_POD_UPDATE_TIME = 1.5
#: One crash is no fault, if the next process works.
_MOST_STARTS = 2
_PROXY = KUBE_NAT_CHAINS.name


def read_follower(node: NodeState, path: str) -> FollowerHealth | None:
    """Return the value of the part ``FOLLOWER``. ``path``: the state directory. A fault delays this by some seconds."""
    try:
        state_dir = StateDir(node_path(path))
        if not is_followed_node(state_dir):
            return None
        has_proxy = bool(node.programs(PROXY_PROGRAMS))
        modules = {applied.module for applied in configurations_in_force(state_dir) if follows_cluster(applied)}
    except NetfilterError:
        # The run that reads the last-applied configuration reports a damaged state directory.
        return None
    if has_proxy and (not modules or _PROXY in modules):
        # During a handover, the follower waits for the end of kube-proxy.
        return None
    if not modules:
        return FollowerHealth(FollowerFault.IDLE if is_running(FOLLOW) else FollowerFault.STOPPED)
    deadline = time.monotonic() + _GRACE_TIME
    while True:
        fault, reason = _fault(state_dir, _PROXY in modules)
        if fault == FollowerFault.NONE or time.monotonic() >= deadline or _has_stopped_long_ago(fault):
            return FollowerHealth(fault, reason, _PROXY in modules)
        time.sleep(_RETRY_SECONDS)


def _has_stopped_long_ago(fault: FollowerFault) -> bool:
    stopped: float = read_runtime_file(FOLLOW_STOPPED).get("time", time.time())
    return fault == FollowerFault.STOPPED and time.time() - stopped > _GRACE_TIME


def _fault(state_dir: StateDir, replaces_proxy: bool) -> tuple[FollowerFault, str]:
    """Return the present fault, and the follower's words for it."""
    try:
        options = read_options(state_dir)
    except NetfilterError as error:
        return FollowerFault.FAILING if is_running(FOLLOW) else FollowerFault.STOPPED, str(error)
    if not is_running(FOLLOW):
        return FollowerFault.KILLED if read_runtime_file(FOLLOW_STATUS) else FollowerFault.STOPPED, ""
    if (starts := read_runtime_file(FOLLOW_STARTS).get("count", 0)) > _MOST_STARTS:
        return FollowerFault.FAILING, f"it has started {starts} times without finishing an update"
    # The question would start the watches for services in a follower that has none.
    answer = ask_follower(_PROXY, with_objects=False) if replaces_proxy else FollowerAnswer(FollowerState.SILENT)
    if answer.state == FollowerState.LOADING:
        # A status is that of the process before.
        return FollowerFault.NONE, ""
    status = read_runtime_file(FOLLOW_STATUS)
    if reason := _why_outdated(answer, status):
        return FollowerFault.OUTDATED, reason
    if errors := status.get("errors"):
        return FollowerFault.FAILING, ": ".join(filter(None, min(errors.items())))
    if status and time.time() - status.get("updated", 0) > 2 * options.sync_period + _UPDATE_TIME:
        return FollowerFault.STUCK, ""
    return FollowerFault.NONE, ""


def _why_outdated(answer: FollowerAnswer, status: Mapping[str, Any]) -> str:
    """Return the first problem of a watch. The status can be a sync period old, so an answer overrules it."""
    if answer.state == FollowerState.OUTDATED:
        return answer.reason
    current = KINDS[_PROXY] if answer.state == FollowerState.CURRENT else ()
    return next((f"{kind}: {text}" for kind, (_since, text) in status.get("outdated", {}).items()
                 if kind not in current), "")


def read_pods_of_entries(node: NodeState, path: str) -> None:
    """Give a node state its pods with their rules, and the part ``POD_FOLLOWER``. Call this before any rule is read."""
    # The comparison reports an error.
    with suppress(NetfilterError):
        state_dir = StateDir(node_path(path))
        read_rules_with_pods(state_dir, node)
        node.has(BINDINGS)
        # On a node without names, a new pod is unknown until the next run anyway.
        if (node.read(SHOWS_NAMES) and needs_follower(state_dir)) or kept_configuration(state_dir, INGRESS_MODULE):
            deadline = time.monotonic() + _GRACE_TIME
            while (fault := _pod_fault()) and time.monotonic() < deadline:
                time.sleep(_RETRY_SECONDS)
            node.facts[POD_FOLLOWER.key] = fault


def _pod_fault() -> str:
    if not has_pod_follower():
        return "the service that follows the pods does not run"
    if errors := read_runtime_file(PODS_STATUS).get("errors"):
        return ": ".join(min(errors.items()))
    try:
        age = time.time() - os.path.getmtime(path_to_read(PODS_STATUS))
    except OSError:
        age = math.inf
    # The follower of the cluster also updates Services, which can take long.
    limit = _UPDATE_TIME if is_running(FOLLOW) else _POD_UPDATE_TIME
    return "the service that follows the pods does not respond" if abs(age) > limit else ""
