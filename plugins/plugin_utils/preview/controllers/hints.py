# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets the hints of endpoints as the EndpointSlice controller does."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterable

from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ..manifests.objects import ApiObject, annotations_of, labels_of, spec_of

ZONE_LABEL = "topology.kubernetes.io/zone"
#: The mode of the annotation for topology aware routing. It takes precedence over ``trafficDistribution``.
AUTOMATIC = "Auto"
#: A zone may get this much more traffic than its share.
_OVERLOAD = 1.2
_CONTROL_PLANE = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")


def hint_mode(service: ApiObject) -> str:
    """Return ``AUTOMATIC``, or the trafficDistribution of a Service; empty if its endpoints get no hints."""
    annotations = annotations_of(service)
    mode = annotations.get("service.kubernetes.io/topology-aware-hints",
                           annotations.get("service.kubernetes.io/topology-mode"))
    if mode in ("Auto", "auto"):
        return AUTOMATIC
    return str(spec_of(service).get("trafficDistribution") or "").replace("PreferClose", "PreferSameZone")


def observed_hint_mode(slices: Iterable[ApiObject]) -> str:
    """Return the trafficDistribution that explains the hints in slices; empty if there are none."""
    hints = {name for item in slices for endpoint in mappings_among(item.get("endpoints"))
             for name in mapping_in(endpoint, "hints")}
    if "forNodes" in hints:
        return "PreferSameNode"
    return "PreferSameZone" if hints else ""


def add_hints(mode: str, endpoints: list[ApiObject], nodes: Iterable[ApiObject]) -> None:
    """Add hints to the ready ones among all endpoints of one Service and family."""
    ready = [endpoint for endpoint in endpoints if endpoint["conditions"]["ready"]]
    if mode == AUTOMATIC:
        _share_by_processors(ready, _processors_by_zone(nodes))
        return
    for endpoint in ready:
        if mode and "zone" in endpoint:
            endpoint["hints"] = {"forZones": [{"name": endpoint["zone"]}]}
        if mode == "PreferSameNode" and "nodeName" in endpoint:
            endpoint.setdefault("hints", {})["forNodes"] = [{"name": endpoint["nodeName"]}]


def _processors_by_zone(nodes: Iterable[ApiObject]) -> dict[str, float]:
    """Return the allocatable processors of the ready workers; empty if one of them lacks the number or the zone."""
    processors: dict[str, float] = defaultdict(float)
    for node in nodes:
        if not is_ready(node) or any(label in labels_of(node) for label in _CONTROL_PLANE):
            continue
        zone, quantity = labels_of(node).get(ZONE_LABEL), str(value_at(node, "status", "allocatable", "cpu"))
        try:
            count = float(quantity.removesuffix("m")) / (1000 if quantity.endswith("m") else 1)
        except ValueError:
            return {}
        if not zone or not count > 0:
            return {}
        processors[zone] += count
    return processors


def is_ready(item: ApiObject) -> bool:
    """Return whether a Pod or a Node has the condition Ready."""
    return any(condition.get("type") == "Ready" and condition.get("status") == "True"
               for condition in mappings_among(value_at(item, "status", "conditions")))


def _share_by_processors(endpoints: list[ApiObject], processors: dict[str, float]) -> None:
    """Give each zone its share of the endpoints, or set no hints if there are too few for that."""
    shares = {zone: count / sum(processors.values()) * len(endpoints) for zone, count in processors.items()}
    if len(shares) < 2 or any("zone" not in endpoint for endpoint in endpoints):
        return
    if len(shares) > len(endpoints) or sum(math.ceil(share / _OVERLOAD) for share in shares.values()) > len(endpoints):
        return
    zones = [endpoint["zone"] for endpoint in endpoints]
    counts = Counter(zones)
    while True:
        surplus = {zone: counts[zone] - share for zone, share in shares.items()}
        giver, receiver = max(surplus, key=surplus.__getitem__), min(surplus, key=surplus.__getitem__)
        gaps = surplus[giver], -surplus[receiver]
        if max(gaps) < 1 or min(gaps) < 0.5:
            break
        zones[zones.index(giver)] = receiver
        counts.update({giver: -1, receiver: 1})
    for endpoint, zone in zip(endpoints, zones):
        endpoint["hints"] = {"forZones": [{"name": zone}]}
