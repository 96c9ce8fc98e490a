# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pods follow their templates, and slices their Endpoints objects."""

from __future__ import annotations

import copy
import random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.workload_fields import reduce_workload
from support.drivers.proposals import compared, manifest, named, proposed, targets
from support.samples.running_workloads import FAMILIES, KINDS, LABELS, NODES, endpoints, export, service, workload

SERVICE, PODS = service(), workload()
LAYER = {"app": "shop", "layer": "front"}
NUMERIC, LOCAL, HEADLESS = service(target=8080), service(internalTrafficPolicy="Local"), service(clusterIP="None")
JOB = workload("Job", "migrate", ports={})
SECOND = service(selector={"statefulset.kubernetes.io/pod-name": "shop-1"})
HOST_PORT = {"containers": [{"name": "main", "ports": [{"name": "http", "containerPort": 8080, "hostPort": 80}]}]}


def sidecar(name):
    return workload(ports={}, pod={"initContainers": [
        {"name": "proxy", "restartPolicy": "Always", "ports": [{"name": name, "containerPort": 8080}]}]})


@pytest.fixture
def change(tmp_path):
    def preview(base, head, others=(), adapt=list):
        items = adapt(export(*base, *others))
        original = copy.deepcopy(items)
        proposal = compared(tmp_path, items, base, head, namespace="default")
        assert items == original
        return proposal

    return preview


def remarks(proposal):
    return [f"{remark.level.value}: {remark.text}: {remark.warning}" for remark in proposal.remarks]


def archived(items):
    return [reduce_workload(item) if item["kind"] == "Pod" else item for item in items]


def ports(proposal, name="shop"):
    return [port for family, _node, port in endpoints(proposal.after, name) if family == "IPv4"]


