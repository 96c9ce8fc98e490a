# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a node says about the sources of expectations."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

from ansible_collections.metal.nodenet.plugins.module_utils.expectations.layout import RunObjects
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import ExpectationRequest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import TrialSet
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.targets import TargetFinder
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import read_expectations
from support.harness.node import enter_namespace


def test_a_pod_that_the_export_lacks_is_no_client_outside(nft_node):
    variables = {"node_expect": [{"from": source, "to": "203.0.113.10:80"} for source in ("10.244.2.5", "10.9.0.5")]}
    request = ExpectationRequest((), ["node1"], of_other_hosts=read_expectations(variables, variables.get))

    def find():
        enter_namespace(nft_node.name)
        return TargetFinder(KernelState(read_only=True), request, RunObjects(()), TrialSet(1, pools=["10.244.0.0/16"]))

    with ThreadPoolExecutor(1) as thread:
        in_pool, outside = thread.submit(find).result().completed_order().entries
    assert not in_pool.gaps and outside.gaps
