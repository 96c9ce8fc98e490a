# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbooks read Pods from the API, from a file and from an archive, and name the faults of Services once."""

from __future__ import annotations

import gzip
import json
import tarfile

import pytest
from support.drivers.controller import Controller
from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import PATHS, TOKEN, api_server
from support.networks.tunnel_cluster import HOST_GW, tunnel_cluster
from support.samples.builders import endpoint, endpoint_slice, service
from support.samples.workloads import SECRET, pod

pytestmark = pytest.mark.slow

PODS, NAMESPACES = "/api/v1/pods", "/api/v1/namespaces"
#: Code, severity and nodes by service.
FAULTS = {"default/typo:http": ("no-matching-pods", "note", ["node1", "node2"]),
          "default/wrongname:http": ("unknown-target-port", "broken", ["node1", "node2"]),
          "default/wrongport:http": ("not-listening", "broken", ["node1", "node2"])}


@pytest.fixture
def site(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster:
        endpoints = [endpoint(f"10.244.{n}.10", node=f"node{n}") for n in cluster.numbers]
        for at, (name, app, target) in enumerate(
                [("typo", "sevrer", 8080), ("wrongname", "server", "htttp"), ("wrongport", "server", 80)], 11):
            cluster.items.append(service(name, clusterIP=f"10.96.0.{at}", selector={"app": app},
                                         ports=[{"name": "http", "port": 80, "targetPort": target}]))
        cluster.items += [
            endpoint_slice(*endpoints, name="wrongport", service_name="wrongport", port=80),
            {**endpoint_slice(*endpoints, name="wrongname", service_name="wrongname"), "ports": None},
            *(pod(f"server{n}", f"10.244.{n}.10", node=f"node{n}", labels={"app": "server"},
                  ports=[{"name": "http", "containerPort": 8080}]) for n in cluster.numbers)]
        for name, host in cluster.nodes.items():
            assert not host.module(cluster=str(cluster.write_items()), node_name=name).get("failed")
        yield cluster


@pytest.fixture
def api(site):
    with api_server({}) as server:
        # explain asks for the objects of one namespace.
        server.paths = {**PATHS, **{"/namespaces/default/".join(path.rsplit("/", 1)): kind
                                    for path, kind in PATHS.items()}}
        server.paths["/api/v1/namespaces/kube-system/configmaps"] = "v1", "ConfigMap"
        server.put(*site.items)
        yield server


def controller_of(site, api=None):
    source = {"nodenet_cluster_api": {"host": api.host, "api_key": TOKEN}} if api else {}
    return Controller(site.folder, site.nodes, nodenet_recheck_delay=0, **source)


def faults_in(controller):
    findings = [finding for finding in controller.report()["findings"]
                if finding["code"] != "no-endpoints"]
    faults = {name: (finding["code"], finding["severity"], finding["nodes"])
              for finding in findings for name in finding["subject"]}
    assert len(faults) == len(findings), findings
    return faults


def test_the_archive_of_a_cluster_has_its_faults_but_no_secrets(site, api):
    controller = controller_of(site, api)
    controller.run("collect").ok()
    assert faults_in(controller) == FAULTS
    assert [path for path, _query in api.requests].count(PODS) == 1
    archive = str(site.folder / ".nodenet/collected.tar.gz")
    with tarfile.open(archive) as members:
        assert not any(SECRET.encode() in gzip.decompress(members.extractfile(entry).read()) for entry in members)
    [snapshot] = (site.folder / ".nodenet/snapshots").glob("*.gz")
    assert "Pod" not in {item["kind"] for item in json.loads(gzip.decompress(snapshot.read_bytes()))["items"]}

    controller, saved = controller_of(site), {"nodenet_saves": archive, "nodenet_cluster_file": archive}
    controller.run("verify", **saved).failed("Broken: node[1-2]")
    assert faults_in(controller) == FAULTS
    run = controller.run("explain", source="10.244.1.20", destination="default/typo", **saved)
    assert "but pods have the labels app=server (no-matching-pods)" in " ".join(run.stdout.split())


def test_explain_reads_the_pods_of_the_service_from_the_api(site, api):
    run = controller_of(site, api).run("explain", source="10.244.1.20", destination="default/wrongname")
    assert "The pods have http (8080/tcp) (unknown-target-port)" in " ".join(run.stdout.split()), run.text


def test_kinds_that_are_forbidden_are_one_note(site, api):
    api.errors.update({PODS: 403, NAMESPACES: 403})
    controller = controller_of(site, api)
    run = controller.run("verify").ok()
    findings = controller.report()["findings"]
    assert {finding["severity"] for finding in findings} == {"note"}
    # The server of this test gets its token over plain HTTP.
    [warning] = [line for line in run.text.splitlines() if "WARNING" in line]
    assert "has no TLS" in warning
    [note] = [finding for finding in findings if finding["code"] == "not-diagnosed"]
    assert note["evidence"].endswith("verb list for these resources of the API: namespaces, pods")


def test_a_file_without_pods_says_what_it_cannot_tell(site):
    site.items = [item for item in site.items if item["kind"] != "Pod"]
    run = controller_of(site).run("verify", nodenet_cluster_file=str(site.write_items())).ok()
    assert "because the input has no Pods: why services have no endpoints" in " ".join(run.stdout.split())


def test_a_plan_does_not_read_pods(site, api):
    DrivenFleet(site.folder, site.nodes, node_name="{{ inventory_hostname }}",
                nodenet_cluster_api={"host": api.host, "api_key": TOKEN}).playbook("plan", "--limit=node1").ok()
    assert not {PODS, NAMESPACES} & {path for path, _query in api.requests}
