# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The renderer for nftables: texts, ids, versions, and input that nft cannot hold."""

from __future__ import annotations

import ipaddress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.desired import AddressSet, ManagerRules
from ansible_collections.metal.nodenet.plugins.module_utils.felix.host_ips import chains as host_ips
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.masquerade import chains as masquerade
from ansible_collections.metal.nodenet.plugins.module_utils.felix.nftables.rules import NftablesSyntax
from ansible_collections.metal.nodenet.plugins.module_utils.felix.nftables.state import render_part
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    CalicoOptions,
    HostIPOptions,
    MasqueradeOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.rule import DROP, OUT, Interface, Rule
from ansible_collections.metal.nodenet.plugins.module_utils.felix.rule_ids import rule_ids
from hypothesis import given, settings, strategies

POOLS = read_pools([{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00::/64", "masquerade": True}])[0]
MATCH = "ip saddr @cali40masq-ipam-pools ip daddr != @cali40all-ipam-pools"


def outgoing(family="ipv4", **values):
    options = MasqueradeOptions(dataplane="nftables", **values)
    options.check()
    part = render_part(masquerade.desired_rules(POOLS, options, family)[0], options)
    return part.chains["nat-cali-nat-outgoing"].rules


@pytest.mark.parametrize(("version", "family", "rule_id"), [
    ("3.31.5", "ipv4", "JjuWIaIfSLZi41Xk"), ("3.32.0", "ipv6", "6gHPv2jQrpQ8s2D2"),
    ("3.31.6", "ipv4", "oMLt0S09xBKlYFS5"), ("3.33", "ipv6", "iOvn1qbSPwYBA5xd")])
def test_the_id_depends_on_the_name_of_the_set(version, family, rule_id):
    [rule] = outgoing(family, calico_version=version)
    assert rule.endswith(f' counter masquerade fully-random comment "cali:{rule_id};"')


@pytest.mark.parametrize(("version", "colon"), [("3.29", ""), ("3.30.6", ""), ("3.30.7", ":"), ("3.31.3", ""),
                                                ("3.31.4", ":"), ("3.32.0", ":")])
def test_only_the_id_lacks_the_colon_that_old_versions_leave_out(version, colon):
    text = MATCH + " meta l4proto tcp counter masquerade to {}100-200 fully-random"
    [rule_id] = rule_ids("nat-cali-nat-outgoing", [text.format(colon)])
    assert outgoing(calico_version=version, nat_port_range="100:200")[0] == (
        f'{text.format(":")} comment "cali:{rule_id};"')


def test_versions_without_nftables_are_refused():
    with pytest.raises(ValueError, match="dataplane: 'nftables' is not supported by calico_version 3.28"):
        outgoing(calico_version="3.28")


def test_the_chain_for_ipvs_mode_is_hashed_as_felix_writes_it():
    options = HostIPOptions(forward_check=True, nodeport_ranges=["30000:32767", "80"])
    ports = "meta l4proto {0} {0} dport {{ 30000-32767, 80 }} ip daddr @cali40this-host counter goto "
    ids = rule_ids("filter-cali-forward-check", [
        "ct state related,established counter return",
        *(ports.format(protocol) + "filter-cali-set-endpoint-mark" for protocol in ("tcp", "udp")),
        "ip daddr != @cali40this-host counter jump filter-cali-set-endpoint-mark"])
    part = render_part(host_ips.desired_rules([], options, "ipv4")[0], options)
    assert [rule.partition(" comment ")[2] for rule in part.chains["filter-cali-forward-check"].rules] == [
        f'"cali:{ids[0]};"', *(f'"cali:{rule_id}; To kubernetes NodePort service"' for rule_id in ids[1:3]),
        f'"cali:{ids[3]}; To kubernetes service"']
    assert list(part.used_chains) == ["filter-cali-set-endpoint-mark"]


@pytest.mark.parametrize("name", ['a" accept', "a;b", "a*", "$x", "a\\", "a\nb", "a b"])
def test_an_interface_name_never_becomes_syntax(name):
    with pytest.raises(ValueError, match="interface_filter: .* is not an interface name"):
        outgoing(interface_filter=name)
    with pytest.raises(ValueError, match="is not an interface name"):
        NftablesSyntax("nat", "ipv4", CalicoOptions()).listed_text(Rule((Interface(OUT, name),), DROP))


@settings(max_examples=50, deadline=None)
@given(strategies.lists(strategies.tuples(strategies.integers(0, 255), strategies.integers(24, 32)), max_size=8))
def test_a_set_has_each_address_of_its_networks_once(pairs):
    networks = [ipaddress.ip_network(f"10.0.0.{last}/{length}", strict=False) for last, length in pairs]
    members = frozenset(str(network).removesuffix("/32") for network in networks)
    part = render_part(ManagerRules("ipv4", "nat", frozenset(), sets=[AddressSet("pools", members, True, 1)]))
    written = [address for member in part.sets["pools"].elements for address in ipaddress.ip_network(member)]
    assert written == sorted({address for network in networks for address in network})
