# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans the modules of a node as the playbook plan does, with forked modules instead of Ansible."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.commands import plan_commands
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    ExpectationRequest,
)
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import CAUSES
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_masq,
    egress_nat,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.gate_variables import gate_fields
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_settings import (
    HostExpectations,
    HostSettings,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_steps import HostSteps
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import NodeModules
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import WindowSettings
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import OUTLOOK, Recorder
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import requested_entry
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Options

MODULES = {module.__name__.rpartition(".")[2]: module
           for module in (kube_nat_chains, calico_masq, floating_ip, service_loop_block, egress_nat)}


def _settings(host, options, gate, expectations):
    steps = {name: Options(values, {}) for name, values in options.items()}
    state_dir = next((values["state_dir"] for values in options.values() if "state_dir" in values), "")
    return HostSettings(host, steps, {}, "", state_dir, False, gate, expectations, WindowSettings({}, {}), None)


class ForkedModules(NodeModules):
    """The modules on a node. ``options``: those of each module."""

    def __init__(self, node, options, expect=()):
        self._node, self.commands, self.action = node, [], None
        entries = HostExpectations(of_others=[read_expectation("entry", entry) for entry in expect])
        super().__init__(self, HostRecord(node.name), _settings(node.name, options, Gate(), entries))
        self.sent = options

    def expectation_request(self, sent):
        module, options = next(iter(sent.items()))
        entries = [requested_entry(entry, [options["node_name"]], {}) for entry in self.settings.expectations.entries]
        return ExpectationRequest(entries, [options["node_name"]]).as_argument(module, options) if entries else None

    def command(self, name, arguments):
        self.commands.append(name)
        result = self._node.run_module(plan_commands, arguments, True)
        # Users get "unknown cause" for a bug in the search.
        assert "traceback" not in result.get(CAUSES, {}), result[CAUSES]["traceback"]
        return result

    def results(self, check):
        results = {name: self._node.run_module(MODULES[name], options, check) for name, options in self.sent.items()}
        errors = [result["msg"] for result in results.values() if result.get("failed")]
        assert not errors, errors
        return results

    def plan(self):
        results = self.results(check=True)
        outlook = self.outlook(results)
        return NodePlan(self.with_causes(results, outlook), outlook)


def changes_of(plan, host, gate, shown=None):
    """Return the ``HostChanges`` of a ``NodePlan``."""
    modules = NodeModules(HostSteps(None, {}), HostRecord(host), _settings(host, {}, gate, HostExpectations()))
    return plan.changes(modules)._replace(shown=shown)


def record_plan(plan, folder, host, gate):
    """Write the results of a ``NodePlan`` as ``read_fleet`` reads them."""
    for name, result in plan.results.items():
        Recorder(str(folder), host, name).write({**gate_fields(gate, name), **result})
    if plan.outlook:
        Recorder(str(folder), host, OUTLOOK).write(plan.outlook)
