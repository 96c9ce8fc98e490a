# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders what the feature gate ``KubeProxyNFTablesLocalhostNodePorts`` adds to kube-proxy's tables.

No rule translates a node port on a loopback address. kube-proxy itself listens there for TCP, if its addresses for node
ports name localhost. The rules count and reject all other connections to such ports.
"""

from __future__ import annotations

from collections.abc import Iterable

from ...netfilter.model import IPV4
from ...netfilter.nftables.model import COUNTER, MAP, NftChain, NftSet, NftTable
from ..objects.services import ServicePort
from ..options import ProxyOptions
from . import names

_DECLARATION = ("type inet_proto . inet_service : verdict", 'comment "localhost NodePorts rejected by kube-proxy"')


def with_localhost_rejects(table: NftTable, ports: Iterable[ServicePort], options: ProxyOptions,
                           family: str) -> NftTable:
    """Return the table with the map, the rule that uses it, and a chain and a counter for each rejected protocol."""
    protocols = ("udp", "sctp") if options.listens_on_localhost(family) else ("tcp", "udp", "sctp")
    counters = {protocol: f"localhost-nodeport-rejected-{protocol}" for protocol in protocols}
    elements = {f"{port.key.protocol} . {port.node_port}": f": goto {names.LOCALHOST_REJECT_PREFIX}{port.key.protocol}"
                for port in ports if port.node_port and port.key.protocol in protocols}
    localhost = "ip daddr 127.0.0.0/8" if family == IPV4 else "ip6 daddr ::1"
    chains = {names.LOCALHOST_REJECT_PREFIX + protocol: NftChain((), (f'counter name "{counter}" reject',))
              for protocol, counter in counters.items()}
    chains[names.NODEPORT_ENDPOINTS_CHECK] = NftChain((), (
        *table.chains[names.NODEPORT_ENDPOINTS_CHECK].rules,
        f"{localhost} meta l4proto . th dport vmap @{names.LOCALHOST_REJECTS}"))
    return table._replace(sets={**table.sets, names.LOCALHOST_REJECTS: NftSet(MAP, _DECLARATION, elements)},
                          chains={**table.chains, **chains},
                          other_objects=tuple(COUNTER + counter for counter in counters.values()))
