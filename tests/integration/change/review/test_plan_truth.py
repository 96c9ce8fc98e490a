# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a reviewer reads in a plan is true: switches, masquerading, lost blocks and the change window."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, service_loop_block
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_table
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.page import plan_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import Node, node
from support.samples.builders import endpoint, endpoint_slice, service
from support.samples.reports import record

PROXY = {"layout": "1.37", "detect_local": {"cidrs": ["10.244.0.0/16"]}, "node_name": "node1", "families": ["ipv4"]}
BLOCK = {"module": service_loop_block, "cidrs": ["10.96.0.0/12"], "families": ["ipv4"]}
MASQ = {"module": calico_masq, "pools": [{"cidr": "10.244.0.0/16", "masquerade": True}], "families": ["ipv4"]}


@pytest.fixture
def host() -> Iterator[Node]:
    with node() as created:
        yield created


def run(host: Node, **arguments: Any) -> dict[str, Any]:
    result = host.module(**arguments)
    assert not result.get("failed"), result["msg"]
    return result


def reports(folder: Path, result: dict[str, Any]) -> tuple[str, str]:
    """Return the table and the page of a plan with this result."""
    record(folder, "node1", **result)
    fleet = read_fleet(folder, ["node1"], {})
    return "\n".join(format_table(fleet)), render_page(plan_page(fleet, {}))


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("task", [BLOCK, MASQ], ids=["block", "masquerade"])
@pytest.mark.parametrize(("old", "new"), [("iptables", "nftables"), ("nftables", "iptables")])
def test_a_switch_of_the_dataplane_is_named_without_a_stored_configuration(
        host: Node, task: dict[str, Any], old: str, new: str) -> None:
    assert "option_changes" not in run(host, check=True, **task, dataplane=old)
    run(host, **task, dataplane=old)
    planned = run(host, check=True, **task, dataplane=new)
    assert planned["option_changes"] == [{"name": "dataplane", "before": old, "after": new}]
    assert planned["traffic"]["effects"] == {}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("task", [BLOCK, MASQ], ids=["block", "masquerade"])
def test_the_table_of_a_felix_that_has_ended_still_decides_about_packets(host: Node, task: dict[str, Any]) -> None:
    run(host, **task, dataplane="nftables")
    host.exec("nft", "add chain ip calico filter-cali-INPUT")
    planned = run(host, check=True, **task, dataplane="iptables")
    assert planned["traffic"]["effects"] == {}
    assert planned["option_changes"] == [{"name": "dataplane", "before": "nftables", "after": "iptables"}]
    [warning] = planned["warnings"]
    assert warning.startswith("Calico in nftables mode is or was in use on this node (nftables table calico). Set ")
    assert warning.endswith("Only if Felix writes no rules, set takeover: true.")


@pytest.mark.seeded(cases=3)
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize(("options", "clients"), [
    ({}, "outside, this node"), ({"masquerade_all": True}, None),
    ({"detect_local": {"mode": "interface_prefix", "interface": "cali"}}, "some clients")])
def test_a_new_service_names_the_clients_that_are_masqueraded(host: Node, tmp_path: Path, mode: str,
                                                              options: dict[str, Any], clients: str | None) -> None:
    task = {**PROXY, **options, "mode": mode, "allow_empty": True}
    run(host, **task, services=[], endpoint_slices=[])
    local = endpoint("10.244.1.5", node="node1")
    planned = run(host, check=True, **{**task, "node_name": "node1"}, services=[service()],
                  endpoint_slices=[endpoint_slice(local)])
    (change,) = planned["traffic"]["changes"]
    assert change["source"] == "anywhere"
    assert [(after["masqueraded"], after.get("masqueraded_from")) for after in change["after"]] == [
        (not clients, clients)]
    label = f"masqueraded only from {clients}" if clients else "masqueraded"
    assert f'<span class="share">{label}</span>' in reports(tmp_path, planned)[1]


@pytest.mark.slow
def test_one_more_masqueraded_pod_is_named_beside_the_outside(host: Node) -> None:
    task = {**PROXY, "services": [service()], "endpoint_slices": [endpoint_slice(endpoint("10.244.1.5"))]}
    run(host, **task)
    chain = next(line.split()[1] for line in host.save("ipv4").splitlines() if "--to-destination" in line)
    host.iptables("-t", "nat", "-R", chain, "2", "-p", "tcp", "-j", "DNAT", "--to-destination", "10.244.1.9:8080")
    (change,) = run(host, check=True, **task)["traffic"]["changes"]
    assert [before["masqueraded_from"] for before in change["before"]] == ["outside, 10.244.1.5, this node"]


@pytest.mark.slow
def test_losing_calicos_block_is_listed_and_can_be_refused(host: Node, tmp_path: Path) -> None:
    run(host, **BLOCK)
    planned = run(host, check=True, **BLOCK, state="absent")
    assert planned["traffic"]["effects"] == {"unblocked": 1}
    table, page = reports(tmp_path, planned)
    assert "no longer blocked: blocked range 10.96.0.0/12" in table
    # No working traffic is lost, so nothing is red.
    assert '<span class="badge">no longer blocked</span>' in page
    assert 'harmful"' not in page
    assert "(unblocked 1)" in host.module(**BLOCK, state="absent", refuse=["unblocked"])["msg"]


