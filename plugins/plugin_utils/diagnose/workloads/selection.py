# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells why a Service has no endpoints: its selector, the readiness of its pods, or the name of a port."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, NamedTuple

from ....module_utils.cluster.kept_fields import SERVICE_LABEL
from ....module_utils.cluster.workloads import Pod
from ....module_utils.diagnosis.cause import Cause
from ....module_utils.finding import BROKEN, NOTE, Code
from ....module_utils.messages import one_line
from .objects import Selection, TargetPort

NO_MATCHING_PODS = Code(
    "no-matching-pods", NOTE, "the selector of a Service matches no pod. That is normal if it is scaled to zero",
    "Compare spec.selector of the Service with the labels of its pods, or start the pods")
PODS_NOT_READY = Code("pods-not-ready", NOTE, "a Service selects pods, but none of them is ready",
                      "Find out why with kubectl describe pod and kubectl logs")
UNKNOWN_TARGET_PORT = Code(
    "unknown-target-port", BROKEN, "`targetPort` is a name that no container of the ready pods has. It is only a note "
    "if they have another port of the Service",
    "Set targetPort of the Service to the name or number of a container's port. If the Service is not meant for these "
    "pods, correct its selector")
_MAX_NAMES = 6
#: How often the labels of a namespace are compared with a selector, for all Services together.
_MAX_COMPARISONS = 200_000
_digits = re.compile(r"\d+")


class Reason(NamedTuple):
    """Why a port of a Service has no endpoints."""

    cause: Cause
    #: The pods that it concerns.
    pods: Sequence[Pod] = ()


class PodIndex:
    """Finds pods by their labels."""

    def __init__(self, pods: Sequence[Pod]) -> None:
        self._by_label: dict[str, dict[tuple[str, str], list[Pod]]] = {}
        self._comparisons = _MAX_COMPARISONS
        for pod in (pod for pod in pods if not pod.is_terminating):
            labels = self._by_label.setdefault(pod.namespace, {})
            for label in pod.labels.items():
                labels.setdefault(label, []).append(pod)

    def select(self, namespace: str, selector: Mapping[str, str]) -> list[Pod]:
        """Return the pods that have all these labels and are not terminating."""
        labels = self._by_label.get(namespace, {})
        fewest = min((labels.get(label, []) for label in selector.items()), key=len)
        return [pod for pod in fewest if selector.items() <= pod.labels.items()]

    def corrections(self, namespace: str, selector: Mapping[str, str]) -> Iterator[dict[str, str]]:
        """Yield the selectors that match pods, and differ from this one by a typing error."""
        labels = self._by_label.get(namespace, {})
        for key, value in (label for label in selector.items() if label not in labels):
            for other_key, other_value in islice(labels, self._comparisons):
                self._comparisons -= 1
                if (key == other_key and _is_typo(value, other_value)) or (
                        value == other_value and _is_typo(key, other_key)):
                    corrected = {**{name: text for name, text in selector.items() if name != key},
                                 other_key: other_value}
                    if self.select(namespace, corrected):
                        yield corrected


def _is_typo(first: str, second: str) -> bool:
    """Return whether one letter is missing, wrong or out of place. Other numbers, as in web-2, are no mistake."""
    if abs(len(first) - len(second)) > 1 or min(len(first), len(second)) < 2 or (
            _digits.sub("", first) == _digits.sub("", second)):
        return False
    short, long = sorted((first.lower(), second.lower()), key=len)
    at = next((index for index, pair in enumerate(zip(short, long)) if pair[0] != pair[1]), len(short))
    if len(short) < len(long):
        return short[at:] == long[at + 1:]
    return short[at + 1:] == long[at + 1:] or (
        short[at:at + 2] == long[at:at + 2][::-1] and short[at + 2:] == long[at + 2:])


def usable_ports(items: Iterable[Any]) -> dict[tuple[str, str], set[str]]:
    """Return the names of the ports that have a usable endpoint, for each Service that has endpoints of any state."""
    ports: dict[tuple[str, str], set[str]] = {}
    for item in items:
        # The modules report an invalid object.
        with suppress(AttributeError, LookupError, TypeError):
            if item["kind"] != "EndpointSlice" or not item["endpoints"]:
                continue
            meta, conditions = item["metadata"], [endpoint.get("conditions") or {} for endpoint in item["endpoints"]]
            names = ports.setdefault((meta.get("namespace") or "default", meta["labels"][SERVICE_LABEL]), set())
            if any(state.get("ready") is not False or (state.get("terminating") and state.get("serving"))
                   for state in conditions):
                names.update(port.get("name") or "" for port in item["ports"])
    return ports


def why_no_endpoints(service: Selection, port: TargetPort, index: PodIndex, usable: set[str] | None) -> Reason | None:
    """Return None if the port has endpoints, or if the pods do not explain it. ``usable``: see :func:`usable_ports`."""
    if usable and port.name in usable:
        return None
    pods = index.select(service.namespace, service.selector)
    if not pods:
        # With endpoints, the last pods are terminating, or a file has only some of the pods.
        return _no_pods(service, index) if usable is None else None
    ready = [pod for pod in pods if pod.is_ready or service.publishes_unready]
    with_port = [pod for pod in pods if has_port(pod, port)]
    if ready and not with_port:
        return Reason(_unknown_port(port, pods), ready)
    return None if service.publishes_unready else _none_ready(with_port or pods)


def _no_pods(service: Selection, index: PodIndex) -> Reason:
    if meant := next(index.corrections(service.namespace, service.selector), None):
        return Reason(Cause(
            NO_MATCHING_PODS, f"the selector {selector_text(service.selector)} matches no pod, but pods have the "
            f"labels {selector_text(meant)}", fix="Correct spec.selector of the Service, or the pods' labels"))
    return Reason(Cause(NO_MATCHING_PODS, "the selector matches no pod, as after scaling to zero"))


def _unknown_port(port: TargetPort, pods: Sequence[Pod]) -> Cause:
    names = sorted({f"{known.name} ({known.port}/{known.protocol})"
                    for pod in pods for known in pod.ports if known.name})
    return Cause(UNKNOWN_TARGET_PORT, one_line(
        f"no container has a {port.protocol.upper()} port with the name {port.target}, which is the targetPort. "
        f"The pods have {', '.join(names[:_MAX_NAMES]) or 'no port with a name'}"))


def _none_ready(pods: Sequence[Pod]) -> Reason | None:
    if any(pod.is_ready for pod in pods):
        return None
    reason = Counter(pod.unready_reason for pod in pods).most_common(1)[0][0]
    example = next(pod for pod in pods if pod.unready_reason == reason)
    more = f" and {len(pods) - 1} more" if pods[1:] else ""
    text = f"the selected pods are not ready ({example.title}{more}), because {reason}"
    return Reason(Cause(PODS_NOT_READY, text), pods)


def has_port(pod: Pod, port: TargetPort) -> bool:
    """Return whether Kubernetes finds the target port in a pod. A number need not be declared."""
    return isinstance(port.target, int) or any(
        (known.name, known.protocol) == (port.target, port.protocol) for known in pod.ports)


def selector_text(selector: Mapping[str, str]) -> str:
    """Return a selector as kubectl and the API take it."""
    return one_line(",".join(f"{key}={value}" for key, value in sorted(selector.items())))
