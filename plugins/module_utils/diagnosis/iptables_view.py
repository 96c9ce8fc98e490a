# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the checks of a diagnosis know about a node in iptables mode."""

from __future__ import annotations

from collections.abc import Callable
from functools import cached_property

from ..kube_proxy.iptables.desired import desired_state
from ..kube_proxy.iptables.mode import IPTABLES_MODE
from ..kube_proxy.iptables.ownership import TABLES, owns
from ..kube_proxy.mode import ProxyMode
from ..netfilter.model import Table
from ..trace.evaluate.rule_set import RuleSet
from .view import Delivery, NodeView


class IptablesView(NodeView):
    """A node whose chains in iptables deliver the services."""

    mode: ProxyMode = IPTABLES_MODE

    @property
    def has_own_rules(self) -> bool:
        return "nat" in self._own_tables

    def is_own(self, table: str, chain: str) -> bool:
        return table in self._owns and self._owns[table](chain)

    def rules_for(self, delivery: Delivery) -> RuleSet:
        desired = desired_state(self.cluster_of(delivery), self.options, self.family)[0].tables
        return self.rules.with_tables({**self.rules.tables, **{
            name: table._replace(chains={**table.chains, **{
                chain: found.rules for chain, found in desired[name.partition(" ")[0]].chains.items()}})
            for name, table in self._other_chains.items()}})

    @cached_property
    def _other_chains(self) -> dict[str, Table]:
        return {name: Table({chain: rules for chain, rules in table.chains.items() if not self._owns[name](chain)},
                            table.policies) for name, table in self.rules.iptables.items() if name in self._owns}

    @cached_property
    def _own_tables(self) -> dict[str, str]:
        """The names of kube-proxy's tables in ``rules``, by their kind."""
        return {name.partition(" ")[0]: name for name, table in self.rules.iptables.items()
                if "KUBE-SERVICES" in table.chains and name not in self._other_backend}

    @cached_property
    def _owns(self) -> dict[str, Callable[[str], bool]]:
        return {name: owns(kind, False, False) for kind, name in self._own_tables.items() if kind in TABLES}
