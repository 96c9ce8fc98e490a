# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit asks the link who answers for the floating IPs of a node."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.plan import AnnouncementPlan
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import audit_node
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import SUMMARY
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.all_checks import findings_across
from support.drivers.calico import changed
from support.drivers.calico_audits import findings_in, request_for
from support.packets.segment import segment

MAPPINGS = [{"external": "192.0.2.25", "internal": "10.244.1.25"}, {"external": "2001:db8::25", "internal": "fd00::25"}]
ADDRESSES = [mapping["external"] for mapping in MAPPINGS]
CODES = ("floating-ip-unanswered", "floating-ip-only-routed", "floating-ip-contested")


@pytest.fixture
def link():
    with segment() as created:
        yield created


def subjects_in(response):
    subjects = {code: [name for finding in findings_in(response) if finding["code"] == code
                       for name in finding["subject"]] for code in CODES}
    return {code: names for code, names in subjects.items() if names}


def audit(node, folder, mappings, name="node1"):
    """Return the subjects of each code, and the summary. An audit of the saved state must have the same findings."""
    def run():
        request = request_for([], ["floating_ip"], mappings=mappings, node_name=name)._replace(keep_state=True)
        response = audit_node(request)
        again = audit_node(request._replace(states=[response["state"]]))
        own = subjects_in(response)
        assert own == subjects_in(again)
        (folder / "audit.json").write_text(json.dumps([own, response["modules"]["floating_ip"].get(SUMMARY)]))

    node.run_inside(run)
    return json.loads((folder / "audit.json").read_text())


def announce(node):
    node.run_inside(lambda: AnnouncementPlan(KernelState(), ADDRESSES, FAMILIES, None).announce([]))


def hold(node):
    for address in ADDRESSES:
        node.ip("addr", "add", address, "dev", "eth0", *(["nodad"] if ":" in address else []))


def test_an_address_of_the_subnet_is_named_until_somebody_answers(link, tmp_path):
    node = link.machines[0]
    mappings = [*MAPPINGS, {"external": "203.0.113.10", "internal": "10.244.1.25"}]
    assert changed(node, module=floating_ip, mappings=mappings)
    assert audit(node, tmp_path, mappings)[0] == {"floating-ip-unanswered": ADDRESSES}
    node.ip("route", "add", ADDRESSES[0], "dev", "eth0")
    assert audit(node, tmp_path, mappings)[0] == {"floating-ip-only-routed": ADDRESSES[:1],
                                                  "floating-ip-unanswered": ADDRESSES[1:]}
    hold(node)
    assert audit(node, tmp_path, mappings)[0] == {}


def test_a_second_machine_that_answers_for_an_announced_address_is_named(link, tmp_path):
    node, other = link.machines
    announce(node)
    hold(other)
    assert audit(node, tmp_path, [])[0] == {"floating-ip-contested": ADDRESSES}


@pytest.mark.slow
def test_other_nodes_notice_that_an_announced_address_gets_no_answer(link, tmp_path):
    mappings = [{**mapping, "announce": True} for mapping in MAPPINGS]

    def across():
        summaries = {name: audit(node, tmp_path, mappings, name)[1] for name, node in zip(("a", "b"), link.machines)}
        return {host: [(finding.code, finding.subject) for finding in findings]
                for host, findings in findings_across(summaries).items()}

    announce(link.machines[0])
    assert across() == {}
    link.machines[0].exec("nft", "table arp t { chain c { type filter hook input priority 0; policy drop; }; }")
    assert across() == {"a": [("announcement-not-heard", (ADDRESSES[0],))]}


@pytest.mark.slow
@pytest.mark.parametrize("other_damage", ["true", "iptables -t nat -A cali-fip-dnat -d 198.18.0.1"])
def test_a_lost_announcement_is_named_and_is_never_harmless(link, other_damage):
    node, mappings = link.machines[0], [{**MAPPINGS[0], "announce": True}]
    node.add_interface("cali1", [])
    node.ip("route", "add", MAPPINGS[0]["internal"], "dev", "cali1")
    assert changed(node, module=floating_ip, mappings=mappings)
    node.exec("sh", "-ec", f"ip neigh del proxy {ADDRESSES[0]} dev eth0; {other_damage}")

    def check():
        findings = findings_in(audit_node(request_for([], ["floating_ip"], mappings=mappings, node_name="node1")))
        assert any(f"announcement of {ADDRESSES[0]}" in finding["subject"] for finding in findings), findings
        assert "no-traffic-effect" not in [finding["code"] for finding in findings]

    node.run_inside(check)
