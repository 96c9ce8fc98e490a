# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads Ingresses and the routes of the Gateway API into one form: which requests go to which ports of Services."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import filterfalse
from typing import Any, NamedTuple

from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ....module_utils.messages import one_line
from ...common.cluster.object_key import ObjectKey
from ..manifests.manifests import ObjectEdit
from ..manifests.objects import ApiObject, spec_of

_GATEWAY_API = "gateway.networking.k8s.io"
#: The protocols of the listeners that accept each kind of route.
_LISTENERS = {"HTTPRoute": ("HTTP", "HTTPS"), "GRPCRoute": ("HTTP", "HTTPS"), "TLSRoute": ("TLS",),
              "TCPRoute": ("TCP", "TLS"), "UDPRoute": ("UDP",)}
ROUTING_KINDS = {("networking.k8s.io", "Ingress"),
                 *((_GATEWAY_API, kind) for kind in (*_LISTENERS, "Gateway", "ReferenceGrant"))}
#: The Gateways of the base or the head. None stands for a deleted one.
Gateways = Mapping[ObjectKey, ApiObject | None]


class Backend(NamedTuple):
    """A reference to a port of a Service."""

    service: ObjectKey
    #: The number or the name.
    port: str
    protocol: str = "TCP"

    @classmethod
    def of(cls, reference: ApiObject, namespace: str, port: Any, protocol: str = "TCP") -> Backend:
        """Return the backend in a reference. ``namespace`` counts if the reference names none."""
        service = ObjectKey("Service", str(reference.get("namespace") or namespace), str(reference.get("name")))
        return cls(service, str(port), protocol)


class Match(NamedTuple):
    """Describes requests apart from their host name."""

    #: A prefix has no slash at its end. Of a pattern, this is the literal beginning.
    path: str = ""
    is_exact: bool = False
    #: Text that is only compared: a regular expression, or the listener of a TCPRoute or UDPRoute.
    pattern: str = ""
    #: The names and values of headers, query parameters and the method. An export has no values of the first two.
    conditions: frozenset[tuple[str, str | None]] = frozenset()
    #: Tells matches without values apart: the route, and the position in it. Empty if all values are known.
    origin: str = ""

    @property
    def without_values(self) -> Match:
        """The match with only the names of its conditions."""
        return self._replace(conditions=frozenset((name, None) for name, _value in self.conditions), origin="")

    def covers(self, other: Match) -> bool:
        """Return whether all requests of another match are certain to fit this one."""
        if not self.conditions <= other.conditions or self.pattern not in ("", other.pattern):
            return False
        if self.origin not in ("", other.origin):
            return False
        if self.is_exact:
            return other.is_exact and self.path == other.path
        return f"{other.path}/".startswith(f"{self.path}/")

    def may_cover(self, other: Match) -> bool:
        """Return the same, but True if it depends on the meaning of a pattern, or on values that an export lacks."""
        if self.pattern or other.pattern:
            return self.path.startswith(other.path) or other.path.startswith(self.path)
        if self.origin or other.origin:
            return self.without_values.covers(other.without_values)
        return self.covers(other)


class RouteRule(NamedTuple):
    """Sends the requests for one host name and match to backends."""

    edit: ObjectEdit
    #: Empty for all host names. It can begin with ``*.``.
    host: str
    match: Match
    #: Those with a weight. None if no Service answers, but a redirection or another kind of backend.
    backends: tuple[Backend, ...] | None
    is_default: bool = False
    #: Why no listener accepts the route; empty if one does, or if that is unknown.
    detachment: str = ""
    #: The Gateway or ListenerSet; empty for an Ingress.
    parent: str = ""

    @property
    def protocol(self) -> str:
        """``TCP`` or ``UDP`` for the routes without host names; empty for the others."""
        return self.edit.key.kind[:3] if self.edit.key.kind in ("TCPRoute", "UDPRoute") else ""

    @property
    def precedence(self) -> tuple[int, ...]:
        """Of the rules that fit a request, those with the highest value get it."""
        return (not self.host.startswith("*") and bool(self.host), len(self.host), not self.is_default,
                self.match.is_exact, len(self.match.path), bool(self.match.pattern), len(self.match.conditions))

    def has_host(self, host: str) -> bool:
        """Return whether the rule is for a host name. The wildcard of an Ingress stands for one label only."""
        if self.edit.key.kind == "Ingress" and self.host.startswith("*."):
            return host.partition(".")[2] == self.host[2:]
        return _includes(self.host, host)


