# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warnings about a node name that is probably wrong."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.finding import text_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.checks import node_name_warnings
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from support.samples.builders import NEWEST, endpoint, endpoint_slice

NO_NODE = "node_name: there is no Node {!r} (nearest of {}). Zone and addresses of this node are unknown"
NO_ENDPOINT = "node_name: no endpoint is on node {!r} (nearest of {}). No endpoint counts as local"


@pytest.mark.parametrize(("nodes", "endpoint_nodes", "name", "expected"), [
    pytest.param(["n1", "n2"], ["n1"], "n1", [], id="a Node with an endpoint"),
    pytest.param(["n1", "n2"], ["n1"], "n2", [], id="a Node without endpoints"),
    pytest.param([], ["n1"], "n1", [], id="an endpoint, and no Nodes in the file"),
    pytest.param([], [], "n1", [], id="nothing to compare with"),
    pytest.param(["worker-01", "worker-02", "master", "z"], [], "worker-1",
                 [(NO_NODE, "4: worker-01, worker-02, master")], id="similar Nodes"),
    pytest.param([], ["a", "b", "c", "d"], "zzz", [(NO_ENDPOINT, "4: d, c, b")], id="no similar name"),
    pytest.param(["n1"], ["n1"], "n1.example.org", [(NO_NODE, "1: n1"), (NO_ENDPOINT, "1: n1")],
                 id="name with a domain"),
    pytest.param(["n1"], ["N1.example.org", "n2"], "n1", [(NO_ENDPOINT, "2: N1.example.org, n2")],
                 id="a Node whose endpoints have a domain in their node name"),
    pytest.param(["n2"], ["n1"], "n1", [(NO_NODE, "1: n2")], id="endpoints without a Node"),
])
def test_a_node_name_that_is_probably_wrong_is_reported(
        nodes: list[str], endpoint_nodes: list[str], name: str, expected: list[tuple[str, str]]) -> None:
    cluster = read_cluster([
        *({"kind": "Node", "metadata": {"name": node}} for node in nodes),
        endpoint_slice(*(endpoint(f"10.0.0.{last}", node=node) for last, node in enumerate(endpoint_nodes, 1))),
    ], PROXY_VERSIONS[NEWEST])
    warnings = list(map(text_of, node_name_warnings(cluster.nodes, cluster.endpoint_nodes, name)))
    assert warnings == [text.format(name, others) for text, others in expected]
