# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warns about mistakes that people make when they write Kubernetes objects by hand.

These checks need the complete objects, so they run before a cluster file is reduced. Objects from an API server are
only checked for misspelled keys: the server has validated them, and a Service and its EndpointSlices disagree for a
moment after each change. Invalid values are skipped here, because the modules report them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from functools import lru_cache
from itertools import chain, islice
from typing import Any

from ..messages import one_line, short_repr
from .fields import format_name
from .kept_fields import FLOATING_IPS_ANNOTATION, KEPT_FIELDS, SERVICE_LABEL
from .lenient import mapping_in, mappings_among
from .misspellings import misspelled_keys
from .unused_input import unused_input

_MAX_WARNINGS = 20
_KINDS_BY_LOWER = {kind.lower(): kind for kind in KEPT_FIELDS}
_GROUPS = ("", "core", "discovery.k8s.io", "networking.k8s.io", "projectcalico.org", "crd.projectcalico.org")
_MANAGED_BY = "endpointslice.kubernetes.io/managed-by"
_LABEL_FIELD = f"metadata.labels[{SERVICE_LABEL}]"
#: Comparing names takes long, so a name is suggested only among so many.
_MAX_CANDIDATES = 200

Object = Mapping[str, Any]
#: Namespace and name.
Key = tuple[str, str]


def find_mistakes(items: Iterable[Any]) -> list[str]:
    """Return warnings that name object and field, up to a limit."""
    by_kind: dict[str, list[Object]] = defaultdict(list)
    for item in items:
        if isinstance(item, dict) and isinstance(item.get("kind"), str):
            by_kind[item["kind"]].append(item)
    warnings = list(islice(chain(unused_input(by_kind), _mistakes(by_kind)), _MAX_WARNINGS + 1))
    return warnings if len(warnings) <= _MAX_WARNINGS else [*warnings[:-1], "the objects have more such mistakes"]


def mistyped_kinds(option: str, items: Iterable[Any]) -> list[str]:
    """Return a warning for each kind that no module reads, but that nearly is one that a module reads.

    Other API groups have kinds of their own, with any names.
    """
    kinds = {item["kind"] for item in items if isinstance(item, dict) and isinstance(item.get("kind"), str)
             and str(item.get("apiVersion")).rpartition("/")[0] in _GROUPS}
    return [f"{option}: objects of the kind {short_repr(kind)} are skipped. Did you mean {meant_kind(kind)}?"
            for kind in sorted(kinds - KEPT_FIELDS.keys()) if meant_kind(kind)]


@lru_cache(maxsize=1000)
def meant_kind(kind: str) -> str:
    """Return the known kind that has this name or nearly so; empty if there is none."""
    return "".join(_KINDS_BY_LOWER[one] for one in get_close_matches(kind[:50].lower(), _KINDS_BY_LOWER, 1, 0.85))


def _mistakes(by_kind: Mapping[str, list[Object]]) -> Iterator[str]:
    written = {kind: [item for item in objects if not _is_exported(item)] for kind, objects in by_kind.items()}
    for kind in (kind for kind in KEPT_FIELDS if kind in by_kind):
        if len(written[kind]) < len(by_kind[kind]):
            yield from _misspellings(kind, list(filter(_is_exported, by_kind[kind])), strict=False)
        yield from _misspellings(kind, written[kind], strict=True)
    yield from chain.from_iterable(map(_of_service, written.get("Service", ())))
    yield from _shared_cluster_ips(written.get("Service", ()))
    yield from chain.from_iterable(map(_of_pod, written.get("Pod", ())))
    if written.get("EndpointSlice") or written.get("Endpoints"):
        services = _Services(by_kind.get("Service", ()), by_kind.get("EndpointSlice", ()))
        yield from chain.from_iterable(map(services.check_slice, written.get("EndpointSlice", ())))
        yield from (_warning(item, "kind", "Endpoints", "is ignored, so the Service rejects connections. Write an "
                             "EndpointSlice") for item in written.get("Endpoints", ()) if _key(item) in services.bare)