#: Base, head, the ports of the IPv4 endpoints afterwards, and a part of each remark.
CASES = {
    "lost label": ([SERVICE, PODS], [SERVICE, workload(labels=LAYER)], [], []),
    "renamed port": ([SERVICE, PODS], [SERVICE, workload(ports={"web": 8080})], [], []),
    "renumbered port": ([SERVICE, PODS], [SERVICE, workload(ports={"http": 9090})], [9090] * 2, []),
    "renamed port of a sidecar": ([SERVICE, sidecar("http")], [SERVICE, sidecar("web")], [], []),
    "port moves to a sidecar": ([SERVICE, PODS], [SERVICE, sidecar("http")], [8080] * 2, []),
    "no replicas": ([SERVICE, PODS], [SERVICE, workload(replicas=0)], [], []),
    "omitted replicas": ([SERVICE, workload(replicas=3)], [SERVICE, workload(replicas=...)], [8080], []),
    "omitted after none": ([SERVICE, workload(replicas=0)], [SERVICE, workload(replicas=...)], [8080], []),
    "deleted": ([SERVICE, PODS], [SERVICE], [], []),
    "renamed": ([SERVICE, PODS], [SERVICE, workload(name="store")], [8080] * 2, []),
    "other kind": ([SERVICE, PODS], [SERVICE, workload("StatefulSet")], [8080] * 2, []),
    "bare pod": ([], [SERVICE, manifest("Pod", "shop", metadata={"labels": LABELS},
                                        spec=PODS["spec"]["template"]["spec"])], [8080], []),
    "template of another workload": ([SERVICE, PODS], [SERVICE, workload(replicas=0), workload(
        "Rollout", template=..., workloadRef={"kind": "Deployment", "name": "shop"})], [8080] * 2, []),
    "pod of a Service ends": ([SECOND, workload("StatefulSet")], [SECOND, workload("StatefulSet", replicas=1)], [], []),
    "pod of a Service starts": ([workload("StatefulSet", replicas=1)], [SECOND, workload("StatefulSet")], [8080], []),
    "no node fits": ([SERVICE, workload("DaemonSet")],
                     [SERVICE, workload("DaemonSet", pod={"nodeSelector": {"edge": "yes"}})], [], []),
    "label and selector": ([SERVICE, PODS], [service(selector=LAYER), workload(labels=LAYER)], [8080] * 2,
                           ["warning: it changes together with its pods: clients of default/shop fail on port 80/TCP "
                            "during the rollout"]),
    "name in both": ([SERVICE, PODS], [service(target="web"), workload(ports={"web": 8080})], [8080] * 2, ["rollout"]),
    "number in both": ([NUMERIC, PODS], [service(target=90), workload(ports={"http": 90})], [90] * 2, ["rollout"]),
    "immutable selector": ([SERVICE, PODS], [service(selector={"name": "shop"}), workload(labels={"name": "shop"})],
                           [8080] * 2, ["warning: spec.selector changes", "loss: it changes together"]),
    "pods that stay": ([SERVICE, workload("StatefulSet")], [service(selector=LAYER), workload(
        "StatefulSet", labels=LAYER, updateStrategy={"type": "OnDelete"})], [8080] * 2, ["loss: it changes together"]),
    "recreate": ([SERVICE, PODS], [SERVICE, workload(image="app:2", strategy={"type": "Recreate"})], [8080] * 2,
                 ["warning: all its pods end"]),
    "undeclared target": ([SERVICE, PODS], [service(target=80), PODS], [80] * 2, ["declare its target port 80/TCP"]),
    "pods leave the target": ([NUMERIC, PODS], [NUMERIC, workload(ports={"http": 90})], [8080] * 2, ["not declare"]),
    "undeclared before": ([service(target=80), PODS], [service(target=80), workload(replicas=3)], [80] * 3, []),
    "no declared ports": ([NUMERIC, workload(ports={})], [service(target=80), workload(ports={})], [80] * 2, []),
    "worker with the labels": ([NUMERIC, PODS], [NUMERIC, PODS, workload(name="worker", ports={}, replicas=1)],
                               [8080] * 3, ["not declare"]),
    "selects nothing": ([PODS], [PODS, service(selector={"app": "cart"})], [], ["selector matches no ready pod"]),
    "new with a wrong port": ([], [service(target="web"), PODS], [], ["its pods have no port web/TCP"]),
    "new with a deleted workload": ([PODS], [SERVICE], [], ["selector matches no ready pod"]),
    "job beside a named port": ([SERVICE, PODS], [SERVICE, PODS, JOB], [8080] * 2, []),
    "job gets connections": ([NUMERIC, PODS], [NUMERIC, PODS, JOB], [8080] * 2, ["not declare"]),
    "new job replaces nothing": ([SERVICE, PODS], [SERVICE, workload("Job")], [], []),
    "running job replaces nothing": ([NUMERIC, PODS, JOB], [NUMERIC, JOB], [], []),
    "renamed job": ([SERVICE, workload("Job")], [SERVICE, workload("Job", "next")], [8080] * 2, []),
    "headless without pods": ([HEADLESS, PODS], [HEADLESS], [], ["loss: no endpoints are left"]),
    "headless without its port": ([HEADLESS, PODS], [HEADLESS, workload(ports={"web": 8080})], [], ["loss: "]),
    "headless with another number": ([HEADLESS, PODS], [HEADLESS, workload(ports={"http": 90})], [90] * 2,
                                     ["warning: the pods get another number"]),
    "headless with fewer pods": ([HEADLESS, PODS], [HEADLESS, workload(replicas=1)], [8080], []),
    "lost hostPort": ([SERVICE, workload(pod=HOST_PORT)], [SERVICE, PODS], [8080] * 2, ["unknown: its pods no longer"]),
    "moved hostPort": ([SERVICE, workload(pod=HOST_PORT)], [SERVICE, workload(name="store", pod=HOST_PORT)],
                       [8080] * 2, []),
    "policy Local without a DaemonSet": ([LOCAL, workload("DaemonSet")], [LOCAL, workload(replicas=3)], [8080] * 3,
                                         ["unknown: its pods can get other nodes"]),
    "mistake in the base": ([SERVICE, workload(labels={**LABELS, "version": 1})], [SERVICE], [], []),
    "ReplicaSet": ([SERVICE, workload("ReplicaSet")], [service(selector=LAYER), workload("ReplicaSet", labels=LAYER)],
                   [8080] * 2, ["loss: it changes together"]),
    "ReplicaSet beside a new workload": (
        [SERVICE, workload("ReplicaSet")],
        [service(selector=LAYER), workload("ReplicaSet", labels=LAYER), workload(name="next", labels=LAYER)],
        [8080] * 4, ["during the rollout"]),
    "invalid template": ([SERVICE, PODS], [SERVICE, workload(replicas="${COUNT}")], [8080] * 2,
                         ["unknown: spec.replicas: '${COUNT}' is not an integer"]),
}


