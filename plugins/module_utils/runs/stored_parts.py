# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells a removal what earlier runs have left on the node. The variables may no longer name all of it."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any

from ..agent.earlier_runs import last_configuration
from ..agent.last_applied import MODULE_ORDER, has_configuration
from ..agent.last_input import recorded_params
from ..agent.own_entries import needs_service
from ..agent.pod_entries import read_unstored
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.process import find_tool, run_tool
from ..reconcile.owner import SERVICE_MODULE
from ..state_dir import StateDir, read_text
from ..system.unit_texts import FOLLOW_SERVICE, RESTORE
from ..system.units import service_manager


def stored_parts(state_dir: StateDir) -> dict[str, Any]:
    """Return ``modules`` and ``unit_dir``; nothing if the node has neither. Raises ``NewerFormatError``."""
    modules = {module: _describe(state_dir, module) for module in MODULE_ORDER if _has_written(state_dir, module)}
    unit_dir = _unit_dir(state_dir)
    return {"modules": modules, "unit_dir": unit_dir} if modules or unit_dir else {}


def _has_written(state_dir: StateDir, module: str) -> bool:
    if has_configuration(state_dir, module):
        return True
    # kube-proxy may have taken back Services that no run has stored.
    return module != SERVICE_MODULE and bool(recorded_params(module) or read_unstored(state_dir, module).params)


def _describe(state_dir: StateDir, module: str) -> dict[str, Any]:
    """Return where the rules of a module are, and whether they need the service for pods."""
    stored = last_configuration(state_dir, module, guarded=True)
    if stored.params is None:
        stored = read_unstored(state_dir, module)
    params = stored.params or recorded_params(module)
    return {"families": sorted(stored.families()), "needs_service": needs_service(params),
            "places": {"backend": sorted({*stored.backends().values()}),
                       **{name: [params[name]] for name in ("mode", "dataplane") if params.get(name)}}}


def _unit_dir(state_dir: StateDir) -> str:
    """Return the directory of the units that use this state directory; empty if systemd knows none."""
    if service_manager() != "systemd":
        return ""
    for name in (RESTORE, FOLLOW_SERVICE):
        # The step that removes the units reports a systemd that does not answer.
        with suppress(NetfilterError):
            argv = [find_tool("systemctl") or "systemctl", "show", "--property=FragmentPath", "--value", name]
            path = run_tool(argv).stdout.strip()
            text = (read_text(path) or "") if path else ""
            if text.startswith("# Written by the role metal.nodenet.") and f"--state-dir {state_dir.path} " in text:
                return os.path.dirname(path)
    return ""
