# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects what a plan says about all hosts: their groups, errors and warnings, and what ``apply`` compares."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from ....module_utils.finding import UNKNOWN
from ....module_utils.harms.shown_losses import loss_keys
from ....module_utils.kube_proxy.review.outline import Change
from ....module_utils.netfilter.nftables.own_table import INGRESS_MODULE
from ....module_utils.reconcile.owner import PROXY_CHOICE, SERVICE_MODULE
from ....module_utils.trace.compare.traffic import unfinished_of
from ...common.report.groups import (
    Group,
    ModuleResult,
    exact_changes,
    group_key,
    read_host,
    read_result,
    sort_groups,
    traffic_key,
)
from ...common.report.own_values import join_own_values
from ...common.report.repeats import join_modules
from ...common.report.results import OUTLOOK
from ...common.report.traffic import PLAN
from ..judge.evidence import HostEvidence
from ..judge.missing_services import deletion_key
from ..judge.remarks import Remarks
from ..judge.verdict import Verdict, judge
from ..pin.module_changes import change_keys, stored_review
from ..records.host_changes import HostChanges, Pins
from ..records.witnesses import noted_witnesses
from .causes import HostEdits
from .containers import ContainerReview, container_review
from .effect_entries import missing_effect_entries, redundant_pool_notes
from .endpoints import review_counts, review_diff, review_traffic, without_moved
from .entries import Entry, EntryKind
from .expectations import CheckedExpectation, checked_expectations
from .ingress_entries import FleetWay, fleet_ways
from .node_entries import FleetNodes
from .pod_entries import missing_pod_entries, pod_service_entries
from .refusal import unused_warnings
from .summary import summarize
from .system_entries import system_entries
from .writer_entries import writer_entries


@dataclass
class Fleet:
    """The results of all hosts."""

    #: Groups that change the mode, options, anything else. The largest group first.
    groups: list[Group] = field(default_factory=list)
    #: Error message by host.
    failed: dict[str, str] = field(default_factory=dict)
    #: Why a module had nothing to compare, by host.
    not_compared: dict[str, list[str]] = field(default_factory=dict)
    #: Hosts by warning.
    warnings: dict[str, list[str]] = field(default_factory=dict)
    #: The result of ``same_machine_warnings``.
    same_machines: dict[str, list[str]] = field(default_factory=dict)
    #: The hosts that get nothing, because they are no Nodes of the cluster.
    hosts_without_node: list[str] = field(default_factory=list)
    #: The ``plan_sha256`` of each module, by host.
    hashes: dict[str, dict[str, str]] = field(default_factory=dict)
    #: What the summary shows of the losses of each host.
    losses: dict[str, list[str]] = field(default_factory=dict)
    pins: dict[str, Pins] = field(default_factory=dict)
    verdict: Verdict = field(default_factory=Verdict)
    #: What a plan for current endpoints stores: the review of each module by host, and the changes that they refer to.
    reviews: dict[str, dict[str, Any]] = field(default_factory=dict)
    reviewed_changes: dict[str, list[str]] = field(default_factory=dict)
    #: In such a plan: the hosts on which a service port gets other endpoints, by service port.
    moved: dict[str, list[str]] = field(default_factory=dict)
    #: One entry for each edit across all hosts, the losses first.
    entries: list[Entry] = field(default_factory=list)
    #: The ways in that more or fewer clients reach.
    ways: list[FleetWay] = field(default_factory=list)
    #: The programs that run on a host and manage its rules, if none of these would change.
    equal_rules: dict[str, str] = field(default_factory=dict)
    #: The hosts on which kube-proxy runs without a follower, although the collection is to manage its rules.
    beside_proxy: list[str] = field(default_factory=list)
    #: The hosts that get no rules of Services from their input, because kube-proxy runs.
    kept_by_proxy: list[str] = field(default_factory=list)
    #: The hosts by warning, for those of ``warnings`` that matter only if rules are written.
    idle_warnings: dict[str, list[str]] = field(default_factory=dict)
    #: The hosts on which a write would fail, because another program manages the rules.
    unwritable: list[str] = field(default_factory=list)
    #: The failed hosts that have shown their cluster file to be partial or old. No host may be written then.
    wrong_cluster: list[str] = field(default_factory=list)
    #: The number of hosts that ``--limit`` has left out.
    beyond_limit: int = 0
    expectations: list[CheckedExpectation] = field(default_factory=list)
    containers: ContainerReview | None = field(default_factory=container_review)

    @property
    def shown_warnings(self) -> dict[str, list[str]]:
        """The warnings for people."""
        return join_own_values(join_modules({
            text: shown for text, hosts in self.warnings.items()
            if (shown := [host for host in hosts if host not in self.idle_warnings.get(text, ())])}))

    @property
    def changed_hosts(self) -> list[str]:
        """The hosts on which anything changes."""
        return [host for group in self.groups if group.changed for host in group.hosts]

    @property
    def system_hosts(self) -> list[str]:
        """The hosts on which something besides rules and their stored configuration changes."""
        return [host for group in self.groups if group.system for host in group.hosts]


