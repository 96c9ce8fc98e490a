# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the scenario for users expects of an export. tests/acceptance sends the packets."""

from __future__ import annotations

from copy import deepcopy

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule import services
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.junit import verify_cases
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan, summary
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import (
    ScenarioError,
    Settings,
    read_settings,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.variables import TRAITS
from support.drivers.proposals import running_pod
from support.samples import kept_proxy_repository as kept
from support.samples.user_repository import exported_items

ITEMS = exported_items()
CALICO = {"node_calico_nat": True}


def plan_of(variables=None, items=ITEMS, **settings):
    return make_plan(items, {"node-1": variables or {}}, Settings(**settings))


def request_of(plan, name):
    (request,) = [check.request for check in plan.checks.all if check.name == name]
    return request


def changed(kind, name, **spec):
    items = deepcopy(ITEMS)
    next(item for item in items if (item["kind"], item["metadata"]["name"]) == (kind, name))["spec"].update(spec)
    return items


@pytest.fixture(scope="module")
def plan():
    return plan_of(CALICO)


@pytest.mark.parametrize(("name", "expected"), [
    ("shop/cart: cluster IP from a pod, udp 10.96.1.1 443",
     {"replies_from": ["10.244.0.20 3443", "10.244.2.20 3443"], "client_addresses": ["10.244.1.254"]}),
    ("shop/cart: node port, tcp 172.18.0.11 31080",
     {"replies_from": ["10.244.1.20 3000"], "client_addresses": ["198.19.255.254"]}),
    ("default/kubernetes: cluster IP from a pod, tcp 10.96.0.1 443", {"client_addresses": None}),
    ("default/internal-local: cluster IP from the node, tcp 10.96.0.86 80", {"replies_from": ["10.244.1.11 8080"]}),
    ("default/local-elsewhere: load-balancer IP, tcp 203.0.113.83 80", {"dropped": True}),
    ("default/ranges: load-balancer IP, tcp 2001:db8:5::81 80", {"source": "2001:db8::100"}),
    ("default/ranges: load-balancer IP from outside of its source ranges, tcp 203.0.113.81 80", {"dropped": True}),
    ("default/sticky: node port, tcp fd00:172:18::11 30084", {"one_server": True}),
    ("default/retired: external IP, tcp 198.51.100.99 80", {"refused": True}),
    ("default/retired: cluster IP from a pod, tcp 10.96.0.99 80", {"blocked": True}),
    ("10.244.0.0/16: masquerading, tcp 198.19.255.254 8080", {"client_addresses": ["172.18.0.11"]}),
    ("10.245.0.0/16: no masquerading, tcp 198.19.255.254 8080", {"client_addresses": ["10.245.255.254"]}),
    ("198.51.100.10: floating IP, udp 198.51.100.10 8080", {"replies_from": ["10.244.1.13 8080"]}),
    ("10.96.0.0/16: blocked range, tcp 10.96.255.254 9", {"dropped": True}),
])
def test_expectations_follow_from_the_export(plan, name, expected):
    assert {key: request_of(plan, name).get(key) for key in expected} == expected


def test_variables_that_can_break_a_service_do_not_change_what_is_expected(plan):
    broken = plan_of({**CALICO, "node_name": "node-2", "node_families": ["ipv4"], "kube_nat_allowed_external_ips": [],
                      "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": False}]})
    assert broken.checks.all == plan.checks.all


def test_inline_data_and_options_of_calico_are_checked():
    plan = plan_of({**CALICO, "calico_nat_masq_pools": [{"cidr": "10.246.0.0/16", "masquerade": True}],
                    "calico_nat_masq_interface_filter": "bond+", "calico_nat_service_loop_block_cidrs": "10.99.0.0/24",
                    "calico_nat_floating_ip_mappings": [{"external": "198.51.100.11", "internal": "10.244.1.77"}]},
                   changed("FelixConfiguration", "default", natOutgoingAddress="192.0.2.7",
                           serviceLoopPrevention="Reject"))
    assert request_of(plan, "10.246.0.0/16: masquerading, tcp 198.19.255.254 8080")["client_addresses"] == ["192.0.2.7"]
    assert request_of(plan, "10.99.0.0/24: blocked range, tcp 10.99.0.254 9")["refused"]
    assert request_of(plan, "198.51.100.11: floating IP, tcp 198.51.100.11 8080")["replies_from"] == [
        "10.244.1.77 8080"]
    assert plan.network["node-1"]["links"][0]["name"] == "bond0"


