# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the rules of one module in a node state with objects of the cluster. Nothing is written."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.audit.backends import (
    FELIX_CHAINS,
    PROXY_CHAINS,
    audit_context,
    old_felix_chains,
)
from ansible_collections.metal.nodenet.plugins.module_utils.audit.unread import with_checked_kinds
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import MissingKindError
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.cause import NOT_DIAGNOSED
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.diagnosis import diagnose
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.proxy_rules import OTHER_PROXY
from ansible_collections.metal.nodenet.plugins.module_utils.felix.module import other_agents
from ansible_collections.metal.nodenet.plugins.module_utils.finding import (
    INFO,
    WARNING,
    Code,
    Finding,
    Message,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.ipvs import detect_ipvs
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.names import IPVS_SIGN
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import (
    KUBE_NAT_CHAINS,
    cluster_for,
    provider_for,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import Cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import IPVS
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.other_proxies import other_proxies
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import PROXY_PROGRAMS, describe
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import Dataplane
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import (
    Detection,
    EarlierRuns,
    ModuleDefinition,
)
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.detection import detect_options, result_of_run
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import RunResult
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.run import run
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import ModuleOptions

#: Returns the desired rules for the detected options.
Build = Callable[[Detection[Any], RunContext], Dataplane]
#: The same in IPVS mode: returns the cluster, and the ``recent`` states of ``compare_ipvs``.
ReadIpvs = Callable[[Detection[Any], "list[str]"], "tuple[Cluster, Sequence[Sequence[Sequence[Any]]]]"]
CALICO_NOT_PLANNED = Code(
    "calico-not-planned", INFO,
    "Calico's rules differ, but plan and apply leave them out by default",
    "Set node_calico_nat",
    whole_node=True)
CALICO_NOT_FOUND = Code("calico-not-found", WARNING,
                        "the cluster has Calico, but the node has no kube-proxy, no Felix and no rules of Calico",
                        "Start Felix, or set node_calico_nat", whole_node=True)


class Comparison(NamedTuple):
    """One module with its parameters."""

    module: ModuleDefinition[ModuleOptions]
    #: With ``check_mode``.
    params: ModuleOptions
    #: The objects of the cluster. None if the parameters have them, or name a file on the node.
    objects: Sequence[Any] | None
    #: The user has not asked for this module. It is compared because the cluster has Calico.
    by_default: bool = False

    def compare(self, node: NodeState, build: Build | None = None, ipvs: ReadIpvs | None = None) -> RunResult:
        """Return the module's result in check mode. An error is a result, too."""
        context = None
        try:
            context = self._context(node)
            result = self._compare(context, build or self._build, ipvs or _read_ipvs)
        except MissingKindError as error:
            result = RunResult(not_compared=error.lack)
        except (NetfilterError, ValueError) as error:
            result = RunResult(error=str(error))
        return result._replace(warnings=context.warnings if context else (), plans=())

    def audit(self, node: NodeState) -> tuple[RunResult, Callable[[], list[Finding]]]:
        """Return the result of :meth:`compare`, and a function that diagnoses the node with the objects it has read."""
        read: list[tuple[Detection[Any], Cluster]] = []

        def build(found: Detection[Any], context: RunContext) -> Dataplane:
            warnings: list[str] = []
            read.append((found, cluster_for(found.params, found.objects, warnings)))
            return provider_for(found.params, read[0][1], warnings, context)

        def ipvs(found: Detection[Any], warnings: list[str]) -> tuple[Cluster, Sequence[Any]]:
            read.append((found, cluster_for(found.params, found.objects, warnings)))
            return read[0][1], ()

        result = self.compare(node, build if self._has_services else None, ipvs)
        return result, partial(self.diagnose, node, result, (), *read)

    @property
    def _has_services(self) -> bool:
        return self.module is KUBE_NAT_CHAINS and self.params.state == "present"

    def diagnose(self, node: NodeState, result: RunResult, changing: Collection[str] = (),
                 read: tuple[Detection[Any], Cluster] | None = None) -> list[Finding]:
        """Return whether services work on the node, if ``result`` is one of a comparison with kube-proxy's rules."""
        if not self._has_services or result.error or result.not_compared:
            return []
        context = self._context(node)
        try:
            found = read[0] if read else self.detect(context)
            return diagnose(found, read[1] if read else cluster_for(found.params, found.objects, []), context, changing)
        except (NetfilterError, ValueError) as error:
            return [NOT_DIAGNOSED.finding(str(error))]

    def _context(self, node: NodeState) -> RunContext:
        return audit_context(self.params, self.module.tables, node,
                             PROXY_CHAINS if self.module is KUBE_NAT_CHAINS else FELIX_CHAINS)

    def _earlier_runs(self, node: NodeState) -> EarlierRuns:
        inherited, explicit = node.facts.get(earlier_runs_fact(self.module.name), ({}, ()))
        return EarlierRuns(inherited, frozenset(explicit))

    def detect(self, context: RunContext) -> Detection[Any]:
        """Return the options that the node has. Raises ``NetfilterError`` and ``ValueError``."""
        params, earlier = self.params, self._earlier_runs(context.node)
        reason: Message = ""
        if isinstance(params, ProxyParams):
            params = replace(params, node_name=params.node_name or context.node.hostname())
            reason = "" if earlier.params or params.takeover else _replaced_proxy(context)
            if not reason and (found := detect_ipvs(params, context, earlier, self.objects)):
                return found
        return Detection(params, not_compared=reason) if reason else detect_options(
            self.module, params, context, earlier, self.objects)

    def _build(self, found: Detection[Any], context: RunContext) -> Dataplane:
        return self.module.build(found.params, found.objects, context)

    def _compare(self, context: RunContext, build: Build, ipvs: ReadIpvs) -> RunResult:
        node, warnings = context.node, context.warnings
        if self.module is not KUBE_NAT_CHAINS:
            warnings += old_felix_chains(context)
        if self.by_default and not self._earlier_runs(node).params and not _expects_calico(context):
            warnings.append(CALICO_NOT_FOUND.message(
                "the cluster has Calico, but this node has neither Felix nor its rules, so they are not compared. Set "
                "node_calico_nat: true to manage them, or false to leave them out"))
            return RunResult()
        found = with_checked_kinds(self.module, self.detect(context), context)

        def carry_out() -> RunResult:
            if not isinstance(found.params, ProxyParams) or found.params.mode != IPVS:
                return run(context, partial(build, found, context))
            from ansible_collections.metal.nodenet.plugins.module_utils.audit.ipvs import compare_ipvs
            input_warnings: list[str] = []
            cluster, recent = ipvs(found, input_warnings)
            warnings.extend(input_warnings)
            return compare_ipvs(found.params, cluster, context, recent)

        result = result_of_run(found, context, carry_out)
        if self.by_default and result.changed:
            warnings.append(CALICO_NOT_PLANNED.message(
                "plan and apply leave Calico's rules out unless you set node_calico_nat: true"))
        return result


def _read_ipvs(found: Detection[Any], warnings: list[str]) -> tuple[Cluster, Sequence[Any]]:
    return cluster_for(found.params, found.objects, warnings), ()


def earlier_runs_fact(module: str) -> str:
    """Return the name of the fact of a node state that has the ``EarlierRuns`` of a module."""
    return f"earlier runs of {module}"


def _expects_calico(context: RunContext) -> bool:
    """Return False for a node whose rules only the collection manages, without those of Calico."""
    node, options = context.node, context.options
    return bool(options.saves or other_agents(node) or (node.programs(PROXY_PROGRAMS) and not options.takeover)
                or any(one.dump.has_chain(FELIX_CHAINS) for one in context.rules_to_remove()))


def _replaced_proxy(context: RunContext) -> Message:
    """Return a reason not to compare if the node has another proxy, and neither kube-proxy nor its rules."""
    node = context.node
    others = other_proxies(node)
    if not others or node.programs(PROXY_PROGRAMS) or TABLE in node.table_names() or any(
            "\n-A KUBE-SVC-" in one.dump.text or IPVS_SIGN in one.dump.text for one in context.rules_to_remove()):
        return ""
    return OTHER_PROXY.message(f"{describe(others)}, and there are no service rules of kube-proxy to compare")
