# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the manifests and the cluster for a preview. It leaves the snapshots of plans and their baseline alone."""

from __future__ import annotations

import json
import os
import tempfile
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ...module_utils.cluster.kinds import ALL_PODS, FROM_EMPTY_LIST, kinds_read, markers, with_markers, without_markers
from ...module_utils.cluster.reduce import has_calico
from ...module_utils.pods.cluster_pods import ClusterPods
from ..common.cluster.api import ListExtras
from ..common.cluster.api_options import ApiOptions
from ..common.cluster.node_cluster import warn_if_replaced
from ..common.cluster.overlaps import find_overlaps, read_ranges
from ..common.cluster.pod_names import pod_names
from ..common.cluster.reading import save_node_cluster, save_snapshot
from ..common.cluster.reduce import compress, reduce_objects
from ..common.cluster.saved_pods import save_cluster_pods
from ..common.cluster.selection import select
from ..common.files import file_errors, write_private
from ..common.run_store import run_folder
from ..common.runtime.private_names import loader_of
from ..common.runtime.templating import as_text
from ..common.runtime.vault import use_vault_passwords
from ..common.variables.preview_variables import ManifestSources, manifest_sources, preview_variable, saves_path
from ..common.variables.settings import Variables
from .networks import networks_by_object
from .proposal.proposal import Manifests, Proposal, propose, read_manifests
from .remarks.calico_changes import CalicoChanges
from .scope import SERVICE_KINDS, ObjectDifference, difference, narrowed
from .stored import FACTS_FILE, NODES_FILE, OBJECT_FILES, PreviewFacts

_RESTART = "The preview shows the rules that kube-proxy writes after its restart"


def read_input(action: Any, variables: Variables, source: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return what stands for the snapshot in a preview. ``source``: the options of ``cluster_snapshot`` for it.

    The result has no ``path``, so no later task can take a part of the cluster for the input of the nodes.
    """
    use_vault_passwords(loader_of(action))
    reader = PreviewInput(manifest_sources(variables))
    arguments = {"dest": reader.folder}
    if source:
        warn_if_replaced(variables, source)
        return save_snapshot(action, variables, {**source, **arguments}, preview=reader)
    if result := save_node_cluster(action, variables, arguments, reader):
        return result
    if not (saves := saves_path(variables)):
        raise ValueError(f"{preview_variable(variables)} needs one cluster for all hosts. Set nodenet_cluster_file or "
                         "nodenet_cluster_api, or use the inventory plugin metal.nodenet.cluster")
    source = variables.with_values({"nodenet_cluster_file": as_text([saves])}).get("fleet_source")
    return save_snapshot(action, variables, {**source, **arguments}, {"file": "nodenet_saves"}, reader)


class PreviewInput:
    """The steps that a preview adds to ``cluster_snapshot``. They raise ``ClusterFileError`` and ``ObjectError``."""

    _manifests: Manifests
    _is_current: bool

    def __init__(self, sources: ManifestSources) -> None:
        self._sources = sources
        self.folder = tempfile.mkdtemp(prefix="nodenet-preview-", dir=run_folder())

    def read_manifests(self, api: Mapping[str, Any] | None) -> None:
        """Read the manifests. ``api``: that option, if it is the source of the cluster."""
        self._is_current = api is not None
        namespace = "" if api is None else ApiOptions(api).context.namespace
        self._manifests = read_manifests(*self._sources, assumed_namespace=namespace or "default")

    @property
    def needs_pods(self) -> bool:
        """Whether the Pods must be read. A FelixConfiguration can enable their floating IPs."""
        return self._manifests.needs_pods or "FelixConfiguration" in self._manifests.kinds

    def api_arguments(self, needs_all_pods: bool) -> dict[str, Any]:
        """Return more arguments of ``read_api``. The Services of one namespace need only the Pods there."""
        namespaces = {manifest.key.namespace for manifest in (*self._manifests.applied, *self._manifests.deleted)}
        namespaces |= self._manifests.workload_namespaces
        is_narrow = len(namespaces) == 1 and self._manifests.kinds <= SERVICE_KINDS and not needs_all_pods
        # For Helm and server-side apply, only managedFields tells which fields the last manifest had.
        return {"extras": ListExtras("The endpoints and floating IPs of the manifests are",
                                     namespaces.pop() if is_narrow else "", self._manifests.kinds)}

    def store(self, items: list[Any], read: Collection[str], options: Mapping[str, Any],
              pods: ClusterPods | None = None) -> dict[str, str]:
        """Write the input of the nodes and of the report. ``read``: the kinds that were read, also the empty ones."""
        # The API has listed all Pods that the manifests concern.
        listed = [ALL_PODS] if self._is_current and "Pod" in read else []
        listed += (item for item in items if item.get(FROM_EMPTY_LIST))
        proposal = propose([*with_markers(items, read), *listed], self._manifests, is_current=self._is_current)
        before, after = (select(without_markers(side), options["select"]) for side in (proposal.before, proposal.after))
        objects = narrowed(_reduced_difference(before, after))
        notes = [*proposal.notes, *([_RESTART] if "ConfigMap" in objects.changed_kinds else ()),
                 *_new_overlaps(before, after)]
        facts = PreviewFacts(_manifests_of(proposal), proposal.placeholders, proposal.not_evaluated, notes,
                             sorted(objects.changed_kinds), has_calico(items), pod_names([*before, *after]),
                             proposal.remarks, CalicoChanges(proposal.before, proposal.after).empty_pools(),
                             networks_by_object(proposal))
        # Both sides have the markers, because a kind can be empty on one of them.
        parts = objects._replace(same=[*objects.same, *markers({*read, *kinds_read(items)})])
        files = {**dict(zip(OBJECT_FILES, parts)),
                 NODES_FILE: [item for item in (*objects.same, *objects.only_before) if item["kind"] == "Node"]}
        with file_errors("preview"):
            for name, content in files.items():
                write_private(os.path.join(self.folder, name), compress("the cluster or a manifest", content))
            write_private(os.path.join(self.folder, FACTS_FILE), json.dumps(facts).encode())
            save_cluster_pods(os.path.join(self.folder, NODES_FILE), pods or ClusterPods.of(items))
        return {"preview": self.folder}


def _reduced_difference(before: Sequence[Any], after: Sequence[Any]) -> ObjectDifference:
    """Return the difference in the fields that modules read. Most objects are reduced only once."""
    whole = difference(before, after)
    rest = difference(reduce_objects(whole.only_before), reduce_objects(whole.only_after))
    return rest._replace(same=[*reduce_objects(whole.same), *rest.same])


def _manifests_of(proposal: Proposal) -> list[dict[str, Any]]:
    return [{"kind": change.kind, "namespace": change.namespace, "name": change.name, "file": change.file,
             "action": change.action.value, "services": list(change.services)} for change in proposal.changes]


def _new_overlaps(before: list[Any], after: list[Any]) -> list[str]:
    old, new = (find_overlaps(read_ranges(items)) for items in (before, after))
    return [text for text in new if text not in old]
