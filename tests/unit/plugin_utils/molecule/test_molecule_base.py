# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The hosts that a change gives a container, and how failures are shown."""

from __future__ import annotations

import runpy
from collections import Counter

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checks import FailureCause
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.earlier import EarlierNode
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.export import Export
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.nodes import find_nodes
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import failures, make_plan, summary
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.sending import _adapt_to_programs
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError, Settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.variables import TRAITS
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, running_pod, service
from support.samples.user_repository import TOP

HOSTS = {f"node{number}": {"node_calico_nat": True, "calico_nat_floating_ip_mappings": []} for number in range(1, 6)}
ITEMS = [*({**kubernetes_node(host), "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{at}"}]}}
           for at, host in enumerate(HOSTS, 1)),
         service(), endpoint_slice(endpoint("10.244.1.5", node="node1"), endpoint("10.244.2.5", node="node2"))]


def edited(host, **variables):
    return {**HOSTS, host: {**HOSTS[host], **variables}}


def plan_of(before, after, old_items=ITEMS, items=ITEMS, **settings):
    export = Export(old_items)
    earlier = {node.name: EarlierNode.of(export, node) for node in find_nodes(export, before, Settings())}
    return make_plan(items, after, Settings(**settings), earlier)


@pytest.mark.parametrize(("before", "after", "hosts"), [
    (HOSTS, HOSTS, ["node1"]), (HOSTS, edited("node4", kube_nat_mode="nftables"), ["node4"]),
    (edited("node4", kube_nat_mode="nftables"), HOSTS, ["node4"]),
    (HOSTS, edited("node4", node_state="absent"), ["node1", "node4"]),
    (dict(list(HOSTS.items())[:4]), HOSTS, ["node1", "node5"]), (HOSTS, dict(list(HOSTS.items())[:4]), ["node1"])])
def test_a_changed_host_gets_a_container_first(before, after, hosts):
    plan = plan_of(before, after, max_hosts=1)
    assert [node.host for node in plan.nodes] == hosts
    assert set(plan.hosts.same_as.values()) <= {"node1"}


@pytest.mark.parametrize(("was_on", "is_on", "sentence"), [
    (False, True, "will write the Services on node1 instead of kube-proxy, because node_kube_nat"),
    (True, False, "leaves the Services on node1 to kube-proxy, because node_kube_nat"),
    (False, False, ""), (True, True, "")])
def test_each_side_has_kube_proxy_where_its_variables_keep_it(was_on, is_on, sentence):
    pools = [{"cidr": "10.244.0.0/16", "masquerade": True}]
    plan = plan_of(*(edited("node1", node_kube_nat=switch, calico_nat_masq_pools=pools) for switch in (was_on, is_on)))
    assert ("node1" in plan.earlier_stand_ins, "node1" in plan.stand_ins) == (not was_on, not is_on)
    assert [sentence in text for text in plan.writer_changes] == ([True] if sentence else [])


def test_a_kube_proxy_that_is_replaced_has_the_options_of_the_base():
    plan = plan_of(edited("node1", node_kube_nat=False, kube_nat_mode="nftables"), HOSTS)
    assert plan.earlier_stand_ins["node1"]["mode"] == "nftables"


def test_a_named_pod_that_moves_changes_both_hosts():
    mappings = [{"external": "198.51.100.10", "endpoint": "mail/smtp-0"}]
    hosts = {host: {**own, "calico_nat_floating_ip_mappings": mappings} for host, own in HOSTS.items()}
    exports = [[*ITEMS, running_pod("mail/smtp-0", f"node{at}", f"10.244.{at}.9")] for at in (3, 4)]
    plan = plan_of(hosts, hosts, *exports, max_hosts=2)
    assert [check.host for check in plan.checks.all if check.kind == "floating IP"] == ["node4"] * 2
    assert not plan.moved_away and "10.244.3.9" not in plan.places
    assert {name: [pod["addresses"] for pod in description["pods"] if pod["name"] == "endpoints"]
            for name, description in plan.earlier_network.items()} == {"node3": [["10.244.3.9"]], "node4": [[]]}
    assert plan_of(hosts, hosts, *exports, max_hosts=1).moved_away == {"198.51.100.10": "node4"}
    assert "node4" in [node.host for node in make_plan(exports[1], hosts, Settings()).nodes]
    assert "no running pod mail/smtp-0" in make_plan(ITEMS, hosts, Settings()).checks.failed[0][1]


