# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An export has no secrets, and each reader gets from it what it gets from the full objects."""

from __future__ import annotations

import copy
import json
import random
from contextlib import nullcontext

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_items
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.versions import older_objects, versions_of
from ansible_collections.metal.nodenet.plugins.module_utils.pods.cluster_pods import ClusterPods
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import NewerFormatError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.export_time import time_in_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import ClusterWorkloads
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.recognition import is_export
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.source import read_files
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.target import ExportTarget, export_text
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.remarks.calico_changes import starts_bird
from fuzz.budget import sample_size
from support.drivers.proposals import BASE, compared, manifest, named, proposed, shop
from support.harness.fleet import TOP
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, render, service

SECRET = "marked-secret"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_METADATA = (f"generateName selfLink finalizers[] annotations.token annotations.{LAST_APPLIED.replace('.', '~')} "
             "managedFields[].manager managedFields[].time")
_CONTAINER = """image command[] args[] workingDir env[].name env[].value env[].valueFrom.secretKeyRef.key
    envFrom[].prefix volumeMounts[].mountPath resources.limits.cpu lifecycle.postStart.exec.command[]
    readinessProbe.exec.command[] readinessProbe.httpGet.path readinessProbe.httpGet.httpHeaders[].value
    livenessProbe.httpGet.path startupProbe.grpc.service securityContext.seLinuxOptions.user terminationMessagePath"""
_STATUS = "image imageID containerID state.waiting.message state.terminated.message lastState.terminated.message"


def _below(parents, paths):
    return " ".join(f"{parent}.{path}" for parent in parents.split() for path in paths.split())


#: Fields of the API that no reader needs, from its reference. "[]" is each entry of a list, and "~" a dot in a key.
UNREAD = {
    "Pod": f"""{_below("metadata", _METADATA)} metadata.ownerReferences[].uid
        metadata.annotations.cni~projectcalico~org/containerID
        {_below("spec.containers[] spec.initContainers[] spec.ephemeralContainers[]", _CONTAINER)}
        {_below("status.containerStatuses[] status.initContainerStatuses[]", _STATUS)}
        spec.volumes[].csi.volumeAttributes.key spec.imagePullSecrets[].name spec.hostname spec.subdomain
        spec.hostAliases[].hostnames[] spec.dnsConfig.searches[] spec.tolerations[].value spec.schedulerName
        spec.affinity.nodeAffinity spec.priorityClassName spec.securityContext.sysctls[].value
        status.message status.reason status.qosClass status.conditions[].message""",
    "Service": f"""{_below("metadata", _METADATA)} metadata.ownerReferences[].name status.conditions[].message
        status.loadBalancer.ingress[].ports[].error""",
    "Node": f"""{_below("metadata", _METADATA)} metadata.annotations.k3s~io/node-args spec.providerID
        spec.taints[].value spec.configSource.configMap.name status.images[].names[] status.capacity.memory
        status.allocatable.memory status.volumesInUse[] status.conditions[].message status.conditions[].reason
        {_below("status.nodeInfo", "machineID systemUUID bootID osImage kernelVersion")}""",
    "EndpointSlice": f"{_below('metadata', _METADATA)} endpoints[].hostname endpoints[].targetRef.uid",
    "FelixConfiguration": _below("metadata", _METADATA),
    "ConfigMap": f"{_below('metadata', _METADATA)} metadata.labels.app data.kubeconfig~conf binaryData.key",
    "Secret": "metadata.name data.key",
}
#: Mappings whose keys are data, and values that are read as a whole.
_READ_WHOLE = {"labels", "selector", "addresses", "ports", "conditions", "hints", "sessionAffinityConfig"}


def plant(value, path):
    name, *rest = path
    key = name.removesuffix("[]").replace("~", ".")
    if not rest:
        value[key] = [SECRET] if name.endswith("[]") else SECRET
        return
    for part in value.setdefault(key, [{}]) if name.endswith("[]") else [value.setdefault(key, {})]:
        plant(part, rest)


