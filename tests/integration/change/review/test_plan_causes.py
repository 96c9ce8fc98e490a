# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Effects stand under the edits that cause them. Drift has its own entry, and a failed search hides no loss."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import CAUSES
from ansible_collections.metal.nodenet.plugins.module_utils.review import causes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import (
    OF_MISSING_EFFECTS,
    terminal_lines,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_counts
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.write import write_review
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import role_variables
from fuzz.budget import sample_size
from support.drivers.planned_windows import QuickModules
from support.drivers.planning import ForkedModules, record_plan
from support.generators.random_windows import NODE_PORT_NETWORKS, SERVICE_RANGES, Inventory
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, service
from support.samples.reports import build_result, build_service, record

USUAL = {"families": ["ipv4"], "state_dir": "/nonexistent/plan"}
WEB = service(type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": 30080}])


@pytest.fixture
def host():
    with node() as created:
        created.add_interface("eth0", ["192.0.2.11/24"])
        created.add_interface("eth1", ["172.20.0.11/24"])
        created.ip("route", "add", "default", "via", "192.0.2.1")
        yield created


def proxy(*endpoints, **options):
    return {"kube_nat_chains": {**USUAL, "node_name": "node1", "services": [WEB],
                                "endpoint_slices": [endpoint_slice(*endpoints)], **options}}


def fleet_of(plan, folder):
    record_plan(plan, folder, "node1", Gate(["losses"]))
    return only_edits(read_fleet(folder, ["node1"], {}))


def only_edits(fleet):
    """These nodes forward nothing, so no pool or floating IP is in effect. That is no edit and no cause."""
    fleet.entries = [entry for entry in fleet.entries if entry.is_loss or entry.kind not in OF_MISSING_EFFECTS]
    return fleet


def lines(fleet):
    """Return the lines of the summary without the use of losses. These nodes have no connections."""
    assert not any(entry.is_in_use for entry in fleet.entries)
    entries = [entry._replace(use=None) for entry in fleet.entries]
    return [" ".join(line.split()) for line, _is_red in terminal_lines(entries)]


def test_an_option_and_a_replica_have_their_own_effects(host, tmp_path):
    ForkedModules(host, proxy("10.244.1.5")).results(check=False)
    plan = ForkedModules(host, proxy("10.244.1.5", "10.244.1.6", nodeport_addresses=["192.0.2.0/24"])).plan()
    fleet = fleet_of(plan, tmp_path)
    assert lines(fleet) == ["LOSS ~ kube_nat_chains: nodeport_addresses [] → [192.0.2.0/24] node1",
                            "node ports close on localhost, 172.20.0.11: default/web 30080",
                            "~ Service default/web: endpoints 1 → 2 node1"]
    lacks_localnet = plan.results["kube_nat_chains"][CAUSES]["lacks_localnet"]
    plan.results["kube_nat_chains"][CAUSES] = {"unfinished": "timed out", "lacks_localnet": lacks_localnet}
    failed = fleet_of(plan, tmp_path)
    assert failed.verdict == fleet.verdict
    assert lines(failed)[:2] == ["LOSS ? unknown cause: timed out node1", lines(fleet)[1]]


def test_nftables_mode_names_the_address_that_closes(host, tmp_path):
    ForkedModules(host, proxy("10.244.1.5", mode="nftables", nodeport_addresses=["0.0.0.0/0"])).results(check=False)
    plan = ForkedModules(host, proxy("10.244.1.5", mode="nftables", nodeport_addresses=["192.0.2.0/24"])).plan()
    assert lines(fleet_of(plan, tmp_path))[1:] == ["node ports close on 172.20.0.11: default/web 30080"]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.slow
def test_node_ports_that_move_to_another_network_close_and_open(host, tmp_path, mode):
    ForkedModules(host, proxy("10.244.1.5", mode=mode, nodeport_addresses=["192.0.2.0/24"])).results(check=False)
    plan = ForkedModules(host, proxy("10.244.1.5", mode=mode, nodeport_addresses=["172.20.0.0/24"])).plan()
    fleet = fleet_of(plan, tmp_path)
    assert fleet.verdict.refused
    assert lines(fleet)[1:] == ["node ports close on 192.0.2.11: default/web 30080",
                                "node ports open on 172.20.0.11: default/web 30080",
                                "Warning: this lifts a restriction: more clients can reach default/web"]


def test_beside_a_new_mode_an_option_has_the_old_value_that_was_typed(host, tmp_path):
    def modules(mode, network):
        return ForkedModules(host, proxy("10.244.1.5", mode=mode, nodeport_addresses=[network]))

    modules("iptables", "0.0.0.0/0").results(check=False)
    entries = fleet_of(modules("nftables", "192.0.2.0/24").plan(), tmp_path).entries
    assert [entry.detail for entry in entries if "172.20.0.11" in str(entry.effects)] == [
        "nodeport_addresses [0.0.0.0/0] → [192.0.2.0/24]"]


def test_the_exceptions_of_source_ranges_end_before_the_next_clients(host, tmp_path):
    def modules(pools, **spec):
        balancer = {**service(type="LoadBalancer", allocateLoadBalancerNodePorts=False, **spec),
                    "status": {"loadBalancer": {"ingress": [{"ip": "198.51.100.130"}]}}}
        return ForkedModules(host, {**proxy("10.244.1.5", services=[balancer]),
                                    "calico_masq": {**USUAL, "pools": [{"cidr": cidr} for cidr in pools]}})

    modules(["10.244.0.0/16"]).results(check=False)
    plan = modules(["10.244.0.0/16", "10.245.0.0/16"], loadBalancerSourceRanges=["203.0.113.0/24"]).plan()
    assert "from the outside (except 203.0.113.0/24), pods of" in lines(fleet_of(plan, tmp_path))[1]


def test_drift_is_no_edit(host, tmp_path):
    ForkedModules(host, proxy("10.244.1.5")).results(check=False)
    moved = ForkedModules(host, proxy("10.244.1.6"))
    assert lines(fleet_of(moved.plan(), tmp_path)) == ["~ Service default/web: endpoints 10.244.1.5 → 10.244.1.6 node1"]
    chain = next(line.split()[1] for line in host.save("ipv4").splitlines() if "--to-destination" in line)
    host.iptables("-t", "nat", "-R", chain, "2", "-p", "tcp", "-j", "DNAT", "--to-destination", "10.244.1.9:8080")
    (entry,) = fleet_of(ForkedModules(host, proxy("10.244.1.5")).plan(), tmp_path).entries
    assert entry.kind == "drift"


def summary_of(host, folder, old, new):
    ForkedModules(host, old).results(check=False)
    return lines(fleet_of(ForkedModules(host, new).plan(), folder))


def test_a_renamed_service_has_one_entry_with_its_effects(host, tmp_path):
    def renamed(**spec):
        return proxy(services=[service("www", **spec)],
                     endpoint_slices=[endpoint_slice("10.244.1.5", service_name="www")])

    assert summary_of(host, tmp_path, proxy("10.244.1.5"), renamed(**WEB["spec"])) == [
        "~ Service default/www: name default/web → default/www node1"]
    assert summary_of(host, tmp_path, proxy("10.244.1.5"), renamed()) == [
        "LOSS ~ Service default/www: name default/web → default/www; type NodePort → ClusterIP; nodePort 30080 → none "
        "node1", "node port 30080: removed; clients fail"]


@pytest.mark.slow
def test_a_renamed_service_without_endpoints_keeps_its_frontends_and_its_policy(host, tmp_path):
    def modules(its_name, *endpoints):
        balancer = service(its_name, lb=["2001:db8:b::1"], clusterIP="fd00:96::20", ports=WEB["spec"]["ports"])
        slices = [endpoint_slice(*endpoints, service_name=its_name, address_type="IPv6")]
        return {**proxy(families=["ipv6"], services=[balancer], endpoint_slices=slices),
                **blocked(families=["ipv6"], cidrs=["fd00:96::/108"], dataplane="nftables")}

    pools = {"calico_masq": {**USUAL, "families": ["ipv6"], "dataplane": "nftables",
                             "pools": [{"cidr": "fd00:245::/48"}]}}
    shown = " ".join(summary_of(host, tmp_path, modules("web", "fd00:244::5"), {**modules("www"), **pools}))
    assert "no endpoints are left" in shown and not re.search("removed|added|Local", shown)


def test_an_effect_that_depends_on_the_order_of_tables_says_so(host, tmp_path):
    floating = {"floating_ip": {**USUAL, "mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"}]}}
    old, new = ({**proxy(endpoint("10.244.1.5", node="node1"), mode=mode), **floating}
                for mode in ("nftables", "iptables"))
    ForkedModules(host, old).results(check=False)
    (entry,) = fleet_of(ForkedModules(host, new).plan(), tmp_path).entries
    assert {"(depends on " in effect.text for effect in entry.effects if "the source changes" in effect.text} == {True}


