# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ``main()`` of every module that changes rules."""

from __future__ import annotations

import gc
from collections.abc import Mapping
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..agent.earlier_runs import last_configuration
from ..agent.last_applied import has_configuration
from ..agent.pod_service import follow_pods_if_needed, stays_missing
from ..netfilter.nftables.own_table import PREFIXES
from ..reconcile.definition import ModuleDefinition
from ..reconcile.states import ModuleOptions
from ..runs.internal_options import unpacked
from ..runs.module_exit import WARNINGS, exit_with
from ..runs.module_run import run_once
from ..state_dir import StateDir


def run_module(module: AnsibleModule, definition: ModuleDefinition[ModuleOptions]) -> None:
    """Run a module that changes rules, and exit with its result or error."""
    # A run creates many small objects and no reference cycles, so garbage collection only costs time.
    gc.disable()
    warnings: list[str] = []

    def run() -> dict[str, Any]:
        params = unpacked(module.params, definition.options.argument_spec())
        params["remember"] = params["remember"] or _updates_stored(definition.name, params)
        result = run_once(definition, params, module.check_mode, warnings)
        if definition.name not in PREFIXES or params["state"] not in ("present", "absent") or params["saves"]:
            return result
        result["changed"] = result["changed"] or stays_missing(params["state_dir"])
        if not module.check_mode:
            follow_pods_if_needed(params["state_dir"], warnings.append)
        return result

    exit_with(module, run, **{WARNINGS: warnings})


def _updates_stored(module: str, params: Mapping[str, Any]) -> bool:
    """Return whether a task must replace the node's last-applied configuration, or healing would undo the task."""
    if params["state"] not in ("present", "absent") or params["saves"]:
        return False
    state_dir = StateDir(params["state_dir"])
    if not has_configuration(state_dir, module):
        return False
    if params["state"] == "absent" or not params["families"] or not params.get("exclusive", True):
        return True
    # To store this task would end the healing of the other family. See ``check_left_out_families``.
    return last_configuration(state_dir, module, params["guard"] is not None).families() <= set(params["families"])
