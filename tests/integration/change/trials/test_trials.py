# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a node sends for the expectations, and what it concludes, without a play."""

from __future__ import annotations

import re
import socket
from contextlib import ExitStack
from itertools import product

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import trials
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    ExpectationRequest,
    RequestedEntry,
    as_json,
    from_json,
)
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials import rounds
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import (
    ExpectedTrial,
    Tally,
    TrialSet,
    TrialTarget,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.batch import SenderKind, SenderTrials
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.results import (
    summarise_trials,
    why_not_confirmed,
)
from support.harness.waiting import wait_until
from support.networks.path_network import FAR
from support.networks.tried_site import SPARE, SiteService, TriedSite, pods, routed_pod

WEB = {"from": "pods", "to": "shop/web", "frontend": "cluster_ip", "family": "ipv4"}


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setattr(rounds, "_LASTING", 0)
    monkeypatch.setattr(rounds, "_ROUND_INTERVAL", 0)
    with ExitStack() as stack:
        yield TriedSite(stack, tmp_path)


def run_phase(site, order, phase, **arguments):
    result = site.hosts["node1"].run_module(trials, {"order": as_json(order), "phase": phase, **arguments})
    assert not result.get("failed"), result
    return from_json(result["order"])


def before(site, *entries, **order):
    path = site.fleet.write("next.json", {"kind": "List", "items": site.objects()})
    request = ExpectationRequest([RequestedEntry(read_expectation("entry", entry)) for entry in entries], ["node1"])
    options = {"cluster": str(path), "remote_src": True, "state_dir": str(site.fleet.state_dir("node1"))}
    return run_phase(site, TrialSet(60, **order), "before",
                     expectations=request.as_argument("kube_nat_chains", options))


def after(site, order):
    """Return why the write would be undone, and the summary."""
    senders = [SenderTrials(SenderKind.WRITER, "node1", run_phase(site, order, "after"), ["before", "after"])]
    return why_not_confirmed(senders), " ".join(summarise_trials(senders))


def test_nothing_is_sent_that_no_entry_names_or_that_is_forbidden(site):
    site.services["local"] = SiteService(20, 80, ["169.254.7.7", *pods(2)])
    for name, family in product(("pod1", "node1"), ("ipv4", "ipv6")):
        site.hosts[name].iptables("-I", "OUTPUT", "!", "-p", "58", "-m", "comment", "--comment", "sent", family=family)
    entries = [{"from": "pods", "to": to} for to in ("outside", "outside:443", "198.18.0.0/24:5432", "127.0.0.1:80",
                                                     "[fe80::1]:80", f"{FAR[4]}:9/sctp")]
    problem, summary = after(site, before(site, *entries, {**WEB, "works": False}, {**WEB, "to": "shop/local"},
                                          {"from": "198.51.100.50", "to": "shop/web"}))
    assert not problem and summary.startswith("9 expectations: 9 not tried")
    for name, tool in product(("pod1", "node1"), ("iptables-nft-save", "ip6tables-nft-save")):
        assert re.search(r"\[0:0\] .* sent", site.hosts[name].exec(tool, "-c"))


def test_ssh_and_mysql_get_one_connection_in_each_phase(site):
    site.services["mysql"] = SiteService(20, 3306, [FAR[4], SPARE[4]])
    for address, port in ((FAR[4], 3306), (SPARE[4], 3306), (FAR[4], 22)):
        site.servers.start(site.hosts["router"], address, port)
    site.write_unprotected()
    _problem, summary = after(site, before(site, {**WEB, "to": "shop/mysql"}, {"from": "nodes", "to": f"{FAR[4]}:22"}))
    assert "1 works, 1 tried only in part" in summary
    wait_until(lambda: site.servers.clients.total() == 4, "the servers have four clients", 5)


@pytest.mark.slow
def test_udp_counts_only_if_it_has_answered(site):
    for port in (53, 54, 55):
        site.servers.start(site.hosts["router"], FAR[4], port, socket.SOCK_DGRAM, answers=port != 55)
    order = before(site, *({"from": "pods", "to": f"{FAR[4]}:{port}/udp"} for port in (53, 54, 55)))
    site.hosts["router"].iptables("-A", "INPUT", "-p", "udp", "-j", "DROP")
    _problem, summary = after(site, order)
    assert "2 broken by this run, 1 not tried" in summary and "55/udp: the UDP port is silent" in summary


def test_a_sidecar_and_an_ended_or_missing_pod_prove_nothing(site):
    order = before(site, WEB)
    site.servers.start(site.hosts["pod1"], "127.0.0.1", 15001)
    site.hosts["pod1"].iptables("-t", "nat", "-A", "OUTPUT", "-p", "tcp", "-j", "REDIRECT", "--to-ports", "15001")
    results = [after(site, before(site, WEB))]
    site.hosts["node1"].ip("link", "del", "cali1")
    results += [after(site, order), after(site, before(site, WEB))]
    for (problem, summary), reason in zip(results, ("sidecar", "has no other", "no such pod"), strict=True):
        assert not problem and "1 not tried" in summary and reason in summary


def test_each_pool_has_a_client_and_a_pod_that_cannot_connect_is_replaced(site):
    own = site.hosts["node1"]
    with routed_pod(own, "10.244.1.130"), routed_pod(own, "10.244.1.12"):
        own.iptables("-I", "FORWARD", "-s", "10.244.1.12", "-j", "REJECT")
        order = before(site, WEB, pools=["10.244.1.0/25", "10.244.1.128/25", "198.18.0.0/24", "192.0.2.0/24"])
    assert {trial.source: trial.has_worked for trial in order.trials} == {"10.244.1.11": True, "10.244.1.130": True}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new", "is_undone"), [((1, 2), (1, 2, 3), True), ((1, 3), (3,), True),
                                                       ((1, 3), (1, 2, 3), False)])