def test_a_cluster_ip_has_no_node_port(host, tmp_path):
    new = proxy(services=[service(**{**WEB["spec"], "clusterIP": "10.96.0.11"})], mode="nftables")
    shown = summary_of(host, tmp_path, proxy("10.244.1.5", mode="nftables"), new)
    assert not [line for line in shown if ":30080" in line]


def test_a_new_name_has_no_part_in_the_effect_of_an_option(host, tmp_path):
    new = proxy(services=[service("www", **WEB["spec"])], nodeport_addresses=["192.0.2.0/24"],
                endpoint_slices=[endpoint_slice("10.244.1.5", service_name="www")])
    assert summary_of(host, tmp_path, proxy("10.244.1.5"), new)[1:] == [
        "node ports close on localhost, 172.20.0.11: default/web 30080",
        "~ Service default/www: name default/web → default/www node1"]


@pytest.mark.slow
def test_a_new_pool_and_a_filter_for_the_only_uplink_are_no_loss(host, tmp_path):
    def modules(*cidrs, **options):
        return {"calico_masq": {**USUAL, "pools": [{"cidr": cidr, "masquerade": True} for cidr in cidrs], **options}}

    host.ip("link", "del", "eth1")
    new = modules("10.244.0.0/16", "10.245.0.0/16", interface_filter="eth0")
    assert summary_of(host, tmp_path, modules("10.244.0.0/16"), new) == [
        "~ calico_masq: interface_filter not set → eth0 node1", "+ pool 10.245.0.0/16: masqueraded node1",
        "its addresses no longer count as the outside"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_the_pool_of_load_balancers_has_no_pods_but_may_have_other_hosts(host, tmp_path, mode):
    pool = {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "balancers"},
            "spec": {"cidr": "198.51.100.0/25", "allowedUses": ["LoadBalancer"]}}
    old = {**node_ports("10.244.2.5", mode=mode), **blocked(cidrs=[], calico_version="3.30")}
    new = {**old, "calico_masq": {**USUAL, "calico_version": "3.30", "pools": [pool]},
           **blocked(calico_version="3.30")}
    assert summary_of(host, tmp_path, old, new) == [
        "+ pool 198.51.100.0/25: not masqueraded node1",
        "+ blocked range 198.51.100.0/25 node1",
        "Warning: it has no cluster IPs. Its Services keep working, but other hosts in it become unreachable",
        "+ blocked range 10.96.0.0/12 node1", "unused addresses and ports are dropped, and Services keep working"]


