# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lockouts of an undo in ``commit_guard``. ``keep_reachable`` is its option.

The playbook ``rollback`` collects them from all nodes before any of them writes. In a user's task, the node decides.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import Any

from ..agent.commit_confirm import runs
from ..agent.commit_confirm.history import History
from ..agent.commit_confirm.rollback import RollbackPlan
from ..detectors.undo import undo_lockouts
from ..harms.accepted_names import accept_option
from ..harms.gate import refused_on_node
from ..harms.harm import EXAMINED_RUN, add_harms
from ..harms.rollbacks import KEEP_ACCESS, rollback_gate, undo_text
from ..stored.format import StateError


def examine_undo(keep_reachable: Mapping[str, Any], history: History,
                 plan_undo: Callable[[runs.Run], RollbackPlan]) -> dict[str, Any]:
    """Return the fields of a result with the lockouts of the named run's undo, or of that of the last change."""
    undoable = history.undoable()
    run_id = keep_reachable["run_id"] or "".join(undoable[-1:])
    run = runs.newest(history.runs, run_id) if run_id in undoable else None
    fields = {EXAMINED_RUN: run_id}
    # The timer of an armed guard would write the same rules.
    if run and run.outcome != runs.ARMED:
        add_harms(fields, undo_lockouts(history.open_modules(run), partial(plan_undo, run),
                                        keep_reachable["connection"]))
    return fields


def refuse_lockouts(keep_reachable: Mapping[str, Any], modules: Collection[str], plan: RollbackPlan,
                    warn: Callable[[str], None]) -> None:
    """Raise ``StateError`` if the gate refuses the undo of these modules. Warn about its other lockouts."""
    harms = undo_lockouts(modules, lambda: plan, keep_reachable["connection"])
    if refused := refused_on_node(harms, rollback_gate(keep_reachable["accepted"])):
        raise StateError(f"{undo_text(refused[0])}, so nothing was undone. {KEEP_ACCESS} If you have a console, accept "
                         f"it with: {accept_option(harm.subject for harm in refused)}")
    for harm in harms:
        warn(f"{undo_text(harm)}.")