def read_fleet(results: Path, hosts: Iterable[str], errors: Mapping[str, str], remarks: Remarks | None = None,
               has_all_hosts: bool = False) -> Fleet:
    """Return :func:`judge_fleet` for the files ``<results>/<host>/<module>.json``. Raises ``ReportError``."""
    def read(host: str) -> HostChanges:
        if errors.get(host):
            return HostChanges(host, error=errors[host])
        outlook = read_result(results / host / f"{OUTLOOK}.json") or {}
        return HostChanges.of_modules(host, read_host(results / host), outlook)

    return judge_fleet(map(read, hosts), remarks, has_all_hosts)


def judge_fleet(hosts: Iterable[HostChanges], remarks: Remarks | None = None, has_all_hosts: bool = False) -> Fleet:
    """Judge and summarise the changes of all hosts.

    ``remarks``: those of a preview; None for a plan. ``has_all_hosts``: neither ``--limit`` nor batches have left out
    a host.
    """
    fleet = Fleet()
    groups: dict[str, Group] = {}
    evidence: dict[str, HostEvidence] = {}
    alone: dict[str, Group] = {}
    moving_jumps: set[str] = set()
    filters: dict[str, Mapping[str, Any]] = {}
    for record in hosts:
        host, modules = record.host, record.modules
        if record.error:
            fleet.failed[host] = record.error
            fleet.wrong_cluster += [host] * record.has_wrong_cluster
        if not record.needs_verdict:
            continue
        if (modules or record.pins) and not record.error:
            fleet.hashes[host], fleet.pins[host] = {module.name: module.plan_sha256 for module in modules}, record.pins
        evidence[host] = _in_container(record, fleet.containers)
        if keys := loss_keys(evidence[host].traffic):
            fleet.losses[host] = keys
        _add_facts(fleet, host, modules)
        _add_writers(fleet, record)
        for warning in record.warnings:
            fleet.warnings.setdefault(warning, []).append(host)
        alone[host], filters[host] = _of_one_host(record), record.sent.get(INGRESS_MODULE, {})
        if record.joint.moves_jump:
            moving_jumps.add(host)
        _add_to_group(fleet, groups, record)
    if fleet.wrong_cluster:
        fleet.hashes = {}
    fleet.groups = sort_groups(groups.values())
    has_all_hosts = _has_read_all(fleet, has_all_hosts)
    _add_verdict(fleet, evidence, remarks, has_all_hosts)
    _add_summary(fleet, alone, evidence, remarks, moving_jumps)
    fleet.ways = fleet_ways(evidence, filters)
    modules_by_host = {host: group.modules for host, group in alone.items()}
    fleet.entries += [*pod_service_entries(modules_by_host),
                      *missing_effect_entries(fleet.verdict, fleet.entries, has_all_hosts),
                      *missing_pod_entries({} if fleet.failed else modules_by_host, has_all_hosts),
                      *redundant_pool_notes(evidence)]
    _add_choice(fleet)
    _add_expectations(fleet, has_all_hosts)
    fleet.entries[:0] = writer_entries(modules_by_host, bool(fleet.containers))
    return fleet


