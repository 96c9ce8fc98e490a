# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a node says about the sources and targets of expectations."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

from ansible_collections.metal.nodenet.plugins.module_utils.expectations.layout import RunObjects
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import ExpectationRequest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import TrialSet
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.targets import TargetFinder
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import (
    read_expectations,
    requested_entry,
)
from support.harness.node import enter_namespace
from support.samples.builders import service


def entries_on(node, expect, objects=()):
    variables = {"node_expect": expect}
    entries = [requested_entry(entry, ["node1"], {}) for entry in read_expectations(variables, variables.get)]

    def find():
        enter_namespace(node.name)
        return TargetFinder(KernelState(read_only=True), ExpectationRequest(entries, ["node1"]), RunObjects(objects),
                            TrialSet(1, pools=["10.244.0.0/16"]))

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(find).result().completed_order().entries


def test_a_pod_that_the_export_lacks_is_no_client_outside(nft_node):
    in_pool, outside = entries_on(nft_node, [{"from": source, "to": "203.0.113.10:80"}
                                             for source in ("10.244.2.5", "10.9.0.5")])
    assert not in_pool.gaps and outside.gaps


def test_a_node_port_is_tried_where_it_is_open(nft_node):
    nft_node.ip("address", "add", "192.0.2.21/24", "dev", "eth0")
    for chain in ("KUBE-SERVICES", "KUBE-NODEPORTS"):
        nft_node.iptables("-t", "nat", "-N", chain)
    nft_node.iptables("-t", "nat", "-A", "KUBE-SERVICES", "-d", "192.0.2.21", "-j", "KUBE-NODEPORTS")
    web = service("web", ports=[{"name": "http", "port": 80, "nodePort": 30080}], type="NodePort")
    (entry,) = entries_on(nft_node, [{"from": "outside", "to": "default/web"}], [web])
    assert [target.address for target in entry.targets] == ["192.0.2.21"]