def _misspellings(kind: str, objects: Sequence[Object], strict: bool) -> Iterator[str]:
    if any(misspelled_keys(kind, objects, strict)):
        for item in objects:
            for path, meant in misspelled_keys(kind, [item], strict):
                yield f"{_title(item)}: {one_line(path)} is ignored. Did you mean {meant}?"


def _of_service(service: Object) -> Iterator[str]:
    spec = mapping_in(service, "spec")
    if not _cluster_ip(service):
        return
    if not spec.get("ports"):
        yield _warning(service, "spec.ports", spec.get("ports"), "has no port, so the Service gets no rules")
    if (spec.get("type") or "ClusterIP") == "ClusterIP" and any(port.get("nodePort") for port in _list(spec, "ports")):
        yield _warning(service, "spec.type", spec.get("type"), "does not allow a nodePort in Kubernetes. Did you mean "
                       "NodePort?")
    if spec.get("loadBalancerIP") and not mapping_in(mapping_in(service, "status"), "loadBalancer").get("ingress"):
        yield _warning(service, "spec.loadBalancerIP", spec["loadBalancerIP"], "gets no rules. They come from "
                       "status.loadBalancer.ingress[].ip")


def _shared_cluster_ips(services: Iterable[Object]) -> Iterator[str]:
    owners: dict[tuple[str, str, str], Object] = {}
    for service in filter(_cluster_ip, services):
        for port in _list(mapping_in(service, "spec"), "ports"):
            number = short_repr(port.get("port"))
            owner = owners.setdefault((_cluster_ip(service), number, _port_id(port)[1]), service)
            if owner is not service and _key(owner) != _key(service):
                yield _warning(service, "spec.clusterIP", _cluster_ip(service), f"with port {number} also belongs to "
                               f"{_title(owner)}. Only one of them gets the traffic")


def _of_pod(pod: Object) -> Iterator[str]:
    if mapping_in(mapping_in(pod, "metadata"), "annotations").get(FLOATING_IPS_ANNOTATION) and (
            mapping_in(pod, "status").get("podIP") and not mapping_in(pod, "spec").get("nodeName")):
        yield _warning(pod, "spec.nodeName", None, "is missing, so no node gets the floating IPs of the pod")


class _Services:
    """The Services, and the ports that their EndpointSlices have."""

    def __init__(self, services: Iterable[Object], slices: Iterable[Object]) -> None:
        self._services = {_key(service): service for service in services}
        self._served: dict[Key, set[tuple[str, str]]] = defaultdict(set)
        for item in slices:
            self._served[_key(item)[0], _label(item)].update(map(_port_id, _list(item, "ports")))
        #: The Services with rules that have no EndpointSlice.
        self.bare = {key: service for key, service in self._services.items()
                     if key not in self._served and _cluster_ip(service)}

    def check_slice(self, item: Object) -> Iterator[str]:
        """Yield the reasons for which a Service does not get the endpoints of an EndpointSlice."""
        key = _key(item)[0], _label(item)
        service = self._services.get(key)
        if not _list(item, "endpoints") or item.get("addressType") == "FQDN":
            return
        if service is None:
            yield from self._without_service(item, *key)
        elif _cluster_ip(service):
            yield from self._check_ports(item, service, self._served[key])
            yield from _check_endpoints(item, service)

    def _without_service(self, item: Object, namespace: str, label: str) -> Iterator[str]:
        """Report a slice only if some Service lacks one. Otherwise its Service was probably left out on purpose."""
        elsewhere = next((key for key in self.bare if key[1] == label), None)
        names = [name for space, name in islice(self.bare, _MAX_CANDIDATES) if space == namespace]
        if elsewhere:
            yield _warning(item, "metadata.namespace", namespace, f"has no Service {format_name(label)}, so the "
                           f"endpoints are not used. Did you mean {format_name(elsewhere[0])}?")
        elif names:
            nearest = get_close_matches((label or _key(item)[1])[:63], [name[:63] for name in names], 1, cutoff=0)[0]
            yield _warning(item, _LABEL_FIELD, label or None, f"{'names no Service' if label else 'is missing'}, so "
                           f"the endpoints are not used. Did you mean {format_name(nearest)}?")

    @staticmethod
    def _check_ports(item: Object, service: Object, served: set[tuple[str, str]]) -> Iterator[str]:
        ports = {_port_id(port): port for port in _list(mapping_in(service, "spec"), "ports")}
        unserved = [port for port in ports if port not in served]
        if unserved and not item.get("ports"):
            yield _warning(item, "ports", item.get("ports"), f"has no port, so {_title(service)} rejects connections")
        for index, port in enumerate(_list(item, "ports")):
            name, protocol = _port_id(port)
            if (name, protocol) in ports:
                target = ports[name, protocol].get("targetPort")
                if not port.get("port"):
                    yield _warning(item, f"ports[{index}].port", port.get("port"), "is missing, so the port is ignored")
                elif isinstance(target, int) and target != port["port"]:
                    yield _warning(item, f"ports[{index}].port", port["port"], f"is used, and not the targetPort of "
                                   f"{_title(service)}. Did you mean {short_repr(target)}?")
            elif unserved and port.get("name") is not None:
                # The module itself reports a missing name.
                meant = min(unserved, key=lambda other: (other[0] != name, other[1] != protocol))
                field, value, other = ("protocol", protocol, meant[1]) if meant[0] == name else ("name", name, meant[0])
                yield _warning(item, f"ports[{index}].{field}", value, f"matches no port of {_title(service)}, which "
                               f"rejects connections to its port {short_repr(ports[meant].get('port'))}. Did you mean "
                               f"{short_repr(other)}?")


