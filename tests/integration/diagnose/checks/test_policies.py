# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Felix's process on a live node, and the policies of other engines, through the audit and ``explain``."""

from __future__ import annotations

import os
import re
import signal
import sys
from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack, unpack
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from support.drivers.calico_audits import findings_in, request_for
from support.drivers.explain import explain, read_state
from support.fakes.programs import process, running
from support.networks.tunnel_cluster import CALICO, tunnel_cluster

FELIX = """
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(int(sys.argv[2]) if self.path == "/readiness" else 404)
        self.end_headers()
        self.wfile.write(b"| CalculationGraph | 30s | reporting live | reporting ready | |\\n"
                         b"| InternalDataplaneMainLoop | 1m30s | timed out | timed out | |\\n")
    def log_message(self, *arguments):
        pass
server = HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
print(flush=True)
server.serve_forever()
"""
ENABLED = {"FELIX_HEALTHENABLED": "true"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with tunnel_cluster(tmp_path_factory.mktemp("policies"), count=2) as built:
        yield built


def audit(host, items, modules=("kube_nat_chains",)):
    request = request_for(items, modules, node_name="node1")
    return findings_in(unpack(host.run_module(node_audit, {"request": pack(request)})["response"]))


def causes(cluster, destination):
    answer = explain(cluster.items, lambda name: read_state(cluster.nodes[name]), "10.244.1.20", destination)
    return answer.word, {finding.code: finding.evidence for finding in answer.findings}


def configuration(**spec):
    return {"apiVersion": "crd.projectcalico.org/v1", "kind": "FelixConfiguration", "metadata": {"name": "default"},
            "spec": spec}


@contextmanager
def felix(host, folder, environment, port=9099, status=200):
    """Run a process called calico-node that answers on a health port in the namespace of a node."""
    program = folder / "calico-node"
    program.symlink_to(sys.executable)
    with process(host, [str(program), "-c", FELIX, str(port), str(status), "-felix"], stdout=-1,
                 env={**os.environ, **environment}) as started:
        with started.stdout as output:
            assert output.readline()
        yield started


def health(cluster, *objects):
    return [finding["evidence"] for finding in audit(cluster.nodes["node1"], [*cluster.items, *objects])
            if finding["code"] == "felix-unhealthy"]


@pytest.mark.slow
@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("environment", "spec", "port", "status", "expected"), [
    (ENABLED, {}, 9099, 503, ["Felix reports that it is not ready: InternalDataplaneMainLoop"]),
    (ENABLED, {}, 9099, 200, []),
    ({}, {}, 9099, 503, []),
    ({**ENABLED, "FELIX_HEALTHHOST": "192.0.2.11"}, {}, 9099, 503, []),
    ({}, {"healthEnabled": True, "healthPort": 9199}, 9199, 503,
     ["Felix reports that it is not ready: InternalDataplaneMainLoop"]),
    (ENABLED, {}, 9199, 200, ["calico-node runs, but Felix's health port 9099 is closed"]),
    (ENABLED, None, 9199, 200, [])])
def test_felix_is_asked_if_its_health_port_is_enabled(cluster, tmp_path, environment, spec, port, status, expected):
    with felix(cluster.nodes["node1"], tmp_path, environment, port, status):
        assert health(cluster, *([] if spec is None else [configuration(**spec)])) == expected


@pytest.mark.slow
def test_a_frozen_felix_is_found_also_in_a_copy_of_the_state(cluster, tmp_path):
    with felix(cluster.nodes["node1"], tmp_path, ENABLED) as started:
        started.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, started.pid, os.WSTOPPED)
        (evidence,) = health(cluster)
        assert "does not answer on its health port 9099" in evidence
        word, found = causes(cluster, "default/web1")
        assert (word, found["felix-unhealthy"]) == ("yes", evidence)


