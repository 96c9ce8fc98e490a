# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A table for an older state of the cluster is told from a damaged one."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import is_of_service
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.older_state import is_older_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import DORMANT, NftChain, NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import plan_table
from support.samples.builders import endpoint, endpoint_slice, service

_PODS = [endpoint("10.0.1.1", node="n1"), endpoint("10.0.2.1", node="n2"), endpoint("10.0.2.2", node="n2")]
_BALANCER = {"type": "LoadBalancer", "ports": [{"name": "http", "port": 80, "nodePort": 30080}],
             "lb": ["198.51.100.5"], "loadBalancerSourceRanges": ["203.0.113.0/24"]}
_SPECS: dict[str, dict[str, Any]] = {
    "plain": {}, "affinity": {"sessionAffinity": "ClientIP"}, "internal": {"internalTrafficPolicy": "Local"},
    "balancer": _BALANCER, "external": {**_BALANCER, "externalTrafficPolicy": "Local"},
    "both": {**_BALANCER, "externalTrafficPolicy": "Local", "internalTrafficPolicy": "Local"}}

pytestmark = pytest.mark.parametrize("version", [name for name, one in PROXY_VERSIONS.items() if one.nftables_mode])


def _table(version: str, spec: str, pods: list[Any] | None) -> NftTable:
    """Return the table for a Service with these pods; None: without the Service."""
    options = ProxyOptions(PROXY_VERSIONS[version], "n1", detect_local="cluster_cidr", cidrs=("10.0.0.0/16",))
    objects = [] if pods is None else [service(**_SPECS[spec]), endpoint_slice(*pods)]
    return desired_table(read_cluster(objects, options.version), options, "ipv4")[0]


def _is_older(current: NftTable | None, desired: NftTable) -> bool:
    return is_older_table(plan_table(current, desired, is_of_service))


def _damaged(table: NftTable) -> Iterator[tuple[object, NftTable | None]]:
    """Yield a description and the table for each single damage."""
    yield "deleted", None
    yield "dormant", table._replace(declaration=(DORMANT,))
    for name, chain in table.chains.items():
        rules = list(chain.rules)
        for other in ([], ["drop", *rules], [*rules, "drop"], rules * 2, rules[::-1],
                      [rule.replace(" mod ", " mod 1") for rule in rules],
                      [rule.replace("l4proto tcp", "l4proto udp") for rule in rules],
                      *(rules[:index] + rules[index + 1:] for index in range(len(rules)))):
            if other != rules:
                yield (name, other), table._replace(chains={**table.chains, name: chain._replace(rules=other)})
    for name, one in table.sets.items():
        yield name, table._replace(sets={key: value for key, value in table.sets.items() if key != name})
        for elements in ({**one.elements, "10.9.9.9 . tcp . 9": ": drop"},
                         *({key: rest for key, rest in one.elements.items() if key != lost} for lost in one.elements)):
            if not one.is_dynamic:
                yield (name, elements), table._replace(sets={**table.sets, name: one._replace(elements=elements)})


@pytest.mark.parametrize("spec", _SPECS)
def test_endpoints_and_services_come_and_go(version: str, spec: str) -> None:
    tables = [_table(version, spec, pods) for pods in (None, [], _PODS[:1], _PODS[1:], _PODS)]
    flushed = dict.fromkeys(tables[-1].chains, NftChain())
    for old, new in product(tables, repeat=2):
        assert _is_older(old, new)
        assert _is_older(old._replace(chains={**flushed, **old.chains}), new)


@pytest.mark.parametrize("spec", _SPECS)
def test_damage_is_no_older_state(version: str, spec: str) -> None:
    for old, new in ((_PODS, _PODS), (_PODS[:2], _PODS), (_PODS[1:], _PODS), ([], []), ([], _PODS)):
        desired = _table(version, spec, new)
        assert [what for what, table in _damaged(_table(version, spec, old)) if _is_older(table, desired)] == []


def test_a_changed_service_is_no_older_state(version: str) -> None:
    for old, new in product(_SPECS, repeat=2):
        assert _is_older(_table(version, old, _PODS), _table(version, new, _PODS)) == (old == new)
