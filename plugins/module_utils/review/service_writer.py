# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether the steps of a look change who writes the rules of Services.

The run's side is its steps: it has the module ``kube_nat_chains``, or tells ``persist_rules`` to leave the Services
to kube-proxy. A run that merely lacks that module, because of tags or with the role ``calico_nat``, changes no writer.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..agent.earlier_runs import read_option_records
from ..agent.last_applied import MODULE_ORDER, has_configuration
from ..agent.last_input import recorded_params
from ..node_state.from_kernel import KernelState
from ..reconcile.owner import SERVICE_MODULE, is_followed_node, running_owners
from ..reconcile.run import run_plan
from ..reconcile.writer_change import WRITER_CHANGE, WriterChange
from ..runs.module_exit import outcome_of
from ..runs.module_run import OpenResult, validated_run
from ..state_dir import StateDir


def is_kept_by_proxy(steps: Sequence[Mapping[str, Any]], state_dir: StateDir) -> bool:
    """Return whether a run without ``node_kube_nat`` must take the steps of ``node_kube_nat: false`` instead.

    A running kube-proxy keeps the Services, unless the follower is installed: that is the first step of a handover.
    The answer is also False if these steps neither write Services nor have stored ones to forget.
    """
    is_concerned = any(step["module"] == SERVICE_MODULE for step in steps) or has_configuration(
        state_dir, SERVICE_MODULE)
    return is_concerned and not is_followed_node(state_dir) and _proxy_runs()


def note_writer_change(steps: Sequence[Mapping[str, Any]], results: Mapping[str, dict[str, Any]],
                       open_results: Mapping[str, OpenResult]) -> None:
    """Add the change to the result for Services, or else to the first one. ``open_results``: those with other rules."""
    first = min((step for step in steps if step["module"] in MODULE_ORDER), default=None,
                key=lambda step: step["module"] != SERVICE_MODULE)
    if first is None or first["name"] not in results or results[first["name"]].get("failed"):
        return
    leaves = any(step["module"] == "persist_rules" and step["options"].get("leave_to_owner") for step in steps)
    if first["module"] != SERVICE_MODULE and not leaves:
        return
    params = validated_run(first["module"], first["options"])[1]
    if params["state"] != "present":
        return

    def find() -> dict[str, Any]:
        state_dir = StateDir(params["state_dir"])
        if first["module"] == SERVICE_MODULE:
            return {WRITER_CHANGE: _taken(state_dir, open_results.get(SERVICE_MODULE))}
        return {WRITER_CHANGE: _left(state_dir)}

    if change := outcome_of(find, params)[0].get(WRITER_CHANGE):
        results[first["name"]][WRITER_CHANGE] = change.value


def _taken(state_dir: StateDir, differing: OpenResult | None) -> WriterChange | None:
    """For a run that writes the Services. ``differing``: None if the node already has their rules."""
    if has_configuration(state_dir, SERVICE_MODULE):
        return None
    if _proxy_runs():
        return WriterChange.FROM_RUNNING_PROXY
    if _has_run_since_boot():
        return None
    if differing is None or any(has_configuration(state_dir, module) for module in MODULE_ORDER):
        return WriterChange.FROM_ABSENT_PROXY
    from ..trace.compare.frontends import has_proxy_rules

    changes = run_plan(differing.result.plans, differing.context).rules_changes()
    return WriterChange.FROM_ABSENT_PROXY if any(has_proxy_rules(change.before) for change in changes) else None


def _left(state_dir: StateDir) -> WriterChange | None:
    """For a run with ``node_kube_nat: false``."""
    has_services = has_configuration(state_dir, SERVICE_MODULE)
    if not (has_services or recorded_params(SERVICE_MODULE)):
        return None
    if _proxy_runs():
        return WriterChange.TO_RUNNING_PROXY if has_services else None
    # The follower goes on writing the stored Services.
    return None if has_services and is_followed_node(state_dir) else WriterChange.TO_ABSENT_PROXY


def _has_run_since_boot() -> bool:
    """A rollback removes the parameters of the last run, but restores the records of its options."""
    return bool(recorded_params(SERVICE_MODULE)) or any(read_option_records(SERVICE_MODULE).values())


def _proxy_runs() -> bool:
    return bool(running_owners(KernelState(read_only=True), has_services=True))
