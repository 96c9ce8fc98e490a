# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan begins with one entry for each edit across the fleet, and its effects have an operator's words."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, service_loop_block
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.harness.node import node
from support.networks.change_window import FLOATING, POOL, Window
from support.samples.builders import endpoint_slice, service
from support.samples.reports import record

PROXY = {"detect_local": {"cidrs": ["10.244.0.0/16"]}, "node_name": "node1", "families": ["ipv4"],
         "nodeport_addresses": ["0.0.0.0/0"]}
LOST = "connections no longer reach an endpoint"


@pytest.fixture
def host():
    with node() as created:
        created.add_interface("eth0", ["192.0.2.11/24"])
        yield created


def run(host, **arguments):
    result = host.module(**arguments)
    assert not result.get("failed"), result["msg"]
    return result


def texts(result):
    return [change["text"] for change in result["traffic"]["changes"]]


def summary(folder, result, module="kube_nat_chains"):
    record(folder, "node1", module, **result)
    return [("; ".join([entry.head, *(effect.text for effect in entry.shown_effects)]), entry.is_loss)
            for entry in read_fleet(folder, ["node1"], {}).entries]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("dataplane", ["iptables", pytest.param("nftables", marks=pytest.mark.slow)])
def test_a_source_address_that_the_node_lacks(host, tmp_path, dataplane):
    task = {"module": calico_masq, "pools": [POOL], "families": ["ipv4"], "dataplane": dataplane}
    run(host, **task)
    planned = run(host, check=True, **task, nat_outgoing_address="192.0.2.99")
    assert texts(planned) == ["pods of the pool 10.244.0.0/16 to the outside: source the address of this node "
                              "(192.0.2.11) → source 192.0.2.99"]
    assert [warning for warning in planned["warnings"] if "192.0.2.99" in warning and "replies go elsewhere" in warning]
    assert summary(tmp_path, planned, "calico_masq") == [(
        "calico_masq: nat_outgoing_address not set → 192.0.2.99; pods of the pool 10.244.0.0/16 to the outside: the "
        "source changes from the node's address to 192.0.2.99, which the node does not have, so no replies arrive "
        "(presumed cause); Warning: the node does not have 192.0.2.99, so replies go elsewhere", True)]
    assert "(masqueraded 1)" in host.module(**task, nat_outgoing_address="192.0.2.99", refuse=["masqueraded"])["msg"]
    assert not texts(run(host, check=True, **task, nat_outgoing_address="192.0.2.11"))


def plan_of_block(host, mode, cidr):
    names = [f"web{number}" for number in range(1, 20)]
    run(host, **PROXY, mode=mode, services=[service(name, clusterIP=f"10.96.0.{name[3:]}") for name in names],
        endpoint_slices=[endpoint_slice("10.244.1.5", name=name, service_name=name) for name in names])
    run(host, module=calico_masq, pools=[POOL], families=["ipv4"])
    return run(host, check=True, module=service_loop_block, cidrs=[cidr], families=["ipv4"])


def test_blocking_the_pods_with_the_services_is_a_loss(host):
    changes = plan_of_block(host, "iptables", "10.0.0.0/8")["traffic"]["changes"]
    assert [change["loss"] for change in changes] == [True, True]
    assert changes[0]["subject"] == "blocked range 10.0.0.0/8 except its Services"
    assert changes[1]["text"].endswith("10.244.1.5:8080 100 % → dropped")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize(("cidr", "subject", "is_loss"), [
    ("10.96.0.0/12", "unused addresses and ports of the blocked range 10.96.0.0/12", False),
    ("203.0.113.0/24", "blocked range 203.0.113.0/24", True)])
def test_a_blocked_range_is_one_change(host, mode, cidr, subject, is_loss):
    planned = plan_of_block(host, mode, cidr)
    dropped = [change for change in planned["traffic"]["changes"] if "dropped" in change["effects"]]
    assert [(change["subject"], change["loss"]) for change in dropped] == [(subject, is_loss)], texts(planned)


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_a_service_loses_its_node_port_and_its_affinity(host, tmp_path, mode):
    task = {**PROXY, "mode": mode, "endpoint_slices": [endpoint_slice("10.244.1.5", "10.244.1.6")]}
    run(host, **task, services=[service(type="NodePort", sessionAffinity="ClientIP",
                                        ports=[{"name": "http", "port": 80, "nodePort": 30080}])])
    planned = run(host, check=True, **task, services=[service()])
    assert planned["traffic"]["effects"] == {"untranslated": 1, "affinity": 1}
    closed, affinity = texts(planned)
    assert closed.endswith("→ the port closes")
    assert re.search("clients keep their endpoint → .*clients do not keep their endpoint", affinity)
    assert summary(tmp_path, planned) == [
        ("Service default/web: its old values are unknown; node port 30080: removed; clients fail; "
         "10.96.0.10:80: clients no longer keep their endpoint", True)]


def test_a_new_service_without_endpoints_loses_nothing(host, tmp_path):
    run(host, **PROXY, allow_empty=True, services=[], endpoint_slices=[])
    planned = run(host, check=True, **PROXY, services=[service()], endpoint_slices=[])
    assert summary(tmp_path, planned) == [
        ("Service default/web; 10.96.0.10:80: added without endpoints, so connections are rejected", False)]


