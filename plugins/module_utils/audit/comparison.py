# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the rules of one module in a node state with objects of the cluster. Nothing is written."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from ..cluster.kinds import MissingKindError, missing_kinds
from ..cluster.unread import with_checked_kinds
from ..diagnosis.followed_node import follower_of_services
from ..diagnosis.networks.all_cnis import without_leftovers
from ..diagnosis.proxy_rules import OTHER_PROXY
from ..felix.options import CalicoOptions
from ..finding import INFO, NOTE, WARNING, Code, Finding, Message
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.detect.ipvs import detect_ipvs
from ..kube_proxy.differences import FLUSHED
from ..kube_proxy.module import KUBE_NAT_CHAINS
from ..kube_proxy.other_proxies import other_proxies
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import PROXY_PROGRAMS, describe
from ..netfilter.nftables.own_table import EGRESS_MODULE, INGRESS_MODULE, OWN_LISTS
from ..node_state.state import NodeState
from ..reconcile.backends import PROXY_CHAINS, audit_context
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, ModuleDefinition, earlier_runs_on
from ..reconcile.detection import detect_options, result_of_run
from ..reconcile.owner import running_owners
from ..reconcile.result import RunResult
from ..reconcile.run import run
from ..reconcile.states import ModuleOptions
from .calico import below_kube_proxy, calico_context, expects_calico, old_chains, without_unused_ipv6
from .kept_proxy import has_proxy_pod, has_proxy_rules, keeps_proxy, runs_proxy
from .moved_addresses import without_moved_addresses
from .services import ServiceComparison
from .unused import with_unused_marked
from .window import States

CALICO_NOT_PLANNED = Code(
    "calico-not-planned", INFO,
    "Calico's rules differ, but reviews and writes leave them out by default",
    "Set node_calico_nat",
    whole_node=True)
CALICO_NOT_FOUND = Code("calico-not-found", WARNING,
                        "the cluster has Calico, but the node has no kube-proxy, no Felix and no rules of Calico",
                        "Start Felix, or set node_calico_nat", whole_node=True)


LEFT_OUT = Code("left-out", NOTE, "the audit has left out a part, so its ok does not cover it",
                "To check that part, remove the reason that the message names", whole_node=True)
NO_PROXY = "the node has no kube-proxy"


class Compared(NamedTuple):
    """The result of a module in check mode."""

    result: RunResult
    #: Set if kube-proxy's rules were compared with services.
    services: ServiceComparison | None = None


