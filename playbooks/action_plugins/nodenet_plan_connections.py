# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of verify.yml that chooses the next connections of all nodes. ``survey`` names an earlier result."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.summary import NODE
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.file import load_items, no_garbage_collection
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import ReportError, read_host
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import results_folder
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import shown_as_skipped
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import escaping
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import audits_saves
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.kubespray import kubespray_node_name
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.unverified_paths import (
    UnverifiedPathsByNode,
    unverified_paths_in,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.store import SurveyFiles
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.survey import Survey, not_measured
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import ClusterWorkloads
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.store import stored_objects


class ActionModule(ActionBase):
    """Begin a survey, or evaluate its last round."""

    _requires_connection = False

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Return the name of the survey, and whether a node has something to do."""
        super().run(tmp, task_vars)
        variables, name = Variables.of_task(self, task_vars), str(self._task.args.get("survey", ""))
        try:
            if not name and not variables.is_on("nodenet_connect"):
                return {"changed": False, **shown_as_skipped()}
            files = SurveyFiles(name)
            with no_garbage_collection():
                has_requests = files.advance() if name else _begin(files, variables, self._task.args)
        except (OSError, ValueError, ReportError) as error:
            raise AnsibleActionFail(str(error)) from None
        return {"changed": False, "survey": files.name, "has_requests": has_requests}


def _begin(files: SurveyFiles, variables: Variables, arguments: Mapping[str, Any]) -> bool:
    snapshot = arguments["snapshot"]
    nodes, unverified_paths = _audited_nodes(variables, arguments["results_dir"])
    counts = Counter(nodes.values())
    hosts = {node: host for host, node in nodes.items() if counts[node] == 1}
    survey, reason = None, "several hosts have the name of this Node"
    if audits_saves(variables):
        reason = "with nodenet_saves, no node is accessed, so nodenet_connect has no effect"
    elif not snapshot.get("path"):
        reason = "nodenet_connect needs one cluster for all hosts. Set nodenet_cluster_api or nodenet_cluster_file"
    else:
        pods = ClusterWorkloads(*stored_objects(snapshot["workloads"])).all.pods if snapshot.get("workloads") else ()
        try:
            survey = Survey(load_items(snapshot["path"]), pods, hosts.keys(), unverified_paths=unverified_paths)
        except (NetfilterError, ValueError) as error:
            reason = str(error)
    return files.begin(survey, hosts, {host: not_measured(reason) for host, node in nodes.items()
                                       if not survey or node not in hosts})


def _audited_nodes(variables: Variables, results_dir: str) -> tuple[dict[str, str], UnverifiedPathsByNode]:
    """Return the name of the Node by host, for the hosts that could be read, and their unverified paths."""
    nodes, unverified_paths, results = {}, {}, results_folder(results_dir)
    for host in variables.raw["ansible_play_hosts"]:
        modules = read_host(results / host)
        if any(not module.error for module in modules):
            summary = next((module.summary for module in modules if NODE in module.summary), {NODE: ""})
            nodes[str(host)] = summary[NODE]
            unverified_paths[summary[NODE]] = unverified_paths_in(summary)
    for host in (host for host, node in nodes.items() if not node):
        # Computing the variables of a host is slow.
        value = variables.raw["hostvars"][host].get
        nodes[host] = str(value("node_name") or kubespray_node_name(value) or host.lower())
    return nodes, unverified_paths
