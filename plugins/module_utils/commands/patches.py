# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Divides a run into a series of patches: drift, then each option, then the objects of each module."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ..agent.earlier_runs import last_configuration
from ..agent.last_input import last_objects, objects_of, recorded_params
from ..agent.option_changes import earlier_values
from ..cluster.input import with_one_file
from ..cluster.lenient import mappings_among, value_at
from ..state_dir import CACHE_SUFFIX, StateDir
from .joint_plans import ModuleRun

#: The kinds of patches, in their order. ``UNRECORDED`` has drift and objects together, if the old objects are unknown.
DRIFT, UNRECORDED, STATE, OPTION, OBJECTS = _ORDER = ("drift", "unrecorded", "state", "option", "objects")


class Patch(NamedTuple):
    """One step from the current rules towards the desired ones."""

    kind: str
    #: The module, with its parameters after this step.
    run: ModuleRun
    option: str = ""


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
        self.new_objects = {**objects_of(task), "cluster": task.cluster}
        #: None if they are unknown.
        self.old_objects = last_objects(task, recorded, stored)
        # No run edits the objects of the follower.
        has_same_list = (self.old_objects or {}).get("mappings") == self.new_objects.get("mappings")
        is_unedited = (edits["is_followed"] and has_same_list) or self.old_objects == objects_of(task)
        self.has_edited_objects = self.old_objects is not None and not is_unedited
        if is_unedited:
            self.old_objects = self.new_objects

    @property
    def has_edited_lists(self) -> bool | None:
        """Whether the objects in its own options differ from those of the last run; None if that is unknown.

        Objects with a ``resourceVersion`` come from the cluster, like those in the file.
        """
        names = [name for name in self.new_objects if name not in ("cluster", "named_pods")]
        old, new = ({name: objects[name] for name in names if _is_written_by_hand(objects.get(name))}
                    for objects in (self.old_objects or {}, self.new_objects))
        return None if self.old_objects is None and not new else old != new

    def patches(self) -> Iterator[Patch]:
        """Yield the patches. The last one has the parameters of the run."""
        final = {**self._params, "blanks": None}
        if self.task.state == "absent" and self.task.exclusive:
            yield Patch(STATE, (self.definition, final))
            return
        params = {**final, **self._old_options}
        if self.old_objects and self.has_edited_objects:
            params.update(_params_for(self.old_objects), **self._old_networks)
        yield Patch(UNRECORDED if self.old_objects is None else DRIFT, (self.definition, params))
        for option in self._old_options:
            params = {**params, option: self._configured.get(option, final[option])}
            yield Patch(OPTION, (self.definition, params), option)
        if self.has_edited_objects:
            yield Patch(OBJECTS, (self.definition, final))


def in_order(histories: Sequence[ModuleHistory]) -> list[Patch]:
    """Return the patches of all modules."""
    return sorted((patch for history in histories for patch in history.patches()),
                  key=lambda patch: _ORDER.index(patch.kind))


def _is_written_by_hand(value: Any) -> bool:
    return value is not None and not any(value_at(item, "metadata", "resourceVersion")
                                         for item in mappings_among(value))


def _params_for(objects: Mapping[str, Any]) -> dict[str, Any]:
    path = objects["cluster"]
    return {**objects, "cluster": [path] if path else None, "allow_empty": True,
            "cluster_sha256": os.path.basename(path).removesuffix(CACHE_SUFFIX) if path else None}
