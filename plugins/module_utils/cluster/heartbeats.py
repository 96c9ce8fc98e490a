# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps what changes with each heartbeat of a Node in one line of an export, so that a diff has one line for it.

That is the Node's resourceVersion, for ``versions.py``, and the time of the heartbeat, which tells an audit how old the
export is.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .lenient import mapping_in, mappings_among, value_at

#: The key of the List. Its text has ``name,resourceVersion,time`` for each Node, with spaces between them.
HEARTBEATS = "heartbeats"


def heartbeats_of(items: Iterable[Any]) -> str:
    """Return the text for unreduced objects."""
    return " ".join(sorted(
        f"{node['metadata']['name']},{node['metadata'].get('resourceVersion') or ''},"
        + max((str(condition.get("lastHeartbeatTime") or "") for condition in _conditions(node)), default="")
        for node in _nodes(items)))


def restore_heartbeats(document: Mapping[str, Any], items: Iterable[Any]) -> None:
    """Put the values in the text of a List back into its Nodes."""
    if not isinstance(document.get(HEARTBEATS), str):
        return
    entries = (entry.partition(",") for entry in document[HEARTBEATS].split())
    by_name = {name: values for name, _comma, values in entries}
    for node in _nodes(items):
        version, _comma, time = by_name.get(node["metadata"]["name"], "").partition(",")
        if version:
            node["metadata"]["resourceVersion"] = version
        if time:
            for condition in _conditions(node):
                condition["lastHeartbeatTime"] = time


def _nodes(items: Iterable[Any]) -> list[dict[str, Any]]:
    return [item for item in mappings_among(list(items))
            if item.get("kind") == "Node" and isinstance(value_at(item, "metadata", "name"), str)]


def _conditions(node: dict[str, Any]) -> list[dict[str, Any]]:
    return mappings_among(mapping_in(node, "status").get("conditions"))
