# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules of iptables mode and of nftables mode have the same effect on connections, except where kube-proxy differs.

Of services without endpoints, the modes refuse connections from different senders and to different addresses of a node.
Only iptables mode has node ports on loopback addresses.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import port_name_in
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.current import known_addresses
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import is_of_service, service_in
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import PRIMARY, ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, DesiredState, Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import plan_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import family_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.nftables_changes import changed_part
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.row_fields import traffic_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import RulesChange
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from conformance.cases import NFT_VERSION, Case, all_cases, cluster_for, nft_options_for

#: These have hundreds of services or endpoints.
_LARGE = ("s17-large", "t01-grows-past-1000", "t02-shrinks-below-1000", "t03-large-and-loses-a-service")
#: These take several seconds each.
_SLOW = tuple(f"r{number:03}" for number in range(100) if number not in (11, 13))


def _cases(second: bool) -> list[Any]:
    return [pytest.param(case, family, id=f"{case.name}-{family}", marks=pytest.mark.slow if case.name in _SLOW else ())
            for case in all_cases() if case.name not in _LARGE and (not second or case.second_versions)
            for family in FAMILIES]


def _options(case: Case) -> ProxyOptions:
    options = nft_options_for(case, NFT_VERSION)
    return replace(options, nodeport_addresses=options.nodeport_addresses or (PRIMARY,))


def _addresses(case: Case, family: str) -> Addresses:
    return Addresses.of(family, {"eth0": [one for one in _options(case).local_addresses if family_of(one) == family]})


def _tables(state: DesiredState) -> dict[str, Table]:
    tables = {}
    for name, table in state.tables.items():
        chains = {chain.name: list(chain.rules) for chain in table.chains.values()}
        for jump in table.jumps:
            chains.setdefault(jump.parent, []).append(jump.rule)
        tables[name] = Table(chains, dict.fromkeys(chains.keys() - table.chains.keys(), "ACCEPT"))
    return tables


def _delivers(change: Mapping[str, Any]) -> bool:
    """Return whether an endpoint gets the connections before or after the change."""
    return any(outcome["endpoint"] for outcome in (*change["before"], *change["after"]))


@pytest.mark.parametrize(("case", "family"), _cases(second=False))
def test_both_modes_deliver_the_same_connections(case: Case, family: str) -> None:
    cluster, options = cluster_for(case, NFT_VERSION), _options(case)
    table = desired_table(cluster, options, family)[0]
    rules = RuleSet(family, _tables(desired_state(cluster, options, family)[0]), _addresses(case, family))
    traffic = traffic_of([RulesChange(rules, rules.with_tables({"kube-proxy": table}), (),
                                      known_addresses((), family, [table]))], port_name_in)
    assert [one["text"] for one in traffic["changes"]
            if _delivers(one) and not one["destination"].startswith(("127.", "localhost"))] == []
    if case.name in ("s03-node-port", "s04-node-port-local", "s07-load-balancer", "s08-load-balancer-ranges", "r011"):
        assert traffic["count"] == 0


@pytest.mark.seeded(cases=4)
@pytest.mark.parametrize(("case", "family"), _cases(second=True))
@pytest.mark.slow
def test_a_part_of_the_table_is_sufficient_for_a_comparison(case: Case, family: str) -> None:
    before, after = (desired_table(cluster_for(case, NFT_VERSION, second), _options(case), family)[0]
                     for second in (False, True))
    addresses = _addresses(case, family)

    def traffic(tables: Sequence[NftTable]) -> dict[str, Any]:
        old, new = (RuleSet(family, {"kube-proxy": table}, addresses) for table in tables)
        return traffic_of([RulesChange(old, new, (), known_addresses((), family, tables))], service_in)

    part = changed_part(plan_table(before, after, is_of_service), addresses.local)
    assert traffic(part) == traffic((before, after))
