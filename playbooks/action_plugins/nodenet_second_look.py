# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of verify.yml that chooses the nodes for a second look, and gives their pods time to start or to end."""

from __future__ import annotations

import time
from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import resolve
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.second_look import plan_second_look


class ActionModule(Step):
    """Wait only if there is something to look at."""

    ARGUMENTS = {"snapshot": {"type": "dict", "required": True}}
    READS_VARIABLES = False

    def step(self, snapshot: dict[str, Any]) -> dict[str, Any]:
        """Return the hosts."""
        hosts = plan_second_look(self.variables, snapshot)
        if hosts:
            time.sleep(max(0, resolve(self.variables, "nodenet_recheck_delay")))
        return {"hosts": hosts}
