# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from kube-proxy's rules which cluster IPs a node serves, for an audit that lacks the objects of the cluster."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import NamedTuple

from ..netfilter.errors import BackendError
from ..netfilter.ipvs import is_ipv6_server, split_key, split_port
from ..netfilter.model import FAMILIES, IPV6, Tables
from ..netfilter.nftables.model import EMPTY_TABLE, NftTable
from ..netfilter.nftables.spelling import without_comment
from ..netfilter.rules.text import target_of
from ..node_state.state import NodeState
from .iptables.chain_names import PORT_NAME
from .iptables.stale_flows import chain_endpoints
from .ipvs.names import IPVS_SIGN
from .nftables.names import CLUSTER_IPS, NO_ENDPOINT_SERVICES, SERVICE_IPS, TABLE, service_in

_cluster_ip_rule = re.compile(rf'-d (\S+)/\d+ -p (\w+) -m comment --comment "({PORT_NAME}) '
                              r'(?:cluster IP|has no (?:local )?endpoints)" -m \w+ --dport (\d+) ').match
_frontend = re.compile(r"(\S+) \. (\w+) \. (\d+)").fullmatch
_targets = re.compile(r"(?: to| :) \[?([0-9a-f.:]+?)\]?(?: \. |:)(\d+)(?=[ ,]|$)").findall
_gotos = re.compile(r"goto ([^\s,]+)").findall


class ProgrammedPort(NamedTuple):
    """A service port as the rules have it."""

    #: ``namespace/name:port``
    name: str
    protocol: str
    cluster_ip: str
    port: int
    endpoints: Collection[tuple[str, int]]


def programmed_ports(node: NodeState) -> dict[str, list[ProgrammedPort]]:
    """Return the service ports of each family whose service rules were saved, in whichever mode they are."""
    ports = {}
    for family in FAMILIES:
        with suppress(BackendError):
            if TABLE in node.table_names():
                ports[family] = list(_ports_in_table(node.table(family, TABLE) or EMPTY_TABLE))
            elif any(IPVS_SIGN in dump.text for dump in node.dumps(family).values()):
                ports[family] = [ProgrammedPort("", *split_key(key), list(map(split_port, server.real_servers)))
                                 for key, server in (node.virtual_servers() or {}).items()
                                 if is_ipv6_server(key) == (family == IPV6)]
            else:
                dumps = [dump for dump in node.dumps(family).values() if dump.tables.keys() >= {"nat", "filter"}]
                ports[family] = [port for dump in dumps for port in _ports_in_rules(dump.tables)]
    return {family: of_family for family, of_family in ports.items() if of_family}


def _ports_in_rules(tables: Tables) -> Iterator[ProgrammedPort]:
    """Yield the service ports of iptables mode."""
    chains = {name: table.chains for name, table in tables.items()}
    for table in ("nat", "filter"):
        for rule in chains.get(table, {}).get("KUBE-SERVICES", ()):
            if found := _cluster_ip_rule(rule):
                yield ProgrammedPort(found[3], found[2], found[1], int(found[4]),
                                     chain_endpoints(target_of(rule), chains, {}))


def _ports_in_table(table: NftTable) -> Iterator[ProgrammedPort]:
    """Yield the service ports of nftables mode."""
    def reached(text: str) -> str:
        return without_comment(" ".join(rule for name in _gotos(text) if name in table.chains
                                        for rule in table.chains[name].rules))

    addresses, *maps = (table.sets[name].elements if name in table.sets else {}
                        for name in (CLUSTER_IPS, SERVICE_IPS, NO_ENDPOINT_SERVICES))
    for key, value in (pair for elements in maps for pair in elements.items()):
        found, rules = _frontend(key), reached(value)
        if found and found[1] in addresses and service_in(value):
            yield ProgrammedPort(service_in(value), found[2], found[1], int(found[3]),
                                 {(address, int(port)) for address, port in _targets(f"{rules} {reached(rules)}")})
