# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns the options of a module into its arguments on a node, and its result back into the user's terms."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

import ansible.constants as C
from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.utils.display import Display

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.versions import older_objects, older_warning, unpack
from ....module_utils.commands.module_exit import WARNINGS
from ....module_utils.messages import printable
from ....module_utils.reconcile.result import LAST_STAMP, OLDER_OBJECTS
from ....module_utils.state_dir import CACHE, CACHE_SUFFIX
from ..cluster.export_versions import noted_stamp, noted_versions
from ..cluster.host_nodes import node_candidates
from ..cluster.pod_names import name_endpoints
from ..cluster.reduce import ReducedFile, reduce_files
from ..cluster.sources import find_on_controller
from ..report.repeats import alike_on_all_nodes
from ..runtime.private_names import task_of
from ..runtime.transfer import ensure_on_node, remote_state_dir
from ..variables.evaluated_once import evaluated_once
from ..variables.option_variables import rewrite_messages
from ..variables.settings import Options, Variables
from .mapped_pods import MappedPods

display = Display()


class RuleRequest(NamedTuple):
    """One run of a module."""

    options: Options
    #: What the node gets.
    arguments: dict[str, Any]
    source: ReducedFile | None
    #: Whether a role or playbook of the collection runs the module.
    is_of_collection: bool = False

    def explained(self, result: dict[str, Any]) -> dict[str, Any]:
        """Return a result with its warnings, and with the names that the user knows."""
        options, arguments, source, is_of_collection = self
        if source and result.get("traffic"):
            name_endpoints(result["traffic"], source.pod_names)
        if source and LAST_STAMP in result:
            _add_older_objects(result, source)
        for change in result.get("option_changes") or ():
            if change["name"] in options.variables:
                change["variable"] = options.variables[change["name"]]
        warnings = list(result.pop(WARNINGS, None) or ())
        if source and arguments.get("state") != "absent":
            warnings += MappedPods(arguments, source.path).warnings()
        if warnings:
            result["warnings"] = [*(result.get("warnings") or ()), *warnings]
        if is_of_collection:
            result = alike_on_all_nodes(result)
        if source:
            # Messages name the user's files, not the copy on the node.
            given, sent = ", ".join(map(str, check_type_list(options.values["cluster"]))), arguments["cluster"][0]
            return rewrite_messages(result, lambda text: options.name_variables(text.replace(sent, given)))
        return rewrite_messages(result, options.name_variables)


def _add_older_objects(result: dict[str, Any], source: ReducedFile) -> None:
    module, stamp = result.pop(LAST_STAMP)
    if older := older_objects(module, noted_versions(source.sha256), unpack(stamp)):
        result[OLDER_OBJECTS] = older
        result[WARNINGS] = [*(result.get(WARNINGS) or ()), printable(older_warning(older))]


def reduced_cluster(action: Any, variables: Mapping[str, Any], paths: Any) -> ReducedFile:
    """Return the objects in the files of an option ``cluster``. Raises ``ClusterFileError``.

    All tasks of a role get the objects that its first task has read, also if somebody replaces the files.
    """
    return ReducedFile(*evaluated_once(variables, f"cluster {paths}", lambda: reduce_files(
        find_on_controller(action, "cluster", paths), C.DEFAULT_LOCAL_TMP, display.vv)))


class RuleRequests:
    """The requests of one execution, which share the cluster files that were sent for it."""

    def __init__(self, action: Any, variables: Mapping[str, Any]) -> None:
        """``action``: the plugin of the task."""
        self._action, self._variables = action, variables
        #: Where the node has each file, by its path in the node's cache.
        self._paths: dict[str, str] = {}

    def request(self, options: Options) -> RuleRequest:
        """Send what a module needs. Raises ``AnsibleActionFail``."""
        arguments, source = dict(options.values), None
        try:
            if arguments.get("cluster") and not boolean(arguments.get("remote_src"), strict=False):
                source = self._send_cluster_file(arguments)
            if source:
                arguments.update(MappedPods(arguments, source.path).arguments())
                is_own_host = not task_of(self._action).delegate_to and not arguments.get("saves")
                variables = Variables.of_task(self._action, self._variables)
                arguments["node_candidates"] = node_candidates(source.path, arguments.get("node_name"), variables,
                                                               is_own_host)
        except ClusterFileError as error:
            raise AnsibleActionFail(options.name_variables(str(error))) from None
        return RuleRequest(options, arguments, source, bool(self._variables.get("nodenet_role_options")))

    def _send_cluster_file(self, arguments: dict[str, Any]) -> ReducedFile | None:
        """Replace ``cluster`` by a path on the node, and return the file that was sent.

        Returns None if the module does not read the file in this state. Raises ``ClusterFileError``.
        """
        state, exclusive = arguments.get("state") or "present", arguments.get("exclusive")
        removes_entries = state == "absent" and exclusive is not None and not boolean(exclusive, strict=False)
        if state not in ("present", "rendered") and not removes_entries:
            return None
        source = reduced_cluster(self._action, self._variables, arguments["cluster"])
        folder, file_name = remote_state_dir(arguments).file(CACHE), source.sha256 + CACHE_SUFFIX
        in_cache = f"{folder}/{file_name}"
        if in_cache not in self._paths:
            self._paths[in_cache], cached = ensure_on_node(self._action, source.path, source.sha256, folder, file_name)
            display.vv(f"nodenet: {file_name} {'is there' if cached else 'was sent'}")
        arguments.update(cluster=[self._paths[in_cache]], remote_src=True, cluster_sha256=source.sha256)
        if task_of(self._action).action.rpartition(".")[2] in MODULE_ORDER and (stamp := noted_stamp(source.sha256)):
            arguments["cluster_versions"] = stamp
        return source
