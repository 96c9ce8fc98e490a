# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects where a playbook reads the cluster: in files, in variables, from the API, or in the snapshot of a plan."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.stored.format import StateError
from ...common.runtime.templating import as_literal
from ...common.variables.kubespray import is_kubespray, kubespray_api
from .plan_file import read_pinned_plan


def cluster_source(given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of ``cluster_snapshot`` that select the source; none if there is no source.

    The source is ``file``, ``objects`` or ``api``. Without them it is ``inventory``, the source of the inventory
    plugin. If ``groups`` are those of kubespray, the last choice is the API, with a kubeconfig in ``inventory_dir``.
    If ``plan`` is the path of a plan, its snapshot in the directory ``snapshots`` replaces the source and ``select``.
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
    if source and given.get("plan"):
        return {"file": [_planned_snapshot(given["plan"], given["snapshots"])]}
    return {**source, "select": given["select"]} if source and given.get("select") else source


def _planned_snapshot(plan: str, snapshots: str) -> str:
    try:
        name = f"cluster-{read_pinned_plan(plan, plan)['snapshot'].get('sha256') or ''}.json.gz"
    except StateError as error:
        raise AnsibleError(str(error)) from None
    beside = os.path.join(os.path.dirname(plan), "snapshots", name)
    return beside if os.path.isfile(beside) else os.path.join(snapshots, name)


def _paths(value: Any) -> list[str]:
    if not isinstance(value, str):
        return list(value)
    return [value] if os.path.exists(os.path.expanduser(value)) else value.split(",")