@pytest.mark.parametrize(("backend", "other"), [("legacy", "nft"), ("nft", "legacy")])
def test_the_process_tells_the_backend_of_felix(nft_node, tmp_path, backend, other):
    for name in (backend, other):
        nft_node.exec(f"iptables-{name}", "-w", "-t", "nat", "-N", "cali-PREROUTING")
    nft_node.exec(f"iptables-{other}", "-w", "-t", "mangle", "-N", "KUBE-IPTABLES-HINT")
    with running("calico-node", nft_node, tmp_path, {"FELIX_IPTABLESBACKEND": backend.upper()}):
        findings = audit(nft_node, [configuration(iptablesBackend=other)], ["calico_masq"])
    assert [finding["evidence"] for finding in findings if finding["code"] == "old-backend"] == [
        f"chains of Calico are left over in the iptables backend {other}"]


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("script", "destination", "words", "subject"), [
    ("""iptables -I FORWARD -s 10.244.1.20 -j KUBE-POD-FW-A
        iptables -A KUBE-POD-FW-A ! -d 10.0.0.0/8 -m conntrack --ctstate NEW -j REJECT""",
     "192.0.2.254:8080", "in chain KUBE-POD-FW-A, as egress from the pod 10.244.1.20", []),
    ("""iptables -I FORWARD -d 10.244.1.10 -j KUBE-POD-FW-A
        iptables -A KUBE-POD-FW-A -m comment --comment "run through nw policy closed" -j KUBE-NWPLCY-A
        iptables -A KUBE-POD-FW-A -m mark ! --mark 0x10000/0x10000 -j REJECT -m comment --comment \\
            "rule to REJECT traffic destined for POD name:web-1 namespace: shop" """,
     "default/web1", "ingress to the pod shop/web-1, which is selected by NetworkPolicy shop/closed",
     ["NetworkPolicy shop/closed (ingress)"]),
    ("""iptables -I FORWARD -d 10.244.1.10 -m comment --comment "shop/web-1 in" -j KUBE-POD-FW-A
        iptables -A KUBE-POD-FW-A -m comment --comment "shop/closed policy" -j KUBE-NWPLCY-A
        iptables -A KUBE-POD-FW-A -m comment --comment "shop/web-1 reject" -j REJECT""",
     "default/web1", "ingress to the pod shop/web-1, which is selected by NetworkPolicy shop/closed",
     ["NetworkPolicy shop/closed (ingress)"])])
def test_the_chains_and_comments_of_kube_router_are_named(cluster, script, destination, words, subject):
    cluster.run("node1", f"iptables -N KUBE-POD-FW-A; iptables -N KUBE-NWPLCY-A; {script}")
    try:
        assert cluster.connects("client1", "10.96.0.1") == (destination != "default/web1")
        word, found = causes(cluster, destination)
        findings = audit(cluster.nodes["node1"], cluster.items)
    finally:
        cluster.run("node1", "iptables -D FORWARD 1; iptables -F KUBE-POD-FW-A; iptables -X KUBE-POD-FW-A; "
                             "iptables -X KUBE-NWPLCY-A")
    assert (word, words in found["network-policy"]) == ("no", True)
    assert subject in [finding["subject"] for finding in findings if finding["code"] == "network-policy"]
    assert [finding for finding in findings if finding["severity"] in ("broken", "warning")] == []


@pytest.fixture
def routed(tmp_path):
    """A cluster with Calico's links and routes, which a test need not restore."""
    with tunnel_cluster(tmp_path, CALICO, count=2) as built:
        yield built


def alarms(cluster):
    return {finding["code"]: finding for finding in audit(cluster.nodes["node1"], cluster.items)
            if finding["severity"] in ("broken", "warning")}


@pytest.mark.slow
@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("table", "chain", "code"), [
    ("site", "SITE-POLICY", "blocked"), ("site", "netpol", "blocked"), ("site", "MULTI-WAN", "blocked"),
    ("site-network-policy", "closed", "blocked"), ("before-calico", "closed", "blocked"),
    ("site", "AZURE-NPM-INGRESS", "network-policy"), ("site", "MULTI-0-INGRESS", "network-policy"),
    ("kube-network-policies", "closed", "network-policy")])
def test_a_chain_is_a_policy_only_if_an_engine_owns_it(cluster, table, chain, code):
    cluster.run("node1", f"nft 'table inet {table} {{ chain {chain} {{ type filter hook forward priority 5; "
                         "drop; }; }'")
    try:
        assert not cluster.connects("client1", "10.96.0.2", seconds=0.2)
        assert code in causes(cluster, "default/web2")[1]
        assert ("blocked" in alarms(cluster)) == (code == "blocked")
    finally:
        cluster.run("node1", f"nft delete table inet {table}")


@pytest.mark.slow
def test_a_rule_for_the_printed_destination_opens_the_connection(routed):
    routed.run("node1", """iptables -N KUBE-POD-FW-A; iptables -I FORWARD -s 10.244.1.20 -j KUBE-POD-FW-A
        iptables -A KUBE-POD-FW-A -d 10.96.0.2 -p tcp --dport 80 -j RETURN; iptables -A KUBE-POD-FW-A -j REJECT""")
    assert not routed.connects("client1", "10.96.0.2", seconds=0.2)
    address, port = re.search(r"saw the destination (\S+):(\d+)/tcp \(translated from 10.96.0.2:80/tcp\)",
                              causes(routed, "default/web2")[1]["network-policy"]).groups()
    routed.run("node1", f"iptables -I KUBE-POD-FW-A -d {address} -p tcp --dport {port} -j RETURN")
    assert routed.connects("client1", "10.96.0.2") and causes(routed, "default/web2")[0] == "yes"


