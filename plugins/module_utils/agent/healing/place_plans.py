# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans modules of Calico, only to learn whether an entry lacks its effect because of the place of a jump."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...felix.effects.records import MISPLACED
from ...netfilter.errors import NetfilterError
from ...reconcile.owner import owner_of
from ...state_dir import StateDir
from ..last_applied import Configuration
from .judged_places import forget_places
from .place_recorder import PlaceRecorder
from .reapply import Log, followed_objects, prepare_run


def find_misplaced(state_dir: StateDir, configurations: Sequence[Configuration], log: Log) -> list[Configuration]:
    """Return the configurations whose plan moves a jump for the sake of an entry, and log why. Nothing is written."""
    followed, misplaced = followed_objects(state_dir, configurations, log), []
    for configuration in configurations:
        try:
            reasons = _reasons(state_dir, configuration, followed)
        except (NetfilterError, ValueError, KeyError) as error:
            log(f"{configuration.module}: the place of its jumps was NOT checked: {error}")
            continue
        for reason in reasons:
            log(f"{configuration.module}: misplaced: {reason}")
        if reasons:
            forget_places(configuration.module)
            misplaced.append(configuration)
    return misplaced


def _reasons(state_dir: StateDir, configuration: Configuration, followed: dict[str, list[Any]]) -> list[str]:
    recorder = PlaceRecorder()
    context, build = prepare_run(state_dir, configuration, followed)
    dataplane = build()
    plan = dataplane.plan(context)
    is_ours = not owner_of(dataplane.other_programs, context.options.takeover).is_program
    reasons = list(dict.fromkeys(context.node.facts.get(MISPLACED, ()))) if is_ours and plan else []
    if not reasons:
        recorder.record(configuration.module, plan, is_written=False)
    return reasons
