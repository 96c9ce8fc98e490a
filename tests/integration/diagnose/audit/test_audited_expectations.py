# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit checks ``node_expect`` on the rules that the nodes have now."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.expected.records import ExpectationOrder
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    ExpectationRequest,
    RequestedEntry,
    as_json,
)
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.expectations import expectation_findings
from support.drivers.audits import audit_request, changes_between, with_changes
from support.drivers.controller import Controller
from support.networks.path_network import BLOCK, CLIENT, FAR, POD
from support.networks.tried_site import DEAD, SPARE, TriedSite, pods, target

pytestmark = pytest.mark.slow

DATABASE = {"from": "pods", "to": target(FAR[4], 5432), "masqueraded": True, "name": "database"}
INNER = {"from": "pods", "to": "shop/inner", "name": "inner"}
WEB = {"from": "pods", "to": "shop/web", "frontend": "cluster_ip", "name": "web"}
CLOSED = {"from": CLIENT[4], "to": "nodes:9100", "works": False, "name": "closed"}
FAILS, OPEN, UNKNOWN = "expectation-fails", "forbidden-open", "expectation-unknown"


@pytest.fixture
def site(request, tmp_path):
    with ExitStack() as stack:
        created = TriedSite(stack, tmp_path, getattr(request, "param", "routed"), with_calico=True)
        for host in created.fleet.nodes.values():
            host.iptables("-A", "INPUT", "-p", "tcp", "--dport", "9100", "-j", "DROP")
        yield created


def audited(site, entries, objects=None, changes=(), hosts=None):
    """Return the text of each finding by host, code and entry."""
    requested = [RequestedEntry(read_expectation("entry", entry)) for entry in entries]
    summaries = {}
    for name in hosts or site.fleet.nodes:
        order = ExpectationOrder(as_json(ExpectationRequest(requested, [name], has_all_modules=False)))
        request = with_changes(audit_request(objects or site.objects(), node_name=name), changes)
        response = site.hosts[name].run_module(node_audit, {"request": pack(request._replace(expectations=order))})
        summaries[name] = unpack(response["response"])["modules"]["kube_nat_chains"]["summary"]
        assert "expectations" in summaries[name]
    return {(host, finding.code, finding.subject[0].removeprefix("expect:")): finding.evidence
            for host, finding in expectation_findings(summaries)}


def failures(findings):
    return {key for key in findings if key[1] != UNKNOWN}


def reported(site, folder="reports"):
    return {(host, finding["code"], name.removeprefix("expect:")): finding["evidence"]
            for finding in site.fleet.read(f"{folder}/verify.json")["findings"] for host in finding["nodes"]
            for name in finding["subject"] if name.startswith("expect:")}


def test_each_node_that_breaks_an_entry_gets_a_finding_with_its_rule(site):
    entries = [DATABASE, WEB, CLOSED]
    assert audited(site, entries) == {}
    site.hosts["node3"].iptables("-F", "INPUT")
    site.hosts["node3"].iptables("-I", "FORWARD", "-d", FAR[4], "-j", "REJECT")
    for number in (1, 2):
        site.hosts[f"node{number}"].iptables("-I", "FORWARD", "-s", POD[6].format(3), "-j", "DROP", family="ipv6")
    findings = audited(site, entries)
    assert findings.keys() == {("node3", FAILS, "database"), ("node3", OPEN, "closed"), ("node1", FAILS, "web"),
                               ("node2", FAILS, "web")}
    assert f"-d {FAR[4]}/32 -j REJECT" in findings["node3", FAILS, "database"]
    assert audited(site, [WEB], hosts=["node3"]).keys() == {("node3", UNKNOWN, "web")}


def test_the_finding_names_the_rule_that_keeps_a_connection_from_being_tracked(site):
    site.hosts["node1"].iptables("-t", "raw", "-A", "PREROUTING", "-d", FAR[4], "-j", "NOTRACK")
    assert "in chain PREROUTING of table raw keeps the connection from being tracked" in audited(
        site, [DATABASE])["node1", FAILS, "database"]