def test_leaving_nftables_mode_loses_the_drop_of_unused_cluster_ips(host: Node, tmp_path: Path) -> None:
    objects = cluster(["10.244.1.5"], services=2)
    objects["items"].append({"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": "all"},
                             "spec": {"cidrs": ["10.96.0.0/12"]}})
    task = {**PROXY, "cluster": str(DrivenFleet(tmp_path, {}).write("cluster.json", objects)), "remote_src": True}
    run(host, **task, mode="nftables")
    planned = run(host, check=True, **task, mode="iptables")
    assert [(change["effects"], change["text"]) for change in planned["traffic"]["changes"]] == [
        (["unblocked"],
         "unused addresses and ports of the service range 10.96.0.0/12 from anywhere: dropped → forwarded")]


@pytest.mark.slow
def test_a_service_that_works_is_not_listed_under_a_blocked_range(host: Node) -> None:
    run(host, **PROXY, services=[service()], endpoint_slices=[endpoint_slice("192.0.2.11")])
    run(host, **BLOCK)
    run(host, **MASQ)
    texts = [change["text"] for change in run(host, check=True, **MASQ, state="absent")["traffic"]["changes"]]
    assert any("192.0.2.11" in text for text in texts)
    assert not any("blocked range" in text for text in texts)


@pytest.mark.slow
def test_a_plan_describes_the_change_window_without_secrets(host: Node, tmp_path: Path) -> None:
    probes = [{"name": "shop", "url": "https://admin:SECRET@{{ inventory_hostname }}:8443/SECRET?key=SECRET",
               "from": "controller"}, {"name": "login", "command": ["/usr/bin/curl", "-u", "admin:SECRET"]}]
    fleet = DrivenFleet(tmp_path, dict.fromkeys(("node1", "node2", "node3", "node4"), host), nodenet_probes=probes,
                        nodenet_cluster_file="cluster.json", nodenet_refuse=["dropped"], nodenet_serial=[2, "50%"])
    inventory = yaml.safe_load((tmp_path / "inventory.yml").read_text())
    hosts = inventory["all"]["children"]["nodes"]["hosts"]
    hosts["node1"].update(nodenet_commit_confirm=False, kube_nat_refuse=["unblocked"])
    hosts["node3"].update(nodenet_probes=[{"name": "later", "tcp": {"host": "{{ not_yet_known }}", "port": 1}}])
    fleet.write("inventory.yml", inventory)
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=list(hosts)))
    fleet.playbook("plan", "--limit=!node4", nodenet_strict=True).ok()
    markdown = (tmp_path / ".nodenet/plan.md").read_text()
    assert markdown.partition("## Change window\n")[2].partition("\n## ")[0].splitlines()[3:] == [
        "- Inventory: inventory.yml", "- Hosts: all", "- Limit: `!node4`",
        "- Strict: yes. The write demands a plan and a probe. It refuses losses that "
        "this plan does not show",
        "- Batches: 2, then 50%",
        "- Guard:", "  - on node[2-3]: a node rolls back unless it is confirmed within 120 seconds, or a multiple if "
        "its batch has more nodes than forks",
        "  - on node1: none. A node keeps its new rules even if a probe fails",
        "- Probes:", "  - on node[1-2]: shop: HTTPS to the node port 8443, from the controller",
        "  - on node[1-2]: login: the command curl, from the node",
        "  - on node3: unknown, because a variable is invalid or undefined in this run",
        "- Refused effects:", "  - losses by their cause (the default)", "  - dropped (nodenet_refuse)",
        "  - on node1: unblocked (kube_nat_refuse)"]
    assert "shop: HTTPS to the node port 8443" in (tmp_path / ".nodenet/plan.html").read_text()
    assert not [path for path in (tmp_path / ".nodenet").glob("plan.*") if "SECRET" in path.read_text()]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_an_interface_filter_is_a_loss_only_if_a_route_has_another_interface(host: Node, dataplane: str) -> None:
    host.add_interface("eth0", ["192.0.2.11/24"])
    host.ip("route", "add", "default", "via", "192.0.2.254")
    run(host, **MASQ, dataplane=dataplane)
    traffic = {name: run(host, check=True, **MASQ, dataplane=dataplane, interface_filter=name)["traffic"]
               for name in ("eth+", "eth0", "wlan+")}
    assert {name: (field["count"], field["losses"]) for name, field in traffic.items()} == {
        "eth+": (0, 0), "eth0": (0, 0), "wlan+": (1, 1)}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("iptables", "nftables"), ("nftables", "iptables")])
@pytest.mark.parametrize(("before", "after"), [([5], []), ([5], [6]), ([], [5])], ids=["loss", "move", "first pod"])
def test_services_with_the_same_pods_keep_their_names_in_a_change_of_all_rules(host, old, new, before, after):
    addresses = {name: [f"{prefix}{number}" for prefix in ("10.96.0.", "fd00:96::", "203.0.113.", "2001:db8::")]
                 for name, number in (("web", 20), ("shop", 21))}

    def task(mode, pods):
        return {**PROXY, "mode": mode, "families": ["ipv4", "ipv6"], "services": [
            service(name, clusterIP=ips[0], clusterIPs=ips[:2], lb=ips[2:], ipFamilies=["IPv4", "IPv6"])
            for name, ips in addresses.items()], "endpoint_slices": [
            {**endpoint_slice(*(f"{prefix}{pod}" for pod in pods), name=f"{name}-{kind.lower()}", service_name=name),
             "addressType": kind}
            for name in addresses for kind, prefix in (("IPv4", "10.244.1."), ("IPv6", "fd00:244::"))]}

    run(host, **task(old, before))
    changes = run(host, check=True, **task(new, after))["traffic"]["changes"]
    assert {(change["service"], address, change["loss"]) for change in changes
            for address in change.get("addresses") or [None]
            if any(outcome["endpoint"] for outcome in (*change["before"], *change["after"]))} == {
        (f"default/{name}:http", address, not after) for name, ips in addresses.items() for address in ips}
