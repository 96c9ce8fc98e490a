# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the policies that treat pods differently after their labels or ports change, or a Service gets other pods.

It evaluates the selectors of Kubernetes, Calico and Cilium. What a policy then does to a connection stays unknown.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.cluster.calico_selector import selects
from ....module_utils.cluster.label_selector import NAMESPACE_LABEL, matches_labels, terms_of
from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ....module_utils.messages import first_names, one_line
from ...change.judge.remarks import Remark, unknown_remark
from ...common.cluster.object_key import ObjectKey
from ..controllers.endpoints import EndpointSource
from ..controllers.pod_index import PodIndex
from ..manifests.manifests import ObjectEdit
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.store import ObjectStore
from ..manifests.templates import declared_ports
from .field_changes import describe_fields, field_changes

_SELECTORS = ("podSelector", "endpointSelector", "fromEndpoints", "toEndpoints", "selector", "notSelector")
_PORTS = ("ports", "notPorts")
_CILIUM_NAMESPACE = "io.kubernetes.pod.namespace"
#: Policies are not nested more deeply.
_MAX_DEPTH = 8
#: The name and the number of a port of a pod.
_Port = tuple[Any, Any]


class PodChange(NamedTuple):
    """A Pod or a template before and after an edit."""

    edit: ObjectEdit
    old: ApiObject
    new: ApiObject


class _Reference(NamedTuple):
    """A selector of pods in a policy."""

    #: A mapping, or a text in Calico's syntax.
    selector: Any
    #: The ports that the policy names for these pods.
    ports: Sequence[Any]
    #: The namespace of the pods, or a selector for it. Empty stands for any.
    namespaces: Any


def is_policy(edit: ObjectEdit) -> bool:
    """Return whether an object is a network policy of any engine."""
    return edit.key.kind.endswith("NetworkPolicy")


def policy_remarks(objects: Sequence[ObjectEdit], changes: Sequence[PodChange], services: Mapping[ObjectKey, str],
                   before: ObjectStore, after: ObjectStore) -> Iterator[Remark]:
    """Yield at most one remark for each change of pods, and for each Service that none of these remarks explains.

    ``objects``: they include the policies. ``services``: those that a change affects, each with its file.
    """
    references = [(one_line(policy.key.name), reference) for policy in filter(is_policy, objects)
                  for reference in _references(policy.new or {}, policy.key.namespace)]
    if not references:
        return
    reported = {}
    for change in filter(_is_changed, changes):
        if remark := next(filter(None, (_remark(change, *pair) for pair in references)), None):
            reported[change.edit.key] = change.new
            yield remark
    old_pods, new_pods = PodIndex(before.original("Pod")), PodIndex(_final_pods(before, after, changes))
    explained = PodIndex(reported)
    for key, file in services.items():
        old, new = _behind(key, before, old_pods), _behind(key, after, new_pods)
        if old and new and old != new and not _behind(key, after, explained):
            for policy, reference in references:
                if text := _difference(reference, key.namespace, old, new):
                    yield unknown_remark(key, file, text, f"the policy {policy} treats them differently")
                    break


def _is_changed(change: PodChange) -> bool:
    return labels_of(change.old) != labels_of(change.new) or _ports(change.old) != _ports(change.new)


def _final_pods(before: ObjectStore, after: ObjectStore, changes: Sequence[PodChange]) -> dict[ObjectKey, ApiObject]:
    """Return the Pods. A running one stands for those that its workload adds, which lack the labels of others."""
    running = {change.edit.key: change.new for change in changes if change.new.get("kind") == "Pod"}
    pods = dict(after.original("Pod"))
    for key in pods.keys() - before.original("Pod"):
        owners = [ObjectKey(str(owner.get("kind")), key.namespace, str(owner.get("name")))
                  for owner in mappings_among(value_at(pods[key], "metadata", "ownerReferences"))]
        pods[key] = next((running[owner] for owner in owners if owner in running), pods[key])
    return pods


def _behind(key: ObjectKey, store: ObjectStore, pods: PodIndex) -> list[tuple[ApiObject, list[_Port]]]:
    """Return the pods that a Service selects, each with the ports to which it sends connections."""
    source = EndpointSource.of(store.get(key))
    if source is None:
        return []
    targets = sorted({target for _name, _protocol, target in source.ports}, key=str)
    return [(pod, [next((port for port in _ports(pod) if target in port), (None, target)) for target in targets])
            for pod in pods.matching(key.namespace, source.selector)]


def _difference(reference: _Reference, namespace: str, old: Sequence[tuple[ApiObject, list[_Port]]],
                new: Sequence[tuple[ApiObject, list[_Port]]]) -> str:
    """Return what changes for a selector about the pods behind a Service; empty if nothing does."""
    was_selected, is_selected = ({_selects(reference, namespace, pod) for pod, _targets in pods} for pods in (old, new))
    old_labels, new_labels = ({str(labels_of(pod)) for pod, _targets in pods} for pods in (old, new))
    is_undecided = None in is_selected and not new_labels <= old_labels
    if is_selected - was_selected or True in was_selected - is_selected or is_undecided:
        return "the pods behind it get other labels"
    old_ports, new_ports = ({port for _pod, targets in pods for port in targets} for pods in (old, new))
    if True in is_selected and new_ports - old_ports and (lost := _lost_ports(reference, old_ports, new_ports)):
        return f"the pods behind it get connections on other ports than {lost}"
    return ""


