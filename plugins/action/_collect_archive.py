# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin ``_collect_archive``. It runs on the controller and does not connect to the host of the task."""

from __future__ import annotations

import json
import os
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

from ..module_utils.cluster.file import ClusterFileError
from ..module_utils.cluster.kinds import kinds_read
from ..modules._collect_archive import DOCUMENTATION
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.cluster.api import read_api
from ..plugin_utils.common.cluster.file import load_items
from ..plugin_utils.common.cluster.pod_names import beside_snapshot, read_pod_names
from ..plugin_utils.common.cluster.sources import find_on_controller, load_cluster
from ..plugin_utils.common.files import file_errors
from ..plugin_utils.common.report.output import show
from ..plugin_utils.common.terminal import escaping, show_warning
from ..plugin_utils.diagnose.audit.collect import objects_to_collect, write_archive
from ..plugin_utils.diagnose.workloads.store import stored_objects


class ActionModule(ActionBase):
    """Write the cluster and the states that ``node_audit`` has kept to one archive."""

    _requires_connection = False

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Write the archive and return the module's result."""
        super().run(tmp, task_vars)
        _result, arguments = self.validate_argument_spec(argument_spec=documented_arguments(DOCUMENTATION))
        options = json.loads(json.dumps(arguments, default=str))
        snapshot, path = options["snapshot"], os.path.abspath(options["dest"])
        if not snapshot.get("path"):
            raise AnsibleActionFail("snapshot: it is not a result of cluster_snapshot. Set nodenet_cluster_file or "
                                    "nodenet_cluster_api, or use the inventory plugin metal.nodenet.cluster, or set "
                                    "the same node_cluster for all hosts")
        try:
            names = read_pod_names(beside_snapshot(snapshot["path"]), snapshot["sha256"])
            with file_errors("snapshot"):
                others, notes = stored_objects(snapshot["workloads"]) if snapshot.get("workloads") else ([], [])
            # The option kinds may have kept the audit from reading them. A file has been read completely.
            is_read = snapshot.get("workloads") and options["cluster"].get("api") is None
            if not is_read and not notes and "Pod" not in kinds_read(others):
                others += self._pods(options["cluster"])
            objects = objects_to_collect(load_items(snapshot["path"]), names, others)
            with file_errors("dest"):
                missing = write_archive(path, objects, options["hosts"])
        except ClusterFileError as error:
            raise AnsibleActionFail(str(error)) from None
        show(f"Archive: {path}")
        return {"changed": True, "path": path, "missing_hosts": missing}

    def _pods(self, source: dict[str, Any]) -> list[Any]:
        if source.get("api") is None:
            return source.get("objects") or load_cluster(find_on_controller(self, "file", source.get("file") or []))
        try:
            return read_api(**{"page_size": 500, "timeout": 60, **source["api"], "kinds": ["Pod"]}, warnings=[])[1]
        except ClusterFileError as error:
            show_warning(f"{error}. In this archive, explain knows only the pods that are endpoints")
            return []
