# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of plan.yml that previews manifests for one node."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import shown_as_skipped
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.host import preview_host


class ActionModule(Step):
    """Record the results and errors of the modules for the report."""

    _requires_connection = True
    # preview: the directory with the input.
    ARGUMENTS = {"preview": {"type": "str", "required": True}, "results_dir": {"type": "str", "required": True}}

    def step(self, preview: str, results_dir: str) -> dict[str, Any]:
        """Return a task as skipped if a module has failed. The report shows the error."""
        return shown_as_skipped(not preview_host(self, self.variables.evaluated_once(), preview, results_dir))
