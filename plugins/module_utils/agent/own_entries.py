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
from ..cluster.kinds import follows_pod, names_of_pods
from ..cluster.lenient import mappings_among
from ..reconcile.states import ModuleOptions


def has_own_entries(params: Mapping[str, Any]) -> bool:
    """Return whether there are ingress or egress entries, or mappings with a key that goes beyond Felix."""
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


def needs_service(params: Mapping[str, Any]) -> bool:
    """Return whether entries name pods, announce addresses, keep clients out, or are stored and go beyond Felix."""
    announces = _has_key(params, "announce") or _has_key(params, "announce", "entries")
    is_stored = bool(params.get("remember")) and has_own_entries(params)
    return has_pod_names(params) or announces or has_filter(params) or is_stored


def has_filter(params: Mapping[str, Any]) -> bool:
    """Return whether there are ingress entries."""
    return any("allow" in entry for entry in mappings_among(params.get("entries")))


def without_named_pods(options: ModuleOptions) -> ModuleOptions:
    """Return the options without the mappings and egress entries that name their pods."""
    from ..pods.selection import names_pods

    kept = {"mappings": lambda mapping: not follows_pod(mapping),
            "entries": lambda entry: not names_pods(entry["from"])}
    return options.with_detected({name: list(filter(is_kept, getattr(options, name))) for name, is_kept in kept.items()
                                  if getattr(options, name, None)})


def _has_key(params: Mapping[str, Any], key: str, option: str = "mappings") -> bool:
    return any(as_flag(mapping.get(key)) for mapping in mappings_among(params.get(option)))