def test_an_allowed_client_is_outside_of_the_cluster():
    plan = plan_of(items=changed("Service", "ranges", loadBalancerSourceRanges=["10.244.0.0/16", " 10.244.0.0/15"]))
    assert plan.checks.left_out["source ranges that have only addresses of the cluster"] == {"default/ranges"}


def test_limits_keep_different_services_and_are_reported(monkeypatch):
    web = next(item for item in ITEMS if item["metadata"]["name"] == "web")
    copies = [{**web, "metadata": {"namespace": "a", "name": f"copy-{number}"},
               "spec": {"clusterIP": f"10.96.9.{number}", "ports": [{"port": 80}]}} for number in range(1, 50)]
    plan = plan_of(items=ITEMS + copies, max_services=13, skip=["default/dns", "default/web: node port*"])
    assert {"shop/cart", "default/web", "a/copy-1"} <= {check.subject for check in plan.checks.all}
    text = "\n".join(summary(plan))
    assert "Services beyond max_services (13): a/copy-" in text
    assert "by the setting skip: default/dns, default/web: node port, tcp 172.18.0.11 30080" in text
    assert "masquerading, because neither their list nor node_calico_nat is set: node-1" in text
    monkeypatch.setattr(services, "MAX_ENDPOINTS", 7)
    assert "default/web" in plan_of().checks.left_out["Services beyond the limit of 7 endpoints"]


def test_hosts_of_different_groups_are_chosen_first():
    hosts = {"a": {"ansible_host": "172.18.0.11", "group_names": ["workers"]}, "bastion": {},
             "node-2.example.org": {"group_names": ["workers"]}, "c": {"node_name": "control-1"}}
    assert [(node.host, node.name) for node in make_plan(ITEMS, hosts, Settings()).nodes] == [
        ("a", "node-1"), ("c", "control-1")]


def workers(count):
    """Return an export with more Nodes, and hosts whose variables differ only in their own names and addresses."""
    addresses = {f"work-{number}": f"172.18.9.{number}" for number in range(1, count + 1)}
    nodes = [{"kind": "Node", "metadata": {"name": name},
              "status": {"addresses": [{"type": "InternalIP", "address": address}]}}
             for name, address in addresses.items()]
    return ITEMS + nodes, {name: {"node_name": name, "node_addresses": [address], "ansible_host": address}
                           for name, address in addresses.items()}


def test_each_set_of_variables_gets_a_container():
    items, hosts = workers(9)
    assert len(make_plan(items, hosts, Settings()).nodes) == 2
    hosts["work-5"]["kube_nat_mode"] = "nftables"
    hosts["work-7"]["kube_nat_nodeport_addresses"] = ["10.0.0.0/24"]
    hosts["work-9"]["node_name"] = "work-8"
    plan = make_plan(items, hosts, Settings())
    assert [node.host for node in plan.nodes] == ["work-1", "work-5", "work-7", "work-9"]
    assert "  hosts with the same variables: work-2, work-3, work-4, work-6, work-8" in summary(plan)
    assert not plan.hosts.untested


def test_a_variable_with_many_values_does_not_use_up_the_containers():
    items, hosts = workers(30)
    for position, variables in enumerate(hosts.values()):
        variables["node_labels"] = {"rack": str(position % 15)}
    hosts["work-16"]["kube_nat_masquerade_bit"] = 3
    plan = make_plan(items, hosts, Settings())
    assert len(plan.nodes) == 6
    assert "work-16" in [node.host for node in plan.nodes]
    printed = "\n".join(summary(plan)).replace(":", ",")
    assert len(plan.hosts.untested) > 8
    assert all(f" {host}," in printed for host in plan.hosts.untested)


