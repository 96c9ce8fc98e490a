# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and writes plan.json."""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ....module_utils.cluster.lenient import mapping_in
from ....module_utils.messages import short_repr
from ....module_utils.stored.format import StateError
from ....module_utils.stored.formats import CLUSTER_SNAPSHOT, PLAN
from ...common.cluster.compared_fields import pinned_fields
from ...common.cluster.file import load_items
from ...common.files import sha256_of, write_private
from ...common.plan_value import name_of_plan
from ...common.report.write import collection_version, tool_versions
from .end_state import END_STATES, has_end_states

PLAN_AGAIN = "make a new plan and review it"
#: The parts of ``review``, which only a plan for current endpoints has.
_REVIEW = {"objects": dict, "target_ports": dict, "modules": list, "hosts": dict, "changes": dict}


def write_plan(path: str, content: Mapping[str, Any]) -> dict[str, Any]:
    """Write a plan, and return what the file has. Raises ``OSError``."""
    path_of_snapshot = content["snapshot"].get("path")
    # The user of plan_report can describe a snapshot whose file is gone.
    objects = _objects_sha256(path_of_snapshot) if path_of_snapshot and os.path.isfile(path_of_snapshot) else None
    snapshot = {**content["snapshot"], "objects_sha256": objects, "format": CLUSTER_SNAPSHOT.version}
    plan = PLAN.stamp({"versions": tool_versions(), **content, "snapshot": snapshot})
    write_private(path, (json.dumps(plan, indent=1) + "\n").encode())
    return plan


def read_plan(path: str) -> dict[str, Any]:
    """Return a plan of any release in the current format. Raises ``StateError``."""
    try:
        # From bytes, the parser also accepts a byte order mark.
        stored = json.loads(Path(path).read_bytes())
    except (OSError, ValueError) as error:
        raise StateError(f"{path} is not a plan: {error}") from None
    if not isinstance(stored, dict) or PLAN.key not in stored:
        raise StateError(f"{path} is not a plan: it has no {PLAN.key}. Use the plan.json of metal.nodenet.plan, or "
                         "the review.json of a role")
    plan = PLAN.read(stored, path)
    if "preview" in plan:
        raise StateError(f"{path} is a preview of manifests, which cannot be applied to nodes. Apply the manifests "
                         "with kubectl. If no kube-proxy runs, then make a plan without nodenet_proposed")
    for key in ("snapshot", "hosts", "losses", "pins"):
        if not isinstance(plan.get(key), dict):
            raise StateError(f"{path} is damaged: {key} is {short_repr(plan.get(key))}")
    for part, groups in plan["pins"].items():
        if not _is_part_of_pins(part, groups):
            raise StateError(f"{path} is damaged: pins.{part} is {short_repr(groups)}")
    review = plan.get("review")
    for key, kind in _REVIEW.items() if review is not None else ():
        if not isinstance(review, dict) or not isinstance(review.get(key), kind):
            raise StateError(f"{path} is damaged: review has no valid {key}")
    return plan


def read_pinned_plan(path: str, name: str) -> dict[str, Any]:
    """Return the plan that a run is pinned to. ``name``: its path as the user wrote it.

    Raises ``StateError``, also if another release has made it. That release may render and judge differently.
    """
    plan = read_plan(path)
    version = mapping_in(plan, "versions").get("metal.nodenet")
    if version != collection_version():
        maker = f"version {version}" if version else "an earlier version"
        raise StateError(f"nodenet_plan: {name_of_plan(name)} was made by {maker} of metal.nodenet, but this is "
                         f"version {collection_version()}. Review again with this version, and pass the new plan")
    return plan


def snapshot_path(plan: Mapping[str, Any], path: str) -> str:
    """Return the snapshot of the plan in ``path``: the one beside it, because its folder can have moved."""
    planned = str(plan["snapshot"].get("path"))
    beside = Path(path).with_name("snapshots") / Path(planned).name
    return str(beside) if os.path.isfile(beside) else planned


def _is_part_of_pins(part: str, groups: Any) -> bool:
    if not isinstance(groups, list) or not all(map(_is_group_of_pins, groups)):
        return False
    return part != END_STATES or all(has_end_states(group["pinned"]) for group in groups)


def _is_group_of_pins(group: Any) -> bool:
    return isinstance(group, dict) and isinstance(group.get("hosts"), list) and isinstance(group.get("pinned"), dict)


def is_planned_input(plan: Mapping[str, Any], snapshot: str) -> bool:
    """Return whether a plan was made from the objects in a snapshot. ``snapshot``: its path, empty for none."""
    planned = plan["snapshot"]
    if not planned.get("sha256") or not snapshot:
        return not planned.get("sha256") and not snapshot
    # An equal file need not be parsed.
    return bool(planned["sha256"] == sha256_of(snapshot) or planned.get("objects_sha256") == _objects_sha256(snapshot))


def _objects_sha256(snapshot: str) -> str:
    """Return the checksum of what a plan pins of a snapshot. It does not depend on how the file is compressed."""
    return hashlib.sha256(json.dumps(pinned_fields(load_items(snapshot)), sort_keys=True).encode()).hexdigest()
