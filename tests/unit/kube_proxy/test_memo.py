# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A cluster that changes step by step leads to the same rules as a cluster that is read for the first time."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import (
    read_cluster,
    read_namespaces,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.memo import Memo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, DesiredState
from support.samples.builders import NEWEST, endpoint, endpoint_slice, service

VERSION = PROXY_VERSIONS[NEWEST]
NAMES = [f"s{number}" for number in range(6)]
NAMESPACES = {name: f"n{index % 3}" for index, name in enumerate(NAMES)}


def _content(state: DesiredState) -> object:
    """Return everything in a state that can be compared."""
    return {name: (list(table.chains.items()), table.jumps, table.may_keep_unused_chains)
            for name, table in state.tables.items()}


def _change(pick: Random, items: dict[str, dict[str, Any]]) -> None:
    """Create, change or delete one object."""
    name = pick.choice(NAMES)
    key = pick.choice([name, f"{name}-a", f"{name}-b"])
    if pick.random() < 0.3:
        items.pop(key, None)
    elif key == name:
        items[key] = service(name=name, namespace=NAMESPACES[name],
                             clusterIP=f"10.96.0.{NAMES.index(name) + 1}", type="NodePort",
                             ports=[{"name": "http", "port": pick.randint(80, 82), "nodePort": 30000}],
                             externalTrafficPolicy=pick.choice(["Local", "Cluster"]))
    else:
        pods = [endpoint(f"10.244.0.{number}", node=pick.choice(["node-1", "node-2"]), ready=pick.random() < 0.8)
                for number in pick.sample(range(1, 6), pick.randint(0, 3))]
        items[key] = endpoint_slice(*pods, name=key, service_name=name, namespace=NAMESPACES[name])


@pytest.mark.parametrize("seed", range(10))
def test_results_are_reused_only_if_nothing_has_changed(seed: int) -> None:
    pick = Random(seed)
    memo, items = Memo(), {}  # type: tuple[Memo, dict[str, dict[str, Any]]]
    for _step in range(40):
        for _change_number in range(pick.randint(1, 3)):
            _change(pick, items)
        options = ProxyOptions(version=VERSION, node_name="node-1", masquerade_all=pick.random() < 0.1)
        memo.start_round()
        namespaces: dict[str, list[dict[str, Any]]] = {}
        for item in items.values():
            namespaces.setdefault(item["metadata"]["namespace"], []).append(item)
        cluster = read_namespaces(namespaces, VERSION, memo)
        fresh = read_cluster(items.values(), VERSION)
        assert cluster._replace(namespaces={}) == fresh
        for family in FAMILIES:
            reused, warnings = desired_state(cluster, options, family, memo)
            computed, expected_warnings = desired_state(fresh, options, family)
            assert _content(reused) == _content(computed)
            assert warnings == expected_warnings


def test_unchanged_services_are_not_computed_again(monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[object] = []
    memo = Memo()

    def double(value: int) -> int:
        calls.append(value)
        return 2 * value

    for arguments in ((1, 2), (1, 3), (1, 3), (2,), (1, 3)):
        memo.start_round()
        assert [memo.call(index, double, one) for index, one in enumerate(arguments)] == [2 * one for one in arguments]
    # The fourth round forgets the result of the second call.
    assert calls == [1, 2, 3, 2, 1, 3]
