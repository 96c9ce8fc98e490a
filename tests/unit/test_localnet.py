# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node gets route_localnet only if its service rules shield its loopback addresses, or if it has none yet."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.system.localnet import (
    ServiceRules,
    classify,
    needs_route_localnet,
)

COMMENT = '-m comment --comment "kubernetes service nodeports; NOTE: this must be the last rule in this chain"'
ALL_ADDRESSES = f"{COMMENT} -m addrtype --dst-type LOCAL -j KUBE-NODEPORTS"
SERVICE = '-d 127.0.0.9/32 -p tcp -m comment --comment "a -j KUBE-NODEPORTS" -m tcp --dport 80 -j KUBE-SVC-A'


@pytest.mark.parametrize(("chains", "has_nftables_mode", "expected"), [
    ([], False, "missing"),
    ([], True, "without_localhost"),
    ([[]], False, "without_localhost"),
    ([[SERVICE]], False, "without_localhost"),
    ([[SERVICE, ALL_ADDRESSES]], False, "with_localhost"),
    ([[], [ALL_ADDRESSES]], True, "with_localhost"),
    ([[f"! -d 127.0.0.0/8 {ALL_ADDRESSES}"]], False, "without_localhost"),
    ([[f"-d 127.0.0.1/32 {COMMENT} -j KUBE-NODEPORTS"]], False, "with_localhost"),
    ([[f"-d 192.0.2.127/32 {COMMENT} -j KUBE-NODEPORTS"]], False, "without_localhost"),
    ([["-m addrtype --dst-type LOCAL -j KUBE-NODE-PORT"]], False, "without_localhost")])
def test_the_jump_to_the_node_ports_decides(chains, has_nftables_mode, expected):
    assert classify(chains, has_nftables_mode) is ServiceRules(expected)


@pytest.mark.parametrize(("rules", "stages"), [
    ("with_localhost", ["alone", "before_rules", "after_rules"]), ("without_localhost", []), ("missing", ["alone"])])
def test_a_node_without_rules_gets_the_sysctl_only_if_no_rules_follow(rules, stages):
    assert [stage for stage in ("alone", "before_rules", "after_rules")
            if needs_route_localnet(ServiceRules(rules), stage)] == stages
