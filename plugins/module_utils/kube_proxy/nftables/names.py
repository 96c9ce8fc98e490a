# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names in kube-proxy's tables: fixed ones, and those of service ports and endpoints."""

from __future__ import annotations

import re

from ...netfilter.nftables.spelling import without_comment
from ..iptables.chain_names import PORT_NAME
from ..name_hash import name_hash
from ..objects.endpoint_slices import Endpoint
from ..objects.services import ServicePortName

TABLE = "kube-proxy"

# Sets and maps.
CLUSTER_IPS = "cluster-ips"
NODEPORT_IPS = "nodeport-ips"
HAIRPIN_CONNECTIONS = "hairpin-connections"
SERVICE_IPS = "service-ips"
SERVICE_NODEPORTS = "service-nodeports"
FIREWALL_IPS = "firewall-ips"
NO_ENDPOINT_SERVICES = "no-endpoint-services"
NO_ENDPOINT_NODEPORTS = "no-endpoint-nodeports"
LOCALHOST_REJECTS = "localhost-nodeport-reject-ports"

# Chains.
SERVICES = "services"
MASQUERADING = "masquerading"
MARK_FOR_MASQUERADE = "mark-for-masquerade"
CLUSTER_IPS_CHECK = "cluster-ips-check"
FIREWALL_CHECK = "firewall-check"
SERVICE_ENDPOINTS_CHECK = "service-endpoints-check"
NODEPORT_ENDPOINTS_CHECK = "nodeport-endpoints-check"
REJECT = "reject-chain"
#: The name of a protocol follows.
LOCALHOST_REJECT_PREFIX = "localhost-nodeport-reject-"

#: The hash, namespace and name, protocol, and port in the name of a chain or set.
_NAMED = re.compile(r"-[A-Z2-7]{8}-([^/ ]+/[^/ ]+)/[a-z]+/([^_/ ]*)")
#: kube-proxy names a service port in a comment only in the elements that refuse its traffic.
_NOTED = re.compile(rf'comment "({PORT_NAME})" : (?:drop|goto {REJECT})')

_HASH_LENGTH = 8
#: The kernel allows 256 characters. kube-proxy reserves 16 of them for the prefix.
_BASE_LENGTH = 240
_DOTS = "..."


def port_base(key: ServicePortName) -> str:
    """Return what the names of all chains of a service port end with, such as ``ULMVA6XW-default/web/tcp/http``."""
    return _with_hash(f"{key.namespace}/{key.service}/{key.protocol}/{key.port}")


def endpoint_base(key: ServicePortName, endpoint: Endpoint) -> str:
    """Return what the names of the chain and the set of an endpoint end with."""
    host, _colon, port = endpoint.text.rpartition(":")
    host = host.strip("[]").replace(":", ".")
    return _with_hash(f"{key.namespace}/{key.service}/{key.protocol}/{key.port}__{host}/{port}")


def _with_hash(name: str) -> str:
    name = f"{name_hash(name)[:_HASH_LENGTH]}-{name}"
    return name if len(name) <= _BASE_LENGTH else name[:_BASE_LENGTH - len(_DOTS)] + _DOTS


def is_of_service(chain: str) -> bool:
    """Return whether a chain belongs to a service port. Other chains have no slash."""
    return "/" in chain


def service_in(text: str) -> str:
    """Return the service port that a chain's name, an element or a rule names: ``namespace/name:port``, or ``""``."""
    found = _NAMED.search(without_comment(text))
    if found:
        return f"{found[1]}:{found[2]}" if found[2] else found[1]
    noted = _NOTED.search(text)
    return noted[1] if noted else ""
