# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the Services and EndpointSlices of two inputs, field by field."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ..cluster.kept_fields import SERVICE_LABEL
from ..cluster.lenient import mappings_among
from ..messages import join_first
from .versions import HINTS_ANNOTATIONS, PROXY_NAME_LABEL

NAME, ENDPOINTS, TARGET_PORTS = "name", "endpoints", "target port"
#: The fields for the ready endpoints of a Service, and for those of one family if the other one differs.
READY_ENDPOINTS = frozenset((ENDPOINTS, f"IPv4 {ENDPOINTS}", f"IPv6 {ENDPOINTS}"))
_TERMINATING, _NODES, _HINTS = "terminating endpoints", "nodes of endpoints", "topology hints"
#: The fields that change when pods come and go.
OF_PODS = frozenset((*READY_ENDPOINTS, _TERMINATING, _NODES, _HINTS))
#: The fields whose values the API server allocates.
ALLOCATED = ("clusterIP", "nodePort", "healthCheckNodePort")
#: The name of a field, and its old and new value as texts.
Field = tuple[str, str, str]
_Object = Mapping[str, Any]
#: A Service and its EndpointSlices, by kind.
_Objects = Mapping[str, Sequence[_Object]]
_NONE = "none"
#: The fields of a spec that are shown as they are, with their defaults.
_FIELDS = {"externalIPs": _NONE, "externalTrafficPolicy": "Cluster", "internalTrafficPolicy": "Cluster",
           "loadBalancerSourceRanges": _NONE, "sessionAffinity": "None", "healthCheckNodePort": _NONE,
           "trafficDistribution": _NONE}
_LABELS = (PROXY_NAME_LABEL, "service.kubernetes.io/headless")
_DEFAULT_AFFINITY_SECONDS = 10800
_FAMILIES = ("IPv4", "IPv6")
_MAX_VALUES = 3


def service_edits(before: Iterable[Any], after: Iterable[Any]) -> dict[str, tuple[str, list[Field]]]:
    """Return ``+``, ``-`` or ``~`` and the changed fields of each Service whose objects differ, by namespace/name.

    A renamed Service is listed under its new name, and its first field is ``NAME``.
    """
    old, new = _by_service(before), _by_service(after)
    removed = [name for name in old if name not in new]
    renamed = _old_names({name: old[name] for name in removed}, {name: new[name] for name in new if name not in old})
    taken = set(renamed.values())
    edits: dict[str, tuple[str, list[Field]]] = {name: ("-", []) for name in removed if name not in taken}
    for name, objects in new.items():
        if name in renamed:
            edits[name] = "~", [(NAME, renamed[name], name), *_fields(old[renamed[name]], objects)]
        elif name not in old:
            edits[name] = "+", []
        elif old[name] != objects:
            edits[name] = "~", _fields(old[name], objects)
    return edits


def services_by_address(objects: Iterable[Any], names: Collection[str]) -> Iterator[tuple[str, str]]:
    """Yield the cluster IPs, the external IPs and the addresses of load balancers of some Services, with their name."""
    for name, own in _by_service(objects).items():
        if name in names:
            service = own["Service"][0]
            addresses = [*_cluster_ips(service).values(), *_external_addresses(service)]
            yield from ((address, name) for address in addresses)


def endpoint_fields(old: Collection[str], new: Collection[str], old_ports: Collection[str],
                    new_ports: Collection[str]) -> Iterator[Field]:
    """Yield what changes, given the addresses and the ports of the endpoints."""
    removed_ports, added_ports = set(old_ports) - set(new_ports), set(new_ports) - set(old_ports)
    if removed_ports and added_ports:
        yield TARGET_PORTS, _text(sorted(removed_ports)), _text(sorted(added_ports))
    sides = {family: [{address for address in side if _family_of(address) == family} for side in (old, new)]
             for family in _FAMILIES}
    fields = {family: _endpoint_values(*pair) for family, pair in sides.items() if pair[0] != pair[1]}
    counts = {(len(before), len(after)) for before, after in sides.values() if before or after}
    # A pod with two addresses counts once.
    if fields and len(counts) == 1:
        values, *_others = fields.values()
        yield (ENDPOINTS, *values)
    else:
        yield from ((f"{family} {ENDPOINTS}", *values) for family, values in fields.items())


def _endpoint_values(old: set[str], new: set[str]) -> tuple[str, str]:
    if len(old) != len(new):
        return str(len(old)), str(len(new))
    return _text(sorted(old - new)), _text(sorted(new - old))


def _by_service(objects: Iterable[Any]) -> dict[str, _Objects]:
    services: dict[str, dict[str, list[_Object]]] = defaultdict(lambda: defaultdict(list))
    for item in mappings_among(list(objects)):
        kind, metadata = item.get("kind"), item.get("metadata") or {}
        if kind in ("Service", "EndpointSlice"):
            name = metadata.get("name") if kind == "Service" else _part(metadata, "labels").get(SERVICE_LABEL)
            services[f"{metadata.get('namespace') or 'default'}/{name}"][kind].append(item)
    return {name: own for name, own in services.items() if "Service" in own}


