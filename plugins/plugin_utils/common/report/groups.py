# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the recorded module results of many hosts, and groups hosts with the same changes."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.finding import Finding
from ....module_utils.harms.connections import Traffic, read_traffic
from ....module_utils.harms.harm import Harm, harms_in
from ....module_utils.harms.ways import WayRow
from ....module_utils.netfilter.diff_entry import DIFF_INDEX, DiffEntry
from ....module_utils.reconcile.dataplane import PlanSummary
from ....module_utils.reconcile.differences import Differences, Names
from ....module_utils.reconcile.drift import findings_of
from ....module_utils.reconcile.owner import SERVICE_MODULE
from ....module_utils.reconcile.result import (
    CAUSES,
    EXPOSURE,
    EXPOSURE_CHANGES,
    INGRESS_EDITS,
    JOINING_NODES,
    LEFT_NODES,
    NAMED_PODS,
    OBSTACLE,
    REMOVES_ALL,
    RUNNING_PROGRAMS,
    SAME_OBJECTS,
    STARTS_POD_SERVICE,
    SUMMARY,
    RunResult,
)
from ....module_utils.reconcile.writer_change import WRITER_CHANGE
from ....module_utils.system.system_change import SystemChange
from .results import ACCEPTED, NODE_UNREACHABLE, REFUSED_EFFECTS, error_of
from .system_lines import system_lines
from .traffic import View, add_traffic


class ReportError(Exception):
    """A result cannot be read."""


@dataclass(frozen=True)
class ModuleResult:
    """The changes of one module on one host."""

    name: str
    changed: bool
    #: ``plan_sha256`` of the module, empty if nothing changes.
    plan_sha256: str
    #: Number of objects by type (``chains``, ``rules``, …) and change (``added``, ``changed``, ``removed``).
    counts: Mapping[str, Mapping[str, int]]
    diff: Sequence[DiffEntry]
    warnings: Sequence[str]
    #: Whether the last-applied configuration on the node changes.
    configuration_changed: bool
    #: Error message of the module, empty if it succeeded.
    error: str
    findings: Sequence[Finding]
    is_unreachable: bool
    #: The version of kube-proxy that was detected; empty if a source is missing.
    version: str
    #: The field ``traffic`` of the result, or None if the module did not compute it.
    traffic: Mapping[str, Any] | None
    #: The field ``review`` of the result. Only a plan for current endpoints has it.
    review: Mapping[str, Any] = field(default_factory=dict)
    #: The field ``option_changes`` of the result.
    option_changes: Sequence[Mapping[str, Any]] = ()
    #: The field ``detected`` of the result.
    detected: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    #: What an audit returns for the checks across nodes.
    summary: dict[str, Any] = field(default_factory=dict)
    #: The ways into the node, if this module of an audit has them.
    exposure: Sequence[Sequence[Any]] | None = None
    #: False if the result has the field ``not_compared``.
    is_compared: bool = True
    #: The effects that the report refuses on this host.
    refused_effects: Sequence[str] = ()
    #: The subjects and patterns that it accepts.
    accepted: Sequence[str] = ()
    #: Whether rules change, although the last run had the same objects.
    has_same_objects: bool = False
    #: Whether the module is to have no rules at all.
    removes_all: bool = False
    #: Whether it has used the objects of the follower.
    is_followed: bool = False
    #: Whether a real run would fail, because another program manages the rules.
    has_obstacle: bool = False
    harms: Sequence[Harm] = ()
    #: The result of ``review/causes.py`` for the whole host. Only one of its modules has it.
    causes: Mapping[str, Any] = field(default_factory=dict)
    #: The Nodes that only the last run had, each with whether it is this host.
    left_nodes: Mapping[str, bool] = field(default_factory=dict)
    #: The running programs that manage the same rules, by the warning about them.
    running_programs: Mapping[str, Sequence[str]] = field(default_factory=dict)
    #: The value of a ``WriterChange``, for the whole host. Only the first module of a role has it.
    writer_change: str = ""
    #: See ``RunResult``.
    named_pods: Mapping[str, str | None] = field(default_factory=dict)
    starts_pod_service: bool = False
    #: See ``INGRESS_EDITS``.
    ingress_edits: Sequence[Mapping[str, Any]] = ()
    joining_nodes: Sequence[str] = ()
    #: For the whole host. Only one of its modules has them.
    way_rows: Sequence[WayRow] = ()

    @property
    def has_equal_rules(self) -> bool:
        """Whether rules, sets and flows were compared, and stay as they are."""
        return self.is_compared and not self.plan_sha256 and not any(self.counts.get("flows", {}).values())

    @property
    def is_edited(self) -> bool:
        """Whether a report names it as changed. Newer objects or a newer format alone do not count."""
        return self.changed and bool(not self.has_equal_rules or self.option_changes or self.diff
                                     or not self.configuration_changed)

    def changed_names(self) -> dict[str, list[str]]:
        """Return the changed chains and sets by diff header, such as ``ipv4 nat``, or why they are left out."""
        return {entry.header: list(entry.names or filter(None, [entry.note])) for entry in self.diff}


