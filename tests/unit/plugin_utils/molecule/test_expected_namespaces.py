# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which pods ``NAMESPACE/*`` stands for, and what the scenario for users expects of ``seen_as``."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.connections import (
    ConnectionFinder,
    Unresolved,
    Viewpoint,
)
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.layout import ClusterLayout
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.exported_pods import named_clients
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.export import Export
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import Settings
from support.samples import kept_proxy_repository as kept
from support.samples.builders import running_pod

ENTRY = {"from": "billing/*", "to": "198.51.100.99:443", "name": "partner"}
OF_HOST, ENDED = running_pod("billing/agent", "node1", "192.0.2.11"), running_pod("billing/job", "node1", "10.244.1.9")
OF_HOST["spec"]["hostNetwork"], ENDED["status"]["phase"] = True, "Succeeded"
ITEMS = [*kept.ITEMS, OF_HOST, ENDED, running_pod("billing/a", "node1", "10.244.1.7", "fd00:244:1::7"),
         running_pod("billing/b", "node1", "10.244.1.8"), running_pod("billing/c", "node2", "10.244.2.7")]


def sources(node, items=ITEMS, ended=(), **keys):
    entry, export = read_expectation("entry", {**ENTRY, **keys}), Export(items)
    fields = export.placed_pods.needed_by([entry], [node], named_clients([entry], export.pods))
    view = Viewpoint(node, [], [], ["11.22.33.44", "2001:db8::44"], fields["named_pods"], fields["has_all_pods"],
                     ended_pods=ended)
    finder = ConnectionFinder(ClusterLayout(items, fields["pods"]), view)
    return [connection.source for connection in finder.connections(entry)]


def test_each_node_has_its_running_pods_with_their_own_network():
    assert sources("node1") == ["10.244.1.7", "10.244.1.8"] and sources("node2") == ["10.244.2.7"]
    assert sources("node1", ended=["10.244.1.7"]) == ["10.244.1.8"]
    assert sources("node1", **{"from": "mail/*"}) == []
    assert sources("node1", to="outside", seen_as="2001:db8::50") == ["fd00:244:1::7"]


@pytest.mark.parametrize(("arguments", "message", "is_certain"), [
    ({"items": [*kept.ITEMS, OF_HOST, ENDED]}, "no running pod billing/", True),
    ({"items": kept.ITEMS}, "no running pod billing/", True),
    ({"items": [item for item in ITEMS if item["kind"] != "Pod"]}, "lack the Pods", False),
    ({"ended": ["10.244.2.7"]}, "have ended", False)])
def test_without_a_pod_nothing_is_met(arguments, message, is_certain):
    with pytest.raises(Unresolved, match=message) as raised:
        sources("node2", **arguments)
    assert raised.value.is_certain == is_certain


def checks_of(items=ITEMS, **keys):
    variables = {**kept.VARIABLES, "node_expect": [{**ENTRY, **keys}]}
    return make_plan(items, dict.fromkeys(["node1", "node2"], variables), Settings()).checks


@pytest.mark.parametrize(("seen_as", "key", "value"), [("192.0.2.11", "client_addresses", ["192.0.2.11"]),
                                                       ("keep", "masqueraded", False)])
def test_the_scenario_asks_the_server_about_each_pod(seen_as, key, value):
    checks = checks_of(seen_as=seen_as, via="node1")
    assert {check.request["source"]: check.request[key] for check in checks.all
            if check.subject == "expect:partner"} == {"10.244.1.7": value, "10.244.1.8": value}


def test_the_scenario_fails_without_a_pod():
    assert [reason for _check, reason in checks_of(kept.ITEMS).failed] == ["the cluster has no running pod billing/*"]
