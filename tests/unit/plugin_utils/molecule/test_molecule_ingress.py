# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the scenario for users expects of ``node_ingress``."""

from __future__ import annotations

from ipaddress import ip_address, ip_network
from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.in_container import TracedEnd
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.causes import find_causes
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.made_up import made_up_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.own_tasks import HostWriters, with_writers
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import Settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.variables import UNDEFINED
from support.samples.builders import endpoint, endpoint_slice, service
from support.samples.kept_proxy_repository import FLOATING_IP, ITEMS, VARIABLES

OFFICE, IN_OFFICE, PARTNER, STRANGER = "203.0.113.0/28", "203.0.113.14", "203.0.113.77", "198.19.255.254"
POD, NODE, OTHER_NODE = "10.244.1.254", "192.0.2.11", "192.0.2.12"
WEB = {"ports": [30080], "allow": [OFFICE]}


def plan_of(*entries, items=ITEMS, **variables):
    variables = {**VARIABLES, "node_expect": [], "node_ingress": list(entries), **variables}
    return make_plan(items, {"node1": variables, "node2": variables}, Settings())


def outcomes(plan, subject="ingress", host="node1"):
    """Return whether each connection must get in, by its source and destination."""
    return {(check.request["source"], check.request["to"]): "dropped" not in check.request for check in plan.checks.all
            if check.host == host and check.subject.startswith(subject) and "cluster IP" not in check.kind}


def left_out(plan, words):
    return {name for reason, names in plan.checks.left_out.items() if words in reason for name in names}


def test_an_entry_alone_is_tested_with_each_kind_of_client_at_both_ends_of_its_ports():
    plan = plan_of({"ports": ["53-55/udp"], "allow": [OFFICE]}, node_calico_nat=False)
    assert outcomes(plan) == {
        **{(STRANGER, f"udp {NODE} {port}"): port in (52, 56) for port in (52, 53, 55, 56)},
        (IN_OFFICE, f"udp {NODE} 55"): True, **{(source, f"udp {NODE} 53"): True
                                                for source in (IN_OFFICE, POD, OTHER_NODE)}}
    assert {check.sender for check in plan.checks.all if check.kind == "gets in as another node"} == {"node1", "node2"}
    assert left_out(plan, "IPv6 of node_ingress") == {"node1", "node2"}


def test_the_first_entry_decides_and_a_later_one_gets_what_is_left():
    plan = plan_of(WEB, {"ports": ["30080-30081"], "allow": [PARTNER]}, {"ports": [30081, "9/sctp"], "allow": []})
    assert outcomes(plan, "ingress 30080-").items() >= {
        (PARTNER, f"tcp {NODE} 30080"): False, (IN_OFFICE, f"tcp {NODE} 30080"): True,
        (PARTNER, f"tcp {NODE} 30081"): True}.items()
    assert outcomes(plan, "ingress 30081") == {(PARTNER, f"tcp {NODE} 30081"): True}
    assert "ingress 30081,9/sctp on node1" in left_out(plan, "overrule") & left_out(plan, "neither TCP nor UDP")


def test_a_network_is_tested_at_an_address_that_no_earlier_entry_has():
    plan = plan_of({"address": "198.51.100.128/26", **WEB}, {"address": "198.51.100.128/25", **WEB, "allow": []})
    assert outcomes(plan, "ingress 198.51.100.128/25")[STRANGER, "tcp 198.51.100.192 30080"] is False


@pytest.mark.parametrize(("allow", "gets_in"), [(["0.0.0.0/0", "2001:db8:5::/48"], {4: {True}, 6: {True, False}}),
                                                ([OFFICE, "::/0"], {4: {True, False}, 6: {True}})])
def test_without_an_export_a_host_gets_the_families_of_its_entries(allow, gets_in):
    variables = {"node_ingress": [{**WEB, "allow": allow}]}
    items = made_up_cluster({"node1": {"variables": variables, "misspelled": {}}})
    plan = make_plan(items, {"node1": variables}, Settings(is_made_up=True))
    assert {version: {result for (source, _to), result in outcomes(plan).items()
                      if ip_address(source).version == version} for version in (4, 6)} == gets_in
    assert left_out(plan, "other nodes") == {"ingress 30080 on node1"}


def test_no_client_takes_an_address_of_the_cluster_or_of_a_floating_ip():
    plan = plan_of({**WEB, "allow": ["10.244.0.0/16", OTHER_NODE, FLOATING_IP, "127.0.0.1"]})
    assert not [check for check in plan.checks.all if "allowed client" in check.kind]
    assert "ingress 30080 on node1" in left_out(plan, "only addresses of the cluster")


