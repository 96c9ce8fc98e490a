# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits a node: one function for a live node, for its state at an earlier time, and for saved files.

Its input is the node state, the cluster's objects, and their recent changes. Each service is compared with that recent
state of it which fits the node's rules best. kube-proxy does not update IPVS atomically, so there any mix is accepted.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial
from typing import Any, NamedTuple

from ..cluster.own_node import own_node_name
from ..diagnosis.cause import NOT_DIAGNOSED
from ..diagnosis.checks.node_agents import agent_gone
from ..diagnosis.followed_node import describe_follower, fix_for_follower, follower_of_services
from ..diagnosis.summary import NODE, Summary
from ..finding import NOTE, REWRITE, WARNING, Code, Finding, Message, text_of
from ..kube_proxy.module import KUBE_NAT_CHAINS
from ..netfilter.plan.tables import RULE_IN_FRONT
from ..node_state.from_files import SavedState
from ..node_state.state import NodeState
from ..reconcile.dataplane import PlanSummary
from ..reconcile.definition import earlier_runs_on
from ..reconcile.differences import STALE, Differences
from ..reconcile.drift import NOT_DELIVERED, RULES_STALE, findings_of
from ..reconcile.owner import processes_of
from ..reconcile.result import EXPOSURE, SUMMARY, RunResult
from ..reconcile.run import is_in_own_table
from .changes import Changes, service_of, services_in
from .comparison import LEFT_OUT, NO_PROXY, Compared, Comparison
from .diagnosed import diagnose_node
from .entry_effects import effect_findings
from .incomplete import audit_incomplete
from .kept_proxy import PROXY
from .link_answers import answer_findings
from .mapping_pods import add_mapped_pods
from .old_export import judge_export
from .pooled_addresses import pool_findings
from .uncompared import uncompared_parts
from .unmatched import Unmatched, find_unmatched
from .unused import UNUSED_NOT_COMPARED
from .window import Window

CHANGES_UNKNOWN = Code("changes-unknown", WARNING,
                       "the API server failed during the audit, so differences may be changes of the cluster",
                       "Check the connection to the API server, and run the audit again", whole_node=True)
_RESTART = "Restart {} on the node, so that it writes its rules"
_WRITE_AGAIN = ("Review and write again, with a new export: run the role node, or metal.nodenet.plan and "
                "metal.nodenet.apply")
_REVIEW_FIRST = ("The desired rules would cut connections, and a review refuses that if an edit is the cause. Correct "
                 "the variables if one is wrong, and review with a new export: run the role node with --check, or "
                 "metal.nodenet.plan")
_START_PROXY = "Start kube-proxy on the node, so that it writes its rules, and read in its log why it has ended"


class Read(NamedTuple):
    """One read of a node."""

    node: NodeState
    #: The rules are right if they match a state that the cluster had since this time. See ``LogEntry.time``.
    start: float = 0


class ModuleAudit(NamedTuple):
    """The audit of the rules of one module."""

    module: str
    result: RunResult
    diagnosis: Sequence[Finding] = ()
    #: Set if the rules differ, and changes of a few services that were not known yet could be the only reason.
    unmatched: Unmatched | None = None
    #: What the checks across nodes get.
    summary: Summary | None = None
    #: Replaces the fix of stale rules, and of the connections that they break.
    fix_if_stale: str = ""
    #: Replaces the general fix of other differences.
    fix_of_drift: str = ""
    #: The findings about the effects of Calico's entries. No change of a Service explains them.
    of_entries: Sequence[Finding] = ()
    #: The services of expectations that the node has in another state than the objects.
    suspects: Collection[str] = ()
    #: The ``ExposedPort`` of each way into the node. At most one module of an audit has them.
    exposure: Sequence[Sequence[Any]] | None = None

    @property
    def findings(self) -> list[Finding]:
        """The findings of the comparison, and those of the diagnosis."""
        is_evaluated = self.module == KUBE_NAT_CHAINS.name and all(
            finding.code != NOT_DIAGNOSED.name for finding in self.diagnosis)
        return [*(self._with_fix(finding) for finding in findings_of(self.module, self.result)
                  if not is_evaluated or finding.code != RULE_IN_FRONT.name),
                *dict.fromkeys(self.diagnosis), *self.of_entries]

    def _with_fix(self, finding: Finding) -> Finding:
        if self.fix_if_stale and finding.code in (RULES_STALE.name, NOT_DELIVERED.name):
            return finding._replace(fix=self.fix_if_stale)
        return finding._replace(fix=self.fix_of_drift) if self.fix_of_drift and finding.fix == REWRITE else finding

    @property
    def alarms(self) -> set[str]:
        """The services about which the diagnosis has more than a note. A change of theirs could be the reason."""
        names = (name for finding in self.diagnosis if finding.severity != NOTE for name in finding.subject)
        return {*services_in(names), *self.suspects}

    def without_differences(self) -> ModuleAudit:
        """Return the audit as it is if later changes explain :attr:`unmatched`."""
        result = self.result
        notes = result.summary.notes if result.summary else ()
        if result.traffic and not result.traffic["complete"]:
            # The last note says so.
            notes = notes[:-1]
        return self._replace(unmatched=None, result=RunResult(PlanSummary(notes=notes), timings=result.timings,
                                                              detected=result.detected, warnings=result.warnings))

    def to_json(self) -> dict[str, Any]:
        """Return an entry of the result ``modules``."""
        return {**self.result.to_json(self.findings), "warnings": list(map(text_of, self.result.warnings)),
                **({SUMMARY: self.summary} if self.summary else {}),
                **({} if self.exposure is None else {EXPOSURE: self.exposure})}


