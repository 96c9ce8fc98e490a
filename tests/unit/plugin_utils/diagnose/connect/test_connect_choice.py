# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What ``nodenet_connect`` chooses, how much each node gets to do, and what the matrix shows of a large cluster."""

from __future__ import annotations

import json
from collections import Counter

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import Pod
from ansible_collections.metal.nodenet.plugins.module_utils.probes import model
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.survey import Survey
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.targets import peers_in
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.matrix import MOST_NODES, matrix_of
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service
from support.samples.measured import measured_audit


@pytest.mark.parametrize("count", [2, 3, 4, 5, 8, 999])
def test_each_node_is_source_and_target_of_the_same_few_nodes(count):
    ring = [f"n{number:04}" for number in range(count)]
    pairs = {(node, peer) for position, node in enumerate(ring) for peer in peers_in(ring, node, position)}
    assert pairs == {(peer, node) for node, peer in pairs}
    counts = Counter(node for node, peer in pairs if node != peer)
    assert (len(counts), max(counts.values())) == (count, min(3, count - 1))


def cluster(count):
    def network(number):
        return f"10.{number // 256 + 1}.{number % 256}"

    return [
        *({**kubernetes_node(f"n{number}", addresses=[{"type": "InternalIP", "address": f"172.16.{number // 250}."
                                                       f"{number % 250 + 1}"}]),
           "spec": {"podCIDR": f"{network(number)}.0/24"}} for number in range(count)),
        service("web", clusterIP="10.96.0.80"),
        endpoint_slice(*(endpoint(f"{network(number)}.5", node=f"n{number}") for number in range(count))),
        service("kube-dns", "kube-system", [{"name": "http", "port": 53, "protocol": "UDP"}]),
        endpoint_slice(endpoint("10.1.0.53", node="n0"), name="dns", service_name="kube-dns", namespace="kube-system",
                       protocol="UDP")]


def _targets(items, pods=()):
    request = Survey(items, pods, ["n0", "n1"]).next_requests()["n0"]
    return {connection.address for trial in request.trials for connection in trial.connections} - {"10.96.0.10"}


@pytest.mark.parametrize("address", ["203.0.113.5", "172.16.0.2", "169.254.169.254", "100.100.100.200"])
def test_only_addresses_of_pods_are_targets(address):
    items = [*cluster(2), service("other", clusterIP="10.96.0.81"),
             endpoint_slice(endpoint(address, node="n1"), name="other", service_name="other"),
             {"kind": "IPPool", "metadata": {"name": "no-nat"}, "spec": {"cidr": "203.0.113.0/24", "disabled": True}}]
    assert _targets(items) == {"10.1.1.5", "10.96.0.80"}
    assert (address in _targets(items, [Pod("shop", "cart", "n1", [address])])) == (address == "203.0.113.5")


def _silence(request):
    """Return the response of a node whose connections all get no reply."""
    if not request.pod_networks:
        return "it cannot watch"
    source, trials = request.pod_networks[0].replace(".0/24", ".9"), []
    for trial in request.trials:
        connections = [connection._replace(source=source) for connection in trial.connections]
        trials.append(model.TrialResult(
            [model.Attempt(connection, model.AttemptOutcome.NO_REPLY, "no reply") for connection in connections],
            [model.Prediction(connection, model.Expectation.PASSES, "", source) for connection in connections]))
    incoming = [model.Prediction(connection, model.Expectation.PASSES) for connection in request.incoming]
    return model.ProbeResponse(trials, incoming)


@pytest.mark.slow
def test_requests_stay_small_and_rounds_few_if_nothing_works_on_1000_nodes():
    survey, sizes = Survey(cluster(1000), (), [f"n{number}" for number in range(1000)]), []
    while requests := survey.next_requests():
        sizes.append(max(len(json.dumps(request)) for request in requests.values()))
        survey.receive({node: _silence(request) for node, request in requests.items()})
    assert (len(sizes), max(sizes) < 8000) == (5, True)
    results = Counter((bool(entry["peer"]), entry["result"]) for summary in survey.summaries().values()
                      for entry in summary["measured"]["ipv4"])
    # The node of the DNS checks the queries of only some nodes.
    assert results == {(True, "fails"): 3000, (False, "fails"): 147, (False, "probably fails"): 853}


def test_a_node_that_cannot_be_asked_says_why_and_confirms_no_failure():
    survey = Survey(cluster(2), (), ["n0", "n1", "stranger"])
    while requests := survey.next_requests():
        survey.receive({node: "timed out" if node == "n1" else _silence(request) for node, request in requests.items()})
    summaries = survey.summaries()
    assert [summaries[node]["not_measured"][""] for node in ("n1", "stranger")] == [
        "timed out", "the cluster has no Node of this name"]
    assert summaries["n0"]["measured"]["ipv4"][0]["result"] == "probably fails"


def test_the_matrix_of_a_large_cluster_has_each_kind_of_problem_and_healthy_nodes():
    matrix = matrix_of(measured_audit(1000, cut_off={"node0700"}, small_mtu={f"node{n:04}" for n in range(100, 200)}))
    marks = Counter(cell.measured.result for cell in matrix.cells.values() if cell.measured)
    assert (len(matrix.hosts), "node0700" in matrix.hosts) == (MOST_NODES, True)
    assert {"works", "fails", "large packets fail"} == marks.keys()
    assert (matrix.counts["fails"], sum(matrix.counts.values())) == (6, 4000)
