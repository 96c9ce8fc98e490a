# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds mistakes that people make when they write Kubernetes objects by hand, and what a misspelling stands for.

These checks need the complete objects, so they run before a cluster file is reduced. Objects from an API server are
only checked for misspelled keys: the server has validated them, and a Service and its EndpointSlices disagree for a
moment after each change. Invalid values are skipped here, because the modules report them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from difflib import get_close_matches
from functools import cache, lru_cache, partial
from itertools import chain, islice
from typing import Any, NamedTuple

from ..messages import one_line, short_repr
from ..netfilter.rules.addresses import family_of
from .conversions import as_list, as_number, as_text
from .fields import format_name
from .kept_fields import FLOATING_IPS_ANNOTATION, KEPT_FIELDS, SERVICE_LABEL
from .lenient import list_or_empty, mapping_in, mappings_among
from .misspellings import Misspelling, is_mistyped_name, may_have_misspellings, meant_key, respelled
from .unused_input import unused_input

_MAX_WARNINGS = 20
_KINDS_BY_LOWER = {kind.lower(): kind for kind in KEPT_FIELDS}
_GROUPS = ("", "core", "discovery.k8s.io", "networking.k8s.io", "projectcalico.org", "crd.projectcalico.org")
_LIST_KINDS = ("List", *(f"{kind}List" for kind in KEPT_FIELDS))
#: The fields in which kube-proxy and Felix ignore an invalid address.
_ADDRESS_FIELDS = {
    "Service": ("spec.clusterIP", "spec.clusterIPs", "spec.externalIPs", "spec.loadBalancerSourceRanges",
                "status.loadBalancer.ingress.ip"),
    "EndpointSlice": ("endpoints.addresses",), "WorkloadEndpoint": ("spec.ipNATs.externalIP", "spec.ipNATs.internalIP")}
#: The API server stores any key below these fields.
_FREE_KEYS = ("metadata.", "data.")
_MANAGED_BY = "endpointslice.kubernetes.io/managed-by"
_LABEL_FIELD = f"metadata.labels[{SERVICE_LABEL}]"
#: Comparing names takes long, so a name is suggested only among so many.
_MAX_CANDIDATES = 200

Object = Mapping[str, Any]
#: Namespace and name.
Key = tuple[str, str]


class Mistake(NamedTuple):
    """One mistake in one object."""

    item: Object
    warning: str
    #: For a misspelling: changes a deep copy of the object to what is probably meant.
    correct: Callable[[dict[str, Any]], None] | None = None
    #: The warning with the value, if it lacks that.
    detail: str = ""


def find_mistakes(items: Iterable[Any], node_name: str = "") -> list[str]:
    """Return warnings that name object and field, up to a limit. ``node_name``: a node that is known to exist."""
    by_kind = _by_kind(items)
    texts = (mistake.warning for mistake in _mistakes(by_kind, node_name))
    warnings = list(islice(chain(unused_input(by_kind), texts), _MAX_WARNINGS + 1))
    return warnings if len(warnings) <= _MAX_WARNINGS else [*warnings[:-1], "the objects have more such mistakes"]


def find_misspellings(items: Sequence[Any], node_name: str = "") -> Iterator[Mistake]:
    """Yield all mistakes that can be corrected."""
    for item in mappings_among(list(items)):
        if meant := kind_instead_of(item):
            text = (f"{one_line(item['kind'])} {format_name(_key(item)[1])}: kind: {short_repr(item['kind'])} is "
                    f"skipped. Did you mean {meant}?")
            yield Mistake(item, text, partial(_put, ("kind",), meant))
    yield from (mistake for mistake in _mistakes(_by_kind(items), node_name) if mistake.correct)


