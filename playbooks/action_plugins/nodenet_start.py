# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The first task of apply, rollback and remove."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.result import begin_result
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.near_misses import OF_ROLLBACK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import PLAYBOOK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_checks import check_variables


class ActionModule(Step):
    """Begin the result, and check the variables of all hosts."""

    def step(self) -> dict[str, Any]:
        """Return an empty result."""
        playbook, is_check = self.variables.raw[PLAYBOOK], bool(self._task.check_mode)
        # A check of the role ends with its summary.
        if playbook == "rollback" or not is_check:
            begin_result(playbook, self.variables.get("ansible_play_hosts_all"), self.variables, is_check)
        check_variables(self.variables, self._task, self._loader, is_window=playbook == "apply",
                        only=OF_ROLLBACK if playbook == "rollback" else None)
        return {}
