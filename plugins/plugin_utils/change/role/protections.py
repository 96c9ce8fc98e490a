# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which protections a use of a role can have. Guard and trials are on unless something rules them out."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...common.terminal import show_warning
from ...common.variables.settings import Variables, role_variables
from ..pin.window_settings import GUARD_TIMEOUT, HAS_GUARD, SERIAL, TRIES, WindowSettings

#: The strategies that finish a task on all hosts of a batch before they start the next.
_IN_STEP = ("linear", "debug", "mitogen_linear")
_PROBES = {"nodenet_probes": [], "nodenet_probe_tasks": ""}


def free_strategy(play: Any) -> str:
    """Return the strategy of a play if hosts can overtake each other with it; otherwise an empty text."""
    strategy = str(play.strategy).rpartition(".")[2]
    return "" if strategy in _IN_STEP else strategy


def window_of_use(settings: WindowSettings, variables: Variables, modules: Sequence[str], is_removal: bool,
                  is_pinned: bool) -> WindowSettings:
    """Return the settings without the protections that a use cannot have."""
    if is_removal:
        # A removal is meant to end the connections, and deletes the agent that a guard would need.
        return settings.only([SERIAL]).with_values({HAS_GUARD: False, TRIES: False})
    if not modules:
        # Probes and connections need rules, which a node that is being prepared does not have.
        settings = settings.only([SERIAL, HAS_GUARD, GUARD_TIMEOUT, "nodenet_plan"]).with_values({TRIES: False})
    if not is_pinned:
        settings = settings.with_values({"nodenet_plan": ""})
    names = dict.fromkeys(name for module in modules for name in (role_variables(module)["guard"], "node_guard"))
    own_guard = next((name for name in names if variables.read(name)), "")
    if not (demand := _demand(settings)) and settings.play.free_strategy:
        return settings.with_values({HAS_GUARD: False, TRIES: False, **_PROBES})
    if own_guard and not demand:
        return settings.with_values({HAS_GUARD: False})
    if own_guard and settings.values.get(HAS_GUARD):
        show_warning(f"{own_guard} is ignored, because with {demand} this run arms its own guard. To use yours, "
                     f"set {HAS_GUARD}: false")
    return settings


def _demand(settings: WindowSettings) -> str:
    """Return the variable with which the user has asked for batches under a guard; an empty text if none has."""
    names = ["nodenet_strict", *(name for name in (TRIES, HAS_GUARD) if name in settings.given)]
    return next((name for name in names if settings.values.get(name)), "")


def check_strategy(settings: WindowSettings, variables: Variables, is_check: bool) -> None:
    """Say that a write has no guard because of the strategy. Raises ``ValueError`` if the user has demanded one."""
    if not (strategy := settings.play.free_strategy):
        return
    cause = f"the strategy {strategy} does not keep the hosts of a batch together"
    if demand := _demand(settings):
        raise ValueError(f"{demand}: the rules are not written, because {cause}. Use the strategy linear")
    lacking = [name for name in (*_PROBES, SERIAL) if variables.raw.get(name)]
    if HAS_GUARD not in settings.given:
        lacking.insert(0, "a guard")
    if lacking:
        start = "A real run would write" if is_check else "This run writes"
        show_warning(f"{start} without {' and without '.join(lacking)}, because {cause}. Use the strategy linear")
