# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The part of ``cluster_snapshot`` that only audits and ``explain`` need: pods, policies, and later changes."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from ....module_utils.cluster.listing import Listing
from ....module_utils.cluster.reduce import has_calico
from ...common.cluster.snapshot import Snapshot
from ...common.cluster.time_limit import TimeLimit
from ...common.cluster.workload_fields import CALICO_RESOURCES, ROUTING_RESOURCES, WORKLOAD_RESOURCES
from ...common.files import file_errors
from ...common.run_store import run_folder
from ..workloads.api import read_workloads
from ..workloads.store import store_workloads
from .recorder import start_recorder


@dataclass
class AuditInput:
    """All methods raise ``ClusterFileError``."""

    #: The options of the task, and what it has read from the API.
    options: dict[str, Any]
    listings: dict[str, Listing]
    #: For further requests to the API. None if the task's source is all that may be used.
    limit: TimeLimit | None
    notes: list[str] = field(default_factory=list)

    def routing_objects(self) -> list[Any]:
        """Return Calico's objects about routes, which belong into the snapshot."""
        return read_workloads(self.options["api"], ROUTING_RESOURCES, self.notes, self.limit) if self.limit else []

    def record_changes(self, snapshot: Snapshot) -> str:
        """Start to record the cluster's changes if the task asks for that. Return the result ``changes``."""
        if not self.options["record_changes"] or not self.listings:
            return ""
        with file_errors("record_changes"):
            return start_recorder(run_folder(), snapshot, self.options["api"], self.options["select"],
                                  self.listings)

    def store_workloads(self, items: list[Any], selected: list[Any]) -> str:
        """Keep the selected Services, and all Pods, Namespaces and policies. Return the result ``workloads``."""
        if not self.options["workloads"]:
            return ""
        objects = [*(item for item in items if item["kind"] != "Service"),
                   *(item for item in selected if item["kind"] == "Service")]
        if self.limit:
            resources = {kind: resource for kind, resource in WORKLOAD_RESOURCES.items()
                         if kind not in CALICO_RESOURCES or has_calico(items)}
            objects = [*(item for item in objects if item["kind"] != "Pod"),
                       *read_workloads(self.options["api"], resources, self.notes, self.limit)]
        with file_errors("workloads"):
            return store_workloads(run_folder(), objects, self.notes)