def _in_container(record: HostChanges, containers: ContainerReview | None) -> HostEvidence:
    """Return the evidence of a host with the harms that a Molecule scenario knows, and the names that it accepts."""
    evidence = record.evidence()
    if not containers:
        return evidence
    lost = {change.service_name for change in evidence.traffic.known_changes if change.is_loss}
    accepted = [*evidence.gate.accepted, *lost.intersection(containers.left_by_pods.get(record.host, ()))]
    harms = containers.harms_on(record.host) if "floating_ip" in record.by_module else []
    return evidence._replace(gate=evidence.gate._replace(accepted=accepted), harms=[*evidence.harms, *harms])


def _add_writers(fleet: Fleet, record: HostChanges) -> None:
    """Record the other programs that write rules on a host."""
    if any(map(_is_beside_proxy, record.modules)):
        fleet.beside_proxy.append(record.host)
    if record.has_kept_proxy:
        fleet.kept_by_proxy.append(record.host)
    if any(module.has_obstacle for module in record.modules):
        fleet.unwritable.append(record.host)


def _is_beside_proxy(module: ModuleResult) -> bool:
    return module.name == SERVICE_MODULE and not (module.is_followed or module.removes_all) and any(
        "kube-proxy" in names for names in module.running_programs.values())


def _add_choice(fleet: Fleet) -> None:
    """Say how to keep or replace kube-proxy. Where the rules differ, the warning of the module says it."""
    if fleet.kept_by_proxy:
        fleet.entries.append(Entry(EntryKind.NOTE, "kube-proxy keeps the Services. To replace it, hand over to the "
                                   "role follow: see docs/follow.md", fleet.kept_by_proxy))
    if fleet.beside_proxy and not fleet.unwritable:
        fleet.entries.append(Entry(EntryKind.NOTE, f"kube-proxy writes the rules of Services. {PROXY_CHOICE}",
                                   fleet.beside_proxy, shows_hosts=False))


def _has_read_all(fleet: Fleet, has_all_hosts: bool) -> bool:
    return has_all_hosts and not fleet.failed and (not fleet.containers or fleet.containers.has_all_hosts)


def _add_expectations(fleet: Fleet, has_all_hosts: bool) -> None:
    fleet.expectations = checked_expectations(fleet.verdict, has_all_hosts)
    of_expectations = [entry for expectation in fleet.expectations for entry in expectation.entries]
    fleet.entries = sorted([*of_expectations, *fleet.entries], key=lambda entry: (not entry.is_loss, not entry.is_red))


def _add_verdict(fleet: Fleet, evidence: Mapping[str, HostEvidence], remarks: Remarks | None,
                 has_all_hosts: bool) -> None:
    # The containers of a scenario have only some pods.
    verdict = fleet.verdict = judge(evidence, list(fleet.failed), remarks,
                                    fleet.containers.moved_away if fleet.containers else (), witnesses=noted_witnesses,
                                    has_all_pods=has_all_hosts and not fleet.containers)
    fleet.losses = {host: keys for host in fleet.losses
                    if (keys := loss_keys(evidence[host].traffic, verdict.taken_over))}
    for host, keys in fleet.losses.items():
        keys += map(deletion_key, sorted(verdict.deleted[host]))


def _of_one_host(record: HostChanges) -> Group:
    """Return what the summary needs of a host. Hosts with the same changes can differ in addresses and causes."""
    # The summary needs to know only that there is a diff.
    shown = [replace(module, diff=[entry._replace(sections=[]) for entry in module.diff[:1]])
             for module in map(_under_review, record.modules)]
    return Group([record.host], shown, _joint_traffic(record.joint.traffic, record.modules), system=record.system)


def _add_to_group(fleet: Fleet, groups: dict[str, Group], record: HostChanges) -> None:
    host, modules, joint = record.host, record.modules, record.joint
    if joint.error:
        fleet.warnings.setdefault("the effects are those of each module alone, and floating IPs and pools are not "
                                  f"checked: {joint.error}", []).append(host)
    traffic = _joint_traffic(joint.traffic, modules)
    key = (f"{group_key(modules, _reviewed_changes)} {traffic_key(traffic)} {fleet.losses.get(host)} "
           f"{joint.outlook is None} {record.system}")
    group = groups[key] = groups.get(key) or Group([], list(map(_under_review, modules)), traffic, system=record.system)
    group.hosts.append(host)
    if modules and all(module.review for module in modules):
        fleet.reviews[host] = {module.name: stored_review(module.review, fleet.reviewed_changes) for module in modules}
        group.modules = [_add_review(fleet, host, *pair) for pair in zip(group.modules, modules)]


