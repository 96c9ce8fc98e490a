# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Without any setting, a write tries the cluster's DNS, its API server and the user's expectations."""

from __future__ import annotations

import re
import socket
import time
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps, trials
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import as_json, from_json
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials import clients
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.modules import service_loop_block
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import VerdictNotes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.batch import SenderKind, SenderTrials
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.built_in import selected_entries
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.results import (
    had_no_connection,
    summarise_trials,
    unreached_targets,
)
from support.networks.driven_site import DrivenSite, has_tried
from support.networks.path_network import FAR
from support.networks.tried_site import DEAD, SPARE, SiteService, pods, written_batches

API, DNS = "default/kubernetes", "kube-system/rke2-coredns-rke2-coredns"


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        created = DrivenSite(stack, tmp_path)
        created.services |= {API: SiteService(1, 5432, [FAR[4], FAR[6]]), DNS: SiteService(53, 53, pods(2), "UDP")}
        for address in pods(2):
            created.servers.start(created.hosts["pod2"], address, 53, socket.SOCK_DGRAM)
        created.write_unprotected()
        yield created


def by_default(site, expect=(), **variables):
    site.set(list(expect), is_demanded=False, **variables)


def found(site, *other_steps, **options):
    """Return the order with the built-in connections from a look at node1."""
    path = site.fleet.write("next.json", {"kind": "List", "items": site.objects()})
    options = {"cluster": [str(path)], "remote_src": True, "node_name": "node1", "masquerade_all": True,
               "state_dir": str(site.fleet.state_dir("node1")), **site.options["kube_nat_chains"], **options}
    result = site.hosts["node1"].run_module(steps, {
        "steps": [{"name": "kube_nat_chains", "module": "kube_nat_chains", "options": options}, *other_steps],
        "outlook": {"compares_all": False, "expectations": None, "effects": None, "is_pinned": False,
                    "built_in": {"node_names": ["node1"], "pools": []}}})
    assert not result["step_results"]["kube_nat_chains"].get("failed"), result
    return from_json(result["built_in"])._replace(seconds=60) if result["built_in"] else None


def services_in(entries):
    return [entry.expectation.target.name for entry in entries]


def tried(site, order):
    result = site.hosts["node1"].run_module(trials, {"order": as_json(order), "phase": "before"})
    return SenderTrials(SenderKind.WRITER, "node1", from_json(result["order"]), ["before"])


@pytest.mark.slow
def test_the_removal_of_another_module_keeps_the_built_in_connections(site):
    options = {"cidrs": ["198.18.0.0/24"], "state_dir": str(site.fleet.state_dir("node1"))}
    assert site.hosts["node1"].module(module=service_loop_block, **options)["changed"]
    removal = {"name": "service_loop_block", "module": "service_loop_block", "options": {**options, "state": "absent"}}
    assert services_in(found(site, removal).entries) == [API, DNS]


def test_a_look_finds_only_what_a_write_could_break(site):
    order = found(site)
    assert services_in(order.entries) == [API, DNS]
    sender = tried(site, order)
    assert [trial.has_worked for trial in sender.order.trials] == [True] * 4 and not summarise_trials([sender])
    own = [read_expectation("entry", {"from": "pods", "to": API})]
    assert services_in(selected_entries(order.entries, own, VerdictNotes())) == [DNS]
    for port, rest in (("9153", [API, DNS]), ("metrics", [API, DNS]), ("53", [API])):
        own = [read_expectation("entry", {"from": "pods", "to": f"{DNS}:{port}"})]
        assert services_in(selected_entries(order.entries, own, VerdictNotes())) == rest
    assert services_in(selected_entries(order.entries, [], VerdictNotes(accepted_services=[DNS]))) == [API]
    assert not found(site, masquerade_all=False) and not found(site, state="absent")
    site.services[DNS].endpoints = site.services[API].endpoints = []
    assert services_in(found(site).entries) == [API]
    site.remove_pod(1)
    assert not found(site)


@pytest.mark.slow
def test_connections_that_never_work_cost_one_line_and_little_time(site):
    site.hosts["pod1"].iptables("-A", "INPUT", "-j", "DROP")
    site.hosts["pod1"].iptables("-A", "INPUT", "-p", "tcp", "-j", "DROP", family="ipv6")
    site.hosts["pod1"].iptables("-A", "INPUT", "-p", "udp", "-j", "DROP", family="ipv6")
    order = found(site)
    first = tried(site, order)
    start = time.monotonic()
    later = tried(site, order._replace(hopeless=unreached_targets([first])))._replace(host="node2")
    assert time.monotonic() - start < 2.5
    assert not any(trial.has_client for trial in later.order.trials) and not had_no_connection([first])
    assert summarise_trials([first, later]) == [
        f"Not checked, because no pod could connect before the write: {API} on node[1-2] (it timed out); "
        f"{DNS} on node[1-2] (it timed out)"]


@pytest.mark.slow
def test_pods_that_cannot_be_entered_stop_nothing(site, monkeypatch):
    def refuse(*_arguments):
        raise NetfilterError("a namespace cannot be entered")

    monkeypatch.setattr(clients, "find_pods", refuse)
    [line] = summarise_trials([tried(site, found(site))])
    assert f"{API} on node1 (a namespace cannot be entered)" in line


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("way", "service"), [("apply", DNS), ("role", API)])
def test_a_dead_endpoint_gets_no_further_than_the_canary(site, way, service):
    before = site.fleet.saves()
    site.remove_pod(1)
    site.services[service].endpoints = list(DEAD.values())
    by_default(site)
    run = site.run(way)
    run.failed("rolled back node2", f"on node2 to {service} at", "worked before the write")
    assert site.fleet.saves() == before and "expectation" not in run.flat.replace("node_probe_expectations", "")


@pytest.mark.slow
def test_services_that_the_cluster_has_scaled_down_hold_back_no_other(site):
    site.services[DNS].endpoints = site.services["web"].endpoints = []
    site.services["db"].endpoints = list(SPARE.values())
    by_default(site, [{"from": "pods", "to": "shop/web", "frontend": "cluster_ip"}], node_refuse=[])
    run = site.run("role", "--limit=node1,node2").ok()
    assert sum(written_batches(run), []) == ["node1", "node2"]
    assert "1 expectation: 1 not tried" in run.flat
    assert "the cluster has no ready endpoint for it" in (site.fleet.folder / "reports/result.md").read_text()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("case", ["off", "free", "accepted"])
def test_what_is_written_without_trials(site, case):
    site.services[API].endpoints = [] if case == "accepted" else list(DEAD.values())
    by_default(site, **{"off": {"node_probe_expectations": False}, "accepted": {"nodenet_accept": [API]}}.get(case, {}))
    run = site.run("role", "--limit=node1", play={"strategy": "free"} if case == "free" else {}).ok()
    assert run.changed() and has_tried(run) == (case == "accepted")


@pytest.mark.slow
def test_the_connections_of_a_trial_do_not_count_as_use(site):
    """Otherwise a review right after a write finds its Services in use, and refuses to remove the node."""
    sender = tried(site, found(site))
    assert [trial.has_worked for trial in sender.order.trials] == [True] * 4
    site.hosts["node1"].run_module(trials, {"order": as_json(sender.order), "phase": "after"})
    for family in ("ipv4", "ipv6"):
        flows = site.hosts["node1"].exec("conntrack", "--dump", "--family", family)
        assert not re.search(r"port=(53|5432)\b", flows), flows
