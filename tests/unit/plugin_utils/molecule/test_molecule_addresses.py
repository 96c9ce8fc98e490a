# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the scenario for users expects of ``node_egress`` and of the keys of a floating IP."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.in_container import TracedEnd
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.causes import find_causes
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.earlier import EarlierNode
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.export import Export
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.nodes import find_nodes
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import Settings
from support.samples.builders import running_pod
from support.samples.kept_proxy_repository import ITEMS, VARIABLES

PODS = [running_pod("billing/job-0", "node1", "10.244.1.7", "fd00::7"),
        running_pod("billing/job-1", "node1", "10.244.1.9")]
OUTSIDE = "198.19.255.254"
BILLING = {"from": "billing/*", "to": ["198.51.100.10/32"], "address": "192.0.2.50"}
MAIL = {"external": "192.0.2.25", "endpoint": "mail/smtp-0"}


def plan_of(*entries, mapping=None, pods=PODS, of_node2=(), earlier=None, **variables):
    pools = [{"cidr": cidr, "masquerade": True} for cidr in ("10.244.0.0/16", "fd00::/64")]
    variables = {**VARIABLES, "node_expect": [], "calico_nat_masq_pools": pools, "node_egress": list(entries),
                 "calico_nat_floating_ip_mappings": [{**MAIL, **(mapping or {})}], **variables}
    hosts = {"node1": variables, "node2": {**variables, **dict(of_node2)}}
    return make_plan([*ITEMS, *pods], hosts, Settings(), earlier)


def sources(plan, kind="source address"):
    """Return the source that each server must see, by the pod and the server."""
    return {(check.request["source"], check.request["to"].split()[1]): check.request["client_addresses"][0]
            for check in plan.checks.all if kind in check.kind}


def reasons(plan):
    return [reason for _check, reason in plan.checks.failed]


def test_a_node_gets_the_pods_of_an_entry_and_its_address():
    plan = plan_of(BILLING)
    assert sources(plan) == {(pod, "198.51.100.10"): "192.0.2.50" for pod in ("10.244.1.7", "10.244.1.9")}
    assert plan.places["10.244.1.7"][0] == plan.places["10.244.1.9"][0] == "node1"
    assert [plan.network[node]["addresses"]["lo"] for node in ("node1", "node2")] == [["192.0.2.50"], []]
    assert not plan.checks.failed


def test_an_entry_is_tested_with_what_earlier_ones_and_floating_ips_leave():
    plan = plan_of({"from": "billing/job-0", "address": "192.0.2.51"},
                   {**BILLING, "to": ["198.51.100.128/25"]}, {**BILLING, "to": ["198.51.100.0/24"], "address": "keep"},
                   {"from": "billing/job-0", "to": ["203.0.113.0/24"], "address": "keep"},
                   {"from": "mail/*", "address": "keep"}, mapping={"outgoing": True})
    (by_name, _to), (_pod, upper), (_pod, lower) = sources(plan)
    assert list(sources(plan).values()) == ["192.0.2.51", "192.0.2.50", "10.244.1.9"] and by_name == "10.244.1.7"
    assert int(lower.rpartition(".")[2]) < 128 <= int(upper.rpartition(".")[2])
    assert {"billing/job-0 on node1", "mail/* on node2"} in plan.checks.left_out.values()


def test_a_star_selects_the_rest_of_a_name():
    plan = plan_of({**BILLING, "from": "billing/job-*"}, pods=[*PODS, running_pod("billing/db", "node1", "10.244.1.8")])
    assert {pod for (pod, _server), seen in sources(plan).items() if seen == "192.0.2.50"} == {
        "10.244.1.7", "10.244.1.9"}


def test_keep_without_destinations_has_both_families():
    assert sources(plan_of({"from": "billing/job-0", "address": "keep"})) == {
        ("10.244.1.7", OUTSIDE): "10.244.1.7", ("fd00::7", "2001:db8:ffff:0:ffff:ffff:ffff:fffe"): "fd00::7"}


