# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warns if the node agent will not keep what a run has written, because the last-applied configuration differs.

The two are compared by their rendered rules, because after a flush the run's changes do not show whether they differ.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, ModuleDefinition
from ..reconcile.states import ModuleOptions
from ..runtime_files import is_running
from ..state_dir import FOLLOW
from .last_applied import Configuration


def contradictions(module: ModuleDefinition[ModuleOptions], detection: Detection[ModuleOptions], context: RunContext,
                   stored: Configuration, new: Configuration) -> Iterator[str]:
    """Yield the warnings of a successful run, also in check mode.

    ``stored``: the last-applied configuration before the run. ``new``: that of the run, with its markers.
    """
    if stored.params is None:
        return
    options = context.options
    is_followed = is_running(FOLLOW)
    if options.state == "absent":
        removes_stored_rules = not options.families or stored.families() & set(options.families)
        if removes_stored_rules and not options.remember:
            yield (f"the last-applied configuration of {module.name} on this node still has the rules that this task "
                   f"removes. {_restorer(is_followed)}. Set remember: true to remove them from it, too.")
        return
    if not options.remember and has_other_rules(module, detection, context, stored, new):
        yield (f"the last-applied configuration of {module.name} on this node has other rules than this task. "
               f"{_restorer(is_followed)}. Set remember: true to replace it with that of this task.")
    left_out = sorted(stored.families().difference(options.families)) if options.families else []
    if options.remember and left_out:
        yield (f"families: the {left_out[0]} rules of {module.name} stay on the node, but the node agent no longer "
               f"restores or updates them. Add {left_out[0]} to keep them, or remove them with the state absent.")


def _restorer(is_followed: bool) -> str:
    if is_followed:
        return "The service nodenet-follow restores them within seconds"
    return "The node agent restores them after a reboot, or as early as its next check for a flush"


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
        # A context of its own keeps the warnings of this computation out of the run's result.
        return module.build(params, objects, RunContext(params, module.tables, context.node)).render(families)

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