@pytest.mark.slow
def test_a_search_that_runs_out_of_time_blames_no_edit(host, tmp_path, monkeypatch):
    monkeypatch.setattr(causes, "_TIME_LIMIT", -1)
    shown = summary_of(host, tmp_path, proxy("10.244.1.5"), proxy("10.244.1.6", nodeport_addresses=["192.0.2.0/24"]))
    assert shown[0].startswith("LOSS ? unknown cause: the search took more than")
    assert shown[-1] == "~ kube_nat_chains: nodeport_addresses [] → [192.0.2.0/24] node1"


@pytest.mark.slow
def test_a_bug_in_the_search_fails_a_test(host, tmp_path, monkeypatch):
    monkeypatch.setattr(causes, "in_order", None)
    with pytest.raises(AssertionError, match="TypeError"):
        summary_of(host, tmp_path, proxy("10.244.1.5"), proxy("10.244.1.6"))


def sticky(address, timeouts):
    return proxy(services=[service(f"web{number}", clusterIP=f"10.96.0.{number}", sessionAffinity="ClientIP",
                                   sessionAffinityConfig={"clientIP": {"timeoutSeconds": seconds}})
                           for number, seconds in enumerate(timeouts, 1)],
                 endpoint_slices=[endpoint_slice(f"{address}{number}", name=f"web{number}", service_name=f"web{number}")
                                  for number in range(1, len(timeouts) + 1)])


def test_other_endpoints_hide_no_edit(host, tmp_path):
    assert summary_of(host, tmp_path, sticky("10.244.1.", [60]), sticky("10.244.2.", [90])) == [
        "~ Service default/web1: affinity timeout 60 s → 90 s; endpoints 10.244.1.1 → 10.244.2.1 node1"]


