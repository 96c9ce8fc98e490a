# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out before a write begins whether its modules still have the plans that were judged.

Only the hashes of the plans are needed. So all modules share one reading of the node, and nothing is traced.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ..agent.entry_session import run_entry_session
from ..agent.last_rules import offer_last_rules
from ..agent.pod_entries import POD_MODULES, read_rules_with_pods
from ..agent.session import run_session
from ..cluster.input import with_one_file
from ..netfilter.errors import NetfilterError
from ..node_state.check_mode import CheckModeState
from ..reconcile.context import RunContext
from ..reconcile.definition import ModuleDefinition
from ..reconcile.states import ModuleOptions
from ..runs.missing_input import has_no_input
from ..runs.module_run import check_input, validated_run
from ..state_dir import StateDir

#: The write has the message of each.
_ERRORS = (NetfilterError, ValueError, PermissionError)


def differing_steps(steps: Sequence[Mapping[str, Any]], plans: Mapping[str, str]) -> list[str]:
    """Return the names of the steps that have changes, but not the ``plan_sha256`` in ``plans``."""
    runs = {}
    for step in steps:
        definition, params = validated_run(step["module"], step["options"])
        if not has_no_input(definition, step["options"]):
            with suppress(*_ERRORS):
                runs[step["name"]] = definition, definition.options.from_params(with_one_file(params), True)
    if not runs:
        return []
    node = CheckModeState(max(options.lock_timeout for _definition, options in runs.values()),
                          all(options.is_audit for _definition, options in runs.values()))
    for definition, options in runs.values():
        if definition.name in POD_MODULES:
            with suppress(*_ERRORS):
                read_rules_with_pods(StateDir(options.state_dir), node)
    return [name for name, run in runs.items() if _plan_sha256(*run, node) not in ("", plans[name])]


def _plan_sha256(definition: ModuleDefinition[ModuleOptions], options: ModuleOptions, node: CheckModeState) -> str:
    """Return an empty text if the module has nothing to change, or fails."""
    with suppress(*_ERRORS):
        check_input(options)
        # A removal installs no commands, so it must not plan as if the node had them.
        context = RunContext(options, definition.tables, node if options.state == "present" else None)
        context.with_traffic, context.has_verdict = False, True
        offer_last_rules(definition, options, context.node)
        session = run_entry_session if "exclusive" in options.table() else run_session
        summary = session(definition, options, context).summary
        return summary.sha256 if summary else ""
    return ""
