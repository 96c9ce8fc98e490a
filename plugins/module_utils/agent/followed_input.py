# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets a module on a followed node use the follower's objects, so that the node has one source of endpoints.

Such a run changes only options. The cluster file of its task still gives the kinds that the follower does not watch.

A module asks the follower for the objects of its last update while it holds the lock, so rules and objects fit each
other. If the follower has no current ones, the run uses objects that it has read from the API since. Otherwise it uses
those that the follower has saved, unless the rules can be newer: the follower records that before each update.
"""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from ..cluster.input import ClusterFile, cluster_objects, read_input
from ..cluster.kinds import markers
from ..node_state.state import NodeState
from ..reconcile.node_rules import nftables_tables, read_node_rules
from ..reconcile.owner import is_followed_node
from ..reconcile.states import ModuleOptions
from ..runtime_files import FOLLOW_STATUS, FOLLOW_STOPPED, FOLLOW_UNSAVED, has_run, is_running, read_runtime_file
from ..state_dir import FOLLOW, StateDir
from .commit_confirm.guard import configurations_in_force
from .follow.followed import FollowedObjects, has_unsaved_objects, objects_for
from .follow.resources import follows_cluster, has_all_nodes, needed_resources
from .follow.sharing import FollowerAnswer, FollowerState, ask_follower
from .installed_agent import agent_path
from .last_applied import Configuration, cluster_copy
from .lock import locked
from .own_entries import needs_nodes

#: Seconds for a follower that runs to load a very large cluster.
_LOADING_TIME = 60.0
#: Seconds for its service manager to start it again: after another version was installed, and after it has ended.
_UPGRADE_TIME, _RESTART_TIME = 15.0, 5.0
_RETRY_SECONDS = 0.1
#: The name of kube-proxy's nftables table. Importing it would make each Calico module load kube-proxy's code.
_PROXY_TABLE = "kube-proxy"
_CONSEQUENCE = ("So this run uses the objects of the controller, whose pods and endpoints may be older than those of "
                "the node's rules")
_HOW_TO_UPDATE = "For newer ones, repair nodenet-follow, or read the cluster from the API with nodenet_cluster_api"


class FollowedInput(NamedTuple):
    """What a run gets from the follower."""

    #: By kind. None if the run uses the objects of its task.
    objects: dict[str, list[Any]] | None = None
    #: What the run does because the follower has no current objects.
    warning: str = ""
    #: For objects from the node's disk: the error if the rules can be newer than these.
    refusal: str = ""
    #: Whether the follower has recorded that they can. Otherwise only the rules can show it.
    is_unsaved: bool = False

    def merged(self, task: ModuleOptions, warnings: list[str]) -> Sequence[Any] | None:
        """Return the objects in the task's cluster file, with the follower's in place of those of the same kinds."""
        if self.objects is None:
            return None
        nodes = {item["metadata"]["name"] for item in self.objects.get("Node", ())}
        kept = [item for item in cluster_objects(task, None, warnings) or ()
                if not isinstance(item, dict) or item.get("kind") not in self.objects
                or (item["kind"] == "Node" and not has_all_nodes(nodes)
                    and (item.get("metadata") or {}).get("name") not in nodes)]
        return [*kept, *as_items(self.objects)]


def as_items(objects: dict[str, list[Any]]) -> list[Any]:
    """Return objects by kind as the items of a cluster file. A kind without objects was read, and is empty."""
    return [*(item for items in objects.values() for item in items), *markers(objects)]


def may_be_followed(task: ModuleOptions) -> bool:
    """Return whether the follower could write the rules of a task."""
    if task.has_inline_data and not needs_nodes(vars(task)):
        return False
    has_cluster = task.state == "present" and bool(task.cluster) and task.exclusive and not task.saves
    return has_cluster and not task.is_audit and is_followed_node(StateDir(task.state_dir))


def wait_for_follower(state_dir: StateDir, module: str) -> None:
    """Wait for a follower that is starting. Call this without the lock, which the follower may need."""
    start = time.monotonic()
    while (state := ask_follower(module, with_objects=False).state) in (FollowerState.LOADING, FollowerState.SILENT):
        waited = time.monotonic() - start
        if waited > _LOADING_TIME or (state == FollowerState.SILENT and not _may_be_starting(state_dir, waited)):
            return
        time.sleep(_RETRY_SECONDS)


def _may_be_starting(state_dir: StateDir, waited: float) -> bool:
    if not has_run(FOLLOW):
        return False
    with suppress(OSError):
        if 0 <= time.time() - os.lstat(agent_path(state_dir)).st_mtime < _UPGRADE_TIME:
            return True
    # Only a follower that ends in order removes its status.
    if is_running(FOLLOW) or read_runtime_file(FOLLOW_STATUS):
        return waited < _RESTART_TIME
    return bool(0 <= time.time() - read_runtime_file(FOLLOW_STOPPED).get("time", 0) < _RESTART_TIME)


def followed_input(state_dir: StateDir, module: str, read_at: float | None) -> FollowedInput:
    """Return the input for a run that holds the lock. ``read_at``: when it has read its own objects from the API."""
    answer = ask_follower(module, with_objects=True)
    if answer.state == FollowerState.CURRENT:
        return FollowedInput(answer.objects)
    if answer.state == FollowerState.UNFOLLOWED:
        return FollowedInput()
    present = next((applied for applied in configurations_in_force(state_dir) if applied.module == module), None)
    if present is None or not follows_cluster(present):
        return FollowedInput(warning=f"nodenet-follow {_problem(answer)}. {_CONSEQUENCE}")
    return _newest_objects(state_dir, present, answer, read_at)


def _newest_objects(state_dir: StateDir, present: Configuration, answer: FollowerAnswer,
                    read_at: float | None) -> FollowedInput:
    """Return the input for a module that the follower updates, while that has no current objects."""
    problem = f"nodenet-follow {_problem(answer)}"
    saved, unsaved = FollowedObjects(state_dir, lambda _warning: None), read_runtime_file(FOLLOW_UNSAVED)
    if read_at and read_at > (unsaved.get("time") or saved.changed_at()):
        return FollowedInput(warning=f"{problem}. So this run uses the objects that it has read from the API")
    warning = f"{problem}. So this run keeps the last objects of the node, and changes only options. {_HOW_TO_UPDATE}"
    if answer.objects is not None and answer.source in ("", present.source):
        return FollowedInput(answer.objects, warning)
    objects = objects_for(present, saved.read([present]))
    refusal = (f"{problem}, and the rules can be newer than its saved objects. So this run does not change them. "
               f"{_HOW_TO_UPDATE}")
    if has_unsaved_objects(present):
        return FollowedInput(objects or {}, warning, refusal, is_unsaved=True)
    if objects is None and not saved.changed_at():
        # The follower has never written, so the rules have the objects of an earlier run.
        return FollowedInput(warning=f"{problem}. {_CONSEQUENCE}")
    return FollowedInput(objects or _stored_objects(present), warning, refusal)


def _stored_objects(present: Configuration) -> dict[str, list[Any]]:
    """Return the objects with which an earlier run has replaced those of the follower."""
    items = read_input(ClusterFile((present.params or {})["cluster"]), [])
    return {resource.kind: [item for item in items if item.get("kind") == resource.kind]
            for resource in needed_resources([present])}


def _problem(answer: FollowerAnswer) -> str:
    if answer.state == FollowerState.OUTDATED:
        return f"has outdated objects ({answer.reason})"
    if answer.state == FollowerState.LOADING:
        return f"has not loaded the cluster within {_LOADING_TIME:g} seconds"
    return "does not answer" if is_running(FOLLOW) else "is stopped"


def input_for_check(state_dir: StateDir, module: str, node: NodeState, read_at: float | None) -> FollowedInput:
    """Return the input for a run in check mode, and read the rules that belong to it into a new node state.

    The follower waits only while the rules are read, and not for the whole plan.
    """
    fact = f"followed input of {module}"
    if fact not in node.facts:
        wait_for_follower(state_dir, module)
        with locked(state_dir, holder=None):
            node.facts[fact] = followed = followed_input(state_dir, module, read_at)
            for family in node.families() if followed.objects else ():
                read_node_rules(node, family)
                nftables_tables(node, family, [_PROXY_TABLE])
    return FollowedInput(*node.facts[fact])


def with_stored_cluster(task: ModuleOptions, stored: Configuration, state_dir: StateDir) -> ModuleOptions:
    """Return the options of a followed run with the node's cluster file, so that a newer one is no change."""
    path = stored_cluster(stored, state_dir)
    return replace(task, cluster=path, cluster_sha256=stored.cluster_sha256) if path else task


def stored_cluster(stored: Configuration, state_dir: StateDir) -> str | None:
    """Return the path of a configuration's cluster file; None if the node does not have it."""
    path = stored.cluster_sha256 and cluster_copy(state_dir, stored.cluster_sha256)
    return path if path and os.path.exists(path) else None
