# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The verdict joins who answers ARP for each floating IP on all hosts."""

from __future__ import annotations

from datetime import datetime, timezone

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.fleet_answers import (
    without_judged,
    without_later_hosts,
)
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.link_answer import LinkAnswer
from ansible_collections.metal.nodenet.plugins.module_utils.harms.cause import Cause
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.own_table.mapping_keys import MappingKeys
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.gate_variables import gate_fields
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import judge_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import module_result

ADDRESS, OLD, PRINTER = "192.0.2.25", "02:00:00:00:00:11", "02:00:00:00:00:99"
BEGINS = LinkAnswer(ADDRESS, "eth0", ["02:00:00:00:00:12"], announces=False, will_announce=True, others=[])
LEAVES = LinkAnswer(ADDRESS, "eth0", [OLD], announces=True, will_announce=False, others=[])
SILENT = BEGINS._replace(will_announce=False)
RULES = {"floating_ips": {ADDRESS: "10.244.1.25"}}


def host(name, answer, accepted=(), routes=(), **fields):
    outlook = {"before": RULES, "after": RULES, "addresses": [f"192.0.2.1{name[-1]}"], "routes": routes,
               "has_all_routes": True, "cluster_cidrs": [], "pods": {}, "uplink_addresses": [], "released": [],
               "pod_names": {}, "link_answers": [list(answer)], **fields}
    module = module_result("floating_ip", {"changed": False, **gate_fields(Gate([], accepted))},
                           datetime.now(timezone.utc))
    return HostChanges.of_modules(name, [module], outlook)


def refused(*answers, **options):
    fleet = judge_fleet([host(f"node{number}", answer, **options) for number, answer in enumerate(answers, 1)])
    assert {harm.subject for harm in fleet.verdict.harms} <= {ADDRESS}
    return [(harm.hosts, harm.reason) for harm in fleet.verdict.refused]


def test_only_a_host_that_gives_the_address_up_may_answer():
    assert refused(BEGINS) == refused(LEAVES, BEGINS._replace(others=[OLD])) == []
    taken = BEGINS._replace(others=[OLD, PRINTER])
    reason = f"it cannot be announced, because {PRINTER} already answers for it on eth0. Free the address first"
    assert refused(LEAVES, taken) == [(("node2",), reason)]
    assert refused(taken, accepted=[ADDRESS]) == []


@pytest.mark.parametrize(("first", "hosts"), [(BEGINS, ("node1", "node2")),
                                              (LEAVES._replace(will_announce=True, others=None), ("node2",))])
def test_two_hosts_never_announce_one_address(first, hosts):
    [(harmed, reason)] = refused(first, BEGINS)
    assert harmed == hosts and reason.endswith("would each announce it")


def test_a_question_that_could_not_be_sent_is_no_permission():
    assert refused(BEGINS._replace(others=None, error="Network is down")) == [(("node1",), "Network is down")]


def test_the_old_node_of_a_pod_must_be_in_the_run_if_only_in_a_later_batch():
    moved = BEGINS._replace(others=[OLD], old_nodes={OLD: "node7.example.org"})
    assert refused(*without_later_hosts([moved], ["node7"])) == []
    assert "Include node7.example.org in the run" in refused(*without_later_hosts([moved], ["node8"]))[0][1]


def test_a_host_that_is_judged_again_is_refused_only_for_a_new_machine():
    judged = [BEGINS._replace(others=[OLD])]
    assert refused(*without_judged(judged, judged)) == []
    assert PRINTER in refused(*without_judged([BEGINS._replace(others=[OLD, PRINTER])], judged))[0][1]


@pytest.mark.parametrize(("hosts", "details"), [
    ([host("node1", SILENT)], ["without effect"]),
    ([host("node1", SILENT._replace(is_routed=True))], ["effect unknown"]),
    ([host("node1", SILENT, routes=[[f"{ADDRESS}/32", "192.0.2.11"]])], ["effect unknown"]),
    ([host("node1", SILENT._replace(others=[PRINTER]))], []),
    ([host("node1", SILENT), host("node2", BEGINS)], []),
    ([host("node1", LEAVES), host("node2", SILENT._replace(others=[OLD]))], ["without effect"])])
def test_an_address_for_which_nobody_will_answer_is_named_but_not_refused(hosts, details):
    fleet = judge_fleet(hosts)
    assert [entry.detail for entry in fleet.entries if entry.names == [ADDRESS]] == details
    assert not fleet.verdict.harms


def causes(*hosts):
    return [(harm.subject, harm.cause) for harm in judge_fleet(hosts).verdict.harms]


def test_a_new_floating_ip_claims_the_address_of_a_machine_that_answers():
    taken = SILENT._replace(others=[PRINTER])
    assert causes(host("node1", taken, before={})) == [(ADDRESS, Cause.CLAIM)]
    assert not causes(host("node1", taken))
    # As with keepalived
    assert not causes(host("node1", taken, before={}), host("node2", SILENT, before={}, addresses=[ADDRESS]))


def test_a_new_source_for_which_nobody_answers_cuts_its_pod_off():
    outgoing = {**RULES, "mapping_keys": {ADDRESS: MappingKeys(outgoing=True).to_text()}}
    assert causes(host("node1", SILENT, after=outgoing)) == [(ADDRESS, Cause.EDIT)]
    assert causes(host("node1", SILENT, before={}, after=outgoing)) == [(ADDRESS, Cause.EDIT)]
    assert not causes(host("node1", SILENT, before=outgoing, after=outgoing))
    assert not causes(host("node1", SILENT._replace(is_routed=True), after=outgoing))
