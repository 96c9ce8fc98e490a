# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``_persist_rules``."""

from __future__ import annotations

from typing import Any

from ansible.plugins.action import ActionBase

from ..module_utils.runs.module_exit import WARNINGS
from ..plugin_utils.common.runtime.private_names import remove_sent_files
from ..plugin_utils.common.runtime.python import run_on_node
from ..plugin_utils.common.terminal import escaping


class ActionModule(ActionBase):
    """Run the module from the archive of the code."""

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        super().run(tmp, task_vars)
        try:
            result = run_on_node(self, None, self._task.args, task_vars)
        finally:
            remove_sent_files(self)
        if warnings := result.pop(WARNINGS, None):
            result["warnings"] = [*(result.get("warnings") or ()), *warnings]
        return result
