# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the last run of a module was given, so that a plan can tell edits from drift."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from ..reconcile.states import ModuleOptions
from ..runtime_files import read_runtime_file
from ..state_dir import CACHE, StateDir
from .last_applied import Configuration, cluster_copy

#: The options that have objects or entries.
OBJECT_OPTIONS = ("cluster", "services", "endpoint_slices", "pools", "hosts", "mappings", "objects", "cidrs",
                  "bgp_configuration", "addresses")


def recorded_params(module: str) -> Mapping[str, Any]:
    """Return the options that the last run since the node has started was given; none if they are unknown."""
    params = read_runtime_file(f"input-{module}").get("params")
    return params if isinstance(params, dict) else {}


def objects_of(task: ModuleOptions) -> dict[str, Any]:
    """Return the options of a task that have objects, as a record has them."""
    objects = {name: getattr(task, name) for name in OBJECT_OPTIONS if name in task.table()}
    if task.cluster and task.cluster_sha256:
        objects["cluster"] = cluster_copy(StateDir(task.state_dir), task.cluster_sha256)
    return objects


def last_objects(task: ModuleOptions, recorded: Mapping[str, Any], stored: Configuration) -> dict[str, Any] | None:
    """Return the same for the last run; None if its objects are unknown."""
    params = recorded or stored.params
    if not params or not task.exclusive:
        return None
    # Only a copy in the cache is certain to have its old content.
    path = params.get("cluster")
    if path and not (os.path.dirname(path) == StateDir(task.state_dir).file(CACHE) and os.path.exists(path)):
        return None
    return {name: params.get(name) for name in OBJECT_OPTIONS if name in task.table()}