def test_a_shared_entry_has_the_values_of_its_services(host, tmp_path):
    old = sticky("10.244.1.", [60] * 4)
    assert summary_of(host, tmp_path, old, sticky("10.244.1.", [90] * 4))[0] == (
        "~ 4 Services: affinity timeout 60 s → 90 s node1")
    assert summary_of(host, tmp_path, old, sticky("10.244.1.", [90, 90, 90, 30]))[::4] == [
        "~ 4 Services: other affinity timeout node1", "default/web4: affinity timeout 60 s → 30 s"]


def node_ports(*endpoints, policy="Local", **options):
    """Return a Service with two node ports and an address of a load balancer. Its endpoints are on another node."""
    ports = [{"name": name, "port": port, "nodePort": 30000 + port} for name, port in (("http", 80), ("https", 443))]
    spec = {"lb": [options.pop("address", "198.51.100.1")], "ports": ports, "externalTrafficPolicy": policy}
    slices = [endpoint_slice(*endpoints, name=port["name"], port_name=port["name"]) for port in ports]
    return proxy(services=[service(**spec)], endpoint_slices=slices, detect_local={"cidrs": ["10.244.0.0/16"]},
                 **options)


def blocked(**options):
    return {"service_loop_block": {**USUAL, "cidrs": ["10.96.0.0/12", "198.51.100.0/25"], **options}}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("endpoints", [[], ["10.244.2.5"]])
def test_a_switch_of_the_mode_lists_no_connections_that_keep_failing(host, tmp_path, endpoints):
    shown = summary_of(host, tmp_path, node_ports(*endpoints), node_ports(*endpoints, mode="nftables"))
    assert shown[1:] == ["node ports close on localhost: default/web 30080, 30443"][:len(endpoints)]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize("endpoints", [[], ["10.244.2.5"]])
@pytest.mark.slow
def test_node_port_addresses_only_close_ports_that_worked(host, tmp_path, mode, endpoints):
    old, new = (node_ports(*endpoints, mode=mode, nodeport_addresses=networks)
                for networks in (["192.0.2.0/24", "172.20.0.0/24"], ["192.0.2.0/24"]))
    assert summary_of(host, tmp_path, old, new)[1:] == [
        "node ports close on 172.20.0.11: default/web 30080, 30443"][:len(endpoints)]


def test_node_port_addresses_and_a_traffic_policy_have_their_own_effects(host, tmp_path):
    assert summary_of(host, tmp_path, node_ports("10.244.2.5", policy="Cluster"),
                      node_ports("10.244.2.5", nodeport_addresses=["192.0.2.0/24"]))[:3] == [
        "LOSS ~ kube_nat_chains: nodeport_addresses [] → [192.0.2.0/24] node1",
        "node ports close on localhost, 172.20.0.11: default/web 30080, 30443",
        "LOSS ~ Service default/web: externalTrafficPolicy Cluster → Local node1"]


def test_a_line_omits_the_link_local_gateway_of_pods(host, tmp_path):
    host.ip("addr", "add", "169.254.1.1/32", "dev", "eth1")
    assert summary_of(host, tmp_path, proxy("10.244.1.5"), proxy("10.244.1.5", nodeport_addresses=["192.0.2.0/24"]))[
        1:] == ["node ports close on localhost, 172.20.0.11: default/web 30080"]


