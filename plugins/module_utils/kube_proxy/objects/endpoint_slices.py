# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts EndpointSlices to endpoints of service ports."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from ...cluster.kept_fields import SERVICE_LABEL
from ...cluster.reduce import is_unchecked_port
from ...netfilter.model import IPV4, IPV6
from ..versions import ProxyVersion
from .fields import ProxyObject
from .services import ServicePortName

_FAMILIES = {"IPv4": IPV4, "IPv6": IPV6}
_NO_HINTS: frozenset[str] = frozenset()


class Endpoint(NamedTuple):
    """One endpoint of one service port."""

    #: In canonical form.
    ip: str
    #: ``10.0.0.1:80`` or ``[fd00::1]:80``. Used in comments and chain names, and endpoints are sorted by this.
    text: str
    #: The same with the canonical IP: the target of DNAT. Identifies the endpoint.
    target: str
    ready: bool
    serving: bool
    terminating: bool
    #: Empty if the slice does not name a node.
    node_name: str
    zone_hints: frozenset[str]
    node_hints: frozenset[str]
    #: The name of the EndpointSlice.
    slice_name: str


class _Address(NamedTuple):
    """An endpoint of a slice without a port. The slice's ports apply to all of its endpoints."""

    ip: str
    #: The IP as it appears before ``:port`` in ``text`` and in ``target``.
    text_host: str
    target_host: str
    #: The fields of :class:`Endpoint` from ``ready`` on.
    rest: tuple[bool, bool, bool, str, frozenset[str], frozenset[str]]


def read_slice(item: ProxyObject, version: ProxyVersion) -> dict[str, dict[ServicePortName, list[Endpoint]]]:
    """Return the endpoints of an EndpointSlice by family and service port.

    The result is empty for slices that kube-proxy ignores: those without a Service, with an excluded label, or of type
    FQDN. Raises :class:`ObjectError`.
    """
    service = item.name_in(item.labels, SERVICE_LABEL, f"metadata.labels[{SERVICE_LABEL}]")
    if not service or not version.excluded_slice_labels.isdisjoint(item.labels):
        return {}
    family = _FAMILIES.get(item.text(item.raw, "addressType", "addressType"))
    if family is None:
        if item.raw.get("addressType") != "FQDN":
            raise item.error("addressType", item.raw.get("addressType"), "is not one of IPv4, IPv6, FQDN")
        return {}
    ports = _ports(item)
    if not ports:
        return {}
    addresses = _addresses(item, version, family)
    endpoints: dict[ServicePortName, list[Endpoint]] = {}
    for name, protocol, port in ports:
        key = ServicePortName(item.namespace, service, name, protocol)
        endpoints.setdefault(key, []).extend([
            Endpoint(ip, f"{text_host}:{port}", f"{target_host}:{port}", *rest, item.name)
            for ip, text_host, target_host, rest in addresses
        ])
    return {family: endpoints}


def _ports(item: ProxyObject) -> list[tuple[str, str, int]]:
    """Return name, protocol and number of each port."""
    ports = []
    for index, raw in enumerate(item.mappings(item.raw, "ports", "ports")):
        field = f"ports[{index}]"
        protocol = item.protocol(raw, f"{field}.protocol")
        if is_unchecked_port(item.raw, raw):
            item.warn(f"{field}.port", raw["port"], "is ignored, because it is not an integer from 1 to 65535")
            continue
        port = item.port(raw, "port", f"{field}.port")
        if port:
            ports.append((item.port_name(raw, f"{field}.name"), protocol, port))
    return ports


def _addresses(item: ProxyObject, version: ProxyVersion, family: str) -> list[_Address]:
    without_port = []
    warned = False
    for index, raw in enumerate(item.mappings(item.raw, "endpoints", "endpoints")):
        addresses = raw.get("addresses")
        if not isinstance(addresses, list):
            addresses = item.texts(raw, "addresses", f"endpoints[{index}].addresses")
        if not addresses:
            continue
        if len(addresses) > 1 and not warned:
            warned = True
            item.warn(f"endpoints[{index}].addresses", addresses, "has several addresses. Only the first one is used")
        field, text = f"endpoints[{index}].addresses[0]", addresses[0]
        if not isinstance(text, str):
            raise item.error(field, text, "is not a string")
        address = item.address(field, text)
        if address is None:
            continue
        if address.family != family:
            item.warn(field, text, f"is ignored, because it is not an {family} address")
            continue
        ip = address.text
        written = text if version.endpoint_ips_as_written and not address.leading_zeros else ip
        hosts = (f"[{written}]", f"[{ip}]") if family == IPV6 else (written, ip)
        without_port.append(_Address(ip, *hosts, _rest(item, raw, index)))
    return without_port


def _rest(item: ProxyObject, raw: Mapping[str, Any], index: int) -> tuple[
        bool, bool, bool, str, frozenset[str], frozenset[str]]:
    """Return the fields of :class:`Endpoint` from ``ready`` on."""
    ready = serving = True
    terminating = False
    conditions = raw.get("conditions")
    if conditions and not _is_ready(conditions):
        field = f"endpoints[{index}].conditions"
        conditions = item.mapping(raw, "conditions", field)
        ready = item.flag(conditions, "ready", f"{field}.ready", True)
        serving = item.flag(conditions, "serving", f"{field}.serving", True)
        terminating = item.flag(conditions, "terminating", f"{field}.terminating", False)
    node_name = item.text(raw, "nodeName", f"endpoints[{index}].nodeName")
    if not raw.get("hints"):
        return ready, serving, terminating, node_name, _NO_HINTS, _NO_HINTS
    field = f"endpoints[{index}].hints"
    hints = item.mapping(raw, "hints", field)
    return (ready, serving, terminating, node_name, _hints(item, hints, "forZones", field),
            _hints(item, hints, "forNodes", field))


def _is_ready(conditions: Any) -> bool:
    """Return True for the conditions that nearly all endpoints have. It saves the detailed checks."""
    return isinstance(conditions, dict) and conditions.get("ready") is True and (
        len(conditions) == 1 or (len(conditions) == 3 and conditions.get("serving") is True
                                 and conditions.get("terminating") is False))


def _hints(item: ProxyObject, hints: Mapping[str, Any], key: str, field: str) -> frozenset[str]:
    return frozenset(item.text(entry, "name", f"{field}.{key}[].name")
                     for entry in item.mappings(hints, key, f"{field}.{key}"))