def audit(comparisons: Sequence[Comparison], reads: Sequence[Read], changes: Changes,
          expects_changes: bool = False) -> list[ModuleAudit]:
    """Compare the last read with all states that the cluster had since its start, and diagnose it.

    An earlier read, which has differed too, tells which differences last. ``expects_changes``: the caller will learn
    of further changes, and needs :attr:`ModuleAudit.unmatched`. If the cluster has already changed, differences are
    preliminary then, and their effects on traffic are left out. An error is a result, too.
    """
    node = reads[-1].node
    if isinstance(node, SavedState):
        node.read_all()
    comparisons, left_out = _without_left_out(comparisons, node)
    diagnosed = max(comparisons, key=lambda comparison: (comparison.compares_services, bool(comparison.objects)),
                    default=None)
    audits = [_audit_module(comparison, reads, changes if _is_affected(comparison, changes) else None,
                            expects_changes, comparison is diagnosed) for comparison in comparisons]
    audits = list(map(partial(_with_proxy_state, node), audits, comparisons))
    audits = [_with_effects(audited, comparison, audits, node, comparisons) if comparison is diagnosed else audited
              for comparison, audited in zip(comparisons, audits)]
    audits = [*left_out, *(_with_writer(_with_follower(audited, node), node) for audited in audits)]
    unreported: list[Message] = [*_unreported(node.warnings, audits), *uncompared_parts(node, comparisons)]
    if audits and unreported:
        audits[0] = _with_warnings(audits[0], unreported)
    if not changes.problem or not any(audited.result.changed or audited.result.error or audited.alarms
                                      for audited in audits):
        return audits
    warning = CHANGES_UNKNOWN.finding(
        f"the differences may be changes of the cluster during the audit: {changes.problem}")
    return [_with_warnings(audited, [warning]) for audited in audits]


def _without_left_out(comparisons: Sequence[Comparison], node: NodeState) -> tuple[list[Comparison], list[ModuleAudit]]:
    """Return the comparisons to make, and the result for Services if they are not among these."""
    reasons = [comparison.why_left_out(node) for comparison in comparisons]
    kept = [comparison for comparison, reason in zip(comparisons, reasons) if not reason]
    audits = []
    for comparison, reason in zip(comparisons, reasons):
        if reason:
            text = f"Services are not checked, because node_kube_nat is false and {reason}"
            lack = UNUSED_NOT_COMPARED.message(text) if reason == NO_PROXY else text
            result = RunResult(warnings=[LEFT_OUT.message(text)]) if kept else RunResult(not_compared=lack)
            flushed = [finding._replace(fix=_RESTART.format(PROXY)) for finding in comparison.flush_findings(node)]
            audits.append(ModuleAudit(KUBE_NAT_CHAINS.name, result, flushed))
    return kept, audits


def _with_proxy_state(node: NodeState, audited: ModuleAudit, comparison: Comparison) -> ModuleAudit:
    """Return an audit that says so if kube-proxy is down. Only its rules decide the verdict."""
    if audited.result.not_compared or not comparison.has_stopped_proxy(node):
        return audited
    fix = _START_PROXY
    if comparison.exported_at:
        fix += ". If it runs again, export the cluster again before the next audit"
    return audited._replace(diagnosis=[*audited.diagnosis, agent_gone(PROXY)], fix_if_stale=fix, fix_of_drift=fix)