def _lost_ports(reference: _Reference, old: Collection[_Port], new: Collection[_Port]) -> str:
    """Return the numbers of the old ports for which a policy has an entry that fits none of the new ones."""
    return first_names(sorted({str(port[1]) for named in reference.ports
                               if not any(_names(named, port) for port in new) for port in old if _names(named, port)}))


def _remark(change: PodChange, policy: str, reference: _Reference) -> Remark | None:
    edit = change.edit
    was_selected, is_selected = (_selects(reference, edit.key.namespace, pod) for pod in (change.old, change.new))
    labels = field_changes(labels_of(change.old), labels_of(change.new))
    if labels and (was_selected != is_selected or is_selected is None):
        return unknown_remark(edit.key, edit.file, f"label {describe_fields(labels, with_values=True)}",
                              f"the policy {policy} selects pods by it")
    if is_selected and (lost := _lost_ports(reference, _ports(change.old), _ports(change.new))):
        return unknown_remark(edit.key, edit.file, f"port {lost} of its pods changes",
                              f"the policy {policy} names that port")
    return None


def _references(policy: ApiObject, namespace: str) -> Iterator[_Reference]:
    """Yield each selector of a policy, with the ports that the policy names for the selected pods."""
    for spec in (spec_of(policy), *mappings_among(policy.get("specs"))):
        ingress, egress = ([rule for name, rules in spec.items() if str(name).startswith(direction)
                            for rule in mappings_among(rules)] for direction in ("ingress", "egress"))
        subject = {name: value for name, value in spec.items() if not str(name).startswith(("ingress", "egress"))}
        # The policy's own pods receive connections on the ports of the ingress rules.
        yield from _references_in(subject, namespace, ports=_ports_in(ingress))
        # The peers of ingress rules are clients, so their own ports do not matter.
        yield from _references_in(ingress, namespace, ports=[])
        # The peers of an egress rule receive connections on the ports of that rule.
        for rule in egress:
            yield from _references_in(rule, namespace, ports=_ports_in(rule))


def _ports_in(rules: Any) -> list[Any]:
    """Return the ports that a rule or a list of rules names."""
    return [port for _parent, ports in _fields(rules, _PORTS) for port in _as_list(ports)]


def _references_in(part: Any, namespace: str, ports: Sequence[Any]) -> Iterator[_Reference]:
    """Yield the selectors in a part of a policy. They apply to ``namespace``, unless they have a namespace selector."""
    for parent, selectors in _fields(part, _SELECTORS):
        namespaces = parent.get("namespaceSelector")
        for selector in _as_list(selectors):
            yield _Reference(selector, ports, namespace if namespaces is None else _as_selector(namespaces))


def _fields(value: Any, names: Sequence[str], depth: int = 0) -> Iterator[tuple[ApiObject, Any]]:
    """Yield each field with one of these names, at any depth, with the mapping that has it."""
    for item in mappings_among(_as_list(value)) if depth < _MAX_DEPTH else ():
        for name, inner in item.items():
            if name in names:
                yield item, inner
            else:
                yield from _fields(inner, names, depth + 1)


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _as_selector(namespaces: Any) -> ApiObject:
    """Return a selector of namespaces. One in Calico's syntax counts as selecting all."""
    return namespaces if isinstance(namespaces, dict) else {}


def _selects(reference: _Reference, namespace: str, pod: ApiObject) -> bool | None:
    """Return whether a selector can match a pod; None if the selector is invalid."""
    labels = {**{name: str(value) for name, value in labels_of(pod).items() if value is not None},
              _CILIUM_NAMESPACE: namespace, "projectcalico.org/namespace": namespace,
              "projectcalico.org/orchestrator": "k8s",
              "projectcalico.org/serviceaccount": str(spec_of(pod).get("serviceAccountName") or "default")}
    terms = _terms(reference.selector) if isinstance(reference.selector, dict) else []
    if isinstance(reference.namespaces, dict):
        if matches_labels(reference.namespaces, {NAMESPACE_LABEL: namespace}, is_complete=False) is False:
            return False
    elif reference.namespaces not in ("", namespace) and all(term["key"] != _CILIUM_NAMESPACE for term in terms):
        return False
    if not isinstance(reference.selector, str):
        return matches_labels({"matchExpressions": terms}, labels)
    try:
        return selects(reference.selector or "all()", labels)
    except ValueError:
        return None


def _terms(selector: ApiObject) -> list[ApiObject]:
    """Return the conditions without Cilium's prefixes, and without those on labels that only Cilium knows."""
    terms = [{**term, "key": str(term.get("key")).removeprefix("k8s:").removeprefix("any:")}
             for term in terms_of(selector)]
    return [term for term in terms if not term["key"].startswith("io.cilium.")]


def _ports(pod: ApiObject) -> list[_Port]:
    return [(port.get("name"), port.get("containerPort")) for port in declared_ports(pod)]


def _names(named: Any, port: _Port) -> bool:
    """Return whether a port in a policy, which can be a name, a number or a range, includes a port of a pod."""
    if isinstance(named, dict):
        inner = mapping_in(named, "portNumber") or named
        first, last = str(inner.get("port") or inner.get("namedPort")), str(inner.get("endPort") or "")
    else:
        first, _colon, last = str(named).partition(":")
    name, number = port
    if first.isdecimal() and (last or first).isdecimal() and isinstance(number, int):
        return float(first) <= number <= float(last or first)
    return first == str(name)
