# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds rules that another mode of kube-proxy has left."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import WARNING, Code, Finding
from ...kube_proxy.iptables import chain_names
from ...kube_proxy.nftables.names import TABLE
from ...kube_proxy.options import IPTABLES, IPVS, NFTABLES
from .switch import Switch, SwitchCheck

STALE_RULES = Code("stale_rules", WARNING, "rules of two modes are active",
                   "Restart kube-proxy, or apply the rules of this collection again. Both delete them")


def _stale_table(switch: Switch) -> Iterator[Finding]:
    if TABLE in switch.node.table_names():
        yield STALE_RULES.finding("Rules of both modes are active, because a table of nftables mode is left over")


def _stale_chains(switch: Switch) -> Iterator[Finding]:
    if any(chain_names.SERVICES in rules.dump.tables["nat"].chains for rules in switch.context.rules_to_remove()
           if "nat" in rules.dump.tables):
        yield STALE_RULES.finding("Rules of both modes are active, because those of iptables mode are left over")


CHECKS = (
    SwitchCheck(STALE_RULES, (IPTABLES, IPVS), _stale_table),
    SwitchCheck(STALE_RULES, (NFTABLES,), _stale_chains),
)
