# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The result of a run as a typed value, and its conversion to what a module returns."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from copy import copy
from typing import TYPE_CHECKING, Any, NamedTuple

from ..finding import Finding, Message, text_of
from ..netfilter.diff_entry import DIFF_INDEX, DiffEntry
from ..netfilter.ipvs import join_port
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..trace.compare.traffic import TrafficEffects, row_key
from .dataplane import DataplanePlan, PlanSummary
from .differences import Differences
from .outlook_fields import FoundCauses, PatchCause

if TYPE_CHECKING:
    from ..netfilter.kernel.conntrack import FlowSelector

#: The key of a node's summary in the result of a module. Only reports read it.
SUMMARY = "summary"
#: The same for the table of its ways in.
EXPOSURE = "nodenet_exposure"
#: Two more such keys: ``RunResult.has_same_objects``, and the result of ``review/causes.py``.
SAME_OBJECTS, CAUSES = "nodenet_same_objects", "nodenet_causes"
#: And two more: ``RunResult.left_nodes``, and each warning about running programs with their names.
LEFT_NODES, RUNNING_PROGRAMS = "nodenet_left_nodes", "nodenet_running_programs"
#: And ``RunResult.removes_all``, and the result of ``dropped_entries``.
REMOVES_ALL, DROPPED = "nodenet_removes_all", "nodenet_dropped"
#: And ``RunResult.obstacle``.
OBSTACLE = "nodenet_obstacle"
#: In the steps of the roles and of apply: the floating IPs of a node before and after the run.
HELD_ADDRESSES = "nodenet_held_addresses"
#: And in check mode, the result of ``PlanSummary.own_sha256``.
OWN_SHA256 = "nodenet_own_sha256"
#: And ``RunResult.desired_sha256``.
DESIRED_SHA256 = "nodenet_desired_sha256"
#: ``RunResult.named_pods`` and ``RunResult.sha256_beside_pods``.
NAMED_PODS, SHA256_BESIDE_PODS = "nodenet_named_pods", "nodenet_sha256_beside_pods"
STARTS_POD_SERVICE = "nodenet_starts_pod_service"
#: Of ``ingress_filter``: its ``EntryEdit`` as dictionaries, and the addresses of the nodes that begin to get in.
INGRESS_EDITS, JOINING_NODES = "ingress_edits", "nodenet_joining_nodes"
#: The ways in that more or fewer clients reach; see ``harms/ways.py``.
EXPOSURE_CHANGES = "exposure_changes"
#: ``RunResult.older_objects``, and ``RunResult.last_stamp``, from which the controller computes them.
OLDER_OBJECTS, LAST_STAMP = "nodenet_older_objects", "nodenet_last_stamp"
#: The result of :func:`edits_in`.
ModuleEdits = Mapping[str, Mapping[str, Any]]
#: Marks the warning that another program manages the rules. An audit expects that program, so it is no public code.
#: Its subjects are the programs that certainly run.
OTHER_PROGRAM = "other-program"
#: The field of a result that has ``RunContext.offer``.
OFFER = "offer"
#: The errors about the egress entries that a run leaves out. Only with this fact does it write the others. It is also
#: the key of these texts in the result of a step.
LEFT_OUT = "nodenet_left_out"
#: The key under which ``steps`` tells a removal what earlier runs have left on the node.
STORED_PARTS = "nodenet_stored_parts"


