# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a changed workload does to traffic apart from the endpoints that its Services have in the end."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ....module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION
from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.messages import first_names
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..apply.merge import merge_ports_by_number
from ..apply.tools import Tool, tool_names
from ..apply.traffic import TRAFFIC_POLICIES
from ..controllers.slice_controller import SliceController
from ..controllers.workloads import WorkloadChange
from ..manifests.objects import ApiObject, annotations_of, labels_of, spec_of
from ..manifests.store import ObjectStore
from ..manifests.templates import Workload, declared_ports

#: The annotations that Calico and Multus read.
_NETWORK_ANNOTATIONS = ("cni.projectcalico.org/", "k8s.v1.cni.cncf.io/")
_PLACEMENT = ("affinity", "tolerations", "topologySpreadConstraints", "nodeName")


def workload_remarks(changes: Sequence[WorkloadChange], store: ObjectStore,
                     slices: SliceController) -> Iterator[Remark]:
    """Yield the remarks. A port of the nodes that moves to another workload, as by a new name, is no change."""
    old_ports = {port for change in changes for port in _node_ports(_old_template(change))}
    new_ports = {port for change in changes for port in _node_ports(_new_template(change))}
    deleted = [change.old for change in changes if change.old and change.new is None and change.old_pods]
    for change in changes:
        findings = [*_of_node_ports(change, old_ports, new_ports), *_of_annotations(change)]
        if change.new and not change.new.is_job:
            services = slices.services_selecting(change.edit.key.namespace, change.new.labels)
            services = list(filter(store.original("Service").get, services))
            findings += _of_placement(change, change.new, deleted, _with_policy_local(services, store))
            findings += _of_update(change, change.new, services)
            yield from _of_confused_ports(change, change.new, store, slices)
        for level, text, warning in findings:
            yield Remark(level, text, warning, change.edit.key, change.edit.file)


def obstacle(change: WorkloadChange) -> str:
    """Return why the old pods of a workload stay although its template changes; empty if they are replaced."""
    new, title = change.new, change.edit.key.title
    if new is None or not change.old_pods:
        return ""
    if _has_other_selector(change, new):
        return f"the API server rejects the new selector of {title}, so its old pods stay unless it is deleted first"
    is_manual = new.spec.get("paused") is True or value_at(new.spec, "updateStrategy", "type") == "OnDelete"
    if is_manual or change.edit.key.kind in ("ReplicaSet", "ReplicationController"):
        return f"{title} does not replace its pods by itself"
    return ""


_Finding = tuple[RemarkLevel, str, str]


def _has_other_selector(change: WorkloadChange, new: Workload) -> bool:
    if not new.is_built_in or not change.old_pods:
        return False
    if change.old:
        return change.old.spec.get("selector") != new.spec.get("selector")
    return not any(new.selector.items() <= labels_of(pod).items() for pod in change.old_pods.values())


def _of_update(change: WorkloadChange, new: Workload, services: list[ObjectKey]) -> Iterator[_Finding]:
    if _has_other_selector(change, new):
        yield RemarkLevel.WARNING, "spec.selector changes", obstacle(change)
    is_replaced = change.old.template != new.template if change.old else bool(change.services)
    if services and change.old_pods and is_replaced and value_at(new.spec, "strategy", "type") == "Recreate":
        yield (RemarkLevel.WARNING, "all its pods end before new ones start (strategy Recreate)",
               "they do not serve their Services during the rollout")


def _of_confused_ports(change: WorkloadChange, new: Workload, store: ObjectStore,
                       slices: SliceController) -> Iterator[Remark]:
    """Report the named target ports that a container lacks after a merge that tells ports apart only by number."""
    old = _old_template(change)
    missing = {name for container in mappings_among(spec_of(new.template).get("containers"))
               for previous in mappings_among(spec_of(old).get("containers"))
               if previous.get("name") == container.get("name") for name in _unmerged_ports(previous, container)}
    working = {(port.get("name"), port["protocol"]) for port in declared_ports(old)}
    for key in slices.services_selecting(change.edit.key.namespace, new.labels) if missing else ():
        for port in mappings_among(spec_of(store.get(key)).get("ports")):
            if (target := (port.get("targetPort"), port.get("protocol") or "TCP")) in missing:
                yield Remark(RemarkLevel.LOSS if target in working else RemarkLevel.WARNING,
                             "a container has two ports with one number",
                             f"With {tool_names([Tool.KUBECTL, Tool.HELM])}, the pods lack the target port {target[0]} "
                             f"of {key.full_name}, because ports with the same number are confused",
                             change.edit.key, change.edit.file, (key.full_name,))


