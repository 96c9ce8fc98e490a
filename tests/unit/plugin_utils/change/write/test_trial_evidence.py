"""What has worked before a write must work after it, unless current objects show that its endpoints have ended."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.layout import ClusterLayout
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.decision import without_ended_pods
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import (
    NO_CLIENT_LEFT,
    EntryTargets,
    ExpectedTrial,
    Tally,
    TrialSet,
    TrialTarget,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.batch import SenderKind, SenderTrials
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.independent import (
    with_independent_trials,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.results import (
    lacks_evidence,
    summarise_trials,
    why_not_confirmed,
    with_earlier_results,
)
from support.samples.builders import endpoint_slice, service

ENTRY = read_expectation("entry", {"from": "pods", "to": "default/web"})
WORKS, FAILS = Tally(1), Tally(0, 3, True, "timed out")
FRONTEND = TrialTarget("", "10.96.0.1", 80, "tcp", is_frontend=True, service="default/web")
MOVING = TrialTarget("", "203.0.113.7", 80, "tcp", is_moving=True)
ARRIVED = MOVING._replace(is_moving=False, is_at_new_node=True)
READY, UNREADY, TERMINATING = {"ready": True}, {"ready": False}, {"ready": False, "terminating": True}


def sender(after, target=FRONTEND, before=WORKS, host="node1", **order):
    trials = [ExpectedTrial(ENTRY.text, target, before=before, after=after)]
    return SenderTrials(SenderKind.WRITER, host, TrialSet(1, [EntryTargets(ENTRY)], trials, **order),
                        ["before", "after"])


def endpoints_with(*conditions):
    endpoints = [{"addresses": [f"10.244.1.{number}"], "conditions": one} for number, one in enumerate(conditions, 1)]
    layout = ClusterLayout([service("web"), endpoint_slice(*endpoints, name="web", service_name="web")], {})
    return {"default/web": layout.remaining_endpoints("default/web")}


@pytest.mark.parametrize(("target", "endpoints", "is_confirmed"), [
    (FRONTEND, endpoints_with(), True), (FRONTEND, endpoints_with(TERMINATING, TERMINATING), True),
    (FRONTEND, endpoints_with(READY), False), (FRONTEND, endpoints_with(UNREADY), False),
    (FRONTEND, endpoints_with({}), False), (FRONTEND, endpoints_with(TERMINATING, UNREADY), False),
    (FRONTEND, None, False), (FRONTEND, {}, False), (FRONTEND._replace(service=""), endpoints_with(), False),
    (FRONTEND._replace(is_frontend=False, address="10.244.1.1"), endpoints_with(TERMINATING, READY), True),
    (FRONTEND._replace(is_frontend=False, address="10.244.1.2"), endpoints_with(TERMINATING, UNREADY), False)])
def test_only_deleted_and_terminating_endpoints_excuse_a_failure(target, endpoints, is_confirmed):
    failing = sender(FAILS, target)
    excused = failing._replace(order=without_ended_pods(failing.order, endpoints))
    assert (not why_not_confirmed([excused])) == is_confirmed


@pytest.mark.parametrize(("before", "after", "is_confirmed", "needs_canary"), [
    (WORKS, WORKS, True, False), (WORKS, FAILS, False, False), (WORKS, None, False, False),
    (WORKS, Tally(gap="a sidecar answers the handshake"), False, False), (WORKS, Tally(gap="any other"), False, False),
    (WORKS, NO_CLIENT_LEFT, True, True), (FAILS, FAILS, True, False), (FAILS, NO_CLIENT_LEFT, True, False)])
def test_unknown_is_no_excuse(before, after, is_confirmed, needs_canary):
    senders = [sender(after, before=before)]
    assert (not why_not_confirmed(senders), lacks_evidence(senders)) == (is_confirmed, needs_canary)


@pytest.mark.parametrize(("outside", "at_new_node", "text"), [
    (WORKS, WORKS, "1 works"), (FAILS, WORKS, "works on node2, but still needs its route"), (FAILS, FAILS, "")])
def test_a_moving_floating_ip_must_work_on_its_new_node(outside, at_new_node, text):
    old = sender(outside, MOVING)
    senders = [old, with_earlier_results(sender(at_new_node, ARRIVED, Tally(gap="not here"), "node2"), [old])]
    assert ("its new node node2" in why_not_confirmed(senders)) == (not text)
    assert (text or "1 broken by this run") in " ".join(summarise_trials(senders))


@pytest.mark.parametrize("floating_ips", [[MOVING.address], ["203.0.113.99"], None])
def test_a_floating_ip_that_its_old_node_has_given_up_alone_may_need_its_route(floating_ips):
    failing = sender(FAILS, MOVING._replace(is_moving=False), FAILS)._replace(floating_ips=floating_ips)
    text = " ".join(summarise_trials([failing]))
    assert "1 failing before and after" in text
    assert ("that the route leads to its node" in text) == (floating_ips == [MOVING.address])


def test_a_moving_floating_ip_need_not_be_repeated_by_other_clients():
    """Without its route, such a trial takes seconds. A controller that is suspended meanwhile runs out of time."""
    assert not why_not_confirmed([sender(Tally(gap="the time was up"), MOVING)])


def test_nothing_excuses_a_failure_for_which_the_node_has_rolled_back():
    undone = sender(FAILS, is_undone=True)
    assert why_not_confirmed([undone._replace(order=without_ended_pods(undone.order, endpoints_with()))])


SERVER = TrialTarget("", "198.51.100.10", 80, "tcp")


@pytest.mark.parametrize(("target", "before", "of_other", "floating_ips", "is_independent"), [
    (FRONTEND, WORKS, [FRONTEND], [], True), (FRONTEND, FAILS, [FRONTEND], [], False),
    (FRONTEND, WORKS, [FRONTEND._replace(ends_here=True)], [], False), (FRONTEND, WORKS, [], [], False),
    (FRONTEND._replace(ends_here=True), WORKS, [FRONTEND], [], True),
    (FRONTEND, WORKS, [FRONTEND._replace(address="192.0.2.12", is_own_address=True)], [], True),
    (SERVER, WORKS, [SERVER], [], True), (SERVER, WORKS, [SERVER._replace(is_own_address=True)], [], False),
    (SERVER, WORKS, [SERVER], [SERVER.address], False), (SERVER, WORKS, [SERVER], None, False),
    (MOVING, WORKS, [MOVING], [], False), (ARRIVED, WORKS, [MOVING], [], False)])
def test_a_node_judges_alone_what_passes_no_other_node_of_its_batch(target, before, of_other, floating_ips,
                                                                    is_independent):
    own = sender(None, target, before)
    own = own._replace(order=own.order._replace(entries=[EntryTargets(ENTRY, targets=[target])]))
    other = SenderTrials(SenderKind.WRITER, "node2", TrialSet(1, [EntryTargets(ENTRY, targets=of_other)]),
                         floating_ips=floating_ips)
    assert bool(with_independent_trials([own, other])[0].independent) == is_independent


def test_the_summary_says_what_was_shown():
    assert summarise_trials([sender(WORKS), sender(WORKS, host="node2")]) == [
        "1 expectation: 1 works", "  For TCP, only the handshake was tried"]
    assert "an application can still refuse it" in summarise_trials([sender(WORKS, with_new_source=[ENTRY.text])])[1]
    assert summarise_trials([sender(WORKS, unmet=[ENTRY.text])])[0].endswith("1 not met, although a connection works")
