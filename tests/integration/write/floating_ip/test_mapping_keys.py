# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A floating IP with ``outgoing`` and ``ports``, by real packets."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip
from support.networks.cni_node import ADDRESSES, FIRST_POD, PORT
from support.networks.own_addresses import SOURCES, address_of, own_addresses

V4 = ADDRESSES["ipv4"]
EXTERNAL = {"ipv4": "192.0.2.25", "ipv6": "2001:db8::25"}
OPEN, CLOSED = [25, "26-30", f"{PORT}/udp"], [25, PORT]


def mappings(**keys):
    return [{"external": address, "endpoint": "billing/one", "announce": True, **keys} for address in EXTERNAL.values()]


@pytest.fixture
def site(tmp_path):
    with own_addresses(tmp_path, "bridge", "legacy") as created:
        yield created


@pytest.mark.slow
def test_the_address_works_in_both_directions_and_no_flush_opens_it(site):
    before = site.rules()
    site.write(egress_nat, entries=[{"from": "billing/*", "address": SOURCES["ipv4"]}])
    site.write(floating_ip, mappings=mappings(outgoing=True, ports=OPEN))
    for family, own in ADDRESSES.items():
        external = EXTERNAL[family]
        assert [site.seen_as(sender, external) for sender in ("client", "one")] == [own.client, external]
        assert [site.seen_as("one", address) for address in (own.outside, own.other_node, own.cluster_ip)] == [
            external, own.node, address_of("billing/one", family)]
    assert site.seen_as("two", V4.outside) == SOURCES["ipv4"]
    site.write(floating_ip, mappings=mappings(ports=CLOSED))
    assert site.seen_as("client", EXTERNAL["ipv4"]) == ""
    site.node.exec("nft", "flush ruleset")
    assert site.seen_as("client", EXTERNAL["ipv4"]) == ""
    assert not site.run(floating_ip, state="absent").get("failed")
    assert site.rules()[1] == before[1] and not site.node.ip("neigh", "show", "proxy")


@pytest.mark.slow
def test_only_ports_take_a_rule_out_of_the_chains_of_felix_and_open_flows_stay(site):
    plain = [{"external": own.floating_ip, "endpoint": "billing/one"} for own in ADDRESSES.values()]
    site.write(floating_ip, mappings=plain)
    of_felix = site.rules()
    assert of_felix[1] == [] and site.seen_as("client", V4.floating_ip) == V4.client
    site.write(floating_ip, mappings=[{**mapping, "outgoing": True} for mapping in plain])
    assert site.rules()[0] == of_felix[0]
    for entries in ([{**mapping, "ports": OPEN} for mapping in plain], plain):
        assert site.write(floating_ip, mappings=entries)["plan"]["flows"]["removed"] == 0
        assert site.seen_as("client", V4.floating_ip) == V4.client
    assert site.rules()[1] == []


@pytest.mark.slow
def test_a_task_for_one_entry_keeps_the_keys_of_the_others(site):
    site.write(floating_ip, mappings=mappings(outgoing=True, ports=OPEN))
    own = site.rules()[1]
    other = {"external": V4.floating_ip, "internal": address_of(f"shop/{FIRST_POD}")}
    site.write(floating_ip, mappings=[other], exclusive=False, cluster=None)
    assert site.rules()[1] == own and site.seen_as("client", V4.floating_ip) == V4.client
    site.write(floating_ip, mappings=[{"external": address} for address in EXTERNAL.values()], exclusive=False,
               state="absent", cluster=None)
    assert site.rules()[1] == [] and site.seen_as("client", V4.floating_ip) == V4.client


@pytest.mark.slow
def test_only_the_node_of_the_pod_announces_a_fixed_address(site):
    pods = {"192.0.2.25": address_of("billing/one"), "192.0.2.26": "10.244.2.5"}
    site.write(floating_ip, mappings=[{"external": external, "internal": internal, "announce": True}
                                      for external, internal in pods.items()])
    assert [line.split()[0] for line in site.node.ip("neigh", "show", "proxy").splitlines()] == ["192.0.2.25"]


@pytest.mark.slow
def test_bad_input_is_refused_before_any_write(site):
    before, [mapping, _ipv6] = site.rules(), mappings()
    for entries, message in [
            *(([{**mapping, "ports": [25, port]}], f"mappings[0]: ports[1]: {port!r} is not a port")
              for port in (0, 65536, "30-25", "25/icmp", "smtp", True, "25; accept")),
            ([{**mapping, "ports": []}], "ports: [] names no port"),
            ([{**mapping, "ports": [25]}, mapping], "mappings[1]: external: '192.0.2.25' is also in mappings[0]"),
            ([{**mapping, "external": f"192.0.2.{last}", "outgoing": True} for last in (25, 26)],
             "already leaves with 192.0.2.25"),
            ([{"external": "192.0.2.25", "internal": "10.9.9.9", "outgoing": True}], "no known network of pods has")]:
        assert message in site.run(floating_ip, mappings=entries)["msg"]
    assert site.rules() == before


def test_a_pod_with_many_addresses_has_one_rule_for_connections_to_itself(nft_node):
    """With a rule for each address, the cost of a review grew with the square of their number."""
    many = [{"external": f"203.0.113.{number}", "internal": "10.244.1.5", "ports": [25]} for number in (3, 2, 4)]
    text = nft_node.module(module=floating_ip, mappings=many, state="rendered")["rendered"]["ipv4"]["nodenet"]
    assert [line.split()[-1] for line in text.splitlines() if "snat to" in line] == ["203.0.113.2"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("numbers", [(25, 27), range(21, 41, 2), range(32, 48)])
def test_a_pod_with_ports_keeps_its_source_towards_its_own_service(site, numbers):
    addresses = {"ipv4": [f"203.0.113.{number}" for number in numbers],
                 "ipv6": [f"2001:db8:f::{number:x}" for number in numbers]}
    site.write(floating_ip, mappings=[{"external": address, "endpoint": f"shop/{FIRST_POD}", "ports": OPEN}
                                      for family in addresses for address in addresses[family]])
    for family, own in ADDRESSES.items():
        assert site.seen_as(FIRST_POD, addresses[family][-1]) == addresses[family][0]
        assert site.seen_as(FIRST_POD, own.cluster_ip) == own.ranges.gateway
