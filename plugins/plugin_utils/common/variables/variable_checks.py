# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks of the variables with which each playbook that changes nodes begins."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from ..selection.host_pattern import ignored_pattern
from .near_misses import refuse_near_misses_of_play
from .settings import Variables
from .unloaded_variables import check_unloaded
from .variable_values import check_playbook_values


def check_variables(variables: Variables, task: Any, loader: Any, is_window: bool = False,
                    only: Collection[str] | None = None) -> None:
    """Raise ``ValueError`` in the first batch, if the run would not do what the variables of any host ask for.

    ``is_window``: the playbook is apply. ``only``: the variables whose near misses stop the run, if not the usual ones.
    """
    # The first task of apply runs once, on another host if the first one has failed in an earlier playbook.
    if not is_window and variables.get("inventory_hostname") != variables.get("ansible_play_hosts_all")[0]:
        return
    check_playbook_values(variables)
    problem = ignored_pattern(variables, task)
    if problem:
        raise ValueError(f"{problem}. No node was changed")
    refuse_near_misses_of_play(variables, only)
    check_unloaded(variables, loader, refuses=is_window)