@dataclass
class Group:
    """Hosts with the same changes."""

    hosts: list[str]
    modules: Sequence[ModuleResult]
    #: The field ``traffic`` for all modules together, if several change rules.
    joint_traffic: Mapping[str, Any] | None = None
    #: The floating IPs that leave these hosts, but that other hosts take over.
    taken_over: frozenset[str] = frozenset()
    system: Sequence[SystemChange] = ()

    @property
    def changed(self) -> bool:
        """Whether anything changes on these hosts."""
        return bool(self.system) or any(module.changed for module in self.modules)

    def other_changes(self) -> list[tuple[str, str]]:
        """Return what a report lists besides the edited modules, each with a heading."""
        rows = [("host", f"{title}: {detail}") for title, detail in system_lines(self.system)]
        is_edited = any(module.is_edited for module in self.modules)
        return rows if is_edited or not any(module.changed for module in self.modules) else [
            *rows, ("stored", "configuration")]

    def traffic(self, view: View) -> Traffic | None:
        """Return what changes for connections, or None if a module that changes rules did not compute it."""
        changed = [module for module in self.modules if module.changed and (module.diff or module.traffic)]
        fields = [self.joint_traffic] if self.joint_traffic else [module.traffic for module in changed]
        total = add_traffic([self._read(traffic) for traffic in fields if traffic], view)
        return total if all(fields) or total.count or total.unfinished else None

    def _read(self, field_of_result: Mapping[str, Any]) -> Traffic:
        traffic = read_traffic(field_of_result)
        return replace(traffic, changes=[change.after_move_of(self.taken_over) for change in traffic.changes],
                       unlisted=[change.after_move_of(self.taken_over) for change in traffic.unlisted])


def only_stores(result: Mapping[str, Any]) -> bool:
    """Return whether a module's result has no change but that of its last-applied configuration."""
    flows = (result.get("plan") or {}).get("flows") or {}
    return bool(result.get("remembered")) and not (result.get("plan_sha256") or any(flows.values()))


def read_groups(results: Path, hosts: Iterable[str]) -> list[Group]:
    """Read the results of the modules that succeeded, and group the hosts. Raises ``ReportError``."""
    groups: dict[str, Group] = {}
    for host in hosts:
        modules = [module for module in read_host(results / host) if not module.error]
        groups.setdefault(group_key(modules), Group([], modules)).hosts.append(host)
    return sort_groups(groups.values())


def error_lines(modules: Sequence[ModuleResult]) -> list[str]:
    """Return the errors of the modules on a host. An error that all modules have, such as a lost connection, is one."""
    errors = {module.name: module.error for module in modules if module.error}
    texts = set(errors.values())
    if len(texts) == 1 and (len(errors) == len(modules) > 1 or any(one.is_unreachable for one in modules)):
        return list(texts)
    return [f"{name}: {text}" for name, text in errors.items()]


def read_host(folder: Path, now: datetime | None = None) -> list[ModuleResult]:
    """Read the results of the modules on one host. Raises ``ReportError``."""
    results = read_results(folder)
    audit = read_result(folder / "node_audit.json")
    if audit is not None:
        results = audit.get("modules") or {SERVICE_MODULE: audit}
    try:
        return [module_result(name, found, now or datetime.now(timezone.utc))
                for name in MODULE_ORDER if (found := results.get(name)) is not None]
    except (KeyError, TypeError, ValueError) as error:
        raise ReportError(f"{folder}: a result is damaged: {error!r}") from error


def read_results(folder: Path) -> dict[str, dict[str, Any]]:
    """Return the results of the modules on one host as they were recorded. Raises ``ReportError``."""
    return {name: found for name in MODULE_ORDER if (found := read_result(folder / f"{name}.json")) is not None}


def read_result(path: Path) -> dict[str, Any] | None:
    """Return a recorded result; None if there is none. Raises ``ReportError``."""
    try:
        return dict(json.loads(path.read_text(encoding="utf-8")))
    except FileNotFoundError:
        return None
    except (OSError, ValueError, TypeError) as error:
        raise ReportError(f"{path}: the result of {path.stem} cannot be read: {error}") from error


