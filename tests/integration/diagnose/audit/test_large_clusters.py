# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Clusters with more than 1,000 endpoints: what kube-proxy updates later is no difference."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables import desired
from support.harness.node import Node
from support.samples.builders import endpoint_slice, port_chain, service

#: It replaces the limit of kube-proxy, because a run for 1,000 endpoints takes a second.
LIMIT = 5
UNUSED = """*nat
:KUBE-SVC-OLD - [0:0]
:KUBE-SEP-OLD - [0:0]
-A KUBE-SVC-OLD -j KUBE-SEP-OLD
-A KUBE-SEP-OLD -p tcp -m tcp -j DNAT --to-destination 10.244.9.9:80
COMMIT
"""


@pytest.fixture(autouse=True)
def _low_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    assert desired.LARGE_CLUSTER == 1000
    monkeypatch.setattr(desired, "LARGE_CLUSTER", LIMIT)


def cluster(endpoints: int) -> dict[str, Any]:
    """Return a cluster with two Services. The second one has one endpoint."""
    addresses = [f"10.244.{index // 250}.{index % 250 + 1}" for index in range(endpoints - 1)]
    return {"services": [service(), service("small", clusterIP="10.96.0.11")],
            "endpoint_slices": [endpoint_slice(*addresses),
                                endpoint_slice("10.245.0.1", name="small-a", service_name="small")]}


@pytest.mark.slow
def test_comments_may_be_those_of_a_smaller_or_larger_cluster(kube_node: Node) -> None:
    small = port_chain("SVC", "default/small:http")
    for first, second in ((LIMIT, LIMIT + 1), (LIMIT + 1, LIMIT)):
        assert kube_node.module(**cluster(first), backend=kube_node.backend)["changed"]
        before = [line for line in kube_node.save("ipv4").splitlines() if line.startswith(f"-A {small} ")]
        result = kube_node.four_ways(**cluster(second))
        assert result["changed"]
        assert before == [line for line in kube_node.save("ipv4").splitlines() if line.startswith(f"-A {small} ")]
        assert kube_node.module(state="absent")["changed"]


@pytest.mark.slow
def test_unused_chains_stay_until_something_else_changes(kube_node: Node) -> None:
    assert kube_node.module(**cluster(LIMIT + 1), backend=kube_node.backend)["changed"]
    kube_node.load("ipv4", UNUSED)
    result = kube_node.four_ways(**cluster(LIMIT + 1))
    assert not result["changed"]
    assert [note.split(" are ")[0] for note in result["notes"]] == ["ipv4 nat: 2 chains"]
    assert "KUBE-SVC-OLD" in kube_node.save("ipv4")
    kube_node.iptables("-t", "nat", "-F", "KUBE-MARK-MASQ")
    result = kube_node.four_ways(**cluster(LIMIT + 1))
    assert result["plan"]["chains"] == {"added": 0, "changed": 1, "removed": 2}
    assert result["notes"] == []
    assert "-OLD" not in kube_node.save("ipv4")


@pytest.mark.slow
def test_unused_chains_of_small_clusters_are_removed(kube_node: Node) -> None:
    assert kube_node.module(**cluster(LIMIT), backend=kube_node.backend)["changed"]
    kube_node.load("ipv4", UNUSED)
    assert kube_node.four_ways(**cluster(LIMIT))["plan"]["chains"]["removed"] == 2
