# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the workloads of one run in files, so that the process of a host reads only the part of its node."""

from __future__ import annotations

import hashlib
import pickle
import tempfile
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kept_fields import MARKER_KIND
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import Workloads
from ansible_collections.metal.nodenet.plugins.plugin_utils.workloads.fields import kind_of, reduce_workload
from ansible_collections.metal.nodenet.plugins.plugin_utils.workloads.findings import ClusterReport, cluster_report
from ansible_collections.metal.nodenet.plugins.plugin_utils.workloads.objects import ClusterWorkloads

_OBJECTS, _REPORT = "objects", "report"


def store_workloads(parent: str, items: Sequence[Any], nodes: Iterable[str], notes: Sequence[str] = ()) -> str:
    """Write a new directory in Ansible's private one for this run, and return its path. Raises ``OSError``."""
    folder = tempfile.mkdtemp(prefix="nodenet-workloads-", dir=parent)
    kept = [reduce_workload(item) if kind_of(item) else item for item in items
            if kind_of(item) or (isinstance(item, dict) and item.get("kind") == MARKER_KIND)]
    Path(folder, _OBJECTS).write_bytes(pickle.dumps((kept, list(notes))))
    workloads = ClusterWorkloads(kept, notes)
    Path(folder, _REPORT).write_bytes(pickle.dumps(cluster_report(workloads, items)))
    for node in {*nodes, *workloads.pods_by_node} if workloads.all.kinds else ():
        _file_of(folder, node).write_bytes(pickle.dumps(workloads.of_node(node)))
    return folder


def stored_objects(folder: str) -> tuple[list[Any], list[str]]:
    """Return the arguments of ``ClusterWorkloads``. Their size grows with the cluster, so do not read them per host."""
    items, notes = pickle.loads(Path(folder, _OBJECTS).read_bytes())
    return items, notes


def stored_report(folder: str) -> ClusterReport:
    """Return the findings about the cluster."""
    report: ClusterReport = pickle.loads(Path(folder, _REPORT).read_bytes())
    return report


def workloads_of_node(folder: str, node: str) -> Workloads | None:
    """Return the part of one node; None if the cluster has no such node, or no kind was read."""
    try:
        workloads: Workloads = pickle.loads(_file_of(folder, node).read_bytes())
    except FileNotFoundError:
        return None
    return workloads._replace(age=time.time() - workloads.read_at if workloads.read_at else 0)


def _file_of(folder: str, node: str) -> Path:
    return Path(folder, hashlib.sha256(node.encode(errors="replace")).hexdigest())
