# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules and IP sets for masquerading."""

from __future__ import annotations

import re
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.felix.masquerade.objects import read_hosts
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import HostIPOptions, MasqueradeOptions
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6, DesiredState
from support.samples.felix_iptables import host_ips, masquerade

Object = dict[str, Any]


def pool(name: str, cidr: object, nat: bool | None = None, **spec: Any) -> Object:
    if nat is not None:
        spec["natOutgoing"] = nat
    return {
        "apiVersion": "projectcalico.org/v3",
        "kind": "IPPool",
        "metadata": {"name": name},
        "spec": {"cidr": cidr, **spec},
    }


def short(*cidrs: str, masquerade: bool = True) -> list[Object]:
    return [{"cidr": cidr, "masquerade": masquerade} for cidr in cidrs]


def state_of(raws: list[Object], family: str = IPV4, hosts: Any = (), **values: Any) -> DesiredState:
    pools, _warnings = read_pools(raws)
    return masquerade.desired_state(pools, MasqueradeOptions(**values), family, read_hosts(hosts)[0])[0]


def members(state: DesiredState) -> dict[str, set[str]]:
    """Return the members of each set by its id."""
    return {one.name[len("cali40"):]: set(one.members) for one in state.sets}


def rules(state: DesiredState) -> list[str]:
    return [split_id(rule)[0] for rule in state.tables["nat"].chains["cali-nat-outgoing"].rules]


def test_f048_spellings_of_one_network_are_one_member() -> None:
    state = state_of(short("2001:DB8:0:0::/64", "2001:db8::/64"), IPV6)
    assert members(state)["masq-ipam-pools"] == {"2001:db8::/64"}
    networks, _warnings = read_hosts(["fd00::10.0.0.34", "FD00::a00:22", "fd00::a00:22/128"])
    assert members(state_of([], IPV6, exclusions="pools_and_hosts", hosts=["fd00::10.0.0.34"]))["all-hosts-net"] == {
        "fd00::a00:22"
    }
    assert len(networks) == 1


def test_f076_marks_have_masks_without_kube_proxys_bits() -> None:
    for version in ("3.22", "3.23", "3.32", "3.33"):
        state = state_of(short("10.0.0.0/16"), dataplane="bpf", calico_version=version, nat_port_range=99)
        texts = rules(state) + [ranked.rule for one in state.tables["nat"].shared_chains for ranked in one.rules]
        hosts, _warnings = host_ips.desired_state([], HostIPOptions(forward_check=True, calico_version=version), IPV4)
        texts += [rule for chain in hosts.tables["filter"].chains.values() for rule in chain.rules]
        marks = [mark for text in texts for mark in re.findall(r"--(?:set-x)?mark (\S+)", text)]
        assert len(marks) >= 6
        for mark in marks:
            value, mask = (int(part, 16) for part in mark.split("/"))
            # A value with bits outside the mask never matches.
            assert value & ~mask == 0
            assert 0 < mask < 0xFFFFFFFF
        assert all(mask & 0xFFFF == 0 for mask in [int(mark.split("/")[1], 16) for mark in marks]), "kube-proxy's bits"


def test_f082_nested_pools_are_members_and_duplicates_are_not() -> None:
    raws = short("192.0.2.0/24", "192.0.2.0/25", "192.0.2.1/32", "192.0.2.77/24")
    pools, warnings = read_pools(raws)
    assert members(masquerade.desired_state(pools, MasqueradeOptions(), IPV4)[0])["masq-ipam-pools"] == {
        "192.0.2.0/24",
        "192.0.2.0/25",
        "192.0.2.1",
    }
    assert warnings == ["pools[3]: cidr: '192.0.2.77/24' has host bits, which are dropped: 192.0.2.0/24"]


def test_f084_sets_have_type_hash_net() -> None:
    state = state_of([], exclusions="pools_and_hosts", hosts=["192.0.2.10"])
    assert {one.name: one.type for one in state.sets} == {
        "cali40network-ip-pools": "hash:net",
        "cali40masq-ipam-pools": "hash:net",
        "cali40all-hosts-net": "hash:net",
    }


