# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A filter lets in all addresses of the other nodes, or its run fails."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.own_table import inner_addresses
from support.drivers.own_tasks import drive_plays
from support.harness.waiting import wait_until
from support.networks.addressed_node import cluster_node
from support.networks.filtered_node import NEIGHBOUR, OFFICE, SERVER_PORT, filtered_node
from support.networks.own_pods import PORT, own_pods

pytestmark = pytest.mark.slow
CLOSED = [{"ports": [PORT], "allow": []}]
ONLY_INGRESS = {"node_egress": [], "calico_nat_floating_ip_mappings": [], "node_calico_nat": False,
                "node_kube_nat": False, "node_ingress": CLOSED}
#: What the controller sends for a play with one host.
ALONE = {"hosts": {}, "unread": {"node1": []}, "inventory": [], "own": "node1"}


@pytest.fixture
def site():
    with own_pods() as created:
        yield created


@pytest.fixture
def single(tmp_path):
    with filtered_node(tmp_path) as created:
        yield created


def add_second_link(site):
    site.nodes[1].ip("link", "add", "eth1", "type", "veth", "peer", "name", "eth1", "netns", site.nodes[2].name)
    for number, machine in site.nodes.items():
        machine.ip("addr", "add", f"203.0.113.1{number}/24", "dev", "eth1")
        machine.ip("link", "set", "eth1", "up")


def let_in(machine):
    return set(inner_addresses(parse_table(machine.exec("nft", "list", "table", "ip", "nodenet")), "ingress_filter")[1])


def connect(site, address):
    with site.nodes[1].listen("0.0.0.0", PORT):
        site.nodes[2].connect(address, PORT).close()


def export(folder, *numbers):
    items = [cluster_node(number, f"192.0.2.1{number}") for number in numbers]
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def test_the_looks_carry_the_addresses_that_an_export_lacks(site, tmp_path):
    add_second_link(site)
    for link, address in (("docker0", "172.17.0.1/16"), ("kube-ipvs0", "10.96.0.1/32")):
        site.nodes[2].ip("link", "add", link, "type", "bridge")
        site.nodes[2].ip("addr", "add", address, "dev", link)
    export(tmp_path, 1, 2)
    fleet = site.fleet(tmp_path, **ONLY_INGRESS, node_cluster="cluster.json")
    fleet.run("site.yml", "--limit=node1").ok()
    connect(site, "203.0.113.11")
    expected = {f"{network}{number}" for network in ("192.0.2.1", "192.0.2.3", "203.0.113.1") for number in (1, 2)}
    assert let_in(site.nodes[1]) == expected
    fleet.run("site.yml").ok()
    for options, hosts in (((), ["node1", "node2"]), (("--limit=node1",), ["node1"])):
        unchanged = fleet.run("site.yml", *options).ok()
        assert not unchanged.changed() and [execution.host for execution in unchanged.executions] == hosts

    # The look of node1 has ended when that of node2 finds the address.
    site.nodes[2].ip("addr", "add", "203.0.113.22/24", "dev", "eth1")
    fleet.run("site.yml").ok()
    assert let_in(site.nodes[1]) == {*expected, "203.0.113.22"}
    site.nodes[1].exec("nft", "delete table ip nodenet")
    wait_until(lambda: "nodenet" in site.nodes[1].exec("nft", "list", "tables", "ip"), "the rules are back", 30)
    assert let_in(site.nodes[1]) == {*expected, "203.0.113.22"}

    export(tmp_path, 1)
    fleet.run("site.yml", "--limit=node1", nodenet_accept=["*"]).ok()
    assert let_in(site.nodes[1]) == {"192.0.2.11", "192.0.2.31", "203.0.113.11"}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("play", [{"hosts": "node1"}, {"hosts": "nodes", "serial": 1}])
def test_nodes_of_an_export_outside_the_batch_are_asked(site, tmp_path, play):
    add_second_link(site)
    export(tmp_path, 1, 2)
    fleet = site.fleet(tmp_path, **ONLY_INGRESS, node_cluster="cluster.json")
    fleet.write("site.yml", [{**play, "gather_facts": False, "roles": ["metal.nodenet.node"]}])
    fleet.run("site.yml").ok()
    connect(site, "203.0.113.11")
    assert not fleet.run("site.yml").ok().changed()


