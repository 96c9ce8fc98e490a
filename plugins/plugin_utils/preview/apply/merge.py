# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Merges a manifest into an object as ``kubectl apply`` does. No function modifies its arguments."""

from __future__ import annotations

from typing import Any

from ....module_utils.cluster.lenient import mapping_in, mappings_among
from ..manifests.objects import ApiObject


def merge(previous: ApiObject, manifest: ApiObject, live: ApiObject, by_field: bool = False) -> ApiObject:
    """Return the live object with the manifest's values, and without those that only the previous manifest has.

    Lists are replaced. ``by_field``: a mapping that the manifest drops keeps the keys that others have set, as in a
    server-side apply.
    """
    merged = dict(live)
    for key in previous.keys() - manifest.keys():
        value = merged.pop(key, None)
        if by_field and isinstance(value, dict) and (rest := merge(mapping_in(previous, key), {}, value, True)):
            merged[key] = rest
    for key, value in manifest.items():
        if value is None:
            merged.pop(key, None)
        elif isinstance(value, dict):
            merged[key] = merge(mapping_in(previous, key), value, mapping_in(live, key), by_field)
        else:
            merged[key] = _without_nulls(value)
    return merged


def _without_nulls(value: Any) -> Any:
    if isinstance(value, list):
        return [_without_nulls(item) for item in value]
    if isinstance(value, dict):
        return {key: _without_nulls(item) for key, item in value.items() if item is not None}
    # JSON has one type of numbers.
    return int(value) if isinstance(value, float) and value.is_integer() else value


def port_identity(port: ApiObject) -> tuple[Any, str]:
    """Return the number and the protocol of a port of a Service."""
    return port.get("port"), port.get("protocol") or "TCP"


def merge_ports_by_identity(previous: Any, ports: list[ApiObject], live: Any) -> list[ApiObject]:
    """Return the ports of a Service after a server-side apply, which tells them apart by number and protocol."""
    previous_ports = {port_identity(port): port for port in mappings_among(previous)}
    live_ports = {port_identity(port): port for port in mappings_among(live)}
    merged = [merge(previous_ports.get(port_identity(port), {}), port, live_ports.get(port_identity(port), {}))
              for port in ports]
    managed = {*previous_ports, *map(port_identity, ports)}
    return merged + [port for identity, port in live_ports.items() if identity not in managed]


def merge_ports_by_number(previous: Any, ports: list[ApiObject], live: Any) -> list[ApiObject]:
    """Return the ports of a Service after a client-side apply, which tells them apart only by number."""
    previous, live = mappings_among(previous), mappings_among(live)
    merged = []
    for number in dict.fromkeys(port.get("port") for port in (*ports, *live)):
        merged += _merge_one_number(*([port for port in source if port.get("port") == number]
                                      for source in (previous, ports, live)))
    return merged


def _merge_one_number(previous: list[ApiObject], ports: list[ApiObject], live: list[ApiObject]) -> list[ApiObject]:
    """Merge the ports with one number. Usually, each list has one or none.

    If TCP and UDP share the number, kubectl compares the ports in pairs from the last to the first. The API server then
    applies all differences to the first port with the number, and a removal to all of them.

    For example, a Service has ``dns`` (53/UDP) and ``dns-tcp`` (53/TCP), both with the target port 53. A manifest
    changes only that of ``dns-tcp`` to 5353. The pair of ``dns-tcp`` gives the patch ``{"targetPort": 5353}``, which is
    applied to ``dns``. So UDP goes to 5353 and TCP stays at 53, and a preview must show that.
    """
    removals = [dict.fromkeys(old.keys() - new.keys()) for old, new in zip(previous[::-1], ports[::-1])]
    patches = [patch for patch in removals if patch]
    if len(previous) > len(ports):
        if not patches:
            return []
        live_after = []
    else:
        live_after = live
    patches += [{key: value for key, value in new.items() if old.get(key) != value}
                for old, new in zip(live[::-1], ports[::-1])]
    patches += ports[::-1][len(live):]
    if not patches:
        return live_after
    first = live_after[0] if live_after else {"port": ports[0].get("port")}
    for patch in patches:
        first = merge({}, patch, first)
    return [first, *live_after[1:]]
