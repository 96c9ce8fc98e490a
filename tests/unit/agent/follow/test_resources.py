# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which objects are watched."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.resources import (
    follows_cluster,
    needed_resources,
)
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER, Configuration


def test_each_module_can_be_followed() -> None:
    # All of them accept a cluster file, but not all read its objects when the rules are computed.
    every = [Configuration(name, {"cluster": "/nonexistent", "node_name": "node-1"}) for name in MODULE_ORDER]
    assert {one.kind for one in needed_resources(every)} == {
        "Service", "EndpointSlice", "Node", "IPPool", "Pod", "BGPConfiguration"}
    assert not follows_cluster(Configuration("calico_host_ips", {"cluster": "/nonexistent"}))


def test_pods_are_not_watched_while_floating_ips_are_disabled() -> None:
    assert needed_resources([Configuration("floating_ip", {"cluster": "/nonexistent", "enabled": False})]) == []


FIXED = {"external": "192.0.2.25", "internal": "10.244.1.25"}


@pytest.mark.parametrize(("module", "entry", "exported", "kinds"), [
    ("egress_nat", {"from": "billing/*"}, "Node", {"Node"}),
    ("egress_nat", {"from": "10.244.0.0/16"}, "IPPool", {"Node", "IPPool"}),
    ("floating_ip", {**FIXED, "outgoing": True}, "Node", {"Node"}),
    ("floating_ip", {**FIXED, "announce": True}, "IPPool", set()),
    ("floating_ip", {**FIXED, "announce": False, "ports": [25]}, "Node", set())])
def test_entries_need_only_the_objects_that_their_rules_depend_on(tmp_path, module, entry, exported, kinds) -> None:
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": exported, "metadata": {"name": "node-1"}}))
    params = {"cluster": str(path), "node_name": "node-1", "entries" if module == "egress_nat" else "mappings": [entry]}
    resources = needed_resources([Configuration(module, params)])
    assert {resource.kind for resource in resources} == kinds