def _with_effects(audited: ModuleAudit, comparison: Comparison, audits: Sequence[ModuleAudit],
                  node: NodeState, comparisons: Sequence[Comparison]) -> ModuleAudit:
    """Return the audit that has the diagnosis, with the findings about the effects of Calico's entries."""
    if all(other.result.error for other in audits):
        return audited
    summary, params = dict(audited.summary or {}), comparison.params
    compared = next((other.result for other in audits if other.module == "floating_ip"), None)
    findings = effect_findings(node, audited.diagnosis, compared, summary)
    findings += [*answer_findings(node, comparisons, summary), *pool_findings(node, comparisons)]
    add_mapped_pods(node, comparisons, summary)
    if summary and NODE not in summary:
        summary[NODE] = own_node_name(node, params, comparison.objects or ())
    return audited._replace(of_entries=findings, summary=summary)


def _with_writer(audited: ModuleAudit, node: NodeState) -> ModuleAudit:
    """Return an audit whose fix names the program that writes the differing rules, if the node shows it."""
    if not audited.result.changed or audited.fix_of_drift:
        return audited
    is_proxy = audited.module == KUBE_NAT_CHAINS.name
    plans = [plan for plan in audited.result.plans if plan]
    is_ours = bool(plans) and all(map(is_in_own_table, plans))
    if not is_ours and (programs := processes_of(audited.module, node)()):
        return audited._replace(fix_of_drift=_RESTART.format(programs[0].name))
    if is_ours or earlier_runs_on(audited.module, node).params:
        # Services lose connections with each change of the cluster, and no review refuses that.
        traffic, differences = audited.result.traffic, audited.result.differences or Differences()
        has_losses = traffic and traffic.get("losses") and (not is_proxy or differences.cause)
        return audited._replace(fix_of_drift=_REVIEW_FIRST if has_losses else _WRITE_AGAIN)
    return audited


def _is_affected(comparison: Comparison, changes: Changes) -> bool:
    """Return whether the entries of a module come from the cluster that has these changes."""
    return comparison.params.cluster_sha256 == changes.sha256 and not comparison.params.has_inline_data


def _with_follower(audited: ModuleAudit, node: NodeState) -> ModuleAudit:
    """Return an audit that explains stale rules with nodenet-follow, if that has replaced kube-proxy."""
    follower, differences = follower_of_services(node), audited.result.differences
    if not follower or not differences or STALE not in differences.kinds:
        return audited
    # The finding about the follower has its reason.
    differences = differences._replace(proxy=describe_follower(follower._replace(reason="")), last_sync=None)
    return audited._replace(result=audited.result._replace(differences=differences),
                            fix_if_stale=fix_for_follower(follower))


def _unreported(warnings: Sequence[str], audits: Sequence[ModuleAudit]) -> list[str]:
    """Return the warnings about saved files that no result has. A module that is not compared adds none."""
    reported = {text for audited in audits
                for text in (*audited.result.warnings, audited.result.error, audited.result.not_compared)}
    return [warning for warning in warnings if warning not in reported]


def _with_warnings(audited: ModuleAudit, warnings: Sequence[Message]) -> ModuleAudit:
    return audited._replace(result=audited.result._replace(warnings=[*audited.result.warnings, *warnings]))


def _without_blame(result: RunResult) -> RunResult:
    """Return what is certain about differences if changes of the cluster may be missing: the node can be ahead."""
    differences = result.differences or Differences()
    if differences.cause and result.summary and result.summary.changed:
        # No change of a service explains a flush, or another version or option.
        return result._replace(differences=differences.only(set()), traffic=None)
    example = f", for example in {min(differences.names)}" if differences.names else ""
    return RunResult(warnings=result.warnings, detected=result.detected, error=(
        f"the node differs from the last known state of the cluster{example}, but that state may be outdated. "
        "Run the audit again"))


def _audit_incomplete(comparison: Comparison, node: NodeState, with_diagnosis: bool) -> ModuleAudit | None:
    """Return the audit of saved files that lack objects or tables; None if nothing is missing."""
    summary: Summary = {}
    incomplete = audit_incomplete(comparison, node, summary) if comparison.params.saves else None
    if not incomplete:
        return None
    result, diagnosis = incomplete
    if with_diagnosis and not summary:
        diagnosis += diagnose_node(comparison, node, Compared(result), summary=summary)
    return ModuleAudit(comparison.module.name, result, diagnosis, summary=summary)


