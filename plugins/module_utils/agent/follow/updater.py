# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Update the rules of all modules whose last-applied configuration reads a cluster file, from live objects instead."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from itertools import chain
from typing import Any, NamedTuple

from ...announcements.giving_way import GivingWay
from ...cluster.input import cluster_objects
from ...cluster.kinds import markers
from ...finding import text_of
from ...kube_proxy.arguments import ProxyParams
from ...kube_proxy.module import provider_for
from ...kube_proxy.objects.cluster import read_namespaces
from ...memo import Memo
from ...messages import join_first
from ...netfilter.kernel.backend import CurrentRules
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.fingerprint import other_backend_fingerprint, rules_fingerprint
from ...netfilter.kernel.interfaces import local_addresses
from ...netfilter.kernel.iptables import Iptables
from ...netfilter.kernel.netlink import nft_generation
from ...netfilter.model import IPV4
from ...netfilter.nftables.own_table import PREFIXES
from ...netfilter.plan.summary import describe_counts
from ...node_state.from_kernel import KernelState
from ...pods.local import LOCAL_PODS, LocalPod
from ...reconcile.context import RunContext
from ...reconcile.dataplane import Dataplane
from ...reconcile.iptables import route_localnet
from ...reconcile.nftables.left_tables import LeftTables
from ...reconcile.nftables.plan import NftablesPlan
from ...reconcile.result import RunResult
from ...reconcile.run import run
from ...reconcile.states import ModuleOptions
from ...state_dir import StateDir
from ..commit_confirm import guard
from ..healing.confirmed_places import keep_places, read_places
from ..last_applied import Configuration
from ..modules import MODULES
from ..pod_entries import POD_MODULES
from .health_checks import Answers, answers_for
from .quick_nft import QuickNft
from .resources import Objects, follows_cluster, kinds_of

KUBE_PROXY = "kube_nat_chains"
#: Number of services that a log message names.
_NAMED = 3
#: Seconds after which an update looks for stale flows although no UDP frontend has changed.
_FLOW_PERIOD = 30


class Updated(NamedTuple):
    """The result of an update."""

    #: ``default/web:http: 2 chains changed``; empty if nothing had to change.
    summary: str
    seconds: float
    #: None for other modules than that of kube-proxy.
    health_checks: Answers | None