def test_f086_more_members_than_fit_are_refused() -> None:
    three = short("10.0.0.0/16", "10.1.0.0/16", "10.2.0.0/16")
    with pytest.raises(ValueError, match="max_ipset_size: 2 is less than the 3 members of cali40network-ip-pools"):
        state_of(three, max_ipset_size=2)
    assert {one.maxelem for one in state_of(three, max_ipset_size=3).sets} == {3}
    with pytest.raises(ValueError, match="max_ipset_size: 1 is less than the 2 members of cali40this-host"):
        host_ips.desired_state([("10.0.0.1", "eth0"), ("10.0.0.2", "eth0")], HostIPOptions(max_ipset_size=1), IPV4)
    # Each family has its own sets.
    assert members(state_of(three, IPV6, max_ipset_size=2))["network-ip-pools"] == set()


def node(name: str, *addresses: tuple[str, str], **annotations: str) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {
            "name": name,
            "annotations": {f"projectcalico.org/{key}Address": value for key, value in annotations.items()},
        },
        "status": {"addresses": [{"type": kind, "address": address} for kind, address in addresses]},
    }


def test_f090_address_of_two_hosts_stays_while_one_has_it() -> None:
    n1, n2 = node("n1", ("InternalIP", "192.0.2.10")), node("n2", ("InternalIP", "192.0.2.10"))
    for hosts in ([n1, n2], [n1], [n2, "192.0.2.10"]):
        state = state_of([], exclusions="pools_and_hosts", hosts=hosts)
        assert members(state)["all-hosts-net"] == {"192.0.2.10"}


def test_f092_disabled_pools_and_pools_without_nat_are_excluded_destinations() -> None:
    raws = [
        pool("a", "10.0.0.0/16", True),
        pool("b", "192.0.2.0/24", False, disabled=True),
        pool("c", "100.64.0.0/10"),
        pool("lb", "198.51.100.0/24", allowedUses=["LoadBalancer"]),
        pool("mixed", "203.0.113.0/24", allowedUses=["Workload", "LoadBalancer"]),
    ]
    pools_without_lb = {"10.0.0.0/16", "192.0.2.0/24", "100.64.0.0/10", "203.0.113.0/24"}
    assert members(state_of(raws)) == {"network-ip-pools": pools_without_lb, "masq-ipam-pools": {"10.0.0.0/16"}}
    assert members(state_of(raws, calico_version="3.31.5")) == {
        "all-ipam-pools": pools_without_lb | {"198.51.100.0/24"},
        "masq-ipam-pools": {"10.0.0.0/16"},
    }
    assert rules(state_of(raws, calico_version="3.31.5")) == [
        "-m set --match-set cali40masq-ipam-pools src -m set ! --match-set cali40all-ipam-pools dst "
        "-j MASQUERADE --random-fully"
    ]


def test_f092_disabled_and_load_balancer_pools_are_masqueraded() -> None:
    assert rules(state_of([pool("b", "192.0.2.0/24", True, disabled=True)])) == [
        "-m set --match-set cali40masq-ipam-pools src -m set ! --match-set cali40network-ip-pools dst "
        "-j MASQUERADE --random-fully"
    ]
    state = state_of([pool("lb", "192.0.2.0/24", True, allowedUses=["LoadBalancer"])])
    assert members(state) == {"network-ip-pools": set(), "masq-ipam-pools": {"192.0.2.0/24"}}
    assert len(rules(state)) == 1


def test_f093_each_family_has_one_rule_for_all_its_pools() -> None:
    raws = [pool("v4", "10.0.0.0/16", True), pool("v6", "2001:db8:1::/64", False)]
    assert len(rules(state_of(raws))) == 1
    assert rules(state_of(raws, IPV6)) == []
    assert members(state_of(raws, IPV6)) == {"network-ip-pools": {"2001:db8:1::/64"}, "masq-ipam-pools": set()}
    two = state_of([*raws, pool("more", "10.1.0.0/16", True)])
    assert rules(two) == rules(state_of(raws))
    assert members(two)["masq-ipam-pools"] == {"10.0.0.0/16", "10.1.0.0/16"}
    off = state_of([pool("v4", "10.0.0.0/16", False)])
    assert (rules(off), members(off)["masq-ipam-pools"]) == ([], set())


