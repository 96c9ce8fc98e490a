# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a change of Calico's objects does besides changing rules: the known losses, and the fields that are open."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any

from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.felix.service_loops.objects import CIDR_LISTS, IGNORED, ServiceRanges, read_service_ranges
from ....module_utils.felix.versions import is_at_least
from ....module_utils.messages import join_first
from ....module_utils.pods.cluster_pods import ClusterPods
from ....module_utils.trace.model.ranges import Ranges, intersect, subtract, union
from ....module_utils.trace.model.values import network_ranges
from ...change.judge.remarks import Remark, RemarkLevel, unknown_remark
from ..apply.other_kinds import TUNNEL_FIELDS
from ..manifests.manifests import ObjectEdit
from ..manifests.objects import ApiObject, spec_of
from .field_changes import FieldChange, describe_fields, field_changes
from .harmless import EVALUATED_FIELDS, is_harmless_field

#: An export has neither environments nor probes, so it has this key in the container instead.
STARTS_BIRD = "startsBird"
#: A field with this value is like a missing one.
_POOL_DEFAULTS = {
    "spec.vxlanMode": "Never", "spec.ipipMode": "Never", "spec.nodeSelector": "all()", "spec.disabled": False,
    "spec.disableBGPExport": False, "spec.assignmentMode": "Automatic", "spec.allowedUses": ["Workload", "Tunnel"]}
#: In a new object, these fields only say what it applies to.
_OF_NEW_OBJECTS = ("spec.nodeSelector", "spec.blockSize", "spec.disabled", "spec.allowedUses", "metadata.labels.")
_MAX_RANGES = 3
_LOST_TUNNEL = "the tunnel ends and nothing shows that BIRD or Felix provides routes, so its pods lose the other nodes"
_CLUSTER_ROUTES = "programClusterRoutes"


