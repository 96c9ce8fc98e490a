# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``ingress_filter`` keeps real clients out, and refuses the edits that harm."""

from __future__ import annotations

import json
import socket

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import harms_in
from support.harness.waiting import wait_until
from support.networks.addressed_node import cluster_node
from support.networks.filtered_node import (
    NEIGHBOUR,
    NEIGHBOUR6,
    NODE,
    NODE6,
    NODE_PORT,
    OFFICE,
    OFFICE6,
    SERVER_PORT,
    SERVICES,
    filtered_node,
)

FOR_OFFICE = {"ports": [NODE_PORT, SERVER_PORT], "allow": [OFFICE]}
#: What the action plugin adds to a task without ``refuse``.
OWN_TASK = {"default_refusal": {}}


@pytest.fixture
def site(tmp_path):
    with filtered_node(tmp_path) as created:
        yield created


def test_the_first_entry_decides_and_the_cluster_gets_in(site):
    with site.connection(NEIGHBOUR, SERVER_PORT) as earlier, site.server.accept()[0] as served:
        site.node.four_ways(site.tables, **site.arguments([
            {"name": "office-web", "ports": [NODE_PORT], "allow": [f"{OFFICE}/32", "198.51.100.2/31"]},
            {"address": "2001:db8::/64", "ports": [SERVER_PORT], "allow": [OFFICE6]},
            {"ports": ["10000-32767", "53/udp"], "allow": []}]))
        earlier.sendall(b"open connections stay")
        assert served.recv(99) == b"open connections stay"
    site.assert_clients(NODE_PORT, [OFFICE], [NEIGHBOUR])
    site.assert_clients(SERVER_PORT, [OFFICE6], [NEIGHBOUR6, OFFICE, NEIGHBOUR])
    for client in (site.pod, site.node):
        for port in (NODE_PORT, SERVER_PORT):
            client.connect(NODE, port).close()

    # The new network overlaps the one that it replaces. IPv6 is closed without a network of its own.
    site.node.four_ways(site.tables, **site.arguments([{"ports": [NODE_PORT], "allow": ["198.51.100.0/26"]},
                                                       {"ports": [SERVER_PORT], "allow": ["0.0.0.0/0"]}]))
    site.assert_clients(NODE_PORT, [OFFICE, NEIGHBOUR], [])
    site.assert_clients(SERVER_PORT, [NEIGHBOUR], [OFFICE6])
    site.write([])
    assert site.tables() == []
    site.assert_clients(SERVER_PORT, [NEIGHBOUR6], [])


@pytest.mark.slow
def test_pods_get_in_without_a_known_network(site):
    site.pod.connect(NODE, SERVER_PORT).close()
    result = site.run([FOR_OFFICE], pod_networks=None, families=["ipv4"], refuse=["losses"])
    assert "no network of pods is known" in str(result["warnings"])
    assert f"the ports stay open at {NODE6}" in str(result["warnings"])
    site.pod.connect(NODE, SERVER_PORT).close()
    site.assert_clients(SERVER_PORT, [OFFICE], [NEIGHBOUR])
    assert not site.run([FOR_OFFICE], pod_networks=None, families=["ipv4"])["changed"]


@pytest.mark.slow
def test_nodes_get_in_with_the_addresses_of_their_status_and_of_their_cni(site, tmp_path):
    other = cluster_node(2, OFFICE)
    other["metadata"]["annotations"] = {"projectcalico.org/IPv6Address": f"{OFFICE6}/64"}
    (tmp_path / "cluster.json").write_text("\n".join(map(json.dumps, [cluster_node(1, NODE), other])))
    site.write([{**FOR_OFFICE, "allow": []}], cluster=str(tmp_path / "cluster.json"), node_name="node1")
    site.assert_clients(SERVER_PORT, [OFFICE, OFFICE6], [NEIGHBOUR, NEIGHBOUR6])


