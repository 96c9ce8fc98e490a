# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook plan previews manifests: on nodes, from an archive, and from an export alone."""

from __future__ import annotations

import json
import re
import shutil
from contextlib import ExitStack
from xml.etree import ElementTree

import pytest
import yaml
from support.drivers.role import DrivenFleet, drive
from support.fakes.cluster_api import PATHS, TOKEN, tls_api_server
from support.harness.fleet import TOP
from support.harness.node import node
from support.samples.builders import endpoint_slice, kubernetes_node, service

NAMES = ("node1", "node2")
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "stringData": {"password": "hunter2"}}


def proxy_config(**fields):
    configuration = {"kind": "KubeProxyConfiguration", "clusterCIDR": "10.244.0.0/16", **fields}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
            "data": {"config.conf": yaml.safe_dump(configuration)}}


def pool(is_masqueraded=True):
    return {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "pods"},
            "spec": {"cidr": "10.244.0.0/16", "natOutgoing": is_masqueraded}}


def objects(*more):
    nodes = [kubernetes_node(name, addresses=[{"type": "InternalIP", "address": f"192.0.2.1{name[-1]}"}],
                             version="v1.34.3") for name in NAMES]
    return [*nodes, service(), endpoint_slice("10.244.1.5"), service("db", clusterIP="10.96.0.11"),
            endpoint_slice("10.244.2.5", name="db-a", service_name="db"), *more]


