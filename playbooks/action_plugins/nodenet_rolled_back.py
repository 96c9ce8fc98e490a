# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The last task of rollback.yml on each node. The callback ``nodenet_report`` makes a table of its results."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step


class ActionModule(Step):
    """Describe what the rollback has done."""

    ARGUMENTS = {"choice": {"type": "dict", "required": True}, "rollback": {"type": "dict", "required": True}}

    def step(self, choice: dict[str, Any], rollback: dict[str, Any]) -> dict[str, Any]:
        """Return ``outcome``: the result and the details for the table."""
        if not choice["undo"]:
            return {"outcome": [outcomes.UNCHANGED, choice["details"]]}
        details = f"{choice['details']}: {', '.join(rollback['restored']) or 'nothing to restore'}"
        if not rollback["changed"]:
            return {"outcome": [outcomes.UNCHANGED, details]}
        return {"outcome": [outcomes.CHANGED if self._task.check_mode else outcomes.ROLLED_BACK, details]}
