# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans from the rules for a cluster's objects to the rules for proposed objects. It writes and stores nothing.

First, each module plans for the present objects. The result is the node without drift and without pending changes.
Then each module plans for the proposed objects on that result.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..agent.earlier_runs import read_earlier_runs
from ..agent.modules import MODULES
from ..agent.preview_sides import Module, PreviewObjects, Sides, calico_sides, context_of, new_crashes, proxy_sides
from ..cluster.file import parse_items
from ..cluster.kinds import MissingKindError
from ..felix.crashes import CrashInput
from ..felix.names import TABLE as CALICO_TABLE
from ..finding import Message, text_of
from ..kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ..kube_proxy.service_edits import service_edits
from ..messages import printable
from ..netfilter.errors import NetfilterError
from ..netfilter.model import DesiredState
from ..netfilter.nftables.own_table import OWN_LISTS
from ..node_state.check_mode import CheckModeState
from ..node_state.from_files import SavedState
from ..node_state.parts.host import earlier_runs_fact
from ..node_state.state import NodeState
from ..reconcile.assumed_state import AssumedState
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane, DataplanePlan, PlanSummary
from ..reconcile.detection import with_texts
from ..reconcile.iptables.dataplane import IptablesDataplane
from ..reconcile.result import CAUSES, RunResult
from ..reconcile.run import run_plan
from ..reconcile.traffic import ALL_DESTINATIONS, EMPTY_POOLS, HAS_PROPOSED_PODS, traffic_on
from ..reconcile.whole_run import JointChange
from ..state_dir import StateDir
from ..trace.compare.traffic import foreign_source_warnings
from ..trace.model.limits import MOST_DESTINATIONS
from .outlook import outlook_of

_MASQUERADE = "calico_masq"
_OWN_ENTRIES = "its variables list the entries, so the manifests do not change its rules"


class PreviewRequest(NamedTuple):
    """What the controller sends to a node."""

    #: The validated parameters by module, in the order of a run.
    modules: Mapping[str, Mapping[str, Any]]
    #: The modules whose objects the manifests change. The others only complete the node.
    concerned: Sequence[str]
    #: Cluster files in Base64: the objects that stay, those that only exist before, and those that only exist after.
    files: Sequence[str]
    #: Compare all destinations, because effects are to be refused.
    is_gate: bool
    #: The networks of the deleted pools that have no pods.
    empty_pools: Sequence[str] = ()

    def objects(self) -> PreviewObjects:
        """Return both sets of objects. Raises ``ClusterFileError``."""
        same, old, new = (parse_items("preview", base64.b64decode(text), trusted=True) for text in self.files)
        return PreviewObjects([*same, *old], [*same, *new])


def preview_this_node(request: PreviewRequest) -> dict[str, Any]:
    """Return the result of :func:`preview` for this machine, or for the files that the option ``saves`` names."""
    for params in request.modules.values():
        if params["saves"]:
            return preview(request, SavedState(params["saves"]))
    node = CheckModeState(max(params["lock_timeout"] for params in request.modules.values()), read_only=True)
    for name, params in request.modules.items():
        earlier = read_earlier_runs(StateDir(params["state_dir"]), name)
        node.facts[earlier_runs_fact(name)] = earlier.to_fact()
    return preview(request, node)


def preview(request: PreviewRequest, node: NodeState) -> dict[str, Any]:
    """Return the results of the ``modules`` as in check mode, the ``outlook``, and Felix's ``crashes``.

    An error is a result, too.
    """
    run = _Preview(request, node)
    for name in request.modules:
        run.attempt(name, run.settle)
    # Without Calico's modules, a plan has no outlook either.
    has_calico = any(not MODULES[name].has_services for name in run.settled if name in request.concerned)
    joint = JointChange(run.state, (PROXY_TABLE, CALICO_TABLE)) if has_calico else None
    for name in request.concerned:
        if name in run.settled:
            run.attempt(name, run.propose)
    result: dict[str, Any] = {"changed": False, "modules": {name: _as_json(run.results[name])
                                                            for name in request.modules}, "crashes": run.crashes}
    _add_service_edits(result["modules"], run.objects)
    if joint:
        for plan in run.plans:
            joint.follow(plan)
        changing = [name for name, module_result in run.results.items() if module_result.changed]
        is_joint = len(changing) > 1 and all(run.results[name].diff for name in changing)
        result["outlook"] = outlook_of(joint, node, joint.traffic(run.limit) if is_joint else None)
        # The objects say where the pods are. A new one has no route yet.
        result["outlook"]["pods"] = {}
    return result


def _add_service_edits(results: Mapping[str, dict[str, Any]], objects: PreviewObjects) -> None:
    for name, result in results.items():
        if MODULES[name].has_services and result["changed"]:
            result[CAUSES] = {"services": service_edits(*objects)}


class _Settled(NamedTuple):
    """A module whose rules for the present objects are known."""

    sides: Sides
    #: The warnings that the manifests do not cause.
    warnings: Sequence[Message]
    #: The state of ``Sides.substitute`` with these rules.
    substitute: AssumedState | None