def write_cluster(fleet, items):
    return str(fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": items}))


def manifest(fleet, name, *documents):
    (fleet.folder / name).write_text(yaml.safe_dump_all(documents))
    return name


@pytest.fixture
def fleet(tmp_path):
    with ExitStack() as stack:
        nodes = {name: stack.enter_context(node()) for name in NAMES}
        for name, created in nodes.items():
            created.add_interface("eth0", [f"192.0.2.1{name[-1]}/24"])
        yield DrivenFleet(tmp_path, nodes, node_name="{{ inventory_hostname }}", node_families=["ipv4"],
                          nodenet_cluster_file=str(tmp_path / "cluster.json"), node_prerequisites=False,
                          node_persistence=False, nodenet_commit_confirm=False, ansible_become=False,
                          kube_nat_mode="{{ 'nftables' if inventory_hostname == 'node2' else 'iptables' }}")


@pytest.fixture
def offline(tmp_path):
    """Hosts without a namespace: each connection would fail."""
    fleet = DrivenFleet(tmp_path, {})
    (tmp_path / "inventory.yml").write_text(yaml.safe_dump({"all": {"hosts": dict.fromkeys(NAMES), "vars": {
        "ansible_connection": "metal.nodenet.netns", "ansible_netns_name": "missing", "nodenet_access": "none",
        "nodenet_cluster_file": str(tmp_path / "cluster.json")}}}))
    return fleet


def report(fleet, suffix="md"):
    return (fleet.folder / f".nodenet/plan.{suffix}").read_text()


def diff_lines(fleet):
    return sorted(line for block in re.findall(r"(?s)```diff\n(.*?)```", report(fleet))
                  for line in block.splitlines() if line.startswith(("+", "-")))


def summary(fleet):
    return [change["text"] for change in json.loads(report(fleet, "json"))["changes"]]


def files_of(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.slow
def test_a_preview_equals_the_plan_after_the_change_and_ignores_drift(fleet):
    moved, unmasqueraded = endpoint_slice("10.244.1.6", "10.244.2.6"), pool(False)
    write_cluster(fleet, objects(proxy_config(), pool()))
    fleet.playbook("apply", node_calico_nat=True).ok()
    write_cluster(fleet, [moved if item == endpoint_slice("10.244.1.5") else item
                          for item in objects(proxy_config(), unmasqueraded)])
    fleet.playbook("plan", node_calico_nat=True, node_refuse=[]).ok()
    planned = diff_lines(fleet), summary(fleet)
    assert not json.loads(report(fleet, "json"))["warnings"]

    # The cluster has also got a Service that the nodes lack, and one node has lost rules.
    write_cluster(fleet, objects(proxy_config(), pool(), service("new", clusterIP="10.96.0.12")))
    fleet.nodes["node1"].iptables("-t", "nat", "-F", "KUBE-SERVICES")
    untouched = [fleet.saves(), files_of(fleet.folder / "state"), files_of(fleet.folder / ".nodenet/snapshots")]
    run = fleet.playbook("plan", nodenet_proposed=manifest(fleet, "all.yml", moved, unmasqueraded, SECRET),
                         node_refuse=[]).ok()
    assert (diff_lines(fleet), summary(fleet)) == planned
    assert any("10.244.2.6" in line for line in planned[0]) and "→ not masqueraded" in planned[1][0]
    assert untouched == [fleet.saves(), files_of(fleet.folder / "state"), files_of(fleet.folder / ".nodenet/snapshots")]
    for text in (run.text, *(report(fleet, suffix) for suffix in ("md", "html", "json", "xml"))):
        assert ("1 harmless object" in text or "Secret default/login" in text) and "hunter2" not in text
    assert "nodenet_plan" not in run.text

    fleet.playbook("apply", nodenet_plan=".nodenet/plan.json").failed("is a preview of manifests")
    fleet.playbook("apply", nodenet_proposed_deletions="all.yml").failed("nodenet_proposed_deletions is set")
    assert fleet.saves() == untouched[0]


@pytest.mark.slow
def test_an_archive_gives_the_preview_of_the_nodes(fleet):
    write_cluster(fleet, objects(proxy_config(), pool()))
    fleet.playbook("apply", node_calico_nat=True, kube_nat_masquerade_all=True).ok()
    fleet.playbook("collect").ok()
    proposed = manifest(fleet, "all.yml", endpoint_slice("10.244.1.6"), pool(False))
    fleet.playbook("plan", nodenet_proposed=proposed, node_refuse=[]).ok()
    live = diff_lines(fleet), summary(fleet)
    (fleet.folder / "inventory.yml").write_text(yaml.safe_dump({"all": {"hosts": dict.fromkeys(NAMES), "vars": {
        "ansible_connection": "metal.nodenet.netns", "ansible_netns_name": "missing", "node_families": ["ipv4"],
        "kube_nat_mode": "{{ 'nftables' if inventory_hostname == 'node2' else 'iptables' }}"}}}))
    drive(fleet.folder, "metal.nodenet.plan", nodenet_proposed=proposed,
                 nodenet_saves=".nodenet/collected.tar.gz", node_refuse=[]).ok()
    assert (diff_lines(fleet), summary(fleet)) == live


@pytest.mark.slow
def test_a_refused_effect_fails_its_manifest(offline):
    write_cluster(offline, objects(proxy_config()))
    harmless = manifest(offline, "db.yml", endpoint_slice("10.244.2.6", name="db-a", service_name="db"))
    deleted = manifest(offline, "web.yml", endpoint_slice("10.244.1.5"))
    offline.playbook("plan", nodenet_proposed=harmless, nodenet_proposed_deletions=deleted,
                     nodenet_refuse=["rejected"]).failed("Refused effects of web.yml")
    failures = {case.get("name"): case[0].get("message")
                for case in ElementTree.fromstring(report(offline, "xml")).iter("testcase")
                if case.find("failure") is not None}
    assert failures == {"web.yml": "refused: web.yml: default/web:http has the effect rejected on node[1-2]"}
    offline.playbook("plan", nodenet_proposed=harmless, nodenet_refuse=["rejected"]).ok()
    offline.playbook("plan", nodenet_proposed=harmless, nodenet_refuse=["reject"]).failed("'reject' is not one of")
    offline.playbook("plan").failed("nodenet_access: none is only for")


@pytest.mark.slow
def test_a_new_service_gets_the_pods_of_its_deployment(offline):
    write_cluster(offline, objects(proxy_config(), {"kind": "EmptyKind", "metadata": {"name": "Pod"}}))
    new = manifest(offline, "new.yml", service("new", clusterIP="10.96.0.12", selector={"app": "new"}))
    pods = manifest(offline, "pods.yml", {
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "new"},
        "spec": {"template": {"metadata": {"labels": {"app": "new"}}, "spec": {"containers": [{"name": "main"}]}}}})
    offline.playbook("plan", nodenet_proposed=new, nodenet_refuse=["rejected"]).failed("Refused effects of new.yml")
    offline.playbook("plan", nodenet_proposed=f"{new},{pods}", nodenet_refuse=["rejected"]).ok()


@pytest.mark.slow
def test_a_change_of_the_configuration_shows_the_restart(offline):
    write_cluster(offline, objects(proxy_config()))
    offline.playbook("plan", nodenet_proposed=manifest(offline, "proxy.yml", proxy_config(mode="nftables"))).ok()
    assert any(text.startswith("kube_nat_chains: mode iptables → nftables on node[1-2]") for text in summary(offline))
    assert "restart" in report(offline) and "\n--A KUBE-SERVICES" in report(offline)
    assert "ipv4 kube-proxy" in report(offline)


@pytest.mark.slow
def test_ipvs_mode_has_effects_and_no_rules(offline):
    write_cluster(offline, objects(proxy_config(mode="ipvs")))
    offline.playbook("plan", nodenet_proposed=manifest(offline, "web.yml", endpoint_slice())).ok()
    assert summary(offline) == [
        "Service default/web: endpoints 1 → 0 on node[1-2]; 10.96.0.10:80: no endpoints are left; clients fail"]
    assert "its rules are not shown" in report(offline)
    assert not re.search("KUBE-S", report(offline) + report(offline, "html"))


@pytest.mark.slow
def test_a_recorded_node_in_ipvs_mode(offline):
    recording = TOP / "tests/conformance/ipvs/s03-node-port"
    for file in recording.glob("1.34.*"):
        shutil.copy(file, offline.folder / file.name.replace("1.34", "node1"))
    items = json.loads((recording / "cluster.json").read_text())["items"]
    write_cluster(offline, items)
    deleted = manifest(offline, "slices.yml", *(item for item in items if item["kind"] == "EndpointSlice"))
    offline.playbook("plan", "--limit=node1", nodenet_proposed_deletions=deleted, nodenet_saves=".",
                     nodenet_access="inventory", nodenet_refuse="rejected").failed("Refused effects of slices.yml")
    assert "its rules are not shown" in report(offline) and not diff_lines(offline)


@pytest.mark.slow
def test_the_api_gives_pods_managers_and_the_default_namespace(offline):
    managed = service(namespace="shop", clusterIP="10.96.0.20", selector={"app": "old"}, externalIPs=["203.0.113.1"])
    managed["metadata"]["managedFields"] = [{"manager": "helm", "operation": "Update", "fieldsType": "FieldsV1",
                                             "fieldsV1": {"f:spec": {"f:externalIPs": {}, "f:selector": {}}}}]
    pod = {"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node1", "containers": [{"name": "main"}]},
           "metadata": {"name": "new-1", "namespace": "shop", "labels": {"app": "new"}},
           "status": {"phase": "Running", "podIP": "10.244.1.9", "podIPs": [{"ip": "10.244.1.9"}],
                      "conditions": [{"type": "Ready", "status": "True"}]}}
    proposed = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
                "spec": {"selector": {"app": "new"}, "ports": [{"name": "http", "port": 80}]}}
    kinds = {**PATHS, "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap"), "/api/v1/pods": ("v1", "Pod")}
    with tls_api_server({path: (*kind, []) for path, kind in kinds.items() if "calico" not in path}) as api:
        api.put(*objects(managed, pod))
        kubeconfig = offline.write("kubeconfig", {
            "current-context": "ci", "users": [{"name": "ci", "user": {"token": TOKEN}}],
            "contexts": [{"name": "ci", "context": {"cluster": "ci", "user": "ci", "namespace": "shop"}}],
            "clusters": [{"name": "ci", "cluster": api.cluster}]})
        offline.playbook("plan", nodenet_proposed=manifest(offline, "web.yml", proposed), nodenet_cluster_file=None,
                         nodenet_cluster_api={"kubeconfig": str(kubeconfig)}).ok()
    assert "Service shop/web: changed" in report(offline) and "new-1 10.244.1.9:80" in report(offline)
    assert "203.0.113.1:80 from other hosts: rejected → not translated" in report(offline)


@pytest.mark.slow
def test_a_placeholder_is_marked(offline):
    write_cluster(offline, objects(proxy_config(), {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR",
                                                    "metadata": {"name": "main"}, "spec": {"cidrs": ["10.96.0.0/12"]}}))
    new = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "new"},
           "spec": {"type": "NodePort", "ports": [{"name": "http", "port": 80}]}}
    run = offline.playbook("plan", nodenet_proposed=manifest(
        offline, "new.yml", new, endpoint_slice("10.244.1.7", name="new-a", service_name="new"))).ok()
    assert len(json.loads(report(offline, "json"))["preview"]["placeholders"]) == 2
    assert summary(offline)[0].count("(placeholder)") == 2
    for text in (run.text, *(report(offline, suffix) for suffix in ("md", "html", "xml"))):
        assert "stands for" in text
