# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of plan.yml that determines the changes of one node."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import Demands, NodeModules
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan, plain, system_failure
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.end_state import end_state_pins
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.pins import input_pins, pins_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import later_refusals
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import WindowSettings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import OF_PLAN, save_record
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.earlier_runs import with_earlier_runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.running_batch import with_batch_warning
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.pending import FINISHED
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import shown_as_skipped
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.evaluated_once import forget_values
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import check_node_values
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.host import preview_host


class ActionModule(Step):
    """Run the modules in check mode, and record their results and errors for the report."""

    _requires_connection = True
    ARGUMENTS = {"cluster": {"type": "str", "default": ""}, "results_dir": {"type": "str", "required": True},
                 # The directory with the input of a preview.
                 "preview": {"type": "str", "default": ""}}

    def step(self, cluster: str, results_dir: str, preview: str) -> dict[str, Any]:
        """Return a task as skipped if a module has failed. The report shows the error."""
        forget_values(self.host)
        if preview:
            return shown_as_skipped(not preview_host(self, self.variables, preview, results_dir))
        settings = WindowSettings.of_host(self.host)
        current_endpoints = settings.value("nodenet_current_endpoints")
        modules = NodeModules(self, self.variables, cluster)
        modules.is_reviewed = True
        modules.include_system()
        plan = NodePlan(dict(modules.run(Demands(is_judged_later=True, review=current_endpoints))))
        modules.note_machine()
        has_failed = any(result.get("failed") for result in plan.results.values())
        pins, failure = {}, None
        if not has_failed:
            # Apply would refuse a variable that no module reads, too.
            check_node_values(self.variables)
            failure = system_failure(modules)
            plan = plan._replace(outlook=modules.outlook(plan.results, modules.needs_verdict))
            pins = plain({**pins_of(settings, {name: modules.options(name) for name in plan.results}, *plan),
                          **input_pins(modules.sent, plan.results), **end_state_pins(modules.record.end_state, 0)})
            plan = plan._replace(results=modules.with_causes(*plan))
        record = with_earlier_runs(modules, plan.record(self.host, modules.gate)._replace(
            pins=pins, system=modules.record.system_changes, has_wrong_cluster=modules.record.has_wrong_cluster))
        if failure:
            record = HostChanges(self.host, error=failure["msg"])
        record = record._replace(warnings=[*record.warnings, *later_refusals(settings)])
        save_record(OF_PLAN, with_batch_warning(record, settings, self.variables))
        FINISHED.add(self.host)
        return shown_as_skipped(has_failed or bool(failure))