@pytest.mark.parametrize("site", ["bridge"], indirect=True)
def test_no_pod_that_has_ended_or_will_come_stands_for_the_pods(site):
    for number in (1, 2, 3):
        site.hosts[f"node{number}"].iptables("-t", "nat", "-F", "cali-nat-outgoing")
        site.hosts[f"node{number}"].iptables("-t", "nat", "-A", "POSTROUTING", "-s", POD[4].format(number),
                                             "-d", FAR[4], "-j", "MASQUERADE")
    assert audited(site, [DATABASE]) == {}
    site.remove_pod(1)
    for number in (1, 3):
        site.hosts[f"node{number}"].iptables("-t", "nat", "-F", "POSTROUTING")
    assert audited(site, [DATABASE]).keys() == {("node1", UNKNOWN, "database"), ("node3", FAILS, "database")}


def test_a_service_that_changes_excuses_only_the_pods_that_come_and_go(site):
    before = site.objects()
    for version, block in BLOCK.items():
        site.hosts["node2"].ip(f"-{version}", "route", "add", "blackhole", block.format(2))
    site.remove_pod(2)
    assert failures(audited(site, [INNER, WEB])) == {("node2", FAILS, "inner")}
    site.services["inner"].endpoints, site.services["web"].endpoints = pods(3), pods(1, 3)
    changes = changes_between(before, site.objects())
    assert not failures(audited(site, [INNER, WEB], before, changes))
    site.hosts["node1"].iptables("-I", "FORWARD", "-s", POD[4].format(3), "-j", "DROP")
    assert failures(audited(site, [INNER, WEB], before, changes)) == {("node1", FAILS, "web")}


def test_real_connections_overrule_the_trace(site):
    """No trace shows the firewall of the router, or that nothing listens."""
    site.hosts["router"].iptables("-I", "INPUT", "-d", SPARE[4], "-j", "REJECT")
    site.set([DATABASE, {"from": "pods", "to": target(DEAD[4], 5432), "name": "dead"},
              {"from": "pods", "to": target(SPARE[4], 5432), "works": False, "name": "spare"},
              {"from": "pods", "to": target(SPARE[6], 5432), "works": False, "name": "open"},
              {"from": "outside", "to": target(DEAD[4], 5432), "via": "node1", "name": "outside"}])
    Controller.of_site(site).run("verify", "node1", nodenet_connect=True).failed("Broken: node1")
    findings = reported(site)
    assert failures(findings) == {("node1", FAILS, "dead"), ("node1", OPEN, "open"), ("node1", FAILS, "outside"),
                                  ("node1", "expectation-doubtful", "outside")}
    assert "was refused" in findings["node1", FAILS, "dead"]
    assert "real connections fail" in findings["node1", UNKNOWN, "spare"]


def test_slices_and_archives_find_what_only_two_nodes_show(site):
    site.hosts["node2"].iptables("-I", "FORWARD", "-s", POD[4].format(1), "-p", "tcp", "--dport", "9000", "-j", "DROP")
    site.set([{"from": POD[4].format(1), "to": target(POD[4].format(2), 9000), "name": "pair"}])
    run = Controller.of_site(site).run
    for name in ("node1", "node2"):
        run("verify", name, nodenet_dir=name).ok()
    run("merge_reports", "node1", "node2",
        nodenet_reports=["node1/verify.json", "node2/verify.json"]).failed("Broken: node2", "--dport 9000")
    assert reported(site).keys() == {("node2", FAILS, "pair")}
    run("collect", "node1", "node2").ok()
    run("verify", "node1", "node2", nodenet_saves="reports/collected.tar.gz").failed("Broken: node2", "--dport 9000")


def test_no_fix_advises_a_write_that_breaks_an_entry(site):
    site.options["calico_masq"]["pools"] = [{"cidr": "10.245.0.0/16", "masquerade": True}]
    site.set([DATABASE])
    run = Controller.of_site(site).run("verify", "node1").failed("Drift on: node1", "they would break expect:database")
    assert "write again" not in run.flat and not reported(site)