def plant_new_fields(value, chance):
    """Add fields that a later version of Kubernetes could have."""
    for key, part in list(value.items()):
        for inner in part if isinstance(part, list) else [part]:
            if isinstance(inner, dict) and key not in _READ_WHOLE:
                plant_new_fields(inner, chance)
    value[f"{SECRET}-{chance.randrange(1000)}"] = chance.choice([SECRET, [SECRET], {"name": SECRET}])


def random_cluster(chance):
    items = [manifest("ConfigMap", "kube-proxy", metadata={"namespace": "kube-system"},
                      data={"config.conf": "kind: KubeProxyConfiguration\nmode: iptables\n"}),
             manifest("FelixConfiguration", "default", "crd.projectcalico.org/v1"), manifest("Secret", "token")]
    for number in (1, 2):
        items.append(kubernetes_node(f"node{number}", {"topology.kubernetes.io/zone": f"zone{number}"},
                                     [{"type": "InternalIP", "address": f"192.0.2.{number}"}], "v1.33.0", "True"))
    for number in range(1, chance.randint(3, 7)):
        name, address, node = f"web{number}", f"10.244.1.{number}", chance.choice(["node1", "node2"])
        floating = {"cni.projectcalico.org/floatingIPs": f'["198.51.100.{number}"]'} if chance.random() < 0.5 else {}
        items += [
            service(name, clusterIP=f"10.96.0.{number}", lb=[f"203.0.113.{number}"], selector={"app": name},
                    ports=[{"name": "http", "port": 80, "nodePort": 30000 + number, "targetPort": "http"}],
                    externalTrafficPolicy=chance.choice(["Local", "Cluster"]),
                    sessionAffinity=chance.choice(["None", "ClientIP"]),
                    loadBalancerSourceRanges=chance.choice([[], ["192.0.2.0/24"]])),
            endpoint_slice({**endpoint(address, node=node, zones=["zone1"], ready=number == 1 or chance.random() < 0.7),
                            "targetRef": {"kind": "Pod", "name": name}}, name=name, service_name=name),
            manifest("Pod", name, metadata={"namespace": "default", "labels": {"app": name}, "annotations": floating,
                                            "ownerReferences": [{"kind": "ReplicaSet", "name": name}]},
                     spec={"nodeName": node, "containers": [
                         {"name": "main", "readinessProbe": {}, "ports": [{"name": "http", "containerPort": 8080}]}]},
                     status={"phase": "Running", "podIP": address,
                             "conditions": [{"type": "Ready", "status": "True"}]})]
    for number, item in enumerate(items, 1):
        item["metadata"].update(uid=f"uid-{number}", resourceVersion=str(number))
    return items


def save(path, items):
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(path)


def text_of(folder, items):
    return export_text(read_files([save(folder / "raw.json", items)]))


def exported(folder, items):
    (folder / "cluster.json").write_text(text_of(folder, items))
    return load_cluster([str(folder / "cluster.json")])


def rules_of(items, node):
    return {name: table.chains for name, table in render(items, node_name=node).state.tables.items()}


def of_modules(items):
    """Return the input of all modules, without Felix's annotations, of which these clusters have none that it reads."""
    return [{**item, "metadata": {key: value for key, value in item["metadata"].items()
                                  if key != "annotations" or (value and item["kind"] != "FelixConfiguration")}}
            for item in reduce_items(items)]


def audited(items):
    """Return what an audit knows, without the times that it needs only for the API."""
    workloads = ClusterWorkloads(items)
    return (workloads.all.kinds, sorted(pod._replace(changed=0) for pod in workloads.all.pods), workloads.selections,
            workloads.all.namespaces, sorted(workloads.all.policies), sorted(workloads.all.host_endpoints))


@pytest.mark.seeded
@pytest.mark.parametrize("seed", range(sample_size(5, 300)))
def test_no_secret_is_exported_and_the_rules_are_the_same(tmp_path, seed):
    chance = random.Random(seed)
    full = random_cluster(chance)
    for item in full:
        for path in UNREAD[item["kind"]].split():
            plant(item, path.split("."))
        plant_new_fields(item, chance)
    reduced = exported(tmp_path, full)
    text = (tmp_path / "cluster.json").read_text()
    assert SECRET not in text
    for node in ("node1", "node2"):
        rules = rules_of(full, node)
        assert "10.244.1.1:8080" in str(rules) and rules_of(reduced, node) == rules
    assert of_modules(reduced) == of_modules(full)
    assert ClusterPods.of(reduced) == ClusterPods.of(full)
    assert audited(reduced) == audited(full)
    chance.shuffle(full)
    assert text_of(tmp_path, full) == text == text_of(tmp_path, reduced)


