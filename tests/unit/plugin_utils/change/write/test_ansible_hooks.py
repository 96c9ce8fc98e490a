# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The time limit of a command beside running guards, and what happens if Ansible lacks one of its hooks."""

from __future__ import annotations

import time
from types import SimpleNamespace

import ansible.constants as C
import pytest
from ansible import context
from ansible.errors import AnsibleActionFail
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.running_guards import note_guard
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime import running_playbook, time_limit
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.whole_playbook import selection_problem


class SlowConnection:
    exec_command = put_file = fetch_file = reset = lambda _self, seconds: time.sleep(seconds)


@pytest.fixture
def action(tmp_path, monkeypatch):
    monkeypatch.setattr(C, "DEFAULT_LOCAL_TMP", str(tmp_path))
    connection = SlowConnection()
    connection._shell = SimpleNamespace()
    return SimpleNamespace(_connection=connection, _task=SimpleNamespace(delegate_to=None, action="command"))


def test_nodes_that_are_all_slow_may_use_most_of_their_guards(action, monkeypatch):
    monkeypatch.setattr(time_limit, "_SLOW", 0.01)
    # These would end the other children of the test's process.
    for name in ("kill_commands", "end_shared_ssh"):
        monkeypatch.setattr(time_limit, name, lambda _owner: None)
    time_limit.set_timeout(action, "node1", time_limit.NodeTimeout(given=None, default=240))
    time_limit.STATE.waiting.set("node2", "node2")
    for host in ("node1", "node2"):
        note_guard(host, time.monotonic(), 2)
    action._connection.exec_command(1.6)

    time_limit.STATE.waiting.discard("node2")
    note_guard("node2", time.monotonic(), 2)
    with pytest.raises(AnsibleActionFail, match="while the guard of node2 was running"):
        action._connection.exec_command(30)


def test_a_task_stops_if_its_connection_has_not_got_the_limit(action):
    variables = SimpleNamespace(raw={"fleet_hosts": "all", "inventory_hostname": "node1"})
    with pytest.raises(AnsibleActionFail, match="metal.nodenet cannot enforce nodenet_node_timeout"):
        time_limit.require_limit(action, variables)
    time_limit.limit_connection(action, variables)
    time_limit.require_limit(action, variables)


def test_tags_stop_a_playbook_if_ansible_keeps_its_state_in_another_way(monkeypatch):
    executor = {"self": SimpleNamespace(_tqm=SimpleNamespace()), "pb": SimpleNamespace(get_plays=list), "play": None}
    monkeypatch.setattr(running_playbook, "_executor_variables", lambda: executor)
    monkeypatch.setattr(context, "CLIARGS", {"tags": ["kube_nat"]})
    assert "metal.nodenet cannot check what --tags" in selection_problem(running_playbook.running_playbook())
