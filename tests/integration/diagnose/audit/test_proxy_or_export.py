# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With ``node_kube_nat: false``: a kube-proxy that is down or stuck, and an export that is older than its rules."""

from __future__ import annotations

import json
import sys
import time
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit import old_export
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack, unpack
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.all_checks import findings_across
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import ClusterWorkloads
from support.drivers.audits import alarms, audit_request
from support.fakes.programs import kube_proxy, process, running
from support.harness.waiting import wait_until
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

PROXY, WEB, HOUR = "kube_nat_chains", "default/web:http", 3600
NODE = kubernetes_node("node1")
BEFORE = [NODE, service(), endpoint_slice("10.244.1.5")]
AFTER = [NODE, service(), endpoint_slice("10.244.1.6"), service("new", clusterIP="10.96.0.99"),
         endpoint_slice("10.244.1.7", name="new-a", service_name="new")]


def pod(labels):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "kube-system", "name": "a", "labels": labels},
            "spec": {"nodeName": "node1", "hostNetwork": True, "containers": []}, "status": {"phase": "Running"}}


PROXY_POD = pod({"k8s-app": "kube-proxy"})


def write(node, folder, items):
    (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    result = node.module(cluster=str(folder / "cluster.json"), remote_src=True, node_name="node1", **node.options)
    assert not result.get("failed"), result["msg"]


def result_of(node, items, export_age):
    request = audit_request(items)._replace(by_default=[PROXY], workloads=ClusterWorkloads(items).of_node("node1"),
                                            exported_at=time.time() - export_age, sent_at=time.time())
    return unpack(node.run_module(node_audit, {"request": pack(request)})["response"])["modules"][PROXY]


def audit(node, items, export_age=1):
    """Return the findings that are more than a remark about the test's node, by code."""
    result = result_of(node, items, export_age)
    return {finding["code"]: finding for finding in result["findings"]
            if finding["code"] in alarms(result) and finding["code"] not in ("proxy-silent", "conntrack-timeout")}


def metrics(queued_age, synced_age, family="IPv4"):
    now, line = time.time(), 'kubeproxy_sync_proxy_rules_last_{}timestamp_seconds{} {:.10e}\n'
    labels = f'{{ip_family="{family}"}}' if family else ""
    return {"/metrics": line.format("queued_", labels, now - queued_age)
            + line.format("", labels, synced_age and now - synced_age)}


def flush(node):
    node.exec("nft", "flush", "ruleset")


def test_the_rules_of_a_kube_proxy_that_is_down_decide(proxy_node, tmp_path):
    write(proxy_node, tmp_path, BEFORE)
    assert audit(proxy_node, BEFORE).keys() == {"agent-gone"}
    findings = audit(proxy_node, AFTER, export_age=HOUR)
    assert findings.keys() == {"stale", "not-delivered", "agent-gone"}
    assert findings["stale"]["fix"].startswith("Start kube-proxy")


@pytest.mark.slow
def test_a_node_keeps_its_own_mode_while_kube_proxy_is_down(nft_node, tmp_path):
    nft_node.options["mode"] = "nftables"
    write(nft_node, tmp_path, BEFORE)
    configuration = {"kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
                     "data": {"config.conf": json.dumps({"mode": "iptables"})}}
    assert audit(nft_node, [*BEFORE, configuration]).keys() == {"agent-gone"}


@pytest.mark.slow
def test_a_node_without_rules_fails_only_if_it_should_have_kube_proxy(nft_node, tmp_path):
    assert audit(nft_node, BEFORE).keys() == {"unused-not-compared"}
    assert {"flushed", "agent-gone"} <= audit(nft_node, [*BEFORE, PROXY_POD]).keys()
    write(nft_node, tmp_path, BEFORE)
    for table in ("nat", "filter"):
        nft_node.iptables("-t", table, "-F")
    assert "flushed" in audit(nft_node, BEFORE)
    nft_node.add_interface("cilium_host", [])
    assert audit(nft_node, BEFORE).keys() == {"unused-not-compared"}


@pytest.mark.slow
def test_rules_beside_another_proxy_are_left_over_if_the_node_has_no_pod_of_kube_proxy(nft_node, tmp_path):
    write(nft_node, tmp_path, BEFORE)
    nft_node.add_interface("cilium_host", [])
    assert audit(nft_node, [*AFTER, pod({"k8s-app": "cilium"})]).keys() == {"unused-not-compared"}
    assert "stale" in audit(nft_node, [*AFTER, PROXY_POD])


def test_an_old_export_is_named_and_hides_no_damage(proxy_node, tmp_path):
    write(proxy_node, tmp_path, AFTER)
    with kube_proxy(proxy_node, tmp_path, metrics(queued_age=100, synced_age=99)):
        [finding] = audit(proxy_node, BEFORE, HOUR).values()
        assert (finding["code"], finding["severity"]) == ("export-old", "warning")
        assert finding["subject"] == ["default/new:http", WEB] and "restart" not in finding["fix"].lower()
        if proxy_node.mode == "nftables":
            proxy_node.exec("nft", "delete element ip kube-proxy service-ips { 10.96.0.99 . tcp . 80 }")
        else:
            proxy_node.iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
        findings = audit(proxy_node, BEFORE, HOUR)
    assert "export-old" not in findings and "drift" in {finding["severity"] for finding in findings.values()}


@pytest.mark.slow
@pytest.mark.parametrize(("queued_age", "synced_age"), [(2 * HOUR, 1), (1, 600), (1, 0)],
                         ids=["without-api-server", "writes-fail", "never-written"])
def test_a_kube_proxy_that_is_behind_is_no_old_export(nft_node, tmp_path, queued_age, synced_age):
    write(nft_node, tmp_path, BEFORE)
    with kube_proxy(nft_node, tmp_path, metrics(queued_age, synced_age)):
        assert audit(nft_node, AFTER, HOUR).keys() == {"stale", "not-delivered"}


@pytest.mark.slow
@pytest.mark.parametrize(("family", "code"), [("IPv6", "stale"), ("", "export-old")])
def test_a_later_change_excuses_only_its_own_family(proxy_node, tmp_path, family, code):
    write(proxy_node, tmp_path, AFTER)
    pages = metrics(100, 99, family)
    if family:
        pages["/metrics"] += metrics(2 * HOUR, 1)["/metrics"]
    with kube_proxy(proxy_node, tmp_path, pages):
        assert audit(proxy_node, BEFORE, HOUR).keys() & {"stale", "export-old"} == {code}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("policy", "other_has", "other_age", "own_age", "is_stale"), [
    ("Cluster", "10.244.1.5", 100, 100, True), ("Cluster", "10.244.1.6", 100, 100, False),
    ("Local", "10.244.1.5", 100, 100, False), ("Cluster", "10.244.1.5", 2 * HOUR, 100, False),
    ("Cluster", "10.244.1.5", 100, 0.001, False)],
    ids=["other-matches", "other-differs-too", "local-endpoints", "other-heard-nothing", "changed-between-the-reads"])
