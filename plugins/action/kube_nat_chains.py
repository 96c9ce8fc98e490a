# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``kube_nat_chains`` and, through ``meta/runtime.yml``, of the modules for Calico's state."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

import ansible.constants as C
from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

from ..module_utils.cluster.file import ClusterFileError
from ..module_utils.commands.module_exit import WARNINGS
from ..module_utils.state_dir import CACHE, CACHE_SUFFIX
from ..plugin_utils.change.checked_ahead import Checked
from ..plugin_utils.change.loop_items import replaced_items
from ..plugin_utils.change.role_task import run_role_task
from ..plugin_utils.common.access import NOT_THROUGH_PODS, wants_pod
from ..plugin_utils.common.cluster.host_nodes import node_candidates
from ..plugin_utils.common.cluster.pod_names import name_endpoints
from ..plugin_utils.common.cluster.reduce import ReducedFile, reduce_files
from ..plugin_utils.common.cluster.sources import find_on_controller
from ..plugin_utils.common.module_task import run_task
from ..plugin_utils.common.node.agent import execute_module, run_shared
from ..plugin_utils.common.node.transfer import ensure_on_node, remote_state_dir
from ..plugin_utils.common.option_variables import rewrite_messages
from ..plugin_utils.common.settings import Options, Variables

display = Display()


class _Request(NamedTuple):
    """One run of a module."""

    options: Options
    #: What the node gets.
    arguments: dict[str, Any]
    source: ReducedFile | None


class ActionModule(ActionBase):
    """Send the objects of the cluster to the node, and run the module there."""

    #: The arguments that the node has got.
    sent_arguments: dict[str, Any]

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        variables = Variables.of_task(self, task_vars)
        if variables.get("nodenet_role_options"):
            self.choose_connection(variables, task_vars)
            return run_role_task(self, variables)

        def run_module(options: Options) -> dict[str, Any]:
            self.choose_connection(variables, task_vars)
            return self.run_module(options, task_vars or {})

        return run_task(self._task, variables, run_module)

    def choose_connection(self, variables: Variables, task_vars: dict[str, Any] | None) -> None:
        """Keep the connection of the inventory, because no rules are written through a pod."""
        if wants_pod(variables.get):
            display.warning(NOT_THROUGH_PODS)

    def run_module(self, options: Options, variables: dict[str, Any]) -> dict[str, Any]:
        """Return the whole result of the module, with the names of the user's variables in its messages."""
        try:
            super().run(None, variables)
            request = self._request(options, variables, {})
            self.sent_arguments = request.arguments
            result = execute_module(self, request.arguments, variables)
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        if "ansible_loop_var" in variables and not result.get("failed"):
            result[WARNINGS] = [*(result.get(WARNINGS) or ()), *self._replaced_items(options, variables)]
        return _explained(result, request)

    def check_modules(self, modules: Mapping[str, Options], variables: dict[str, Any]) -> dict[str, Checked]:
        """Run modules in check mode, in one execution. Those that the result lacks must run alone."""
        requests: dict[str, _Request] = {}
        paths: dict[str, str] = {}
        try:
            super().run(None, variables)
            for module, options in modules.items():
                try:
                    requests[module] = self._request(options, variables, paths)
                except AnsibleActionFail:
                    if not requests:
                        raise
                    break
            runs = [{"module": module, "options": request.arguments} for module, request in requests.items()]
            outcome = run_shared(self, "checks", {"runs": runs}, variables)
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        first = next(iter(requests))
        results = outcome.pop("checked", {})
        outcome.pop("invocation", None)
        # What Ansible has to say, or why nothing ran, belongs to the first module.
        if outcome.get("failed") or first in results:
            results[first] = {**outcome, **results.get(first, {})}
        return {module: Checked(modules[module].values, requests[module].arguments,
                                _explained(result, requests[module])) for module, result in results.items()}

    def _request(self, options: Options, variables: dict[str, Any], paths: dict[str, str]) -> _Request:
        """Send what a module needs. ``paths``: where the node has the files of this execution, by path in its cache."""
        arguments, source = dict(options.values), None
        try:
            if arguments.get("cluster") and not boolean(arguments.get("remote_src"), strict=False):
                source = self._send_cluster_file(arguments, paths)
            if source:
                is_own_host = not self._task.delegate_to and not arguments.get("saves")
                arguments["node_candidates"] = node_candidates(source.path, arguments.get("node_name"),
                                                               Variables.of_task(self, variables), is_own_host)
        except ClusterFileError as error:
            raise AnsibleActionFail(options.name_variables(str(error))) from None
        return _Request(options, arguments, source)

    def _replaced_items(self, options: Options, variables: dict[str, Any]) -> list[str]:
        """Return a warning if this item of a loop undoes the one before it. A loop can also select the node."""
        task = self._task
        place = [task.get_path(), variables.get("inventory_hostname"), task.delegate_to, self._play_context.remote_addr]
        return replaced_items(task.action.rpartition(".")[2], options.values, place, C.DEFAULT_LOCAL_TMP)

    def _send_cluster_file(self, arguments: dict[str, Any], paths: dict[str, str]) -> ReducedFile | None:
        """Replace ``cluster`` by a path on the node, and return the file that was sent.

        Returns None if the module does not read the file in this state. Raises ``ClusterFileError``.
        """
        state, exclusive = arguments.get("state") or "present", arguments.get("exclusive")
        removes_entries = state == "absent" and exclusive is not None and not boolean(exclusive, strict=False)
        if state not in ("present", "rendered") and not removes_entries:
            return None
        source = reduce_files(find_on_controller(self, "cluster", arguments["cluster"]), C.DEFAULT_LOCAL_TMP,
                              display.vv)
        folder, file_name = remote_state_dir(arguments).file(CACHE), source.sha256 + CACHE_SUFFIX
        in_cache = f"{folder}/{file_name}"
        if in_cache not in paths:
            paths[in_cache], cached = ensure_on_node(self, source.path, source.sha256, folder, file_name)
            display.vv(f"nodenet: {file_name} {'is there' if cached else 'was sent'}")
        arguments.update(cluster=[paths[in_cache]], remote_src=True, cluster_sha256=source.sha256)
        return source


def _explained(result: dict[str, Any], request: _Request) -> dict[str, Any]:
    """Return a result with its warnings, and with the names that the user knows."""
    options, arguments, source = request
    if source and result.get("traffic"):
        name_endpoints(result["traffic"], source.pod_names)
    if warnings := result.pop(WARNINGS, None):
        result["warnings"] = [*(result.get("warnings") or ()), *warnings]
    if "cluster_sha256" in arguments:
        # Messages name the user's files, not the copy on the node.
        given, sent = ", ".join(map(str, check_type_list(options.values["cluster"]))), arguments["cluster"][0]
        return rewrite_messages(result, lambda text: options.name_variables(text.replace(sent, given)))
    return rewrite_messages(result, options.name_variables)
