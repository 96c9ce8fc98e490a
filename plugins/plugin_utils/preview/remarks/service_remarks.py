# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the failures of a Service that its rules do not show: they are the same, or it has none."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.messages import first_names
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..controllers.endpoints import EndpointSource
from ..controllers.hints import is_ready
from ..controllers.slice_controller import SliceController
from ..controllers.workloads import WorkloadChange
from ..manifests.objects import ApiObject, spec_of
from ..manifests.templates import Workload, declared_ports
from .workload_remarks import obstacle


class _Port(NamedTuple):
    """A port of a Service."""

    #: What clients connect to, such as ``80/TCP``.
    frontend: str
    name: str
    protocol: str
    #: The number or name of the port of the pods.
    target: Any


class ServiceState(NamedTuple):
    """A Service before or after the change."""

    service: ApiObject | None
    slices: Iterable[ApiObject]

    @property
    def ports(self) -> list[_Port]:
        """Its ports. A headless Service needs none, and then has one without a frontend."""
        ports = [_Port(f"{port.get('port')}/{port.get('protocol') or 'TCP'}", port.get("name") or "",
                       port.get("protocol") or "TCP", port.get("targetPort") or port.get("port"))
                 for port in mappings_among(spec_of(self.service).get("ports"))]
        return ports or ([_Port("", "", "", None)] if self.service else [])

    @property
    def served(self) -> dict[str, set[Any]]:
        """The frontends that have ready endpoints, with the port numbers of these."""
        ready = [item for item in self.slices if any(value_at(endpoint, "conditions", "ready") is not False
                                                     for endpoint in mappings_among(item.get("endpoints")))]
        numbers = {port.frontend: {entry.get("port") for item in ready for entry in mappings_among(item.get("ports"))
                                   if (entry.get("name") or "", entry.get("protocol") or "TCP") == port[1:3]}
                   for port in self.ports}
        return {frontend: ports for frontend, ports in numbers.items() if ports or (ready and not frontend)}