@pytest.mark.parametrize("name", CASES)
def test_endpoints_and_remarks(change, name):
    base, head, expected_ports, expected_remarks = CASES[name]
    proposal = change(base, head)
    assert ports(proposal) == expected_ports
    assert len(remarks(proposal)) == len(expected_remarks), remarks(proposal)
    assert all(part in text for part, text in zip(expected_remarks, remarks(proposal))), remarks(proposal)


def test_a_second_protocol_of_a_container_depends_on_the_tool(change):
    def dns(*protocols):
        return workload(pod={"containers": [{"name": "main", "ports": [
            {"name": name, "containerPort": 53, "protocol": protocol} for name, protocol in protocols]}]})

    tcp, udp = ("http", "TCP"), ("dns", "UDP")
    second = manifest("Service", "dns", spec={"selector": LABELS,
                                              "ports": [{"port": 53, "protocol": "UDP", "targetPort": "dns"}]})
    (text,) = remarks(change([SERVICE, dns(tcp)], [SERVICE, second, dns(tcp, udp)]))
    assert text.startswith("warning") and "Helm's client-side apply, the pods lack the target port dns" in text
    assert remarks(change([SERVICE, dns(tcp, udp)], [SERVICE, dns(tcp)]))[0].startswith("loss")
    assert remarks(change([SERVICE, dns(tcp, udp)], [SERVICE, second, workload(
        image="app:2", pod=dns(tcp, udp)["spec"]["template"]["spec"], replicas=3)])) == []


def test_a_deleted_headless_service_is_a_loss(change):
    assert [text for text in remarks(change([HEADLESS, PODS], [PODS])) if text.startswith("loss: it is deleted")]


@pytest.mark.parametrize("has_base", [True, False])
@pytest.mark.parametrize("kind", KINDS)
def test_a_new_image_changes_nothing(tmp_path, change, kind, has_base):
    base, head = [LOCAL, workload(kind)], [LOCAL, workload(kind, image="app:2")]
    proposal = change(base, head) if has_base else proposed(tmp_path, export(*base), head[1])
    assert reduce_items(proposal.after) == reduce_items(proposal.before)
    assert (proposal.remarks, proposal.placeholders, proposal.not_evaluated, proposal.notes) == ([], {}, [], [])
    assert [(change.kind, change.action, change.services) for change in proposal.changes] == [(kind, "changed", ())]


@pytest.mark.parametrize("kind", KINDS)
def test_a_new_application_gets_pods_of_both_families(change, kind):
    cart = {"app": "cart"}
    proposal = change([SERVICE, PODS], [SERVICE, PODS, service("cart", cart, ipFamilyPolicy="RequireDualStack"),
                                        workload(kind, "cart", cart), workload(name="mail", labels={"app": "mail"})])
    nodes = NODES if kind == "DaemonSet" else NODES[:2]
    assert endpoints(proposal.after, "cart") == [(family, node, 8080) for family in FAMILIES for node in nodes]
    assert proposal.remarks == [] and "10.244.0.62" in proposal.placeholders
    assert len([meaning for meaning in proposal.placeholders.values() if "pod" in meaning]) == 2 * len(nodes)
    assert "hunter2" not in repr([item for item in proposal.after if "cart" in item["metadata"]["name"]])