def test_a_task_knows_nodes_from_routes_and_their_further_links_from_facts(site, tmp_path):
    def run(facts, *options):
        task = {"metal.nodenet.ingress_filter": {"entries": CLOSED, "refuse": [],
                                                 "state_dir": f"{tmp_path}/{{{{ inventory_hostname }}}}"}}
        gather = [{"ansible.builtin.setup": {"gather_subset": ["!all", "!min", "network"]}}] if facts else []
        return drive_plays(tmp_path, [{"hosts": "nodes", "gather_facts": False, "tasks": [*gather, task]}],
                           {f"node{number}": machine for number, machine in site.nodes.items()}, *options)

    run(facts=False).ok()
    connect(site, "192.0.2.11")
    add_second_link(site)
    run(facts=False).failed("a link to 203.0.113.0/24. The run cannot know")
    run(facts=True).ok()
    connect(site, "203.0.113.11")
    assert not run(facts=False).ok().changed()


def test_routes_and_tunnels_show_nodes_but_no_router(single):
    node, entries = single.node, [{"ports": [SERVER_PORT], "allow": []}]
    node.exec("ip", "-batch", "-", text=f"""route add default via {OFFICE}
        route add 10.244.2.0/24 via {NEIGHBOUR}
        route add 10.9.0.0/24 via 198.51.100.9
        link add flannel.1 up type vxlan id 1 dev eth0 dstport 8472 nolearning
        address add 10.244.1.0/32 dev flannel.1
        neighbour add 10.244.3.0 lladdr 02:00:00:00:00:03 dev flannel.1
        route add 10.244.3.0/24 via 10.244.3.0 dev flannel.1 onlink
        route add 10.244.0.0/16 via 198.51.100.8""")
    node.exec("bridge", "fdb", "add", "02:00:00:00:00:03", "dev", "flannel.1", "dst", "198.51.100.13")
    partial = {**ALONE, "inventory": ["node2", "node3"]}
    single.write(entries, run_addresses=partial, remember=True)
    single.assert_clients(SERVER_PORT, [NEIGHBOUR], [OFFICE])
    assert let_in(node) == {NEIGHBOUR, "198.51.100.13"}

    # A node that is down can lose its route. It is gone when the inventory has no host for it.
    node.ip("route", "del", "10.244.2.0/24")
    assert not single.run(entries, run_addresses=partial, remember=True)["changed"]
    single.write(entries, run_addresses={**ALONE, "inventory": ["node3"]}, remember=True)
    assert let_in(node) == {"198.51.100.13"}


def test_a_pool_around_the_subnet_of_the_nodes_has_other_routes_too(single):
    single.node.exec("ip", "-batch", "-", text=f"""route add default via {OFFICE}
        route add 198.51.7.64/26 via {NEIGHBOUR} proto bird
        route add 198.51.8.0/24 via 198.51.100.9
        route add 198.51.9.0/24 via {OFFICE}""")
    single.write([{"ports": [SERVER_PORT], "allow": []}], pod_networks=["10.244.0.0/16", "198.51.0.0/16"],
                 run_addresses=ALONE)
    assert let_in(single.node) == {NEIGHBOUR}


def test_a_run_fails_only_if_it_cannot_know_a_node(single):
    def problem(allow=(), networks=("10.244.0.0/16",), **of_run):
        return single.run([{"ports": [SERVER_PORT], "allow": list(allow)}], check=True, pod_networks=list(networks),
                          run_addresses={**ALONE, **of_run}).get("msg", "")

    node = single.node
    node.exec("ip", "-batch", "-", text=f"""route add default via {OFFICE}
        link add cni0 up type bridge
        address add 10.244.1.1/24 dev cni0
        link add br-storage up type bridge
        address add 203.0.113.11/24 dev br-storage""")
    assert problem(inventory=["database"]) == ""
    assert "cannot know the addresses of node2" in problem(unread={"node1": [], "node2": []})

    read = {"node2": [[], [NEIGHBOUR]]}
    node.ip("route", "add", "10.244.2.0/24", "via", OFFICE)
    assert "the routes to 10.244.2.0/24 lead to more nodes" in problem()
    assert problem(hosts=read) == ""

    node.ip("route", "replace", "10.244.2.0/24", "via", NEIGHBOUR)
    assert "a link to 203.0.113.0/24" in problem()
    assert problem(hosts=read) == problem(allow=["203.0.113.0/24"]) == ""
    assert problem(unread={"node2": ["203.0.113.12"]}) == ""
    node.iptables("-t", "nat", "-N", "CILIUM_POST_nat")
    node.iptables("-t", "nat", "-A", "CILIUM_POST_nat", "-s", "10.244.1.0/24", "-j", "MASQUERADE")
    assert f"the route to 10.244.2.0/24 via {NEIGHBOUR}" in problem(networks=())
