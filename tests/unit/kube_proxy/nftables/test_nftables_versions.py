# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-proxy versions differ in nftables mode."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftTable
from support.samples.builders import endpoint_slice, service

_SERVICE = "service-SUSTUHLJ-default/web/tcp/http"
_ENDPOINT = "endpoint-I3ZVTIRX-default/web/tcp/http__10.0.1.1/8080"


def _table(version: str) -> NftTable:
    options = ProxyOptions(version=PROXY_VERSIONS[version], detect_local="cluster_cidr", cidrs=("10.0.0.0/16",))
    return desired_table(read_cluster([service(), endpoint_slice("10.0.1.1")], options.version), options, IPV4)[0]


@pytest.mark.parametrize(("version", "rules"), [
    ("1.33", ["ip daddr 10.96.0.10 tcp dport 80 ip saddr != 10.0.0.0/16 jump mark-for-masquerade",
              f"numgen random mod 1 vmap {{ 0 : goto {_ENDPOINT} }}"]),
    ("1.34", ["ip daddr 10.96.0.10 ip saddr != 10.0.0.0/16 jump mark-for-masquerade",
              f"numgen random mod 1 vmap {{ 0 : goto {_ENDPOINT} }}"]),
    ("1.36", ["meta l4proto tcp dnat ip to numgen random mod 1 map { 0 : 10.0.1.1 . 8080 }"]),
    ("1.37", ["meta l4proto tcp dnat to 10.0.1.1:8080"]),
])
def test_rules_of_a_service(version: str, rules: list[str]) -> None:
    assert list(_table(version).chains[_SERVICE].rules) == rules


def test_older_versions_have_a_chain_for_each_endpoint() -> None:
    assert list(_table("1.35").chains[_ENDPOINT].rules) == [
        "ip saddr 10.0.1.1 jump mark-for-masquerade", "meta l4proto tcp dnat to 10.0.1.1:8080"]
    assert _ENDPOINT not in _table("1.36").chains


def test_versions_without_nftables_mode() -> None:
    with pytest.raises(ValueError, match="layout: nftables mode is not supported for kube-proxy 1.32"):
        _table("1.32")
