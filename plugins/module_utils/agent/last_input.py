# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Records and reads what the last run of a module was given. The record is in ``/run``, so a reboot removes it.

With it, a plan tells edits from drift, and a run notices what its input has lost.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..blanks import Blank, read_blanks
from ..cluster.file import parse_items, read_file
from ..cluster.input import with_inline_services
from ..cluster.own_node import node_names
from ..reconcile.states import ModuleOptions
from ..runtime_files import read_runtime_file, write_runtime_file
from ..state_dir import CACHE, StateDir
from .last_applied import Configuration, cluster_copy

#: The options that have objects or entries.
OBJECT_OPTIONS = ("cluster", "services", "endpoint_slices", "pools", "hosts", "mappings", "objects", "cidrs",
                  "bgp_configuration", "addresses", "named_pods", "entries")


class LastInput(NamedTuple):
    """What the last run of a module was given."""

    #: None for an option that it did not set. An option is missing if that is unknown.
    params: Mapping[str, Any]
    #: The options and variables that were blank as a whole. None if that is unknown.
    blanks: Sequence[str] | None
    #: A copy of its cluster file, if that can still be read.
    cluster: str | None = None

    def knows(self, blank: Blank, inputs: Sequence[str]) -> bool:
        """Return whether the value of a blank's option is known, or at least its entries."""
        if blank.is_in_cluster:
            return self.cluster is not None
        return blank.option in self.params or (blank.option in inputs and inline_list(inputs) in self.params)


def inline_list(inputs: Sequence[str]) -> str:
    """Return the first of a module's ``INPUTS`` that has entries instead of a file."""
    return next(name for name in inputs if name != "cluster")


def read_last_input(module: str) -> LastInput:
    """Return the input of the last run since the node has started. It has no ``params`` if they are unknown."""
    record = read_runtime_file(_record_name(module))
    params = record.get("params")
    return LastInput(params if isinstance(params, dict) else {}, record.get("blanks"))


def record_input(module: str, task: ModuleOptions, detected: ModuleOptions) -> None:
    """Record the input of a run whose desired state the node now has. ``detected``: its options after the detection."""
    if detected.state == "absent":
        if not detected.families:
            write_runtime_file(_record_name(module), {})
        return
    recorded = read_last_input(module)
    params = dict(Configuration.of(module, task, ()).params or {})
    if not task.exclusive:
        # The node also has the entries and the settings of other tasks.
        params = {**params, **recorded.params,
                  **{name: value for name, value in params.items() if value is not None},
                  **{name: getattr(detected, name) for name in task.INPUTS}}
    if params["cluster"] and task.cluster_sha256:
        params["cluster"] = cluster_copy(StateDir(task.state_dir), task.cluster_sha256)
    blanks = [blank.name for blank in read_blanks(task.blanks) if not blank.is_nested]
    if LastInput(params, blanks) != recorded:
        write_runtime_file(_record_name(module), {"params": params, "blanks": blanks})


def forget_params(module: str) -> None:
    """Remove the options of a run that was rolled back. Its blanks stay: they were judged against the old rules."""
    blanks = read_last_input(module).blanks
    write_runtime_file(_record_name(module), {"blanks": blanks} if blanks else {})


def _record_name(module: str) -> str:
    return f"input-{module}"


def recorded_params(module: str) -> Mapping[str, Any]:
    """Return the options that the last run since the node has started was given; none if they are unknown."""
    return read_last_input(module).params


def objects_of(task: ModuleOptions) -> dict[str, Any]:
    """Return the options of a task that have objects, as a record has them."""
    objects = {name: getattr(task, name) for name in OBJECT_OPTIONS if name in task.table()}
    if task.cluster and task.cluster_sha256:
        objects["cluster"] = cluster_copy(StateDir(task.state_dir), task.cluster_sha256)
    return objects


def last_objects(task: ModuleOptions, recorded: Mapping[str, Any], stored: Configuration) -> dict[str, Any] | None:
    """Return the same for the last run; None if its objects are unknown."""
    params = recorded or stored.params
    if not params or not task.exclusive or not _has_old_objects(task, params):
        return None
    return {name: params.get(name) for name in OBJECT_OPTIONS if name in task.table()}


def items_in(objects: Mapping[str, Any]) -> Sequence[Any]:
    """Return the Kubernetes objects that the options of ``kube_nat_chains`` give."""
    path = objects["cluster"]
    in_file = parse_items(path, read_file(path), trusted=True) if path else []
    return with_inline_services(in_file, objects.get("services"), objects.get("endpoint_slices"))


def left_nodes(task: ModuleOptions, stored: Configuration) -> list[str]:
    """Return the Nodes that the last run had and that a task lacks. A file without any Node shows nothing."""
    old = other_readable_params(task, stored)
    if not (task.cluster and old.get("cluster")):
        return []
    before = node_names(items_in(old))
    after = node_names(items_in({"cluster": task.cluster})) if before else set()
    return sorted(before - after) if after else []


def other_readable_params(task: ModuleOptions, stored: Configuration) -> Mapping[str, Any]:
    """Return the options of the last run whose objects can still be read; none if it had the task's file and lists."""
    for params in (recorded_params(stored.module), stored.params):
        if params and _has_old_objects(task, params):
            is_same = all(params.get(name) == value for name, value in objects_of(task).items())
            return {} if task.cluster and is_same else params
    return {}


def readable_cluster(task: ModuleOptions, stored: Configuration) -> str | None:
    """Return the path of the cluster file of the last run; None if it had none, or if the node has no copy."""
    params = recorded_params(stored.module) or stored.params or {}
    return params.get("cluster") if _has_old_objects(task, params) else None


def _has_old_objects(task: ModuleOptions, params: Mapping[str, Any]) -> bool:
    """Return whether earlier options still give their objects. Of files, only a copy in the cache is certain to."""
    path = params.get("cluster")
    return not path or (os.path.dirname(path) == StateDir(task.state_dir).file(CACHE) and os.path.exists(path))