class _Preview:
    """The steps of a preview on one node."""

    def __init__(self, request: PreviewRequest, node: NodeState) -> None:
        self._request, self._node, self.objects = request, node, request.objects()
        self._proxy_modes: Sequence[str | None] = (None, None)
        self.limit = ALL_DESTINATIONS if request.is_gate else MOST_DESTINATIONS
        self.state = AssumedState(node)
        self.state.facts[EMPTY_POOLS] = request.empty_pools
        self.state.facts[HAS_PROPOSED_PODS] = True
        self.settled: dict[str, _Settled] = {}
        self.results = dict.fromkeys(request.modules, RunResult(PlanSummary()))
        #: The plans that lead from the present objects to the proposed ones.
        self.plans: list[DataplanePlan] = []
        #: The result of ``new_crashes``.
        self.crashes: list[tuple[CrashInput, bool]] = []

    def attempt(self, name: str, step: Any) -> None:
        """Run a step for a module, and keep its result if the manifests concern that module."""
        try:
            result = step(MODULES[name])
        except MissingKindError as error:
            result = RunResult(PlanSummary(), not_compared=error.lack)
        except (NetfilterError, ValueError) as error:
            result = RunResult(error=printable(str(error)))
        if name in self._request.concerned:
            self.results[name] = result

    def settle(self, module: Module) -> RunResult:
        """Give the assumed state the module's rules for the present objects."""
        params: Any = module.options.from_params(self._request.modules[module.name], check_mode=True)
        if module.name in OWN_LISTS:
            # The pods that come or go are no loss. The traces of the other modules have the node's present entries.
            return RunResult(PlanSummary())
        if not params.cluster:
            return RunResult(PlanSummary(), warnings=[_OWN_ENTRIES])
        if module.has_services:
            sides = proxy_sides(module, params, self._node, self.objects)
        else:
            sides = calico_sides(module, params, self._node, self.objects, self._proxy_modes)
        if sides.before.not_compared:
            return RunResult(PlanSummary(), not_compared=sides.before.not_compared)
        state = AssumedState(sides.substitute) if sides.substitute else self.state
        context = context_of(module, sides.before.params, state)
        dataplane = _without_unused_chains(module.build(sides.before.params, self.objects.before, context))
        state = state.after(_plans_of(dataplane, context))
        if not sides.substitute:
            self.state = state
        if module.has_services:
            self._proxy_modes = sides.before.params.mode, sides.after.mode
        self.settled[module.name] = _Settled(sides, [*dataplane.warnings, *context.warnings],
                                             state if sides.substitute else None)
        return RunResult(PlanSummary())

    def propose(self, module: Module) -> RunResult:
        """Plan the module's rules for the proposed objects."""
        sides, old_warnings, substitute = self.settled[module.name]
        context = context_of(module, sides.after, substitute or self.state)
        dataplane = module.build(sides.after, self.objects.after, context)
        if module.name == _MASQUERADE:
            self.crashes = new_crashes(module, sides, self._node, self.objects)
        plans = _plans_of(dataplane, context)
        plan = run_plan(plans, context)
        traffic = traffic_on(context.node, plan.rules_changes(), plan.service_of, self.limit) if plan else None
        warnings = [warning for warning in (*dataplane.warnings, *context.warnings) if warning not in old_warnings]
        warnings += foreign_source_warnings(traffic) if traffic else []
        if sides.after.has_inline_data and not plan:
            warnings.append(_OWN_ENTRIES)
        result = RunResult(plan.summary()._replace(notes=()), traffic=traffic,
                           detected=with_texts(sides.before.detected),
                           option_changes=sides.option_changes or None, is_node=sides.before.is_node,
                           warnings=[*sides.warnings, *warnings, *self._node.warnings])
        if substitute:
            return _without_rules(result, bool(plan))
        self.state = self.state.after(plans)
        self.plans += filter(None, plans)
        return result._replace(diff=plan.diff())


def _plans_of(dataplane: Dataplane, context: RunContext) -> list[DataplanePlan]:
    """Return the plan, the removal of the rules in the other dataplane if there are any, and the companion's plan."""
    plan = dataplane.plan(context)
    removal = None if dataplane.replaces is None else dataplane.replaces.removal(context)
    plans = [plan, removal] if removal else [plan]
    return [*plans, context.companion.plan(context)] if context.companion else plans


def _without_unused_chains(dataplane: Dataplane) -> Dataplane:
    """Return a dataplane whose plan also removes the chains that kube-proxy keeps for a while in a large cluster."""
    if not isinstance(dataplane, IptablesDataplane):
        return dataplane
    desired = dataplane.desired

    def exact(family: str, tool: Any) -> DesiredState:
        state = desired(family, tool)
        return state._replace(tables={name: table._replace(may_keep_unused_chains=False)
                                      for name, table in state.tables.items()})

    return dataplane._replace(desired=exact)


def _without_rules(result: RunResult, is_changed: bool) -> RunResult:
    """Return the effects of a result, without the chains and rules that cause them."""
    for change in result.traffic["changes"] if result.traffic else ():
        for outcome in (*change["before"], *change["after"]):
            outcome["chains"] = []
    return result._replace(summary=PlanSummary(is_changed))


def _as_json(result: RunResult) -> dict[str, Any]:
    return {**result.to_json(), "warnings": [printable(text_of(text)) for text in dict.fromkeys(result.warnings)]}