@pytest.mark.parametrize("adapt", [list, archived])
@pytest.mark.parametrize("kind", KINDS)
def test_a_workload_leaves_the_pods_of_one_with_a_longer_name(change, kind, adapt):
    other = workload(kind, "shop-api", ports={"http": 90})
    proposal = change([SERVICE, workload(kind)], [SERVICE], [other], adapt)
    assert (set(ports(proposal)), proposal.remarks) == ({90}, [])


def test_a_service_of_another_repository_follows(change):
    proposal = change([PODS], [workload(labels=LAYER)], [SERVICE])
    assert (ports(proposal), proposal.changes[0].services) == ([], ("default/shop",))


def test_a_deletion_needs_only_the_name(tmp_path):
    assert ports(proposed(tmp_path, export(SERVICE, PODS), deleted=[manifest("Deployment", "shop", "apps/v1")])) == []


def test_labels_and_sidecars_of_other_programs_stay(change):
    def injected(items):
        for pod in (item for item in items if item["kind"] == "Pod"):
            pod["metadata"]["labels"]["role"] = "leader"
            pod["spec"]["containers"] = [*pod["spec"]["containers"],
                                         {"name": "mesh", "ports": [{"name": "mesh", "containerPort": 15090}]}]
        return items

    proposal = change([PODS], [workload(labels=LAYER, ports={}), service(selector={"role": "leader"}, target="mesh")],
                      adapt=injected)
    assert ports(proposal) == [15090] * 2


def test_without_a_base_a_label_that_all_pods_have_counts_as_removed(tmp_path):
    proposal = proposed(tmp_path, export(SERVICE, PODS), workload(labels=LAYER))
    assert ports(proposal) == [] and "its template lacks: tier." in proposal.notes[0]


def test_the_number_of_an_autoscaler_stays(tmp_path):
    scaler = manifest("ScaledObject", "shop", "keda.sh/v1alpha1", spec={"scaleTargetRef": {"name": "shop"}})
    proposal = compared(tmp_path, export(SERVICE, workload(replicas=5)), [PODS, scaler],
                        [workload(ports={"http": 90}), scaler])
    assert ports(proposal) == [90] * 5


def test_new_pods_get_the_nodes_of_those_that_they_replace(change):
    def moved(items):
        named(items, "shop-0", "Pod")["spec"]["nodeName"] = "node3"
        return items

    proposal = change([LOCAL, workload("StatefulSet")], [LOCAL, workload(name="store")], adapt=moved)
    assert endpoints(proposal.after) == endpoints(proposal.before) and proposal.remarks == []


def test_pods_on_the_network_of_the_host_have_its_addresses(change):
    proposal = change([SERVICE, PODS], [SERVICE, workload(pod={"hostNetwork": True})])
    assert targets(proposal.after) == ["192.0.2.1:8080", "192.0.2.2:8080", "2001:db8::1:8080", "2001:db8::2:8080"]
    assert remarks(proposal)[0].startswith("unknown: hostNetwork changes")


def test_a_snapshot_is_enough_only_for_a_namespace_without_endpoints(change):
    def snapshot(items):
        return with_markers([item for item in items if item["kind"] != "Pod"], ["Pod"])

    assert ports(change([], [SERVICE, PODS], adapt=snapshot)) == [8080] * 2
    assert "unknown: the cluster's objects lack the Pods" in remarks(change([PODS], [], [SERVICE], snapshot))[0]


