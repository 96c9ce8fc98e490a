# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Options of the Felix modules: valid and invalid values."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    FloatingIPOptions,
    HostIPOptions,
    MasqueradeOptions,
    ServiceLoopOptions,
)


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"insert_mode": "prepend"}, "insert_mode: 'prepend' is not one of insert, append"),
        ({"dataplane": "vpp"}, "dataplane: 'vpp' is not one of iptables, nftables, bpf"),
        ({"exclusions": "IPPoolsOnly"}, "exclusions: 'IPPoolsOnly' is not one of"),
        ({"exclusions": "pools_and_hosts", "calico_version": "3.30"}, "exclusions: .* not supported by .* 3.30"),
        ({"max_ipset_size": 0}, "max_ipset_size: 0"),
        ({"max_ipset_size": True}, "max_ipset_size: True"),
        ({"max_ipset_size": 1 << 32}, "max_ipset_size: 4294967296"),
        ({"interface_filter": "eth 0"}, "interface_filter: 'eth 0'"),
        ({"interface_filter": "eth0\n"}, "interface_filter: "),
        ({"nat_outgoing_address": "2001:db8::1"}, "nat_outgoing_address: '2001:db8::1' is not an IPv4 address"),
        ({"nat_outgoing_address": "192.0.2.1/32"}, "nat_outgoing_address: '192.0.2.1/32' is not an IPv4 address"),
        ({"nat_outgoing_address": "192.0.2.01"}, "nat_outgoing_address: '192.0.2.01' is not an IPv4 address"),
        ({"nat_port_range": "100:99"}, "nat_port_range: '100:99'"),
        ({"nat_port_range": "1:65536"}, "nat_port_range: '1:65536'"),
        ({"nat_port_range": "http"}, "nat_port_range: 'http'"),
        ({"nat_port_range": True}, "nat_port_range: True"),
        ({"nat_port_range": -1}, "nat_port_range: -1"),
        ({"nat_port_range": "0:9", "nat_outgoing_address": "192.0.2.1"}, "nat_port_range: '0:9' begins with port 0"),
    ],
)
def test_invalid_masquerade_options_are_refused(values: dict[str, Any], words: str) -> None:
    with pytest.raises(ValueError, match=words):
        MasqueradeOptions(**values).check()


@pytest.mark.parametrize(
    ("value", "expected"),
    [("", None), (0, None), ("0", None), ("0:0", None), (80, (80, 80)), ("80", (80, 80)), ("0:9", (0, 9))],
)
def test_nat_port_range(value: int | str, expected: tuple[int, int] | None) -> None:
    assert MasqueradeOptions(nat_port_range=value).ports == expected


@pytest.mark.parametrize(
    ("text", "target"),
    [("10.0.0.1", "10.0.0.1:8775"), ("10.0.0.1:80", "10.0.0.1:80"), ("", "")],
)
def test_metadata_address_has_a_default_port(text: str, target: str) -> None:
    assert FloatingIPOptions(metadata_address=text).metadata_target() == target


@pytest.mark.parametrize("text", ["2001:db8::1", "10.0.0.1:", "10.0.0.1:0", "10.0.0.1:80:90", "10.0.0.01", "host:80"])
def test_invalid_metadata_addresses_are_refused(text: str) -> None:
    with pytest.raises(ValueError, match=f"metadata_address: '{text}' is not an IPv4 address"):
        FloatingIPOptions(metadata_address=text).check()


def test_feature_detect_override_switches_random_ports_off() -> None:
    options = MasqueradeOptions(feature_detect_override="MASQFullyRandom=false,SNATFullyRandom=true,Other=false")
    assert (options.random_masquerade, options.random_snat) == (False, True)
    with pytest.raises(ValueError, match="feature_detect_override: 'MASQFullyRandom' is not NAME=true"):
        MasqueradeOptions(feature_detect_override="MASQFullyRandom").check()


def test_unknown_action_is_refused() -> None:
    with pytest.raises(ValueError, match="action: 'accept' is not one of drop, reject, disabled"):
        ServiceLoopOptions(action="accept").check()


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"workload_prefixes": [""]}, "workload_prefixes: ''"),
        ({"workload_prefixes": ["cali+"]}, r"workload_prefixes: 'cali\+'"),
        ({"workload_prefixes": ["a" * 15], "forward_check": True}, "workload_prefixes: 'a{15}' is too long"),
        ({"exclude_interfaces": ["a" * 16]}, "exclude_interfaces: 'a{16}' is neither"),
        ({"exclude_interfaces": ["//"]}, "exclude_interfaces: '//' is neither"),
        ({"exclude_interfaces": ["/(/"]}, r"exclude_interfaces: '/\(/' is not a regular expression"),
        ({"exclude_interfaces": [3]}, "exclude_interfaces: 3 is neither"),
        ({"nodeport_ranges": ["2:1"]}, "nodeport_ranges: '2:1'"),
        ({"nodeport_ranges": ["http"]}, "nodeport_ranges: 'http'"),
        ({"iptables_mark_mask": "mark", "forward_check": True}, "iptables_mark_mask: 'mark' is not a number"),
        ({"iptables_mark_mask": "0x1f", "forward_check": True}, "iptables_mark_mask: '0x1f' has too few bits"),
        ({"max_ipset_size": "9"}, "max_ipset_size: '9'"),
        ({"calico_version": "2.6"}, "calico_version: '2.6'"),
    ],
)
def test_invalid_host_ip_options_are_refused(values: dict[str, Any], words: str) -> None:
    with pytest.raises(ValueError, match=words):
        HostIPOptions(**values).check()
