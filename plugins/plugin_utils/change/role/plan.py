# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saves the review of a role as a plan, and compares the input of a role with the plan to which it is pinned."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleError
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.cluster.file import ClusterFileError
from ...common.cluster.pod_names import beside_snapshot, write_pod_names
from ...common.cluster.reduce import ReducedFile
from ...common.cluster.saved_pods import saved_pod_directory
from ...common.cluster.snapshot import SnapshotFolder
from ...common.node.rule_request import reduced_cluster
from ...common.report.values import first_of
from ...common.runtime.private_names import task_of
from ...common.runtime.running_playbook import running_playbook
from ...common.runtime.templating import evaluate
from ...common.variables.variable_origin import variables_of_play
from ..look.node_plan import NodePlan, plain
from ..pin.end_state import end_state_pins
from ..pin.pins import input_pins, pins_of
from ..pin.window import less_protection
from ..pin.window_settings import with_protections_of_play
from ..records.host_changes import Pins
from ..records.store import ReviewStore, file_name
from ..report.write import write_review
from .playbook_uses import role_uses
from .steps import RoleSteps
from .uses import UseReview


def remove_last_review(role: RoleSteps) -> None:
    """Remove the review of an earlier command, unless this one is pinned to it."""
    with ReviewStore.locked() as store:
        if file_name(role.name) not in store.names.get(role.report_folder, ()):
            store.claim_files(role.report_folder, role.name, len(role_uses()) > 1, set(_pinned_plans(role)))


def _pinned_plans(role: RoleSteps) -> Iterator[str]:
    is_check, playbook = role.variables.raw.get("ansible_check_mode"), running_playbook()
    # The later roles of a check take part in its review.
    reviewing = [use.play for use in role_uses() if is_check and use.distance > 0]
    values = [use.value("nodenet_plan") for use in role_uses() if use.play not in reviewing]
    if playbook:
        values += [play.vars.get("nodenet_plan") for play in playbook.plays if play not in reviewing]
    if not is_check:
        # The playbook may go on with apply, which the inventory pins.
        values.append(role.variables.raw.get("nodenet_plan"))
    for value in filter(None, values):
        # If a path is not known yet, its play refuses a plan that this run has replaced.
        with suppress(AnsibleError):
            yield str(Path(str(evaluate(role.variables.templar, value))).expanduser().resolve())


def cluster_note(role: RoleSteps) -> str:
    """Return the files in ``node_cluster`` and what they were reduced to; an empty text if there are none."""
    cluster = _node_cluster(role)
    return json.dumps(cluster) if cluster else ""


def save_review(review: UseReview, folder: str, names: Sequence[str]) -> tuple[list[str], str]:
    """Write the files of a review under each name, and return the result of ``write_review``. Raises ``OSError``."""
    if not names:
        return [f"This review is not saved, because nodenet_plan names the one in {folder}"], ""
    try:
        snapshot = _shared_snapshot(review.clusters, Path(folder))
    except ClusterFileError as error:
        raise OSError(str(error)) from None
    results = [write_review(review.fleet, Path(folder), name, snapshot) for name in names]
    return results[0]


def pin_problem(role: RoleSteps) -> str:
    """Return how the protections or the cluster of a host differ from its plan; an empty text if they do not."""
    plan = role.window.plan
    if plan is None:
        return ""
    hosts = len(role.variables.raw["ansible_play_hosts_all"])
    if weaker := first_of(plan.weaker_settings(role.host, role.window.settings, hosts), ". "):
        return less_protection(weaker)
    # If the plan has no snapshot or the host has no node_cluster, only the hashes of the node's changes are compared.
    if plan.has_snapshot and plan.pins_objects(role.host) and (cluster := _node_cluster(role)):
        return plan.input_problem(cluster[1]._asdict(), is_role=True)
    return ""


def _node_cluster(role: RoleSteps) -> tuple[Any, ReducedFile] | None:
    for options in map(role.options, role.names()):
        values = options.values
        is_sent = values.get("cluster") and not boolean(values.get("remote_src"), strict=False)
        if is_sent and options.variables["cluster"] == "node_cluster" and values.get("state") != "absent":
            return values["cluster"], reduced_cluster(role.action, role.variables.raw, values["cluster"])
    return None


def _shared_snapshot(clusters: Collection[str], folder: Path) -> dict[str, Any]:
    """Store the snapshot that apply would make of ``node_cluster``, if all hosts have the same files."""
    if len(clusters) != 1 or "" in clusters:
        return {}
    files, fields = json.loads(next(iter(clusters)))
    reduced = ReducedFile(*fields)
    snapshot = SnapshotFolder(str(folder / "snapshots")).write(Path(reduced.path).read_bytes(),
                                                               saved_pod_directory(reduced.path))
    write_pod_names(beside_snapshot(snapshot.path), reduced.pod_names, snapshot.sha256)
    return {"sha256": snapshot.sha256, "path": snapshot.path,
            "source": files if isinstance(files, str) else ", ".join(map(str, files))}


def pins_of_role(role: RoleSteps, plan: NodePlan, is_later_part: bool) -> Pins:
    """Return what the review of a role pins for a host. ``is_later_part``: see ``pins_of``."""
    task = task_of(role.action)
    # These two say only where a review is.
    names = [name for name in variables_of_play(role.variables, task) if name not in ("nodenet_dir", "nodenet_plan")]
    settings = with_protections_of_play(role.window.settings, role.variables, names)
    pins = pins_of(settings, {name: role.options(name) for name in plan.results}, *plan, is_later_part=is_later_part)
    if role.use_of_node is not None:
        pins = {**pins, **end_state_pins(role.record.end_state, role.use_of_node)}
    return dict(plain({**pins, **input_pins(role.sent, plan.results),
                       "play": {"variables": names, "serial": task.get_play().serial}}))
