# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the input of Calico's modules by the rules that it gives.

Each export of a cluster differs from the last one, mostly in objects that these rules do not read. For example, the
endpoint of a Service has moved, or a named pod of another node has a new address. The node then keeps its last-applied
configuration with the older file, from which healing and a rollback get the same rules.
"""

from __future__ import annotations

from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, ModuleDefinition
from ..reconcile.states import ModuleOptions
from ..state_dir import StateDir
from . import last_applied
from .contradictions import has_other_rules
from .follow.followed import has_unsaved_objects
from .follow.resources import follows_cluster
from .followed_input import stored_cluster
from .last_applied import Configuration


def differs_only_in_unread_objects(module: ModuleDefinition[ModuleOptions], detection: Detection[ModuleOptions],
                                   context: RunContext, stored: Configuration, new: Configuration) -> bool:
    """Return whether a new configuration has the options and the rules of the stored one."""
    state_dir = StateDir(context.options.state_dir)
    if module.has_services or not (new.cluster_sha256 and stored_cluster(stored, state_dir)):
        return False
    if _replaces_followed_objects(stored, new):
        return False
    is_guarded = context.options.guard is not None
    if not last_applied.is_stored(state_dir, _with_objects_of(new, stored), is_guarded):
        return False
    return not has_other_rules(module, detection, context, stored, new)


def _replaces_followed_objects(stored: Configuration, new: Configuration) -> bool:
    """Return whether the follower must learn from a new source that the rules no longer have its objects."""
    if new.generation != stored.generation:
        return True
    return new.source != stored.source and follows_cluster(new) and has_unsaved_objects(stored)


def _with_objects_of(new: Configuration, stored: Configuration) -> Configuration:
    """Return the new options with the cluster file and the places of named pods that the node has."""
    new = new.with_source_of(stored)
    params = {name: value for name, value in (new.params or {}).items() if name != "named_pods"}
    if pods := (stored.params or {}).get("named_pods"):
        params["named_pods"] = pods
    return new._replace(params=params)
