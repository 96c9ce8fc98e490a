# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs one module that changes rules, as a user's task or as a step of a role."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, cast

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..agent.commit_confirm.guard import guard_of_other_run
from ..agent.entry_session import run_entry_session
from ..agent.last_rules import offer_last_rules
from ..agent.pod_entries import POD_MODULES
from ..agent.session import run_session
from ..blanks import is_blank, read_blanks
from ..cluster.fields import ObjectError
from ..cluster.input import with_one_file
from ..felix.detect.rules_on_node import in_nftables
from ..felix.effects.records import EffectKind
from ..felix.names import TABLE as CALICO_TABLE
from ..finding import text_of
from ..harms.harm import Harm, HarmKind, add_harms
from ..messages import first_names, printable
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..netfilter.plan.client_blocks import BypassWarning
from ..node_state.check_mode import CheckModeState
from ..reconcile.context import RunContext
from ..reconcile.dataplane import RunPlan
from ..reconcile.definition import ModuleDefinition
from ..reconcile.drift import findings_of
from ..reconcile.reconcile import with_traffic
from ..reconcile.result import DROPPED, LEFT_OUT, OFFER, OWN_SHA256, RunResult
from ..reconcile.run import run_plan
from ..reconcile.states import ModuleOptions
from ..reconcile.traffic import with_surroundings
from ..system.saved_firewall import saved_rule_warnings
from ..trace.compare.traffic import TrafficEffects
from ..trace.model.limits import MOST_DESTINATIONS
from .module_exit import WARNINGS, outcome_of
from .rule_modules import definition_of

if TYPE_CHECKING:
    from ..reconcile.own_table.dataplane import OwnTablePlan
    from ..trace.compare.rows import ComparedRows

#: Only in the result of a step: see ``Detection.origins``.
ORIGINS = "nodenet_origins"
_KINDS_OF_ENTRIES = {"calico_masq": EffectKind.POOL, "floating_ip": EffectKind.FLOATING_IP,
                     "service_loop_block": EffectKind.BLOCKED_RANGE, "egress_nat": EffectKind.EGRESS,
                     INGRESS_MODULE: EffectKind.INGRESS}


class OpenResult:
    """The result of a check that still lacks its effects on connections."""

    def __init__(self, result: RunResult, context: RunContext) -> None:
        self.result, self.context = result, context
        #: The comparison of the module's own rules, if :meth:`complete` has needed it.
        self.compared: ComparedRows | None = None

    def complete(self, module: str, traffic: TrafficEffects | None, of_filter: OpenResult | None) -> dict[str, Any]:
        """Return what ``module_result`` would have returned. Without ``traffic``, compare the module's own rules.

        ``of_filter``: the result of ``ingress_filter``, if the same run changes its rules.
        """
        # A run without changes loads no code that compares traffic.
        from ..detectors.frontends import frontend_harms

        traffic = traffic or self._own_traffic()
        result = with_traffic(self.result, traffic, self.context)
        hashes = (summary.own_sha256() if summary.own_sha256 else summary.sha256
                  for summary in (plan.summary() for plan in result.plans))
        with self.context.timer.phase("traffic"):
            harms = frontend_harms(module, result.plans, self.context, of_filter.result.plans if of_filter else ())
        admits = any(harm.kind == HarmKind.BLOCKED_CLIENTS for harm in harms)
        warnings = [warning for warning in self.context.warnings if not (admits and isinstance(warning, BypassWarning))]
        fields = {**result.to_json(findings_of(module, result)), **_controller_fields(self.context),
                  OWN_SHA256: "".join(hashes), WARNINGS: [printable(text_of(warning)) for warning in warnings]}
        add_harms(fields, harms)
        return fields

    def _own_traffic(self) -> TrafficEffects:
        # A run without changes loads no code that compares traffic.
        from ..trace.compare.row_fields import describe_rows
        from ..trace.compare.rows import compared_rows

        plan = run_plan(self.result.plans, self.context)
        with self.context.timer.phase("traffic"):
            changes = (with_surroundings(change, self.context.node) for change in plan.rules_changes())
            self.compared = compared_rows(changes, plan.service_of, MOST_DESTINATIONS)
            return describe_rows(*self.compared)


def module_result(definition: ModuleDefinition[ModuleOptions], params: dict[str, Any], check_mode: bool,
                  may_write: bool, open_results: dict[str, OpenResult] | None = None) -> dict[str, Any]:
    """Return what ``run_module`` exits with. ``params``: the validated parameters. Raises ``WriteNeeded``.

    With ``open_results``, a check that finds changes is added there, and compares no traffic.
    """
    warnings: list[str] = []
    result, has_failed = outcome_of(
        partial(run_once, definition, params, check_mode, warnings, may_write, open_results), params)
    if has_failed:
        result["failed"] = True
    return {**result, WARNINGS: warnings}