def test_a_node_that_matches_the_export_ends_the_excuse(nft_node, tmp_path, policy, other_has, other_age, own_age,
                                                        is_stale):
    def objects(address):
        return [NODE, service(internalTrafficPolicy=policy), endpoint_slice(endpoint(address, node="node1"))]

    summaries, exported_at = {}, time.time() - HOUR
    for name, address, age in (("other", other_has, other_age), ("own", "10.244.1.6", own_age)):
        write(nft_node, tmp_path, objects(address))
        with kube_proxy(nft_node, tmp_path, metrics(age, age)):
            result = result_of(nft_node, objects("10.244.1.5"), time.time() - exported_at)
        summaries[name] = {**result["summary"], "node": name}
    assert "export-old" in alarms(result)
    stale = {host: finding.subject for host, findings in findings_across(summaries).items() for finding in findings
             if finding.code == "stale"}
    assert stale == ({"own": (WEB,)} if is_stale else {})


@pytest.mark.slow
def test_without_metrics_an_old_export_proves_nothing_unless_kube_proxy_hangs(nft_node, tmp_path):
    write(nft_node, tmp_path, AFTER)
    hanging = "import socket, time; s = socket.create_server(('127.0.0.1', 10249)); time.sleep(600)"
    with running("kube-proxy", nft_node, tmp_path), ExitStack() as stack:
        assert audit(nft_node, BEFORE, HOUR).keys() == {"export-may-be-old"}
        assert audit(nft_node, BEFORE)["stale"]["fix"].startswith("Export the cluster again")
        stack.enter_context(process(nft_node, [sys.executable, "-c", hanging]))
        wait_until(lambda: ":10249" in nft_node.exec("ss", "-lnt"), "the port is open")
        assert "stale" in audit(nft_node, BEFORE, HOUR)


@pytest.mark.slow
def test_an_export_without_services_hides_no_flush(nft_node, tmp_path):
    write(nft_node, tmp_path, BEFORE)
    with running("kube-proxy", nft_node, tmp_path):
        [finding] = audit(nft_node, [NODE]).values()
        assert finding["evidence"].endswith("the input has no Services")
        flush(nft_node)
        assert "flushed" in audit(nft_node, [NODE])


@pytest.mark.parametrize(("offset", "expected"), [(5, 100), (-30, 70), (HOUR, 100 + HOUR)])
def test_the_time_of_an_export_follows_the_clock_of_the_node(monkeypatch, offset, expected):
    monkeypatch.setattr(old_export.time, "time", lambda: 1000 + offset)
    assert old_export.on_own_clock(100, sent_at=1000) == expected
