# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The objects with which the names in expectations are looked up."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from ..agent.earlier_runs import last_configuration
from ..agent.followed_input import input_for_check, may_be_followed
from ..agent.last_input import items_in, other_readable_params, recorded_params
from ..cluster.input import cluster_objects, with_inline_services, with_one_file
from ..expectations.layout import RunObjects
from ..node_state.state import NodeState
from ..reconcile.definition import ModuleDefinition
from ..reconcile.owner import SERVICE_MODULE
from ..reconcile.states import ModuleOptions
from ..state_dir import StateDir


def objects_of_run(node: NodeState, definition: ModuleDefinition[ModuleOptions],
                   params: dict[str, Any]) -> RunObjects:
    """Return the objects of a module's run. If it has none, return those of the Services that the node has."""
    task = definition.options.from_params(with_one_file(params), True)
    state_dir = StateDir(task.state_dir)
    if definition.has_services and may_be_followed(task):
        followed = input_for_check(state_dir, definition.name, node, task.cluster_read_at)
        if (objects := followed.merged(task, [])) is not None:
            return RunObjects(objects, has_earlier_run=True, is_followed=True)
    return _with_last_run(task, params, definition.has_services)


def _with_last_run(task: ModuleOptions, params: Mapping[str, Any], has_services: bool) -> RunObjects:
    stored = last_configuration(StateDir(task.state_dir), SERVICE_MODULE)
    has_earlier_run = bool(stored.params or recorded_params(stored.module))
    last = other_readable_params(replace(task, cluster=None), stored)
    objects = RunObjects((), None, has_earlier_run, lacks_old_objects=has_services and not last)
    if task.state != "present" or not (task.cluster or has_services):
        return objects._replace(after=items_in(last) if last else (), are_current=False)
    if has_services and other_readable_params(task, stored):
        objects = objects._replace(before=items_in(last))
    in_file = cluster_objects(task, None, []) if task.cluster else None
    return objects._replace(after=with_inline_services(in_file or (), params.get("services"),
                                                       params.get("endpoint_slices")))
