# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which networks can give an address to a pod."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.known_pools import KnownPools
from ansible_collections.metal.nodenet.plugins.module_utils.detectors.pooled_addresses import NodePools

POOL, ADDRESS = "10.245.0.0/16", "10.245.1.9"
NODE = {"kind": "Node", "spec": {"podCIDRs": ["fd00:1::/64", "10.245.1.0/24"]}}


def ip_pool(cidr=POOL, **spec):
    return {"kind": "IPPool", "spec": {"cidr": cidr, **spec}}


@pytest.mark.parametrize(("objects", "in_sets", "expected"), [
    ([], [], ""), ([], [POOL], POOL), ([ip_pool()], [], POOL), ([{"kind": "List", "items": [ip_pool()]}], [], POOL),
    ([ip_pool(allowedUses=["Workload", "Tunnel"])], [], POOL), ([ip_pool(disabled=True)], [POOL], ""),
    ([ip_pool(allowedUses=["LoadBalancer"])], [POOL], ""), ([ip_pool(allowedUses=["Tunnel"])], [POOL], ""),
    ([NODE], [], "10.245.1.0/24"), ([NODE, ip_pool("10.244.0.0/16")], [], "")])
def test_the_network_that_can_give_an_address(objects, in_sets, expected):
    assert KnownPools.of(objects).pools_with([ADDRESS], in_sets).get(ADDRESS, "") == expected


def test_each_family_has_its_own_networks():
    known = KnownPools.of([NODE])
    assert known.pools_with(["fd00:1::9", "::af5:109"], [POOL]) == {"fd00:1::9": "fd00:1::/64"}


@pytest.mark.parametrize(("before", "added", "is_new"), [([], [POOL], True), ([POOL], [], False), ([], [], False),
                                                         (["10.245.0.0/20"], [POOL], False)])
def test_an_exported_pool_is_new_if_the_run_adds_it_around_the_address(before, added, is_new):
    [pooled] = NodePools(before, [*before, *added], added, [ADDRESS], []).pooled([ADDRESS], KnownPools([POOL]))
    assert (pooled.was_mapped, pooled.is_new_pool) == (True, is_new)
