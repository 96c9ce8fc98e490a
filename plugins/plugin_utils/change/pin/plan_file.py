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

from ....module_utils.cluster.reduce import compress_document
from ....module_utils.messages import short_repr
from ....module_utils.stored import version_1
from ....module_utils.stored.format import StateError
from ....module_utils.stored.formats import CLUSTER_SNAPSHOT, PLAN
from ...common.cluster.file import load_items
from ...common.cluster.old_versions import as_version
from ...common.files import sha256_of, write_private
from .end_state import END_STATES, has_end_states

PLAN_AGAIN = "make a new plan and review it"
#: The parts of ``review``, which only a plan for current endpoints has.
_REVIEW = {"objects": dict, "target_ports": dict, "modules": list, "hosts": dict, "changes": dict}
#: The tenth byte of a gzip file, as Python writes it on Linux, on macOS, and from version 3.13 on.
_GZIP_SYSTEMS = (3, 19, 255)


def write_plan(path: str, content: Mapping[str, Any]) -> dict[str, Any]:
    """Write a plan, and return what the file has. Raises ``OSError``."""
    plan = PLAN.stamp({**content, "snapshot": {**content["snapshot"], "format": CLUSTER_SNAPSHOT.version}})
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
                         "the review.json of a role from version 0.7.0 on")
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
    """Return whether a plan was made from the objects in a snapshot. ``snapshot``: its path, empty for none.

    A plan has only the checksum of its snapshot. For an older plan, this builds the snapshot as that release did.
    """
    planned = plan["snapshot"].get("sha256")
    if not planned or not snapshot:
        return not planned and not snapshot
    version = plan["snapshot"].get("format")
    if version not in (1, 2, 3, 4) and _has_same_rules(str(plan["snapshot"].get("path")), planned, snapshot):
        return True
    if version not in (1, 2, 3, 4, 5, 6):
        return _has_checksum(Path(snapshot).read_bytes(), planned)
    items = as_version(version, load_items(snapshot))
    documents = version_1.cluster_snapshots(items) if version == 1 else [
        {CLUSTER_SNAPSHOT.key: version, "apiVersion": "v1", "kind": "List", "items": items}]
    return any(_has_checksum(compress_document(document), planned) for document in documents)


def _has_checksum(content: bytes, sha256: str) -> bool:
    """Return whether a snapshot has this checksum, or would have it if another controller had compressed it."""
    variants = (content[:9] + bytes([system]) + content[10:] for system in _GZIP_SYSTEMS)
    return any(hashlib.sha256(variant).hexdigest() == sha256 for variant in (content, *variants))


def _has_same_rules(planned_path: str, sha256: str, snapshot: str) -> bool:
    """Return whether the plan's snapshot still exists, and differs from another only in what no rule depends on."""
    return os.path.isfile(planned_path) and sha256_of(planned_path) == sha256 and (
        _without_status(planned_path) == _without_status(snapshot))


def _without_status(snapshot: str) -> list[Any]:
    """Return the objects without conditions of Nodes, blocks of pools and BGP sessions. No rule depends on them."""
    return [{**item, "status": {**item["status"], "conditions": None}}
            if item["kind"] == "Node" and isinstance(item.get("status"), dict) else item
            for item in as_version(5, load_items(snapshot)) if item["kind"] != "BlockAffinity"]
