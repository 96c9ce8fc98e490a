# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Guards and the node agent in real plays, with action plugins and a connection."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from support.harness.agent import Agent
from support.harness.node import Node
from support.harness.playbooks import PlaybookRun, changed, run_plays
from support.samples.builders import endpoint_slice, service

pytestmark = pytest.mark.play

COLLECTION = "metal.nodenet."
CLUSTER: dict[str, Any] = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}


def play(one: Node, folder: Path, tasks: list[dict[str, Any]], *words: str) -> PlaybookRun:
    """Run tasks on the node, with ``folder/remote`` as ``ansible_remote_tmp``."""
    (folder / "remote").mkdir(exist_ok=True)
    return run_plays(folder, [{"hosts": "all", "tasks": tasks}], {"node-1": one}, *words,
                     ansible_remote_tmp=str(folder / "remote"))


def task(module: str, **arguments: Any) -> dict[str, Any]:
    return {COLLECTION + module: arguments}


def test_one_play_installs_the_agent_and_arms_a_guard_and_the_next_one_confirms_it(nft_agent: Agent,
                                                                                   tmp_path: Path) -> None:
    state_dir = {"state_dir": str(nft_agent.folder)}
    install = task("node_agent", **state_dir)
    first = [{**install, "check_mode": True},
             {"ansible.builtin.assert": {"that": f"'{nft_agent.folder}' is not exists"}},
             install, task("commit_guard", state="armed", run_id="run-1", **state_dir),
             task("kube_nat_chains", node_name="node-1", guard="run-1", remember=True, **CLUSTER, **state_dir)]
    assert changed(play(nft_agent.node, tmp_path, first)) == {"node-1": 4}
    assert "@" in nft_agent.status()["guard"]["controller"]
    assert nft_agent.timer_processes()
    done = play(nft_agent.node, tmp_path,
                [task("commit_guard", state="confirmed", run_id="run-1", **state_dir), install], "-vvv")
    assert changed(done) == {"node-1": 1}
    assert "WARNING" not in done.text
    assert ".pyz TO " not in done.stdout and list((tmp_path / "remote").iterdir()) == []
    nft_agent.wait_until_disarmed()
    assert nft_agent.status()["applied"] == ["kube_nat_chains"]
    assert nft_agent.status()["last"]["outcome"] == "confirmed"
