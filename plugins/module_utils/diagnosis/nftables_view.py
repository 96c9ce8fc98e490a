# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the checks of a diagnosis know about a node in nftables mode."""

from __future__ import annotations

from ..kube_proxy.nftables.desired import desired_table
from ..kube_proxy.nftables.mode import NFTABLES_MODE
from ..kube_proxy.nftables.names import TABLE
from ..trace.evaluate.rule_set import RuleSet
from .view import Delivery, NodeView


class NftablesView(NodeView):
    """A node whose table in nftables delivers the services."""

    mode = NFTABLES_MODE

    @property
    def has_own_rules(self) -> bool:
        return TABLE in self.rules.tables

    def is_own(self, table: str, _chain: str) -> bool:
        return table == TABLE

    def rules_for(self, delivery: Delivery) -> RuleSet:
        own, _warnings = desired_table(self.cluster_of(delivery), self.options, self.family)
        return self.rules.with_tables({**self.rules.tables, TABLE: own})