def invalid_addresses(item: Any) -> dict[str, str]:
    """Describe each text of a hand-written object that should be an address. The modules warn about them."""
    if not isinstance(item, dict) or not isinstance(item.get("kind"), str) or _is_exported(item):
        return {}
    addresses = {}
    for field in _ADDRESS_FIELDS.get(item["kind"], ()):
        for text in _texts_at(item, field.split(".")):
            address = text.strip().partition("/")[0]
            if address not in ("", "None") and not family_of(address):
                addresses[address] = _warning(item, field, text, "is ignored, because it is no address.").warning
    return addresses


def _texts_at(value: Any, path: Sequence[str]) -> list[str]:
    if isinstance(value, list):
        return [text for entry in value for text in _texts_at(entry, path)]
    if path:
        return _texts_at(value.get(path[0]), path[1:]) if isinstance(value, dict) else []
    return value.split(",") if isinstance(value, str) else []


def mistyped_kinds(option: str, items: Iterable[Any]) -> list[str]:
    """Return a warning for each kind that no module reads, but that nearly is one that a module reads."""
    kinds = {item["kind"]: meant for item in items if isinstance(item, dict) and (meant := kind_instead_of(item))}
    return [f"{option}: objects of the kind {short_repr(kind)} are skipped. Did you mean {kinds[kind]}?"
            for kind in sorted(kinds)]


def kind_instead_of(item: Object) -> str:
    """Return the kind that an object's misspelled kind stands for; empty if it is not misspelled.

    Other API groups have kinds of their own, with any names.
    """
    kind = item.get("kind")
    if not isinstance(kind, str) or kind in KEPT_FIELDS or kind in _LIST_KINDS:
        return ""
    if str(item.get("apiVersion")).rpartition("/")[0] not in _GROUPS:
        return ""
    return meant_key(kind, _LIST_KINDS) if "items" in item else meant_kind(kind)


@lru_cache(maxsize=1000)
def meant_kind(kind: str) -> str:
    """Return the known kind that has this name or nearly so; empty if there is none."""
    similar = get_close_matches(kind[:50].lower(), _KINDS_BY_LOWER, 1, 0.85)
    return _KINDS_BY_LOWER[similar[0]] if similar else meant_key(kind, tuple(KEPT_FIELDS), min_length=3)


def _by_kind(items: Iterable[Any]) -> dict[str, list[Object]]:
    by_kind: dict[str, list[Object]] = defaultdict(list)
    for item in items:
        if isinstance(item, dict) and isinstance(item.get("kind"), str):
            by_kind[item["kind"]].append(item)
    return by_kind


def _mistakes(by_kind: Mapping[str, list[Object]], node_name: str) -> Iterator[Mistake]:
    written = {kind: [item for item in objects if not _is_exported(item)] for kind, objects in by_kind.items()}
    for kind in (kind for kind in KEPT_FIELDS if kind in by_kind):
        if len(written[kind]) < len(by_kind[kind]):
            yield from _misspellings(kind, list(filter(_is_exported, by_kind[kind])), strict=False)
        yield from _misspellings(kind, written[kind], strict=True)
    yield from chain.from_iterable(map(_of_service, written.get("Service", ())))
    yield from _shared_cluster_ips(written.get("Service", ()))
    yield from chain.from_iterable(map(_of_pod, written.get("Pod", ())))
    yield from _of_node_names(written, {node_name, *(_key(node)[1] for node in by_kind.get("Node", ()))})
    if written.get("EndpointSlice") or written.get("Endpoints"):
        services = _Services(by_kind.get("Service", ()), by_kind.get("EndpointSlice", ()))
        yield from chain.from_iterable(map(services.check_slice, written.get("EndpointSlice", ())))
        yield from (_warning(item, "kind", "Endpoints", "is ignored, so the Service rejects connections. Write an "
                             "EndpointSlice") for item in written.get("Endpoints", ()) if _key(item) in services.bare)


def _misspellings(kind: str, objects: Sequence[Object], strict: bool) -> Iterator[Mistake]:
    for item in objects if may_have_misspellings(kind, objects, strict) else ():
        mistakes = (_of_misspelling(item, misspelling, strict) for misspelling in respelled(kind, item, strict)[1])
        yield from {mistake.warning: mistake for mistake in mistakes}.values()


