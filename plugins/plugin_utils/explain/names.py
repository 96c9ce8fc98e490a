# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parses the names of the source and the Service that a user asks about."""

from __future__ import annotations

from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import is_name
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import parse_address

SERVICE_LABEL = "kubernetes.io/service-name"


class Names(NamedTuple):
    """What to look up. The source is one of ``pod``, ``node`` and ``address``."""

    namespace: str
    service: str
    #: A name, a number, or empty.
    port: str
    pod_namespace: str = ""
    pod: str = ""
    node: str = ""
    address: str = ""


def parse_names(source: str, service: str) -> Names:
    """Return the parts of both options. Raises ``ValueError``."""
    name, _colon, port = service.partition(":")
    parts = name.split("/")
    if len(parts) != 2 or not all(map(is_name, parts)):
        raise ValueError(f"service: {short_repr(service)} is not NAMESPACE/NAME or NAMESPACE/NAME:PORT. "
                         "Example: -e service=default/web")
    names = Names(parts[0], parts[1], port)
    if canonical(source):
        return names._replace(address=canonical(source))
    parts = source.split("/")
    if len(parts) > 2 or not all(map(is_name, parts)) or canonical(parts[0]):
        raise ValueError(f"source: {short_repr(source)} is not a pod as NAMESPACE/NAME, a node or a single address. "
                         "Example: -e source=shop/cart-7d9f")
    return names._replace(pod_namespace=parts[0], pod=parts[1]) if len(parts) == 2 else names._replace(node=source)


def canonical(text: str) -> str:
    """Return an address in canonical form; empty if the text is no address."""
    try:
        return parse_address(text).text
    except ValueError:
        return ""


def with_port(address: str, port: int) -> str:
    """Return ``10.0.0.1:80`` or ``[fd00::1]:80``."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"
