# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the checks that tell whether services work on a node, apart from whether kube-proxy's own rules are right."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeVar

from ..finding import BROKEN, WARNING, Finding, merge_subjects
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.module import options_for
from ..kube_proxy.objects.cluster import Cluster
from ..kube_proxy.options import ProxyOptions
from ..netfilter.errors import NetfilterError
from ..netfilter.model import IPV6
from ..node_state.state import NodeState
from ..reconcile.all_rules import read_all_rules
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection
from ..trace.evaluate.rule_set import RuleSet
from .all_checks import CHECKS
from .cause import NOT_DIAGNOSED, Cause, Status
from .check import Check, Hop, failure_of
from .clients import local_pods
from .drops import BLOCKED
from .iptables_view import IptablesView
from .ipvs_view import IpvsView
from .networks.all_cnis import pool_networks
from .nftables_view import NftablesView
from .pods_only_view import PodsOnlyView
from .summary import NODE, Fact, Summary
from .view import NodeView

_VIEWS: dict[str, type[NodeView]] = {view.mode.name: view for view in (IptablesView, NftablesView, IpvsView)}
_Result = TypeVar("_Result")


def diagnose(found: Detection[ProxyParams], cluster: Cluster, context: RunContext,
             changing: Collection[str], summary: Summary | None = None) -> list[Finding]:
    """Return the findings. Raises ``NetfilterError`` and ``ValueError`` for invalid input.

    ``found``: the options of ``kube_nat_chains``. ``changing``: the services that have changed during the audit.
    ``summary`` receives the facts for the checks across nodes. With ``found.not_compared``, services are left out.
    """
    options = options_for(found.params, cluster, context)
    pools, mode = pool_networks(found.objects or ()), "" if found.not_compared else found.params.mode
    findings = node_findings(context, mode)
    summary = {} if summary is None else summary
    summary[NODE] = options.node_name
    networks = [*pools, *(text for node in cluster.nodes.values() for text in node.pod_cidrs)]
    for family in context.families():
        if not cluster.ports[family] and not any((":" in text) == (family == IPV6) for text in networks):
            continue
        try:
            view, notes = read_view(context, mode, family, cluster, options, pools, changing, found.objects or (),
                                    with_filter=False)
            findings += map(NOT_DIAGNOSED.finding, notes)
            findings += _family_findings(view, summary, CHECKS)
        except NetfilterError as error:
            findings.append(NOT_DIAGNOSED.finding(f"{family}: {error}"))
    return list(merge_subjects(findings).values())


def read_view(context: RunContext, mode: str, family: str, cluster: Cluster, options: ProxyOptions,
              pools: Iterable[str], changing: Collection[str] = (),
              objects: Sequence[Any] = (), with_filter: bool = True) -> tuple[NodeView, list[str]]:
    """Return a node in one address family, and a note for each table that cannot be read. Raises ``NetfilterError``.

    ``with_filter``: False to judge what happens to the clients that the ingress entries let in.
    """
    rules, notes = read_all_rules(context.node, family, [*options.local_addresses, *options.node_ips.values()])
    rules = rules if with_filter else rules.unfiltered()
    view = _VIEWS[mode] if mode else PodsOnlyView
    other_backend = () if view.mode.table else _other_backend(context, rules)
    node_view = view(context.node, rules, cluster, options, pools, other_backend, changing, objects)
    if not rules.routing and context.node.link_addresses():
        rules.local_pods = local_pods(node_view)
    return node_view, notes


def node_findings(context: RunContext, mode: str = "") -> list[Finding]:
    """Return the findings that need no services. ``mode``: that of kube-proxy, if it is known."""
    results = _run([check for check in CHECKS if check.of_node], context.node, "",
                   lambda check: check.of_node(context, mode) if check.of_node else (), Cause.finding)
    return [finding for _check, finding in results]


def node_warnings(view: NodeView) -> list[Finding]:
    """Return the warnings and outages that an audit finds without the services of the cluster."""
    findings = _family_findings(view, {}, [check for check in CHECKS if not check.needs_services])
    return [finding.about(()) for finding in findings if finding.severity in (WARNING, BROKEN)]


def _family_findings(view: NodeView, summary: Summary, checks: Sequence[Check]) -> list[Finding]:
    has_services, findings = view.has_services, []
    checks = [check for check in checks
              if check.of_family and (has_services or not check.needs_services) and check.applies(view)]
    unchecked = [check.subject for check in checks if check.needs_all_rules]
    if unchecked and view.state.lacks_rules(view.family):
        findings.append(NOT_DIAGNOSED.finding(f"not checked without all {view.family} tables: {', '.join(unchecked)}"))
        checks = [check for check in checks if not check.needs_all_rules]
    if view.rules.routing and not view.pod_routes:
        # Its CNI has not started, or the node is not meant to reach pods.
        checks = [check for check in checks if not check.needs_pod_routes]
        if has_services:
            findings.append(
                NOT_DIAGNOSED.finding(f"delivery is not checked, because no {view.family} route leads to pods"))

    for name, part in view.rules.native.items():
        if part.listing.is_dormant and "KUBE-SERVICES" in part.listing.chains:
            finding = BLOCKED.finding(f"the {view.family} table {name} is switched off (flags dormant)")
            findings.append(finding._replace(fix="Switch it on with nft add table, and check who has set the flag"))

    def findings_of(check: Check) -> Iterator[Finding]:
        for result in check.of_family(view) if check.of_family else ():
            if isinstance(result, Fact):
                result.add_to(summary, view.family)
            else:
                yield result

    results = list(_run(checks, view.state, view.family, findings_of, Cause.finding))
    codes = {finding.code for _check, finding in results}
    return [finding for check, finding in results
            if not (check and any(code.name in codes for code in check.replaced_by))] + findings


def hop_causes(hop: Hop) -> list[Cause]:
    """Return what the checks find about one way of a connection on one node."""
    view = hop.view
    results = _run([check for check in CHECKS if check.of_hop and check.applies(view)], view.state, view.family,
                   lambda check: check.of_hop(hop) if check.of_hop else (), lambda cause: cause)
    return list(dict.fromkeys(cause for _check, cause in results))


def _run(checks: Sequence[Check], node: NodeState, family: str, call: Callable[[Check], Iterable[_Result]],
         convert: Callable[[Cause], _Result]) -> Iterator[tuple[Check | None, _Result]]:
    """Yield each result with its check, and without a check what could not be checked."""
    skipped: dict[str, None] = {}
    missing: dict[str, None] = {}
    for check in checks:
        try:
            parts = (need[family] if isinstance(need, Mapping) else need for need in check.needs)
            if titles := [part.title for part in parts if not node.has(part)]:
                skipped[check.subject] = None
                missing.update(dict.fromkeys(titles))
            else:
                yield from ((check, result) for result in call(check))
        except Exception as error:
            # A defect of one check must not hide the outage that another one finds.
            subject = f"{family}: {check.subject}" if family else check.subject
            yield None, convert(failure_of(f"{subject} could not be checked", error))
    if skipped:
        yield None, convert(Cause(NOT_DIAGNOSED, f"not checked without the node's {' and '.join(missing)}: "
                                  f"{', '.join(skipped)}", outcome=Status.WORKS))


def _other_backend(context: RunContext, rules: RuleSet) -> list[str]:
    """Return the names of the tables in the iptables backend that is not compared."""
    if not context.allow_both:
        return []
    others = [table for backend, dump in context.node.dumps(rules.family).items() if backend != context.options.backend
              for table in dump.tables.values()]
    return [name for name, table in rules.iptables.items() if any(table is other for other in others)]
