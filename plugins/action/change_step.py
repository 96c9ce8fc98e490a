# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``change_step``."""

from __future__ import annotations

from typing import Any

from ..modules.change_step import DOCUMENTATION
from ..plugin_utils.change.role.host_tasks import HostReview
from ..plugin_utils.change.write.runs import noting_failure
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.step import Step
from ..plugin_utils.common.variables.variable_checks import check_variables


class ActionModule(Step):
    """Check the variables of a playbook, or take a step in the review of a role."""

    ARGUMENTS = documented_arguments(DOCUMENTATION)

    def step(self, step: str) -> dict[str, Any]:
        """Return the result of the step."""
        if step == "check_variables":
            check_variables(self.variables, self._task, self._loader)
            return {}
        review = HostReview(self, self.variables)
        if step == "refuse":
            return review.refuse()
        steps = {"look": review.look, "join_modules": review.join_modules, "summarise": review.summarise}
        if step not in steps:
            raise ValueError(f"step: {step!r} is not check_variables, look, join_modules, summarise or refuse")
        return noting_failure(self.variables, steps[step])
