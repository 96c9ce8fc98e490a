# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The command ``trials``: opens the connections of expectations around a write. It changes no rules."""

from __future__ import annotations

import gc
from collections.abc import Mapping
from contextlib import ExitStack
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from ansible.module_utils.basic import AnsibleModule

from ..agent.commit_confirm.trial_phase import repeat, try_for_controller
from ..code_archive import MAY_STAY
from ..expectations.results import as_json, from_json
from ..expectations.trials.records import TrialPhase, TrialSet
from ..expectations.trials.sending import first_trials
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel import shared_reads
from ..runs.module_exit import exit_with
from ..state_dir import StateDir
from .resident import stay

if TYPE_CHECKING:
    from ..expectations.layout import RunObjects
    from ..expectations.trials.changed_pods import ChangedPods
    from ..node_state.state import NodeState


def main() -> None:
    """Run a phase of a ``TrialSet``. With ``expectations``, find its targets first. Without a phase, do only that.

    ``write`` selects the source pods. Its keys ``runs``, ``changing`` and ``sysctls`` have the options of each module,
    the names of those that change rules, and the sysctls that the run sets to 1.
    With ``run_id``, share the results after the write with the guard of that run.
    With ``services``, instead return their remaining ``endpoints`` now, or None if the node cannot know them.
    """
    module = AnsibleModule({"order": {"type": "str"}, "phase": {"type": "str"}, "expectations": {"type": "raw"},
                            "services": {"type": "list", "elements": "str"}, "state_dir": {"type": "path"},
                            "run_id": {"type": "str"}, "has_probes": {"type": "bool"},
                            "is_only_writer": {"type": "bool"}, "write": {"type": "raw"},
                            MAY_STAY: {"type": "bool"}}, supports_check_mode=True)
    # A run creates many small objects and few reference cycles, so garbage collection only costs time.
    gc.disable()
    params = module.params
    resident = stay() if params[MAY_STAY] else {}
    exit_with(module, partial(_answer, params), **resident)


def _answer(params: Mapping[str, Any]) -> dict[str, Any]:
    if params["services"]:
        from ..agent.commit_confirm.followed_endpoints import remaining_endpoints
        return {"endpoints": remaining_endpoints(StateDir(params["state_dir"]), params["services"])}
    if params["run_id"]:
        return {"order": as_json(try_for_controller(StateDir(params["state_dir"]), params["run_id"],
                                                    from_json(params["order"]), params["has_probes"],
                                                    params["is_only_writer"]))}
    return {"order": as_json(_run(from_json(params["order"]), params["phase"], params["expectations"],
                                  params["write"]))}


def _run(order: TrialSet, phase: str | None, expectations: Mapping[str, Any] | None,
         write: Mapping[str, Any] | None) -> TrialSet:
    if phase and phase != TrialPhase.BEFORE:
        return repeat(order, phase)
    return _before_write(order, phase, expectations, write)


@shared_reads.only_looking()
def _before_write(order: TrialSet, phase: str | None, expectations: Mapping[str, Any] | None,
                  write: Mapping[str, Any] | None) -> TrialSet:
    # A phase under the guard rarely needs this code, so it loads none of it.
    from ..expectations.trials.clients import NodeClients
    from ..node_state.from_kernel import KernelState
    node = KernelState(read_only=True)
    if expectations:
        from ..expectations.trials.targets import TargetFinder
        order = TargetFinder(node, from_json(expectations["request"]), _objects(node, expectations),
                             order).completed_order()
    if not phase:
        return order
    with ExitStack() as cleanup:
        choices = NodeClients(node, order, cleanup).choices
        if not write:
            return first_trials(order, choices)
        changed = cache(partial(_changed_pods, node, write))
        return first_trials(order, choices,
                            lambda target, pods: changed().candidates(target, pods) if pods[1:] else [pods])


def _changed_pods(node: NodeState, write: Mapping[str, Any]) -> ChangedPods:
    from ..expectations.trials.changed_pods import ChangedPods
    from ..review.joint_plans import begin_whole_run, plan_in_order
    from ..runs.module_run import validated_run
    try:
        runs = [validated_run(module, options) for module, options in write["runs"]]
        whole = begin_whole_run(runs)
        plan_in_order(whole, runs, write["changing"])
    except (NetfilterError, ValueError):
        # The write plans again, and reports the error.
        return ChangedPods(node, (), ())
    return ChangedPods(whole.node, whole.changes, write["sysctls"])


def _objects(node: NodeState, expectations: Mapping[str, Any]) -> RunObjects:
    from ..review.run_objects import objects_of_run
    from ..runs.module_run import validated_run
    return objects_of_run(node, *validated_run(expectations["module"], expectations["options"]))
