# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit names each entry without effect, and fails only if the clients of a floating IP certainly do."""

from __future__ import annotations

import json
from contextlib import ExitStack
from datetime import UTC, datetime

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    AuditRequest,
    audit_node,
    pack,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, node_audit, service_loop_block
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import read_audit
from support.drivers.network_audits import audit_states, captured, states_of
from support.harness.waiting import wait_until
from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD, CniNode, Request
from support.samples.builders import kubernetes_node

OWN = ADDRESSES["ipv4"]
FLOATING = OWN.floating_ip
MAPPINGS = {"mappings": [{"external": FLOATING, "internal": OWN.ranges.address(FIRST_NUMBER)}]}
CODES = ("without-effect", "floating-ip-unreachable", "floating-ip-taken", "floating-ip-dead", "check-failed")


class AuditedNodes:
    """Nodes with a pod each. node1 has the floating IP."""

    def __init__(self, stack, folder):
        self._stack, self._folder, self._requests, self.sites = stack, folder, {}, {}
        self.first = self.add("node1", floating_ip, **MAPPINGS)
        wait_until(self.reaches_pod, "the floating IP works", 30)

    def add(self, name, module, cni="flannel", **entries):
        site = self.sites[name] = CniNode(self._stack, self._folder / name, cni, "nft")
        site.cni.start()
        site.add_pod(FIRST_POD, FIRST_NUMBER)
        options = {**entries, "families": ["ipv4"], "node_name": name, "state_dir": str(self._folder / name / "state")}
        assert site.node.module(module=module, remember=True, **options)["changed"]
        module_name = module.__name__.rpartition(".")[2]
        params = ArgumentSpecValidator(**ARGUMENTS[module_name]).validate(options).validated_parameters
        self._requests[name] = AuditRequest({module_name: params}, {})
        return site

    def reaches_pod(self):
        [delivery] = self.first.send([Request("client", FLOATING)], 0.3)
        return bool(delivery and delivery.is_answered)

    def audit(self):
        for name, request in self._requests.items():
            response = unpack(self.sites[name].node.run_module(node_audit, {"request": pack(request)})["response"])
            folder = self._folder / "results" / name
            folder.mkdir(parents=True, exist_ok=True)
            (folder / "node_audit.json").write_text(json.dumps({"modules": response["modules"]}))
        return read_audit(self._folder / "results", self._requests, {}, datetime.now(UTC))


@pytest.fixture
def nodes(tmp_path):
    with ExitStack() as stack:
        yield AuditedNodes(stack, tmp_path)


def alarms(report):
    return {(host, finding.code): finding for host, verdict in report.hosts.items() for finding in verdict.findings
            if finding.code in CODES}


def test_a_firewall_that_stops_all_clients_breaks_the_node(nodes):
    assert not alarms(nodes.audit())
    nodes.first.node.iptables("-I", "FORWARD", "-i", "eth0", "-p", "tcp", "-j", "DROP")
    assert nodes.reaches_pod() and not alarms(nodes.audit())
    nodes.first.node.iptables("-I", "FORWARD", "-i", "eth0", "-j", "DROP")
    report = nodes.audit()
    assert not nodes.reaches_pod() and report.hosts["node1"].verdict == "broken"
    [(key, finding)] = alarms(report).items()
    assert key == ("node1", "floating-ip-unreachable") and finding.subject == (FLOATING,)
    assert "-i eth0 -j DROP" in finding.evidence


@pytest.mark.slow
def test_an_archive_shows_the_same_and_saved_rules_are_unknown(nodes, tmp_path):
    nodes.first.node.iptables("-I", "FORWARD", "-i", "eth0", "-j", "DROP")
    report = audit_states([kubernetes_node("node1")], states_of(captured({"node1": nodes.first.node})), tmp_path,
                          "calico_masq")
    assert list(alarms(report)) == [("node1", "floating-ip-unreachable")]
    (tmp_path / "saved.iptables").write_text(nodes.first.node.save("ipv4"))
    params = ArgumentSpecValidator(**ARGUMENTS["floating_ip"]).validate(
        {**MAPPINGS, "families": ["ipv4"], "saves": str(tmp_path / "saved")}).validated_parameters
    findings = audit_node(AuditRequest({"floating_ip": params}, {}))["modules"]["floating_ip"]["findings"]
    assert [(finding["code"], finding["subject"]) for finding in findings] == [("not-diagnosed", [FLOATING])]


@pytest.mark.slow
def test_a_missing_jump_is_drift(nodes):
    nodes.first.node.iptables("-t", "nat", "-F", "PREROUTING")
    nodes.first.node.iptables("-I", "FORWARD", "-d", FLOATING, "-j", "DROP")
    assert nodes.audit().hosts["node1"].verdict == "differs"


@pytest.mark.slow
def test_an_overruled_pool_is_a_warning_that_names_the_program(nodes):
    nodes.add("node2", calico_masq, "kindnet", pools=[{"cidr": OWN.pool, "masquerade": True}],
              nat_outgoing_address=OWN.nat)
    report = nodes.audit()
    [(key, finding)] = alarms(report).items()
    assert key == ("node2", "without-effect") and OWN.pool in finding.evidence and "kindnet" in finding.evidence
    assert report.counts["ok"] == 2


@pytest.mark.slow
def test_another_node_can_stop_its_pods_or_take_the_address(nodes):
    other = nodes.add("node2", service_loop_block, cidrs=["203.0.113.0/24"])
    report = nodes.audit()
    [(key, finding)] = alarms(report).items()
    assert key == ("node2", "without-effect") and finding.subject == (FLOATING,) and report.counts["ok"] == 2
    assert "the blocked range 203.0.113.0/24" in finding.evidence
    # Felix's rule against VXLAN, a port that is not tracked, and a policy that lets only one port pass.
    for command in ("iptables -N cali-fw-pod; iptables -I FORWARD -j cali-fw-pod; "
                    "iptables -A cali-fw-pod -p udp -m multiport --dports 4789 -j DROP",
                    "iptables -t raw -A PREROUTING -p udp --dport 8472 -j NOTRACK",
                    "iptables -A cali-fw-pod -p tcp --dport 443 -j RETURN; iptables -A cali-fw-pod -j DROP"):
        other.node.exec("sh", "-ec", command)
        assert alarms(nodes.audit())[key] == finding
    other.node.iptables("-D", "FORWARD", "-j", "cali-fw-pod")

    other.node.ip("address", "add", f"{FLOATING}/32", "dev", "eth0")
    assert "node2" in alarms(nodes.audit())["node1", "floating-ip-taken"].evidence
    nodes.first.node.ip("address", "add", f"{FLOATING}/32", "dev", "eth0")
    assert nodes.audit().counts["ok"] == 2


def test_a_floating_ip_in_a_pool_is_named_and_broken_once_a_pod_has_it(nodes):
    def findings():
        return [(finding.code, finding.severity, *finding.subject)
                for finding in nodes.audit().hosts["node2"].findings
                if finding.code.startswith(("floating-ip-in-pool", "floating-ip-of-a-pod", "check-failed"))]

    pooled = OWN.ranges.address(50)
    site = nodes.add("node2", floating_ip, mappings=[{**MAPPINGS["mappings"][0], "external": pooled}])
    assert findings() == []
    site.node.module(module=calico_masq, pools=[{"cidr": OWN.pool, "masquerade": True}], families=["ipv4"])
    assert findings() == [("floating-ip-in-pool", "warning", pooled)]
    site.add_pod("late", 50)
    assert findings() == [("floating-ip-of-a-pod", "broken", pooled)]
