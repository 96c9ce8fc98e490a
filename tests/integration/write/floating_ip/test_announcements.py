# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node answers ARP and neighbour discovery for exactly the addresses of its plan, without having them."""

from __future__ import annotations

import socket

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.giving_way import GivingWay
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.plan import (
    AnnouncementPlan,
    missing_announcements,
)
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.state import ANNOUNCEMENTS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState, capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from support.harness.waiting import wait_until
from support.packets.segment import segment

ADDRESSES = ["192.0.2.25", "2001:db8::25"]


@pytest.fixture
def link():
    with segment() as created:
        yield created


def carry_out(addresses, warn=None, **options):
    undos = []
    plan = AnnouncementPlan(KernelState(), addresses, FAMILIES, warn, **options)
    plan.withdraw(undos)
    plan.announce(undos)
    return undos


def announce(node, addresses):
    def run():
        carry_out(addresses)
        assert not AnnouncementPlan(KernelState(), addresses, FAMILIES, None)
        assert [announcement.address for announcement in KernelState().read(ANNOUNCEMENTS)] == addresses

    node.run_inside(run)


def state(node):
    return [node.ip("neigh", "show", "proxy"), node.ip("route", "show", "table", "local"),
            node.exec("sysctl", "-a", "-r", "proxy_")]


def test_the_node_answers_also_with_strict_arp_and_leaves_nothing_behind(link):
    node = link.machines[0]
    node.exec("sysctl", "-qw", "net.ipv4.conf.all.arp_ignore=2", "net.ipv4.conf.all.rp_filter=1")
    node.ip("neigh", "add", "proxy", "192.0.2.99", "dev", "eth0")
    before = state(node)
    announce(node, ADDRESSES)
    for address in ADDRESSES:
        assert link.resolve(address) == link.resolve(address, probes=node) == link.mac(node)
        assert address not in node.ip("addr")
    announce(node, [])
    assert [link.resolve(address) for address in ADDRESSES] == ["", ""]
    assert state(node) == before


@pytest.mark.slow
@pytest.mark.parametrize("address", ADDRESSES)
def test_the_router_learns_of_a_move_without_asking(link, address):
    old, new = link.machines
    announce(old, [address])
    assert link.resolve(address) == link.mac(old)
    announce(old, [])
    announce(new, [address])
    wait_until(lambda: link.known_mac(address) == link.mac(new), "the router has the new MAC", 1)


@pytest.mark.slow
@pytest.mark.parametrize(("address", "pod", "family"), [(ADDRESSES[0], "192.0.2.12", "ip"),
                                                        (ADDRESSES[1], "2001:db8::12", "ip6")])
def test_the_connections_of_the_node_itself_are_translated_and_have_its_own_source(link, address, pod, family):
    node, server = link.machines
    announce(node, [address])
    node.exec("nft", f"table {family} t {{ chain c {{ type nat hook output priority -100; "
                     f"{family} daddr {address} dnat to {pod}; }}; }}")
    with server.new_socket(socket.AF_INET if family == "ip" else socket.AF_INET6, socket.SOCK_STREAM) as listener:
        listener.bind((pod, 25))
        listener.listen()
        with node.connect(address, 25), listener.accept()[0] as peer:
            assert peer.getpeername()[0] == pod.replace("12", "11")


def test_a_failed_run_gets_its_old_announcements_back(link):
    node = link.machines[0]
    announce(node, ADDRESSES)
    before = state(node)

    def fail():
        for undo in reversed(carry_out(["192.0.2.26"])):
            undo.undo([])

    node.run_inside(fail)
    assert state(node) == before


def test_no_reader_of_routes_sees_the_route_and_a_capture_has_the_announcements(link):
    def run():
        routes = KernelState().read(NETWORK).routes["ipv4"]
        carry_out(ADDRESSES)
        copy = CapturedState(capture(KernelState(), small_parts=[NETWORK, ANNOUNCEMENTS], with_rules=False))
        assert copy.read(NETWORK).routes["ipv4"] == routes
        assert not AnnouncementPlan(copy, ADDRESSES, FAMILIES, None)
        assert AnnouncementPlan(copy, [], ["ipv6"], None).identity == [["withdraw", ADDRESSES[1]]]

    link.machines[0].run_inside(run)


def test_a_link_that_was_down_has_lost_its_announcements(link):
    node = link.machines[0]
    announce(node, ADDRESSES)
    node.ip("link", "set", "eth0", "down")

    def while_down():
        warnings = []
        carry_out(ADDRESSES, warnings.append, giving_way=GivingWay.BEFORE_PLAN)
        assert len(warnings) == 2
        assert missing_announcements(ADDRESSES) == [f"announcement of {address}" for address in ADDRESSES]

    node.run_inside(while_down)
    node.ip("link", "set", "eth0", "up")
    announce(node, ADDRESSES[:1])
    assert link.resolve(ADDRESSES[0]) == link.mac(node)


def test_healing_gives_way_to_a_machine_that_answers(link):
    node, other = link.machines
    announce(other, ADDRESSES)

    def heal():
        warnings = []
        carry_out([*ADDRESSES, "192.0.2.26"], warnings.append, giving_way=GivingWay.BEFORE_PLAN)
        assert warnings == [f"{address} is not announced while {link.mac(other)} answers for it"
                            for address in ADDRESSES]
        assert [announcement.address for announcement in KernelState().read(ANNOUNCEMENTS)] == ["192.0.2.26"]

    node.run_inside(heal)


@pytest.mark.slow
@pytest.mark.parametrize(("address", "reason"), [("192.0.2.11", "the node has this address on eth0"),
                                                 ("203.0.113.10", "no Ethernet link of the node has a route")])
def test_a_run_refuses_what_the_node_cannot_announce(link, address, reason):
    def run():
        with pytest.raises(NetfilterError, match=f"{address} cannot be announced, because {reason}"):
            AnnouncementPlan(KernelState(), [address], FAMILIES, None)

    link.machines[0].run_inside(run)