@pytest.mark.slow
def test_a_line_names_each_address_once(host, tmp_path):
    task = {**PROXY, "masquerade_all": True, "endpoint_slices": [endpoint_slice("10.244.1.5")]}
    run(host, **task, services=[service(externalIPs=["198.51.100.2", "198.51.100.3"])])
    for addresses, text in (([], "198.51.100.2:80, 198.51.100.3:80: removed; clients fail"),
                            (["198.51.100.3", "198.51.100.4"],
                             "198.51.100.2:80: removed; clients fail; 198.51.100.4:80: added")):
        planned = run(host, check=True, **task, services=[service(externalIPs=addresses)])
        assert summary(tmp_path, planned) == [(f"Service default/web: its old values are unknown; {text}", True)]


@pytest.fixture
def window(request, tmp_path):
    with ExitStack() as stack:
        yield Window(stack, tmp_path, getattr(request, "param", "iptables"))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("window", ["iptables", "nftables"], indirect=True)
def test_three_jobs_in_one_window(window):
    window.add_pods()
    lines = window.plan(["node2"], calico_nat_masq_pools=[POOL, {"cidr": "10.245.0.0/16", "masquerade": True}],
                        calico_nat_service_loop_block_cidrs=["10.96.0.0/12", "203.0.113.0/24"])
    assert lines == [
        ("blocked range 203.0.113.0/24 is added on node[1-3]; forwarded traffic to it is dropped, so pods and clients "
         "outside fail", True),
        ("floating IP 198.51.100.10: node1 → node2, pod 10.244.2.10. "
         "nothing on the nodes routes it to node2. Check that the "
         "network does", False),
        ("pool 10.245.0.0/16 is added: masqueraded on node[1-3]; its addresses no longer count as the outside. "
         "it is outside kube-proxy's cluster CIDR 10.244.0.0/16, so Services treat its pods as external clients. "
         "Only the first network of a family counts, so it must cover all pools",
         False),
        ("blocked range 10.96.0.0/12 is added on node[1-3]; unused addresses and ports are dropped, and Services keep "
         "working", False)]
    markdown, page = ((window.fleet.folder / f".nodenet/plan.{suffix}").read_text() for suffix in ("md", "html"))
    for report, details in ((window.output, "3 nodes: "), (markdown, "| nodes"), (page, "<nav")):
        beginning = report[:report.rindex(details)]
        assert "floating IP 198.51.100.10: node1 → node2" in beginning
        assert len(re.findall("(?m)^LOSS |Loss:", beginning)) == 1
    red_cards = re.findall(r'<h3>([^<]*)</h3>\s*<span class="badge harmful">', page)
    assert red_cards == ["blocked range 203.0.113.0/24"]


@pytest.mark.slow
def test_a_floating_ip_is_checked_across_the_fleet(window):
    window.add_pods()
    assert window.plan(["node1", "node2"]) == [
        (f"floating IP {FLOATING} is added: pod 10.244.2.10 on node2. 2 nodes will have it: node[1-2]", False)]
    assert window.plan([]) == [
        (f"floating IP {FLOATING} is removed from node1; {LOST}. no node of this plan will have it", True)]
    third = window.fleet.nodes["node3"]
    third.ip("route", "add", FLOATING, "via", "192.0.2.11")
    assert window.plan(["node2"]) == [
        (f"floating IP {FLOATING}: node1 → node2, pod 10.244.2.10; "
         f"{LOST} on node1. the route on node3 leads it to node1", True)]
    third.ip("route", "replace", FLOATING, "via", "192.0.2.12")
    moves = f"floating IP {FLOATING}: node1 → node2, pod 10.244.2.10"
    assert window.plan(["node2"]) == [(moves, False)]
    window.fleet.nodes["node2"].ip("link", "del", "cali1")
    assert window.plan(["node2"]) == [
        (f"{moves}. nothing shows that a pod has the address 10.244.2.10. Check that one does", False),
        (f"floating IP {FLOATING}: without effect on node2. the node has no pod at the address that it leads to",
         False)]
    assert window.plan(["node1"]) == []


@pytest.mark.slow
def test_a_floating_ip_on_nodes_with_many_routes(window):
    window.add_pods()
    routes = "".join(f"route add 172.16.{number // 250}.{number % 250} via 192.0.2.1\n" for number in range(1001))
    second, third = window.fleet.nodes["node2"], window.fleet.nodes["node3"]
    moves = f"floating IP {FLOATING}: node1 → node2, pod 10.244.2.10; {LOST} on node1"
    for host in (second, third):
        host.exec("ip", "-batch", "-", text=f"{routes}route add {FLOATING} via 192.0.2.11\n")
    assert window.plan(["node2"]) == [(f"{moves}. the route on node2 leads it to node1", True)]
    second.ip("route", "del", FLOATING)
    # The route on node3 still leads it to node1.
    assert window.plan(["node2"]) == [
        (f"{moves}. the routes on node3 are too many to check. Make sure that they lead it to node2", True)]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("window", ["nftables", "iptables"], indirect=True)
def test_the_effects_are_those_of_the_whole_run(window):
    window.plan(["node2"], calico_nat_service_loop_block_cidrs=["198.51.100.0/24"])
    markdown = (window.fleet.folder / ".nodenet/plan.md").read_text()
    assert re.search(rf"floating IP {FLOATING} from other hosts: 10.244.1.10 100 % → dropped", markdown)
    assert not re.search(rf"floating IP {FLOATING} from (anywhere|other).*→ (not translated|forwarded)", markdown)
