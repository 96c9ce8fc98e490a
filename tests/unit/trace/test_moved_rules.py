# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Egress entries that change places affect their destinations, whatever else changes in their chain."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.egress_rules import (
    EgressRule,
    render_part,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.affected import AffectedDestinations
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.host import Addresses
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import intersect
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges

SERVERS = "198.51.100.0/24"
OF_POD = EgressRule("shop/pay-0", ["10.244.1.40"], [SERVERS], "192.0.2.32")
OF_ALL = EgressRule("shop/*", ["10.244.1.0/24"], [SERVERS], "192.0.2.21")


def rules(pod_network, *entries):
    return RuleSet("ipv4", {"nodenet": render_part("ipv4", entries, [pod_network], [])}, Addresses.of("ipv4", {}))


def affects_servers(after):
    destinations = AffectedDestinations(rules("10.244.0.0/16", OF_POD, OF_ALL), after, 100).find()
    return any(intersect(destination.addresses, network_ranges(SERVERS)) for destination in destinations)


def test_a_swap_counts_beside_another_network_of_pods():
    assert affects_servers(rules("10.244.0.0/15", OF_ALL, OF_POD))
    assert not affects_servers(rules("10.244.0.0/15", OF_POD, OF_ALL))
