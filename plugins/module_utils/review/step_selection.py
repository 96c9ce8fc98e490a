# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the node contradicts the steps that the controller has chosen from the variables alone."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ..agent.last_applied import MODULE_ORDER
from ..netfilter.errors import NetfilterError
from ..reconcile.result import STORED_PARTS
from ..reconcile.writer_change import KEPT_BY_PROXY
from ..runs.missing_input import check_unmanaged
from ..runs.stored_parts import stored_parts
from ..runs.stored_steps import Step
from ..state_dir import StateDir
from .service_writer import is_kept_by_proxy


def other_selection(steps: Sequence[Step], selection: Mapping[str, Any]) -> dict[str, Any]:
    """Return why the controller must choose the steps again; nothing if it need not."""
    # The steps report an invalid directory, and files of a newer release.
    with suppress(NetfilterError):
        state_dir = StateDir(selection["state_dir"])
        if selection["asks_for_proxy"] and is_kept_by_proxy(steps, state_dir):
            return {KEPT_BY_PROXY: True}
        if selection["asks_for_stored"] and (stored := stored_parts(state_dir)):
            return {STORED_PARTS: stored}
    return {}


def unmanaged_warnings(steps: Sequence[Step], selection: Mapping[str, Any]) -> list[str]:
    """Return the result of ``check_unmanaged`` for the modules that have no step. Raises what it raises."""
    states = {step["options"].get("state") for step in steps if step["module"] in MODULE_ORDER}
    return check_unmanaged(selection["without_input"], selection["state_dir"], states == {"absent"})