def _audit_module(comparison: Comparison, reads: Sequence[Read], changes: Changes | None,
                  expects_changes: bool, with_diagnosis: bool) -> ModuleAudit:
    name, snapshot, (node, start) = comparison.module.name, comparison.objects or (), reads[-1]
    summary: Summary = {}
    if incomplete := _audit_incomplete(comparison, node, with_diagnosis):
        return incomplete
    window, diagnosis = None, []
    if changes and changes.entries:
        window = Window(snapshot, changes.entries, start)
        comparison = comparison._replace(with_traffic=not expects_changes)
        result, services = _compare(comparison, node, window)
        if len(reads) > 1 and not changes.problem:
            result = _without_unknown(comparison, result, reads, changes, window.incomplete)
        if with_diagnosis:
            diagnosis = diagnose_node(comparison._replace(objects=window.with_lasting_endpoints()), node,
                                      Compared(result), window.changing, summary)
    else:
        result, services = comparison.compare(node)
        if doubted := _with_export_doubt(comparison, node, Compared(result, services), with_diagnosis, summary):
            return doubted
        if with_diagnosis:
            diagnosis = diagnose_node(comparison, node, Compared(result, services), summary=summary)
    audited = ModuleAudit(name, result, diagnosis, summary=summary)
    if not (changes and result.changed):
        return audited
    if changes.problem:
        return audited._replace(result=_without_blame(result))
    if not (expects_changes and services):
        return audited
    return audited._replace(unmatched=find_unmatched(services, window or Window(snapshot, (), start)))


def _with_export_doubt(comparison: Comparison, node: NodeState, compared: Compared, with_diagnosis: bool,
                       summary: Summary) -> ModuleAudit | None:
    """Return the audit of kube-proxy's rules if the age of the export is the cause of differences, or may be."""
    if not (comparison.exported_at and comparison.compares_services):
        return None
    doubt = judge_export(compared, node, comparison.exported_at, comparison.by_default, summary)
    if not doubt:
        return None
    lasting = comparison._replace(objects=_without_endpoints(comparison.objects, doubt.outdated))
    diagnosis = diagnose_node(lasting, node, Compared(doubt.result), doubt.outdated, summary) if with_diagnosis else []
    return ModuleAudit(comparison.module.name, doubt.result, diagnosis, summary=summary, fix_if_stale=doubt.fix,
                       fix_of_drift=doubt.fix)


def _without_endpoints(objects: Sequence[Any] | None, services: Collection[str]) -> Sequence[Any] | None:
    """Return the objects without the endpoints of some services, whose pods may be gone."""
    return objects and [{**item, "endpoints": []} if item["kind"] == "EndpointSlice" and service_of(item) in services
                        else item for item in objects]


def _compare(comparison: Comparison, node: NodeState, window: Window) -> Compared:
    """Return the result for a state that the node matches. If there is none, return that for the nearest one."""
    is_proxy = comparison.module.has_services
    attempts = []
    name = own_node_name(node, comparison.params, comparison.objects)
    for others in window.other_objects(name if is_proxy else None):
        objects = [*others, *window.unchanged] if is_proxy else others
        attempts.append(comparison._replace(objects=objects).compare(node, window.changing))
        if not attempts[-1].result.changed and not attempts[-1].result.error:
            return attempts[-1]
        del attempts[1:]
    return attempts[0]


def _without_unknown(comparison: Comparison, result: RunResult, reads: Sequence[Read], changes: Changes,
                     incomplete: set[str]) -> RunResult:
    """Return the result of the second read without the differences that states between two lists can explain."""
    is_proxy, comparison = comparison.module.has_services, comparison._replace(with_traffic=False)
    if not result.differences or result.differences.cause or not (incomplete if is_proxy else "" in incomplete):
        return result
    if len({(comparison.compare(read.node).result.summary or PlanSummary()).sha256 for read in reads}) == 1:
        # Rules that stay the same for so long do not follow the cluster.
        return result
    first = _compare(comparison, reads[0].node, Window(comparison.objects or (), changes.entries, reads[0].start))
    lasting = first.result.differences.names & result.differences.names if first.result.differences else set()
    unknown = {name for name in lasting if not is_proxy or name.partition(":")[0] in incomplete}
    certain = lasting - unknown
    if not certain:
        return RunResult(warnings=result.warnings, detected=result.detected, not_judged=sorted(unknown))
    # The effects on traffic include those of the other services.
    return result._replace(not_judged=sorted(unknown), differences=result.differences.only(certain), traffic=None)