def test_f094_ipv4_source_address_is_not_used_for_ipv6() -> None:
    pools, _warnings = read_pools(short("10.0.0.0/16", "2001:db8:1::/64"))
    options = MasqueradeOptions(nat_outgoing_address="198.51.100.20", nat_port_range=5000)
    v4, v4_warnings = masquerade.desired_state(pools, options, IPV4)
    v6, v6_warnings = masquerade.desired_state(pools, options, IPV6)
    targets = [rule.partition(" -j ")[2] for rule in rules(v4)]
    assert targets == [
        "SNAT --to-source 198.51.100.20:5000 --random-fully",
        "RETURN",
        "SNAT --to-source 198.51.100.20:5000 --random-fully",
        "RETURN",
        "SNAT --to-source 198.51.100.20 --random-fully",
    ]
    assert v4_warnings == []
    assert [rule.partition(" -j ")[2] for rule in rules(v6)] == [
        "MASQUERADE --to-ports 5000 --random-fully",
        "RETURN",
        "MASQUERADE --to-ports 5000 --random-fully",
        "RETURN",
        "MASQUERADE --random-fully",
    ]
    assert len(v6_warnings) == 1
    assert v6_warnings[0].startswith("nat_outgoing_address: '198.51.100.20' is for IPv4")
    # There is no warning if nothing is masqueraded.
    assert masquerade.desired_state([], options, IPV6)[1] == []


def test_f096_interface_filter_and_excluded_hosts() -> None:
    state = state_of(short("10.0.0.0/16"), interface_filter="eth+", exclusions="pools_and_hosts", hosts=["192.0.2.1"])
    assert rules(state) == [
        "-o eth+ -m set --match-set cali40masq-ipam-pools src -m set ! --match-set cali40network-ip-pools dst "
        "-m set ! --match-set cali40all-hosts-net dst -j MASQUERADE --random-fully"
    ]
    assert members(state)["all-hosts-net"] == {"192.0.2.1"}
    plain, every = state_of(short("10.0.0.0/16")), state_of(short("10.0.0.0/16"), interface_filter="+")
    # iptables-save does not print the match, but the id depends on it.
    assert rules(every) == rules(plain)
    chain = "cali-nat-outgoing"
    assert every.tables["nat"].chains[chain].rules != plain.tables["nat"].chains[chain].rules
    with pytest.raises(ValueError, match="interface_filter: 'abcdefghijklmnop' is longer than 15"):
        MasqueradeOptions(interface_filter="abcdefghijklmnop").check()
    MasqueradeOptions(interface_filter="abcdefghijklmno").check()


def test_bpf_dataplane_uses_marks_instead_of_sets() -> None:
    old = {"3.22": "0x3800000/0x3800000", "3.23": "0x3800000/0x3f00000", "3.32": "0x3800000/0x3f00000"}
    for version, mark in {**old, "3.33": "0x1800000/0x1f00000"}.items():
        state = state_of(short("10.0.0.0/16"), dataplane="bpf", calico_version=version)
        assert rules(state) == [f"-m mark --mark {mark} -j MASQUERADE --random-fully"]
        assert state.sets == ()
        assert {"cali40masq-ipam-pools", "cali40network-ip-pools", "cali40all-ipam-pools"} <= state.owned_sets
        loopback = [ranked.rank for ranked in state.tables["nat"].shared_chains[0].rules]
        assert loopback == ([-1] if version == "3.22" else [-3, -1])
    excluded = state_of(short("10.0.0.0/16"), dataplane="bpf", exclusions="pools_and_hosts", interface_filter="eth0")
    assert rules(excluded) == ["-o eth0 -m mark --mark 0x1800000/0x1f00000 -j MASQUERADE --random-fully"]
    assert excluded.sets == ()
    # The eBPF dataplane excludes hosts itself, so there is no warning about missing hosts.
    options = MasqueradeOptions(dataplane="bpf", exclusions="pools_and_hosts")
    assert masquerade.desired_state([], options, IPV4)[1] == []


def test_sets_of_ipv6_exist_with_the_ebpf_dataplane_before_3_28() -> None:
    for version, names in (("3.27", ["cali60all-ipam-pools", "cali60masq-ipam-pools"]), ("3.28", [])):
        options = MasqueradeOptions(dataplane="bpf", calico_version=version)
        assert [one.name for one in masquerade.desired_state([], options, IPV6)[0].sets] == names


def test_exclusion_without_hosts_is_a_warning() -> None:
    options = MasqueradeOptions(exclusions="pools_and_hosts")
    assert masquerade.desired_state([], options, IPV4)[1] == [
        "exclusions: 'pools_and_hosts' excludes no host, because hosts is empty"
    ]
    assert masquerade.desired_state([], options, IPV4, read_hosts(["192.0.2.1"])[0])[1] == []
