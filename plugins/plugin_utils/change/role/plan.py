# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saves the review of a role as a plan."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_list

from ....module_utils.cluster.file import ClusterFileError
from ...common.cluster.pod_names import beside_snapshot, write_pod_names
from ...common.cluster.reduce import ReducedFile
from ...common.cluster.saved_pods import saved_cluster_pods
from ...common.cluster.snapshot import SnapshotFolder
from ...common.runtime.running_playbook import running_playbook
from ...common.runtime.templating import evaluate
from ...common.variables.settings import CALICO_MODULES, Variables
from ..look.host_settings import HostSettings
from ..look.host_steps import plain
from ..look.modules import NodeModules
from ..look.node_plan import NodePlan
from ..pin.end_state import end_state_pins
from ..pin.pins import input_pins, pins_of
from ..pin.window import later_refusals
from ..records.host_changes import HostChanges
from ..records.store import ReviewStore, file_name
from ..report.containers import container_review
from ..report.window import describe_protections
from ..report.write import write_review
from ..write.running_batch import with_batch_warning
from .cluster import ClusterFacts
from .entry import HostEntry
from .playbook_uses import role_uses
from .uses import UseReview

_WITHOUT_CALICO = ("the cluster has Calico, but its rules are not in this plan. Set node_calico_nat: true to manage "
                   "them, or false to leave them out of audits, too")


def remove_last_review(variables: Variables, role: str, folder: str) -> None:
    """Remove the review of an earlier command, unless this one is pinned to it."""
    with ReviewStore.locked() as store:
        if file_name(role) not in store.names.get(folder, ()):
            store.claim_files(folder, role, len(role_uses()) > 1, set(_pinned_plans(variables)))


def _pinned_plans(variables: Variables) -> Iterator[str]:
    is_check, playbook = variables.raw.get("ansible_check_mode"), running_playbook()
    # The later roles of a check take part in its review.
    reviewing = [use.play for use in role_uses() if is_check and use.distance > 0]
    values = [use.value("nodenet_plan") for use in role_uses() if use.play not in reviewing]
    if playbook:
        values += [play.vars.get("nodenet_plan") for play in playbook.plays if play not in reviewing]
    if not is_check:
        # The inventory pins the play that writes.
        values.append(variables.raw.get("nodenet_plan"))
    for value in filter(None, values):
        # If a path is not known yet, its play refuses a plan that this run has replaced.
        with suppress(AnsibleError):
            yield str(Path(str(evaluate(variables.templar, value))).expanduser().resolve())


def save_review(review: UseReview, folder: str, names: Sequence[str]) -> tuple[list[str], str]:
    """Write the files of a review under each name, and return the result of ``write_review``. Raises ``OSError``."""
    if not names:
        return [f"This review is not saved, because nodenet_plan names the one in {folder}"], ""
    try:
        snapshot = _shared_snapshot(review.clusters, Path(folder))
    except ClusterFileError as error:
        raise OSError(str(error)) from None
    results = [write_review(review.fleet, Path(folder), name, snapshot, review.window, review.fail_on)
               for name in names]
    return results[0]


def _shared_snapshot(clusters: Collection[str], folder: Path) -> dict[str, Any]:
    """Store the snapshot of the cluster beside the plan, if all hosts have the same one."""
    if len(clusters) != 1 or "" in clusters:
        return {}
    source, fields = json.loads(next(iter(clusters)))
    reduced = ReducedFile(*fields)
    snapshot = SnapshotFolder(str(folder / "snapshots")).write(Path(reduced.path).read_bytes(),
                                                               saved_cluster_pods(reduced.path))
    write_pod_names(beside_snapshot(snapshot.path), reduced.pod_names, snapshot.sha256)
    return {"sha256": snapshot.sha256, "path": snapshot.path, "source": source,
            "services": ClusterFacts.of(reduced).services}


def as_saved(changes: HostChanges, entry: HostEntry, modules: NodeModules, plan: NodePlan,
             is_later_part: bool) -> HostChanges:
    """Return the changes of a host with the warnings about its variables, and with what a saved review has of it.

    ``plan``: that of the host's own modules. ``is_later_part``: see ``pins_of``.
    """
    settings, window_settings = modules.settings, entry.window_settings
    if not container_review():
        changes = with_batch_warning(changes, window_settings)
    if not entry.makes_plan:
        return changes
    pins = pins_of(window_settings, {name: modules.options(name) for name in plan.results}, *plan,
                   is_later_part=is_later_part)
    if settings.use_of_node is not None:
        pins = {**pins, **end_state_pins(modules.record.end_state, settings.use_of_node)}
    play = {"variables": window_settings.play.variables, "serial": window_settings.play.serial}
    warnings = [*changes.warnings, *later_refusals(window_settings)]
    if ClusterFacts.of(settings.export).has_calico and set(CALICO_MODULES) <= set(settings.without_input):
        warnings.append(_WITHOUT_CALICO)
    return changes._replace(pins=plain({**pins, **input_pins(modules.sent, plan.results), "play": play}),
                            cluster=_cluster_note(settings), protections=describe_protections(window_settings),
                            warnings=warnings, has_kept_proxy=entry.has_kept_proxy)


def _cluster_note(settings: HostSettings) -> str:
    """Return the name of the cluster's source and what it was reduced to; an empty text if there is none."""
    if not (file := settings.node_cluster):
        return ""
    files = next(options.values["cluster"] for module, options in settings.steps.items()
                 if module in settings.clusters and options.variables["cluster"] == "node_cluster")
    return json.dumps([settings.source or ", ".join(map(str, check_type_list(files))), file])