class RunResult(NamedTuple):
    """What a run or an audit of one module has found and done. None stands for a part that it does not have."""

    summary: PlanSummary | None = None
    diff: Sequence[DiffEntry] = ()
    #: Which flows are stale, and how many such flows the node had.
    stale_flows: Sequence[FlowSelector] = ()
    flow_count: int = 0
    #: Seconds by phase. The run's timer keeps adding to them.
    timings: Mapping[str, float] | None = None
    differences: Differences | None = None
    traffic: TrafficEffects | None = None
    rendered: Mapping[str, Any] | None = None
    gathered: Mapping[str, Any] | None = None
    #: Value and source of each detected option.
    detected: Mapping[str, Mapping[str, Any]] | None = None
    option_changes: Sequence[Mapping[str, Any]] | None = None
    review: Mapping[str, Any] | None = None
    #: Whether the last-applied configuration changes.
    remembered: bool | None = None
    #: Why there was nothing to compare.
    not_compared: Message = ""
    warnings: Sequence[Message] = ()
    #: The plan, and that for the other dataplane if the run has looked at it. Empty if nothing was planned.
    plans: Sequence[DataplanePlan] = ()
    #: Only in audits: why the comparison failed.
    error: str = ""
    #: Only in audits: the names whose differences changes of the cluster could explain.
    not_judged: Sequence[str] | None = None
    #: Only in audits: when ``collect`` read the node, in seconds since 1970.
    collected: float | None = None
    #: False if the cluster has Nodes, and none of them is this host.
    is_node: bool = True
    #: See ``Detection.origins``.
    origins: Mapping[str, Any] | None = None
    #: In check mode: whether rules change, although the last run had the same objects.
    has_same_objects: bool = False
    #: Whether the run had the objects of the follower instead of those of its task.
    is_followed: bool = False
    #: In check mode: the Nodes that only the last run had, each with whether it is this host.
    left_nodes: Mapping[str, bool] = {}
    #: In check mode: whether the module is to have no rules at all.
    removes_all: bool = False
    #: In check mode: the error with which a real run would fail, because another program manages the rules.
    obstacle: str = ""
    #: See ``HELD_ADDRESSES``.
    held_addresses: Sequence[Sequence[str]] = ()
    #: The result of that function in ``cluster/versions.py``.
    older_objects: Mapping[str, str] = {}
    #: The module and the stamp of its last run, if only the controller has the versions of this run.
    last_stamp: tuple[str, str] | None = None
    #: The running program to which a removal has left the rules.
    left_to: str = ""
    #: Whether the run had ``ModuleOptions.beside_felix``. The node agent can be the first to find Felix.
    is_beside_felix: bool = False
    #: In a look: the result of that function in ``agent/unread_objects.py``.
    desired_sha256: str = ""
    #: By selector: None if the node has such a pod. Otherwise the name of a similar one, which can be empty. A node
    #: without names of pods has only the first kind.
    named_pods: Mapping[str, str | None] = {}
    #: In a look at entries that name pods: identifies the changes, wherever these pods are.
    sha256_beside_pods: str = ""
    #: In such a look: whether the write would start the service that follows these pods.
    starts_pod_service: bool = False

    @property
    def changed(self) -> bool:
        """Whether rules, sets, flows or the last-applied configuration change."""
        return bool((self.summary and self.summary.changed) or self.flow_count or self.remembered)

    @property
    def counts(self) -> dict[str, dict[str, int]]:
        """The number of added, changed and removed chains, rules, members of sets and flows."""
        return {**(self.summary or PlanSummary()).counts,
                "flows": {"added": 0, "changed": 0, "removed": self.flow_count}}

    def markers(self) -> dict[str, Any]:
        """Return the markers of the desired state, as JSON. See ``agent/healing/markers.py``.

        ``rules`` is a list of markers: family, backend, table, chain, kind, and a rule or ``""``. ``sets`` tells for
        the name of each set whether it must have members. ``nftables`` has family, table and name of chains that have
        rules. ``nftables_sets`` has family, table and name of sets, and whether each must have elements.
        ``announced`` has the addresses for which the node must answer. For ``contents``, see ``iptables/markers.py``.
        """
        markers = {"rules": [], "sets": {}, **(self.plans[0].markers() if self.plans else {})}
        # A further plan either removes rules, or is that for the collection's own table.
        for plan in self.plans[1:]:
            if getattr(plan, "table_name", "") == OWN_TABLE:
                markers.update({kind: [*markers.get(kind, ()), *own] for kind, own in plan.markers().items() if own})
        return markers

    def _for_summary(self) -> dict[str, Any]:
        running = [[text_of(warning), list(warning.subject)] for warning in self.warnings
                   if isinstance(warning, Finding) and warning.code == OTHER_PROGRAM and warning.subject]
        fields = {SAME_OBJECTS: self.has_same_objects, LEFT_NODES: self.left_nodes, RUNNING_PROGRAMS: running,
                  REMOVES_ALL: self.removes_all, HELD_ADDRESSES: self.held_addresses,
                  OLDER_OBJECTS: self.older_objects, LAST_STAMP: self.last_stamp, OBSTACLE: self.obstacle,
                  DESIRED_SHA256: self.desired_sha256, NAMED_PODS: self.named_pods,
                  SHA256_BESIDE_PODS: self.sha256_beside_pods, STARTS_POD_SERVICE: self.starts_pod_service}
        return {key: value for key, value in fields.items() if value}

    def to_json(self, findings: Iterable[Finding] | None = None) -> dict[str, Any]:
        """Return the result as the modules document it, without the warnings, and with the index of the diff."""
        fields: dict[str, Any] = {
            "changed": self.changed, "timings": self.timings, "rendered": self.rendered, "gathered": self.gathered,
            "differences": self.differences and self.differences.to_json(), "traffic": self.traffic,
            "detected": self.detected, "option_changes": self.option_changes, "review": self.review,
            "remembered": self.remembered, "not_compared": text_of(self.not_compared) or None,
            "not_judged": self.not_judged, "collected": self.collected, "left_to": self.left_to or None,
            **self._for_summary()}
        if self.summary:
            fields.update(diff=[entry.to_json() for entry in self.diff], notes=list(self.summary.notes),
                          plan=self.counts, plan_sha256=self.summary.sha256,
                          stale_flows=describe_flows(self.stale_flows))
        if self.diff:
            fields[DIFF_INDEX] = [entry.index_json() for entry in self.diff]
        if self.is_followed:
            fields["followed"] = True
        if not self.is_node:
            fields["is_node"] = False
        if self.error:
            fields.update(failed=True, msg=self.error)
        if findings is not None:
            fields["findings"] = [finding.to_json() for finding in findings]
        return {key: value for key, value in fields.items() if value is not None}