def _findings(name: str, result: Mapping[str, Any], now: datetime) -> list[Finding]:
    if result.get("unreachable"):
        return [NODE_UNREACHABLE.finding(error_of(result))]
    if "findings" in result:
        return [Finding.from_json(one) for one in result["findings"]]
    return list(findings_of(name, _without_findings(result), now.timestamp()))


def _without_findings(result: Mapping[str, Any]) -> RunResult:
    """Read a result of a run that has failed or written. It has no findings."""
    fields = result.get("differences") or {}
    synced = datetime.fromisoformat(fields["last_sync"]).timestamp() if "last_sync" in fields else None
    kinds = {key: Names(kind["names"], kind["count"]) for key, kind in fields.items() if isinstance(kind, dict)}
    return RunResult(PlanSummary(bool(result.get("changed"))), traffic=result.get("traffic"), error=error_of(result),
                     differences=Differences(kinds, fields.get("cause", ""), synced, fields.get("proxy", "")),
                     not_compared=result.get("not_compared") or "", warnings=result.get("warnings") or ())


def module_result(name: str, result: Mapping[str, Any], now: datetime) -> ModuleResult:
    """Convert the result of a module."""
    detected = result.get("detected") or {}
    layout = detected.get("layout") or {}
    diff = [DiffEntry.from_json(entry, index)
            for entry, index in zip(result.get("diff") or (), result.get(DIFF_INDEX) or (), strict=True)]
    return ModuleResult(
        name=name, changed=bool(result.get("changed")), plan_sha256=str(result.get("plan_sha256") or ""),
        counts=result.get("plan") or {}, diff=diff, warnings=result.get("warnings") or [],
        configuration_changed=bool(result.get("remembered")),
        error=error_of(result), findings=_findings(name, result, now), is_unreachable=bool(result.get("unreachable")),
        version=str(layout.get("value") or "") if layout.get("source") != "default" else "",
        traffic=result.get("traffic"), review=result.get("review") or {},
        detected=detected,
        option_changes=result.get("option_changes") or (), summary=result.get(SUMMARY) or {},
        is_compared=not result.get("not_compared"), exposure=result.get(EXPOSURE),
        refused_effects=result.get(REFUSED_EFFECTS) or (), accepted=result.get(ACCEPTED, ()),
        has_same_objects=bool(result.get(SAME_OBJECTS)), causes=result.get(CAUSES, {}),
        removes_all=bool(result.get(REMOVES_ALL)),
        harms=harms_in(result), writer_change=result.get(WRITER_CHANGE, ""),
        is_followed=bool(result.get("followed")), has_obstacle=OBSTACLE in result,
        left_nodes=result.get(LEFT_NODES, {}), running_programs=dict(result.get(RUNNING_PROGRAMS, ())),
        named_pods=result.get(NAMED_PODS, {}), starts_pod_service=STARTS_POD_SERVICE in result,
        ingress_edits=result.get(INGRESS_EDITS, ()), joining_nodes=result.get(JOINING_NODES, ()),
        way_rows=list(map(WayRow.from_json, result.get(EXPOSURE_CHANGES, ()))))


def sort_groups(groups: Iterable[Group]) -> list[Group]:
    """Return the groups in the order of a report."""
    def rank(group: Group) -> tuple[object, ...]:
        options = {change["name"] for module in group.modules for change in module.option_changes}
        keeps_mode = options.isdisjoint(("mode", "dataplane"))
        return not group.changed, keeps_mode, not options, -len(group.hosts), group.hosts[0]

    return sorted(groups, key=rank)


def exact_changes(module: ModuleResult) -> list[Any]:
    """Return what must be equal for two hosts to have the same changes."""
    return [module.plan_sha256, module.configuration_changed, module.diff, *traffic_key(module.traffic)]


def traffic_key(traffic: Mapping[str, Any] | None) -> list[Any]:
    """Return what must be equal for one host's effects to stand for those of another."""
    traffic = traffic or {}
    failures = {(change["subject"], change.get("port", 0), change.get("failure", ""), bool(change.get("loss")),
                 *change.get("entries", ()), change.get("covered_hosts", ""))
                for change in traffic.get("changes") or () if change.get("loss") or change.get("entries")}
    return [sorted(traffic.get("effects") or ()), traffic.get("complete", True), sorted(failures)]


def group_key(modules: Sequence[ModuleResult], changes_of: Callable[[ModuleResult], Any] = exact_changes) -> str:
    """Return a key that is equal for hosts with the same changes. Warnings can differ."""
    parts = [[module.name, module.changed, module.option_changes, changes_of(module)]
             for module in modules]
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()