def _of_misspelling(item: Object, misspelling: Misspelling, strict: bool) -> Mistake:
    def correct(copy: dict[str, Any]) -> None:
        meant = respelled(item["kind"], copy, strict)[0]
        copy.clear()
        copy.update(meant)

    field, advice = f"{_title(item)}: {one_line(misspelling.path)}", f"is ignored. Did you mean {misspelling.meant}?"
    detail = f"{field}: {short_repr(misspelling.value)} {advice}"
    # In other fields of an export, only an edit by hand can have left a misspelled key.
    is_from_api = not strict and misspelling.path.startswith(_FREE_KEYS)
    warning = f"{field} {advice}" if misspelling.is_key else detail
    return Mistake(item, warning, None if is_from_api else correct, detail)


def _of_node_names(written: Mapping[str, list[Object]], known: set[str]) -> Iterator[Mistake]:
    @cache
    def meant_node(name: str) -> str:
        return min((other for other in known if is_mistyped_name(name, other, has_siblings=True)), default="")

    places: list[tuple[Object, str, tuple[Any, ...], str]] = [
        (item, f"spec.{key}", ("spec", key), _text(mapping_in(item, "spec"), key))
        for kind, key in (("Pod", "nodeName"), ("WorkloadEndpoint", "node")) for item in written.get(kind, ())]
    places += [(item, f"endpoints[{index}].nodeName", ("endpoints", index, "nodeName"), _text(endpoint, "nodeName"))
               for item in written.get("EndpointSlice", ()) for index, endpoint in enumerate(_list(item, "endpoints"))]
    for item, field, path, name in places:
        if name not in known and (meant := meant_node(name)):
            yield _warning(item, field, name, f"names no known node. Did you mean {format_name(meant)}?", (path, meant))


def _of_service(service: Object) -> Iterator[Mistake]:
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


def _shared_cluster_ips(services: Iterable[Object]) -> Iterator[Mistake]:
    owners: dict[tuple[str, str, str], Object] = {}
    for service in filter(_cluster_ip, services):
        for port in _list(mapping_in(service, "spec"), "ports"):
            number = short_repr(as_number(port.get("port")))
            owner = owners.setdefault((_cluster_ip(service), number, _port_id(port)[1]), service)
            if owner is not service and _key(owner) != _key(service):
                yield _warning(service, "spec.clusterIP", _cluster_ip(service), f"with port {number} also belongs to "
                               f"{_title(owner)}. Only one of them gets the traffic")