def _check_endpoints(item: Object, service: Object) -> Iterator[str]:
    spec = mapping_in(service, "spec")
    if not spec.get("ipFamilies") and item.get("addressType") == ("IPv4" if ":" in _cluster_ip(service) else "IPv6"):
        yield _warning(item, "addressType", item["addressType"], f"is not the family of {_title(service)}, so the "
                       "endpoints are not used. A dual-stack Service needs spec.ipFamilies and spec.clusterIPs")
    for policy in ("internalTrafficPolicy", "externalTrafficPolicy"):
        if spec.get(policy) == "Local" and not any(endpoint.get("nodeName") for endpoint in _list(item, "endpoints")):
            yield _warning(item, "endpoints[].nodeName", None, f"is missing, so no endpoint is local for the {policy} "
                           f"Local of {_title(service)}")


def _is_exported(item: Object) -> bool:
    meta = mapping_in(item, "metadata")
    return "uid" in meta or "resourceVersion" in meta or _MANAGED_BY in mapping_in(meta, "labels")


def _cluster_ip(service: Object) -> str:
    """Return the cluster IP; empty if the Service gets no rules."""
    spec = mapping_in(service, "spec")
    return "" if spec.get("clusterIP") == "None" or spec.get("type") == "ExternalName" else _text(spec, "clusterIP")


def _port_id(port: Object) -> tuple[str, str]:
    return _text(port, "name"), _text(port, "protocol") or "TCP"


def _label(item: Object) -> str:
    return _text(mapping_in(mapping_in(item, "metadata"), "labels"), SERVICE_LABEL)


def _key(item: Object) -> Key:
    meta = mapping_in(item, "metadata")
    return _text(meta, "namespace") or "default", _text(meta, "name")


def _title(item: Object) -> str:
    namespace, name = map(format_name, _key(item))
    has_namespace = item["kind"] == "Endpoints" or "namespace" in KEPT_FIELDS[item["kind"]]["metadata"]
    return f"{item['kind']} {namespace}/{name}" if has_namespace else f"{item['kind']} {name}"


def _warning(item: Object, field: str, value: object, problem: str) -> str:
    return f"{_title(item)}: {field}: {short_repr(value)} {problem}"


def _list(parent: Object, key: str) -> list[dict[str, Any]]:
    return mappings_among(parent.get(key))


def _text(parent: Object, key: str) -> str:
    value = parent.get(key)
    return value if isinstance(value, str) else ""