@pytest.mark.parametrize("path", sorted((TOP / "tests/conformance/calico_clusters").glob("*/cluster.json")),
                         ids=lambda path: path.parent.name)
def test_a_recorded_cluster_keeps_what_modules_and_audits_read(tmp_path, path):
    full = load_cluster([str(path)])
    reduced = exported(tmp_path, full)
    assert of_modules(reduced) == of_modules(full)
    assert audited(reduced) == audited(full)
    assert ClusterPods.of(reduced) == ClusterPods.of(full)
    assert time_in_objects(reduced) == time_in_objects(full)


def beating(version, time, address="192.0.2.1"):
    node = kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": address}], ready="True")
    node["metadata"].update(uid="node", resourceVersion=str(version))
    node["status"]["conditions"][0]["lastHeartbeatTime"] = f"2026-01-01T{time}:00Z"
    return node


def versioned_slice(version, address):
    item = endpoint_slice(address)
    item["metadata"].update(uid="slice", resourceVersion=str(version), generation=version)
    return item


def test_versions_and_heartbeats_change_no_file_and_one_line_of_a_diff(tmp_path):
    first = [beating(1, "10:00"), versioned_slice(2, "10.244.1.5")]
    assert time_in_objects(exported(tmp_path, first)) == time_in_objects(first) > 0
    target, later = ExportTarget(str(tmp_path / "cluster.json")), beating(3, "11:00")
    assert not target.differs_from(text_of(tmp_path, [later, versioned_slice(4, "10.244.1.5")]))
    old, new = text_of(tmp_path, first), text_of(tmp_path, [later, versioned_slice(2, "10.244.1.6")])
    assert target.differs_from(new)
    assert [line.strip() for line in new.splitlines() if line not in old.splitlines()] == [
        '"heartbeats": "node1,3,2026-01-01T11:00:00Z",', '"10.244.1.6"']


def test_an_old_export_is_older(tmp_path):
    old = versions_of(exported(tmp_path, [beating(1, "10:00"), versioned_slice(2, "10.244.1.5")]))
    full = [beating(3, "11:00", "192.0.2.2"), versioned_slice(4, "10.244.1.6")]
    new = versions_of(exported(tmp_path, full))
    for stamp in (new, versions_of(full)):
        assert {*older_objects("kube_nat_chains", old, stamp)} == {"Node node1", "EndpointSlice default/web-a"}
        assert not older_objects("kube_nat_chains", new, stamp)


def test_empty_kinds_stay_known(tmp_path):
    empty = [{"apiVersion": "v1", "kind": f"{kind}List", "items": []} for kind in ("Pod", "IPPool")]
    (tmp_path / "lists.json").write_text(json.dumps([beating(1, "10:00"), *empty]))
    reduced = exported(tmp_path, load_cluster([str(tmp_path / "lists.json")]))
    assert kinds_read(reduced) == {"Node", "Pod", "IPPool"} and ClusterPods.of(reduced).has_all


def test_bird_is_known_without_the_environment(tmp_path):
    container = {"name": "calico-node", "env": [{"name": "CALICO_NETWORKING_BACKEND", "value": "bird"}]}
    [pod] = exported(tmp_path, [manifest("Pod", "calico", spec={"containers": [container]})])
    assert starts_bird(pod["spec"]["containers"][0]) and "env" not in pod["spec"]["containers"][0]


