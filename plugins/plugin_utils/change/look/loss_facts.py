# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds what only the controller knows about missing Services and pods, and keeps each node's answer for all verdicts.

A verdict can be about one batch or one host, but the pods of a missing Service can be on any node.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.agent.pod_entries import POD_MODULES
from ....module_utils.harms.cause import Cause
from ....module_utils.harms.harm import Harm, HarmKind, add_harms
from ....module_utils.pods.cluster_pods import ClusterPods, PodLocation
from ....module_utils.pods.selection import selected_pods
from ....module_utils.reconcile.outlook_fields import FLOATING_IPS, FoundCauses, MissingService
from ....module_utils.reconcile.result import DROPPED
from ...common.cluster.listed_services import unlisted_services
from ...common.cluster.reduce import ReducedFile
from ...common.cluster.saved_pods import noted_cluster_pods
from ...common.node.exported_pods import ExportedPods
from ...common.variables.settings import KUBE_PROXY
from ..judge.missing_services import Witness
from ..records.witnesses import note_witness
from .host_settings import HostSettings

_Sent = Mapping[str, Mapping[str, Any]]


def note_unchanged_services(settings: HostSettings, result: Mapping[str, Any]) -> None:
    """Note a host that has the Services of its input already. ``result``: that of their module."""
    is_other_input = settings.steps[KUBE_PROXY].values.get("state") == "absent" or result.get("followed")
    if not (is_other_input or any(result.get(key) for key in ("plan_sha256", "failed", "not_compared"))):
        note_witness(settings.host, Witness(settings.node_names(KUBE_PROXY), {}, True))


def add_dropped_entries(module: str, settings: HostSettings, sent: Mapping[str, Any], result: dict[str, Any]) -> None:
    """Give a module's result a harm for each of its ``dropped_entries`` that has a pod on this host."""
    for name, selector, has_pod in result.pop(DROPPED, ()):
        exported = selected_pods(noted_cluster_pods(sent.get("cluster_sha256") or ""), [selector]).get(selector, ())
        if has_pod or any(pod.node in settings.node_names(module) for pod in exported):
            reason = f"the edit takes it from {selector}, which runs and would get its rule"
            add_harms(result, [Harm(HarmKind.DROPPED, name, reason, Cause.EDIT)])


def own_exported_pods(settings: HostSettings) -> list[list[Any]]:
    """Return the fields of a ``SelectedPod`` for each pod of a host, if it has a module whose entries can name pods."""
    module = next((module for module in POD_MODULES if module in settings.clusters), "")
    if not module:
        return []
    pods, nodes = noted_cluster_pods(settings.checksums[module]), settings.node_names(module)
    return [[name, "", sorted(pod.addresses.values()), pods.uids.get(name, "")]
            for name, fields in sorted(pods.pods.items()) if (pod := PodLocation(*fields)).node in nodes]


def add_export_facts(found: FoundCauses, settings: HostSettings, sent: _Sent, outlook: Mapping[str, Any],
                     is_followed: bool) -> None:
    """Complete what a node has found. ``sent``: the arguments of each module. A followed node ignores the export."""
    found["is_removal"] = settings.is_removal
    if old_pods := outlook.get("before", {}).get(FLOATING_IPS, {}).values():
        pods = noted_cluster_pods(sent.get("floating_ip", {}).get("cluster_sha256") or "")
        found["exported_pods"] = sorted(pods.names_by_address().keys() & old_pods)
    if is_followed or "service_losses" not in found:
        return
    missing, options = found["service_losses"]["missing"], sent[KUBE_PROXY]
    names = [*settings.node_names(KUBE_PROXY), *found["service_losses"]["own_nodes"]]
    is_inline = options.get("services") is not None or options.get("endpoint_slices") is not None
    file, reused = settings.export, set[str]()
    if missing and file and file.sha256 == options.get("cluster_sha256") and not is_inline:
        reused = _reused(missing, noted_cluster_pods(file.sha256))
        found["unlisted_services"] = unlisted_services(file.sha256, missing)
        found["unexported_endpoints"] = sorted(_unexported(missing, file) | reused)
    absent = {name: sorted({*service["absent"], *reused.intersection(service["endpoints"])})
              for name, service in missing.items()}
    note_witness(settings.host, Witness(names, absent, "services" in found))


def _reused(missing: Mapping[str, MissingService], pods: ClusterPods) -> set[str]:
    """Return the old endpoints whose address a Pod of another namespace has now. Their own must be exported."""
    namespaces = {address: name.partition("/")[0] for address, name in pods.names_by_address().items()}
    return {address for name, service in missing.items() for address in service["endpoints"]
            if pods.has_all_in(own := name.partition("/")[0]) and namespaces.get(address, own) != own}


def _unexported(missing: Mapping[str, MissingService], file: ReducedFile) -> set[str]:
    """Return the old endpoints whose Node has left the cluster, or that no Pod of an exported namespace has."""
    nodes, pods = ExportedPods.in_file(file).by_node, noted_cluster_pods(file.sha256)
    in_use = {*pods.nodes, *pods.node_names}
    return {address for name, service in missing.items() for address, node in service["endpoints"].items()
            if (node and nodes and node not in nodes)
            or (name.partition("/")[0] in pods.namespaces and address not in in_use)}
