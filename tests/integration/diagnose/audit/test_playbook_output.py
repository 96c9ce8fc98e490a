# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A playbook that only reads prints little besides its answer."""

from __future__ import annotations

import os
import runpy
import sys
from unittest.mock import Mock

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.templating import HAS_TRUST
from support.drivers.role import DrivenFleet
from support.harness.fleet import TOP, cluster

CONSOLE = TOP / "playbooks/callback_plugins/nodenet_console.py"


@pytest.fixture
def fleet(nft_node, tmp_path):
    """One node without rules, whose interpreter Ansible has to discover."""
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, node_name="node1", nodenet_cluster_file="cluster.json",
                        ansible_interpreter_python_fallback=[sys.executable])
    inventory = yaml.safe_load((tmp_path / "inventory.yml").read_text())
    del inventory["all"]["children"]["nodes"]["vars"]["ansible_python_interpreter"]
    fleet.write("inventory.yml", inventory)
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    return fleet


def after_verify(fleet, task, **variables):
    plays = [{"ansible.builtin.import_playbook": "metal.nodenet.verify"},
             {"name": "Own play", "hosts": "all", "gather_facts": False, "tasks": [task]}]
    return fleet.run(str(fleet.write("own.yml", plays)), **variables)


@pytest.mark.slow
def test_drift_stops_the_run_without_an_error_block_and_the_plays_of_the_user_keep_theirs(fleet):
    run = after_verify(fleet, {"ansible.builtin.ping": None}).failed("Drift on: node1")
    assert run.code == 2
    for text in ("[ERROR]", "Origin:", "[WARNING]", "Own play"):
        assert text not in run.text
    assert run.stdout.count("TASK [") == 11
    assert not run.changed()
    after_verify(fleet, {"ansible.builtin.command": "false"}, nodenet_fail_on=["failed"]).failed(
        "[ERROR]: Task failed" if HAS_TRUST else "fatal: [node1]: FAILED!",
        "is using the discovered Python interpreter")


def console_in_verify(hosts, **replaced):
    """Return the callback plugin at the start of a task of verify.yml."""
    plugin = runpy.run_path(str(CONSOLE))["CallbackModule"]
    plugin.__init__.__globals__.update(replaced)
    play = Mock(serial=[], **{"get_path.return_value": f"{TOP}/playbooks/verify.yml:1"})
    play.get_variable_manager().get_vars.return_value = {"ansible_play_hosts_all": range(hosts)}
    console = plugin()
    console.v2_playbook_on_play_start(play)
    console.v2_playbook_on_task_start(Mock())
    return console


def test_the_interpreter_of_the_configuration_stays(monkeypatch):
    monkeypatch.setenv("ANSIBLE_PYTHON_INTERPRETER", "/opt/python")
    console_in_verify(1)
    assert os.environ["ANSIBLE_PYTHON_INTERPRETER"] == "/opt/python"


def test_a_long_task_shows_its_progress(monkeypatch):
    monkeypatch.setenv("ANSIBLE_PYTHON_INTERPRETER", "auto")
    lines, seconds = [], 0
    console = console_in_verify(1000, show=lines.append, monotonic=lambda: seconds)
    result = Mock(**{"task.run_once": False, "task.throttle": 0})
    console.v2_playbook_on_task_start(result.task)
    for done in range(1, 1001):
        seconds = done / 40
        (console.v2_runner_on_ok if done % 2 else console.v2_runner_on_skipped)(result)
    assert lines == ["400 of 1,000 nodes", "800 of 1,000 nodes"]