def test_link_local_addresses_have_no_node_ports_to_lose(host, tmp_path):
    def modules(network):
        return proxy(families=["ipv6"], services=[service(**{**WEB["spec"], "clusterIP": "fd00:96::20"})],
                     endpoint_slices=[endpoint_slice("fd00:244::5", address_type="IPv6")], nodeport_addresses=[network])

    for address in ("2001:db8:1::11/64", "fe80::77/64"):
        host.ip("addr", "add", address, "dev", "eth0", "nodad")
    assert summary_of(host, tmp_path, modules("::/0"), modules("2001:db8:1::/64")) == [
        "~ kube_nat_chains: nodeport_addresses [::/0] → [2001:db8:1::/64] node1"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_another_action_for_blocked_ranges_is_one_edit(host, tmp_path, dataplane):
    ForkedModules(host, {**proxy("10.244.1.5"), **blocked(action="drop")}).results(check=False)
    plan = ForkedModules(host, {**proxy("10.244.1.5"), **blocked(action="reject", dataplane=dataplane)}).plan()
    shown = lines(fleet_of(plan, tmp_path))
    assert "~ service_loop_block: action drop → reject node1" in shown
    assert "connections are rejected instead of dropped" in " ".join(shown)
    plan.results["service_loop_block"][CAUSES] = {"unfinished": "timed out"}
    assert {entry.kind for entry in fleet_of(plan, tmp_path).entries} == {"option", "unknown"}
    assert not [line for line in shown if line.startswith("~ blocked")]


@pytest.mark.slow
def test_the_effects_of_a_new_address_stand_below_its_service(host, tmp_path):
    old = {**node_ports("10.244.2.5"), **blocked(action="reject")}
    new = {**node_ports("10.244.2.5", address="198.51.100.4"), **blocked(action="reject"),
           "calico_masq": {**USUAL, "pools": [{"cidr": "10.245.0.0/16"}]}}
    assert "\n".join(summary_of(host, tmp_path, old, new)).partition("Warning")[0].splitlines() == [
        "LOSS ~ Service default/web: load balancer address 198.51.100.1 → 198.51.100.4 node1",
        "198.51.100.1:443, 198.51.100.1:80: removed; clients fail", "198.51.100.4:443, 198.51.100.4:80: added",
        "+ pool 10.245.0.0/16: not masqueraded node1"]


def test_a_service_that_takes_the_address_of_another_one_has_the_effect(host, tmp_path):
    def modules(*addresses, **options):
        services = [service("app", clusterIP="10.96.0.11", externalIPs=list(addresses)),
                    service(externalIPs=["198.51.100.1"])]
        return proxy(services=services, endpoint_slices=[endpoint_slice("10.244.1.5"), endpoint_slice(
            "10.244.1.6", name="app", service_name="app")], **options)

    shown = summary_of(host, tmp_path, modules("198.51.100.1"), modules(masquerade_bit=13))
    assert shown[1:] == ["~ Service default/app: externalIPs 198.51.100.1 → none node1",
                         "198.51.100.1:80: other endpoints get the connections"]


def test_a_filter_names_its_interface_and_spares_an_endpoint_behind_another(host, tmp_path):
    masquerade = {**USUAL, "pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]}
    services = proxy("203.0.113.9", detect_local={"cidrs": ["10.244.0.0/16"]})
    ForkedModules(host, {**services, "calico_masq": masquerade}).results(check=False)
    plan = ForkedModules(host, {"calico_masq": {**masquerade, "interface_filter": "eth0"}}).plan()
    assert lines(fleet_of(plan, tmp_path)) == ["LOSS ~ calico_masq: interface_filter not set → eth0 node1",
                                               "pods that leave by eth1 are no longer masqueraded, and get no replies"]


@pytest.mark.slow
def test_a_filter_and_another_edit_of_masquerading_have_their_own_effects(host, tmp_path):
    def masquerade(second=True, **options):
        pools = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "10.245.0.0/16", "masquerade": second}]
        return ForkedModules(host, {"calico_masq": {**USUAL, "pools": pools, **options}})

    def effects(modules):
        return [[effect.text for effect in entry.effects] for entry in fleet_of(modules.plan(), tmp_path).entries]

    masquerade().results(check=False)
    assert effects(masquerade(False, interface_filter="eth0")) == [
        ["pods that leave by eth1 are no longer masqueraded, and get no replies"],
        ["its pods lose the outside, unless that has a route to them"]]
    masquerade(interface_filter="eth0").results(check=False)
    of_filter, (of_source,) = effects(masquerade(interface_filter="eth+", nat_outgoing_address="192.0.2.11"))
    assert of_filter == ["pods that leave by eth1 are now masqueraded"]
    assert of_source.endswith("the source changes from the node's address to 192.0.2.11")


@pytest.mark.slow
def test_two_edits_that_each_stop_a_connection_both_show_it(host, tmp_path):
    def modules(policy, *ranges):
        web = {**WEB, "spec": {**WEB["spec"], "externalTrafficPolicy": policy}}
        return ForkedModules(host, {
            **proxy("10.244.2.5", services=[web], detect_local={"cidrs": ["10.244.0.0/16"]}),
            "floating_ip": {**USUAL, "mappings": [{"external": "198.51.100.10", "internal": "10.244.2.6"}]},
            "service_loop_block": {**USUAL, "cidrs": ["10.96.0.0/12", *ranges]}})

    modules("Cluster").results(check=False)
    entries = fleet_of(modules("Local", "10.244.2.0/24", "203.0.113.0/24").plan(), tmp_path).entries
    effects = {entry.title: [effect.text for effect in entry.effects if effect.is_loss] for entry in entries}
    assert [title for title, texts in effects.items() if "node port 30080" in str(texts)] == [
        "blocked range 10.244.2.0/24", "Service default/web"]
    assert [text for text in effects["blocked range 10.244.2.0/24"] if "floating IP" in text and "web" not in text]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("address", ["fe80::77/64", "fd00:20::77/64"])