def host_policy(cluster, table, hook, kind, rule):
    """Write the chains of a host endpoint for all interfaces, with one policy, under Felix's names."""
    name = "_Nqh4HyA73udmyanQI" if kind.endswith("fw") else "any-interface-at-all"
    endpoint, iptables = f"cali-{kind}-{name}", f"iptables -t {table}"
    cluster.run("node1", f"""{iptables} -N {endpoint}; {iptables} -N cali-pi-gnp/wall
        {iptables} -I {hook} -m conntrack ! --ctstate ESTABLISHED -j {endpoint}
        {iptables} -A {endpoint} -m comment --comment "Start of tier default" -j MARK --set-xmark 0/0x20000
        {iptables} -A {endpoint} -j cali-pi-gnp/wall
        {iptables} -A cali-pi-gnp/wall -m comment --comment "GlobalNetworkPolicy wall ingress" {rule}""")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("table", "hook", "kind", "client", "service", "trait"), [
    ("mangle", "PREROUTING ! -i cali+", "fh", "client2", "10.96.0.1", "preDNAT"),
    ("filter", "FORWARD ! -i cali+", "fhfw", "client2", "10.96.0.1", "applyOnForward"),
    ("filter", "FORWARD ! -o cali+", "thfw", "client1", "10.96.0.2", "applyOnForward")])
def test_a_host_policy_that_forgets_the_pods(routed, table, hook, kind, client, service, trait):
    host_policy(routed, table, hook, kind, "! -s 192.0.2.0/24 -j DROP")
    assert not routed.connects(client, service, seconds=0.2)
    finding = alarms(routed)["host-policy"]
    assert f"GlobalNetworkPolicy wall ({trait}, host endpoint *)" in finding["evidence"]
    assert "between the networks of the pods in GlobalNetworkPolicy wall, before the rule" in finding["fix"]
    routed.run("node1", f"iptables -t {table} -I cali-pi-gnp/wall -s 10.244.0.0/16 -d 10.244.0.0/16 -j RETURN")
    assert routed.connects(client, service) and not alarms(routed)


@pytest.mark.slow
def test_a_host_policy_for_one_port_may_be_intended(routed):
    host_policy(routed, "filter", "FORWARD ! -i cali+", "fhfw", "-p tcp --dport 8080 -j DROP")
    assert not alarms(routed)


@pytest.mark.slow
def test_an_untracked_policy_that_also_matches_a_pod(routed):
    allow = "-p tcp --dport 8080 -j MARK --set-xmark 0x10000/0x10000"
    host_policy(routed, "raw", "PREROUTING ! -i cali+", "fh", allow)
    routed.run("node1", "iptables -t raw -A cali-fh-any-interface-at-all -m mark --mark 0x10000/0x10000 -j NOTRACK")
    assert not routed.connects("client2", "10.96.0.1", seconds=0.2)
    assert "GlobalNetworkPolicy wall (doNotTrack, host endpoint *)" in alarms(routed)["untracked"]["evidence"]
    routed.run("node1", f"iptables -t raw -R cali-pi-gnp/wall 1 -d 192.0.2.11 {allow}")
    assert routed.connects("client2", "10.96.0.1") and not alarms(routed)


@pytest.mark.slow
def test_a_policy_that_drops_loopback_is_why_felix_is_silent(routed, tmp_path):
    host_policy(routed, "mangle", "PREROUTING", "fh", "-j DROP")
    routed.run("node1", "iptables -t mangle -I cali-pi-gnp/wall -s 192.0.2.0/28,10.244.0.0/16 -j RETURN")
    with felix(routed.nodes["node1"], tmp_path, ENABLED):
        (evidence,) = health(routed)
        assert "GlobalNetworkPolicy wall (preDNAT) denies ingress to the host endpoint *" in evidence
        assert "127.0.0.1:9099/tcp" in evidence and "hangs" not in evidence
        routed.run("node1", "iptables -t mangle -I cali-pi-gnp/wall -d 127.0.0.1 -p tcp --dport 9099 -j RETURN")
        assert health(routed) == []
