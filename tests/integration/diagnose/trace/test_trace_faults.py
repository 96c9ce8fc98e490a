# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With random rules, sysctls and routes, no certain prediction of the trace contradicts a real connection.

The same holds for explain and the audit in a cluster with damaged tunnels, links and MTUs.
"""

from __future__ import annotations

import pytest
from fuzz.budget import sample, sample_size
from support.generators.cluster_rounds import run_round
from support.generators.fault_rounds import run_rounds
from support.networks.wired_node import BRIDGED, PROXIES, ROUTED, wired_node

pytestmark = pytest.mark.slow


def outcomes_of(proxy, seeds, folder):
    with wired_node(proxy, BRIDGED + ROUTED) as wired:
        wired.write_proxy_rules(folder, wired.objects())
        outcomes = run_rounds(wired, seeds)
    for one in outcomes:
        assert one.predicted == one.real, one.text
    return outcomes


@pytest.mark.seeded(cases=1)
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("proxy", PROXIES)
def test_random_faults_on_a_node(proxy, tmp_path):
    outcomes = outcomes_of(proxy, range(list(PROXIES).index(proxy), sample_size(45, 1000), len(PROXIES)), tmp_path)
    certain = [one for one in outcomes if one.is_certain]
    failed = [one for one in certain if not one.real]
    print(f"{len(outcomes)} predictions, {len(certain)} certain, {len(failed)} of them failures")
    assert len(certain) >= 0.95 * len(outcomes), [one.text for one in outcomes if not one.is_certain][:5]
    assert 0.15 < len(failed) / len(certain) < 0.85, "the faults must break some connections, and not all"


@pytest.mark.seeded
@pytest.mark.timeout(1800)
def test_damaged_tunnels_links_and_mtus(tmp_path_factory):
    # The last three seeds lead packets through a third node.
    seeds = [*sample(range(36), 4), *sample([68, 75, 85], 1)]
    outcomes = [outcome for seed in seeds for outcome in run_round(seed, tmp_path_factory.mktemp("round"))]
    certain = [outcome for outcome in outcomes if outcome.predicted is not None]
    for outcome in certain:
        assert outcome.predicted == outcome.real, outcome.text
    assert len(certain) >= 0.85 * len(outcomes)
    assert {outcome.real for outcome in certain} == {True, False}
