# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``packet_trace`` and, through ``meta/runtime.yml``, of the other modules that send no files."""

from __future__ import annotations

from typing import Any

from ansible.plugins.action import ActionBase

from ..plugin_utils.common.report.diff import without_hidden_diff
from ..plugin_utils.common.runtime.python import run_on_node
from ..plugin_utils.common.terminal import escaping


class ActionModule(ActionBase):
    """Run the module with a Python that is new enough."""

    _supports_async = True

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        super().run(tmp, task_vars)
        return without_hidden_diff(run_on_node(self, None, self._task.args, task_vars), self._task)
