# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which differences between the old and the new ways of a connection stop a run."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    Arrival,
    BothSides,
    EntryPaths,
    Fate,
    Handover,
    NodePaths,
    OuterLink,
    Start,
    Target,
    Way,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.evidence import JointResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import Verdict
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.expectations import (
    checked_expectations,
    count_expectations,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.uses import joined_record
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.expected.grades import Grade
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.expected.outcomes import judge_expectations
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import module_result
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import read_expectations

VARIABLES = {"node_expect": [{"from": "pods", "to": "shop/web"}]}
[ENTRY] = read_expectations(VARIABLES, VARIABLES.get)
REJECTED = Way(Fate.BLOCKED, sources=(0, 9), destinations=(20, 21))
NO_SLICE = {"missing_endpoints": "no slice"}


def pod(number, fate=Fate.PASSES, **fields):
    address = f"10.244.1.{number}"
    return REJECTED._replace(fate=fate, receivers=[address], endpoints=network_ranges(address),
                             translated_by="the Service", **fields)


def gone(number):
    return pod(number, Fate.ASTRAY, lacks_pod=True)


def open_below(border, field):
    return [REJECTED._replace(fate=Fate.PASSES, **{field: (0, border)}), REJECTED._replace(**{field: (border, 256)})]


def paths_of(before, after, is_first_write=False, **fields):
    start = Start("web", BothSides.of(before, after), **fields)
    return NodePaths([EntryPaths(ENTRY, [start])], "node1", node_count=1, is_first_write=is_first_write)


def state_of(paths):
    worst = max(judge_expectations({"node1": paths}), key=lambda result: (result.is_broken, result.grade or 0))
    if worst.is_broken or worst.has_failed_before and worst.grade != Grade.UNKNOWN:
        return "broken" if worst.is_broken else "unmet before"
    return {None: "met", Grade.MET: "met", Grade.UNKNOWN: "unknown"}.get(worst.grade, "unmet")


@pytest.mark.parametrize(("before", "after", "fields", "state"), [
    ([pod(1)], [pod(2)], {}, "met"),
    ([pod(1)], [gone(2)], {}, "broken"),
    ([pod(1), gone(3)], [gone(2)], {}, "broken"),
    ([pod(1)], [pod(1), gone(2)], {}, "unmet"),
    ([pod(1)], [pod(1, Fate.BLOCKED), gone(2)], {}, "broken"),
    ([gone(1)], [gone(2)], {}, "unmet before"),
    ([REJECTED], [gone(2)], {"is_first_write": True}, "unmet before"),
    ([REJECTED], [REJECTED], {"is_first_write": True}, "broken"),
    ([pod(1)], [REJECTED], NO_SLICE, "broken"),
    ([pod(1, Fate.UNKNOWN)], [REJECTED], NO_SLICE, "broken"),
    ([gone(1)], [REJECTED], NO_SLICE, "unmet before"),
    ([pod(1)], [REJECTED], {**NO_SLICE, "is_unready": True}, "unmet"),
    ([pod(1)], [pod(1, Fate.UNKNOWN)], {}, "broken"),
    ([pod(1)], [Way(Fate.UNKNOWN, is_late=True)], {}, "unknown"),
    ([pod(1), pod(2), pod(3, Fate.BLOCKED)], [pod(1), pod(2, Fate.BLOCKED), pod(3, Fate.BLOCKED)], {}, "broken"),
    ([pod(1), pod(3, Fate.BLOCKED)], [pod(2), pod(4, Fate.BLOCKED)], {}, "unmet before"),
    *((open_below(old, field), open_below(new, field), {}, state) for field in ("sources", "destinations")
      for old, new, state in ((255, 1, "broken"), (1, 255, "unmet before")))])
def test_a_run_is_blamed_only_for_what_it_causes(before, after, fields, state):
    assert state_of(paths_of(before, after, **fields)) == state


@pytest.mark.parametrize(("node_count", "state"), [(0, "broken"), (1, "met"), (2, "broken")])
def test_a_receiver_that_stops_all_senders_breaks_unless_the_cluster_has_none(node_count, state):
    target, way = Target(["10.244.1.1"], "tcp", 80), Way(Fate.PASSES, destinations=network_ranges("10.244.1.1"))
    arrival = Arrival(target, "eth0", BothSides.of([way], [way._replace(fate=Fate.BLOCKED)]))
    assert state_of(NodePaths([EntryPaths(ENTRY, served=[target])], arrivals=[arrival], node_count=node_count)) == state


@pytest.mark.parametrize(("plan", "has_entry", "state"), [("a", False, "unknown"), ("a", True, "met"),
                                                          ("", False, "met")])
def test_a_trace_does_not_cover_the_changes_of_a_later_play(plan, has_entry, state):
    traced = JointResult(paths=paths_of([pod(1)], [pod(1)]))
    module = module_result("service_loop_block", {"changed": bool(plan), "plan_sha256": plan}, datetime.now(UTC))
    later = HostChanges("node1", [module], traced if has_entry else JointResult())
    assert state_of(joined_record("node1", [HostChanges("node1", [], traced), later]).joint.paths) == state


def test_the_count_names_the_nodes_that_were_not_traced():
    ways = [pod(number, handover=Handover("eth0", "192.0.2.1", 80, (f"node{number}",))) for number in (2, 3)]
    verdict = Verdict(expectations=judge_expectations({"node1": paths_of(ways, ways)}))
    assert count_expectations(checked_expectations(verdict, has_all_hosts=False)) == (
        "1 expectation: 1 met as far as traced (not traced on node[2-3])")


@pytest.mark.parametrize(("expected", "near", "far", "reason"), [
    (False, {"is_masqueraded": True}, {}, "by node1"), (False, {}, {"is_masqueraded": True}, "on node2, by node2"),
    (True, {}, {}, "by node1"),
    (None, {"translated_by": "a rule"}, {}, "a rule leads it to 10.244.2.1"),
    (None, {}, {"translated_by": "a rule"}, "on node2, a rule leads it to 10.244.2.1")])
def test_a_reason_names_the_node_that_has_its_rule(expected, near, far, reason):
    address = "10.244.2.1"
    way = Way(Fate.PASSES, sources=(0, 9), destinations=network_ranges(address), receivers=[address])
    sent = way._replace(source_reason="by node1", handover=Handover("eth0", "192.0.2.1", 80, ("node2",)), **near)
    start = Start("web", BothSides([sent]), protocol="tcp", receivers=["10.244.2.9"] if expected is None else [])
    arrival = Arrival(Target([address], "tcp", 80), "eth0", BothSides([way._replace(source_reason="by node2", **far)]))
    links = [OuterLink("eth0", "ipv4", [], ())]
    results = judge_expectations({
        "node1": NodePaths([EntryPaths(ENTRY._replace(masqueraded=expected), [start])], "node1", links=links),
        "node2": NodePaths([], "node2", links=links, arrivals=[arrival])})
    assert [(result.host, result.reason) for result in results if result.grade] == [("node1", reason)]
