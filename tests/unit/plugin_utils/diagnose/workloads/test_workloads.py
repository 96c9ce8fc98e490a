# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the controller keeps of Pods and policies, and why it thinks that a Service has no endpoints."""

from __future__ import annotations

import json
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import (
    CALICO_POLICY,
    NETWORK_POLICY,
    POD,
    ContainerPort,
    Workloads,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.workload_fields import reduce_workload
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.pods import pod_named
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.manifests import Manifests
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.findings import cluster_report
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import (
    ClusterWorkloads,
    read_marker,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.store import (
    store_workloads,
    workloads_of_node,
)
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service
from support.samples.workloads import SECRET, now, pod

HTTP = {"name": "http", "containerPort": 8080}
WEB = pod("web", "10.244.1.5", ports=[HTTP])
UNREADY = endpoint_slice(endpoint("10.244.1.5", ready=False))
WITHOUT_PORTS = {**endpoint_slice("10.244.1.5"), "ports": None}


def selecting(selector, *targets, **more):
    ports = [{"name": name, "port": 80 + at, "targetPort": target}
             for at, (name, target) in enumerate(zip(("http", "metrics"), targets or [8080]))]
    return service(selector=selector, ports=ports, **more)


def findings(*items):
    return [entry.finding for entry in cluster_report(ClusterWorkloads(items), items).findings]


def policy(group, kind, namespace=None):
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": "p", "namespace": namespace}, "spec": {}}


def test_a_node_gets_only_its_own_part_and_no_file_has_a_secret(tmp_path):
    items = [pod("web", "10.244.1.5", "FD00::5", ports=[{**HTTP, "hostPort": 81}]),
             pod("db", "10.244.2.5", node="node2", namespace="shop"),
             {**pod("job", "10.244.1.6"), "status": {"phase": "Succeeded", "podIP": "10.244.1.6"}},
             policy("networking.k8s.io", "NetworkPolicy", "default"),
             policy("networking.k8s.io", "NetworkPolicy", "shop"),
             policy("crd.projectcalico.org", "NetworkPolicy", "default"), policy("crd.antrea.io", "NetworkPolicy")]
    folder = store_workloads(str(tmp_path), [*items, kubernetes_node("node3", addresses=[{"address": "192.0.2.13"}])])
    assert not any(SECRET.encode() in path.read_bytes() for path in Path(folder).iterdir())
    own = Workloads.from_json(json.loads(json.dumps(workloads_of_node(folder, "node1"))))
    [web] = own.pods
    assert (web.addresses, web.ports) == (["10.244.1.5", "fd00::5"], [ContainerPort("http", 8080, "tcp", 81)])
    assert [(entry.kind, entry.namespace) for entry in own.policies] == [
        (NETWORK_POLICY, "default"), (CALICO_POLICY, "default")]
    assert POD in workloads_of_node(folder, "node3").kinds and not workloads_of_node(folder, "node3").pods
    assert workloads_of_node(folder, "other") is None
    assert workloads_of_node(folder, "other", "192.0.2.13").node == "node3"


def test_only_a_pod_that_has_run_for_a_while_is_settled():
    items = [pod("old"), pod("new", started=now()), pod("restarted", state={"running": {"startedAt": now()}}),
             pod("leaving", metadata={"deletionTimestamp": now()}), read_marker(POD, time.time())]
    assert [entry.name for entry in ClusterWorkloads(items).all.pods if entry.is_settled] == ["old"]


def test_the_pods_of_another_audit_are_no_workloads():
    manifests = Manifests("0123456789", SimpleNamespace(deadline=60))
    own = manifests.pod(manifests.pod_name(12), "node1", "image", "")
    for item in (own, reduce_workload(own)):
        assert [entry.name for entry in ClusterWorkloads([WEB, item]).all.pods] == ["web"]


@pytest.mark.parametrize(("name", "container", "host_network"), [
    ("db", "main", False), ("db", "nodenet", True), ("nodenet-2-0", "nodenet", True),
    ("nodenet-1-0-copy", "nodenet", True), ("nodenet-1-0", "main", True), ("nodenet-1-0", "nodenet", False)])
def test_the_label_of_an_audit_does_not_hide_a_pod_of_a_user(name, container, host_network):
    labelled = pod(name, "10.244.1.7", labels={"app": "db", "nodenet.metal/run": "1"}, hostNetwork=host_network,
                   containers=[{"name": container}])
    assert [finding.code for finding in findings(selecting({"app": "db"}, "http"), labelled)] == ["unknown-target-port"]
    assert pod_named("default", name, [labelled], "source").addresses == ["10.244.1.7"]


def test_the_pods_of_a_snapshot_are_not_taken_for_all_pods():
    floating = pod("web", metadata={"annotations": {"cni.projectcalico.org/floatingIPs": '["192.0.2.7"]'}})
    assert POD not in ClusterWorkloads(reduce_objects([floating, WEB])).all.kinds


def test_an_invalid_pod_is_named_and_nothing_is_concluded():
    [note] = findings(selecting({"app": "db"}), pod("db", ports=[{"containerPort": "x"}]))
    assert (note.code, note.severity) == ("not-diagnosed", "note")
    assert "Pod default/db: spec.containers[].ports[].containerPort: 'x' is not an integer" in note.evidence


@pytest.mark.parametrize("selector", [{"app": "wbe"}, {"app": "Web"}, {"app": "webb"}, {"ap": "web"}, {"app": "wed"}])
def test_a_typo_in_a_selector_is_named(selector):
    [finding] = findings(selecting(selector), WEB)
    assert (finding.code, finding.subject) == ("no-matching-pods", ("default/web:http",))
    assert finding.evidence.endswith("matches no pod, but pods have the labels app=web")


@pytest.mark.parametrize("other", [
    pod("web-2"), pod("web"), pod("cart"), pod("web-1", namespace="shop"),
    pod("web-1", metadata={"deletionTimestamp": now()})])
def test_a_workload_that_is_scaled_to_zero_is_a_note_without_a_guess(other):
    [finding] = findings(selecting({"app": "web-1"}), other)
    assert (finding.severity, finding.evidence) == ("note", "the selector matches no pod, as after scaling to zero")


@pytest.mark.parametrize(("options", "reason"), [
    ({}, "the readiness probe of container main fails"),
    ({"state": {"waiting": {"reason": "CrashLoopBackOff"}}}, "container main is waiting: CrashLoopBackOff"),
    ({"state": {"terminated": {"reason": "OOMKilled", "exitCode": 137}}}, "has ended: OOMKilled, exit code 137"),
    ({"node": None}, "it has no node: not scheduled yet")])
def test_unready_pods_are_named_with_their_reason(options, reason):
    [finding] = findings(selecting({"app": "web"}), UNREADY, pod("web", ready=False, **options))
    assert finding.code == "pods-not-ready"
    assert "(default/web)" in finding.evidence and finding.evidence.endswith(reason)


def test_an_unknown_port_name_is_broken_only_on_the_nodes_of_the_pods():
    items = [selecting({"app": "web"}, "htttp"), WITHOUT_PORTS, WEB]
    report = cluster_report(ClusterWorkloads(items), items)
    [[host, [finding]]] = list(report.by_host({"node1": "host1", "node2": "host2"}).items())
    assert (host, finding.code, finding.severity) == ("host1", "unknown-target-port", "broken")
    assert "htttp" in finding.evidence and "http (8080/tcp)" in finding.evidence
    assert not report.by_host({"node2": "host2"})


def test_an_unknown_name_of_a_second_port_may_be_intended():
    [finding] = findings(selecting({"app": "web"}, "http", "metrics"), endpoint_slice("10.244.1.5"), WEB)
    assert (finding.code, finding.severity) == ("unknown-target-port", "note")
    assert finding.subject == ("default/web:metrics",)


def test_an_update_that_renames_the_port_waits_for_its_first_pod():
    new = pod("new", labels={"app": "web"}, ports=[{**HTTP, "name": "main"}], ready=False)
    assert [entry.code for entry in findings(selecting({"app": "web"}, "main"), WITHOUT_PORTS, WEB, new)] == [
        "pods-not-ready"]


@pytest.mark.parametrize("items", [
    pytest.param([selecting({"app": "web"}), endpoint_slice("10.244.1.5"), pod("other")], id="pod gone since"),
    pytest.param([selecting({"app": "web"}), UNREADY, pod("other")], id="file with some pods"),
    pytest.param([selecting({"app": "web"}), UNREADY, WEB], id="ready since"),
    pytest.param([selecting({"app": "web"}, publishNotReadyAddresses=True), pod("web", ready=False)], id="published"),
    pytest.param([selecting({"app": "db"}, type="ExternalName"), WEB], id="external name"),
    pytest.param([selecting(None), WEB], id="no selector"),
    pytest.param([selecting({"app": "web"})], id="no pods read"),
    pytest.param([selecting({"app": "web"}, "http"), WITHOUT_PORTS, pod(
        "web", initContainers=[{"name": "proxy", "restartPolicy": "Always", "ports": [HTTP]}])], id="sidecar's port")])
def test_nothing_is_reported_that_the_pods_do_not_prove(items):
    assert not findings(*items)


def test_many_causes_make_few_findings():
    items = [item for at in range(300) for item in (
        selecting({"app": f"app{at}"}, name=f"app{at}"), pod(f"app{at}", ready=False))]
    found = findings(*items)
    assert len(found) == 11 and sum(finding.total for finding in found) == 300


def test_the_target_port_of_a_headless_service_does_not_matter():
    assert findings(selecting({"app": "web"}, "peer"), WEB, WITHOUT_PORTS)
    assert not findings(selecting({"app": "web"}, "peer", clusterIP="None"), WEB, WITHOUT_PORTS)