def may_need_use(traffic: Mapping[str, Any]) -> bool:
    """Return whether a field ``traffic`` has losses, or connections that get another source."""
    return bool(traffic.get("losses") or {"masqueraded", "unmasqueraded"} & traffic.get("effects", {}).keys())


def edits_in(results: Mapping[str, Mapping[str, Any]]) -> ModuleEdits:
    """Return what the search for causes needs of the results of those modules that change rules, by module."""
    return {name: {"options": result.get("option_changes") or [], "is_followed": bool(result.get("followed")),
                   "needs_use": may_need_use(result.get("traffic") or {})}
            for name, result in results.items() if result.get("plan_sha256")}


def traffic_of_module(outlook: Mapping[str, Any], module: str) -> TrafficEffects:
    """Return the joint effect of all modules without the changes that are known to come only from other ones."""
    traffic: TrafficEffects = copy(outlook["traffic"])
    causes: FoundCauses = outlook[CAUSES]
    effects, owners = Counter(traffic["effects"]), causes.get("rows", {})
    for changes_key in ("changes", "unlisted"):
        own = []
        for change in outlook["traffic"].get(changes_key, ()):
            modules = {PatchCause(*cause).module for part in owners.get(row_key(change), ())
                       for cause in part["causes"]}
            if "first_services" in causes and change["service"] and not change["loss"]:
                modules = {"kube_nat_chains"}
            if module in modules or not modules:
                own.append(change)
            else:
                effects -= Counter(change["effects"])
                traffic["count"] -= 1
                traffic["losses"] -= change["loss"]
        if changes_key in traffic:
            traffic[changes_key] = own
    traffic["effects"] = dict(effects)
    return traffic


def describe_flows(selectors: Iterable[FlowSelector]) -> list[dict[str, Any]]:
    """Return the field ``stale_flows``."""
    return [{"family": selector.family, "protocol": selector.protocol_name, "destinations": sorted(selector.addresses),
             "port": selector.port, "service": selector.service, "reason": selector.reason,
             "kept_endpoints": sorted(join_port(ip, port) if port else ip for ip, port in selector.keep)}
            for selector in selectors]