def _add_summary(fleet: Fleet, alone: Mapping[str, Group], evidence: Mapping[str, HostEvidence],
                 remarks: Remarks | None, moving_jumps: Container[str]) -> None:
    verdict = fleet.verdict
    for group in (*fleet.groups, *alone.values()):
        group.taken_over = verdict.taken_over
    for harm in verdict.harms:
        if harm.subject and not harm.connections:
            for host in harm.hosts:
                fleet.losses.setdefault(host, []).append(harm.key)
    fleet.warnings.update(unused_warnings(verdict))
    outlooks = {host: known.outlook for host, known in evidence.items() if known.outlook}
    edits = {host: HostEdits(host, group.modules, group.traffic(PLAN), outlooks.get(host), remarks is not None,
                             evidence[host].effects.entries, host in moving_jumps)
             for host, group in alone.items()}
    # The rules of a preview stand for those of any node.
    nodes = FleetNodes.of({host: group.modules for host, group in alone.items() if remarks is None})
    fleet.entries = summarize(edits, outlooks, verdict, remarks or {}, nodes, fleet.equal_rules,
                              system_entries({host: group.system for host, group in alone.items()}, evidence))


def _add_facts(fleet: Fleet, host: str, modules: Sequence[ModuleResult]) -> None:
    """Record the warnings of a host, and the programs that have the same rules."""
    for module in modules:
        reasons = [f"not compared: {finding.evidence}" for finding in module.findings if finding.severity == UNKNOWN]
        for reason in reasons:
            fleet.not_compared.setdefault(host, []).append(f"{module.name}: {reason}")
        for warning in (*reasons, *module.warnings):
            fleet.warnings.setdefault(f"{module.name}: {warning}", []).append(host)
        for warning in module.running_programs if module.has_equal_rules else ():
            fleet.idle_warnings.setdefault(f"{module.name}: {warning}", []).append(host)
    programs = [name for module in modules for names in module.running_programs.values() for name in names]
    if programs and all(module.has_equal_rules for module in modules):
        fleet.equal_rules[host] = " and ".join(dict.fromkeys(programs))


def _joint_traffic(traffic: Mapping[str, Any] | None, modules: Sequence[ModuleResult]) -> Mapping[str, Any] | None:
    """Return the effects of all modules together, without moving endpoints if the plan separates them."""
    for module in modules:
        if traffic and "changes" in module.review:
            traffic = without_moved(traffic, list(map(Change._make, module.review["changes"])), module.review["moved"])
    return traffic


def _reviewed_changes(module: ModuleResult) -> list[Any]:
    return change_keys(module.review["changes"]) if "changes" in module.review else exact_changes(module)


def _under_review(module: ModuleResult) -> ModuleResult:
    """Return a result without the movement of endpoints, if the module has separated it."""
    if "changes" not in module.review:
        return module
    changes = list(map(Change._make, module.review["changes"]))
    return replace(module, counts=review_counts(changes), diff=review_diff(changes, module.review["diff_limit"]),
                   traffic=review_traffic(module.traffic, changes, module.review["moved"]))


def _add_review(fleet: Fleet, host: str, shown: ModuleResult, module: ModuleResult) -> ModuleResult:
    """Return the result that a group shows, with the changes of one more host. Record what else that host has."""
    if "changes" not in module.review:
        return shown
    for name in module.review["moved"]:
        fleet.moved.setdefault(name, []).append(host)
    if module.traffic and (unfinished := unfinished_of(module.traffic)):
        # A group shows the effects on its first host, and none if only endpoints move.
        fleet.warnings.setdefault(f"with the current endpoints, {unfinished}", []).append(host)
    known = set(map(tuple, shown.review["changes"]))
    more = [one for one in module.review["changes"] if tuple(one) not in known]
    if not more:
        return shown
    return _under_review(replace(shown, review={**shown.review, "changes": [*shown.review["changes"], *more]}))
