# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds the traces of ``node_expect`` to the audit of a node. The review's ``NodeCheck`` makes them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import chain
from typing import Any, NamedTuple

from ...cluster.input import cluster_objects, with_inline_services
from ...cluster.own_node import own_node_name
from ...diagnosis.cause import NOT_DIAGNOSED
from ...diagnosis.check import failure_of
from ...diagnosis.summary import NODE, Fact
from ...expectations.expectation import as_address
from ...expectations.layout import ClusterLayout, RunObjects
from ...expectations.node_check import NodeCheck
from ...expectations.results import ExpectationRequest, NodePaths, as_json, from_json
from ...felix.names import TABLE as CALICO_TABLE
from ...finding import Finding
from ...kube_proxy.module import KUBE_NAT_CHAINS
from ...kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ...netfilter.errors import NetfilterError
from ...node_state.local_pods import absent_pods
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...pods.local import SHOWS_NAMES
from ...reconcile.dataplane import DataplanePlan
from ...reconcile.owner import processes_of
from ...reconcile.run import is_in_own_table
from ...reconcile.whole_run import JointChange
from ...trace.compare.frontends import has_proxy_rules
from ..audit import ModuleAudit, Read
from ..changes import Changes, services_in
from ..comparison import Comparison
from ..moved_pods import POD_MOVED
from ..old_export import EXPORT_MAY_BE_OLD, EXPORT_OLD
from ..window import Window
from .clients import lasting_pods, typical_pods
from .doubts import AuditedInput, EntryDoubts
from .records import TRACED, ExpectationOrder, TracedEntries


class NodeObjects(NamedTuple):
    """The objects in which a node looks up the names of entries."""

    items: Sequence[Any]
    layout: ClusterLayout
    #: It has the name of the Node that the comparison has used.
    request: ExpectationRequest
    #: The Services that have changed during the read. ``items`` has only their lasting endpoints.
    changing: Sequence[str]

    @classmethod
    def of(cls, order: ExpectationOrder, comparisons: Sequence[Comparison], read: Read,
           changes: Changes) -> NodeObjects:
        """Raises ``NetfilterError`` and ``ValueError``."""
        source = max(comparisons, key=lambda comparison: (bool(comparison.objects), comparison.module.has_services))
        params, changing = source.params, []
        items = cluster_objects(params, source.objects, []) or ()
        if source.objects is None:
            items = with_inline_services(items, getattr(params, "services", None),
                                         getattr(params, "endpoint_slices", None))
        elif changes.entries and params.cluster_sha256 == changes.sha256 and not params.has_inline_data:
            window = Window(items, changes.entries, read.start)
            items, changing = window.with_lasting_endpoints(), list(window.changing)
        request: ExpectationRequest = from_json(order.request)
        layout = ClusterLayout(items, request.pods)
        name = request.node_among(layout.nodes, own_node_name(read.node, params, items))
        return cls(items, layout, request._replace(node_names=[name]), changing)

    @property
    def node_name(self) -> str:
        """What the cluster calls this host."""
        return self.request.node_names[0]

    def with_pods(self, node: NodeState) -> ExpectationRequest:
        """Return the request with the pods that stand for all, and with those that are gone."""
        pods = lasting_pods(node, self.layout, self.node_name, self.request)
        known = list(filter(as_address, self.layout.pods_on(self.node_name)))
        return self.request._replace(clients=typical_pods(pods, node, self.layout),
                                     ended_pods=absent_pods(node, known, needs_all=True))


def with_expectations(audits: Sequence[ModuleAudit], order: ExpectationOrder, comparisons: Sequence[Comparison],
                      read: Read, changes: Changes) -> list[ModuleAudit]:
    """Return the audits of a node. The one that has its summary gets the traces, or why there are none."""
    main = max(audits, key=lambda audited: bool(audited.summary))
    try:
        objects = NodeObjects.of(order, comparisons, read, changes)
        traced, suspects = _trace(audits, order, objects, read.node, bool(changes.problem))
        summary = {NODE: objects.node_name, **(main.summary or {})}
        Fact(TRACED, traced).add_to(summary)
        completed = main._replace(summary=summary, suspects=suspects)
    except Exception as error:
        # A defect here must not hide the outage that another check finds.
        failure = failure_of("node_expect could not be checked", error).finding()
        completed = main._replace(of_entries=[*main.of_entries, failure])
    return [completed if audited is main else audited for audited in audits]


