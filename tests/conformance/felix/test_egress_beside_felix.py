# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``egress_nat`` wins against the recorded masquerading of a running Felix, and changes none of its rules."""

from __future__ import annotations

import socket
from contextlib import ExitStack
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, egress_nat, floating_ip, service_loop_block
from conformance.felix import test_nftables_recordings as nftables
from conformance.felix import test_recordings as iptables
from support.drivers.calico import everything
from support.fakes.programs import running
from support.harness.node import node
from support.harness.waiting import bind_when_usable

#: Each has an IPv4 and an IPv6 address.
NODE, OWN, POD = ("192.0.2.11", "2001:db8::11"), ("192.0.2.50", "2001:db8::50"), ("10.244.1.7", "fd00:10:244:1::7")
PARTNER, OFFICE, ELSEWHERE = ((f"192.0.2.{number}", f"2001:db8::{number}") for number in (101, 102, 103))
_POD_GATEWAY = ("10.244.1.1", "fd00:10:244:1::1")


def connect(target, outside, pod):
    """The recordings have no pods, so Felix would drop the packets of a link whose name begins with cali."""
    target.forward()
    target.ip("link", "set", "eth0p", "netns", outside.name)
    target.ip("link", "add", "pod", "up", "type", "veth", "peer", "name", "eth0", "netns", pod.name)
    outside.ip("link", "set", "eth0p", "up")
    pod.ip("link", "set", "eth0", "up")
    for version, prefix in enumerate((24, 64)):
        for host, link, addresses in ((target, "pod", _POD_GATEWAY), (pod, "eth0", POD), (outside, "eth0p", PARTNER),
                                      (outside, "eth0p", OFFICE), (outside, "eth0p", ELSEWHERE)):
            host.ip("address", "add", f"{addresses[version]}/{prefix}", "dev", link)
        target.ip("address", "add", f"{OWN[version]}/{prefix}", "dev", "eth0", *("preferred_lft", "0") * version)
        pod.ip("route", "add", "default", "via", _POD_GATEWAY[version])
        outside.ip("route", "add", POD[version], "via", NODE[version])


def seen(outside, pod, addresses):
    sources = []
    for address in addresses:
        with outside.new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_STREAM) as server:
            bind_when_usable(server, address, 0)
            server.listen()
            with pod.connect(*server.getsockname()[:2]), server.accept()[0] as connection:
                sources.append(connection.getpeername()[0])
    return tuple(sources)


def rules_of_felix(target):
    tables = [line.split()[1:] for line in target.exec("nft", "list", "tables").splitlines() if "calico" in line]
    return everything(target), [target.exec("nft", "--stateless", "list", "table", *table) for table in tables]


@pytest.mark.parametrize("dataplane", ["iptables", pytest.param("nftables", marks=pytest.mark.slow)])
def test_the_entries_win_and_an_audit_finds_the_rules_of_felix_unchanged(dataplane, tmp_path):
    if dataplane == "iptables":
        recording, load = iptables.Recording(Path(__file__).parent / "cases/c01-pools", "3.33"), iptables.load
    else:
        recording, load = nftables.RECORDINGS["c01-pools"], nftables.load
    arguments = recording.arguments(tmp_path)
    entries = [{"from": network, "to": [to[version]], "address": address}
               for version, network in enumerate(("10.244.1.0/24", "fd00:10:244:1::/64"))
               for to, address in ((PARTNER, OWN[version]), (OFFICE, "keep"))]
    with ExitStack() as stack:
        target = stack.enter_context(iptables.recorded_node(recording.config["interfaces"]))
        outside, pod = stack.enter_context(node()), stack.enter_context(node())
        connect(target, outside, pod)
        load(target, recording)
        stack.enter_context(running("calico-node", target, tmp_path))
        before = rules_of_felix(target)
        assert seen(outside, pod, PARTNER) == seen(outside, pod, OFFICE) == NODE

        assert target.four_ways(lambda: target.exec("nft", "--stateless", "list", "ruleset"), module=egress_nat,
                                entries=entries, **arguments)["changed"]
        assert [seen(outside, pod, server) for server in (PARTNER, OFFICE, ELSEWHERE)] == [OWN, POD, NODE]
        assert rules_of_felix(target) == before
        for module in (calico_masq, floating_ip, service_loop_block):
            result = target.module(check=True, module=module, **arguments)
            assert (result.get("failed", False), result["diff"]) == (False, []), result

        assert target.module(module=egress_nat, state="absent")["changed"]
        assert seen(outside, pod, PARTNER) == NODE
        assert rules_of_felix(target) == before
