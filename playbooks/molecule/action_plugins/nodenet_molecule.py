# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a step of a user's Molecule scenario. Only the playbooks beside this directory use it."""

from __future__ import annotations

import os
from typing import Any

from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.vault import use_vault_passwords
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.scenario import Scenario


class ActionModule(ActionBase):
    """Run the step that the option ``step`` names."""

    _requires_connection = False
    _supports_check_mode = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Return whether the step has changed something."""
        use_vault_passwords(self._loader)
        scenario = Scenario(os.environ, Display().display, (task_vars or {}).get("ansible_skip_tags", ()))
        return {"changed": scenario.run(self._task.args["step"], self._task.check_mode)}
