# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The command ``steps``: runs all steps of a role in one execution, because to start one costs more than its work.

``runs/steps.py`` runs them, and ``review/step_effects.py`` finds out what they do together.
"""

from __future__ import annotations

import gc
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..agent.held_sources import read_sources
from ..code_archive import MAY_STAY
from ..harms.used_names import read_used_names
from ..inside.host_addresses import shown_addresses
from ..netfilter.kernel import shared_reads
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..node_state.from_kernel import KernelState
from ..review.judged_plans import differing_steps
from ..review.step_effects import built_in_trials, compare_traffic, find_cut_bridges, warnings_about_effects
from ..review.step_selection import other_selection, unmanaged_warnings
from ..runs.module_exit import WARNINGS, exit_with, outcome_of
from ..runs.noted_runs import read_noted_runs
from ..runs.pod_service_step import follow_pods
from ..runs.steps import StepResult, StepsRun
from ..runs.stored_steps import Step, kept_hosts, other_guard, update_stored
from ..runtime_files import machine_identity


def main() -> None:
    """Run the command. Each step has ``name``, ``module`` and ``options``."""
    module = AnsibleModule({"steps": {"type": "list", "elements": "dict"}, "writes": {"type": "bool"},
                            "outlook": {"type": "dict"}, "plans": {"type": "dict"},
                            "effects": {"type": "dict"}, "own_trials": {"type": "dict"}, "note": {"type": "dict"},
                            "noted_runs": {"type": "dict"}, "selection": {"type": "dict"}, "sources": {"type": "dict"},
                            "exported_pods": {"type": "raw"}, "plain_names": {"type": "dict"},
                            "used_names": {"type": "dict"}, "hosts": {"type": "dict"},
                            MAY_STAY: {"type": "bool"}}, supports_check_mode=True)
    # A run creates many small objects and no reference cycles, so garbage collection only costs time.
    gc.disable()
    with nullcontext() if module.params["writes"] else shared_reads.only_looking():
        answer = _answer(module)
    has_changes = answer.get("checked") or any(result.get("changed")
                                               for result in answer.get("step_results", {}).values())
    if module.params[MAY_STAY] and has_changes and not module.check_mode:
        from .resident import stay

        answer.update(stay())
    exit_with(module, lambda: {"changed": False, **answer})


@shared_reads.enabled()
def _answer(module: AnsibleModule) -> StepResult:
    steps, request, selection = module.params["steps"], module.params["outlook"], module.params["selection"]
    run = StepsRun(steps, module.check_mode, module._diff, _command)
    if selection and (answer := other_selection(steps, selection)):
        return answer
    unmanaged = _unmanaged_warnings(module, steps, selection)
    remembering = update_stored(steps)
    differing: list[str] = []
    if module.params["writes"]:
        differing = _write(run, module.params)
    else:
        run.look()
        find_cut_bridges(run)
    if not (module.check_mode or run.checked):
        follow_pods(steps, run.results)
    _note_pods(module.params["exported_pods"])
    run.warn(unmanaged)
    # Unless a plan is pinned, a real run needs no verdict about a node without changes.
    needs_outlook = request and (module.check_mode or run.checked or request["is_pinned"])
    outlook = compare_traffic(run, request if needs_outlook else None)
    effects = module.params["effects"]
    effect_warnings = warnings_about_effects(run, effects["sysctls"]) if effects and not outlook else []
    built_in, untried = built_in_trials(run, request)
    return {"step_results": run.results, "checked": run.checked, "kube_proxy_mode": run.proxy_mode,
            "remembering": remembering, "differing": differing, "outlook": outlook,
            "other_guard": other_guard(steps), "effect_warnings": effect_warnings, "machine": machine_identity(),
            "noted_runs": read_noted_runs(module.params["noted_runs"]),
            "sources": read_sources(**module.params["sources"]) if module.params["sources"] else None,
            "used_names": read_used_names(module.params["plain_names"]),
            "built_in": built_in, "untried": untried, "hosts": _hosts(module.params["hosts"])}


def _hosts(request: Mapping[str, Any] | None) -> dict[str, Any] | None:
    """Return the addresses of the node, and those that its filter has kept of all hosts. A module reports an error."""
    if not request:
        return None
    result, has_failed = outcome_of(lambda: {"shown": list(shown_addresses(KernelState(read_only=True))),
                                             "kept": kept_hosts(request["state_dir"], INGRESS_MODULE)}, {})
    return None if has_failed else result


def _write(run: StepsRun, params: Mapping[str, Any]) -> list[str]:
    """Return the steps that have changes, but no longer the judged plan. With any, no step runs."""
    plans = params["plans"] or {}
    differing = differing_steps([step for step in params["steps"] if step["name"] in plans], plans)
    if not differing:
        run.write(params["own_trials"], params["note"])
    run.store_used_names(params["used_names"])
    return differing


def _note_pods(rows: Sequence[Sequence[Any]] | None) -> None:
    if rows:
        from ..agent.exported_pods import note_exported_pods

        note_exported_pods(rows)


def _unmanaged_warnings(module: AnsibleModule, steps: Sequence[Step],
                        selection: Mapping[str, Any] | None) -> list[str]:
    """Return the result of ``unmanaged_warnings``, or end the execution with its error."""
    if not (selection and selection["without_input"]):
        return []
    result, has_failed = outcome_of(lambda: {WARNINGS: unmanaged_warnings(steps, selection)}, {})
    if has_failed:
        module.fail_json(**result)
    return list(result[WARNINGS])


def _command(module: str, with_diff: bool) -> tuple[Any, Any, tuple[bool, ...]]:
    """Implements ``CommandOf``."""
    if module == "prepare_node":
        from ..system import prepare_options
        from . import prepare_node
        return prepare_options.PrepareOptions, prepare_node.run, (with_diff,)
    if module == "persist_rules":
        from ..agent import agent_options
        from . import persist_rules
        return agent_options.PersistOptions, persist_rules.run, (with_diff,)
    if module == "node_agent":
        from . import node_agent
        return node_agent.NodeAgentOptions, node_agent.run, ()
    if module == "host_state":
        from . import host_state
        return host_state.HostStateOptions, host_state.run, ()
    from . import commit_guard
    return commit_guard.GuardOptions, commit_guard.run, ()
