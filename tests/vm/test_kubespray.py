# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kubespray's defaults together. Each statement of an audit and of ``explain`` is compared with real connections."""

from __future__ import annotations

import json
import subprocess
from contextlib import ExitStack
from functools import cache

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack, unpack
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from support.drivers.calico_audits import CALICO_MODULES, findings_in, request_for
from support.drivers.explain import explain, read_state
from support.harness.fleet import Fleet
from vm.kubespray import CACHE, CLIENT, INTERNET, NODES, Kubespray

pytestmark = pytest.mark.timeout(3600)
POD, API = "shop/cart-1", "10.96.0.81"
NAME_REQUEST, API_REQUEST = (POD, "udp", CACHE, 53), (POD, "tcp", API, 80)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    subprocess.run(["modprobe", "-a", "br_netfilter", "nf_conntrack", "ip_vs"], check=True)
    with ExitStack() as stack:
        yield Kubespray(stack, tmp_path_factory.mktemp("kubespray"))


@pytest.fixture
def node1(cluster):
    """The first node, whose rules are restored afterwards."""
    host = cluster.nodes["node1"]
    rules = host.save("ipv4")
    yield host
    host.load("ipv4", rules, flush=True)


def audit(cluster):
    """Return the findings about node1."""
    request = request_for(cluster.items, ["kube_nat_chains", *CALICO_MODULES, "calico_host_ips"], node_name="node1")
    response = cluster.nodes["node1"].run_module(node_audit, {"request": pack(request)})["response"]
    return findings_in(unpack(response))


def alarms(findings):
    return {finding["code"] for finding in findings if finding["severity"] != "note"}


def ask(cluster, *questions):
    """Return the answers of ``explain``, which real connections have confirmed."""
    state_of, answers = cache(lambda name: read_state(cluster.nodes[name])), []
    for source, protocol, address, port in questions:
        answer = explain(cluster.items, state_of, source, f"{address}:{port}/{protocol}")
        servers = cluster.cache_servers if address == CACHE else cluster.servers
        arrival = servers.connect(cluster.hosts[source], protocol, ("", 0), (address, port),
                                  20 if answer.word == "yes" else 2)
        text = f"{answer.question} {answer.summary} {answer.details} {answer.notes}"
        assert answer.word == ("yes" if arrival else "no"), text
        changed = {visit.new_source for path in answer.paths for visit in path.visits if visit.new_source}
        assert not arrival or arrival.source in (changed or {cluster.addresses[source], address}), text
        answers.append(answer)
    return answers


def codes(answer):
    return {finding.code for finding in answer.findings if finding.severity != "note"}


def test_the_healthy_node_has_no_finding(cluster):
    assert audit(cluster) == []


def test_explain_agrees_with_real_connections(cluster):
    *working, denied = ask(
        cluster, NAME_REQUEST, (POD, "tcp", CACHE, 53), ("node1", "udp", CACHE, 53),
        # The cache asks the DNS of the cluster with TCP.
        ("node1", "tcp", "10.96.0.10", 53), (POD, "udp", "10.96.0.10", 53), API_REQUEST, (POD, "tcp", "10.96.0.80", 80),
        ("shop/api-2", "tcp", API, 80), (CLIENT, "tcp", NODES["node1"], 30081), (POD, "tcp", INTERNET, 443),
        (POD, "udp", "10.244.1.10", 53))
    assert [(answer.word, codes(answer)) for answer in working] == [("yes", set())] * len(working)
    assert "shop/web-from-anywhere" in str(denied.details)


def test_a_lost_real_server_is_found(cluster, node1):
    server = ("-t", f"{API}:80", "-r", "10.244.2.11:8080")
    node1.exec("ipvsadm", "-d", *server)
    try:
        assert ask(cluster, API_REQUEST)[0].word == "no"
        assert {subject for finding in audit(cluster) if finding["severity"] != "note"
                for subject in finding["subject"]} == {"shop/api:http"}
    finally:
        node1.exec("ipvsadm", "-a", *server, "-m")


def test_a_pod_that_calico_does_not_mark_for_ipvs_is_found(cluster, node1):
    node1.iptables("-D", "cali-set-endpoint-mark", "-i", cluster.links[POD], "-g", f"cali-sm-{cluster.links[POD]}")
    service, direct = ask(cluster, API_REQUEST, (POD, "tcp", "10.244.2.11", 8080))
    assert (service.word, codes(service), direct.word) == ("no", {"pod-not-programmed"}, "yes")
    assert alarms(audit(cluster)) == {"pod-not-programmed"}


def test_a_pool_that_calico_no_longer_masquerades_is_found(cluster, node1):
    member = ("cali40masq-ipam-pools", "10.244.0.0/16")
    node1.exec("ipset", "del", *member)
    try:
        assert not cluster.servers.connect(cluster.hosts[POD], "tcp", ("", 0), (INTERNET, 443), 2)
        assert "cali40masq-ipam-pools" in str([finding for finding in audit(cluster) if finding["severity"] != "note"])
    finally:
        node1.exec("ipset", "add", *member)


def test_a_firewall_before_the_dns_cache_is_found(cluster, node1):
    node1.iptables("-D", "INPUT", "-p", "udp", "-d", CACHE, "--dport", "53", "-j", "ACCEPT")
    node1.iptables("-A", "INPUT", "-p", "udp", "-d", "169.254.0.0/16", "-j", "DROP")
    assert [answer.word for answer in ask(cluster, NAME_REQUEST, (POD, "tcp", CACHE, 53))] == ["no", "yes"]
    assert alarms(audit(cluster)) == {"dns-cache"}


def test_a_stopped_dns_cache_is_found(cluster):
    cluster.stop_caches()
    try:
        assert codes(ask(cluster, NAME_REQUEST)[0]) == {"not-listening"}
        assert alarms(audit(cluster)) == {"dns-cache"}
    finally:
        cluster.start_caches()


def test_the_playbook_verify_says_ok(cluster, tmp_path):
    # In the emulator, the two audits can exceed the default time limit.
    run = Fleet(tmp_path, cluster.nodes, nodenet_cluster_file=str(cluster.cluster_file), nodenet_node_timeout=1500,
                node_name="{{ inventory_hostname }}").playbook("verify").ok()
    assert "2 nodes: 2 ok" in run.text
    assert "[WARNING]" not in run.text
    findings = json.loads((tmp_path / ".nodenet/verify.json").read_text())["findings"]
    assert alarms(findings) == set()
    assert not [finding for finding in findings if "not compared" in finding["evidence"]]