@pytest.mark.slow
@pytest.mark.parametrize("destination", [NODE, "198.51.100.255", "224.0.0.1"])
def test_untracked_packets_broadcasts_and_multicasts_are_kept_out(site, destination):
    site.node.iptables("-t", "raw", "-A", "PREROUTING", "-p", "udp", "-j", "CT", "--notrack")
    site.write([{"ports": ["5353/udp"], "allow": [OFFICE]}])
    with site.node.new_socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("", 5353))
        server.settimeout(10)
        for client in (NEIGHBOUR, OFFICE):
            with site.clients.new_socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
                sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
                sender.bind((client, 0))
                sender.sendto(b"x", (destination, 5353))
        assert server.recvfrom(9)[1][0] == OFFICE


@pytest.mark.slow
def test_bad_input_is_refused_before_any_write(site):
    for change, message in [
            ({"allow": None}, "allow"), ({"allow": ["office"]}, "entries[1]: allow[0]: 'office' is not"),
            ({"allow": ["10.0.0.0/33"]}, "allow[0]: '10.0.0.0/33' is not a CIDR"),
            ({"ports": []}, "entries[1]: ports: [] names no port"), ({"ports": [0]}, "ports[0]: 0 is not a port"),
            ({"ports": ["80/icmp"]}, "'80/icmp' is not a port"), ({"ports": ["90-80"]}, "'90-80' is not a port"),
            ({"address": "0.0.0.0"}, "entries[1]: address: '0.0.0.0' is one address that no client uses"),
            ({"allow": [OFFICE, "0::"]}, "allow[1]: '0::' is one address that no client has"),
            ({"name": 'a "b"'}, "entries[1]: name: 'a \"b\"' is no name"),
            ({"name": "10250/tcp_30080/tcp", "ports": [22]}, "is also the name of entries[0]"),
            ({"address": "node1"}, "entries[1]: address: 'node1' is not"), ({"address": ""}, "address: '' is not")]:
        result = site.run([FOR_OFFICE, {**FOR_OFFICE, **change}])
        assert result["failed"] and message in result["msg"], result
    assert "that pod would be kept out" in site.run([FOR_OFFICE], run_addresses={"pods": ["10.9.0.5"]})["msg"]
    assert site.tables() == []
    hidden = [{"ports": ["1-65535"], "allow": []}, FOR_OFFICE]
    assert "entries[1] is ignored, because earlier entries" in str(site.run(hidden, check=True)["warnings"])


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("entries", "message"), [
    ([{**FOR_OFFICE, "allow": [OFFICE, "203.0.112.0/23"]}], "lets in 203.0.112.0/23 to 10250,30080/tcp"),
    ([{**FOR_OFFICE, "allow": [OFFICE, "::/0"]}], "lets in all other IPv6 clients"),
    ([{**FOR_OFFICE, "ports": [NODE_PORT]}], "lets in all other clients to 10250/tcp"),
    ([{**FOR_OFFICE, "address": NODE}], "lets in all other IPv6 clients"),
    ([], "lets in all other clients")])
@pytest.mark.parametrize("is_flushed", [False, True])
def test_a_task_that_lets_more_clients_in_is_refused(site, entries, message, is_flushed):
    site.write([FOR_OFFICE], remember=True)
    if is_flushed:
        site.node.exec("nft", "flush ruleset")
    before = site.tables()
    for check in (True, False):
        assert message in site.run(entries, check, **OWN_TASK)["msg"]
    assert site.tables() == before
    site.write(entries, refuse=[])


