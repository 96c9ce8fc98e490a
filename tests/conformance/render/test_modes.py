# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Both modes of kube-proxy treat connections equally, except where ``nftables_readiness`` has a finding."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.traffic import traffic_findings
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.service_ports import service_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import family_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from conformance.cases import Case, all_cases, cluster_for, local_addresses, nft_options_for
from fuzz.budget import sample

#: Early filter chains drop some connections of the node that iptables mode delivers.
VERSIONS = [name for name, one in PROXY_VERSIONS.items() if one.nftables_mode and not one.nftables_early_filters]
BUILT_IN = {"nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING"), "filter": ("INPUT", "FORWARD", "OUTPUT")}
NO_RULES = {table: Table(dict.fromkeys(chains, ()), dict.fromkeys(chains, "ACCEPT"))
            for table, chains in BUILT_IN.items()}


@pytest.mark.seeded(cases=6)
@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("case", sample([pytest.param(case, id=case.name) for case in all_cases()], 6))
@pytest.mark.slow
def test_without_other_rules_no_connection_changes(case: Case, family: str) -> None:
    addresses = Addresses.of(family, {"eth0": [one for one in local_addresses(case) if family_of(one) == family]})
    for version in VERSIONS:
        cluster, options = cluster_for(case, version), nft_options_for(case, version)
        services = service_ports(cluster, options, family)
        assert list(traffic_findings(RuleSet(family, NO_RULES, addresses), cluster, options, services)) == []