def test_a_preview_sees_what_the_last_apply_had_and_which_references_break(tmp_path):
    fields = {"f:metadata": {"f:annotations": {f"f:{LAST_APPLIED}": {}, f"f:{SECRET}": {}}},
              "f:spec": {"f:externalIPs": {}, "f:selector": {},
                         "f:ports": {'k:{"port":80,"protocol":"TCP"}': {".": {}, "f:name": {}, "f:port": {}}}}}
    live = shop(metadata={"uid": "1", "managedFields": [{"operation": "Update", "fieldsV1": fields}]},
                clusterIP="10.96.0.5", externalIPs=["192.0.2.80"])
    backend = {"service": {"name": "shop", "port": {"name": "http"}}}
    ingress = manifest("Ingress", "shop", "networking.k8s.io/v1", spec={
        "tls": [{"secretName": SECRET}],
        "rules": [{"host": "shop.example", "http": {"paths": [{"backend": backend}]}}]})
    hook = manifest("ValidatingWebhookConfiguration", "check", "admissionregistration.k8s.io/v1", webhooks=[
        {"name": "check", "clientConfig": {"caBundle": SECRET, "service": {"name": "shop", "port": 80}}}])
    full = [*BASE, live, endpoint_slice("10.244.1.10", name="shop", service_name="shop"), ingress, hook]
    reduced = exported(tmp_path, copy.deepcopy(full))
    assert SECRET not in json.dumps(reduced)
    head = shop(ports=[{"name": "web", "port": 81, "targetPort": "http"}])
    of_full, of_export = (proposed(tmp_path, items, head) for items in (full, reduced))
    assert "externalIPs" not in named(of_export.after)["spec"]
    assert of_export.remarks == of_full.remarks
    assert "Ingress" in str(of_export.remarks) and "ValidatingWebhookConfiguration" in str(of_export.remarks)


@pytest.mark.parametrize(("annotations", "is_reported"), [({}, True), ({"metallb.io/address-pool": "public"}, False)])
def test_a_preview_takes_the_missing_annotations_from_the_base(tmp_path, annotations, is_reported):
    base = shop(metadata={"annotations": {"metallb.io/address-pool": "public"}}, type="LoadBalancer")
    reduced = exported(tmp_path, proposed(tmp_path, BASE, base).after)
    head = shop(metadata={"annotations": annotations}, type="LoadBalancer", sessionAffinity="ClientIP")
    assert ("address-pool" in str(compared(tmp_path, reduced, [base], [head]).remarks)) == is_reported


@pytest.mark.parametrize(("item", "problem"), [
    (manifest("Pod", "web", spec={"containers": {"env": SECRET}}), "Pod web: spec.containers is not a list"),
    (manifest("Service", "web", spec={"clusterIp": "10.96.0.1"}), "web.*clusterIp.*Correct the file"),
    ({"kind": "Service"}, "has no metadata.name"), (manifest("Secret", "token"), "has no object that")])
def test_what_cannot_be_reduced_is_refused(tmp_path, item, problem):
    with pytest.raises(ClusterFileError, match=problem) as error:
        text_of(tmp_path, [item])
    assert SECRET not in str(error.value)


def test_a_file_without_a_kind_replaces_no_export(tmp_path):
    exported(tmp_path, [service(), endpoint_slice("10.244.1.5")])
    source = read_files([save(tmp_path / "raw.json", [service()])])
    with pytest.raises(ClusterFileError, match="were not read from .*: EndpointSlice"):
        ExportTarget(str(tmp_path / "cluster.json")).check_complete(source)


def test_the_export_of_a_newer_release_is_neither_read_nor_replaced(tmp_path):
    path = tmp_path / "cluster.json"
    path.write_text(text_of(tmp_path, [service()]).replace('"nodenet_export": 2', '"nodenet_export": 99'))
    with pytest.raises(NewerFormatError):
        ExportTarget(str(path))
    with pytest.raises(ClusterFileError, match="a newer release"):
        load_cluster([str(path)])


def route(*matches, kind="HTTPRoute", **rule):
    rules = [{"matches": [match], "backendRefs": [{"name": "shop", "port": 80}], **rule} for match in matches]
    return manifest(kind, "shop", "gateway.networking.k8s.io/v1",
                    spec={"parentRefs": [{"name": "public"}], "rules": rules})


def header(value):
    return {"headers": [{"name": "X-Key", "value": value}]}


