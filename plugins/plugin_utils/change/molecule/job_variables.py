# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the variables of ``molecule_init`` that describe the job of a preview."""

from __future__ import annotations

from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ....module_utils.messages import short_repr
from ...common.settings import Variables
from ..preview.variables import APPLIED, DELETED, manifest_paths, preview_variable

RENDER_COMMAND = "nodenet_proposed_command"


def job_variables(variables: Variables) -> dict[str, Any]:
    """Return the variables for the job; none if no job is asked for. Raises ``ValueError``."""
    values: dict[str, Any] = {name: manifest_paths(variables, name) for name in (APPLIED, DELETED)}
    for name in ("nodenet_proposed_namespace", RENDER_COMMAND):
        values[name] = variables.get(name) or ""
        if not isinstance(values[name], str):
            raise ValueError(f"{name}: {short_repr(values[name])} is not a text")
    if values[RENDER_COMMAND] and not values[APPLIED]:
        raise ValueError(f"{RENDER_COMMAND} needs {APPLIED}: the directories in which the command runs")
    if not preview_variable(variables):
        return {}
    values["nodenet_saves"] = manifest_paths(variables, "nodenet_saves")
    values["nodenet_refuse"] = list(map(str, check_type_list(variables.get("nodenet_refuse") or [])))
    return {name: value for name, value in values.items() if value}