def test_the_pods_of_another_namespace_say_nothing_about_a_workload(change):
    def of_mail(items):
        return [{**item, "metadata": {**item["metadata"], "namespace": "mail"}} if item["kind"] == "Pod" else item
                for item in with_markers(items, []) if item["kind"] != "EndpointSlice"]

    assert "unknown: the cluster's objects lack the Pods" in remarks(change([PODS], [], [SERVICE], of_mail))[0]


def test_without_pods_or_owners_the_result_is_unknown(change):
    def without_pods(items):
        return [item for item in items if "Pod" not in (item["kind"], item["metadata"]["name"])]

    def without_owners(items):
        return [{**item, "metadata": {**item["metadata"], "name": f"other-{number}"}} if item["kind"] == "Pod" else item
                for number, item in enumerate(archived(items))]

    assert "unknown: the cluster's objects lack the Pods" in remarks(change([PODS], [], [SERVICE], without_pods))[0]
    assert "unknown whether it owns Pod" in remarks(change([PODS], [], [SERVICE], without_owners))[0]
    assert change([PODS], [workload(image="app:2")], [SERVICE], without_pods).remarks == []


def database(service_port="sql", port="sql", **subset):
    subset = {"addresses": [{"ip": "203.0.113.5"}, {"ip": "2001:db8::5"}], "ports": [{"name": port, "port": 5432}],
              **subset}
    return [manifest("Service", "db", spec={"ports": [{"name": service_port, "port": 5432}]}),
            manifest("Endpoints", "db", subsets=[subset])]


def test_endpoints_objects_are_mirrored(tmp_path):
    def preview(head):
        return compared(tmp_path, created.after, database(), head)

    def port_names(proposal):
        return {port["name"] for item in proposal.after if item["kind"] == "EndpointSlice" for port in item["ports"]}

    created = proposed(tmp_path, export(), *database())
    assert (targets(created.after), created.remarks) == (["2001:db8::5:5432", "203.0.113.5:5432"], [])
    assert [(change.kind, change.action) for change in created.changes] == [("Service", "created"),
                                                                            ("Endpoints", "created")]
    assert port_names(preview(database(port="pg"))) == {"pg"}
    assert targets(preview(database()[:1]).after) == []
    assert targets(preview(database(addresses=[], notReadyAddresses=[{"ip": "203.0.113.5"}])).after) == []
    assert targets(compared(tmp_path, export(), database()[1:], database()).after) == targets(created.after)
    assert "no Endpoints object" in remarks(proposed(tmp_path, export(), *database(port="pg")))[0]
    assert "subsets[0].addresses[0].ip: 'db.example'" in remarks(preview(database(addresses=[{"ip": "db.example"}])))[0]


def random_workload(rng, name):
    return workload(rng.choice(KINDS), name, {"app": name, "tier": rng.choice(["front", "back"])},
                    {rng.choice(["http", "http", "web"]): 8080}, f"app:{rng.randrange(2)}", replicas=rng.randrange(5))


def random_service(rng, name):
    return service(name, rng.choice([{"app": name}, {"tier": "front"}, {"app": name, "tier": "back"}]), 8080)


@pytest.mark.parametrize("seed", range(40))
def test_the_result_is_that_of_a_cluster_that_runs_the_head(change, seed):
    rng, names = random.Random(seed), ["shop", "shop-api", "cart"]
    base, head = ([*(random_service(rng, name) for name in names),
                   *(random_workload(rng, name) for name in names if rng.random() < 0.8)] for _side in range(2))
    head = [rng.choice([item, old]) if item["metadata"] == old["metadata"] else item
            for item, old in zip(head, [*base, *head[len(base):]])]
    others = [random_workload(rng, "shop-web"), random_service(rng, "shop-web")]
    proposal = change(base, head, others, archived if seed % 2 else list)
    for name in (*names, "shop-web"):
        result, expected = ([(family, port) for family, _node, port in endpoints(items, name)]
                            for items in (proposal.after, export(*head, *others)))
        assert result == expected, name
    assert [text for text in remarks(proposal) if "changes together" not in text] == []