@pytest.mark.slow
def test_an_address_that_appears_before_the_search_blames_no_service(host, tmp_path, address):
    def modules(endpoint, **options):
        web = {**WEB, "spec": {**WEB["spec"], "clusterIP": "fd00:96::20", "clusterIPs": ["fd00:96::20"]}}
        return ForkedModules(host, proxy(families=["ipv6"], services=[web], endpoint_slices=[
            {**endpoint_slice(endpoint), "addressType": "IPv6"}], **options))

    host.ip("addr", "add", "2001:db8:1::11/64", "dev", "eth0", "nodad")
    host.ip("addr", "add", "fd00:20::11/64", "dev", "eth1", "nodad")
    modules("fd00:244::5").results(check=False)
    edited = modules("fd00:244::6", nodeport_addresses=["2001:db8:1::/64"])
    results = edited.results(check=True)
    host.ip("addr", "add", address, "dev", "eth1", "nodad")
    plan = NodePlan(edited.with_causes(results, None), None)
    (loss,) = [entry for entry in fleet_of(plan, tmp_path).entries if entry.is_loss]
    assert loss.names == ["unknown cause" if address.startswith("fd00") else "nodeport_addresses"]


@pytest.mark.seeded
@pytest.mark.slow
def test_six_edits_on_dual_stack_nodes(tmp_path):
    old, new = Inventory(ranges=set()), Inventory(ranges=set(SERVICE_RANGES), node_ports=NODE_PORT_NETWORKS[1],
                                                  interface="eth0")
    new.floating["198.51.100.10"] = "node2", "pod2-244"
    new.services["web"]["target"], new.services["shop"]["endpoint"] = 8080, "pod2-245"
    hosts = ["node1", "node2", "node3"][:sample_size(2, 3)]
    with ExitStack() as stack:
        for number, name in enumerate(hosts, 11):
            host = stack.enter_context(node())
            host.add_interface("eth0", [f"192.0.2.{number}/24", f"2001:db8:1::{number}/64"])
            host.add_interface("eth1", [f"172.20.0.{number}/24", f"fd00:20::{number}/64"])
            before, after = (QuickModules(host, {module: {**options, "state_dir": USUAL["state_dir"]}
                                                 for module, options in inventory.options(name).items()})
                             for inventory in (old, new))
            before.results(check=False)
            plan = after.plan()
            for module, result in plan.results.items():
                for option in result.get("option_changes", ()):
                    option["variable"] = role_variables(module)[option["name"]]
            record_plan(plan, tmp_path, name, Gate())
    fleet = only_edits(read_fleet(tmp_path, hosts, {}))
    shown = [*(line for line, _is_red in terminal_lines(fleet.entries)), "", *format_counts(fleet)]
    print(*shown, *write_review(fleet, tmp_path, "review", {}, {}, ()), sep="\n")
    assert len(shown) <= 25 and max(map(len, shown)) <= 120
    assert [(entry.title, entry.is_loss) for entry in fleet.entries] == [
        ("kube_nat_nodeport_addresses", True), ("calico_nat_masq_interface_filter", True),
        ("floating IP 198.51.100.10", False), ("blocked ranges 10.96.0.0/12, fd00:96::/108", False),
        ("Service default/shop", False), ("Service default/web", False)]
    for suffix in ("md", "html"):
        assert "pods that leave by eth1" in (tmp_path / f"review.{suffix}").read_text()


@pytest.mark.seeded
@pytest.mark.slow
def test_many_moved_pods_on_many_nodes_take_few_lines(tmp_path):
    result = build_result(*(build_service(f"shop/web{number}:http", f"10.96.0.{number}:80", ["10.1.0.1:80"],
                                          ["10.1.0.2:80"], ["anywhere"]) for number in range(100)))
    result["traffic"].update(count=200, effects={"endpoints": 200}, complete=False)
    result[CAUSES] = {"services": {f"shop/web{number}": ["~", [["endpoints", "10.1.0.1", "10.1.0.2"]]]
                                   for number in range(500)}}
    hosts = [f"node{number}" for number in range(1, sample_size(20, 200) + 1)]
    for name in hosts:
        record(tmp_path, name, **result)
    shown = lines(read_fleet(tmp_path, hosts, {}))
    assert shown[0] == f"~ 500 Services: endpoints 10.1.0.1 → 10.1.0.2 node[1-{len(hosts)}]"
    assert len(shown) <= 6
