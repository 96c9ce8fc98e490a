# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Previews the manifests for one host: on the node, or on the controller if the node is not accessed."""

from __future__ import annotations

import base64
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ...module_utils.harms.gate import BY_CAUSE, Gate
from ...module_utils.kube_proxy.detect.cluster import node_addresses
from ...module_utils.netfilter.errors import NetfilterError
from ...module_utils.node_state.state import NodeState
from ...module_utils.node_state.without_rules import state_without_rules
from ...module_utils.reconcile.result import CAUSES
from ...module_utils.review.preview import PreviewRequest, preview
from ...module_utils.runs.arguments import ARGUMENTS
from ...module_utils.trace.compare.effects import LOSSES, Effect
from ..change.judge.gate_variables import gate_fields, gate_of
from ..change.look.host_steps import HostSteps
from ..change.role.steps import module_options
from ..common.bundles.saves import find_node
from ..common.bundles.states import saved_state
from ..common.cluster.file import load_items, no_garbage_collection
from ..common.cluster.host_nodes import node_candidates
from ..common.cluster.pod_names import name_endpoints
from ..common.command_state import STATE
from ..common.node.mapped_pods import MappedPods
from ..common.report.results import OUTLOOK, Recorder
from ..common.runtime.private_names import loader_of, task_of
from ..common.runtime.vault import use_vault_passwords
from ..common.terminal import show_warning
from ..common.variables.access import ACCESS, NO_ACCESS, NOT_THROUGH_PODS, wants_pod
from ..common.variables.option_variables import rewrite_messages
from ..common.variables.preview_variables import saves_path
from ..common.variables.resolver import resolve
from ..common.variables.settings import KUBE_PROXY, Options, Variables, audited_modules
from .host_remarks import host_remarks
from .placeholders import mark_fields, mark_placeholders
from .scope import SERVICE_KINDS
from .stored import NODES_FILE, OBJECT_FILES, REMARKS, PreviewFacts, read_facts

#: What would make a run write or store something, or treat the node as if kube-proxy and Felix were stopped.
_OF_RUNS = ("state", "takeover", "remember", "guard", "expect_plan", "remote_src", "blanks", "cluster_read_at")
_PROXY_KINDS = {*SERVICE_KINDS, "Node", "ServiceCIDR", "ConfigMap"}
_ASSUMED = ("the node was not read. Its options are those of the variables and the objects, and rules of other "
            "programs are unknown")


def preview_host(action: Any, variables: Variables, folder: str, results_dir: str) -> bool:
    """Record the results of the task's host, and return False if one has failed. ``folder``: see ``stored.py``."""
    use_vault_passwords(loader_of(action))
    host, facts = _PreviewHost(action, variables, folder), read_facts(folder)
    recorders = {name: Recorder(results_dir, host.name, name) for name in (*host.modules(facts), OUTLOOK)}
    try:
        with no_garbage_collection():
            results = host.results(facts)
    except NetfilterError as error:
        raise ValueError(str(error)) from None
    for name, result in results.items():
        if result.get("traffic"):
            name_endpoints(result["traffic"], facts.pod_names)
            mark_placeholders(result["traffic"], facts.placeholders)
        mark_fields(result.get(CAUSES, {}).get("services", {}), facts.placeholders)
        recorders[name].write(result)
    STATE.finished.add(host.name)
    return not any(result.get("failed") for result in results.values())