def _of_pod(pod: Object) -> Iterator[Mistake]:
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
        self._names: dict[str, list[str]] = defaultdict(list)
        self._namespaces: dict[str, list[str]] = defaultdict(list)
        for (namespace, name), service in self._services.items():
            if _cluster_ip(service):
                self._names[namespace].append(name)
                self._namespaces[name].append(namespace)
        #: The Services with rules that have no EndpointSlice.
        self.bare = {key: service for key, service in self._services.items()
                     if key not in self._served and _cluster_ip(service)}

    def check_slice(self, item: Object) -> Iterator[Mistake]:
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

    def _without_service(self, item: Object, namespace: str, label: str) -> Iterator[Mistake]:
        """Report a slice if a Service has nearly its name, or lacks one. Else its Service was probably left out."""
        spaces = [space for space in self._namespaces[label]
                  if (space, label) in self.bare or is_mistyped_name(namespace, space)]
        names = [name for name in self._names[namespace] if is_mistyped_name(label, name)] or [
            name for space, name in islice(self.bare, _MAX_CANDIDATES) if space == namespace]
        if spaces:
            yield _warning(item, "metadata.namespace", namespace, f"has no Service {format_name(label)}, so the "
                           f"endpoints are not used. Did you mean {format_name(spaces[0])}?",
                           (("metadata", "namespace"), spaces[0]))
        elif names:
            nearest = get_close_matches((label or _key(item)[1])[:63], [name[:63] for name in names], 1, cutoff=0)[0]
            yield _warning(item, _LABEL_FIELD, label or None, f"{'names no Service' if label else 'is missing'}, so "
                           f"the endpoints are not used. Did you mean {format_name(nearest)}?",
                           (("metadata", "labels", SERVICE_LABEL), nearest))

    @staticmethod
    def _check_ports(item: Object, service: Object, served: set[tuple[str, str]]) -> Iterator[Mistake]:
        ports = {_port_id(port): port for port in _list(mapping_in(service, "spec"), "ports")}
        unserved = [port for port in ports if port not in served]
        if unserved and not item.get("ports"):
            yield _warning(item, "ports", item.get("ports"), f"has no port, so {_title(service)} rejects connections")
        for index, port in enumerate(_list(item, "ports")):
            name, protocol = _port_id(port)
            if (name, protocol) in ports:
                yield from _check_port_number(item, index, service, ports[name, protocol])
            elif candidates := unserved or _similar_ports(name, ports, item):
                meant = min(candidates, key=lambda other: (other[0] != name, not is_mistyped_name(name, other[0]),
                                                           other[1] != protocol))
                field, value, other = ("protocol", protocol, meant[1]) if meant[0] == name else ("name", name, meant[0])
                effect = "rejects connections to" if unserved else "lacks these endpoints for"
                yield _warning(item, f"ports[{index}].{field}", value, f"matches no port of {_title(service)}, which "
                               f"{effect} its port {short_repr(ports[meant].get('port'))}. Did you mean "
                               f"{short_repr(other)}?", (("ports", index, field), other))


def _similar_ports(name: str, ports: Iterable[tuple[str, str]], item: Object) -> list[tuple[str, str]]:
    """Return the ports of a Service that a slice lacks, and that have this name or nearly so."""
    own = set(map(_port_id, _list(item, "ports")))
    return [port for port in ports if port not in own and (port[0] == name or is_mistyped_name(name, port[0]))]


def _check_port_number(item: Object, index: int, service: Object, service_port: Object) -> Iterator[Mistake]:
    number, target = as_number(_list(item, "ports")[index].get("port")), as_number(service_port.get("targetPort"))
    if not number:
        yield _warning(item, f"ports[{index}].port", number, "is missing, so the port is ignored")
    elif isinstance(target, int) and target != number:
        yield _warning(item, f"ports[{index}].port", number, f"is used, and not the targetPort of {_title(service)}. "
                       f"Did you mean {short_repr(target)}?")


def _check_endpoints(item: Object, service: Object) -> Iterator[Mistake]:
    spec = mapping_in(service, "spec")
    has_families = spec.get("ipFamilies") or list_or_empty(as_list(spec.get("clusterIPs")))[1:]
    if not has_families and item.get("addressType") == ("IPv4" if ":" in _cluster_ip(service) else "IPv6"):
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


def _warning(item: Object, field: str, value: object, problem: str,
             meant: tuple[Sequence[Any], str] | None = None) -> Mistake:
    """``meant``: for a misspelling, the keys that lead to the field, and its right value."""
    return Mistake(item, f"{_title(item)}: {field}: {short_repr(value)} {problem}",
                   partial(_put, *meant) if meant else None)


def _put(path: Sequence[Any], value: str, item: Any) -> None:
    """Set a field. An object that is invalid on the way stays as it is, and the module reports it."""
    with suppress(LookupError, TypeError, AttributeError):
        for key in path[:-1]:
            if isinstance(key, str) and item.get(key) is None:
                item[key] = {}
            item = item[key]
        item[path[-1]] = value


def _list(parent: Object, key: str) -> list[dict[str, Any]]:
    return mappings_among(parent.get(key))


def _text(parent: Object, key: str) -> str:
    value = as_text(parent.get(key))
    return value if isinstance(value, str) else ""
