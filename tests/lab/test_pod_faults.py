# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Faults of Services and pods, and healthy ones that look alike, with real kubelets and the real playbooks."""

from __future__ import annotations

import json

import pytest
from support.harness.waiting import wait_until

#: The code for each Service of :func:`faults`, and what verify and explain must say about it.
FAULTS = {
    "typo": ("no-matching-pods", "the selector app=wbe matches no pod, but pods have the labels app=web"),
    "unready": ("pods-not-ready", "the readiness probe of container main fails"),
    "wrongname": ("unknown-target-port", "with the name htttp, which is the targetPort. The pods have http (8080/tcp)"),
    "wrongport": ("not-listening", "does not listen on targetPort 80/tcp. It listens on 8080/tcp"),
    "loopback": ("loopback-only", "only at the loopback address 127.0.0.1")}


def pod(name, listens, container=None, **spec):
    command = f"hostname >/tmp/index.html; exec httpd -f -p {listens} -h /tmp"
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}},
            "spec": {"nodeName": "node2", "terminationGracePeriodSeconds": 1, **spec, "containers": [
                {"name": "main", "image": "localhost/busybox:1", "command": ["sh", "-c", command],
                 **(container or {})}]}}


def service(name, app, target=None, **spec):
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "spec": {"selector": {"app": app}, "ports": [{"port": 80, "targetPort": target}], **spec}}


def create(cluster, *items):
    cluster.kubectl("apply", "--filename=-", text=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def wait_for_rules(cluster, *comments):
    for node in cluster.nodes:
        for text in comments:
            wait_until(lambda node=node, text=text: f"default/{text}" in cluster.exec(node, "iptables-save"),
                       f"{node} has a rule with {text}")


def client_of(cluster):
    return cluster.kubectl("get", "pods", "--selector=app=client", "--field-selector=spec.nodeName=node1",
                           "--output=jsonpath={.items[0].metadata.name}")


def replies(cluster, name):
    address = cluster.kubectl("get", "service", name, "--output=jsonpath={.spec.clusterIP}")
    return cluster.ctl.run("kubectl", "exec", client_of(cluster), "--", "timeout", "3", "wget", "-qO-",
                           f"http://{address}").returncode == 0


def findings_of(cluster):
    return json.loads((cluster.home / ".nodenet/verify.json").read_text())["findings"]


def explanation(cluster, name):
    run = cluster.playbook("explain", source=f"default/{client_of(cluster)}", destination=f"default/{name}")
    return run, " ".join(run.stdout.split())


@pytest.fixture(scope="module")
def healthy(cluster):
    create(cluster,
           pod("hostport", "8080", {"ports": [{"containerPort": 8080, "hostPort": 8081}]}),
           pod("hostnet", "9090", hostNetwork=True),
           service("hostport", "hostport", 8080), service("hostnet", "hostnet", 9090, type="NodePort"),
           service("headless", "web", 8080, clusterIP="None"), service("scaled-to-zero", "batch", 8080),
           service("extname", "nothing", type="ExternalName", externalName="web.default.svc.cluster.local"),
           service("second-port", "web", ports=[{"name": "http", "port": 80, "targetPort": "http"},
                                                {"name": "metrics", "port": 81}]),
           service("local", "hostport", 8080, type="LoadBalancer", externalTrafficPolicy="Local",
                   healthCheckNodePort=30999))
    for name in ("hostport", "hostnet", "second-port"):
        wait_until(lambda name=name: replies(cluster, name), f"{name} replies")
    return cluster


@pytest.fixture(scope="module")
def faults(healthy):
    create(healthy,
           pod("loopback", "127.0.0.1:8080", {"ports": [{"containerPort": 8080}]}),
           pod("unready", "8080", {"readinessProbe": {"httpGet": {"path": "/healthz", "port": 8080}}}),
           service("wrongport", "web"), service("wrongname", "web", "htttp"), service("loopback", "loopback", 8080),
           service("typo", "wbe", 8080), service("unready", "unready", 8080))
    healthy.kubectl("wait", "pod/loopback", "--for=condition=Ready", "--timeout=2m")
    healthy.kubectl("wait", "pod/unready", "--for=jsonpath={.status.containerStatuses[0].started}=true", "--timeout=2m")
    wait_for_rules(healthy, "loopback ->", "wrongport ->", "typo has no endpoints")
    return healthy


def test_healthy_workloads_are_ok(healthy):
    run = healthy.playbook("verify").ok()
    assert "\n2 nodes: 2 ok\n" in run.stdout, run.text
    assert {(finding["severity"], finding["code"], *finding["subject"]) for finding in findings_of(healthy)} == {
        ("note", "no-endpoints", "default/scaled-to-zero"), ("note", "no-matching-pods", "default/scaled-to-zero"),
        ("note", "not-listening", "default/second-port:metrics")}, run.text


@pytest.mark.parametrize("name", ["web", "hostnet"])
def test_a_yes_has_checked_the_listener(healthy, name):
    run, text = explanation(healthy, name)
    assert "Answer: Yes." in text and "Not checked:" in text and "the listener" not in text, run.ok().text


def test_verify_names_each_fault_once_and_so_does_its_archive(faults):
    assert not any(replies(faults, name) for name in FAULTS)

    def check(run):
        run.failed("Broken: ")
        for name, (code, text) in FAULTS.items():
            [finding] = [finding for finding in findings_of(faults)
                         if f"default/{name}" in finding["subject"] and finding["code"] != "no-endpoints"]
            assert finding["code"] == code and " ".join(run.stdout.split()).count(text) == 1, run.text
            assert finding["severity"] == ("note" if name in ("typo", "unready") else "broken"), run.text

    check(faults.playbook("verify", nodenet_recheck_delay=1))
    faults.playbook("collect", nodenet_recheck_delay=1).ok()
    archive = ".nodenet/collected.tar.gz"
    assert "httpd" not in faults.exec("ctl", "sh", "-c", f"tar -xzOf {archive} | gunzip")
    check(faults.playbook("verify", nodenet_saves=archive, nodenet_cluster_file=f"{faults.home}/{archive}"))


@pytest.mark.parametrize("name", FAULTS)
def test_explain_names_the_same_cause(faults, name):
    code, cause = FAULTS[name]
    run, text = explanation(faults, name)
    assert "Answer: No." in text and f"({code})" in text and cause in text, run.text
