# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``change_step``."""

from __future__ import annotations

from typing import Any

from ..modules.change_step import DOCUMENTATION
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.step import Step
from ..plugin_utils.common.variable_checks import check_variables


class ActionModule(Step):
    """Check the variables of a playbook."""

    ARGUMENTS = documented_arguments(DOCUMENTATION)

    def step(self, step: str) -> dict[str, Any]:
        """Warn about misspelled variables, and fail if the run has hosts that the user has left out."""
        if step != "check_variables":
            raise ValueError(f"step: {step!r} is not check_variables")
        check_variables(self.variables, self._task, self._loader)
        return {}
