# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rendered tables of nftables mode are equal to those that the real kube-proxy has programmed."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.current import (
    has_endpoint,
    service_cidrs,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import is_of_service
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.older_state import is_older_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import plan_table
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.host import Addresses
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import NEW, Branch, Packets
from conformance.cases import Case, all_cases, cluster_for, nft_options_for
from conformance.saved_rules import used_objects
from support.samples.builders import VERSIONS

_CASES = [
    pytest.param(case, version, second, family, id=f"{case.name}-{version}{'-second' if second else ''}-{family}")
    for case in all_cases() for version in VERSIONS for second in (False, True) for family in FAMILIES
    if case.nft_table(family, second, version).exists()
]


@pytest.mark.parametrize(("case", "version", "second", "family"), _CASES)
def test_rendered_table_equals_the_recording(case: Case, version: str, second: bool, family: str) -> None:
    recorded = parse_table(case.nft_table(family, second, version).read_text(encoding="utf-8"))
    # If two slices contradict each other about an endpoint, kube-proxy chooses one of them by chance.
    options = replace(nft_options_for(case, version), is_programmed=partial(has_endpoint, recorded))
    rendered, _warnings = desired_table(cluster_for(case, version, second), options, family,
                                        service_cidrs(recorded))
    expected, found = used_objects(recorded), used_objects(rendered)
    differing = {name: (expected.get(name), found.get(name)) for name in expected.keys() | found.keys()
                 if expected.get(name) != found.get(name)}
    assert differing == {}


def test_there_are_recordings() -> None:
    assert len({one.values[0].name for one in _CASES}) >= 8
    assert any(one.values[2] for one in _CASES)


@pytest.mark.parametrize("case", [pytest.param(case, id=case.name) for case in all_cases()])
def test_a_trace_can_evaluate_the_rules_of_all_versions(case: Case) -> None:
    for version in [name for name, one in PROXY_VERSIONS.items() if one.nftables_mode]:
        for family, service_cidr in (("ipv4", "10.96.0.0/16"), ("ipv6", "fd00:96::/112")):
            table, _warnings = desired_table(cluster_for(case, version), nft_options_for(case, version), family,
                                             [service_cidr])
            model = RuleSet(family, {"kube-proxy": table}, Addresses.of(family, {})).models["kube-proxy"]
            for rule in {rule for rules in model.chains.values() for rule in rules}:
                verdicts = model.compiled(rule)[0].run(Branch(Packets(state=NEW)))
                assert not [one for one in verdicts if one.name == "UNKNOWN" or one.branch.assumptions], rule


@pytest.mark.parametrize(("case", "version", "second", "family"), _CASES)
def test_a_recording_is_an_older_state_of_an_empty_cluster(case: Case, version: str, second: bool, family: str) -> None:
    recorded = parse_table(case.nft_table(family, second, version).read_text(encoding="utf-8"))
    options = nft_options_for(case, version)
    empty, _warnings = desired_table(read_cluster([], options.version), options, family, service_cidrs(recorded))
    assert is_older_table(plan_table(recorded, empty, is_of_service))