class CalicoChanges:
    """Judges Calico's objects. The arguments are the cluster's objects without and with all manifests."""

    def __init__(self, before: Sequence[Any], after: Sequence[Any]) -> None:
        self._before, self._after, self._pods = before, after, ClusterPods.of(before)

    def remarks(self, edit: ObjectEdit) -> Iterator[Remark]:
        """Yield the remarks about one evaluated object."""
        changes = _open_fields(edit)
        if edit.key.kind == "IPPool":
            yield from self._of_pool(edit, changes)
        elif edit.key.kind == "BGPConfiguration":
            yield from _of_ranges(edit)
            yield from _unknown(edit, [change for change in changes
                                       if not change.path.startswith(tuple(f"spec.{name}" for name in CIDR_LISTS))])
        else:
            yield from _unknown(edit, changes)

    def empty_pools(self) -> list[str]:
        """Return the networks of the pools that are deleted, and that are known to have no pods."""
        return [spec_of(pool)["cidr"] for pool in _of_kind(self._before, "IPPool") if _addresses(pool)
                and not self._pools_over(pool) and self._has_pods(pool, _addresses(pool)) is False]

    def _of_pool(self, edit: ObjectEdit, changes: list[FieldChange]) -> Iterator[Remark]:
        of_tunnel = [change for change in changes if change.path.removeprefix("spec.") in TUNNEL_FIELDS]
        others = [change for change in changes if change not in of_tunnel]
        if edit.old is None:
            yield from self._of_new_pool(edit)
            yield from _unknown(edit, others)
        elif edit.new is None:
            yield from self._of_deleted_pool(edit)
        elif loses_tunnel := self._loses_tunnel(edit.old):
            yield _loss(edit, describe_fields(of_tunnel, with_values=True), _LOST_TUNNEL)
            yield from _unknown(edit, others)
        else:
            for remark in _unknown(edit, [*of_tunnel, *others], "routes between nodes change" if of_tunnel else ""):
                yield remark._replace(lacks_input=loses_tunnel is None)

    def _of_new_pool(self, edit: ObjectEdit) -> Iterator[Remark]:
        spec = spec_of(edit.new)
        if "Workload" not in (spec.get("allowedUses") or ["Workload"]):
            return
        pools = _of_kind(self._before, "IPPool")
        if spec.get("disabled"):
            if subtract(_addresses(edit.new), union(map(_addresses, _overlapping(pools, edit.new)))):
                yield unknown_remark(edit.key, edit.file, "created for addresses outside the cluster",
                                     "pods reach them without masquerading, and fail unless they have a route back")
        elif _tunnel(edit.new) not in map(_tunnel, pools):
            yield unknown_remark(edit.key, edit.file, f"created with {_tunnel(edit.new) or 'no tunnel'}",
                                 "no other pool has this encapsulation, so its pods may not reach other nodes")

    def _of_deleted_pool(self, edit: ObjectEdit) -> Iterator[Remark]:
        addresses, successors = _addresses(edit.old), self._pools_over(edit.old)
        uncovered = subtract(addresses, union(map(_addresses, successors)))
        has_pods = self._has_pods(edit.old, uncovered)
        if has_pods:
            yield _loss(edit, "deleted while it has pods", "its routes are removed, so these pods lose the other nodes")
        elif loses_tunnel := self._loses_tunnel(edit.old):
            yield _loss(edit, "deleted", _LOST_TUNNEL)
        elif uncovered and has_pods is None:
            remark = unknown_remark(edit.key, edit.file, "deleted", "if it has pods, they lose the other nodes")
            yield remark._replace(lacks_input=True)
        elif any(_tunnel(pool) != _tunnel(edit.old) for pool in successors):
            reason = "the pool that replaces it has another encapsulation"
            yield unknown_remark(edit.key, edit.file, "deleted", reason)._replace(lacks_input=loses_tunnel is None)
        elif "LoadBalancer" in (spec_of(edit.old).get("allowedUses") or ()):
            yield unknown_remark(edit.key, edit.file, "deleted", "load balancers can have their addresses from it")

    def _loses_tunnel(self, pool: ApiObject | None) -> bool | None:
        """Return whether pods of a pool are left with neither a tunnel nor routes; None if it may have no pods."""
        plain = intersect(union(_addresses(other) for other in self._pools_over(pool) if not _tunnel(other)),
                          _addresses(pool))
        if not _tunnel(pool) or not plain or self._has_routes:
            return False
        return self._has_pods(pool, plain)

    @cached_property
    def _has_routes(self) -> bool:
        """Whether the objects show that nodes get routes for a pool without a tunnel, from Felix or from BIRD."""
        felix, bgp = (_default_spec(self._after, kind) for kind in ("FelixConfiguration", "BGPConfiguration"))
        if felix.get(_CLUSTER_ROUTES) in ("Enabled", "EnabledNoEncapOnly"):
            return True
        if bgp.get(_CLUSTER_ROUTES) in ("Disabled", "EnabledIPIPOnly"):
            return False
        if _of_kind(self._after, "BGPPeer"):
            return True
        return bgp.get("nodeToNodeMeshEnabled") is not False and self._runs_bird()

    def _runs_bird(self) -> bool:
        """Return whether calico-node is seen to start BIRD, or pods depend on it now.

        Neither the setting for the mesh nor the cluster type bgp shows that: clusters with only VXLAN have them, too.
        """
        containers = [container for pod in mappings_among(list(self._before)) if pod.get("kind") == "Pod"
                      for container in mappings_among(spec_of(pod).get("containers"))]
        if any(map(starts_bird, containers)):
            return True
        if _CLUSTER_ROUTES in _default_spec(self._before, "FelixConfiguration"):
            return False
        tunnels = [""]
        with suppress(ValueError):
            if not is_at_least(_default_spec(self._before, "ClusterInformation").get("calicoVersion", ""), "3.33"):
                tunnels += ["ipipMode Always", "ipipMode CrossSubnet"]
        return any(_tunnel(pool) in tunnels and not spec_of(pool).get("disabled")
                   and self._has_pods(pool, _addresses(pool)) for pool in _of_kind(self._before, "IPPool"))

    def _pools_over(self, pool: ApiObject | None) -> list[ApiObject]:
        """Return the proposed pools that have addresses of a present one."""
        return _overlapping(_of_kind(self._after, "IPPool"), pool)

    def _has_pods(self, pool: ApiObject | None, addresses: Ranges) -> bool | None:
        """Return whether pods have some of these addresses of a pool; None if the objects do not tell."""
        texts = list(self._pods.nodes)
        if not self._pods.has_all:
            texts += (str(spec_of(block).get("cidr")) for block in _of_kind(self._before, "BlockAffinity"))
        if any(intersect(_ranges(text), addresses) for text in texts if (":" in text) == _is_ipv6(pool)):
            return True
        return False if self._pods.has_all else None