class ServiceReview:
    """One changed Service. ``workloads``: the changed ones whose pods it selects, before or after."""

    def __init__(self, key: ObjectKey, file: str, before: ServiceState, after: ServiceState,
                 controller: SliceController, workloads: Sequence[WorkloadChange]) -> None:
        self._key, self._file, self._before, self._after = key, file, before, after
        self._controller, self._workloads = controller, workloads
        self._source = EndpointSource.of(after.service)
        self._jobs = [change.new.template for change in workloads if change.new and change.new.is_job]

    def remarks(self) -> Iterator[Remark]:
        """Yield the remarks."""
        if spec_of(self._after.service).get("type") == "ExternalName":
            return
        if spec_of(self._before.service).get("clusterIP") == "None":
            yield from self._of_headless()
        yield from self._of_new_ports()
        if self._source and self._controller.has_pods(self._key.namespace):
            yield from self._of_target_ports()
            yield from self._of_rollout()

    def _of_headless(self) -> Iterator[Remark]:
        before, after = self._before.served, self._after.served
        if before and not after:
            text = "no endpoints are left" if self._after.service else "it is deleted"
            yield self._remark(RemarkLevel.LOSS, text, "clients of the headless Service find no address")
        elif "" in after:
            return
        elif lost := sorted(before.keys() - after.keys() - {""}):
            yield self._remark(RemarkLevel.LOSS, f"port {first_names(lost)} has no endpoints left",
                               f"clients of port {first_names(lost)} of the headless Service fail")
        elif moved := sorted(frontend for frontend in before.keys() & after if before[frontend] - after[frontend]):
            yield self._remark(RemarkLevel.WARNING, f"the pods get another number for port {first_names(moved)}",
                               "a headless Service translates no ports, so clients must use the new number")

    def _of_new_ports(self) -> Iterator[Remark]:
        """Report new ports without endpoints. They are no loss, because they had no clients."""
        known = {*(port.frontend for port in self._before.ports), *self._after.served}
        ports = [port for port in self._after.ports if port.frontend not in known]
        if not ports or self._jobs:
            return
        if self._source is None:
            reason = "it has no selector, and no Endpoints object or EndpointSlice has a ready address for this port"
        elif not self._new_pods:
            reason = "its selector matches no ready pod"
        else:
            reason = f"its pods have no port {first_names([f'{port.target}/{port.protocol}' for port in ports])}"
        yield self._remark(RemarkLevel.WARNING, "it is changed" if self._before.service else "it is new",
                           f"{self._key.full_name} gets no endpoints{_for(ports)}, because {reason}")

    def _of_target_ports(self) -> Iterator[Remark]:
        """Report numbers that pods do not declare. The effect is unknown if they declared the old port."""
        doubtful = {(port.target, port.protocol) for port in self._before.ports
                    if _strangers(port, self._old_pods)}
        declared = {port.frontend for port in self._before.ports if any(_declares(pod, port) for pod in self._old_pods)}
        for port in self._after.ports:
            is_lost = port.frontend in declared and isinstance(port.target, int) and bool(self._new_pods) and not any(
                _declares(pod, port) for pod in self._new_pods)
            if is_lost or ((port.target, port.protocol) not in doubtful
                           and _strangers(port, [*self._new_pods, *self._jobs])):
                yield self._remark(
                    RemarkLevel.UNKNOWN if is_lost else RemarkLevel.WARNING,
                    f"port {port.frontend} leads to port {port.target}",
                    f"{self._key.full_name} selects pods that do not declare its target port {port.target}/"
                    f"{port.protocol}. Connections to them fail unless they listen on it")

    def _of_rollout(self) -> Iterator[Remark]:
        """Report ports that fail while the new Service has the old pods. A Service changes at once."""
        worked = {port.frontend for port in self._before.ports if _works(port, self._old_pods)}
        meanwhile = self._ready_old_pods(self._source)
        ports = [port for port in self._after.ports
                 if port.frontend in worked and _works(port, self._new_pods) and not _works(port, meanwhile)]
        if not ports:
            return
        text, clients = "it changes together with its pods", f"clients of {self._key.full_name} fail{_for(ports)}"
        reasons = [obstacle(change) for change in self._workloads if self._gets_pods_from(change.new)]
        if reasons and all(reasons):
            yield self._remark(RemarkLevel.LOSS, text, f"{clients}, because {reasons[0]}")
        else:
            yield self._remark(RemarkLevel.WARNING, text, f"{clients} during the rollout, until a new pod is ready")

    def _gets_pods_from(self, workload: Workload | None) -> bool:
        if workload is None or workload.is_job or workload.replicas == 0:
            return False
        return self._key in self._controller.services_selecting(self._key.namespace, workload.labels)

    def _remark(self, level: RemarkLevel, text: str, warning: str) -> Remark:
        return Remark(level, text, warning, self._key, self._file, (self._key.full_name,))

    @cached_property
    def _old_pods(self) -> list[ApiObject]:
        return self._ready_old_pods(EndpointSource.of(self._before.service))

    @cached_property
    def _new_pods(self) -> list[ApiObject]:
        return _ready(self._controller.selected_pods(self._key, self._source), self._source) if self._source else []

    def _ready_old_pods(self, source: EndpointSource | None) -> list[ApiObject]:
        if source is None:
            return []
        return _ready(self._controller.old_pods.matching(self._key.namespace, source.selector), source)


def _ready(pods: list[ApiObject], source: EndpointSource) -> list[ApiObject]:
    return [pod for pod in pods if source.publishes_unready or is_ready(pod)]


def _for(ports: list[_Port]) -> str:
    return f" on port {first_names([port.frontend for port in ports])}" if ports[0].frontend else ""


def _declares(pod: ApiObject, port: _Port) -> bool:
    field = "name" if isinstance(port.target, str) else "containerPort"
    return any((entry.get(field), entry["protocol"]) == (port.target, port.protocol) for entry in declared_ports(pod))


def _strangers(port: _Port, pods: list[ApiObject]) -> list[ApiObject]:
    """Return the pods that get connections to a number which they probably do not listen on.

    A pod need not declare its ports. So one without any counts only if other pods of the Service declare this port.
    """
    if port.target is None or isinstance(port.target, str):
        return []
    silent = [pod for pod in pods if not _declares(pod, port)]
    return [pod for pod in silent if len(silent) < len(pods) or any(declared_ports(pod))]


def _works(port: _Port, pods: list[ApiObject]) -> bool:
    """Return whether one of the pods can answer."""
    if isinstance(port.target, str):
        return any(_declares(pod, port) for pod in pods)
    return len(pods) > len(_strangers(port, pods))
