# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells from the options of a module whether it has entries for the collection's own table, and what these depend on.

The options need not be valid. Without such entries, no code for that table is loaded.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..cluster.conversions import as_flag
from ..cluster.kinds import names_of_pods
from ..cluster.lenient import mappings_among


def has_own_entries(params: Mapping[str, Any]) -> bool:
    """Return whether there are egress entries, or mappings with a key that goes beyond Felix."""
    return needs_nodes(params) or _has_key(params, "announce") or _has_key(params, "ports")


def needs_nodes(params: Mapping[str, Any]) -> bool:
    """Return whether rules leave out what is inside the cluster: the networks of pods, and all Nodes."""
    return bool(params.get("entries")) or _has_key(params, "outgoing")


def has_pod_names(params: Mapping[str, Any]) -> bool:
    """Return whether mappings or egress entries name their pods."""
    if not params.get("entries"):
        return bool(names_of_pods(params.get("mappings")))
    from ..pods.selection import pod_selectors

    return bool(pod_selectors(params["entries"]))


def needs_pods(params: Mapping[str, Any]) -> bool:
    """Return whether rules change with the pods of the node. Also with ``internal``, only the pod's node announces."""
    return has_pod_names(params) or _has_key(params, "announce")


def _has_key(params: Mapping[str, Any], key: str) -> bool:
    return any(as_flag(mapping.get(key)) for mapping in mappings_among(params.get("mappings")))