def _open_fields(edit: ObjectEdit) -> list[FieldChange]:
    kind = edit.key.kind
    defaults = _POOL_DEFAULTS if kind == "IPPool" else {}
    changes = [change for change in field_changes(edit.old, edit.new)
               if not (is_harmless_field(change.path) or EVALUATED_FIELDS[kind](change.path))
               and {repr(change.old), repr(change.new)} != {repr(None), repr(defaults.get(change.path))}]
    if edit.old and edit.new:
        return changes
    return [change for change in changes if not change.path.startswith(_OF_NEW_OBJECTS)]


def _of_ranges(edit: ObjectEdit) -> Iterator[Remark]:
    """Yield what happens to the service ranges of a BGPConfiguration, besides their blocks."""
    old, new = _service_ranges(edit.old), _service_ranges(edit.new)
    if new.fault and not old.fault:
        yield _loss(edit, new.fault, f"{IGNORED}, and packets to unused addresses can loop")
    withdrawn = [cidr.text for cidr in old.cidrs if subtract(_ranges(cidr.network.text), union(
        _ranges(other.network.text) for other in new.cidrs if other.network.family == cidr.network.family))]
    if withdrawn:
        yield unknown_remark(edit.key, edit.file, f"{join_first(withdrawn, _MAX_RANGES)} is no longer advertised",
                             "clients outside can lose their route to Services")


def _service_ranges(item: ApiObject | None) -> ServiceRanges:
    # The modules report an invalid object.
    with suppress(ValueError):
        return read_service_ranges([item] if item else [])[0]
    return ServiceRanges([])


def _loss(edit: ObjectEdit, text: str, warning: str) -> Remark:
    return Remark(RemarkLevel.LOSS, text, warning, edit.key, edit.file)


def _unknown(edit: ObjectEdit, changes: Sequence[FieldChange], reason: str = "") -> Iterator[Remark]:
    if changes:
        has_values = all(change.path.startswith("spec.") for change in changes)
        yield unknown_remark(edit.key, edit.file, describe_fields(changes, has_values), reason)


def _of_kind(items: Sequence[Any], kind: str) -> list[ApiObject]:
    """Return Calico's objects of a kind. MetalLB has BGPPeers, too."""
    return [item for item in mappings_among(list(items))
            if item.get("kind") == kind and "projectcalico.org/" in str(item.get("apiVersion"))]


def _default_spec(items: Sequence[Any], kind: str) -> ApiObject:
    return next((spec_of(item) for item in _of_kind(items, kind)
                 if value_at(item, "metadata", "name") == "default"), {})


def starts_bird(container: ApiObject) -> bool:
    """Return whether a container is that of calico-node, and has BIRD as its backend, or in its probe."""
    if container.get("name") != "calico-node":
        return False
    if container.get(STARTS_BIRD) is True:
        return True
    command = value_at(container, "readinessProbe", "exec", "command")
    return {"name": "CALICO_NETWORKING_BACKEND", "value": "bird"} in mappings_among(container.get("env")) or (
        isinstance(command, list) and "-bird-ready" in command)


def _overlapping(pools: Sequence[ApiObject], pool: ApiObject | None) -> list[ApiObject]:
    return [other for other in pools
            if _is_ipv6(other) == _is_ipv6(pool) and intersect(_addresses(other), _addresses(pool))]


def _tunnel(pool: ApiObject | None) -> str:
    """Return a text such as ``vxlanMode Always``; empty for a pool without a tunnel."""
    modes = {name: spec_of(pool).get(name) or "Never" for name in TUNNEL_FIELDS}
    return ", ".join(f"{name} {mode}" for name, mode in modes.items() if mode != "Never")


def _addresses(pool: ApiObject | None) -> Ranges:
    return _ranges(spec_of(pool).get("cidr"))


def _is_ipv6(pool: ApiObject | None) -> bool:
    return ":" in str(spec_of(pool).get("cidr"))


def _ranges(text: object) -> Ranges:
    with suppress(ValueError):
        return network_ranges(str(text))
    return ()
