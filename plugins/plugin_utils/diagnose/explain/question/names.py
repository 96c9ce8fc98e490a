# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parses the source and the destination that a user asks about."""

from __future__ import annotations

import re
from ipaddress import ip_address
from typing import NamedTuple

from .....module_utils.cluster.fields import is_name
from .....module_utils.messages import short_repr
from .....module_utils.netfilter.rules.addresses import parse_address

SERVICE_LABEL = "kubernetes.io/service-name"
#: The kinds of objects by the prefix that selects them.
_KINDS = {"service": "Service", "svc": "Service", "pod": "Pod"}
_NUMBERED_PORT = re.compile(r"([0-9]{1,5})(?:/(tcp|udp|sctp))?")
#: The last label has a letter, so that a mistyped address is no name.
_HOST_NAME = re.compile(r"(?=.{,254}$)(?:[a-z0-9_-]{1,63}\.)*(?=[0-9_-]*[a-z])[a-z0-9_-]{1,63}\.?")
_ADDRESS_AND_PORT = re.compile(r"(?:\[(.*)\]|([0-9.]+)):([^:]*)")


class Target(NamedTuple):
    """The destination as the user has written it. It has a name or an address."""

    #: A name, a number with or without a protocol, or empty.
    port: str
    #: ``Service`` or ``Pod``. Empty stands for a Service, or else a pod.
    kind: str = ""
    namespace: str = ""
    name: str = ""
    address: str = ""
    #: A name in DNS, which the source has to resolve.
    host_name: str = ""

    @property
    def numbered_port(self) -> tuple[int, str] | None:
        """Number and protocol; None if the port is not a valid number."""
        match = _NUMBERED_PORT.fullmatch(self.port)
        return (int(match[1]), match[2] or "tcp") if match and 0 < int(match[1]) < 65536 else None

    def selects(self, name: str, number: int, protocol: str) -> bool:
        """Return whether this port of a Service or container may be meant."""
        return self.port in ("", name, str(number), f"{number}/{protocol}")

    def error(self, text: str) -> ValueError:
        """Return an error about the destination."""
        return ValueError(f"destination: {text}")


class Names(NamedTuple):
    """What to look up. The source is one of ``pod``, ``node`` and ``address``."""

    target: Target
    pod_namespace: str = ""
    pod: str = ""
    node: str = ""
    address: str = ""


def parse_names(source: str, destination: str) -> Names:
    """Return the parts of the options. Raises ``ValueError``."""
    names = Names(parse_target(destination))
    if canonical(source):
        return names._replace(address=canonical(source))
    parts = source.split("/")
    if len(parts) > 2 or not all(map(is_name, parts)) or canonical(parts[0]):
        raise ValueError(f"source: {short_repr(source)} is not a pod as NAMESPACE/NAME, a node or a single address. "
                         "Example: -e source=shop/cart-7d9f")
    return names._replace(pod_namespace=parts[0], pod=parts[1]) if len(parts) == 2 else names._replace(node=source)


def parse_target(text: str) -> Target:
    """Return the parts of a destination. Raises ``ValueError``."""
    match = _ADDRESS_AND_PORT.fullmatch(text)
    if match and (address := canonical(match[1] or match[2] or "")):
        target = Target(match[3].lower(), address=address)
        if not target.numbered_port:
            raise target.error(f"the port {short_repr(match[3])} is not a number from 1 to 65535, alone or with /tcp, "
                               "/udp or /sctp")
        if not identifies_host(address) and not is_loopback(address):
            raise target.error(f"{address} does not identify a host. For a node, give its address in the cluster")
        return target
    return _parse_name(text)


def _parse_name(text: str) -> Target:
    name, _colon, port = text.partition(":")
    host = Target(port.lower(), host_name=name.lower())
    if host.numbered_port and host.host_name == "localhost":
        return Target(host.port, address="127.0.0.1")
    if host.numbered_port and _HOST_NAME.fullmatch(host.host_name):
        return host
    parts = name.split("/")
    kind = _KINDS[parts.pop(0)] if len(parts) == 3 and parts[0] in _KINDS else ""
    if len(parts) != 2 or not all(map(is_name, parts)) or canonical(parts[0]):
        raise ValueError(f"destination: {short_repr(text)} is not NAMESPACE/NAME, NAMESPACE/NAME:PORT, "
                         "DNS-NAME:PORT, ADDRESS:PORT or [IPV6-ADDRESS]:PORT. Example: -e destination=default/web")
    return Target(port.lower(), kind, parts[0], parts[1])


def canonical(text: str) -> str:
    """Return an address in canonical form; empty if the text is no address."""
    try:
        return parse_address(text).text
    except ValueError:
        return ""


def family_at(address: str) -> str:
    """Return the family of a valid address."""
    return parse_address(address).family


def is_loopback(address: str) -> bool:
    """Return whether a valid address means the host that uses it."""
    return ip_address(address).is_loopback


def identifies_host(address: str) -> bool:
    """Return whether an address means the same single host everywhere in a network."""
    parsed = ip_address(address)
    return not (parsed.is_loopback or parsed.is_multicast or parsed.is_unspecified or address == "255.255.255.255")