def validated_run(module: str, options: Mapping[str, Any]) -> tuple[ModuleDefinition[ModuleOptions], dict[str, Any]]:
    """Return the definition of a module, and its parameters. The module has accepted these options before."""
    definition = definition_of(module)
    validator = ArgumentSpecValidator(definition.options.module_arguments()["argument_spec"])
    # The module has passed these checks on the node's own rules.
    unchecked = {name: value for name, value in options.items()
                 if name not in ("review", "refuse", "expect_plan", "keep_reachable")}
    return definition, validator.validate(unchecked).validated_parameters


def _future_node(options: ModuleOptions) -> CheckModeState | None:
    """Return the state for a run that shows new rules of this node without writing them; None for any other run."""
    if options.check_mode and options.state == "present" and not options.saves:
        return CheckModeState(options.lock_timeout, options.is_audit)
    return None


def _package_warnings(node: CheckModeState, result: RunResult) -> list[str]:
    # The companion of a run is in nftables.
    names = {result.plans[0].name, *(plan.name for plan in result.plans[1:] if plan)}
    return [warning for name in sorted(names) for warning in node.package_warnings(name)]


def run_once(definition: ModuleDefinition[ModuleOptions], params: dict[str, Any], check_mode: bool,
             warnings: list[str], may_write: bool = True,
             open_results: dict[str, OpenResult] | None = None) -> dict[str, Any]:
    """Return the result of a module, and add its warnings to the list. Raises its errors."""
    options = definition.options.from_params(with_one_file(params), check_mode)
    check_input(options)
    future_node = _future_node(options)
    context = RunContext(options, definition.tables, future_node)
    context.may_write, context.with_traffic = may_write, open_results is None
    context.has_verdict = open_results is not None
    harms: list[Harm] = []
    context.check_harm = partial(_check_plan, definition.name, harms)
    offer_last_rules(definition, options, context.node, is_step=open_results is not None)
    effects: dict[str, Any] = {}
    try:
        session = run_entry_session if "exclusive" in options.table() else run_session
        result = session(definition, options, context)
        if future_node and result.plans:
            context.warnings += _package_warnings(future_node, result)
        if result.summary and not options.saves:
            context.warnings += _warnings_about_node(definition.name, options, is_step=open_results is not None)
        if open_results is None:
            effects = _entry_effects(definition.name, result, context)
        context.warnings += _side_effects(definition.name, result, context)
        add_harms(context.reviewed, harms)
        if options.state == "absent" and params.get("services"):
            from ..kube_proxy.unnamed_services import unnamed_removals

            context.warnings += unnamed_removals(params["services"], result.plans)
    except ObjectError as error:
        raise _with_blanks(error, options) from None
    finally:
        warnings.extend(printable(text_of(warning)) for warning in context.warnings)
    if open_results is not None:
        result = _as_step(definition, options, result, context, open_results)
        effects = {ORIGINS: result.origins} if definition.has_services else {}
    fields = _as_json(definition.name, result, options)
    ways = _changed_ways(definition.name, result, fields, context) if open_results is None else {}
    return {**fields, **effects, **ways, **_controller_fields(context)}


def _as_step(definition: ModuleDefinition[ModuleOptions], options: ModuleOptions, result: RunResult,
             context: RunContext, open_results: dict[str, OpenResult]) -> RunResult:
    """Return the result with what only the verdict needs."""
    result = _with_obstacle(_with_held_addresses(result, definition.name),
                            definition.has_services and not options.saves)
    is_edit = options.exclusive and (result.changed or result.remembered)
    if definition.name in POD_MODULES and is_edit and isinstance(context.node, CheckModeState):
        from ..detectors.dropped_entries import dropped_entries

        context.node.facts[DROPPED] = dropped_entries(definition.name, options, context.node)
    if result.differences or _is_filter_edit(definition.name, result, context):
        open_results[definition.name] = OpenResult(result, context)
    return result


def _check_plan(module: str, harms: list[Harm], plan: RunPlan, context: RunContext) -> None:
    """Raise ``NetfilterError`` if the gate refuses a plan. Add the harms for the verdict to the list."""
    # An edit can change only the stored list: after a flush, or if the pod of an entry is on another node.
    if plan or context.taken_from_role or (module == INGRESS_MODULE and not context.has_verdict):
        # A run without changes loads no code that compares traffic.
        from .node_gate import check_plan

        harms[:] = check_plan(module, plan, context)


def _is_filter_edit(module: str, result: RunResult, context: RunContext) -> bool:
    """After a flush, an edit can change only the stored list."""
    is_edit = context.options.check_mode and result.plans and (result.changed or result.remembered)
    return module == INGRESS_MODULE and bool(is_edit)


def _changed_ways(module: str, result: RunResult, fields: Mapping[str, Any], context: RunContext) -> dict[str, Any]:
    """Return the fields about the ways in for the check of a single task. A role reviews all modules at once."""
    is_of_filter, ports, options = _is_filter_edit(module, result, context), {}, context.options
    has_gate = options.refuse is not None or options.default_refusal is not None
    if fields.get("traffic") and has_gate and options.check_mode and not options.saves:
        from ..detectors.frontends import changed_ports

        ports = changed_ports(module, fields["traffic"], result.plans)
    if not (ports or is_of_filter):
        return {}
    from ..detectors.way_review import WayReview, unknown_ways

    try:
        if is_of_filter:
            return WayReview(context, cast("OwnTablePlan", result.plans[0])).fields()
        return WayReview(context, None, result.plans, ports).fields()
    except NetfilterError as error:
        return unknown_ways(error, is_of_filter)


