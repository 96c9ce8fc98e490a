# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The node that announces an address keeps its router informed, and never answers beside another holder."""

from __future__ import annotations

import socket
import subprocess
import time
from contextlib import ExitStack, closing, contextmanager, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import keep_only, locked
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.neighbour_discovery import (
    LinkAddress,
    tell_neighbours,
)
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip
from support.fakes.kubelet import Kubelet
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.own_pods import FLOATING_IP, MAPPING, PORT, own_pods

MAIL, OTHER_MAC, FLOATING_IPV6 = "mail/smtp-0", "02:00:00:00:00:99", "2001:db8::25"
EGRESS = {"from": "billing/*", "address": "192.0.2.41", "announce": True}


@pytest.fixture
def site():
    with own_pods() as created:
        created.start(MAIL, 1, 25)
        # As a real router, it keeps its entries for a long time.
        created.link.router.exec("sysctl", "-qw", "net.ipv4.neigh.br0.base_reachable_time_ms=3600000",
                                 "net.ipv4.neigh.br0.delay_first_probe_time=3600", "net.ipv4.neigh.br0.locktime=0")
        yield created


@pytest.fixture
def agents(site, tmp_path):
    for number in site.nodes:
        (tmp_path / str(number)).mkdir()
    return {number: Agent(node, tmp_path / str(number)) for number, node in site.nodes.items()}


def write(agent, module=floating_ip, **options):
    result = agent.node.module(module=module, **{**agent.options, **options})
    assert not result.get("failed"), result["msg"]
    return result


@contextmanager
def service(agent):
    with subprocess.Popen(agent.command("follow", "--pods")) as process:
        try:
            yield
        finally:
            process.terminate()


def wait_for_mac(site, mac):
    wait_until(lambda: site.link.known_mac(FLOATING_IP) == mac, f"the router has {mac}", 30)


def test_the_node_reaches_its_own_floating_ip_with_route_localnet(site, agents):
    node = site.nodes[1]
    node.exec("sysctl", "-qw", "net.ipv4.conf.all.route_localnet=1")
    write(agents[1], mappings=[MAPPING])
    # Release 0.14.0 has left such a route.
    [route] = node.ip("-N", "route", "show", "table", "local", "exact", FLOATING_IP).splitlines()
    node.ip("route", "replace", "table", "local", *route.partition(" src ")[0].split())
    assert write(agents[1], mappings=[MAPPING])["changed"] and not write(agents[1], mappings=[MAPPING])["changed"]
    with node.connect(FLOATING_IP, PORT) as connection:
        assert connection.getsockname()[0] == "192.0.2.11"


@pytest.mark.slow
def test_each_round_of_healing_tells_the_router(site, agents):
    write(agents[1], mappings=[MAPPING])
    site.link.router.ip("neigh", "replace", FLOATING_IP, "lladdr", OTHER_MAC, "dev", "br0", "nud", "reachable")
    assert agents[1].ok("heal") == ""
    assert site.reached() == MAIL


@pytest.mark.slow
def test_the_service_follows_the_link_and_answers_a_claim(site, agents):
    node = site.nodes[1]
    write(agents[1], mappings=[MAPPING])
    assert site.reached() == MAIL
    with service(agents[1]):
        node.ip("link", "set", "eth0", "address", OTHER_MAC)
        wait_for_mac(site, OTHER_MAC)
        node.exec("sh", "-c", "ip link set eth0 down; ip link set eth0 address 02:00:00:00:00:11 up")
        wait_for_mac(site, site.link.mac(node))
        assert site.holders() == [1] and site.reached() == MAIL


@pytest.mark.slow
def test_a_claim_of_another_machine_does_not_last(site, agents):
    write(agents[1], mappings=[MAPPING])
    assert site.reached() == MAIL
    with service(agents[1]), site.link.router.new_socket(socket.AF_PACKET, socket.SOCK_DGRAM) as listener:
        listener.bind(("br0", 0x0806))
        listener.settimeout(30)
        listener.recv(99)
        listener.settimeout(2.5)
        with pytest.raises(TimeoutError):
            # The claims after its start end.
            for _packet in range(99):
                listener.recv(99)
        site.nodes[2].run_inside(lambda: tell_neighbours([LinkAddress(FLOATING_IP, "eth0", OTHER_MAC)]))
        wait_for_mac(site, site.link.mac(site.nodes[1]))


def arp_packets(site, seconds):
    """Return the broadcasts of ARP that the router hears in some time."""
    packets, end = [], time.monotonic() + seconds
    with site.link.router.new_socket(socket.AF_PACKET, socket.SOCK_DGRAM) as listener, suppress(TimeoutError):
        listener.bind(("br0", 0x0806))
        while (remaining := end - time.monotonic()) > 0:
            listener.settimeout(remaining)
            packets.append(listener.recv(99))
    return packets


def wait_until_no_claims(site):
    wait_until(lambda: not any(packet[14:18] == packet[24:28] for packet in arp_packets(site, 2)), "claims end", 40)


def give_router(site, address, number):
    site.link.router.ip("neigh", "replace", address, "lladdr", site.link.mac(site.nodes[number]), "dev", "br0", "nud",
                        "reachable")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("end", ["gives up", "is cut off"])
