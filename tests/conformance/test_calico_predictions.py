# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With Calico's recorded rules, ``nodenet_connect`` tells the queries that a policy denies from those that pass."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.probes.model import Expectation
from ansible_collections.metal.nodenet.plugins.module_utils.probes.prediction import Predictor
from ansible_collections.metal.nodenet.plugins.module_utils.sender.attempts import DNS, Connection
from support.samples.calico_clusters import assemble, truth_of


@pytest.mark.slow
@pytest.mark.parametrize("state", ["healthy", "o01-egress-without-dns", "n01-egress-without-dns"])
def test_the_prediction_for_the_dns_is_what_was_recorded(tmp_path, state):
    nodes = {item["status"].get("podIP"): item["spec"].get("nodeName") for item in assemble(state, tmp_path)
             if item["kind"] == "Pod" and not item["spec"].get("hostNetwork")}
    queries = [probe for probe in truth_of(state)["probes"]
               if (probe["address"], probe["protocol"]) == ("10.96.0.10", "udp") and probe["source"] in nodes]
    assert queries
    for probe in queries:
        predictor = Predictor(SavedState(str(tmp_path / nodes[probe["source"]])))
        prediction = predictor.predict(Connection(probe["source"], probe["address"], probe["port"], DNS))
        assert prediction.outcome == (Expectation.PASSES if probe["answered"] else Expectation.DENIED), probe