class _PreviewHost:
    """The host of a task. Methods raise ``ValueError`` and ``NetfilterError``."""

    def __init__(self, action: Any, variables: Variables, folder: str) -> None:
        self.name = str(variables.raw["inventory_hostname"])
        self._variables, self._folder, self._nodes = variables, folder, os.path.join(folder, NODES_FILE)
        self._action = action
        self._with_defaults = variables.with_values({"node_cluster": self._nodes}).with_defaults()

    def modules(self, facts: PreviewFacts) -> list[str]:
        """Return the modules that are switched on. As in an audit, those for Calico are if the cluster has it."""
        names = audited_modules(self._variables, facts.has_calico, has_cluster=True)
        if not names:
            raise ValueError("there is nothing to preview, because all modules are switched off")
        return names

    def results(self, facts: PreviewFacts) -> dict[str, dict[str, Any]]:
        """Return the result of each module, and the outlook if there is one."""
        options = {name: module_options(task_of(self._action), name, self._with_defaults)
                   for name in self.modules(facts)}
        params = {name: self._validated(name, given) for name, given in options.items()}
        of_playbook = resolve(self._variables, "nodenet_refuse")
        refused = {name: [*of_playbook, *(values["refuse"] or ())] for name, values in params.items()}
        state, warnings = self._state(params)
        concerned = [name for name in params if _is_concerned(name, params[name], set(facts.changed_kinds))]
        files = [base64.b64encode(Path(self._folder, name).read_bytes()).decode() for name in OBJECT_FILES]
        gate = gate_of(self._with_defaults)
        request = PreviewRequest(params, concerned, files, any(refused.values()) or bool(gate.refused),
                                 facts.empty_pools)
        response = (json.loads(json.dumps(preview(request, state))) if state
                    else HostSteps(self._action, self._variables.raw).command(
                        "preview", {"request": json.dumps(request)}))
        if response.get("failed"):
            return dict.fromkeys(params, response)
        gate = self._gate(gate, refused, response["modules"])
        results = {name: {**rewrite_messages(result, options[name].name_variables), **gate_fields(gate)}
                   for name, result in response["modules"].items()}
        first = next(iter(results.values()))
        first["warnings"] += warnings
        first[REMARKS] = host_remarks(facts, response)
        return {**results, OUTLOOK: response[OUTLOOK]} if OUTLOOK in response else results

    def _gate(self, gate: Gate, refused: Mapping[str, list[str]], results: Mapping[str, Mapping[str, Any]]) -> Gate:
        """Return the gate of the host. The other effects that a module refuses count only if its rules can change."""
        effects = [effect for name, result in results.items() for effect in refused[name]
                   if effect in (LOSSES, Effect.UNKNOWN) or result.get("traffic") or result.get("not_compared")]
        return Gate([*(effect for effect in gate.refused if effect in (LOSSES, BY_CAUSE)), *effects], gate.accepted)

    def _validated(self, module: str, options: Options) -> dict[str, Any]:
        checked = ArgumentSpecValidator(**ARGUMENTS[module]).validate(
            {name: value for name, value in options.values.items() if name not in _OF_RUNS})
        if checked.error_messages:
            raise ValueError(options.name_variables(f"{module}: {'; '.join(checked.error_messages)}"))
        params: dict[str, Any] = json.loads(json.dumps(checked.validated_parameters, default=str))
        return {**params, "cluster": "the cluster" if params["cluster"] else None,
                **MappedPods(params, self._nodes).arguments(),
                "node_candidates": node_candidates(self._nodes, params["node_name"], self._variables)}

    def _state(self, modules: Mapping[str, dict[str, Any]]) -> tuple[NodeState | None, list[str]]:
        """Return the state of a node that is not accessed, and warnings. Adapt the option ``saves`` to it."""
        saves, has_access = saves_path(self._variables), self._variables.get(ACCESS) != NO_ACCESS
        if has_access and wants_pod(self._variables.get) and not saves:
            show_warning(NOT_THROUGH_PODS)
        if has_access and not saves:
            return None, []
        first = next(iter(modules.values()))
        names = [first["node_name"] or self.name, *first["node_candidates"][:1]]
        saved = next((saved for name in names if saves and (saved := find_node(saves, name)).files), None)
        for params in modules.values():
            params["saves"] = saved.path if saved and not saved.collected else None
        if saved:
            return saved_state(saved), []
        if has_access:
            raise ValueError(f"nodenet_saves: {saves} has no files of {names[0]}. Run collect again, or set "
                             f"{ACCESS}: {NO_ACCESS} to preview such a node from the objects and variables alone")
        return self._unread_state(first), [_ASSUMED]

    def _unread_state(self, params: Mapping[str, Any]) -> NodeState:
        candidates = params["node_candidates"]
        name = candidates[0] if len(candidates) == 1 else (params["node_name"] or self.name).lower()
        return state_without_rules(name, params.get("node_addresses") or node_addresses(load_items(self._nodes), name))


def _is_concerned(module: str, params: Mapping[str, Any], changed_kinds: set[str]) -> bool:
    """Return whether changes of these kinds can change the rules of a module."""
    if module == KUBE_PROXY:
        return not changed_kinds.isdisjoint(_PROXY_KINDS)
    # Saved files do not contain the node's addresses.
    if module == "calico_host_ips" and params["saves"] and not params["addresses"]:
        return False
    return not changed_kinds <= SERVICE_KINDS
