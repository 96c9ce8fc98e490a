# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The hashes with which a plan pins the look of a module with entries. A pod that comes or goes changes neither."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, ModuleDefinition
from ..reconcile.result import RunResult
from ..reconcile.run import desired_texts
from ..reconcile.states import ModuleOptions
from .last_applied import Configuration
from .own_entries import needs_service, without_named_pods
from .pod_entries import has_pod_follower, names_pods

_Module = ModuleDefinition[ModuleOptions]


def with_hashes(result: RunResult, module: _Module, detection: Detection[ModuleOptions], context: RunContext,
                in_force: Configuration, is_followed: bool) -> RunResult:
    """Return a result with ``desired_sha256`` and ``sha256_beside_pods``.

    ``in_force``: the last configuration. ``is_followed``: whether the run has the objects of the follower.
    """
    params, objects = detection.params, detection.objects
    if module.has_services or not params.INPUTS or params.state != "present":
        return result
    if result.changed and needs_service(params.to_params()) and context.node.is_live:
        result = result._replace(starts_pod_service=not has_pod_follower())
    if not result.named_pods:
        return result._replace(desired_sha256=_digest(
            desired_texts(module, params, objects, context.node, context.families())))
    others = without_named_pods(params)
    desired = _digest([desired_texts(module, others, objects, context.node, context.families()), _entries(params)])
    if not names_pods(in_force):
        present: object = _changes(module, others, objects, context)
    else:
        present = _entries_unless_drift(module, in_force, objects if is_followed else None, context)
    return result._replace(desired_sha256=desired,
                           sha256_beside_pods="" if present is None else _digest([present, desired]))


def _entries_unless_drift(module: _Module, in_force: Configuration, objects: Sequence[Any] | None,
                          context: RunContext) -> object:
    """Return the entries of a configuration if the node has exactly its rules; otherwise None."""
    try:
        options = in_force.options_for_rerun(module.options)
        return None if _changes(module, options, objects, context) else _entries(options)
    except (NetfilterError, ValueError, KeyError):
        return None


def _entries(options: ModuleOptions) -> object:
    return [options.to_params()[name] for name in options.inline_inputs()]


def _changes(module: _Module, options: ModuleOptions, objects: Sequence[Any] | None, context: RunContext) -> list[str]:
    """Return the hash of each plan that has changes with some options."""
    check = RunContext(replace(options, check_mode=True), module.tables, context.node)
    dataplanes = [module.build(options, objects, check), check.companion]
    summaries = (plan.summary() for dataplane in dataplanes if dataplane and (plan := dataplane.plan(check)))
    return [summary.own_sha256() if summary.own_sha256 else summary.sha256 for summary in summaries]


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True, default=sorted).encode()).hexdigest()
