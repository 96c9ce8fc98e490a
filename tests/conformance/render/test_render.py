# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rendered rules are equal to the recorded rules of the real kube-proxy, byte by byte."""

from __future__ import annotations

from dataclasses import replace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import endpoint_chain
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, Chain
from conformance.cases import Case, all_cases, cluster_for, options_for
from conformance.saved_rules import read_rules
from support.samples.builders import VERSIONS


def _parameters() -> list[object]:
    return [
        pytest.param(case, version, second, family, id=f"{case.name}-{version}{'-second' if second else ''}-{family}")
        for case in all_cases()
        for version in case.versions
        for second in ([False, True] if version in case.second_versions and not case.keeps_old_rules else [False])
        for family in FAMILIES
    ]


def _comparable(chain: Chain, rules: list[str]) -> tuple[list[str], list[str]]:
    """Return the rules for a comparison: sorted if their order has no meaning, and those with a fixed position last."""
    if chain.ordered:
        return rules, []
    first = len(rules) - chain.tail
    return sorted(rules[:first]), sorted(rules[first:])


@pytest.mark.parametrize(("case", "version", "second", "family"), _parameters())
def test_rendered_rules_equal_the_recording(case: Case, version: str, second: bool, family: str) -> None:
    recording = read_rules(case.dump(version, family, second).read_text(encoding="utf-8"))
    # If two slices contradict each other about an endpoint, kube-proxy chooses one of them by chance.
    options = replace(options_for(case, version),
                      is_programmed=lambda *endpoint: endpoint_chain(*endpoint) in recording["nat"])
    state, _warnings = desired_state(cluster_for(case, version, second), options, family)
    assert state.family == family
    assert set(state.tables) == set(recording)
    for name, table in state.tables.items():
        recorded = recording[name]
        assert set(table.chains) == {chain for chain in recorded if chain.startswith("KUBE-")}
        for chain in table.chains.values():
            assert table.owns(chain.name)
            if chain.exists_only:
                assert recorded[chain.name] == [], chain.name
                continue
            assert _comparable(chain, list(chain.rules)) == _comparable(chain, recorded[chain.name]), chain.name
        jumps: dict[str, list[str]] = {}
        for jump in table.jumps:
            jumps.setdefault(jump.parent, []).append(jump.rule)
        assert {chain: rules for chain, rules in recorded.items() if rules and not chain.startswith("KUBE-")} == jumps


def test_recorded_versions() -> None:
    cases = all_cases()
    assert len(cases) >= 20
    recorded = {version for case in cases for version in case.versions}
    assert recorded == set(VERSIONS)
    assert any(case.second_versions for case in cases)
