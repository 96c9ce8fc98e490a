# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The verdict and the summary join what the nodes say about the effects of their entries."""

from __future__ import annotations

from datetime import datetime, timezone

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.records import (
    EffectKind,
    EffectState,
    EntryEffect,
    NodeEffects,
    PodStop,
)
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import Risk
from ansible_collections.metal.nodenet.plugins.module_utils.harms.shown_losses import ShownLosses
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.gate_variables import gate_fields
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import judge_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_markdown, plan_data
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.outcome import plan_cases
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import module_result

ADDRESS, POOL = "203.0.113.70", "10.244.0.0/16"
RULE = {ADDRESS: "10.244.2.10"}
STOP = PodStop("ipv4", network_ranges("203.0.113.0/24"), "dropped by the blocked range 203.0.113.0/24")
OVERRULED = EntryEffect(EffectKind.POOL, POOL, "ipv4", EffectState.WITHOUT_EFFECT, "FLANNEL-POSTRTG of flannel wins")
REFUSING = Gate(["losses"])


def host(name, entries=(), stops=((), ()), rules=({}, {}), pod_on=None, gate=REFUSING, **fields):
    """``stops``, ``rules``: before and after. ``pod_on``: the node of the pod that the host's mapping names."""
    elsewhere = {ADDRESS: ["git/forgejo-0", pod_on]} if pod_on not in (None, name) else {}
    outlook = {"before": {"floating_ips": rules[0]}, "after": {"floating_ips": rules[1]}, "addresses": [], "routes": [],
               "has_all_routes": True, "cluster_cidrs": [], "pods": {}, "uplink_addresses": [], "released": [],
               "pod_names": {}, "effects": NodeEffects(entries, *stops).to_text(),
               "mappings": [name, [ADDRESS] if pod_on else [], elsewhere], **fields}
    module = module_result("floating_ip", {"changed": False, **gate_fields(gate)}, datetime.now(timezone.utc))
    return HostChanges.of_modules(name, [module], outlook)


def lines(fleet):
    return [(entry.label, entry.head, list(entry.hosts), *(line.text for line in entry.shown_effects))
            for entry in fleet.entries]


def test_an_entry_without_effect_is_one_warning_in_each_format_and_refuses_nothing():
    entries = [OVERRULED, OVERRULED._replace(entry="10.245.0.0/16")]
    fleet = judge_fleet([host("node1", entries), host("node2", entries), host("node3")])
    assert lines(fleet) == [("", f"pools {POOL}, 10.245.0.0/16: without effect", ["node1", "node2"],
                             f"Warning: {OVERRULED.reason}")]
    assert fleet.verdict.risk == Risk.NO_LOSS and not fleet.verdict.harms
    assert "of flannel wins" in format_markdown(fleet, {})
    assert [warning["hosts"] for warning in plan_data(fleet)["warnings"]] == [["node1", "node2"]]
    assert [(case.outcome, OVERRULED.reason in "".join(case.details)) for case in plan_cases(fleet, ())] == [
        ("", True), ("", True), ("", False)]


def test_an_unknown_effect_is_named_but_is_no_warning_and_no_harm():
    unknown = OVERRULED._replace(state=EffectState.UNKNOWN, reason="eBPF")
    fleet = judge_fleet([host("node1", [unknown], gate=Gate(["losses", "unknown"]))])
    assert lines(fleet) == [("", f"pool {POOL}: effect unknown", ["node1"], "eBPF")]
    assert not fleet.verdict.harms and not plan_data(fleet)["warnings"]


def test_a_lost_effect_is_refused_until_it_is_accepted_and_a_pin_must_show_it():
    def judged(gate, shown=None):
        return judge_fleet([host("node1", [OVERRULED._replace(is_lost=True)], gate=gate)._replace(shown=shown)])

    fleet = judged(REFUSING)
    assert lines(fleet) == [("Loss", f"pool {POOL}: without effect after this run", ["node1"], OVERRULED.reason)]
    assert [harm.subject for harm in fleet.verdict.refused] == [POOL]
    for names in ([POOL], fleet.verdict.exact_names):
        assert [entry.label for entry in judged(Gate(["losses"], names)).entries] == ["Loss (accepted)"]
    assert not judged(Gate(["losses"], [POOL]), ShownLosses(fleet.losses["node1"])).verdict.refused
    assert judged(Gate(["losses"], [POOL]), ShownLosses([])).verdict.refused
    assert judged(Gate(), ShownLosses([], is_strict=True)).verdict.refused


DEAD = EntryEffect(EffectKind.FLOATING_IP, ADDRESS, "ipv4", EffectState.WITHOUT_EFFECT, "dropped", True)


@pytest.mark.parametrize(("old_stops", "old_rules", "entries", "is_loss"), [
    ([], RULE, [], True), ([STOP], RULE, [], False), ([], {}, [], False), ([], RULE, [DEAD], False)],
    ids=["new range", "old range", "new floating IP", "it has not worked"])
def test_stopped_pods_are_a_loss_only_if_they_could_reach_the_floating_ip(old_stops, old_rules, entries, is_loss):
    fleet = judge_fleet([host("node1", stops=(old_stops, [STOP])),
                         host("node2", entries, (old_stops, [STOP]), (old_rules, RULE))])
    [entry] = [entry for entry in fleet.entries if STOP.reason in str(entry.shown_effects)]
    assert (entry.is_loss, entry.names, list(entry.hosts)) == (is_loss, [ADDRESS], ["node1"])
    assert bool(fleet.verdict.refused) == is_loss


def test_a_floating_ip_whose_address_another_node_holds_is_without_effect():
    fleet = judge_fleet([host("node1", addresses=[ADDRESS]), host("node2", rules=(RULE, RULE), addresses=[ADDRESS])])
    assert lines(fleet) == [("", f"floating IP {ADDRESS}: without effect", ["node1"],
                             "Warning: this node holds its address, but does not get its rules")]


@pytest.mark.parametrize("had_rule", [True, False])
def test_a_pod_on_a_node_without_the_mapping_is_a_loss_if_a_rule_goes(had_rule):
    old = host("node2", rules=(RULE if had_rule else {}, {}), pod_on="node1", released=[ADDRESS] if had_rule else [])
    fleet = judge_fleet([host("node1"), old])
    [entry] = fleet.entries
    assert "its pod git/forgejo-0 is on node1, whose inventory lacks the mapping" in entry.shown_effects[0].text
    assert entry.is_loss == bool(fleet.verdict.refused) == had_rule


def test_a_pod_on_a_node_with_the_mapping_or_on_an_unread_one_is_no_loss():
    old = host("node2", rules=(RULE, {}), pod_on="node1", released=[ADDRESS])
    assert not judge_fleet([host("node1", pod_on="node1"), old]).verdict.missing_effects
    for has_all_hosts in (True, False):
        fleet = judge_fleet([old], has_all_hosts=has_all_hosts)
        assert not fleet.verdict.harms
        assert ("effect unknown" in str(lines(fleet))) == has_all_hosts


def test_a_pool_that_changes_nothing_is_named_once_when_it_is_added():
    same = [OVERRULED._replace(state=EffectState.IN_EFFECT, reason="", done_by="flannel")]
    pools = {"pools": {POOL: "masqueraded"}}
    for before, notes in (({}, 1), (pools, 0)):
        fleet = judge_fleet([host(name, same, before=before, after=pools) for name in ("node1", "node2")])
        assert str(lines(fleet)).count("because flannel already does the same") == notes
