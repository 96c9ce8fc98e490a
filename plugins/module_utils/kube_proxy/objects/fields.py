# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Access to the fields of Services, EndpointSlices and Nodes."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Callable, TypeVar

from ...cluster.fields import KubernetesObject
from ...netfilter.rules.addresses import Address, Network, parse_address, parse_network

_port_name = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?").fullmatch

_PROTOCOLS = {"TCP": "tcp", "UDP": "udp", "SCTP": "sctp"}

Parsed = TypeVar("Parsed", Address, Network)


class ProxyObject(KubernetesObject):
    """An object that kube-proxy reads."""

    __slots__ = ()

    def port(self, parent: Mapping[str, Any], key: str, field: str) -> int:
        """Return a port number; 0 if it is missing, null or 0."""
        return self.number(parent, key, field, 1, 65535)

    def port_name(self, parent: Mapping[str, Any], field: str) -> str:
        """Return the name of a port; empty if it has none."""
        name = self.name_in(parent, "name", field)
        if name and not _port_name(name):
            raise self.error(field, name, "is not a valid port name")
        return name

    def protocol(self, parent: Mapping[str, Any], field: str) -> str:
        """Return ``tcp``, ``udp`` or ``sctp``."""
        value = parent.get("protocol") or "TCP"
        protocol = _PROTOCOLS.get(value) if isinstance(value, str) else None
        if protocol is None:
            raise self.error(field, value, "is not one of TCP, UDP, SCTP")
        return protocol

    def address(self, field: str, text: str) -> Address | None:
        """Parse an IP address. Add a warning and return None if it is invalid."""
        return self._parse(parse_address, "an IP address", field, text)

    def network(self, field: str, text: str) -> Network | None:
        """Parse a CIDR. Add a warning and return None if it is invalid."""
        return self._parse(parse_network, "a CIDR", field, text)

    def _parse(self, parse: Callable[[str], Parsed], expected: str, field: str, text: str) -> Parsed | None:
        try:
            value = parse(text)
        except ValueError:
            self.warn(field, text, f"is ignored, because it is not {expected}")
            return None
        if value.leading_zeros:
            self.warn(field, text, f"has leading zeros. It is read as decimal: {value.text}")
        return value
