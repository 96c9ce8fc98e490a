# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the checks of a diagnosis know about a node in IPVS mode."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property

from ..kube_proxy.ipvs.chains import ipvs_chains
from ..kube_proxy.ipvs.desired import ipvs_ports
from ..kube_proxy.ipvs.mode import IPVS_MODE
from ..kube_proxy.ipvs.names import COMMON_CHAINS, IPVS_CHAINS, IPVS_SETS, ipvs_set
from ..kube_proxy.objects.services import ServicePort
from ..kube_proxy.service_ports import ServicePorts
from ..netfilter.model import CurrentSet
from ..trace.evaluate.balancer import IPVS_TABLE, Balancer
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import contains
from .iptables_view import IptablesView
from .view import Delivery, plain_port


class IpvsView(IptablesView):
    """A node whose virtual servers deliver the services."""

    mode = IPVS_MODE

    def is_own(self, table: str, chain: str) -> bool:
        """Return whether the audit compares a chain with kube-proxy's desired state."""
        kind = table.partition(" ")[0]
        return table == IPVS_TABLE or (table in self._names and chain in (*IPVS_CHAINS[kind], *COMMON_CHAINS[kind]))

    def is_programmed(self, address: int) -> bool:
        """Return whether a virtual server leads to an address."""
        return address in self.rules.balancer.real_addresses

    def frontends(self, port: ServicePort) -> Iterator[tuple[str, int, int]]:
        """Yield the frontends whose address the node has. A missing address is drift."""
        return (one for one in super().frontends(port) if contains(self.rules.local, one[1]))

    @cached_property
    def _names(self) -> list[str]:
        return [name for name, table in self.rules.iptables.items()
                if "KUBE-NODE-PORT" in table.chains and name.partition(" ")[0] in IPVS_CHAINS]

    def rules_for(self, delivery: Delivery) -> RuleSet:
        """Return the rules of the node, with kube-proxy's desired state for a cluster with only this delivery."""
        services = ServicePorts([plain_port(delivery.port)], [[delivery.endpoint]], ())
        [port] = ipvs_ports(services, self.options, self.family, "rr")
        desired = ipvs_chains(self.options, self.family, dict(port.members)).tables
        sets = {ipvs_set(name, self.family): CurrentSet(kind, "", 0, frozenset(
            member for own, member in port.members if own == name)) for name, (kind, _comment) in IPVS_SETS.items()}
        tables = {name: table._replace(chains={**table.chains, **{
            chain: found.rules for chain, found in desired[name.partition(" ")[0]].chains.items()}})
            for name, table in self.rules.iptables.items() if name in self._names}
        rules = self.rules.with_tables({**self.rules.tables, **tables},
                                       lambda name: sets.get(name) or self.rules.find_set(name))
        rules.balancer = Balancer(port.servers, self.family)
        return rules