def _writable_plans(audited: ModuleAudit, node: NodeState) -> Sequence[DataplanePlan]:
    """Return the plans that a run would write. No review writes the rules that kube-proxy or Felix manages."""
    if audited.result.plans and processes_of(audited.module, node)():
        return [plan for plan in audited.result.plans if plan and is_in_own_table(plan)]
    return audited.result.plans


def _trace(audits: Sequence[ModuleAudit], order: ExpectationOrder, objects: NodeObjects, node: NodeState,
           lacks_changes: bool) -> tuple[TracedEntries, set[str]]:
    """Return the fact, and ``ModuleAudit.suspects``."""
    if not node.has(NETWORK):
        raise NetfilterError("the saved files lack the routes of this node. metal.nodenet.collect saves them")
    whole = JointChange(node, (PROXY_TABLE, CALICO_TABLE))
    plans = {audited.module: writable for audited in audits if (writable := _writable_plans(audited, node))}
    for plan in chain.from_iterable(plans.values()):
        whole.follow(plan)
    request, layout = objects.with_pods(node), objects.layout
    paths = NodeCheck(whole, request, RunObjects(objects.items)).paths()
    if node.read(SHOWS_NAMES):
        # The trace has had the present pods of this node. Those of others can still be old.
        own = {name for name, _address in paths.own_pods}
        request = request._replace(has_all_pods=False, named_pods={
            name: addresses for name, addresses in request.named_pods.items()
            if name not in own and objects.node_name not in map(layout.node_of, addresses)})
    doubts = EntryDoubts(node, layout, request, _audited_input(audits, order, objects, whole, lacks_changes))
    of_entries = [doubt for entry in request.all_entries for doubt in doubts.of(entry.expectation)]
    return TracedEntries(as_json(paths), of_entries, list(plans)), _suspects(audits, paths, doubts)


def _audited_input(audits: Sequence[ModuleAudit], order: ExpectationOrder, objects: NodeObjects, whole: JointChange,
                   lacks_changes: bool) -> AuditedInput:
    findings = [finding for audited in audits for finding in audited.findings]
    is_compared = any(audited.module == KUBE_NAT_CHAINS.name and audited.result.summary for audited in audits)
    has_rules = is_compared or any(has_proxy_rules(change.before) for change in whole.changes)
    moving = {name for finding in findings if finding.code in (POD_MOVED.name, NOT_DIAGNOSED.name)
              for name in finding.subject}
    return AuditedInput(_changing(objects, findings, lacks_changes), moving,
                        has_rules and not whole.node.virtual_servers(), order.has_all_services)


def _changing(objects: NodeObjects, findings: Sequence[Finding], lacks_changes: bool) -> Callable[[str], bool]:
    outdated = [finding for finding in findings if finding.code in (EXPORT_OLD.name, EXPORT_MAY_BE_OLD.name)]
    if lacks_changes or any(finding.total > len(finding.subject) for finding in outdated):
        return bool
    return {*objects.changing, *services_in(name for finding in outdated for name in finding.subject)}.__contains__


def _suspects(audits: Sequence[ModuleAudit], paths: NodePaths, doubts: EntryDoubts) -> set[str]:
    """Return the Services of entries that the node has in another state than the objects."""
    services = {service for entry in paths.entries for service in doubts.services_of(entry.expectation)}
    sides = [*(start.sides for entry in paths.entries for start in entry.starts),
             *(arrival.sides for arrival in paths.arrivals)]
    if any(way.lacks_pod for both in sides for way in both.ways(is_after=False)):
        return services
    return services & services_in(name for audited in audits if audited.result.differences
                                  for name in audited.result.differences.names)
