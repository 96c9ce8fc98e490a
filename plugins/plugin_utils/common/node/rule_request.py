# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns the options of a module into its arguments on a node, and its result back into the user's terms."""

from __future__ import annotations

from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.utils.display import Display

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.versions import digest, older_objects, older_warning, unpack
from ....module_utils.harms.cause import Cause
from ....module_utils.harms.harm import Harm, HarmKind, add_harms
from ....module_utils.messages import printable
from ....module_utils.reconcile.result import LAST_STAMP, NAMED_PODS, OLDER_OBJECTS
from ....module_utils.runs.module_exit import WARNINGS
from ....module_utils.state_dir import CACHE, CACHE_SUFFIX
from ..cluster.export_versions import noted_stamp, noted_versions
from ..cluster.host_nodes import node_candidates
from ..cluster.pod_names import name_endpoints
from ..cluster.reduce import ReducedFile, reduce_files
from ..cluster.sources import find_on_controller
from ..run_store import run_folder
from ..runtime.private_names import task_of
from ..runtime.transfer import ensure_on_node, remote_state_dir
from ..variables.option_variables import rewrite_messages
from ..variables.settings import Options, Variables
from .mapped_pods import MappedPods
from .run_addresses import OPTION, chooses_sources, exported_pods
from .selected_pods import SelectedPods

display = Display()


class RuleRequest(NamedTuple):
    """One run of a module."""

    options: Options
    #: What the node gets.
    arguments: dict[str, Any]
    source: ReducedFile | None

    def explained(self, result: dict[str, Any], has_verdict: bool = False) -> dict[str, Any]:
        """Return a result with its warnings, and with the names that the user knows.

        ``has_verdict``: it is that of a role's step, whose harms need no warning.
        """
        options, arguments, source = self
        if source and result.get("traffic"):
            name_endpoints(result["traffic"], source.pod_names)
        if harm := self._older_objects(result):
            _add_harm(result, harm, has_verdict)
        for change in result.get("option_changes") or ():
            if change["name"] in options.variables:
                change["variable"] = options.variables[change["name"]]
        warnings = list(result.pop(WARNINGS, None) or ())
        if source and arguments.get("state") != "absent":
            warnings += MappedPods(arguments, source.path).warnings()
            warnings += SelectedPods(arguments, source.path).warnings(result.get(NAMED_PODS, ()))
        if warnings:
            result["warnings"] = [*(result.get("warnings") or ()), *warnings]
        if source:
            # Messages name the user's files, not the copy on the node.
            given, sent = ", ".join(map(str, check_type_list(options.values["cluster"]))), arguments["cluster"][0]
            return rewrite_messages(result, lambda text: options.name_variables(text.replace(sent, given)))
        return rewrite_messages(result, options.name_variables)

    def _older_objects(self, result: dict[str, Any]) -> Harm | None:
        """Add the objects that the run takes back to a result, unless the node has done that. Return their harm."""
        module, stamp = result.pop(LAST_STAMP, ("", ""))
        older = result.get(OLDER_OBJECTS)
        if self.source and stamp:
            older = older_objects(module, noted_versions(self.source.sha256), unpack(stamp))
        if not older:
            return None
        result[OLDER_OBJECTS] = older
        # After a restore of etcd, the API has other objects each time that it is read. The node stays as it is.
        identity = digest(stamp if stamp and self.arguments.get("cluster_read_at") else older)
        return Harm(HarmKind.OLDER, HarmKind.OLDER.value, printable(older_warning(older)), Cause.OLDER_OBJECTS,
                    identity=identity)


def _add_harm(result: dict[str, Any], harm: Harm, has_verdict: bool) -> None:
    """Add a harm to a result, which has its reason as a warning only if no verdict follows."""
    add_harms(result, [harm])
    others = [warning for warning in result.get(WARNINGS) or () if warning != harm.reason]
    result[WARNINGS] = others if has_verdict else [*others, harm.reason]


class ModuleCluster(NamedTuple):
    """The objects in the files of an option ``cluster``, and the Nodes among them that a host may be."""

    file: ReducedFile
    node_candidates: list[str]


def module_cluster(action: Any, variables: Variables, options: Options) -> ModuleCluster | None:
    """Return None if a module reads no file of the controller with these options. Raises ``AnsibleActionFail``."""
    values = options.values
    state, exclusive = values.get("state") or "present", values.get("exclusive")
    removes_entries = state == "absent" and exclusive is not None and not boolean(exclusive, strict=False)
    is_read = state in ("present", "rendered") or removes_entries
    if not (is_read and values.get("cluster")) or boolean(values.get("remote_src"), strict=False):
        return None
    try:
        file = reduce_files(find_on_controller(action, "cluster", values["cluster"]), run_folder(), display.vv)
        is_own_host = not task_of(action).delegate_to and not values.get("saves")
        return ModuleCluster(file, node_candidates(file.path, values.get("node_name"), variables, is_own_host))
    except ClusterFileError as error:
        raise AnsibleActionFail(options.name_variables(str(error))) from None


class RuleRequests:
    """The requests of one execution, which share the cluster files that were sent for it."""

    def __init__(self, action: Any) -> None:
        """``action``: the plugin of the task."""
        self._action = action
        #: Where the node has each file, by its path in the node's cache.
        self._paths: dict[str, str] = {}

    def request(self, options: Options, cluster: ModuleCluster | None) -> RuleRequest:
        """Send what a module needs. Raises ``AnsibleActionFail``."""
        arguments = dict(options.values)
        if cluster is None:
            return RuleRequest(options, arguments, None)
        try:
            self._send_cluster_file(arguments, cluster.file)
            arguments.update(MappedPods(arguments, cluster.file.path).arguments(),
                             node_candidates=cluster.node_candidates)
            if chooses_sources(arguments):
                arguments[OPTION] = {**arguments.get(OPTION, {}), "pods": exported_pods(cluster.file.path)}
            # Without a candidate, the node finds its name by its addresses.
            names = cluster.node_candidates and [str(arguments.get("node_name")), *cluster.node_candidates]
            arguments.update(SelectedPods(arguments, cluster.file.path).arguments(names))
        except ClusterFileError as error:
            raise AnsibleActionFail(options.name_variables(str(error))) from None
        return RuleRequest(options, arguments, cluster.file)

    def _send_cluster_file(self, arguments: dict[str, Any], source: ReducedFile) -> None:
        """Replace ``cluster`` by a path on the node. Raises ``ClusterFileError``."""
        folder, file_name = remote_state_dir(arguments).file(CACHE), source.sha256 + CACHE_SUFFIX
        in_cache = f"{folder}/{file_name}"
        if in_cache not in self._paths:
            self._paths[in_cache], cached = ensure_on_node(self._action, source.path, source.sha256, folder, file_name)
            display.vv(f"nodenet: {file_name} {'is there' if cached else 'was sent'}")
        arguments.update(cluster=[self._paths[in_cache]], remote_src=True, cluster_sha256=source.sha256)
        if task_of(self._action).action.rpartition(".")[2] in MODULE_ORDER and (stamp := noted_stamp(source.sha256)):
            arguments["cluster_versions"] = stamp
