# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the workloads of one run in files, so that the process of a host reads only the part of its node."""

from __future__ import annotations

import hashlib
import pickle
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from ....module_utils.cluster.kept_fields import MARKER_KIND
from ....module_utils.cluster.workloads import Workloads
from ...common.cluster.workload_fields import kind_of, reduce_workload
from .export_time import time_in_objects
from .findings import ClusterReport, cluster_report
from .objects import ClusterWorkloads
from .versions import versions_of

_OBJECTS, _REPORT, _VERSIONS, _TIME = "objects", "report", "versions", "time"


def store_workloads(parent: str, items: Sequence[Any], notes: Sequence[str] = ()) -> str:
    """Write a new directory in Ansible's private one for this run, and return its path. Raises ``OSError``."""
    folder = tempfile.mkdtemp(prefix="nodenet-workloads-", dir=parent)
    kept = [reduce_workload(item) if kind_of(item) else item for item in items
            if kind_of(item) or (isinstance(item, dict) and item.get("kind") == MARKER_KIND)]
    Path(folder, _OBJECTS).write_bytes(pickle.dumps((kept, list(notes))))
    Path(folder, _VERSIONS).write_bytes(pickle.dumps(versions_of(items)))
    Path(folder, _TIME).write_text(str(time_in_objects(items)))
    workloads = ClusterWorkloads(kept, notes)
    Path(folder, _REPORT).write_bytes(pickle.dumps(cluster_report(workloads, items)))
    nodes = [item for item in items if item["kind"] == "Node"]
    for node in {*(item["metadata"]["name"] for item in nodes), *workloads.pods_by_node} if workloads.all.kinds else ():
        _file_of(folder, node).write_bytes(pickle.dumps(workloads.of_node(node)))
    for item in nodes if workloads.all.kinds else ():
        # An inventory can know a node by its address or its name in DNS.
        with suppress(LookupError, TypeError, AttributeError):
            for entry in item["status"]["addresses"]:
                with suppress(FileExistsError):
                    _file_of(folder, entry["address"]).symlink_to(_file_of(folder, item["metadata"]["name"]))
    return folder


def stored_objects(folder: str) -> tuple[list[Any], list[str]]:
    """Return the arguments of ``ClusterWorkloads``. Their size grows with the cluster, so do not read them per host."""
    items, notes = pickle.loads(Path(folder, _OBJECTS).read_bytes())
    return items, notes


def stored_versions(folder: str) -> dict[str, str]:
    """Return the result of ``versions_of``. Its size grows with the cluster, so do not read it for a healthy host."""
    versions: dict[str, str] = pickle.loads(Path(folder, _VERSIONS).read_bytes())
    return versions


def stored_time(folder: str) -> float:
    """Return the result of ``time_in_objects``."""
    return float(Path(folder, _TIME).read_text())


def stored_report(folder: str) -> ClusterReport:
    """Return the findings about the cluster."""
    report: ClusterReport = pickle.loads(Path(folder, _REPORT).read_bytes())
    return report


def workloads_of_node(folder: str, *names: str) -> Workloads | None:
    """Return the part of the first node with one of these names or addresses; None without one, or without any kind."""
    for name in names:
        with suppress(FileNotFoundError):
            workloads: Workloads = pickle.loads(_file_of(folder, name).read_bytes())
            return workloads._replace(age=time.time() - workloads.read_at if workloads.read_at else 0)
    return None


def _file_of(folder: str, node: str) -> Path:
    return Path(folder, hashlib.sha256(node.encode(errors="replace")).hexdigest())
