# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives each step of a host its options. The functions raise ``AnsibleError`` and ``ValueError``."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.blanks import Blank, read_blanks
from ....module_utils.harms.gate import Gate
from ....module_utils.netfilter.nftables.own_table import EGRESS_MODULE, INGRESS_MODULE, OWN_LISTS, PREFIXES
from ....module_utils.runs.pod_service_step import POD_SERVICE
from ....module_utils.runs.rule_modules import mode_after
from ....module_utils.state_dir import DEFAULT_PATH
from ....module_utils.system.localnet_options import AFTER_RULES, ALONE, BEFORE_RULES
from ...common.node.role_arguments import file_removal_arguments, persist_arguments, prepare_arguments
from ...common.runtime.inner_action import module_defaults
from ...common.selection.tags import CALICO_NAT, EGRESS_TAG, INGRESS_TAG, KUBE_NAT, PERSISTENCE_ROLE, PREREQUISITES
from ...common.variables.settings import (
    CALICO_MODULES,
    KUBE_PROXY,
    Options,
    Variables,
    audited_modules,
    cluster_option,
    is_given,
    role_options,
)
from ..look.host_settings import FILE_REMOVAL, PERSISTENCE, STOP_HEALING
from ..look.host_steps import plain
from .request import NODE, RoleRequest

_GROUP = "group/metal.nodenet.nodenet"
_OF_PERSISTENCE = {"state_dir": "node_state_dir"}
_OWN_PARTS = {KUBE_PROXY: KUBE_NAT, INGRESS_MODULE: INGRESS_TAG, EGRESS_MODULE: EGRESS_TAG}


def part_of(module: str) -> str:
    """Return the part of the role that runs a module."""
    return _OWN_PARTS.get(module, CALICO_NAT)


def selected_modules(variables: Variables, parts: Collection[str], request: RoleRequest,
                     has_cluster: bool) -> list[str]:
    """Return the modules of some parts of the role that run. ``has_cluster``: one that no variable names."""
    # A removal needs no input, and also takes the ingress and egress entries whose variable is already deleted.
    is_removal = request.role == NODE and (request.removes or variables.read("node_state") == "absent")
    modules = _in_parts(audited_modules(variables, has_calico=False, has_cluster=has_cluster or is_removal), parts)
    if is_removal:
        modules = sorted({*modules, *_in_parts(OWN_LISTS, parts)}, key=MODULE_ORDER.index)
    # Saved files do not contain the node's addresses.
    if "calico_host_ips" in modules and variables.read("calico_nat_saves") and not is_given(
            "calico_nat_host_ips_addresses", variables):
        modules.remove("calico_host_ips")
    return modules


def modules_without_input(variables: Variables, parts: Collection[str], selected: Collection[str]) -> list[str]:
    """Return the modules of these parts that do not run, although no variable switches them off."""
    possible = [*audited_modules(variables, has_calico=True, has_cluster=True), *OWN_LISTS]
    return [module for module in _in_parts(dict.fromkeys(possible), parts) if module not in selected]


def _in_parts(modules: Iterable[str], parts: Collection[str]) -> list[str]:
    return [module for module in modules if part_of(module) in parts]


def has_default_input(task: Any, variables: Variables) -> bool:
    """Return whether ``module_defaults`` give the module for Services its input."""
    defaults = module_defaults(task, variables.templar, _GROUP, f"metal.nodenet.{KUBE_PROXY}")
    return "cluster" in defaults or "services" in defaults


def read_steps(task: Any, variables: Variables, parts: Collection[str], request: RoleRequest, gate: Gate,
               snapshot: Mapping[str, Any], selected: Iterable[str]) -> dict[str, Options]:
    """Return the options by step, in the order of a write.

    ``snapshot``: the result of ``read_snapshot``. ``selected``: that of :func:`selected_modules`.
    """
    modules = {module: _step_options(task, module, variables, gate, snapshot) for module in selected}
    if proxy := modules.get(KUBE_PROXY):
        if proxy.values.get("state") == "absent" and variables.switch("node_kube_nat") is None:
            proxy.values["leave_to_owner"] = True
        # Calico's dataplane can follow this mode, and a node that is not written yet still shows the old one.
        mode = mode_after({}, proxy.values.get("state"), proxy.values.get("mode"))
        for options in (options for module, options in modules.items() if module in CALICO_MODULES):
            options.values["kube_proxy_mode"] = mode
    steps = _removal(variables, parts, modules) if request.removes else _write(variables, parts, modules, request.role)
    return {step: Options(*plain(options)) for step, options in steps.items()}


def module_options(task: Any, module: str, variables: Variables, blanks: Iterable[Blank] = ()) -> Options:
    """Return what the variables and ``module_defaults`` give a module. ``blanks``: those of the cluster's source."""
    defaults = module_defaults(task, variables.templar, _GROUP, f"metal.nodenet.{module}")
    return role_options(module, defaults, variables, blanks)


def _step_options(task: Any, module: str, variables: Variables, gate: Gate, snapshot: Mapping[str, Any]) -> Options:
    is_of_snapshot = bool(snapshot) and snapshot["path"] in str(cluster_option(module, variables))
    options = module_options(task, module, variables, read_blanks(snapshot.get("blanks")) if is_of_snapshot else ())
    if is_of_snapshot and "read_at" in snapshot:
        options.values["cluster_read_at"] = snapshot["read_at"]
    if own := options.values.get("refuse"):
        # The verdict refuses these. A module knows neither the other modules nor the other nodes.
        options.values["refuse"] = [effect for effect in check_type_list(own) if effect not in gate.refused_by(module)]
    return options


def _write(variables: Variables, parts: Collection[str], modules: Mapping[str, Options],
           role: str) -> dict[str, Options]:
    is_present, steps = variables.read("node_state") == "present", dict(modules)
    if PREREQUISITES in parts and is_present and variables.is_on("node_prerequisites"):
        stage = BEFORE_RULES if role == NODE else ALONE
        arguments = prepare_arguments(variables, stage)
        steps = {stage: Options(arguments, {}), **steps}
        # Only the rules show whether the node needs route_localnet.
        if stage == BEFORE_RULES:
            steps[AFTER_RULES] = Options({**arguments, "stage": AFTER_RULES}, {})
    if any(module in PREFIXES and options.values.get("state", "present") == "present"
           and not options.values.get("saves") for module, options in modules.items()):
        steps[POD_SERVICE] = Options({"state_dir": variables.read("node_state_dir") or DEFAULT_PATH}, _OF_PERSISTENCE)
    if PERSISTENCE_ROLE in parts and (is_present or not variables.is_on("node_persistence")):
        steps[PERSISTENCE] = Options(persist_arguments(variables), _OF_PERSISTENCE)
    return steps


def _removal(variables: Variables, parts: Collection[str], modules: Mapping[str, Options]) -> dict[str, Options]:
    """``node_persistence`` and ``node_prerequisites`` do not count: they may have had other values in the write."""
    steps = dict(modules)
    for options in steps.values():
        # The node updates only a configuration that it has. If a later module fails, healing then restores no rules.
        options.values.update(remember=False, leave_to_owner=True)
    if PERSISTENCE_ROLE in parts:
        # Healing would restore the rules that are already removed.
        steps = {STOP_HEALING: Options(persist_arguments(variables, "stopped"), _OF_PERSISTENCE), **steps,
                 PERSISTENCE: Options(persist_arguments(variables, "absent"), _OF_PERSISTENCE)}
    if PREREQUISITES in parts:
        steps[FILE_REMOVAL] = Options(file_removal_arguments(variables), {})
    return steps