def test_only_more_failures_undo_a_write_also_at_a_new_address(site, old, new, is_undone):
    site.services["web"].endpoints = pods(*old)
    site.write_unprotected()
    site.services["web"] = SiteService(30, 8080, pods(*new))
    order = before(site, WEB)
    site.write_unprotected()
    problem, summary = after(site, order)
    assert (bool(problem), "warning" in summary) == (is_undone, not is_undone)


def test_a_sender_that_runs_out_of_time_confirms_nothing(site):
    assert "the time was up" in after(site, before(site, WEB)._replace(seconds=0))[0]


@pytest.mark.parametrize(("endpoints", "old", "new", "is_broken"), [
    (30, Tally(240), Tally(1160, 40, True), True), (100, Tally(240), Tally(1188, 12, True), False),
    (100, Tally(240), Tally(900, 300, True), True), (8, Tally(64), Tally(189, 3, True), False),
    (3, Tally(80, 40, True), Tally(72, 48, True), False), (3, Tally(80, 40, True), Tally(40, 80, True), True)])
def test_chance_alone_breaks_no_trial(endpoints, old, new, is_broken):
    trial = ExpectedTrial("entry", TrialTarget("", FAR[4], 80, "tcp", endpoints), before=old, after=new)
    assert trial.is_broken == is_broken


def test_one_endpoint_gets_one_connection_in_each_phase_and_unchanged_ones_and_the_port_of_ansible_no_search(site):
    entries = [{**WEB, "to": "shop/inner"}, WEB]
    order = before(site, *entries, unchanged=[read_expectation("entry", WEB).text])
    assert "2 expectations: 2 work For TCP, only the handshake was tried" in " ".join(after(site, order)[1].split())
    wait_until(lambda: site.servers.clients.total() == 4, "the servers have four clients", 5)
    assert [trial.before.worked for trial in before(site, *entries).trials] == [1, 16]
    assert [trial.before.worked for trial in before(site, WEB, login_ports=[8080]).trials] == [1]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("is_cut", [False, True])
@pytest.mark.parametrize("is_new", [False, True], ids=["spare", "new pod"])
def test_another_pod_takes_the_place_of_a_source_that_has_ended(site, is_cut, is_new):
    own = site.hosts["node1"]
    with ExitStack() as stack:
        if not is_new:
            stack.enter_context(routed_pod(own, "10.244.1.5"))
        order = before(site, WEB)
        assert [(trial.source, bool(trial.spare)) for trial in order.trials] == [(pods(1)[0], not is_new)]
        site.remove_pod(1)
        site.services["web"].endpoints = pods(2)
        site.write_unprotected()
        if is_new:
            stack.enter_context(routed_pod(own, "10.244.1.5"))
        if is_cut:
            own.iptables("-I", "FORWARD", "-j", "REJECT")
        problem, summary = after(site, order)
    assert ("10.244.1.5 on node1" in problem, "1 works" in summary) == (is_cut, not is_cut), (problem, summary)


@pytest.mark.slow
def test_a_dns_server_that_has_answered_and_only_says_servfail_is_broken(site):
    codes = []
    site.servers.start(site.hosts["router"], FAR[4], 53, socket.SOCK_DGRAM,
                       answers=lambda query: query[:2] + bytes([0x81, 0x80 + codes[-1]]) + query[4:])
    for old, new, is_undone in ((0, 2, True), (3, 2, True), (2, 2, False), (2, 0, False)):
        codes.append(old)
        order = before(site, {"from": "pods", "to": f"{FAR[4]}:53/udp"})
        codes.append(new)
        assert ("got SERVFAIL after it" in after(site, order)[0]) == is_undone, (old, new)