class Comparison(NamedTuple):
    """One module with its parameters."""

    module: ModuleDefinition[ModuleOptions]
    #: With ``check_mode``.
    params: ModuleOptions
    #: The objects of the cluster. None if the parameters have them, or name a file on the node.
    objects: Sequence[Any] | None
    #: The user has not asked for this module. It is compared because the cluster has Calico, or kube-proxy runs.
    by_default: bool = False
    #: See ``RunContext.with_traffic``.
    with_traffic: bool = True
    #: When the objects were exported, by the clock of the node; 0 if they are from the API, or if that is unknown.
    exported_at: float = 0
    #: The objects are those of the last write. They describe its rules, but not the present cluster.
    has_stored_objects: bool = False

    def compare(self, node: NodeState, changing: Mapping[str, States] | None = None) -> Compared:
        """Compare the node. ``changing``: the states of the services that ``objects`` lacks. An error is a result."""
        context, services = None, None
        try:
            context = self._context(node)
            context.with_traffic, context.with_repairs = self.with_traffic, False
            result, services = self._compare(context, changing or {})
        except MissingKindError as error:
            result = RunResult(not_compared=error.lack)
        except (NetfilterError, ValueError) as error:
            result = RunResult(error=str(error))
        return Compared(result._replace(warnings=context.warnings if context else (),
                                        plans=result.plans if result.changed else ()), services)

    @property
    def compares_services(self) -> bool:
        """Whether the node should have kube-proxy's rules."""
        return self.module.has_services and self.params.state == "present"

    @property
    def _is_default_calico(self) -> bool:
        return self.by_default and not self.module.has_services

    def why_left_out(self, node: NodeState) -> str:
        """Return why Services that the variables leave to kube-proxy are not compared; empty if they are."""
        if not (self.by_default and self.module.has_services):
            return ""
        if self.params.saves:
            return "saved files do not show a kube-proxy"
        # The comparison reports the error.
        with suppress(NetfilterError):
            if not keeps_proxy(self._context(node)):
                return NO_PROXY
        missing = [] if self.objects is None else missing_kinds(self.objects, ("Service", "EndpointSlice"))
        return f"the input has no {missing[0]}s" if missing else ""

    def flush_findings(self, node: NodeState) -> list[Finding]:
        """Return a finding if kube-proxy runs and has no rules. That needs no objects: each cluster has a Service."""
        with suppress(NetfilterError):
            if runs_proxy(node) and not has_proxy_rules(self._context(node)):
                return [FLUSHED.finding("there are no rules of Services on this node", module=self.module.name)]
        return []

    def has_stopped_proxy(self, node: NodeState) -> bool:
        """Return whether a comparison that is not left out concerns the rules of a kube-proxy that is down."""
        if not self.compares_services or self.params.takeover or running_owners(node, has_services=True):
            return False
        if self.by_default:
            return not follower_of_services(node)
        return has_proxy_pod(node) and not earlier_runs_on(self.module.name, node).params

    def _context(self, node: NodeState) -> RunContext:
        if self.module is KUBE_NAT_CHAINS:
            return audit_context(self.params, self.module.tables, node, PROXY_CHAINS)
        if self.module.name in OWN_LISTS:
            return RunContext(self.params, self.module.tables, node)
        return calico_context(self.params, self.module.tables, node, self.objects or ())

    def detect(self, context: RunContext) -> Detection[Any]:
        """Return the options that the node has. Raises ``NetfilterError`` and ``ValueError``."""
        params, earlier = self.params, earlier_runs_on(self.module.name, context.node)
        reason: Message = ""
        context.only_compares = True
        if isinstance(params, ProxyParams):
            params = replace(params, node_name=params.node_name or context.node.hostname(),
                             has_stopped_proxy=self.has_stopped_proxy(context.node))
            reason = "" if earlier.params or params.takeover or self.by_default else _replaced_proxy(context)
            if not reason and (found := detect_ipvs(params, context, earlier, self.objects)):
                return found
        return Detection(params, not_compared=reason) if reason else detect_options(
            self.module, params, context, earlier, self.objects)

    def _compare(self, context: RunContext, changing: Mapping[str, States]) -> Compared:
        node, warnings = context.node, context.warnings
        if self.module.name == EGRESS_MODULE:
            # An audit without egress entries loads none of this code.
            from .egress import compare_egress

            return Compared(compare_egress(self.detect(context), context,
                                           lambda found: self._run(found, context, changing).result))
        if self.module.name == INGRESS_MODULE:
            from .ingress import with_open_ports

            return Compared(with_open_ports(self._run(self.detect(context), context, changing).result, context))
        is_managed = bool(earlier_runs_on(self.module.name, node).params)
        if self._is_default_calico and not is_managed and not expects_calico(context):
            warnings.append(CALICO_NOT_FOUND.message(
                "the cluster has Calico, but this node has neither Felix nor its rules, so they are not compared. Set "
                "node_calico_nat: true to manage them, or false to leave them out"))
            return Compared(RunResult())
        detection: Detection[Any] = with_checked_kinds(self.module, self.detect(context), context)
        detection = with_unused_marked(self.module.name, detection, context)
        if isinstance(detection.params, CalicoOptions) and not detection.params.nftables:
            warnings += old_chains(self.params, node, self.objects or ())
        detection = below_kube_proxy(detection, context) if is_managed else without_unused_ipv6(detection, node)
        result, services = self._run(detection, context, changing)
        result = without_moved_addresses(
            result, detection.params, context,
            lambda params: self._run(replace(detection, params=params), context, changing).result)
        if self._is_default_calico and result.changed:
            warnings.append(CALICO_NOT_PLANNED.message(
                "reviews and writes leave these rules out unless you set their list, or node_calico_nat: true"))
        return Compared(result, services)

    def _run(self, detection: Detection[Any], context: RunContext, changing: Mapping[str, States]) -> Compared:
        services = ServiceComparison(detection, changing, context) if self.compares_services else None
        build = partial(self.module.build, detection.params, detection.objects, context)
        result = result_of_run(detection, context, services.compare if services else partial(run, context, build))
        return Compared(result, services)


def _replaced_proxy(context: RunContext) -> Message:
    """Return a reason not to compare if the node has another proxy, and neither kube-proxy nor its rules."""
    node = context.node
    others = without_leftovers(other_proxies(node), node)
    if not others or node.programs(PROXY_PROGRAMS) or has_proxy_rules(context):
        return ""
    return OTHER_PROXY.message(f"{describe(others)}, and there are no service rules of kube-proxy to compare")
