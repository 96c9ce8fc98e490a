# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which chains and IP sets belong to which manager."""

from __future__ import annotations

from typing import Callable

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.names import set_name
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import MasqueradeOptions
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, IPV4, IPV6, DesiredState
from support.samples.felix_iptables import floating_ips, host_ips, masquerade, service_loops

MANAGERS: list[tuple[Callable[[str], DesiredState], str, set[str]]] = [
    (masquerade.absent_state, "nat", {"cali-nat-outgoing"}),
    (floating_ips.absent_state, "nat", {"cali-fip-dnat", "cali-fip-snat"}),
    (service_loops.absent_state, "filter", {"cali-cidr-block"}),
    (host_ips.absent_state, "filter", {"cali-forward-check", "cali-set-endpoint-mark"}),
]
FOREIGN = {"cali-PREROUTING", "cali-FORWARD", "cali-INPUT", "cali-from-wl-dispatch", "KUBE-SERVICES", "DOCKER"}


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize(("absent_state", "table", "owned"), MANAGERS)
def test_absent_state_owns_chains_and_has_none(absent_state: Callable[[str], DesiredState], table: str,
                                               owned: set[str], family: str) -> None:
    state = absent_state(family)
    assert state.sets == ()
    assert list(state.tables) == [table]
    desired = state.tables[table]
    assert not desired.chains and not desired.jumps
    assert set(desired.jump_targets) == owned
    every_chain = FOREIGN.union(*(chains for _absent_state, _table, chains in MANAGERS))
    assert {name for name in every_chain if desired.owns(name)} == owned
    assert all(shared.rules == () and shared.jumps for shared in desired.shared_chains)


def test_sets_of_all_calico_versions_are_owned() -> None:
    assert masquerade.absent_state(IPV4).owned_sets == {
        "cali40masq-ipam-pools",
        "cali40network-ip-pools",
        "cali40all-ipam-pools",
        "cali40all-hosts-net",
        "felix-masq-ipam-pools",
        "felix-all-ipam-pools",
    }
    assert masquerade.absent_state(IPV6).owned_sets == {
        "cali60masq-ipam-pools",
        "cali60network-ip-pools",
        "cali60all-ipam-pools",
        "cali60all-hosts-net",
    }
    assert host_ips.absent_state(IPV6).owned_sets == {"cali60this-host"}
    assert service_loops.absent_state(IPV4).owned_sets == floating_ips.absent_state(IPV4).owned_sets == frozenset()


def test_set_of_all_hosts_is_owned_only_with_exclusions() -> None:
    plain, _warnings = masquerade.desired_state([], MasqueradeOptions(), IPV4)
    excluding, _warnings = masquerade.desired_state([], MasqueradeOptions(exclusions="pools_and_hosts"), IPV4)
    assert "cali40all-hosts-net" not in plain.owned_sets
    assert "cali40all-hosts-net" in excluding.owned_sets
    for state in (plain, excluding):
        assert {one.name for one in state.sets} <= state.owned_sets


def test_long_set_names_are_cut() -> None:
    assert set_name(IPV6, "network-ip-pools") == "cali60network-ip-pools"
    assert set_name(IPV4, "a" * 40) == "cali40" + "a" * 25
