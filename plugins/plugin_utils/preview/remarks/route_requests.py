# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the host names and paths that have a working backend only before a change.

The objects that hold the rules do not count: a route can take the requests of an Ingress with another name.
The most specific rule gets a request: first by host name, then by path, and a default backend last. A backend works if
its weight is not 0, its Service has the port and endpoints, a listener accepts the route, and a ReferenceGrant allows a
reference to another namespace. The effect is unknown, and no loss, if another rule may take the requests, or if an
object that is not evaluated may provide the Service, the host name or the grant.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

from ....module_utils.cluster.lenient import mappings_among
from ....module_utils.messages import first_names, one_line
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..apply.traffic import ServiceFrontends
from ..manifests.manifests import ObjectEdit
from ..manifests.objects import ApiObject, spec_of
from .route_rules import Backend, Match, RouteRule, is_granted, rules_of

_NO_GRANT = "has no ReferenceGrant for it"


class Surroundings(NamedTuple):
    """What decides whether an object that the input lacks is certain to be missing."""

    #: The namespaces with a change that is not evaluated, and so can create a Service.
    open_namespaces: Collection[str]
    #: The manifests of such changes, as text. One that has a host name can serve it.
    open_manifests: Sequence[str]
    #: The namespaces whose ReferenceGrants would be in the input.
    described_namespaces: Collection[str]


class _CheckedRule(NamedTuple):
    rule: RouteRule
    working: frozenset[Backend]
    #: Each backend that does not work, with the reason.
    faults: tuple[tuple[Backend, str], ...]


class _Cause(NamedTuple):
    """Why requests fail."""

    key: ObjectKey
    file: str
    text: str
    services: tuple[str, ...]
    is_certain: bool

    @classmethod
    def of(cls, rule: RouteRule, text: str, services: Iterable[ObjectKey], is_certain: bool) -> _Cause:
        return cls(rule.edit.key, rule.edit.file, text, tuple(sorted(key.full_name for key in services)), is_certain)


def backend_fault(backend: Backend, traffic: ServiceFrontends) -> str:
    """Return why a backend cannot answer; empty if it can."""
    service = traffic.store.get(backend.service)
    if service is None:
        return "does not exist"
    if spec_of(service).get("type") == "ExternalName":
        return ""
    ports = [port for port in mappings_among(spec_of(service).get("ports"))
             if backend.port in (str(port.get("port")), port.get("name"))
             and (port.get("protocol") or "TCP") == backend.protocol]
    if not ports:
        return f"has no port {one_line(backend.port)}"
    if not traffic.has_endpoints(backend.service, ports[0]):
        return f"has no endpoints for port {one_line(backend.port)}"
    return ""


def request_remarks(objects: Sequence[ObjectEdit], before: ServiceFrontends, after: ServiceFrontends,
                    surroundings: Surroundings) -> Iterator[Remark]:
    """Yield one remark for each cause of failing requests. ``objects``: all that are of ``ROUTING_KINDS``."""
    old = _Routing([(edit, edit.old) for edit in objects], before, None)
    new = _Routing([(edit, edit.new) for edit in objects], after, old)
    requests: dict[_Cause, dict[str, None]] = defaultdict(dict)
    for protocol, host in sorted({*old.rules, *new.rules}):
        old_rules, new_rules = old.for_host(protocol, host), new.for_host(protocol, host)
        if old_rules == new_rules:
            continue
        for match, parent in _cases(old_rules, new_rules):
            for cause in _Request(host, match, *_at(parent, old_rules, new_rules), surroundings).causes(parent):
                prefix = f"{protocol} on " if protocol else host or "*"
                requests[cause][prefix + (match.pattern or match.path or "/")] = None
    for cause, names in requests.items():
        yield Remark(RemarkLevel.LOSS if cause.is_certain else RemarkLevel.UNKNOWN, cause.text,
                     f"requests for {first_names(list(names))} through {cause.key.title} "
                     f"{'fail' if cause.is_certain else 'can fail'}", cause.key, cause.file, cause.services)


def _cases(old: list[_CheckedRule], new: list[_CheckedRule]) -> Iterable[tuple[Match, str]]:
    """Return each match at each parent. A new rule that does not work can take requests from a wider one."""
    matches = dict.fromkeys(checked.rule.match for checked in (*old, *new))
    return product(matches, sorted({checked.rule.parent for checked in old}))


def _at(parent: str, old: list[_CheckedRule], new: list[_CheckedRule]) -> tuple[list[_CheckedRule], list[_CheckedRule]]:
    """Return the rules of one Gateway, and those that its routes become. Any rule can replace one of an Ingress."""
    own = [checked for checked in old if parent in ("", checked.rule.parent)]
    known = {(checked.rule.edit.key, checked.rule.parent) for checked in old}
    return own, [checked for checked in new if parent in ("", (rule := checked.rule).parent) or (
        (rule.edit.key, rule.parent) not in known and (not rule.parent or (rule.edit.key, parent) in known))]