def test_a_pool_has_the_source_of_the_entry_that_covers_it():
    usual, kept = (sources(plan_of({"from": "10.244.0.0/16", "address": "keep", **to}), "masquerading")
                   for to in ({"to": ["198.51.100.128/25"]}, {}))
    assert [seen for (_pod, server), seen in usual.items() if server == OUTSIDE] == ["192.0.2.11", "192.0.2.12"]
    assert [seen == pod for (pod, server), seen in kept.items() if server == OUTSIDE] == [True, True]


def test_entries_alone_are_rules_to_test():
    plan = plan_of({"from": "10.244.0.0/16", "address": "keep"}, node_calico_nat=False)
    assert {check.host for check in plan.checks.all if "source address" in check.kind} == {"node1", "node2"}


@pytest.mark.parametrize(("entry", "options", "reason"), [
    ({**BILLING, "from": "billing/jbo-0"}, {}, "the export has no running pod billing/jbo-0"),
    ({**BILLING, "from": "mail/*"}, {"of_node2": {"node_egress": []}}, "its pods are on node2, where node_egress"),
    ({**BILLING, "from": "10.244.0.0/16"}, {}, "gives it to pods on node1, node2, but replies reach only one node")])
def test_an_entry_that_cannot_work_fails(entry, options, reason):
    [found] = reasons(plan_of(entry, **options))
    assert reason in found


def test_a_namespace_without_pods_is_named_as_left_out():
    plan = plan_of(BILLING, pods=())
    assert not plan.checks.failed and {"billing/*"} in plan.checks.left_out.values()


def test_the_containers_also_have_the_addresses_of_the_base():
    export = Export([*ITEMS, *PODS])
    [node] = find_nodes(export, {"node1": {"node_egress": [{**BILLING, "address": "192.0.2.49"}]}}, Settings())
    plan = plan_of(BILLING, earlier={"node1": EarlierNode.of(export, node)})
    assert plan.network["node1"]["addresses"]["lo"] == ["192.0.2.49", "192.0.2.50"]


def test_only_the_ports_of_a_floating_ip_are_open_although_its_pod_listens_on_all():
    plan = plan_of(mapping={"ports": [25, "53/udp", "6000-6009"]})
    requests = [check.request for check in plan.checks.all if check.subject == "192.0.2.25"]
    is_open = {request["to"].replace(" 192.0.2.25", ""): "replies_from" in request for request in requests}
    assert {port for port in is_open if is_open[port]} == {"tcp 25", "udp 53", "tcp 6000", "tcp 6009"}
    assert {"udp 25", "tcp 26", "tcp 53", "tcp 5999", "tcp 6010", "tcp 8080"} < is_open.keys()
    [pod] = [pod for pod in plan.network["node2"]["pods"] if "10.244.2.25" in pod["addresses"]]
    assert {int(port.split()[1]) for port in is_open} <= set(pod["ports"])


@pytest.mark.parametrize(("keys", "led", "seen"), [
    ({}, {}, {}), ({"announce": True}, {"192.0.2.25": True}, {}),
    ({"outgoing": "yes"}, {"192.0.2.25": False}, {("10.244.2.25", OUTSIDE): "192.0.2.25"})])
def test_the_gateway_must_ask_for_an_announced_address_and_sees_an_outgoing_one(keys, led, seen):
    plan = plan_of(mapping=keys)
    assert [plan.network[node]["led_addresses"] for node in ("node1", "node2")] == [{}, led]
    assert sources(plan, "as the source") == seen


@pytest.mark.parametrize(("source", "text"), [("10.244.1.7", "no rule sets the source for billing/*"),
                                              ("192.0.2.11", "another rule than that of billing/* sets the source")])
def test_the_cause_of_a_wrong_source_names_the_entry(source, text):
    plan = plan_of(BILLING)
    check = next(check for check in plan.checks.all if check.subject == "billing/*")
    end = TracedEnd("", source, "198.51.100.10", 8080, "a pool", "")
    [cause] = find_causes(plan, SimpleNamespace(ask=lambda *_question: [[end]]), [check]).values()
    assert cause.text.startswith(text)
