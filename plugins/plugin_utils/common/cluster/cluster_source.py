# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects where a playbook reads the cluster: in files, in variables, from the API, or in the snapshot of a plan."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from ..runtime.templating import as_literal
from ..variables.kubespray import is_kubespray, kubespray_api
from ..variables.resolver import given_value
from ..variables.settings import SOURCE_VARIABLES, Variables


def cluster_source(given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of ``cluster_snapshot`` that select the source; none if there is no source.

    The source is ``file``, ``objects`` or ``api``. Without them it is ``inventory``, the source of the inventory
    plugin. If ``groups`` are those of kubespray, the last choice is the API, with a kubeconfig in ``inventory_dir``.
    Each key can be missing or null.
    """
    source = {name: given[name] for name in ("file", "objects", "api") if given.get(name) is not None}
    if "objects" in source:
        source["objects"] = as_literal(source["objects"])
    if "file" in source:
        source["file"] = [os.path.realpath(os.path.expanduser(path)) for path in _paths(source["file"])]
    source = source or dict(given.get("inventory") or {})
    if not source and is_kubespray(given.get("groups") or {}):
        source = {"api": kubespray_api(given.get("inventory_dir") or "")}
    return {**source, "select": given["select"]} if source and given.get("select") else source


def source_in(variables: Variables, may_guess: bool = False) -> dict[str, Any]:
    """Return the source that the variables select. ``may_guess``: the groups of kubespray count, too."""
    return cluster_source({
        **{option: given_value(name, variables.read(name)) for option, name in SOURCE_VARIABLES.items()},
        "inventory": variables.get("nodenet_inventory_cluster"), "inventory_dir": variables.get("inventory_dir"),
        "groups": variables.raw["groups"] if may_guess else None})


def _paths(value: Any) -> list[str]:
    if not isinstance(value, str):
        return list(value)
    return [value] if os.path.exists(os.path.expanduser(value)) else value.split(",")