def _unmerged_ports(previous: ApiObject, container: ApiObject) -> set[tuple[Any, str]]:
    """Return the name and protocol of the ports of a container that such a merge loses."""
    old, new = ([{"protocol": "TCP", **port, "port": port.get("containerPort")}
                 for port in mappings_among(item.get("ports"))] for item in (previous, container))
    wanted, merged = ({(port["name"], port["protocol"]) for port in ports if port.get("name") and port.get("protocol")}
                      for ports in (new, merge_ports_by_number(old, new, old)))
    return wanted - merged


def _of_placement(change: WorkloadChange, new: Workload, deleted: list[Workload],
                  local: list[ObjectKey]) -> Iterator[_Finding]:
    """Report pods whose nodes are a guess, if a Service with the traffic policy Local depends on these."""
    earlier = [change.old] if change.old else [] if change.old_pods else deleted
    if local and earlier and not any(_is_placed_alike(old, new) for old in earlier):
        yield (RemarkLevel.UNKNOWN, "its pods can get other nodes",
               f"it is unknown on which nodes the traffic policy Local of {_names(local)} finds an endpoint")


def _with_policy_local(services: list[ObjectKey], store: ObjectStore) -> list[ObjectKey]:
    return [key for key in services if "Local" in map(spec_of(store.get(key)).get, TRAFFIC_POLICIES)]


def _is_placed_alike(old: Workload, new: Workload) -> bool:
    if any((spec_of(old.template).get(field) or None) != (spec_of(new.template).get(field) or None)
           for field in _PLACEMENT):
        return False
    return new.is_on_each_node or (not old.is_on_each_node and old.node_selector == new.node_selector)


def _of_node_ports(change: WorkloadChange, old_ports: set[str], new_ports: set[str]) -> Iterator[_Finding]:
    old, new = _old_template(change), _new_template(change)
    uses_nodes = bool(spec_of(new).get("hostNetwork"))
    if old and new and bool(spec_of(old).get("hostNetwork")) != uses_nodes:
        yield RemarkLevel.UNKNOWN, "hostNetwork changes", "connections that use no Service are not evaluated"
    elif closed := _node_ports(old) - new_ports:
        yield (RemarkLevel.UNKNOWN, f"its pods no longer have {first_names(sorted(closed))} on their nodes",
               "clients that connect to these ports of the nodes can fail")
    elif not uses_nodes and (opened := _node_ports(new) - old_ports):
        yield (RemarkLevel.UNKNOWN, f"its pods get the hostPort {first_names(sorted(opened))}",
               "a hostPort takes connections from other programs on the node, and its rules are not evaluated")


def _of_annotations(change: WorkloadChange) -> Iterator[_Finding]:
    if change.new is None:
        return
    old, new = annotations_of(_old_template(change)), annotations_of(change.new.template)
    # A running pod also has the annotations with which the network answers.
    names = {*new, *(old if change.old else [FLOATING_IPS_ANNOTATION])}
    if changed := sorted(name for name in names
                         if str(name).startswith(_NETWORK_ANNOTATIONS) and old.get(name) != new.get(name)):
        yield (RemarkLevel.UNKNOWN, f"{first_names(changed)} changes in its template",
               "the addresses and networks of its pods are not evaluated")


def _old_template(change: WorkloadChange) -> ApiObject:
    return change.old.template if change.old else next(iter(change.old_pods.values()), {})


def _new_template(change: WorkloadChange) -> ApiObject:
    return change.new.template if change.new and change.new.replicas != 0 else {}


def _node_ports(pod: ApiObject) -> set[str]:
    """Return the ports that a Pod or a template has on its node, such as ``80/TCP``."""
    field = "containerPort" if spec_of(pod).get("hostNetwork") else "hostPort"
    return {f"{port['hostIP'] + ':' if port.get('hostIP') else ''}{port[field]}/{port['protocol']}"
            for port in declared_ports(pod) if port.get(field)}


def _names(services: list[ObjectKey]) -> str:
    return first_names([key.full_name for key in services])