def test_services_and_floating_ips_get_an_allowed_client_or_expect_the_drop():
    plan = plan_of(WEB, {"address": "198.51.100.64/27", "ports": [80], "allow": []},
                   {"address": FLOATING_IP, "ports": [8080], "allow": [PARTNER]})
    assert outcomes(plan, "default/web") == {
        (IN_OFFICE, f"tcp {NODE} 30080"): True, (STRANGER, f"tcp {NODE} 30080"): False,
        (STRANGER, "tcp 198.51.100.80 80"): False}
    assert "default/web on node1" in left_out(plan, "lets none in")
    assert {check.request["to"].split()[0]: check.request["client_addresses"] for check in plan.checks.all
            if check.kind == "floating IP"} == {"tcp": [PARTNER], "udp": [STRANGER]}


def test_a_load_balancer_gets_clients_about_which_its_source_ranges_decide():
    limited = service("limited", lb=["198.51.100.81"], clusterIP="10.96.0.21",
                      loadBalancerSourceRanges=["203.0.113.0/29", "203.0.113.64/26"])
    items = [*ITEMS, limited, endpoint_slice(endpoint("10.244.1.10", node="node1"), name="limited",
                                             service_name="limited")]
    plan = plan_of({"address": "198.51.100.81", "ports": [80], "allow": [OFFICE]}, items=items)
    sources = {check.kind.removeprefix("load-balancer IP"): ip_address(check.request["source"])
               for check in plan.checks.all if check.subject == "default/limited" and "load-balancer" in check.kind}
    assert sources[""] in ip_network("203.0.113.0/29")
    assert sources[" from outside of its source ranges"] in ip_network("203.0.113.8/29")
    assert sources[" from a client that is kept out"] in ip_network("203.0.113.64/26")


def test_an_expectation_keeps_its_client_which_an_entry_can_share():
    expectations = [{"from": source, "to": "default/web", "frontend": "node_port"} for source in (PARTNER, IN_OFFICE)]
    plan = plan_of({**WEB, "allow": [PARTNER]}, node_expect=expectations)
    assert outcomes(plan, "expect") == {(source, f"tcp {NODE} 30080"): True for source in (PARTNER, IN_OFFICE)}
    assert len({check.request["from"] for check in plan.checks.all if check.request.get("source") == PARTNER}) == 1


def test_entries_that_need_facts_leave_out_all_checks_from_outside():
    plan = plan_of(WEB, **{UNDEFINED: {"node_ingress__office": "{{ ansible_facts.office }}"}})
    assert outcomes(plan) == outcomes(plan, "default/web") == {}
    assert left_out(plan, "needs facts") == {"node1", "node2"}


def test_many_entries_get_three_checks_each_and_the_rest_is_named():
    plan = plan_of(*({"ports": [f"{port}-{port + 4}"], "allow": [f"100.64.{port // 10 % 256}.0/24"]}
                     for port in range(1000, 3010, 10)))
    assert len(outcomes(plan)) == 20 * 8 + 180 * 3
    assert len(left_out(plan, "further ports")) == 2 * 180
    assert left_out(plan, "after the first 200") == {f"ingress 3000-3004 on node{number}" for number in (1, 2)}


def test_the_last_task_replaces_the_entries_of_the_inventory_and_of_earlier_tasks():
    tasks = [["ingress_filter", {"entries": [{**WEB, "ports": [port]}]}] for port in (22, 30080)]
    host = with_writers({"variables": {"node_ingress": [{**WEB, "ports": [25]}]}, "misspelled": {}},
                        HostWriters([], tasks))
    plan = make_plan(ITEMS, {"node1": host["variables"]}, Settings())
    assert {check.subject for check in plan.checks.all if check.is_of_filter} == {"ingress 30080"}


@pytest.mark.parametrize(("kind", "stop", "cause"), [
    ("is kept out", "", "no rule blocks the connections of ingress 30080"),
    ("gets in as a pod", "a rule drops it", "a rule drops it")])
def test_a_failed_check_has_a_cause(kind, stop, cause):
    plan = plan_of(WEB)
    check = next(check for check in plan.checks.all if check.kind == kind)
    containers = SimpleNamespace(ask=lambda *_words: [[TracedEnd(stop, check.request["source"], NODE, 30080, "", "")]])
    assert find_causes(plan, containers, [check])[id(check)].text == cause