def _old_names(removed: Mapping[str, _Objects], added: Mapping[str, _Objects]) -> dict[str, str]:
    """Return the old name of each added Service that takes the place of a removed one."""
    owners = {key: name for name, objects in removed.items() for key in _identities(objects["Service"][0])}
    new_names: dict[str, str] = {}
    for name, objects in added.items():
        candidates = [owners[key] for key in _identities(objects["Service"][0]) if key in owners]
        if candidates:
            new_names.setdefault(candidates[0], name)
    return {name: old_name for old_name, name in new_names.items()}


def _identities(service: _Object) -> Iterator[object]:
    """Yield what clients know a Service by: each cluster IP, and all its other frontends together."""
    yield from (address for address in _cluster_ips(service).values() if address != "None")
    ports = {(_port(port), str(port.get("nodePort") or "")) for port in _ports(service)}
    addresses = _external_addresses(service)
    if addresses or any(node_port for _port_text, node_port in ports):
        yield frozenset(addresses), frozenset(ports)


def _fields(old: _Objects, new: _Objects) -> list[Field]:
    before, after = old["Service"][0], new["Service"][0]
    families = [_cluster_ips(service).keys() - {_NONE} for service in (before, after)]
    # The endpoints of a family come and go with its cluster IP.
    ignored = families[0] ^ families[1] if all(families) else set()
    slices = [[item for item in side.get("EndpointSlice", ()) if item.get("addressType") not in ignored]
              for side in (old, new)]
    fields = list(_service_fields(before, after)) if before != after else []
    if _ports(before) == _ports(after):
        fields += _slice_port_names(*slices)
    return [*fields, *_slice_fields(*slices)]


def _service_fields(old: _Object, new: _Object) -> Iterator[Field]:
    specs = _part(old, "spec"), _part(new, "spec")
    yield from _changed("type", *(spec.get("type") or "ClusterIP" for spec in specs))
    yield from _address_fields(_cluster_ips(old), _cluster_ips(new))
    yield from _port_fields(_ports(old), _ports(new))
    for name, default in _FIELDS.items():
        yield from _changed(name, *(spec.get(name) or default for spec in specs))
    timeouts = list(map(_affinity_timeout, specs))
    if timeouts[1] != _NONE and timeouts != [_NONE, _affinity_timeout({"sessionAffinity": "ClientIP"})]:
        yield from _changed("affinity timeout", *timeouts)
    yield from _balancer_fields(_ingress(old), _ingress(new))
    for part, keys in (("labels", _LABELS), ("annotations", HINTS_ANNOTATIONS)):
        sides = [_part(service, "metadata", part) for service in (old, new)]
        for key in keys:
            yield from _changed(key, *(side.get(key, _NONE) or '""' for side in sides))


