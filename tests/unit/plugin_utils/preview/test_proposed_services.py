# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Proposed Services and their endpoints. ``tests/live/test_preview.py`` compares them with a real control plane."""

from __future__ import annotations

import json
from functools import partial

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.workload_fields import reduce_workload
from support.drivers.proposals import BASE, manifest, named, proposed, running_pod, shop, targets

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


@pytest.fixture
def preview(tmp_path):
    return partial(proposed, tmp_path)


@pytest.fixture
def cluster(preview):
    return preview(BASE, shop(type="NodePort", sessionAffinity="ClientIP")).after


def test_a_new_service_gets_defaults_placeholders_and_endpoints(preview):
    proposal = preview(BASE, shop(type="LoadBalancer", externalTrafficPolicy="Local"),
                       shop("fixed", type="NodePort", clusterIP="10.96.255.254", selector=...,
                            ports=[{"port": 80, "nodePort": 32767}]))
    spec = named(proposal.after)["spec"]
    assert proposal.placeholders == {"10.96.255.253": "the cluster IP of default/shop",
                                     "32766": "the node port of default/shop:http",
                                     "32765": "the health check node port of default/shop"}
    assert (spec["clusterIPs"], spec["ipFamilies"], spec["sessionAffinity"]) == (["10.96.255.253"], ["IPv4"], "None")
    assert targets(proposal.after) == ["10.244.1.10:8080", "10.244.2.10:8080"]
    assert (proposal.changes[0].action, proposal.changes[0].services) == ("created", ("default/shop",))


def test_the_same_manifest_changes_nothing_and_needs_no_pods(preview, cluster):
    proposal = preview([item for item in cluster if item["kind"] != "Pod"],
                       shop(type="NodePort", sessionAffinity="ClientIP"))
    assert reduce_items(proposal.after) == reduce_items(proposal.before)
    assert (proposal.changes[0].action, proposal.placeholders, proposal.notes) == ("unchanged", {}, [])


def test_only_fields_of_the_previous_manifest_are_removed(preview, cluster):
    named(cluster)["spec"]["externalIPs"] = ["192.0.2.1"]
    spec = named(preview(cluster, shop()).after)["spec"]
    assert (spec["type"], spec["sessionAffinity"], spec["externalIPs"]) == ("ClusterIP", "None", ["192.0.2.1"])
    assert "nodePort" not in spec["ports"][0] and spec["clusterIP"] == named(cluster)["spec"]["clusterIP"]


def test_without_a_record_only_null_removes(preview, cluster):
    del named(cluster)["metadata"]["annotations"]
    proposal = preview(cluster, shop(sessionAffinity=None))
    assert [named(proposal.after)["spec"][field] for field in ("type", "sessionAffinity")] == ["NodePort", "None"]
    assert [(remark.level, "keeps what the manifest lacks: spec.type." in remark.warning)
            for remark in proposal.remarks] == [("unknown", True)]
    with pytest.raises(ClusterFileError, match=r"also in another port. .* no record .*ports\[80/TCP\]"):
        preview(cluster, shop(ports=[{"name": "http", "port": 81}]))


def test_the_values_of_a_dry_run_become_placeholders(preview):
    answers = [shop(name, {"uid": name, "annotations": {LAST_APPLIED: json.dumps(shop(name, type="NodePort"))}},
                    type="NodePort", clusterIP="10.96.0.0", clusterIPs=["10.96.0.0"],
                    ports=[{"port": 80, "nodePort": 30000}]) for name in ("one", "two")]
    assert len(preview(BASE, *answers).placeholders) == 4


@pytest.mark.parametrize(("changed", "message"), [
    (shop(clusterIP="10.96.0.9"), "applied.yml: Service default/shop: spec.clusterIP: cannot change"),
    (shop("b", clusterIP="10.96.255.254"), "already allocated to Service default/shop"),
    (shop("b", clusterIP="10.97.0.1"), "not in a range of cluster IPs"),
    (shop("b", type="NodePort", ports=[{"port": 1, "nodePort": 32767}]), r"ports\[0\].nodePort: 32767 is already"),
    (shop("b", type="NodePort", ports=[{"port": 1, "nodePort": 80}]), "default range of node ports"),
    (shop("b", ports=[{"port": 1, "nodePort": 30000}]), "not allowed with the type ClusterIP"),
    (shop("b", ports=[{"port": 1}, {"port": 2}]), "each needs a name"),
    (shop("b", ports=[{"name": "a"}]), "port: is missing"),
    (shop("b", ports=...), "spec.ports: is missing"),
    (shop("b", externalTrafficPolicy="Local"), "spec.externalTrafficPolicy: is not allowed"),
    (shop("b", ipFamilyPolicy="RequireDualStack"), "needs IPv6")])