@pytest.mark.slow
def test_to_close_a_port_is_a_loss_only_for_a_tracked_client(site):
    def harms(entries):
        return [harm for edit in site.run(entries, check=True)["ingress_edits"] for harm in edit["harms"]]

    site.assert_clients(NODE_PORT, [OFFICE], [])
    site.pod.connect(NODE, NODE_PORT).close()
    assert harms([FOR_OFFICE]) == []
    site.assert_clients(NODE_PORT, [NEIGHBOUR], [])
    assert harms([FOR_OFFICE]) == [f"it keeps out clients that use its ports: {NEIGHBOUR}"]
    assert NEIGHBOUR in site.run([FOR_OFFICE], **OWN_TASK)["msg"] and site.tables() == []
    site.write([FOR_OFFICE])
    # A wider range of ports removes no entry, and the old connection of the neighbour is no new loss.
    assert harms([{**FOR_OFFICE, "ports": [*FOR_OFFICE["ports"], 22]}]) == []
    # Neither is that of a client which has got in during a flush.
    site.node.exec("nft", "delete table ip nodenet")
    assert harms([FOR_OFFICE]) == []


@pytest.mark.slow
def test_an_entry_that_locks_ansible_out_is_always_refused(site, monkeypatch):
    monkeypatch.delenv("SSH_CONNECTION", raising=False)
    connection = {"keep_reachable": {"host": NODE, "port": SERVER_PORT}}
    with site.connection(NEIGHBOUR, SERVER_PORT):
        assert f"lock out Ansible, which connects from {NEIGHBOUR}" in site.run([FOR_OFFICE], **connection)["msg"]
        site.assert_clients(SERVER_PORT, [OFFICE], [])
        assert not site.run([FOR_OFFICE], check=True, **connection).get("failed")
    assert site.tables() == []


@pytest.mark.seeded(cases=3)
@pytest.mark.slow
@pytest.mark.parametrize("damage", ["flush ruleset", "delete table ip nodenet", "flush chain ip nodenet ingress",
                                    "insert rule ip nodenet ingress accept", "add table ip nodenet { flags dormant; }"])
def test_the_service_closes_the_ports_again(site, damage):
    site.agent.install()
    site.write([FOR_OFFICE])
    written = site.tables()
    for _attempt in range(2):
        site.node.exec("nft", damage)
        wait_until(lambda: site.tables() == written, "the rules are back", 30)
    site.assert_clients(SERVER_PORT, [OFFICE], [NEIGHBOUR])
    site.write(None, state="absent")
    wait_until(lambda: not site.node.pod_followers(), "the service has ended", 30)
    assert site.tables() == []


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("old", [[], [FOR_OFFICE]])
def test_the_service_leaves_a_rollback_as_it_is(site, old):
    site.agent.install()
    site.write(old, remember=True)
    before = site.tables()
    site.agent.armed()
    site.write([{**FOR_OFFICE, "allow": [NEIGHBOUR]}], remember=True, guard="run-1")
    site.assert_clients(NODE_PORT, [NEIGHBOUR], [OFFICE])
    assert not site.agent.guard("rolled_back", "run-1").get("failed")
    assert site.tables() == before
    site.node.exec("nft", "flush ruleset")
    wait_until(lambda: site.tables() == before and bool(site.node.pod_followers()) == bool(old), "it has settled", 30)


@pytest.mark.slow
def test_an_entry_of_the_same_run_keeps_a_blocked_client_from_a_new_node_port(site):
    def harms(*entries):
        options = {name: value for name, value in site.arguments(list(entries)).items() if name != "module"}
        modules = {"ingress_filter": options, "kube_nat_chains": {**SERVICES, "state_dir": options["state_dir"]}}
        result = site.node.run_module(steps, {"steps": [{"name": name, "module": name, "options": own}
                                                        for name, own in modules.items()]}, check=True)
        return [harm.subject for harm in harms_in(result["step_results"]["kube_nat_chains"])]

    site.node.module(state="absent")
    site.node.iptables("-A", "INPUT", "-s", NEIGHBOUR, "-j", "DROP")
    assert harms() == harms({**FOR_OFFICE, "allow": [NEIGHBOUR]}) == ["blocked-clients"]
    assert harms(FOR_OFFICE) == []
