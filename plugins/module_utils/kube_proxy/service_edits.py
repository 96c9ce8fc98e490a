# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the Services and EndpointSlices of two inputs, field by field."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ..cluster.lenient import mappings_among
from ..messages import join_first

ENDPOINTS, TARGET_PORTS = "endpoints", "target port"
#: The name of a field, and its old and new value as texts.
Field = tuple[str, str, str]
_Object = Mapping[str, Any]
#: The fields of a spec that are shown, with their defaults. The effects show addresses and node ports.
_FIELDS = {"type": "ClusterIP", "externalIPs": "none", "externalTrafficPolicy": "Cluster",
           "internalTrafficPolicy": "Cluster", "loadBalancerSourceRanges": "none", "sessionAffinity": "None"}
_MAX_VALUES = 3


def service_edits(before: Iterable[Any], after: Iterable[Any]) -> dict[str, tuple[str, list[Field]]]:
    """Return ``+``, ``-`` or ``~`` and the changed fields of each Service whose objects differ, by namespace/name."""
    old, new = _by_service(before), _by_service(after)
    edits: dict[str, tuple[str, list[Field]]] = {}
    for name in {**old, **new}:
        sides = old.get(name, {}), new.get(name, {})
        had, has = ("Service" in side for side in sides)
        if had != has:
            edits[name] = "+" if has else "-", []
        elif has and sides[0] != sides[1]:
            edits[name] = "~", [*_spec_fields(*(side["Service"][0].get("spec") or {} for side in sides)),
                                *_slice_fields(*(side.get("EndpointSlice", ()) for side in sides))]
    return edits


def endpoint_fields(old: Collection[str], new: Collection[str], old_ports: Collection[str],
                    new_ports: Collection[str]) -> Iterator[Field]:
    """Yield what changes, given the addresses and the ports of the endpoints."""
    removed_ports, added_ports = set(old_ports) - set(new_ports), set(new_ports) - set(old_ports)
    if removed_ports and added_ports:
        yield TARGET_PORTS, _text(sorted(removed_ports)), _text(sorted(added_ports))
    # A pod with two addresses counts once.
    for is_ipv6 in (False, True):
        before, after = ({address for address in side if (":" in address) == is_ipv6} for side in (old, new))
        if len(before) != len(after):
            yield ENDPOINTS, str(len(before)), str(len(after))
        elif before != after:
            yield ENDPOINTS, _text(sorted(before - after)), _text(sorted(after - before))
        if before != after:
            return


def _by_service(objects: Iterable[Any]) -> dict[str, dict[str, list[_Object]]]:
    services: dict[str, dict[str, list[_Object]]] = defaultdict(lambda: defaultdict(list))
    for item in mappings_among(list(objects)):
        kind, metadata = item.get("kind"), item.get("metadata") or {}
        if kind in ("Service", "EndpointSlice"):
            labels = metadata.get("labels") or {}
            name = metadata.get("name") if kind == "Service" else labels.get("kubernetes.io/service-name")
            services[f"{metadata.get('namespace') or 'default'}/{name}"][kind].append(item)
    return services


def _spec_fields(old: _Object, new: _Object) -> Iterator[Field]:
    before, after = ({"ports": _text([_port(port) for port in mappings_among(spec.get("ports"))]),
                      **{name: _text(spec.get(name) or default) for name, default in _FIELDS.items()}}
                     for spec in (old, new))
    yield from ((name, before[name], after[name]) for name in before if before[name] != after[name])


def _port(port: _Object) -> str:
    protocol = str(port.get("protocol") or "TCP").lower()
    return str(port.get("port")) if protocol == "tcp" else f"{port.get('port')}/{protocol}"


def _slice_fields(old: Sequence[_Object], new: Sequence[_Object]) -> Iterator[Field]:
    addresses = [{str(endpoint["addresses"][0]) for item in side for endpoint in mappings_among(item.get("endpoints"))
                  if endpoint.get("addresses") and (endpoint.get("conditions") or {}).get("ready") is not False}
                 for side in (old, new)]
    ports = [{str(port.get("port")) for item in side for port in mappings_among(item.get("ports"))}
             for side in (old, new)]
    return endpoint_fields(addresses[0], addresses[1], ports[0], ports[1])


def _text(value: Any) -> str:
    return join_first(list(map(str, value)), _MAX_VALUES) if isinstance(value, list) else str(value)
