# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of plan.yml that determines the changes of one node."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.modules import Demands, NodeModules
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.pending import FINISHED
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import Recorder
from ansible_collections.metal.nodenet.plugins.plugin_utils.step import Step


class ActionModule(Step):
    """Run the modules in check mode, and record their results and errors for the report."""

    _requires_connection = True
    ARGUMENTS = {"cluster": {"type": "str", "default": ""}, "results_dir": {"type": "str", "required": True},
                 "current_endpoints": {"type": "bool", "default": False}}

    def step(self, cluster: str, results_dir: str, current_endpoints: bool) -> dict[str, Any]:
        """Return a task as skipped if a module has failed. The report shows the error."""
        modules, has_failed = NodeModules(self, self.variables, cluster), False
        recorders = {name: Recorder(results_dir, self.host, name) for name in modules.names()}
        for name, result in modules.run(Demands(only_checks=True, refuse=None, review=current_endpoints)):
            recorders[name].write(result)
            has_failed |= bool(result.get("failed"))
        FINISHED.add(self.host)
        return {"skipped": has_failed}
