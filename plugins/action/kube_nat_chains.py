# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``kube_nat_chains`` and, through ``meta/runtime.yml``, of the modules for Calico's state."""

from __future__ import annotations

from functools import partial
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase

from ..module_utils.agent.last_applied import MODULE_ORDER
from ..module_utils.netfilter.nftables.own_table import INGRESS_MODULE
from ..module_utils.runs.internal_options import packed
from ..plugin_utils.change.journal.written import note_own_task
from ..plugin_utils.change.look.clearance import stop_in_later_play
from ..plugin_utils.change.look.connection import server_of
from ..plugin_utils.change.role.api_route import with_api_route
from ..plugin_utils.change.role.earlier_tasks import EarlierTasks
from ..plugin_utils.change.role.loop_items import loop_options
from ..plugin_utils.change.role.scenario_tasks import run_and_note
from ..plugin_utils.common.module_task import run_task
from ..plugin_utils.common.node.agent import execute_module
from ..plugin_utils.common.node.listed_sources import note_task_sources, request_of_own_task
from ..plugin_utils.common.node.membership import NO_NODE, lacks_node, note_host
from ..plugin_utils.common.node.rule_request import RuleRequests, module_cluster
from ..plugin_utils.common.node.run_addresses import OPTION, node_hosts, option_of_own_task
from ..plugin_utils.common.runtime.task_result import shown_as_skipped
from ..plugin_utils.common.terminal import escaping, show_warning
from ..plugin_utils.common.variables.access import NOT_THROUGH_PODS, wants_pod
from ..plugin_utils.common.variables.settings import KUBE_PROXY, Options, Variables


class ActionModule(ActionBase):
    """Send the objects of the cluster to the node, and run the module there."""

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        variables = Variables.of_task(self, task_vars)

        def run_module(options: Options) -> dict[str, Any]:
            host, module = str(variables.raw["inventory_hostname"]), self._task.action.rpartition(".")[2]
            if module in MODULE_ORDER:
                options = self.with_defaults_of_task(module, options, variables)
            changes_rules = (options.values.get("state") or "present") in ("present", "absent")
            writes = changes_rules and not self._task.check_mode
            if writes:
                stop_in_later_play(host, self._task)
            # With --check, a task stands for its write. With its own check_mode, it only asks.
            is_reviewed = changes_rules and variables.raw["ansible_check_mode"] and not options.values.get("saves")
            earlier = EarlierTasks(self._task.delegate_to or host, module, options.values)
            counts = writes or is_reviewed
            if counts:
                earlier.check()
            self.choose_connection(variables, task_vars)
            result = self._run_noted(module, options, task_vars or {}, counts)
            if writes:
                note_own_task(host, module, result)
            if counts and not result.get("failed"):
                earlier.add_this_task()
                note_task_sources(self._task.delegate_to or host, module, options.values)
            return result

        return run_task(self._task, variables, run_module)

    def _run_noted(self, module: str, options: Options, variables: dict[str, Any], counts: bool) -> dict[str, Any]:
        """``counts``: the task writes, or stands for its write. A Molecule scenario then tests its options."""
        run = partial(self.run_module, options, variables)
        if not (counts and module in MODULE_ORDER):
            return run()
        host = self._task.delegate_to or str(variables["inventory_hostname"])
        return run_and_note(self, host, module, options.values, run)

    def choose_connection(self, variables: Variables, task_vars: dict[str, Any] | None) -> None:
        """Keep the connection of the inventory, because no rules are written through a pod."""
        if wants_pod(variables.get):
            show_warning(NOT_THROUGH_PODS)

    def _is_left_out(self, options: Options, variables: Variables) -> bool:
        """A task that names its node is meant for this host, also if that has not joined yet."""
        if self._task.action.rpartition(".")[2] not in MODULE_ORDER:
            return False
        is_left_out = lacks_node(self, variables, options) and not options.values.get("node_name")
        note_host(str(variables.raw["inventory_hostname"]), is_left_out)
        return is_left_out

    def run_module(self, options: Options, variables: dict[str, Any]) -> dict[str, Any]:
        """Return the whole result of the module, with the names of the user's variables in its messages."""
        try:
            super().run(None, variables)
            if self._is_left_out(options, Variables.of_task(self, variables)):
                host = variables["inventory_hostname"]
                return {"changed": False, "is_node": False, "warnings": [f"{host}: {NO_NODE}"],
                        **shown_as_skipped()}
            cluster = module_cluster(self, Variables.of_task(self, variables), options)
            is_rule_module = self._task.action.rpartition(".")[2] in MODULE_ORDER
            of_task, export = Variables.of_task(self, variables), cluster.file.path if cluster else ""
            if is_rule_module and (hosts := node_hosts(options.values, export, self._task, of_task)) is not None:
                options.values[OPTION] = option_of_own_task(hosts, self._task, of_task)
            if self._task.action.rpartition(".")[2] == INGRESS_MODULE and OPTION in options.values:
                options.values[OPTION]["sources"] = request_of_own_task(self._task, of_task, export)
            request = RuleRequests(self).request(options, cluster)
            sent = packed(request.arguments) if is_rule_module else request.arguments
            return request.explained(execute_module(self, sent, variables))
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)

    def with_defaults_of_task(self, module: str, options: Options, variables: Variables) -> Options:
        """Return the options with the defaults that only a user's own task has. Raises ``AnsibleActionFail``."""
        values = {**options.values, **loop_options(self._task, module, options.values, variables.raw)}
        state = values.get("state", "present")
        # A removal can take the entries of a role, but ingress entries and Services are removed without a question.
        is_judged = state == "present" or (state == "absent" and module not in (INGRESS_MODULE, KUBE_PROXY))
        if values.get("refuse", True) and is_judged:
            server = with_api_route(server_of(self, variables), [module], variables)
            values["default_refusal"] = {"connection": server,
                                         "remembers": boolean(values.get("remember"), strict=False)}
        return options._replace(values=values)
