# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the endpoints that get the traffic of a service port on this node."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from .objects.endpoint_slices import Endpoint
from .objects.services import ServicePort
from .options import ProxyOptions


class SelectedEndpoints(NamedTuple):
    """The endpoints of a service port by traffic policy. Each list is sorted by the endpoints' texts."""

    #: For the policy ``Cluster``.
    cluster: Sequence[Endpoint]
    #: For the policy ``Local``.
    local: Sequence[Endpoint]
    #: The endpoints of both lists, each once.
    all_reachable: Sequence[Endpoint]
    #: Whether any node has a usable endpoint.
    has_any: bool


_NO_ENDPOINTS = SelectedEndpoints((), (), (), False)


def merge_duplicates(port: ServicePort, endpoints: Sequence[Endpoint],
                     options: ProxyOptions) -> tuple[list[Endpoint], list[str]]:
    """Return the endpoints of a service port sorted by text, each once, and warnings.

    While an endpoint moves from one EndpointSlice to another, both contain it. Which entry kube-proxy uses depends on
    the version. Where it depends on chance, there is a warning, and this chooses as the newest version does: an entry
    that is not terminating, otherwise the one in the better condition. If a running kube-proxy has chosen the other
    entry, that is right as well.
    """
    warnings: list[str] = []
    unique: dict[str, Endpoint] = {}
    by_chance: dict[str, Endpoint] = {}
    for endpoint in endpoints:
        other = unique.setdefault(endpoint.target, endpoint)
        if other is endpoint:
            continue
        used, unused = sorted((endpoint, other), key=lambda one: _rank(one, options), reverse=True)
        unique[endpoint.target] = used
        if _depends_on_chance(used, unused, options):
            by_chance[endpoint.target] = unused
            warnings.append(
                f"Service {port.key.namespace}/{port.key.service}: the EndpointSlices {used.slice_name} and "
                f"{unused.slice_name} contradict each other about the conditions of {used.ip}. Until one of them is "
                "updated, kube-proxy uses either of them by chance")
    merged = _sorted(unique)
    if not by_chance:
        return merged, warnings
    refused = {one.target for one in select_endpoints(port, merged, options).all_reachable
               if one.target in by_chance and not options.is_programmed(port.name, port.key.protocol, one.text)}
    return [by_chance[one.target] if one.target in refused else one for one in merged], warnings


def _sorted(unique: dict[str, Endpoint]) -> list[Endpoint]:
    return list(unique.values()) if len(unique) == 1 else sorted(unique.values(), key=_text)


def select_endpoints(port: ServicePort, endpoints: Sequence[Endpoint], options: ProxyOptions) -> SelectedEndpoints:
    """Apply traffic policies, conditions and topology hints, as CategorizeEndpoints of kube-proxy does.

    ``endpoints``: the result of :func:`merge_duplicates`.
    """
    if not endpoints:
        return _NO_ENDPOINTS
    ready = [endpoint for endpoint in endpoints if endpoint.ready]
    terminating: list[Endpoint] = []
    if options.version.proxy_terminating_endpoints and len(ready) < len(endpoints):
        terminating = [one for one in endpoints if one.serving and one.terminating and not one.ready]
    cluster: Sequence[Endpoint] = ()
    if port.uses_cluster_endpoints:
        cluster = _hinted(port, ready, options) or terminating
    if not port.uses_local_endpoints:
        return SelectedEndpoints(cluster, (), cluster, bool(cluster))
    local = _local(ready, options) or _local(terminating, options)
    all_reachable = local
    if port.uses_cluster_endpoints:
        all_reachable = sorted({one.target: one for one in (*cluster, *local)}.values(), key=_text)
    return SelectedEndpoints(cluster, local, all_reachable, bool(ready or terminating))


def _text(endpoint: Endpoint) -> str:
    return endpoint.text


def _rank(endpoint: Endpoint, options: ProxyOptions) -> tuple[bool, bool, bool, bool, str, str]:
    """Return a value that is higher for the entry that wins."""
    return (_is_preferred(endpoint, options), not endpoint.terminating, endpoint.ready, endpoint.serving, endpoint.text,
            endpoint.slice_name)


def _is_preferred(endpoint: Endpoint, options: ProxyOptions) -> bool:
    """Return whether kube-proxy uses this entry if another one is not preferred."""
    if options.version.duplicates_prefer_local:
        return endpoint.node_name == options.node_name != ""
    return not endpoint.terminating


def _depends_on_chance(one: Endpoint, other: Endpoint, options: ProxyOptions) -> bool:
    conditions = [(entry.ready, entry.serving, entry.terminating) for entry in (one, other)]
    return conditions[0] != conditions[1] and _is_preferred(one, options) == _is_preferred(other, options)


def _local(endpoints: list[Endpoint], options: ProxyOptions) -> list[Endpoint]:
    if not options.node_name:
        return []
    return [endpoint for endpoint in endpoints if endpoint.node_name == options.node_name]


def _hinted(port: ServicePort, ready: list[Endpoint], options: ProxyOptions) -> list[Endpoint]:
    """Return the ready endpoints whose hints name this node, otherwise its zone.

    Return all of them if hints are disabled, if an endpoint has no hint, or if no hint matches.
    """
    if not port.hints_enabled:
        return ready
    if options.version.node_hints and options.node_name and all(endpoint.node_hints for endpoint in ready):
        same_node = [endpoint for endpoint in ready if options.node_name in endpoint.node_hints]
        if same_node:
            return same_node
    if options.zone and all(endpoint.zone_hints for endpoint in ready):
        same_zone = [endpoint for endpoint in ready if options.zone in endpoint.zone_hints]
        if same_zone:
            return same_zone
    return ready
