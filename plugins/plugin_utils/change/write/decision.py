# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether apply may write on a node whose batch begins."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ....module_utils.reconcile.result import CUT_BRIDGES, LOCKOUTS
from ...common.report.values import first_of
from ..judge.verdict import Verdict, judge
from ..look.modules import NodeModules
from ..look.node_plan import NodePlan, check_node, refused_task
from ..pin.window import Window
from ..records.host_changes import HostChanges
from ..records.store import OF_APPLY, ReviewStore, VerdictNotes, read_record, read_records
from ..report.refusal import harm_texts, refusal, with_advice


def check_and_approve(modules: NodeModules, window: Window) -> tuple[NodePlan, dict[str, Any] | None]:
    """Like :func:`check_node`, for a node whose batch begins. Judge it alone, and approve it unless it is refused."""
    plan, failure = check_node(modules, window)
    locks_out = any(result.get(LOCKOUTS) for result in plan.results.values())
    has_effects = plan.changes_rules or any(CUT_BRIDGES in result for result in plan.results.values())
    if not failure and has_effects and (modules.needs_verdict or window.compares_losses or locks_out):
        record = plan.record(modules.host, modules.gate, window.shown_losses(modules.host))
        verdict = judge_alone(record, modules.variables.get("ansible_play_hosts_all"))
        with ReviewStore.locked() as store:
            store.note_verdict(VerdictNotes.of(verdict))
        if verdict.refused:
            failure = refused_task(with_advice(refusal(verdict, first_of(harm_texts(verdict.refused), "; ")), verdict))
    if not failure:
        modules.record.approved = modules.record.judged
    return plan, failure


def judge_alone(record: HostChanges, hosts: Iterable[str]) -> Verdict:
    """Return the verdict about one of the hosts. Its paths are joined with the others' again if they have changed."""
    host, evidence, taken_over = record.host, record.evidence(), ReviewStore.read().taken_over
    judged = read_record(OF_APPLY, host) or HostChanges(host)
    if evidence.paths == judged.joint.paths:
        return judge({host: evidence._replace(paths=None)}, taken_over=taken_over)
    others = {name: other.joint.paths for name, other in read_records(OF_APPLY, hosts).items() if other.joint.paths}
    others.pop(host, None)
    return judge({host: evidence}, taken_over=taken_over, other_paths=others)