class ModuleUpdater:
    """Updates the rules of one module. Remembers what it has written, so that an update needs no complete read."""

    def __init__(self, state_dir: StateDir, module: str, log: Callable[[str], None]) -> None:
        self._state_dir, self._module, self._log = state_dir, module, log
        self._memo = Memo()
        #: The node as the last update has left it; None if that has failed.
        self._known: KernelState | None = None
        self._left_tables = LeftTables()
        #: The iptables rules after the last successful update, also while the next one runs. None in nftables mode.
        self._rules: Sequence[CurrentRules] | None = ()
        #: What the last successful update depended on.
        self._input: object = None
        #: The rules that it has left, as far as that is cheap to find out. Empty if the module also has ipsets, or if
        #: another program has changed rules since the last comparison.
        self._fingerprints: list[object] = []
        #: The selectors whose flows the last update has deleted, and the ``_flow_epoch`` at its start.
        self._cleaned_flows: Sequence[FlowSelector] = ()
        self._cleaned_in: object = None
        self._warnings: set[str] = set()
        self._health_checks: Answers | None = None
        #: The path of the cluster file that was applied last, and its objects.
        self._applied: tuple[str | None, Sequence[Any] | None] = None, None

    def is_untouched(self) -> bool:
        """Return whether nobody has changed the rules since the last update."""
        return self._known is not None and bool(self._fingerprints) and self._fingerprints == self._read_fingerprints()

    def forget_input(self) -> None:
        """Let the next update plan again. It always reads the collection's own table, announcements and pods."""
        self._input = None

    def update(self, configuration: Configuration, objects: Objects | None, compare: bool,
               pods: Sequence[LocalPod] | None = None) -> Updated | None:
        """Update the rules, if their input has changed since the last successful update. Otherwise return None.

        Raises ``NetfilterError`` and ``ValueError``; the rules stay as they are then.

        ``objects``: None for those of the cluster file that was applied last.
        ``compare``: read all rules from the kernel, instead of relying on what the last update has left.
        ``pods``: those of the node, if they are the reason of the update.
        """
        started = time.monotonic()
        needed = _needed_objects(configuration, objects)
        new_input = configuration, needed, local_addresses()
        if not compare and pods is None and self._input == new_input:
            return None
        self._resume_localnet(compare)
        module = MODULES[self._module]
        options = configuration.options_for_rerun(module.options)
        before = self._read_fingerprints() if self._known and (compare or self.is_untouched()) else []
        known, self._known, self._input = self._known, None, None
        assumed = None if compare else known
        self._left_tables.hand_over(assumed)
        context = RunContext(options, module.tables, assumed, applied_backends=configuration.backends())
        self._prepare(context, pods)
        epoch = self._flow_epoch()
        if context.node is known:
            context.counts_flows_first = False
            context.cleaned_flows = self._cleaned_flows if epoch == self._cleaned_in else ()
        elif module.tables:
            context.read_ahead()
        done = run(context, partial(self._build, options, needed, context),
                   partial(guard.check_no_rollback, self._state_dir))
        self._cleaned_flows, self._cleaned_in = done.stale_flows, epoch
        self._known = self._state_after(done, options.lock_timeout)
        self._rules = None if done.plans[0].name == "nftables" else [
            one._replace(dump=self._known.dumps(one.tool.family)[one.tool.backend]) for one in context.rules()]
        has_sets = self._rules is not None and bool(module.absent_state(IPV4).owned_sets)
        # On legacy, the update itself can change the fingerprints. That cannot be told from a change by another program
        # at the same time, so the next check reads the rules.
        self._fingerprints = before if before and not has_sets and self._read_fingerprints() == before else []
        self._input = new_input
        self._log_news(list(map(text_of, context.warnings)), has_read_rules=assumed is None)
        return Updated(_summary(done), time.monotonic() - started, self._health_checks)

    def _prepare(self, context: RunContext, pods: Sequence[LocalPod] | None) -> None:
        """Give a run its tool, its pods, and the places of its jumps."""
        if self._module in POD_MODULES:
            context.node.new_nft = QuickNft
        if pods is not None:
            context.node.facts[LOCAL_PODS.key], context.giving_way = pods, GivingWay.AFTER_RULES
        if self._module != KUBE_PROXY:
            keep_places(context.node, read_places(self._state_dir))

    def _resume_localnet(self, compare: bool) -> None:
        """Set the sysctl ``route_localnet`` whenever a boot or a flush may have happened."""
        if self._module == KUBE_PROXY and (compare or self._known is None):
            route_localnet.resume(self._state_dir)

    def count_rules(self) -> dict[tuple[str, str], int]:
        """Return the number of kube-proxy's rules by address family and table."""
        return {(one.tool.family, name): sum(len(rules) for chain, rules in table.chains.items()
                                             if chain.startswith("KUBE-"))
                for one in self._rules or () for name, table in one.dump.tables.items()}

    def _log_news(self, warnings: Sequence[str], has_read_rules: bool) -> None:
        for warning in warnings:
            if warning not in self._warnings:
                self._log(f"{self._module}: warning: {warning}")
        # Warnings about the node appear only if its rules are read.
        self._warnings = {*warnings, *(() if has_read_rules else self._warnings)}

    def _flow_epoch(self) -> object:
        """Return a value that stays the same while only changes of the cluster can make flows stale.

        Flows also become stale if they begin while another program has removed our rules.
        """
        fingerprints = self._read_fingerprints()
        return (fingerprints, time.monotonic() // _FLOW_PERIOD) if fingerprints else object()

    def _state_after(self, done: RunResult, lock_timeout: int) -> KernelState:
        """Return the node as a run has left it."""
        node = KernelState(lock_timeout)
        for plan in done.plans:
            plan.hand_over(node)
            if isinstance(plan, NftablesPlan):
                plan.watch_tables(self._left_tables)
        return node

    def _build(self, params: ModuleOptions, objects: Objects | None, context: RunContext) -> Dataplane:
        if objects is None:
            return MODULES[self._module].build(params, self._applied_objects(params), context)
        namespaces: dict[str, list[dict[str, Any]]] = {}
        for by_namespace in objects.values():
            for namespace, items in by_namespace.items():
                namespaces.setdefault(namespace, []).extend(items)
        if not isinstance(params, ProxyParams):
            items = [*chain(*namespaces.values()), *markers(objects)]
            return MODULES[self._module].build(params, items, context)
        self._memo.start_round()
        cluster = read_namespaces(namespaces, params.proxy_version, self._memo)
        self._health_checks = answers_for(params, cluster, context)
        return provider_for(params, cluster, [], context, self._memo)

    def _applied_objects(self, params: ModuleOptions) -> Sequence[Any] | None:
        """Read the cluster file only once for a module that runs for each pod, or after each flush."""
        if self._module not in PREFIXES:
            return None
        if self._applied[0] != params.cluster:
            objects = cluster_objects(params, None, [])
            if objects and getattr(params, "named_pods", None):
                objects = [item for item in objects if item.get("kind") not in ("Service", "EndpointSlice")]
            self._applied = params.cluster, objects
        return self._applied[1]

    def _read_fingerprints(self) -> list[object]:
        """Return one value for each family; none if the kernel does not tell."""
        try:
            if self._rules is None:
                return [nft_generation() - Iptables.transactions]
            return [(rules_fingerprint(one.tool.family, one.tool.backend, MODULES[self._module].tables),
                     other_backend_fingerprint(one.tool.family, one.tool.backend)) for one in self._rules]
        except OSError:
            return []


def _needed_objects(configuration: Configuration, objects: Objects | None) -> Objects | None:
    if objects is None or not follows_cluster(configuration):
        return None
    return {kind: objects[kind] for kind in kinds_of(configuration) if kind in objects}


def _summary(done: RunResult) -> str:
    """Return which services have changed, and how many chains, rules and so on."""
    if not done.changed:
        return ""
    names = done.plans[0].changed_services()
    services = f"{join_first(names, _NAMED)}: " if names else ""
    return services + describe_counts(done.counts)