@pytest.mark.parametrize(("settings", "cause"), [({"max_hosts": 1}, "max_hosts"),
                                                 ({"hosts": ["work-1"]}, "the setting hosts")])
def test_hosts_whose_variables_are_not_tested_are_named(settings, cause):
    items, hosts = workers(5)
    hosts["work-3"]["kube_nat_mode"] = "nftables"
    hosts["work-4"]["node_kube_nat"] = False
    hosts["work-5"]["node_state"] = "absent"
    plan = make_plan(items, {**hosts, "database": {}, "localhost": {}}, Settings(**settings))
    assert not plan.checks.failed
    assert list(summary(plan))[-4:] == [
        "Hosts whose variables were validated, but not tested with packets:", "  database: no Node in the export",
        f"  work-3: different from work-1 in kube_nat_mode, and left out by {cause}",
        "  work-4, work-5: no rules, because of node_kube_nat or node_state"]
    assert {case.host: case.outcome for case in verify_cases(plan, []) if case.host.endswith(": variables")} == {
        "work-2: variables": "", **{f"{host}: variables": "skipped" for host in plan.hosts.untested}}


@pytest.mark.parametrize("difference", [
    {"policy": "DROP"}, {"play 2 (edge)": {}}, {"id": "off"}, {"id": 8080}, {"id": "172.18.9.1"},
    {"bmc": {"address": "10.9.0.17", "forward": False}}, {"trusted": "172.18.99.17/32"}])
def test_other_variables_count_unless_they_identify_a_host(difference):
    items, hosts = workers(30)
    for number, (host, variables) in enumerate(hosts.items(), 1):
        variables[TRAITS] = {"id": number, "fqdn": f"{host}.example.org", "members": list(hosts),
                             "bmc": {"address": f"10.9.0.{number}", "forward": True},
                             "trusted": f"172.18.9.{number}/24", "hosts_file": "\n".join(hosts),
                             "peers": [{"name": peer, "weight": 1} for peer in hosts]}
    plan = make_plan(items, hosts, Settings())
    assert len(plan.hosts.same_as) == 28
    assert not make_plan(items, hosts, Settings(max_hosts=1)).hosts.untested
    assert "  differences in values that seem to identify a host: bmc, id" in summary(plan)
    hosts["work-17"][TRAITS].update(difference)
    plan = make_plan(items, hosts, Settings())
    assert [node.host for node in plan.nodes] == ["work-1", "work-17"]
    assert list(make_plan(items, hosts, Settings(max_hosts=1)).hosts.untested) == ["work-17"]


def test_a_host_without_rules_gets_no_container():
    items, hosts = workers(2)
    hosts["work-1"]["node_kube_nat"] = False
    assert [node.host for node in make_plan(items, hosts, Settings()).nodes] == ["work-2"]


@pytest.mark.parametrize(("hosts", "settings", "message"), [
    ({"node-1": {}}, {"skip": ["*"]}, "nothing to test on node-1"),
    ({"node-1": {"node_kube_nat": "no"}}, {}, "nothing to test on node-1"),
    ({"other": {}, "localhost": {"node_name": "node-1"}}, {}, "nothing can be tested"),
    ({"node-1": {}}, {"hosts": ["node1"]}, "node1 is not a remote host"),
    ({"other": {}}, {"hosts": ["other"]}, "other has no Node"),
])
def test_a_plan_that_tests_nothing_is_an_error(hosts, settings, message):
    with pytest.raises(ScenarioError, match=message):
        make_plan(ITEMS, hosts, Settings(**settings))


def test_names_that_go_into_commands_are_checked():
    with pytest.raises(ScenarioError, match="'eth0; true', is not the name of an interface"):
        plan_of(CALICO, changed("FelixConfiguration", "default", iptablesNATOutgoingInterfaceFilter="eth0; true"))
    with pytest.raises(ScenarioError, match=r"metadata\.name is not a valid name"):
        plan_of(items=[*ITEMS, {"kind": "Node", "metadata": {"name": "{{ 1 }}"}}])


