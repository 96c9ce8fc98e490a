# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Divides a run into three steps. The step in which a connection is lost is its cause.

    rules on the node -drift-> last run -cluster-> old options, present objects -edit-> new options, present objects

Each step has a patch for each module. The edit has one for each option, and then one for the lists of each module.

The last run must be planned with all its input, or a change of that input would look like drift. That includes the
nodes and the networks of pods that it has found. The cluster's step therefore begins with the present ones.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ..agent.earlier_runs import last_configuration
from ..agent.last_applied import cluster_options, is_exported, with_present_objects
from ..agent.last_input import last_objects, objects_of, recorded_params
from ..agent.option_changes import earlier_values
from ..cluster.input import with_one_file
from ..netfilter.nftables.own_table import PREFIXES
from ..reconcile.outlook_fields import DRIFT, INSIDE, LISTS, OBJECTS, OPTION, PATCH_KINDS, STATE, UNRECORDED
from ..reconcile.states import KEPT_INSIDE
from ..state_dir import CACHE_SUFFIX, StateDir
from .joint_plans import REPEATS_LAST_RUN, ModuleRun

WITH_OBJECTS = (UNRECORDED, OBJECTS, LISTS)


class Patch(NamedTuple):
    """One step from the current rules towards the desired ones."""

    kind: str
    #: The module, with its parameters after this step.
    run: ModuleRun
    option: str = ""


def cached_sha256(objects: Mapping[str, Any]) -> str | None:
    """Return the checksum of the cluster file of a last run, which is its name in the cache."""
    return os.path.basename(objects["cluster"]).removesuffix(CACHE_SUFFIX) if objects.get("cluster") else None


class ModuleHistory:
    """The input of a module now and in its last run."""

    def __init__(self, run: ModuleRun, edits: Mapping[str, Any]) -> None:
        """``edits``: its part of the result of ``edits_in``."""
        self.definition, self._params = run
        self.task = task = self.definition.options.from_params(with_one_file(self._params), True)
        module = self.definition.name
        self._old_options = earlier_values(self.definition.options,
                                           {change["name"]: change["before"] for change in edits["options"]})
        #: The old objects would not give these values.
        self._configured = earlier_values(self.definition.options, {
            change["name"]: change["after"] for change in edits["options"] if "source" in change})
        recorded, stored = recorded_params(module), last_configuration(StateDir(task.state_dir), module)
        #: A role gives these only to a module with entries that need them, so they come and go with its list.
        self._old_networks = {name: value for name, value in (recorded or stored.params or {}).items()
                              if name == "pod_networks" and name not in self._old_options}
        self._has_inside = KEPT_INSIDE in (stored.kept or {}) if stored.params else module in PREFIXES
        self.new_objects = {**objects_of(task), "cluster": task.cluster}
        #: None if they are unknown.
        self.old_objects = last_objects(task, recorded, stored)
        #: The old lists with the present objects; None unless a list is edited.
        self._old_lists: dict[str, Any] | None = None
        self._has_cluster_step = False
        if self.old_objects is not None:
            self._compare(self.old_objects, objects_of(task), edits["is_followed"])
        self.has_other_objects = self.old_objects not in (None, self.new_objects)

    def _compare(self, old: Mapping[str, Any], new: Mapping[str, Any], is_followed: bool) -> None:
        differing = {name for name in old if old[name] != new[name]}
        if differing.difference(cluster_options(old, new)):
            self._old_lists = with_present_objects(old, self.new_objects)
        # No run changes the objects of the follower.
        self._has_cluster_step = not (is_followed or differing.isdisjoint(cluster_options(old, new)))
        if not self._has_cluster_step:
            self.old_objects = self._old_lists or self.new_objects

    @property
    def has_edited_lists(self) -> bool | None:
        """Whether the lists that are written by hand differ from those of the last run; None if that is unknown."""
        old, new = ({name: value for name, value in objects.items() if name not in cluster_options({}, {})
                     and value is not None and not is_exported(value)}
                    for objects in (self.old_objects or {}, self.new_objects))
        return None if self.old_objects is None and not new else old != new

    def patches(self) -> Iterator[Patch]:
        """Yield the patches. The last one has the parameters of the run."""
        final = {**self._params, "blanks": None}
        if self.task.state == "absent" and self.task.exclusive:
            yield Patch(STATE, (self.definition, final))
            return
        params = {**final, **self._old_options}
        last_run = self._with_objects(params, self.old_objects) if self.has_other_objects else params
        if self.old_objects is not None and self._has_inside:
            yield Patch(DRIFT, (self.definition, {**last_run, REPEATS_LAST_RUN: True}))
            yield Patch(INSIDE, (self.definition, last_run))
        else:
            yield Patch(UNRECORDED if self.old_objects is None else DRIFT, (self.definition, last_run))
        params = self._with_objects(params, self._old_lists)
        if self._has_cluster_step:
            yield Patch(OBJECTS, (self.definition, params))
        for option in self._old_options:
            params = {**params, option: self._configured.get(option, final[option])}
            yield Patch(OPTION, (self.definition, params), option)
        if self._old_lists:
            yield Patch(LISTS, (self.definition, final))

    def _with_objects(self, params: dict[str, Any], objects: Mapping[str, Any] | None) -> dict[str, Any]:
        if objects is None:
            return params
        path, own = objects["cluster"], {name: params[name] for name in ("cluster", "cluster_sha256")}
        if path != self.task.cluster:
            own = {"cluster": [path] if path else None, "cluster_sha256": cached_sha256(objects)}
        return {**params, **objects, **own, **self._old_networks, "allow_empty": True}


def in_order(histories: Sequence[ModuleHistory]) -> list[Patch]:
    """Return the patches of all modules."""
    return sorted((patch for history in histories for patch in history.patches()),
                  key=lambda patch: PATCH_KINDS.index(patch.kind))