def _address_fields(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[Field]:
    if old.keys() != new.keys() and _NONE not in (*old, *new) and old and new:
        yield "ipFamilies", _text(list(old)), _text(list(new))
        old, new = ({family: side[family] for family in side if family in old and family in new} for side in (old, new))
    yield from _changed("clusterIP", list(old.values()), list(new.values()))


def _port_fields(old: Sequence[_Object], new: Sequence[_Object]) -> Iterator[Field]:
    yield from _changed("ports", list(map(_port, old)), list(map(_port, new)))
    pairs = _same_ports(old, new)
    for field, key in (("port name", "name"), ("nodePort", "nodePort")):
        yield from _pairwise(field, [(before.get(key) or _NONE, after.get(key) or _NONE) for before, after in pairs])


def _same_ports(old: Sequence[_Object], new: Sequence[_Object]) -> list[tuple[_Object, _Object]]:
    """Return the ports that keep their number, those that keep their name, and a single other one on each side."""
    pairs, removed, added = [], list(old), list(new)
    keys: list[Callable[[_Object], object]] = [_port, lambda port: port.get("name") or ""]
    for key in keys:
        for port in list(removed):
            if same := next((other for other in added if key(other) == key(port)), None):
                pairs.append((port, same))
                removed.remove(port)
                added.remove(same)
    return [*pairs, (removed[0], added[0])] if len(removed) == len(added) == 1 else pairs


def _balancer_fields(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[Field]:
    yield from _changed("load balancer address", list(old), list(new))
    modes = [(old.get(address, "VIP"), mode) for address, mode in new.items()]
    yield from _pairwise("ipMode", modes)


def _slice_port_names(old: Sequence[_Object], new: Sequence[_Object]) -> Iterator[Field]:
    """Yield the names by which the ports of endpoints belong to those of the Service."""
    names = [sorted(dict(_target_ports(side))) for side in (old, new)]
    if all(names):
        yield from _changed("port names of endpoints", *names)


def _slice_fields(old: Sequence[_Object], new: Sequence[_Object]) -> Iterator[Field]:
    before, after = _endpoints(old), _endpoints(new)
    ready = [{address for address, endpoint in side.items() if _is_ready(endpoint)} for side in (before, after)]
    ports = _target_ports(old), _target_ports(new)
    numbers = [{number for _name, number in side} for side in ports]
    fields = list(endpoint_fields(ready[0], ready[1], numbers[0], numbers[1]))
    if numbers[0] == numbers[1] or not fields:
        # Two ports can exchange their numbers, or get the same one.
        fields += _pairwise(TARGET_PORTS, [(dict(ports[0]).get(name, port), port) for name, port in ports[1]
                                           if (name, port) not in ports[0]])
    yield from fields or _other_endpoint_fields(before, after)


def _other_endpoint_fields(old: Mapping[str, _Object], new: Mapping[str, _Object]) -> Iterator[Field]:
    """Yield what else selects endpoints. Beside other ready endpoints, these are details of a rollout."""
    yield from _changed(_TERMINATING, *([address for address, endpoint in side.items() if _is_draining(endpoint)]
                                        for side in (old, new)))
    pairs = [(old[address], endpoint) for address, endpoint in new.items() if address in old]
    yield from _pairwise(_NODES, [(before.get("nodeName") or _NONE, after.get("nodeName") or _NONE)
                                  for before, after in pairs])
    yield from _pairwise(_HINTS, [(_hints(before), _hints(after)) for before, after in pairs])


def _target_ports(slices: Sequence[_Object]) -> list[tuple[str, str]]:
    """Return the name and the number of each port."""
    return sorted({(str(port.get("name") or _NONE), str(port.get("port")))
                   for item in slices for port in mappings_among(item.get("ports"))})


def _endpoints(slices: Sequence[_Object]) -> dict[str, _Object]:
    return {str(endpoint["addresses"][0]): endpoint for item in slices
            for endpoint in mappings_among(item.get("endpoints")) if endpoint.get("addresses")}


def _is_ready(endpoint: _Object) -> bool:
    return _part(endpoint, "conditions").get("ready") is not False


def _is_draining(endpoint: _Object) -> bool:
    """Return whether an endpoint gets connections if there is no ready one."""
    conditions = _part(endpoint, "conditions")
    return not _is_ready(endpoint) and conditions.get("serving") is not False and bool(conditions.get("terminating"))


def _hints(endpoint: _Object) -> str:
    return "+".join(str(hint.get("name")) for key in ("forZones", "forNodes")
                    for hint in mappings_among(_part(endpoint, "hints").get(key))) or _NONE


def _cluster_ips(service: _Object) -> dict[str, str]:
    """Return the cluster IPs by family. That of a headless Service has the family ``none``."""
    spec = _part(service, "spec")
    if spec.get("clusterIP") == "None":
        return {_NONE: "None"}
    # Without ipFamilies, kube-proxy reads only the first one.
    addresses = spec.get("ipFamilies") and spec.get("clusterIPs") or [spec.get("clusterIP")]
    return {_family_of(str(address)): str(address) for address in addresses if address}


def _ingress(service: _Object) -> dict[str, str]:
    """Return the ``ipMode`` of each address of the load balancer."""
    return {str(entry["ip"]): str(entry.get("ipMode") or "VIP")
            for entry in mappings_among(_part(service, "status", "loadBalancer").get("ingress")) if entry.get("ip")}


def _external_addresses(service: _Object) -> list[str]:
    return [*map(str, _part(service, "spec").get("externalIPs") or ()), *_ingress(service)]


def _affinity_timeout(spec: _Object) -> str:
    if spec.get("sessionAffinity") != "ClientIP":
        return _NONE
    seconds = _part(spec, "sessionAffinityConfig", "clientIP").get("timeoutSeconds")
    return f"{seconds or _DEFAULT_AFFINITY_SECONDS} s"


def _ports(service: _Object) -> list[_Object]:
    return list(mappings_among(_part(service, "spec").get("ports")))


def _port(port: _Object) -> str:
    protocol = str(port.get("protocol") or "TCP").lower()
    return str(port.get("port")) if protocol == "tcp" else f"{port.get('port')}/{protocol}"


def _family_of(address: str) -> str:
    return "IPv6" if ":" in address else "IPv4"


def _part(item: _Object, *keys: str) -> _Object:
    """Return a nested mapping; an empty one if it is missing."""
    for key in keys:
        value = item.get(key)
        item = value if isinstance(value, Mapping) else {}
    return item


def _changed(name: str, old: Any, new: Any) -> Iterator[Field]:
    """Yield a field if its values differ. The order of a list does not count, and a long one begins with what does."""
    before, after = (list(map(str, value)) if isinstance(value, list) else [str(value)] for value in (old, new))
    common = set(before) & set(after)
    if max(len(before), len(after)) > _MAX_VALUES:
        before, after = (sorted(side, key=common.__contains__) for side in (before, after))
    if common != {*before, *after}:
        yield name, _text(before), _text(after)


def _pairwise(name: str, pairs: Iterable[tuple[Any, Any]]) -> Iterator[Field]:
    """Yield a field of ports, addresses or endpoints, given its old and new value in each of them."""
    if changed := list(dict.fromkeys((str(old), str(new)) for old, new in pairs if str(old) != str(new))):
        yield name, _text([old for old, _new in changed]), _text([new for _old, new in changed])


def _text(values: Sequence[str]) -> str:
    return join_first(values, _MAX_VALUES) or _NONE
