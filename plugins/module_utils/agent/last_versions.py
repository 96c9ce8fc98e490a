# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the stamps of a node's cluster files; see ``cluster/versions.py``.

They are stored by checksum, and are no part of the last-applied configuration. So new versions alone change nothing,
and a rollback returns to the stamp of its file.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ..cluster.fields import ObjectError, flatten_lists
from ..cluster.file import ClusterFileError
from ..cluster.versions import STAMPED, Versions, older_objects, pack, unpack, versions_of
from ..reconcile.states import ModuleOptions
from ..state_dir import CACHE, CACHE_SUFFIX, StateDir
from ..stored.format import StateError
from .follow.resources import has_inline_data
from .last_applied import MODULE_ORDER, Configuration, cluster_copy
from .last_input import OBJECT_OPTIONS, items_in, objects_of, readable_cluster, recorded_params

_FILE = (CACHE, "versions.json")


def record_stamp(task: ModuleOptions) -> None:
    """Store the stamp of a run whose objects the node now has. It replaces a later one, as after a restore of etcd."""
    if not (task.cluster_versions and task.cluster_sha256 and task.state == "present"):
        return
    state_dir = StateDir(task.state_dir)
    stamps = _read_stamps(state_dir)
    if stamps.get(task.cluster_sha256) == task.cluster_versions:
        return
    in_use = {_checksum(recorded_params(module)) for module in MODULE_ORDER}
    kept = {sha256: stamp for sha256, stamp in stamps.items()
            if sha256 in in_use or os.path.exists(cluster_copy(state_dir, sha256))}
    # Like the rest of the cache, this must not fail a run on a full disk.
    with suppress(StateError):
        state_dir.write_json({"stamps": {**kept, task.cluster_sha256: task.cluster_versions}}, *_FILE)


def last_stamp(task: ModuleOptions, stored: Configuration) -> str:
    """Return the stamp of the last run; empty if it is unknown, or if that run had the task's cluster file."""
    params = source_of_entries(stored.module, recorded_params(stored.module) or stored.params or {})
    if _checksum(params) == task.cluster_sha256:
        return ""
    if stamp := _read_stamps(StateDir(task.state_dir)).get(_checksum(params)):
        return str(stamp)
    # Inline objects, and the stored copy of a file from the node, still have their versions.
    if params.get("cluster") and not readable_cluster(task, stored):
        params = stored.params or {}
    return pack(_versions_in(params), STAMPED)


def older_on_node(task: ModuleOptions, stored: Configuration) -> dict[str, str]:
    """Return ``older_objects`` for inline objects or a file on the node, which the controller has not read."""
    export = _versions_in(source_of_entries(stored.module, objects_of(task)))
    return older_objects(stored.module, export, unpack(last_stamp(task, stored))) if export else {}


def source_of_entries(module: str, params: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the parameters without their cluster file if inline data replaces all its entries."""
    uses_exported_endpoints = params.get("services") is not None and params.get("endpoint_slices") is None
    if has_inline_data(Configuration(module, dict(params))) and not uses_exported_endpoints:
        return {**params, "cluster": None}
    return params


def _versions_in(params: Mapping[str, Any]) -> Versions:
    inline = [item for name in OBJECT_OPTIONS if isinstance(params.get(name), list)
              for item in params[name] if isinstance(item, dict)]
    try:
        if params.get("cluster"):
            return versions_of(items_in(params))
        return versions_of(item for _place, item in flatten_lists("objects", inline))
    except (ClusterFileError, ObjectError):
        return {}


def _checksum(params: Mapping[str, Any]) -> str:
    return os.path.basename(params.get("cluster") or "").removesuffix(CACHE_SUFFIX)


def _read_stamps(state_dir: StateDir) -> dict[str, Any]:
    try:
        stamps = (state_dir.read_json(*_FILE) or {}).get("stamps")
    except StateError:
        return {}
    return stamps if isinstance(stamps, dict) else {}
