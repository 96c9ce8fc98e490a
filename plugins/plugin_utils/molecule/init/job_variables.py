# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the variables of ``molecule_init`` that describe the job of a preview."""

from __future__ import annotations

from typing import Any

from ...common.variables.preview_variables import APPLIED, DELETED, NAMESPACE, preview_variable
from ...common.variables.resolver import resolve
from ...common.variables.settings import Variables

RENDER_COMMAND = "nodenet_proposed_command"


def job_variables(variables: Variables) -> dict[str, Any]:
    """Return the variables for the job; none if no job is asked for. Raises ``ValueError``."""
    values = {name: resolve(variables, name)
              for name in (APPLIED, DELETED, NAMESPACE, RENDER_COMMAND, "nodenet_saves", "nodenet_refuse")}
    if values[RENDER_COMMAND] and not values[APPLIED]:
        raise ValueError(f"{RENDER_COMMAND} needs {APPLIED}: the directories in which the command runs")
    if not preview_variable(variables):
        return {}
    return {name: value for name, value in values.items() if value}