@pytest.mark.parametrize(("before", "after", "hosts", "nodes", "is_accepted"), [
    ({}, {}, HOSTS, ["node2"], True), ({}, {}, edited("node1", calico_nat_masq=False), ["node2"], True),
    ({}, {}, HOSTS, [], False), ({}, {}, HOSTS, ["node1"], False),
    ({}, {"loadBalancerSourceRanges": ["203.0.113.0/24"]}, HOSTS, ["node2"], False),
    ({}, {}, edited("node1", kube_nat_masquerade_all=True), ["node2"], False),
    *((spec, spec, HOSTS, ["node2"], False) for spec in (
        {"healthCheckNodePort": None}, {"internalTrafficPolicy": "Local"}, {"externalIPs": ["198.51.100.2"]}))])
def test_only_a_health_check_makes_it_harmless_that_pods_leave_a_node(before, after, hosts, nodes, is_accepted):
    def items(spec, names):
        local = {"lb": ["198.51.100.1"], "externalTrafficPolicy": "Local", "healthCheckNodePort": 31000, **spec}
        return [*ITEMS[:5], service(**local),
                endpoint_slice(*(endpoint(f"10.244.{name[-1]}.5", node=name) for name in names))]

    plan = plan_of(HOSTS, hosts, items(before, ["node1", "node2"]), items(after, nodes))
    assert (plan.left_by_pods.get("node1") == ["default/web"]) == is_accepted


def test_an_endpoint_on_the_host_network_is_tested_or_named():
    items = [*ITEMS, endpoint_slice(endpoint("192.0.2.5", node="node5"), name="agent")]
    hosts = {host: {TRAITS: {}} for host in HOSTS}
    assert "node5" in [node.host for node in make_plan(items, hosts, Settings()).nodes]
    assert "default/web on node5" in "".join(summary(make_plan(items, hosts, Settings(hosts=["node1"]))))


def test_a_node_whose_only_port_belongs_to_a_program_does_not_pass():
    ports = [{"name": "ntp", "protocol": "UDP", "port": 123}]
    ntp, servers = service(), endpoint_slice(endpoint("192.0.2.1", node="node1"), endpoint("192.0.2.2", node="node2"))
    ntp["spec"].update(ports=ports, internalTrafficPolicy="Local")
    plan = make_plan([*ITEMS[:5], ntp, {**servers, "ports": ports}], {"node1": {}, "node2": {}},
                     Settings(hosts=["node1", "node2"]))
    with pytest.raises(ScenarioError, match="nothing to test on node2, because .* udp 192.0.2.2 123"):
        _adapt_to_programs(plan, {"udp 192.0.2.2 123"})


def test_failures_with_one_cause_stand_once():
    checks = make_plan(ITEMS, HOSTS, Settings()).checks.all
    causes = {id(check): FailureCause("node2", "dropped by a rule") for check in checks[1:]}
    text = "\n".join(failures([(check, "timed out 1") for check in checks], causes))
    assert text.count("timed out") == 2 and text.count("on node2, dropped by a rule") == 1 and "2 more FAILED" in text


@pytest.mark.parametrize(("servers", "error", "passes"), [
    ([], ["timed out"], True), ([], ["refused"], True), ([], ["time to live expired"], False), (["any"], [], False)])
def test_an_unused_address_must_neither_loop_nor_reply(servers, error, passes):
    packets = runpy.run_path(str(TOP / "playbooks/molecule/containers/files/packets.py"))
    result = packets["Result"](Counter(servers), set(), set(), Counter(error))
    assert packets["is_expected"]({"no_reply_from": []}, result) == passes