@pytest.mark.parametrize("address", [FLOATING_IP, FLOATING_IPV6])
def test_the_holder_has_the_last_word_after_an_answer_that_it_has_not_seen(site, agents, address, end):
    site.link.router.exec("sysctl", "-qw", "net.ipv6.neigh.br0.base_reachable_time_ms=3600000")
    with ExitStack() as stack:
        for number, agent in agents.items():
            kubelet = stack.enter_context(closing(Kubelet(agent.node)))
            kubelet.start("mail/dual", f"10.244.{number}.26", f"fd00:244:{number}::26")
            write(agent, refuse=[], mappings=[{"external": external, "endpoint": "mail/dual", "announce": True}
                                              for external in (FLOATING_IP, FLOATING_IPV6)])
        assert site.holders(address) == [1, 2]
        stack.enter_context(service(agents[1]))
        wait_until(lambda: arp_packets(site, 1), "the service runs", 30)
        wait_until_no_claims(site)
        if end == "gives up":
            give_router(site, address, 2)
            write(agents[2], state="absent")
        else:
            # The router asks, and both nodes answer.
            site.link.router.ip("neigh", "flush", "all")
            with site.link.router.new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET,
                                             socket.SOCK_DGRAM) as client:
                client.sendto(b"", (address, 9))
            arp_packets(site, 3)
            give_router(site, address, 2)
            site.link.router.ip("link", "set", "v12", "nomaster")
        wait_until(lambda: site.link.known_mac(address) == site.link.mac(site.nodes[1]), "the router knows", 10)


@pytest.mark.slow
def test_two_living_holders_only_ask_once_a_second(site, agents):
    site.start("mail/smtp-1", 2, 25)
    for number, agent in agents.items():
        write(agent, mappings=[{**MAPPING, "endpoint": f"mail/smtp-{number - 1}"}], refuse=[])
    with service(agents[1]), service(agents[2]):
        wait_until(lambda: arp_packets(site, 1), "the services run", 30)
        wait_until_no_claims(site)
        assert site.holders() == [1, 2] and len(arp_packets(site, 4)) <= 2 * 5


@pytest.mark.slow
def test_a_rollback_and_a_new_pod_wait_for_the_old_holder(site, agents):
    site.start("mail/green", 2, 25)
    green = [{**MAPPING, "endpoint": "mail/green"}]
    for agent in agents.values():
        write(agent, mappings=[MAPPING])
        agent.armed()
    for agent in agents.values():
        write(agent, mappings=green, guard="run-1", refuse=[], allow_empty=True)
    assert not agents[1].guard("rolled_back", "run-1").get("failed")
    assert site.holders() == [2]
    with service(agents[1]):
        assert not agents[2].guard("rolled_back", "run-1").get("failed")
        site.wait_until_reached(MAIL)
        assert site.holders() == [1]


@pytest.mark.slow
def test_a_pod_that_arrives_takes_no_address_from_another_machine(site, agents):
    site.end(MAIL)
    write(agents[1], mappings=[MAPPING])
    site.nodes[2].ip("addr", "add", f"{FLOATING_IP}/24", "dev", "eth0")
    with service(agents[1]):
        site.start(MAIL, 1, 26)
        wait_until(lambda: "10.244.1.26" in site.nodes[1].save("ipv4"), "the pod has its rule", 30)
        assert site.link.resolve(FLOATING_IP) == site.link.mac(site.nodes[2]) and site.holders() == []
        site.nodes[2].ip("addr", "del", f"{FLOATING_IP}/24", "dev", "eth0")
        site.wait_until_reached(MAIL)


@pytest.mark.slow
def test_the_service_answers_again_while_a_run_of_another_module_has_the_lock(site, agents):
    write(agents[1], mappings=[MAPPING])
    with service(agents[1]):
        wait_until(lambda: arp_packets(site, 1), "the service runs", 30)
        with locked(StateDir(str(agents[1].folder)), "kube_nat_chains"):
            keep_only(["kube_nat_chains"])
            site.nodes[1].exec("sh", "-c", "ip link set eth0 down; ip link set eth0 up")
            wait_until(lambda: site.holders() == [1], "the node answers", 30)


@pytest.mark.slow
def test_a_router_that_answers_for_everybody_holds_nothing(site, agents):
    site.link.router.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.br0.proxy_arp_pvlan=1")
    write(agents[1], mappings=[MAPPING], refuse=[])
    site.nodes[1].ip("neigh", "flush", "proxy")
    agents[1].ok("heal")
    assert site.holders() == [1]


@pytest.mark.slow
def test_an_egress_address_is_announced_and_opens_nothing(site, agents):
    node, address = site.nodes[1], EGRESS["address"]
    site.start("billing/api", 1, 30)
    write(agents[1], mappings=[MAPPING])
    review = node.module(check=True, module=egress_nat, entries=[EGRESS], **agents[1].options)
    assert not review["traffic"]["losses"], [change["text"] for change in review["traffic"]["changes"]]
    assert "not an address of this node" not in str(review["warnings"])
    node.four_ways(lambda: node.ip("neigh", "show", "proxy"), module=egress_nat, entries=[EGRESS], **agents[1].options)
    with node.listen("0.0.0.0", PORT), site.link.router.new_socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.settimeout(0.3)
        assert site.source_of("billing/api") == address and client.connect_ex((address, PORT)) != 0
    assert "already answers" in site.nodes[2].module(module=egress_nat, entries=[EGRESS])["msg"]

    # After a flush, each module still knows which announcements are its own.
    node.exec("nft", "delete table ip nodenet")
    write(agents[1], mappings=[MAPPING])
    assert site.holders(address) == [1]
    write(agents[1], egress_nat, entries=[])
    assert (site.holders(address), site.holders()) == ([], [1])


@pytest.mark.slow
def test_the_role_refuses_one_announced_egress_address_for_two_nodes(site, tmp_path):
    fleet = site.fleet(tmp_path, node_egress=[EGRESS])
    fleet.run("site.yml").failed("node[1-2] would each announce it")
    assert site.holders(EGRESS["address"]) == []
