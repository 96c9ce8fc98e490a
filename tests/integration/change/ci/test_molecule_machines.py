# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The scenario for users warns about real hosts that can be the same machine. No container is started."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan, summary
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.scenario import Scenario
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import Settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.variables import DESTINATION
from support.samples.user_repository import exported_items, write_files


@pytest.mark.play
def test_the_connections_of_the_real_inventory_are_compared(tmp_path):
    hosts = {"node-1": None, "node-2": None, "control-1": {"ansible_port": 2222},
             "spare": {"ansible_connection": "metal.nodenet.netns"}}
    write_files(tmp_path, {
        "cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": exported_items()}),
        "inventory.yml": {"nodes": {"hosts": hosts}, "etcd": {"hosts": {"other-role": None}},
                          "controller": {"hosts": {"localhost": None}}},
        "group_vars/all.yml": {"ansible_host": "172.18.0.11"},
        "group_vars/controller.yml": {"ansible_connection": "not.installed.plugin"},
        "site.yml": [{"hosts": "all"}, {"hosts": "nodes", "roles": ["metal.nodenet.node"]}],
        "config/settings.yml": {"inventory": "inventory.yml", "cluster": "cluster.json", "playbook": "site.yml"}})
    directories = {f"MOLECULE_{name}_DIRECTORY": str(tmp_path) for name in ("SCENARIO", "PROJECT", "EPHEMERAL")}
    plan = make_plan(exported_items(), Scenario(directories, print).host_variables(), Settings())
    [warning] = plan.warnings
    assert ": node-[1-2] connect to 172.18.0.11 (Node node-1). " in warning
    assert next(summary(plan)) == f"WARNING: {warning}"
    assert plan.weaker == [f"Warning: {warning}"]
    assert not any(DESTINATION in node.variables for node in plan.nodes)