def _side_effects(module: str, result: RunResult, context: RunContext) -> list[str]:
    """Return what new rules do to connections that they are not about. The write of a role has had its review."""
    is_reviewed = context.has_verdict and not context.options.check_mode
    if not (result.changed and result.plans) or is_reviewed or context.only_compares:
        return []
    with context.timer.phase("traffic"):
        if module == INGRESS_MODULE:
            from ..detectors.untracked import untracked_warnings

            return untracked_warnings(result.plans[0], context.node)
        if module == "floating_ip":
            from ..detectors.pod_policies import policy_warnings

            return policy_warnings(*_mappings_around(result), context.node)
    return []


def _controller_fields(context: RunContext) -> dict[str, Any]:
    fields = {OFFER: context.offer, **context.reviewed,
              **{name: list(context.node.facts.get(name, ())) for name in (LEFT_OUT, DROPPED)}}
    return {name: value for name, value in fields.items() if value}


def _as_json(module: str, result: RunResult, options: ModuleOptions) -> dict[str, Any]:
    return result.to_json(findings_of(module, result) if options.check_mode and result.summary else None)


def _entry_effects(module: str, result: RunResult, context: RunContext) -> dict[str, Any]:
    """Return the field ``entry_effects`` of a single task, and add its warnings. A role traces all modules at once."""
    kind = _KINDS_OF_ENTRIES.get(module)
    if not (kind and result.plans) or context.options.saves or context.options.state != "present":
        return {}
    from ..felix.effects.judge import effects_of_kind
    from ..felix.effects.warnings import effect_warnings, effects_field
    from ..reconcile.whole_run import JointChange
    try:
        # The policies of Felix take long to list, and the run has not needed them.
        if not result.changed and in_nftables(context.node).of_felix:
            return {}
        joint = JointChange(context.node, (CALICO_TABLE,))
        for plan in result.plans:
            joint.follow(plan)
    except NetfilterError as error:
        context.warnings.append(f"the effects of the entries are unknown: {error}")
        return {}
    effects = effects_of_kind(context.node, (change.after for change in joint.changes), kind)
    context.warnings += effect_warnings(effects)
    return {"entry_effects": effects_field(effects)}


def _warnings_about_node(module: str, options: ModuleOptions, is_step: bool) -> list[str]:
    """Return what can undo the rules of a module. The command ``steps`` reports a guard once for all modules."""
    warnings = list(saved_rule_warnings(module))
    if not is_step and (other := guard_of_other_run(options.state_dir, options.guard)):
        warnings.append(other["problem"])
    return warnings


def _with_obstacle(result: RunResult, asks_proxy: bool) -> RunResult:
    """kube-proxy can run in another mode. What else cannot be compared may only need a package, or more files."""
    return result._replace(obstacle=text_of(result.not_compared)) if asks_proxy and result.not_compared else result


def _with_held_addresses(result: RunResult, module: str) -> RunResult:
    if module != "floating_ip":
        return result
    held = [list(mappings) for mappings in _mappings_around(result)]
    return result._replace(held_addresses=held) if any(held) else result


def _mappings_around(result: RunResult) -> tuple[dict[str, str], dict[str, str]]:
    """Return the internal address of each floating IP before and after a run of ``floating_ip``."""
    from ..felix import names
    from ..felix.floating_ips.chains import mappings_in

    chains = {"iptables": [names.FIP_DNAT],
              "nftables": [names.nft_chain("nat", names.FIP_DNAT), names.IN_OWN_TABLE[names.FIP_DNAT]]}
    sides = [rules for plan in result.plans for chain in chains[plan.name] for rules in plan.rules_in(chain)]
    return (mappings_in(rule for before, _after in sides for rule in before),
            mappings_in(rule for _before, after in sides for rule in after))


def check_input(options: ModuleOptions) -> None:
    """Raise ``ValueError`` if a run that computes rules has none of its inputs."""
    inputs = options.INPUTS
    if inputs and options.has_desired_state and all(getattr(options, name) is None for name in inputs):
        # Ansible accepts null for a required option. The action plugin removes it, but a caller may not use that.
        raise ValueError(f"state is {options.state} but any of the following are missing: {', '.join(inputs)}")


def _with_blanks(error: ObjectError, options: ModuleOptions) -> ValueError:
    """Return an error about a field that also names the variable, if a blank is its cause."""
    names = [blank.name for blank in read_blanks(options.blanks) if blank.is_nested
             and next(key for key in reversed(blank.path) if isinstance(key, str)) in error.field]
    if not names or not is_blank(error.value):
        return error
    return ValueError(f"{error}. Give {first_names(names)} a value")
