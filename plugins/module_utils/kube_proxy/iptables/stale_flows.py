# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the rules of iptables mode where UDP flows may go."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Union

from ...netfilter.kernel.conntrack import Endpoint, FlowSelector
from ...netfilter.model import Chain
from ...netfilter.rules.text import target_of, without_comment
from ..stale_flows import NODE, Frontend, select_stale_flows
from .chain_names import port_name_in

#: Table name to chain name to the chain or its rules.
Chains = Mapping[str, Mapping[str, Union[Chain, Sequence[str]]]]

_DESTINATION = re.compile(r"-d ([0-9a-fA-F.:]+)/\d+ ")
_PORT = re.compile(r" --dport (\d+)\b")
_TO = re.compile(r" --to-destination \[?([0-9a-fA-F.:]+?)\]?:(\d+)(?: |$)")

#: Chains whose rules match frontends. The rules in filter refuse traffic, so they lead to no endpoints.
_FRONTEND_CHAINS = (("nat", "KUBE-SERVICES"), ("nat", "KUBE-NODEPORTS"),
                    ("filter", "KUBE-SERVICES"), ("filter", "KUBE-EXTERNAL-SERVICES"))


def stale_flows(current: Chains, desired: Chains, family: str, local_addresses: Sequence[str],
                terminating: Mapping[str, frozenset[Endpoint]]) -> list[FlowSelector]:
    """Return selectors for the flows of one family that are stale once the desired rules are in place.

    ``local_addresses`` and ``terminating``: see :func:`select_stale_flows`.
    """
    return select_stale_flows(_frontends(current), _frontends(desired), family, local_addresses, terminating)


def _frontends(tables: Chains) -> dict[Endpoint, Frontend]:
    """Return the UDP frontends by address and port."""
    frontends: dict[Endpoint, Frontend] = {}
    known: dict[str, frozenset[Endpoint]] = {}
    for rule, address in _frontend_rules(tables):
        port = _PORT.search(without_comment(rule))
        if not port:
            continue
        key = (address, int(port.group(1)))
        endpoints = chain_endpoints(target_of(rule), tables, known)
        if key in frontends:
            endpoints |= frontends[key].endpoints
        frontends[key] = Frontend(endpoints, port_name_in(rule))
    return frontends


def _frontend_rules(tables: Chains) -> Iterator[tuple[str, str]]:
    """Yield each rule that matches a UDP frontend, and the frontend's address."""
    for table, chain in _FRONTEND_CHAINS:
        for rule in _rules(tables, table, chain):
            options = without_comment(rule) if "-p udp " in rule else ""
            if "-p udp " not in options:
                continue
            address = _DESTINATION.search(options)
            if address:
                yield rule, address.group(1)
            elif chain == "KUBE-NODEPORTS" or "--dst-type LOCAL" in options:
                yield rule, NODE


def chain_endpoints(chain: str, tables: Chains, known: dict[str, frozenset[Endpoint]]) -> frozenset[Endpoint]:
    """Return the endpoints that a chain of nat leads to, directly or through other chains."""
    if chain in known:
        return known[chain]
    # Ends the recursion if chains form a loop. The kernel refuses loops, but a saved text can have one.
    known[chain] = frozenset()
    endpoints: set[Endpoint] = set()
    for rule in _rules(tables, "nat", chain):
        to = _TO.search(without_comment(rule))
        if to:
            endpoints.add((to.group(1), int(to.group(2))))
        else:
            endpoints |= chain_endpoints(target_of(rule), tables, known)
    known[chain] = frozenset(endpoints)
    return known[chain]


def _rules(tables: Chains, table: str, name: str) -> Sequence[str]:
    """Return the rules of a chain; none if it does not exist."""
    chain = tables.get(table, {}).get(name, ())
    return chain.rules if isinstance(chain, Chain) else chain