def rules_of(edit: ObjectEdit, body: ApiObject, gateways: Gateways) -> Iterator[RouteRule]:
    """Yield the rules in ``body``, which is the old or the new state of an object of ``ROUTING_KINDS``."""
    if edit.key.kind == "Ingress":
        yield from _of_ingress(edit, spec_of(body))
    elif edit.key.kind in _LISTENERS:
        yield from _of_route(edit, spec_of(body), gateways)


def is_granted(route: ObjectKey, service: ObjectKey, grant: ApiObject) -> bool:
    """Return whether a ReferenceGrant in the namespace of a Service lets a route refer to it."""
    sources, targets = (mappings_among(spec_of(grant).get(field)) for field in ("from", "to"))
    has_source = any((source.get("group"), source.get("kind"), source.get("namespace"))
                     == (_GATEWAY_API, route.kind, route.namespace) for source in sources)
    return has_source and any(not target.get("group") and target.get("kind") == "Service"
                              and target.get("name") in (None, "", service.name) for target in targets)


def _of_ingress(edit: ObjectEdit, spec: ApiObject) -> Iterator[RouteRule]:
    hosts = [""]
    for rule in mappings_among(spec.get("rules")):
        hosts.append(str(rule.get("host") or ""))
        for path in mappings_among(value_at(rule, "http", "paths")):
            yield RouteRule(edit, hosts[-1], _path_match(path.get("pathType"), path.get("path")),
                            _ingress_backends(mapping_in(path, "backend"), edit.key.namespace))
    if default := mapping_in(spec, "defaultBackend"):
        for host in dict.fromkeys(hosts):
            yield RouteRule(edit, host, Match(), _ingress_backends(default, edit.key.namespace), is_default=True)


def _ingress_backends(backend: ApiObject, namespace: str) -> tuple[Backend, ...] | None:
    service = mapping_in(backend, "service")
    port = value_at(service, "port", "name") or value_at(service, "port", "number")
    # With this name, an annotation defines what happens.
    if backend.get("resource") or port == "use-annotation":
        return None
    return (Backend.of(service, namespace, port),) if service else ()


def _path_match(path_type: Any, value: Any) -> Match:
    path = str(value or "/")
    if path_type == "Exact":
        return Match(path, is_exact=True)
    if path_type != "RegularExpression":
        # Some controllers write a prefix as /shop/*.
        path = path.removesuffix("/*")
    literal = re.split(r"\.[*+]|[\\(\[{*+?|$]", path.removeprefix("^"))[0]
    return Match(literal.rstrip("/"), pattern=path if literal != path or path_type == "RegularExpression" else "")


def _of_route(edit: ObjectEdit, spec: ApiObject, gateways: Gateways) -> Iterator[RouteRule]:
    hosts = [str(host) for host in spec["hostnames"]] if isinstance(spec.get("hostnames"), list) else []
    places = dict.fromkeys(place for host in hosts or [""] for place in _places(edit.key, spec, host, gateways))
    for rule, match in _completed_matches(edit, spec):
        backends = _route_backends(edit.key, rule)
        for host, listener, detachment, parent in places:
            entry = RouteRule(edit, host, match, backends, detachment=detachment, parent=parent)
            yield entry._replace(host="", match=Match(pattern=listener)) if entry.protocol else entry


def _matches(spec: ApiObject) -> Iterator[tuple[ApiObject, Match]]:
    """Yield each match of a route, with its rule."""
    for rule in filterfalse(_redirects_to_itself, mappings_among(spec.get("rules")) or [{}]):
        for match in mappings_among(rule.get("matches")) or [{}]:
            yield rule, _route_match(match)


def _completed_matches(edit: ObjectEdit, spec: ApiObject) -> Iterator[tuple[ApiObject, Match]]:
    """Yield the same. A match of an export gets the values of the manifest's match that is otherwise equal."""
    of_manifest = defaultdict(list)
    for _rule, match in _matches(spec_of(edit.new)):
        if _has_values(match):
            of_manifest[match.without_values].append(match)
    for position, (rule, match) in enumerate(_matches(spec)):
        if _has_values(match):
            yield rule, match
        elif equal := of_manifest[match.without_values]:
            yield rule, equal.pop(0)
        else:
            yield rule, match._replace(origin=f"{edit.key.title} {position}")


