# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A new node gets the options that kube-proxy had on the other nodes."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import write_runtime_file
from support.harness.node import node
from support.networks.small_fleet import SmallFleet
from support.samples.builders import endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow
HOSTS = ("node1", "node2", "node3")
LIMITED = {"nodeport_addresses": ["192.0.2.0/24"], "masquerade_all": True}


@pytest.fixture
def fleet(tmp_path):
    with ExitStack() as stack:
        nodes = {name: stack.enter_context(node()) for name in HOSTS}
        items = [service(), {**endpoint_slice(), "endpoints": [{"addresses": ["10.48.0.5"], "nodeName": "node2"}]}]
        for index, (name, host) in enumerate(nodes.items(), 1):
            host.add_interface("eth0", [f"192.0.2.1{index}/24", f"203.0.113.{index}/32"])
            items.append(kubernetes_node(name, addresses=[{"type": "InternalIP", "address": f"192.0.2.1{index}"}],
                                         version="v1.34.3"))
        fleet = SmallFleet(tmp_path, nodes, node_cluster=str(tmp_path / "cluster.json"), node_prerequisites=False,
                           persistence_units="never", node_name="{{ inventory_hostname }}", node_families=["ipv4"])
        fleet.write("cluster.json", {"kind": "List", "items": items})
        yield fleet


def had_kube_proxy(fleet, name, **options):
    host = fleet.nodes[name]
    assert host.module(cluster=str(fleet.folder / "cluster.json"), remote_src=True, node_name=name, **options,
                       detect_local={"cidrs": ["10.48.0.0/16"]})["changed"]
    for kind in ("origins", "explicit", "input"):
        host.run_inside(lambda kind=kind: write_runtime_file(f"{kind}-kube_nat_chains", {}))


def run(fleet, *options, keywords=(), **variables):
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"],
                              **dict(keywords)}])
    return fleet.run("site.yml", *options, **variables)


def open_addresses(fleet, name):
    """Return the addresses of the jumps to the node ports; ``all`` for one without a limit."""
    jumps = [line.split() for line in fleet.nodes[name].save("ipv4").splitlines()
             if line.startswith("-A KUBE-SERVICES ") and line.endswith("-j KUBE-NODEPORTS")]
    return [words[3] if words[2] == "-d" else "all" for words in jumps]


def test_a_limited_run_reads_the_other_nodes_and_writes_what_was_reviewed(fleet):
    had_kube_proxy(fleet, "node3", **LIMITED)
    before = fleet.nodes["node3"].rules()
    review = run(fleet, "--check", nodenet_dir="reports").ok()
    assert "from other nodes: masquerade_all true, " in review.flat
    assert "nodeport_addresses [192.0.2.0/24" in review.flat
    run(fleet, "--limit=node1", nodenet_plan="reports/review.json").ok()
    assert open_addresses(fleet, "node1") == ["192.0.2.11/32"]
    assert fleet.nodes["node3"].rules() == before
    assert "KUBE" not in fleet.nodes["node2"].save("ipv4")
    again = run(fleet, "--limit=node1").ok()
    assert "changed=0" in again.stdout and "other nodes" not in again.stdout
    assert fleet.playbook("verify", "--limit=node1", nodenet_connect=False).text.count("drift") == 0


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("keywords", [{"serial": 1}, {"strategy": "free"}])
def test_a_node_that_comes_first_gets_the_mode_of_a_later_one(fleet, keywords):
    had_kube_proxy(fleet, "node3", mode="nftables", masquerade_bit=20)
    run(fleet, "--limit=node1,node3", keywords=keywords).ok()
    for name in ("node1", "node3"):
        assert "0x00100000" in fleet.nodes[name].exec("nft", "list", "table", "ip", "kube-proxy")


def test_nodes_that_disagree_stop_the_new_one(fleet):
    had_kube_proxy(fleet, "node1", **LIMITED)
    had_kube_proxy(fleet, "node2", masquerade_all=True)
    run(fleet).failed("this node is new, and the others disagree", "on node1; [] on node2")
    assert "KUBE" not in fleet.nodes["node3"].save("ipv4")
    run(fleet, "--limit=node3", kube_nat_nodeport_addresses=[]).ok()
    assert open_addresses(fleet, "node3") == ["all"]


def test_nodes_that_are_all_new_get_the_defaults_and_the_listed_pool(fleet):
    run(fleet, "--limit=node1", node_calico_nat=True, calico_nat_floating_ip=False,
        calico_nat_service_loop_block=False, calico_nat_masq_pools=[{"cidr": "10.48.0.0/16", "masquerade": True}]).ok()
    assert open_addresses(fleet, "node1") == ["all"]
    assert "! -s 10.48.0.0/16" in fleet.nodes["node1"].save("ipv4")


def test_node_ports_stay_limited_until_another_node_can_be_read(fleet):
    path = fleet.folder / "inventory.yml"
    text = path.read_text()
    inventory = yaml.safe_load(text)
    inventory["all"]["children"]["nodes"]["hosts"]["node3"]["ansible_netns_name"] += "-down"
    path.write_text(yaml.safe_dump(inventory))
    assert "node3 could not be read" in run(fleet, "--limit=node1").ok().flat
    assert open_addresses(fleet, "node1") == ["192.0.2.11/32"]
    path.write_text(text)
    run(fleet, "--limit=node1").ok()
    assert open_addresses(fleet, "node1") == ["all"]