@pytest.mark.parametrize(("text", "message"), [
    ("", "must be a dictionary"), ("cluster: .", "inventory is missing"),
    ("{inventory: ., cluster: gone.json}", "cluster: .*gone.json does not exist"),
    ("{inventory: ., cluster: ., host: [a]}", "host. Supported"),
    ("{inventory: ., cluster: ., max_hosts: 0}", "max_hosts: 0 is not a positive number"),
])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_wrong_settings_are_named(tmp_path, text, message, encoding):
    (tmp_path / "settings.yml").write_text(text, encoding=encoding)
    with pytest.raises(ScenarioError, match=message):
        read_settings(tmp_path / "settings.yml", tmp_path)


@pytest.mark.parametrize(("internal", "has_all_pods", "reason"), [
    ("10.244.1.111", True, "no Pod of the export has that address"), ("10.224.1.11", False, "is in no IP pool"),
    ("10.244.1.111", False, ""), ("10.244.1.77", True, "")])
def test_a_floating_ip_needs_a_pod_as_far_as_the_export_tells(internal, has_all_pods, reason):
    items = [item for item in ITEMS if item["kind"] != "Pod"]
    namespaces = {item["metadata"].get("namespace") or "default" for item in items} if has_all_pods else ()
    items += [running_pod("pod", "app", "10.244.1.77", "node-1", namespace=namespace) for namespace in namespaces]
    variables = {**CALICO, "calico_nat_floating_ip_mappings": [{"external": "198.51.100.11", "internal": internal}]}
    if reason:
        with pytest.raises(ScenarioError, match=f"198.51.100.11 leads to {internal}, but .*{reason}"):
            plan_of(variables, items)
    plan = plan_of(variables, items, skip=["198.51.100.11"] if reason else [])
    assert any(check.subject == "198.51.100.11" for check in plan.checks.all) != bool(reason)


@pytest.mark.parametrize(("variables", "reason"), [
    ({"kube_nat_nodeport_addresses": ["192.0.2.0/24"]}, "none of the Node's addresses 172.18.0.11"),
    ({"node_state": "absent"}, "the node has ready endpoints of default/"),
    ({"calico_nat_masq_pools": [{"cidr": "10.244.0.0/16"}]}, "are in no pool"),
    ({"calico_nat_floating_ip_mappings": [{"external": "203.0.113.7", "internal": "10.244.2.11"}]}, "a pod of node-2"),
    ({"node_expect": [{"from": "pods", "to": "default/wep", "works": False}]}, "no Service default/wep"),
    ({"node_expect": [{"from": "pods", "to": "outside", "via": "edg"}]}, "has no host or group edg"),
    ({"node_expect__edge": [{"from": "node-1", "to": "outside"}]}, "node-1, which has no container")])
def test_a_mistake_fails_also_on_a_host_without_a_container(variables, reason):
    plan = make_plan(ITEMS, {"node-1": {**CALICO, **variables}, "node-2": CALICO}, Settings(hosts=["node-2"]))
    [(check, text)] = plan.checks.failed
    assert check.host == "node-1" and reason in text
    assert [case.outcome for case in verify_cases(plan, plan.checks.failed)].count("failure") == 1


@pytest.mark.parametrize("variables", [{"calico_nat_service_loop_block_cidrs": ["10.244.0.0/24"]},
                                       {"node_expect": [{"from": "control-1", "to": "outside"}]}])
def test_a_host_on_which_a_variable_has_another_effect_gets_a_container(variables):
    def chosen(values):
        plan = make_plan(ITEMS, dict.fromkeys(["control-1", "node-1", "node-2"], values), Settings())
        return [node.host for node in plan.nodes]

    assert "control-1" in chosen(variables) and "control-1" not in chosen({})


def test_a_range_that_blocks_the_clients_of_a_load_balancer_does_not_remove_their_check():
    plan = plan_of({**CALICO, "calico_nat_service_loop_block_cidrs": ["2001:db8::/64"]})
    assert request_of(plan, "default/ranges: load-balancer IP, tcp 2001:db8:5::81 80")["source"] == "2001:db8::100"