class _Routing:
    """The rules before or after a change, with the state of their backends."""

    def __init__(self, bodies: Sequence[tuple[ObjectEdit, ApiObject | None]], traffic: ServiceFrontends,
                 earlier: _Routing | None) -> None:
        self._traffic, self._earlier = traffic, earlier
        # A Gateway that only the head has can have existed outside of the input.
        gateways = {edit.key: body for edit, body in bodies if edit.key.kind == "Gateway" and (body or earlier)}
        self._grants: dict[str, list[ApiObject]] = defaultdict(list)
        for edit, body in bodies:
            if body and edit.key.kind == "ReferenceGrant":
                self._grants[edit.key.namespace].append(body)
        #: The kind and namespace of routes, and their Service, for which a grant outside of the input is assumed.
        self.assumed_grants: set[tuple[str, str, ObjectKey]] = earlier.assumed_grants if earlier else set()
        #: By protocol and host name.
        self.rules: dict[tuple[str, str], list[_CheckedRule]] = defaultdict(list)
        for edit, body in bodies:
            for rule in rules_of(edit, body, gateways) if body else ():
                self.rules[rule.protocol, rule.host].append(self._checked(rule))

    def for_host(self, protocol: str, host: str) -> list[_CheckedRule]:
        """Return the rules for a host name, including wildcards and those for all names."""
        labels = host.split(".")
        names = dict.fromkeys([host, *(".".join(["*", *labels[start:]]) for start in range(1, len(labels))), ""])
        return [checked for name in names for checked in self.rules.get((protocol, name), ())
                if checked.rule.has_host(host)]

    def _checked(self, rule: RouteRule) -> _CheckedRule:
        faults = {backend: backend_fault(backend, self._traffic) or self._grant_fault(rule.edit.key, backend.service)
                  for backend in rule.backends or ()}
        return _CheckedRule(rule, frozenset(backend for backend, fault in faults.items() if not fault),
                            tuple((backend, fault) for backend, fault in faults.items() if fault))

    def _grant_fault(self, route: ObjectKey, service: ObjectKey) -> str:
        grants, reference = self._grants[service.namespace], (route.kind, route.namespace, service)
        if self._earlier is None and not grants:
            # Most exports have no grants. A route that is in use must not count as broken for that reason.
            self.assumed_grants.add(reference)
        if route.namespace == service.namespace or reference in self.assumed_grants:
            return ""
        return "" if any(is_granted(route, service, grant) for grant in grants) else _NO_GRANT


class _Request:
    """Compares what happens to the requests for one host name and match."""

    def __init__(self, host: str, match: Match, old_rules: Sequence[_CheckedRule], new_rules: Sequence[_CheckedRule],
                 surroundings: Surroundings) -> None:
        self._host, self._match, self._surroundings = host, match, surroundings
        self._old_rules, self._new_rules = old_rules, new_rules
        self._old, self._new = self._chosen(old_rules), self._chosen(new_rules)
        self._old_services, self._new_services = _services(self._old), _services(self._new)

    def causes(self, parent: str) -> Iterator[_Cause]:
        """Yield why requests fail that had a working backend at this parent."""
        if not any(checked.working and checked.rule.parent == parent for checked in self._old):
            return
        if self._lacks_rule():
            yield self._of_missing_rule()
            return
        old_faults = {fault for checked in self._old_rules if checked.rule.match.covers(self._match)
                      for fault in checked.faults}
        for checked in self._new:
            for backend, fault in checked.faults:
                if not self._new_services or (backend, fault) not in old_faults:
                    yield self._of_backend(checked, backend, fault)
            if not (checked.rule.backends or self._new_services):
                yield _Cause.of(checked.rule, "a rule has no backend with a weight above 0", self._old_services, True)

    def _lacks_rule(self) -> bool:
        """Return whether no rule is left for the requests, or only a wider one that is not meant for them."""
        if self._new and self._new[0].rule.precedence >= self._old[0].rule.precedence:
            return False
        if self._new_services:
            return self._old_services.isdisjoint(self._new_services)
        return all(checked in self._old_rules for checked in self._new)

    def _chosen(self, rules: Sequence[_CheckedRule]) -> list[_CheckedRule]:
        """Return the rules that get the requests. Among several, the controller or the client decides."""
        fitting = [checked for checked in rules if checked.rule.match.covers(self._match)
                   and checked.rule.backends is not None and not checked.rule.detachment]
        highest = max((checked.rule.precedence for checked in fitting), default=())
        return [checked for checked in fitting if checked.rule.precedence == highest]

    def _of_backend(self, checked: _CheckedRule, backend: Backend, fault: str) -> _Cause:
        namespace = backend.service.namespace
        has_worked = any(backend in old.working for old in self._old_rules)
        can_appear = not has_worked and namespace in self._surroundings.open_namespaces
        can_be_granted = fault == _NO_GRANT and namespace not in self._surroundings.described_namespaces
        # An equal rule still leads to the same Services, and clients may use only that one.
        has_twin = not checked.working and self._old_services <= self._new_services
        return _Cause.of(checked.rule, f"its backend {one_line(backend.service.full_name)} {fault}", [backend.service],
                         not (can_appear or can_be_granted or has_twin))

    def _of_missing_rule(self) -> _Cause:
        candidates = [checked for checked in self._new_rules if checked.rule.match.may_cover(self._match)]
        old = next(checked.rule for checked in self._old if checked.working)
        for rule in (checked.rule for checked in candidates):
            if rule.detachment and not rule.protocol and rule.precedence >= old.precedence:
                return _Cause.of(rule, rule.detachment, self._old_services, True)
        if self._new_services:
            names = first_names(sorted(key.full_name for key in self._new_services))
            return _Cause.of(old, f"its requests go to {names} instead", self._old_services, False)
        is_open = any(map(self._may_take_over, candidates)) or any(
            self._host and self._host in text for text in self._surroundings.open_manifests)
        return _Cause.of(old, "no rule with a working backend is left for its requests", self._old_services,
                         not is_open)

    def _may_take_over(self, checked: _CheckedRule) -> bool:
        """Return whether a rule with a pattern or without Services can be meant to serve the requests."""
        if checked.rule.detachment or not (checked.working or checked.rule.backends is None):
            return False
        return checked not in self._old_rules or (
            not checked.rule.protocol and not self._old_services.isdisjoint(_services([checked])))


def _services(rules: Iterable[_CheckedRule]) -> set[ObjectKey]:
    return {backend.service for checked in rules for backend in checked.working}
