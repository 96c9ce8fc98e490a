# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The command ``trials``: opens the connections of expectations around a write. It changes nothing on the node."""

from __future__ import annotations

import gc
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..expectations.results import as_json, from_json
from ..expectations.trials.records import TrialPhase, TrialSet
from ..expectations.trials.sending import first_trials, later_trials
from .module_exit import exit_with


def main() -> None:
    """Run a phase of a ``TrialSet``, if there is one. With ``expectations``, find its targets first."""
    module = AnsibleModule({"order": {"type": "str"}, "phase": {"type": "str"}, "expectations": {"type": "raw"}},
                           supports_check_mode=True)
    # A run creates many small objects and few reference cycles, so garbage collection only costs time.
    gc.disable()
    params = module.params
    exit_with(module, lambda: {"order": as_json(_run(from_json(params["order"]), params["phase"],
                                                     params["expectations"]))})


def _run(order: TrialSet, phase: str | None, expectations: Mapping[str, Any] | None) -> TrialSet:
    if phase in (TrialPhase.AFTER, TrialPhase.AGAIN):
        return later_trials(order, phase)
    # Only what runs before the guard is armed needs this code.
    from ..expectations.trials.clients import NodeClients
    from ..node_state.from_kernel import KernelState
    node = KernelState(read_only=True)
    if expectations:
        from ..expectations.trials.targets import TargetFinder
        from .run_module import validated_run
        from .run_objects import objects_of_run
        objects = objects_of_run(node, *validated_run(expectations["module"], expectations["options"]))
        order = TargetFinder(node, from_json(expectations["request"]), objects, order).completed_order()
    with ExitStack() as cleanup:
        return first_trials(order, NodeClients(node, order, cleanup).choices) if phase else order