def test_rejections(preview, cluster, changed, message):
    with pytest.raises(ClusterFileError, match=message):
        preview(cluster, changed)


def test_a_deletion_comes_first_and_frees_what_cannot_change(preview, cluster):
    proposal = preview(cluster, shop(clusterIP="10.96.0.9"), deleted=[shop()])
    assert [change.action for change in proposal.changes] == ["deleted", "created"]
    assert targets(proposal.after) == targets(cluster)


@pytest.mark.parametrize("deleted", [shop(), manifest("Namespace", "default")])
def test_a_deletion_takes_the_slices_along_and_leaves_the_kinds_known(preview, cluster, deleted):
    proposal = preview(cluster, deleted=[deleted])
    assert not [item for item in proposal.after if item["kind"] in ("Service", "EndpointSlice")]
    assert kinds_read(proposal.after) >= {"Service", "EndpointSlice"}
    assert proposal.changes[0].services == ("default/shop",)


@pytest.mark.parametrize(("spec", "expected"), [
    ({"selector": {"app": "next"}}, ["10.244.1.11:9090"]), ({"selector": {"app": "nxet"}}, []),
    ({"ports": [{"name": "http", "port": 80, "targetPort": "htpp"}]}, []),
    ({"ports": [{"name": "http", "port": 80}]}, ["10.244.1.10:80", "10.244.2.10:80"])])
def test_endpoints_follow_selector_and_target_port(preview, cluster, spec, expected):
    assert targets(preview(cluster, shop(**spec)).after) == expected


def test_a_pod_that_has_started_between_the_reads_is_no_effect(preview, cluster):
    cluster += [running_pod("shop-3", "shop", "10.244.1.12"), running_pod("shop-4", "shop", "10.244.1.13", ready=False)]
    kept = preview(cluster, shop())
    assert targets(kept.before) == targets(kept.after) == targets(cluster)
    computed = preview(cluster, shop(publishNotReadyAddresses=True))
    assert set(targets(computed.after)) - set(targets(computed.before)) == {"10.244.1.13:8080"}


@pytest.mark.parametrize("changed", [
    shop(trafficDistribution="PreferClose"),
    shop(metadata={"annotations": {"service.kubernetes.io/topology-mode": "Auto"}})])
def test_hints(preview, cluster, changed):
    (endpoint_slice,) = [item for item in preview(cluster, changed).after if item["kind"] == "EndpointSlice"]
    assert [endpoint["hints"] for endpoint in endpoint_slice["endpoints"]] == [
        {"forZones": [{"name": zone}]} for zone in "ab"]


def test_hints_are_no_effect_if_an_archive_lacks_their_field(preview):
    cluster = [reduce_workload(item) for item in preview(BASE, shop(trafficDistribution="PreferClose")).after]
    proposal = preview(cluster, shop(trafficDistribution="PreferClose"))
    assert reduce_items(proposal.after) == reduce_items(proposal.before) == reduce_items(cluster)


def test_a_deleted_or_relabelled_pod_leaves_its_service(preview, cluster):
    relabelled = preview(cluster, manifest("Pod", "shop-1", metadata={"labels": {"app": "debug"}}))
    for proposal in (relabelled, preview(cluster, deleted=[manifest("Pod", "shop-1")])):
        assert (targets(proposal.after), proposal.changes[0].services) == (["10.244.2.10:8080"], ("default/shop",))


@pytest.mark.parametrize("is_snapshot", [False, True])
def test_missing_pods_are_an_error(preview, cluster, is_snapshot):
    items = [item for item in cluster if item["kind"] != "Pod"]
    if is_snapshot:
        items = with_markers(reduce_items(cluster), kinds_read(cluster))
    with pytest.raises(ClusterFileError, match="with all Pods: .* metal.nodenet.export"):
        preview(items, shop(selector={"app": "next"}))