def _has_values(match: Match) -> bool:
    return all(value is not None for _name, value in match.conditions)


def _redirects_to_itself(rule: ApiObject) -> bool:
    """Return whether a rule only leads to another rule for the same host name and path, as from HTTP to HTTPS."""
    return any(entry.get("type") == "RequestRedirect"
               and mapping_in(entry, "requestRedirect").keys().isdisjoint(("hostname", "path"))
               for entry in mappings_among(rule.get("filters")))


def _route_backends(route: ObjectKey, rule: ApiObject) -> tuple[Backend, ...] | None:
    references = [reference for reference in mappings_among(rule.get("backendRefs")) if reference.get("weight") != 0]
    backends = tuple(
        Backend.of(reference, route.namespace, reference.get("port"), "UDP" if route.kind == "UDPRoute" else "TCP")
        for reference in references if not reference.get("group") and reference.get("kind") in (None, "Service"))
    can_answer = any(entry.get("type") in ("RequestRedirect", "ExtensionRef")
                     for entry in mappings_among(rule.get("filters")))
    return None if not backends and (references or can_answer) else backends


def _route_match(match: ApiObject) -> Match:
    path, method = mapping_in(match, "path"), match.get("method")
    conditions = {(f"{field} {str(entry.get('name')).lower()}", str(entry["value"]) if "value" in entry else None)
                  for field in ("headers", "queryParams") for entry in mappings_among(match.get(field))}
    if isinstance(method, dict):
        # gRPC calls the path /<service>/<method>.
        path = {"type": method.get("type", "Exact") if method.get("method") and method.get("service") else None,
                "value": f"/{method.get('service') or '.*'}/{method.get('method') or ''}"}
    elif method:
        conditions.add((f"method {method}", ""))
    return _path_match(path.get("type"), path.get("value"))._replace(conditions=frozenset(conditions))


def _places(route: ObjectKey, spec: ApiObject, host: str, gateways: Gateways) -> list[tuple[str, str, str, str]]:
    """Return host name, listener, detachment and parent for each listener of a route. A service mesh has none."""
    parents = mappings_among(spec.get("parentRefs"))
    places, detached = [], [] if parents else [(host, "a listener", "it has no parentRefs", "")]
    for parent in filterfalse(lambda parent: parent.get("kind") in ("Service", "ServiceEntry"), parents):
        key = ObjectKey(str(parent.get("kind") or "Gateway"), str(parent.get("namespace") or route.namespace),
                        str(parent.get("name")))
        section = one_line(parent.get("sectionName") or parent.get("port") or "")
        if key not in gateways:
            places.append((host, f"{key.full_name} {section}".strip(), "", key.title))
            continue
        detachment = f"{key.title} has no listener {section}".strip() + " that accepts it"
        detached.append((host, "a listener", detachment, key.title))
        for listener in mappings_among(spec_of(gateways[key]).get("listeners")):
            name = str(listener.get("hostname") or "")
            if _accepts(listener, key, route, parent) and (_includes(name, host) or _includes(host, name)):
                places.append((host if _includes(name, host) else name, f"port {listener.get('port')}", "", key.title))
    return places or detached


def _accepts(listener: ApiObject, gateway: ObjectKey, route: ObjectKey, parent: ApiObject) -> bool:
    """Return whether a listener can accept a route. A selector of namespaces counts as selecting all."""
    if parent.get("sectionName") not in (None, listener.get("name")):
        return False
    if parent.get("port") not in (None, listener.get("port")):
        return False
    protocol = listener.get("protocol")
    if protocol not in _LISTENERS[route.kind] and any(protocol in known for known in _LISTENERS.values()):
        return False
    allowed = value_at(listener, "allowedRoutes", "namespaces", "from")
    return route.namespace == gateway.namespace or allowed in ("All", "Selector")


def _includes(pattern: str, host: str) -> bool:
    return pattern in ("", host) or (pattern.startswith("*.") and host.endswith(pattern[1:]))
