# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan warns if a fixed address for masquerading is also used towards the node's other networks."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare import row_fields
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.drivers.planning import ForkedModules, record_plan
from support.harness.node import node
from support.networks.wired_node import NODE2, OUTSIDE, POD_NETWORK, ROUTED, run_ip, wired_node
from support.packets.connections import LONG
from support.samples.builders import endpoint_slice, service

FIXED = "192.0.2.112"
WARNING = "pods also use {} towards {}, whose hosts may have no route to it"
STORAGE = WARNING.format(FIXED, "198.51.100.0/25")
WITH_NAS = f"{STORAGE}. Services with endpoints there: default/nas"


def modules(host, folder, dataplane="iptables", nas=NODE2.addresses[0], **masquerading):
    usual = {"families": ["ipv4"], "state_dir": str(folder / "state"), "remember": True}
    endpoints = {"nas": nas, "api": OUTSIDE.addresses[0], "web": "10.244.2.5"}
    return ForkedModules(host, {
        "kube_nat_chains": {
            **usual, "mode": dataplane, "node_name": "node1", "detect_local": {"cidrs": [POD_NETWORK[0]]},
            "services": [service(name, clusterIP=f"10.96.0.{number}") for number, name in enumerate(endpoints, 80)],
            "endpoint_slices": [endpoint_slice(address, name=name, service_name=name)
                                for name, address in endpoints.items()]},
        "calico_masq": {**usual, "dataplane": dataplane, "pools": [{"cidr": POD_NETWORK[0], "masquerade": True}],
                        **masquerading}})


def warnings(planned, folder):
    record_plan(planned.plan(), folder / "results", "node1", Gate(["losses"]))
    entries = read_fleet(folder / "results", ["node1"], {}).entries
    assert entries
    # Each new source also has a warning about its use.
    return [warning for entry in entries for warning in entry.warnings if " will see " not in warning]


@pytest.fixture
def host():
    with node() as created:
        created.add_interface("eth0", ["192.0.2.11/25", f"{FIXED}/25"])
        created.ip("route", "add", "default", "via", "192.0.2.1")
        yield created


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("proxy", "dataplane"), [("nft", "iptables"), ("nftables", "nftables")])
def test_the_named_network_and_service_stop_answering(tmp_path, proxy, dataplane):
    with ExitStack() as stack:
        wired = stack.enter_context(wired_node(proxy, ROUTED[:1]))
        host, storage, pod = wired.node, wired.hosts[NODE2], wired.hosts[ROUTED[0]]
        host.ip("addr", "add", f"{FIXED}/25", "dev", "eth0")
        storage.ip("route", "del", "default")

        def source_seen(address, port, seconds=LONG):
            arrival = wired.servers.connect(pod, "tcp", ("", 0), (address, port), seconds)
            return arrival and arrival.source

        named = [(NODE2.addresses[0], 8080), ("10.96.0.80", 80)]
        modules(host, tmp_path, dataplane).results(check=False)
        assert [source_seen(*destination) for destination in named] == [NODE2.gateway[0]] * 2
        fixed = modules(host, tmp_path, dataplane, nat_outgoing_address=FIXED)
        assert warnings(fixed, tmp_path) == [WITH_NAS]
        fixed.results(check=False)
        assert source_seen("10.96.0.81", 80) == FIXED
        assert [source_seen(*destination, 0.2) for destination in named] == [None] * 2
        storage.ip("route", "add", FIXED, "via", NODE2.gateway[0])
        assert [source_seen(*destination) for destination in named] == [FIXED] * 2


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("address", [FIXED, "198.18.0.1"])
def test_one_network_with_pods_and_tunnels_gets_no_warning(host, tmp_path, address):
    host.add_interface("cali0123", [])
    run_ip(host, ["addr add 198.18.0.1/32 dev lo", "route add 10.244.1.5 dev cali0123",
                  "route add 10.244.2.0/24 via 192.0.2.12", "route add 203.0.113.0/24 via 192.0.2.2",
                  "link add docker0 up type bridge", "addr add 172.17.0.1/16 dev docker0",
                  "link add vxlan0 up type vxlan id 1 dstport 4789", "addr add 172.30.0.1/24 dev vxlan0"])
    modules(host, tmp_path).results(check=False)
    assert not warnings(modules(host, tmp_path, nat_outgoing_address=address), tmp_path)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize(("old", "new", "expected"), [
    ({"interface_filter": "eth0"}, {"interface_filter": "eth0", "nat_outgoing_address": FIXED}, []),
    ({"interface_filter": "eth0", "nat_outgoing_address": FIXED}, {"nat_outgoing_address": FIXED}, [WITH_NAS]),
    ({"nat_outgoing_address": FIXED}, {"nat_outgoing_address": FIXED, "nas": "198.51.100.13"}, []),
    ({"nat_outgoing_address": FIXED}, {}, []),
    ({}, {"nat_outgoing_address": "198.51.100.11"},
     [WARNING.format("198.51.100.11", "192.0.2.0/25") + ". Services with endpoints there: default/api"])])
def test_only_an_edit_that_brings_the_address_into_a_network_warns(host, tmp_path, dataplane, old, new, expected):
    host.add_interface("eth1", ["198.51.100.11/25"])
    modules(host, tmp_path, dataplane, **old).results(check=False)
    assert warnings(modules(host, tmp_path, dataplane, **new), tmp_path) == expected


def test_a_network_behind_a_router_and_changes_beyond_the_limit_are_named(host, tmp_path, monkeypatch):
    monkeypatch.setattr(row_fields, "_MAX_CHANGES", 0)
    host.add_interface("eth1", ["198.51.100.11/25"])
    run_ip(host, ["route add 203.0.113.0/24 via 198.51.100.1", "route add 10.244.2.0/24 via 198.51.100.12"])
    modules(host, tmp_path, nas="203.0.113.9").results(check=False)
    assert warnings(modules(host, tmp_path, nas="203.0.113.9", nat_outgoing_address=FIXED), tmp_path) == [
        WITH_NAS.replace("/25", "/25, 203.0.113.0/24")]
