# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the objects that the nodes of a preview need, so that its work does not grow with the cluster."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from ...module_utils.cluster.file import object_identity
from ...module_utils.cluster.kept_fields import SERVICE_LABEL
from ...module_utils.cluster.lenient import mappings_among, value_at
from ...module_utils.kube_proxy.iptables.context import LARGE_CLUSTER
from ...module_utils.kube_proxy.objects.cluster import read_cluster
from ...module_utils.kube_proxy.versions import PROXY_VERSIONS

SERVICE_KINDS = frozenset(("Service", "EndpointSlice"))
#: Versions of kube-proxy differ a little in what they count.
_ENOUGH_ENDPOINTS = 2 * LARGE_CLUSTER
_NEWEST = list(PROXY_VERSIONS.values())[-1]


class ObjectDifference(NamedTuple):
    """Two sets of reduced objects."""

    same: list[Any]
    only_before: list[Any]
    only_after: list[Any]

    @property
    def changed_kinds(self) -> set[str]:
        """The kinds of the objects that differ."""
        return {item["kind"] for item in (*self.only_before, *self.only_after)}


def difference(before: Sequence[Any], after: Sequence[Any]) -> ObjectDifference:
    """Return which objects are equal in both sets, and which are not."""
    old, new = ({object_identity(item): item for item in items} for items in (before, after))
    equal = {key for key, item in old.items() if new.get(key) == item}
    return ObjectDifference([item for key, item in old.items() if key in equal],
                            *([item for key, item in items.items() if key not in equal] for items in (old, new)))


def narrowed(objects: ObjectDifference) -> ObjectDifference:
    """Leave out the Services that cannot affect the result. Raises ``ObjectError`` for an invalid object.

    If only Services and EndpointSlices change, three groups stay: the changed Services, those that share an address
    or a node port with them, and as many others as make the cluster a large one, which has other comments in its rules.
    """
    if not objects.changed_kinds <= SERVICE_KINDS:
        return objects
    changed = [*objects.only_before, *objects.only_after]
    by_service: dict[tuple[str, str], list[Any]] = defaultdict(list)
    for item in objects.same:
        if item["kind"] in SERVICE_KINDS:
            by_service[_service_of(item)].append(item)
    kept = [item for name in set(map(_service_of, changed)) for item in by_service.pop(name, ())]
    frontends = set(_frontends([*changed, *kept]))
    endpoints: Counter[str] = Counter()
    for items in by_service.values():
        if _makes_cluster_larger(items, endpoints) or not frontends.isdisjoint(_frontends(items)):
            kept += items
    kept_ids = set(map(id, kept))
    return objects._replace(same=[item for item in objects.same
                                  if item["kind"] not in SERVICE_KINDS or id(item) in kept_ids])


def _service_of(item: Any) -> tuple[str, str]:
    meta = item["metadata"]
    name = meta["name"] if item["kind"] == "Service" else value_at(meta, "labels", SERVICE_LABEL)
    return meta.get("namespace") or "default", str(name)


def _frontends(items: Iterable[Any]) -> Iterator[str]:
    """Yield the addresses and node ports of the Services among the objects."""
    for item in items:
        if item["kind"] == "Service" and isinstance(spec := item.get("spec"), dict):
            ingress = mappings_among(value_at(item, "status", "loadBalancer", "ingress"))
            values = [spec.get("clusterIP"), spec.get("healthCheckNodePort"), *(entry.get("ip") for entry in ingress),
                      *(port.get("nodePort") for port in mappings_among(spec.get("ports")))]
            for name in ("clusterIPs", "externalIPs"):
                values += spec[name] if isinstance(spec.get(name), list) else ()
            yield from (str(value).lower() for value in values if value and value != "None")


def _makes_cluster_larger(items: Sequence[Any], endpoints: Counter[str]) -> bool:
    """Count the endpoints of one Service by family, and return True, unless its families have enough of them."""
    families = {str(item.get("addressType")).lower() for item in items if item.get("endpoints")}
    if all(endpoints[family] > _ENOUGH_ENDPOINTS for family in families):
        return False
    cluster = read_cluster(items, _NEWEST)
    for family, ports in cluster.ports.items():
        endpoints[family] += sum(len({endpoint.target for endpoint in cluster.endpoints[family].get(port.key, ())})
                                 for port in ports)
    return True