@pytest.mark.parametrize(("entry", "sent"), [
    ({"from": "pods", "to": "10.50.0.0/24:5432"}, ["tcp 10.50.0.1 5432", "tcp 10.50.0.254 5432"]),
    ({"from": "11.0.0.0/8", "to": "nodes:22"}, ["tcp 172.18.0.11 22"] * 2),
    ({"from": "outside", "to": "default/dns", "works": False, "frontend": "load_balancer"}, [])])
def test_networks_nodes_and_unexposed_services_mean_what_they_do_in_a_review(entry, sent):
    checks = plan_of({"node_expect": [{**entry, "name": "own"}]}).checks
    assert [check.request["to"] for check in checks.all if check.subject == "expect:own"] == sent
    assert not checks.failed


def test_an_external_name_is_left_out():
    name = {"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "a", "name": "db"},
            "spec": {"type": "ExternalName"}}
    checks = plan_of({"node_expect": [{"from": "pods", "to": "a/db", "name": "db"}]}, [*ITEMS, name]).checks
    assert not checks.failed and {"expect:db"} in checks.left_out.values()


def kept_proxy_plan(items=kept.ITEMS, **variables):
    return make_plan(items, dict.fromkeys(["node1", "node2"], {**kept.VARIABLES, **variables}), Settings())


def test_services_are_checked_on_hosts_that_keep_kube_proxy():
    plan = kept_proxy_plan()
    assert {"expectation", "masquerading", "floating IP", "blocked range", "cluster IP from a pod",
            "load-balancer IP"} <= {check.kind for check in plan.checks.all if check.host == "node2"}
    assert [node.host for node in plan.with_stand_in] == ["node1", "node2"]
    assert "  the real kube-proxy, for which rules from the export stand in: node1, node2" in summary(plan)
    assert not plan.checks.failed


def test_an_export_without_services_needs_no_stand_in_for_kube_proxy():
    plan = kept_proxy_plan([item for item in kept.ITEMS if item["kind"] in ("Node", "Pod")], node_expect=[])
    assert not plan.with_stand_in
    assert "  Services, because node_kube_nat is false: node1, node2" in summary(plan)


def test_the_stand_in_for_kube_proxy_is_not_enough_to_pass():
    with pytest.raises(ScenarioError, match="nothing to test on node1"):
        make_plan(kept.ITEMS, {"node1": {"node_kube_nat": False, **CALICO}}, Settings())
    assert not kept_proxy_plan(node_calico_nat=False).with_stand_in


def test_a_floating_ip_for_a_misspelled_pod_fails():
    plan = kept_proxy_plan(calico_nat_floating_ip_mappings=[{"external": kept.FLOATING_IP, "endpoint": "mail/smpt-0"}])
    assert {reason for _check, reason in plan.checks.failed} == {
        "the export has no running pod mail/smpt-0 with such an address"}


@pytest.mark.parametrize("lacking", [{"calico_nat_floating_ip_mappings": []}, {"calico_nat_floating_ip": False}])
def test_a_floating_ip_fails_if_the_host_of_its_pod_lacks_the_mapping(lacking):
    def reasons(host):
        hosts = {"node1": kept.VARIABLES, "node2": kept.VARIABLES, host: {**kept.VARIABLES, **lacking}}
        return [reason for check, reason in make_plan(kept.ITEMS, hosts, Settings()).checks.failed
                if check.kind == "floating IP"]

    assert reasons("node2") == ["its pod mail/smtp-0 is on node2, whose inventory lacks the mapping"]
    assert not reasons("node1")


@pytest.mark.parametrize("external", [kept.FLOATING_IP, "198.51.100.11"])
def test_an_expectation_for_a_floating_ip_is_sent_whatever_the_mapping_says(external):
    plan = kept_proxy_plan(
        calico_nat_floating_ip_mappings=[{"external": external, "endpoint": "mail/smtp-0"}],
        node_expect=[{"name": "mail", "from": "outside", "to": f"{kept.FLOATING_IP}:25", "reaches": "mail/smtp-0"}])
    assert request_of(plan, f"expect:mail: expectation, tcp {kept.FLOATING_IP} 25")["replies_from"] == [
        "10.244.2.25 25"]
