# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""After one run of the role without an export, entries follow their pods."""

from __future__ import annotations

import os
import signal

import pytest
from support.harness.waiting import wait_until
from support.networks.own_pods import ENTRIES, FLOATING_IP, MAPPING, PORT, ROUTER, own_pods

pytestmark = pytest.mark.slow
MAIL = "mail/smtp-0"


@pytest.fixture
def site():
    with own_pods() as created:
        created.start(MAIL, 1, 25)
        yield created


def followers(site):
    return [len(node.pod_followers()) for node in site.nodes.values()]


def test_pods_come_and_go_without_a_run_and_are_no_change(site, tmp_path):
    fleet = site.fleet(tmp_path)
    review = fleet.run("site.yml", "--check").ok().flat
    assert "unit nodenet-pods.service" in review and "no node of this run has a pod billing/invoice-* now" in review
    assert followers(site) == [0, 0]

    # The pin holds although pods have come and moved since the review.
    site.start("billing/invoice-a", 1, 30)
    site.end(MAIL)
    site.start(MAIL, 1, 26)
    fleet.run("site.yml", nodenet_plan=".nodenet/review.json").ok()
    assert (site.reached(), site.source_of(MAIL), site.source_of("billing/invoice-a")) == (
        MAIL, FLOATING_IP, "192.0.2.31")

    site.end(MAIL)
    site.start("hr/payroll", 1, 26)
    site.start(MAIL, 2, 25)
    site.start("billing/invoice-b", 2, 30)
    site.start("billing/report", 2, 31)
    site.wait_until_reached(MAIL)
    site.wait_for_source("billing/invoice-b", "192.0.2.32")
    site.wait_for_source("hr/payroll", "192.0.2.11")
    assert site.source_of("billing/report") == "192.0.2.12" and site.holders() == [2]
    stored = {path: path.read_text() for path in tmp_path.glob("state/*/applied/*")}
    again = fleet.run("site.yml").ok()
    assert len(stored) == 4 and all(path.read_text() == text for path, text in stored.items()), str(stored)
    assert not again.changed() and "drift" not in again.flat

    fleet.run("site.yml", calico_nat_floating_ip_mappings=[], node_egress=[], nodenet_accept=["*"]).ok()
    wait_until(lambda: followers(site) == [0, 0], "the service has ended", 30)


def test_a_rollback_gives_no_entry_to_the_next_pod(site, tmp_path):
    fleet = site.fleet(tmp_path)
    fleet.run("site.yml").ok()
    fleet.run("site.yml", calico_nat_floating_ip_mappings=[MAPPING, {**MAPPING, "external": "192.0.2.26",
                                                                     "endpoint": "kube-system/dns-1"}]).ok()
    site.end(MAIL)
    site.start("hr/payroll", 1, 25)
    site.start(MAIL, 1, 26)
    site.wait_until_reached(MAIL)
    fleet.playbook("rollback").ok()
    assert (site.reached(), site.reached("192.0.2.26"), site.source_of("hr/payroll")) == (MAIL, "", "192.0.2.11")


def test_a_misspelled_name_gets_a_similar_one(site, tmp_path):
    fleet = site.fleet(tmp_path, calico_nat_floating_ip_mappings=[{**MAPPING, "endpoint": "mail/smpt-0"}])
    review = fleet.run("site.yml", "--check").ok().flat
    assert "pod mail/smpt-0" in review and "A pod with a similar name is mail/smtp-0 on node1" in review


def test_a_floating_ip_moves_to_a_pod_of_another_node_but_not_to_a_misspelled_one(site, tmp_path):
    def run(name):
        return fleet.run("site.yml", calico_nat_floating_ip_mappings=[{**MAPPING, "endpoint": name}])

    site.start("mail/smtp-1", 2, 25)
    fleet = site.fleet(tmp_path)
    run(MAIL).ok()
    run("mail/smpt-1").failed(f"Losses are refused: floating IP {FLOATING_IP}", f"nodenet_accept={FLOATING_IP}@",
                              "mail/smpt-1", "A pod with a similar name is mail/smtp-1")
    assert site.reached() == MAIL
    moved = run("mail/smtp-1").ok()
    assert [execution.host for execution in moved.executions if execution.guard == "confirmed"] == ["node2", "node1"]
    assert (site.reached(), site.holders(), site.source_of(MAIL)) == ("mail/smtp-1", [2], "192.0.2.11")


def test_expectations_name_pods_without_an_export(site, tmp_path):
    site.start("billing/invoice-a", 2, 30)
    fleet = site.fleet(tmp_path, node_expect=[
        {"from": "outside", "to": f"{FLOATING_IP}:{PORT}", "reaches": MAIL},
        {"from": "billing/invoice-*", "to": f"{ROUTER}:{PORT}", "seen_as": "192.0.2.32"},
        {"from": MAIL, "to": f"{ROUTER}:{PORT}", "seen_as": FLOATING_IP},
        {"from": "billing/invoice-a", "to": f"{FLOATING_IP}:{PORT}", "reaches": MAIL}])
    assert "4 expectations: 4 met" in fleet.run("site.yml", "--check").ok().flat
    fleet.run("site.yml").ok()
    wrong = [{**ENTRIES["node_egress"][0], "from": "billing/report-*"}]
    fleet.run("site.yml", "--check", node_egress=wrong).failed("expectation billing/invoice-*")
    # The look also plans the last list, which must not replace the new one in the comparison.
    first = {"from": "billing/invoice-a", "to": [ROUTER], "address": "keep"}
    fleet.run("site.yml", "--check", node_egress=[first, *ENTRIES["node_egress"]],
              node_expect=[]).failed("Losses are refused: egress entry billing/invoice-*")
    typo = {"node_expect": [{"from": "mail/smpt-0", "to": f"{ROUTER}:{PORT}"}]}
    fleet.run("site.yml", "--check", **typo).failed("protect nothing", "no node has a pod mail/smpt-0")
    assert "UNMET" in fleet.run("site.yml", calico_nat_floating_ip_mappings=[{**MAPPING, "ports": [PORT]}],
                                nodenet_accept=[FLOATING_IP], **typo).ok().flat


def test_the_audit_reports_a_killed_service_and_a_run_starts_it_again(site, tmp_path):
    fleet = site.fleet(tmp_path)
    fleet.run("site.yml").ok()
    site.start("billing/invoice-a", 2, 30)
    assert "follows the pods" not in fleet.playbook("verify").ok().flat
    os.kill(site.nodes[2].pod_followers()[0], signal.SIGKILL)
    assert "the service that follows the pods does not run" in fleet.playbook("verify").flat
    assert "unit nodenet-pods.service" in fleet.run("site.yml", "--check").ok().flat and followers(site) == [1, 0]
    assert fleet.run("site.yml").ok().changed() and followers(site) == [1, 1]
    # The variables of the entries are gone.
    off = {"node_calico_nat": False, "calico_nat_floating_ip_mappings": None, "node_egress": None}
    fleet.playbook("remove", node_refuse=["losses"], **off).failed(FLOATING_IP)
    assert followers(site) == [1, 1] and site.holders()
    fleet.playbook("remove", nodenet_accept=["*"], **off).ok()
    wait_until(lambda: followers(site) == [0, 0], "the service has ended", 30)
    assert site.holders() == [] and site.source_of("billing/invoice-a") == "192.0.2.12"
