# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names of kube-proxy's chains, and the services that they stand for.

A chain of a service port or endpoint ends in 16 characters of a hash, because the kernel allows 28 characters in total.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from ...netfilter.rules.text import target_of, without_comment
from ..name_hash import name_hash

SERVICES = "KUBE-SERVICES"
EXTERNAL_SERVICES = "KUBE-EXTERNAL-SERVICES"
NODEPORTS = "KUBE-NODEPORTS"
POSTROUTING = "KUBE-POSTROUTING"
FORWARD = "KUBE-FORWARD"
MARK_MASQ = "KUBE-MARK-MASQ"
MARK_DROP = "KUBE-MARK-DROP"
PROXY_FIREWALL = "KUBE-PROXY-FIREWALL"
FIREWALL = "KUBE-FIREWALL"
CANARY = "KUBE-PROXY-CANARY"

#: Chains of service ports. kube-proxy 1.23 and older created KUBE-XLB- chains.
PORT_PREFIXES = ("KUBE-SVC-", "KUBE-SVL-", "KUBE-FW-", "KUBE-EXT-", "KUBE-XLB-")
#: Chains of endpoints.
ENDPOINT_PREFIX = "KUBE-SEP-"
SERVICE_PREFIXES = (*PORT_PREFIXES, ENDPOINT_PREFIX)

_HASH_LENGTH = 16

#: Matches the name of a service port. Old versions of kube-proxy end it with a colon if the port has no name.
PORT_NAME = r"[A-Za-z0-9._-]+/[A-Za-z0-9._-]+(?::[A-Za-z0-9-]*)?"
#: The comments in which kube-proxy names a service port. Other comments may have a slash for any reason.
_SENTENCE = re.compile(
    rf'--comment "(?:(?:masquerade|masquerade LOCAL|route LOCAL|pod) traffic for |other traffic to )?({PORT_NAME}) '
    r'(?:(?:cluster|external|loadbalancer|LB) IP|has no (?:local )?endpoints|health check node port|-> [^" ]+:\d+'
    rf'|external destinations|traffic not accepted by KUBE-FW-\w+|will be dropped by {PROXY_FIREWALL})"')
#: Rules of node ports and endpoints have only the name. The hash in the name of a chain confirms it.
_ONLY_NAME = re.compile(rf'--comment "({PORT_NAME})"')
_PROTOCOLS = ("tcp", "udp", "sctp")
_ENDPOINT = re.compile(r" --to-destination (\S+)")


def port_hash(port_name: str, protocol: str) -> str:
    """Return the hash in the chain names of a service port.

    ``port_name``: ``namespace/name:port``, or ``namespace/name`` if the port has no name. ``protocol``: in lower case.
    """
    return name_hash(port_name + protocol)


def port_hash_of(chain: str) -> str:
    """Return the hash in the name of a service port's chain; ``""`` for other chains."""
    return chain[-_HASH_LENGTH:] if chain.startswith(PORT_PREFIXES) else ""


def endpoint_chain(port_name: str, protocol: str, endpoint: str) -> str:
    """Return the chain name of an endpoint such as ``10.0.0.1:80`` or ``[fd00::1]:80``."""
    return ENDPOINT_PREFIX + name_hash(port_name + protocol + endpoint)


def port_name_in(rule: str) -> str:
    """Return the service port in the comment of a rule, ``namespace/name:port``; ``""`` if there is none."""
    if sentence := _SENTENCE.search(rule):
        return sentence[1]
    name = _ONLY_NAME.search(rule)
    chain_hash = port_hash_of(target_of(rule)) if name else ""
    return name[1] if name and any(port_hash(name[1], protocol) == chain_hash for protocol in _PROTOCOLS) else ""


def chain_titles(chains: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Return ``namespace/name:port`` for chains with a hash in their names, and for endpoints also their addresses.

    ``chains``: rules by chain name. The comments of the rules name the service.
    """
    titles: dict[str, str] = {}
    for name, rules in chains.items():
        if name.startswith(SERVICE_PREFIXES):
            endpoint = next((match[1] for rule in rules if (match := _ENDPOINT.search(without_comment(rule)))), "")
            port = next(filter(None, map(port_name_in, rules)), "") or _port_of_endpoint(name, rules, endpoint)
            if port or endpoint:
                titles[name] = " -> ".join(filter(None, (port, endpoint)))
    return titles


def _port_of_endpoint(chain: str, rules: Sequence[str], endpoint: str) -> str:
    """Return the service port of an endpoint's chain. If its address was edited, both rules still have the name."""
    names: list[str] = _ONLY_NAME.findall("\n".join(rules)) if chain.startswith(ENDPOINT_PREFIX) else []
    return next((name for name in names if names.count(name) > 1
                 or any(endpoint_chain(name, protocol, endpoint) == chain for protocol in _PROTOCOLS)), "")