def test_no_value_of_a_header_or_query_parameter_is_exported(tmp_path):
    pair = [{"name": "X-Key", "value": SECRET}]
    filters = [{"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": pair, "add": pair}},
               {"type": "RequestRedirect", "requestRedirect": {"path": {"replaceFullPath": f"/?key={SECRET}"}}}]
    calico = {"ingress": [{"http": {"headers": [{"header": "X-Key", "values": [SECRET]}]}}]}
    text = text_of(tmp_path, [
        *(route({"headers": pair, "queryParams": pair}, kind=kind, filters=filters,
                backendRefs=[{"name": "shop", "filters": filters}]) for kind in ("HTTPRoute", "GRPCRoute")),
        *(manifest(kind, "key", "projectcalico.org/v3", spec=calico)
          for kind in ("NetworkPolicy", "GlobalNetworkPolicy")),
        manifest("CiliumNetworkPolicy", "key", "cilium.io/v2", specs=[
            {"ingress": [{"toPorts": [{"rules": {"http": [{"headerMatches": pair}]}}]}]}])])
    assert SECRET not in text and text.count("X-Key") == 6


@pytest.mark.parametrize(("head", "levels"), [
    (route(header("a"), header("b")), []),
    (route({"path": {"value": "/new"}}, header("b"), header("a")), []),
    (route(header("a")), ["UNKNOWN"]),
    (route({"path": {"value": "/new"}}), ["LOSS"])])
def test_a_preview_compares_a_route_without_its_values(tmp_path, head, levels):
    reduced = exported(tmp_path, [*BASE, shop(clusterIP="10.96.0.5"), route(header("a"), header("b")),
                                  endpoint_slice("10.244.1.10", name="shop", service_name="shop")])
    remarks = proposed(tmp_path, reduced, head).remarks
    assert [remark.level.name for remark in remarks if "requests for" in str(remark)] == levels


_OF_KUBECTL = json.dumps({"apiVersion": "v1", "items": [service()], "kind": "List"}, indent=4)
_FROM_SERVER = json.dumps(versioned_slice(1, "10.244.1.5"))


@pytest.mark.parametrize(("content", "is_replaced"), [
    (lambda own: own, True), (lambda own: own[:100], True), (lambda own: "\n", True),
    (lambda own: f"<<<<<<< HEAD\n{own}=======\n{own}>>>>>>> other\n".replace("\n", "\r\n"), True),
    (lambda own: _OF_KUBECTL, True), (lambda own: _OF_KUBECTL[:100], True), (lambda own: _FROM_SERVER, True),
    (lambda own: "apiVersion: v1\nitems: []\nkind: List\n", True),
    (lambda own: "nodes: {hosts: {node1: }}", False), (lambda own: "[nodes]\nnode1\n", False),
    (lambda own: "[]", False), (lambda own: "# Only a note\n", False), (lambda own: "\0\1", False),
    (lambda own: "{apiVersion: v1, kind: Config, clusters: []}", False), (lambda own: json.dumps(service()), False),
    (lambda own: _OF_KUBECTL.replace('"Service"', '"Secret"'), False)])
def test_only_an_export_is_replaced(tmp_path, content, is_replaced):
    path = tmp_path / "target"
    path.write_text(content(text_of(tmp_path, [service()])))
    with nullcontext() if is_replaced else pytest.raises(ClusterFileError, match="neither an export"):
        ExportTarget(str(path)).check_is_export(read_files([str(tmp_path / "raw.json")]))


def test_objects_written_by_hand_can_be_reduced_in_place(tmp_path):
    path = tmp_path / "objects.yml"
    path.write_text(json.dumps(service()))
    ExportTarget(str(path)).check_is_export(read_files([str(path)]))


def test_the_export_of_each_release_is_replaced():
    paths = [*TOP.glob("tests/upgrade/releases/*/**/cluster*.json*")]
    assert paths and [path for path in paths if not is_export(str(path))] == []


def test_an_export_of_version_1_is_read_whole_and_loses_its_values_when_it_is_replaced(tmp_path):
    path, items = tmp_path / "cluster.json", [route(header(SECRET)), service()]
    path.write_text(json.dumps({"heartbeats": "", "items": items, "kind": "List", "nodenet_export": 1}))
    assert load_cluster([str(path)]) == items
    target, text = ExportTarget(str(path)), text_of(tmp_path, items)
    assert is_export(str(path)) and target.differs_from(text) and SECRET not in str(target.diff(text))
