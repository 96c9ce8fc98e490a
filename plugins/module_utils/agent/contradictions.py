# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares a run with the last-applied configuration, which the node agent would restore.

The two are compared by their rendered rules, because after a flush the run's changes do not show whether they differ.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, ModuleDefinition
from ..reconcile.run import desired_texts
from ..reconcile.states import ModuleOptions
from .last_applied import Configuration


def check_left_out_families(module: ModuleDefinition[ModuleOptions], detection: Detection[ModuleOptions],
                            context: RunContext, stored: Configuration, new: Configuration) -> list[str]:
    """Return warnings, or raise ``NetfilterError``, if a run has only some families of the last-applied configuration.

    A configuration has one input for all its families. So the run can only replace it, or leave it as it is.
    """
    options = context.options
    if options.state != "present" or not options.families:
        return []
    left_out = sorted(stored.families().difference(options.families))
    if left_out and options.remember:
        return [f"families: the {left_out[0]} rules of {module.name} stay on the node, but the node agent no longer "
                f"restores or updates them. Add {left_out[0]} to keep them, or remove them with the state absent."]
    if left_out and has_other_rules(module, detection, context, stored, new):
        raise NetfilterError(
            f"families: the last-applied configuration of {module.name} also has {left_out[0]}, so this task cannot "
            f"update it, and the node agent would undo the task. Nothing was written. Add {left_out[0]} with its "
            f"input, or set remember: true to store the configuration without {left_out[0]}")
    return []


def has_other_rules(module: ModuleDefinition[ModuleOptions], detection: Detection[ModuleOptions], context: RunContext,
                    stored: Configuration, new: Configuration) -> bool:
    """Return True if the two configurations have different desired states in a family that both manage.

    The changes of the run do not tell: after a flush, equal configurations change rules, and different ones may not.
    """
    stored_backends = stored.backends()
    if any(stored_backends.get(family, backend) != backend for family, backend in new.backends().items()):
        return True
    if stored.params == new.params:
        return False

    def render(params: ModuleOptions, objects: Sequence[Any] | None, families: Sequence[str]) -> dict[str, Any]:
        return desired_texts(module, params, objects, context.node, families)

    try:
        stored_params = stored.options_for_rerun(module.options)
        shared = [family for family in context.families() if family in (stored_params.families or [family])]
        new_params = detection.params.with_kept(new.kept or stored.kept or {})
        # On a followed node, both have the objects of the follower in place of that file.
        stored_objects = detection.objects if stored_params.cluster == new_params.cluster else None
        return render(stored_params, stored_objects, shared) != render(new_params, detection.objects, shared)
    except (NetfilterError, ValueError, KeyError):
        # The node agent could not restore the rules of this run from such a configuration either.
        return True
