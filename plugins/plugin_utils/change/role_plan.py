# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saves the review of a role as a plan, and compares the input of a role with the plan to which it is pinned."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils.cluster.file import ClusterFileError
from ..common.cluster.pod_names import beside_snapshot, write_pod_names
from ..common.cluster.reduce import ReducedFile
from ..common.cluster.snapshot import SnapshotFolder
from ..common.host_notes import HostNotes
from ..common.node.rule_request import reduced_cluster
from ..common.report.earlier_files import remove_report
from ..common.report.values import first_of
from .decision import NodePlan
from .pins import note_pins
from .report.fleet import Fleet
from .report.write import write_review
from .role_steps import RoleSteps
from .window import less_protection
from .window_settings import HAS_SETTINGS

#: The files in ``node_cluster`` of each host, and what they were reduced to. Empty for a host with another input.
_CLUSTERS = HostNotes("reviewed-clusters")


def remove_review(folder: str, role: str) -> None:
    """Remove the files of the last review, so that a review that fails does not seem to have written them."""
    remove_report(Path(folder).expanduser(), _report_name(role), keep=())


def note_for_plan(role: RoleSteps, plan: NodePlan) -> None:
    """Keep what a plan pins for a host, besides its changes."""
    note_pins(role.host, role.window.settings, {name: role.options(name) for name in plan.results}, *plan)
    cluster = _node_cluster(role)
    _CLUSTERS.add(role.host, json.dumps(cluster) if cluster else "")


def save_review(fleet: Fleet, folder: str, role: str) -> tuple[list[str], str]:
    """Write the files of a review, and return the result of ``write_review``. Raises ``OSError``."""
    path = Path(folder).expanduser().resolve()
    try:
        snapshot = _shared_snapshot(list(fleet.hashes), path)
    except ClusterFileError as error:
        raise OSError(str(error)) from None
    return write_review(fleet, path, _report_name(role), {**snapshot, HAS_SETTINGS: True})


def pin_problem(role: RoleSteps) -> str:
    """Return how the protections or the cluster of a host differ from its plan; an empty text if they do not."""
    plan = role.window.plan
    if plan is None:
        return ""
    if weaker := first_of(plan.weaker_settings(role.host, role.window.settings, 1), ". "):
        return less_protection(weaker)
    # Without these two, the changes of the node show whether its input is the planned one.
    if plan.has_snapshot and not plan.is_followed(role.host) and (cluster := _node_cluster(role)):
        return plan.input_problem(cluster[1]._asdict())
    return ""


def _node_cluster(role: RoleSteps) -> tuple[Any, ReducedFile] | None:
    for options in map(role.options, role.names()):
        values = options.values
        is_sent = values.get("cluster") and not boolean(values.get("remote_src"), strict=False)
        if is_sent and options.variables["cluster"] == "node_cluster" and values.get("state") != "absent":
            return values["cluster"], reduced_cluster(role.action, role.variables.raw, values["cluster"])
    return None


def _shared_snapshot(hosts: Sequence[str], folder: Path) -> dict[str, Any]:
    """Store the snapshot that apply would make of ``node_cluster``, if all hosts have the same files."""
    clusters = {_CLUSTERS.get(host) for host in hosts}
    if len(clusters) != 1 or "" in clusters:
        return {}
    files, fields = json.loads(clusters.pop())
    reduced = ReducedFile(*fields)
    snapshot = SnapshotFolder(str(folder / "snapshots")).write(Path(reduced.path).read_bytes())
    write_pod_names(beside_snapshot(snapshot.path), reduced.pod_names, snapshot.sha256)
    return {"sha256": snapshot.sha256, "path": snapshot.path,
            "source": files if isinstance(files, str) else ", ".join(map(str, files))}


def _report_name(role: str) -> str:
    return "review" if role == "node" else f"review-{role}"
