# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges one node again when its turn has come, because the node or the cluster has changed since the verdict."""

from __future__ import annotations

from ansible.errors import AnsibleActionFail

from ....module_utils.announcements.fleet_answers import without_judged
from ....module_utils.harms.harm import Ruling
from ...common.report.values import first_of
from ...common.terminal import show_warning
from ..judge.verdict import Verdict, judge
from ..look.modules import NodeModules
from ..look.node_plan import HostRefusedError, compare_input, node_plan, refuse_obstacles, step_errors
from ..look.system_changes import note_system_changes
from ..records.host_changes import HostChanges
from ..records.store import ReviewStore, VerdictNotes, read_record, read_records, save_record
from ..records.witnesses import noted_witnesses
from ..report.refusal import harm_texts, refusal, with_advice


def judged_changes(modules: NodeModules) -> HostChanges:
    """Return the changes of a host that its last verdict has approved."""
    return read_record(modules.record.review, modules.host) or HostChanges(modules.host)


def judge_again(modules: NodeModules) -> HostChanges:
    """Look at the node, and return its changes. Raises ``HostRefusedError`` and ``AnsibleError``."""
    compare_input(modules.settings)
    modules.look(is_check=modules.settings.is_removal)
    if errors := step_errors(modules):
        raise AnsibleActionFail(errors)
    refuse_obstacles(modules)
    note_system_changes(modules)
    earlier, plan = judged_changes(modules), node_plan(modules)
    changes = plan._replace(results=modules.with_causes(*plan)).changes(modules)
    modules.record.results, modules.record.outlook = {}, None
    modules.record.save()
    if changes.needs_verdict:
        verdict = _judge_alone(changes, earlier, modules.record.review)
        if verdict.refused:
            raise HostRefusedError(with_advice(refusal(verdict, first_of(harm_texts(verdict.refused), "; ")), verdict))
        with ReviewStore.locked() as store:
            store.note_verdict(VerdictNotes.of(verdict))
        _warn_about_new_harms(modules.host, verdict, _judge_alone(earlier, earlier, modules.record.review))
    save_record(modules.record.review, changes)
    return changes


def _judge_alone(changes: HostChanges, earlier: HostChanges, review: str) -> Verdict:
    """Return the verdict about one host. Its paths are joined with the others' again if they have changed."""
    host, evidence, store = changes.host, changes.evidence(), ReviewStore.read()
    evidence = evidence._replace(link_answers=without_judged(evidence.link_answers, earlier.joint.link_answers))
    taken_over, use = store.verdict_notes.taken_over, store.use(review)
    if evidence.paths == earlier.joint.paths:
        return judge({host: evidence._replace(paths=None)}, taken_over=taken_over, witnesses=noted_witnesses)
    others = {name: other.joint.paths for name, other in read_records(review, use.hosts if use else ()).items()
              if other.joint.paths and name != host}
    return judge({host: evidence}, taken_over=taken_over, other_paths=others, witnesses=noted_witnesses)


def _warn_about_new_harms(host: str, verdict: Verdict, earlier: Verdict) -> None:
    """Name what the summary has not shown, and what no variable refuses."""
    shown = set(harm_texts(earlier.harms))
    reported = [harm for harm in verdict.harms if harm.ruling == Ruling.REPORTED]
    if texts := first_of((text for text in harm_texts(reported) if text not in shown), "; "):
        show_warning(f"{host}: its changes differ from those in the summary. They now include: {texts}")
