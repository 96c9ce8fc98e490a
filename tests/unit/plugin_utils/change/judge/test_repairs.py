# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A review credits a sysctl only with the expectations that have failed for lack of it."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    BothSides,
    EntryPaths,
    Fate,
    NodePaths,
    Start,
    Way,
)
from ansible_collections.metal.nodenet.plugins.module_utils.system.system_change import SYSCTL, SystemChange
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.evidence import HostEvidence, JointResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.system_entries import system_entries
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import read_expectations

VARIABLES = {"node_expect": [{"from": "pods", "to": "shop/web"}]}
[ENTRY] = read_expectations(VARIABLES, VARIABLES.get)
FORWARDING = "net.ipv4.ip_forward"
DELIVERED = Way(Fate.PASSES, receivers=["10.244.1.5"], translated_by="the Service")
DROPPED = Way(Fate.BLOCKED)


@pytest.mark.parametrize(("sysctl", "before", "is_repaired"), [
    (FORWARDING, DROPPED, True),
    ("net.bridge.bridge-nf-call-iptables", DELIVERED._replace(fate=Fate.UNANSWERED), True),
    (FORWARDING, DELIVERED, False),
    ("net.ipv4.conf.all.route_localnet", DROPPED, False),
    ("net.ipv6.conf.all.forwarding", DROPPED, False),
    pytest.param(FORWARDING, Way(Fate.PASSES, receivers=["10.96.0.10"]), False, id="no rule is seen"),
    pytest.param(FORWARDING, DELIVERED._replace(fate=Fate.ASTRAY, lacks_pod=True), False, id="old endpoint")])
def test_what_a_sysctl_repairs(sysctl: str, before: Way, is_repaired: bool) -> None:
    start = Start("web", BothSides.of([before], [DELIVERED]), "10.96.0.10", is_cluster_ip=True)
    evidence = HostEvidence.of([], JointResult(paths=NodePaths([EntryPaths(ENTRY, [start])], "node1", node_count=1)))
    [entry] = system_entries({"node1": [SystemChange(SYSCTL, sysctl, "0 → 1")]}, {"node1": evidence})
    assert ("the run repairs the expectation pods to shop/web" in entry.text) == is_repaired
