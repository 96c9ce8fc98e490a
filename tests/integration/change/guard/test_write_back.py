# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A rollback and a removal last, although kube-router restores a copy of the table filter from before them."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables import write_back
from ansible_collections.metal.nodenet.plugins.modules import service_loop_block
from support.samples.guarded import run

RANGE = "10.96.0.0/12"
KUBE_ROUTER = "*filter\n:KUBE-ROUTER-FORWARD -\n-A FORWARD -j KUBE-ROUTER-FORWARD\nCOMMIT\n"


def by_rollback(agent):
    return agent.guard("rolled_back", "run-1")["messages"]


def by_removal(agent):
    agent.guard("confirmed", "run-1")
    return run(agent, service_loop_block, guard=None, state="absent")["warnings"]


@pytest.mark.parametrize("undo", [by_rollback, by_removal])
def test_a_blocked_range_does_not_come_back(agent, undo, monkeypatch, tmp_path):
    node = agent.node
    node.load("ipv4", KUBE_ROUTER)
    before = node.iptables("-S")
    agent.armed()
    run(agent, service_loop_block, cidrs=[RANGE])
    copy = node.exec(f"{node.tool('ipv4')}-save", "-t", "filter")

    def end_sync(_seconds):
        """The sync ends while the module waits for the first time. That runs in a fork of this process."""
        if not (tmp_path / "synced").exists():
            (tmp_path / "synced").touch()
            assert RANGE not in node.iptables("-S")
            node.exec(f"{node.tool('ipv4')}-restore", "-T", "filter", text=copy)

    monkeypatch.setattr(write_back, "time", SimpleNamespace(sleep=end_sync))
    messages = undo(agent)
    assert node.iptables("-S") == before
    assert any("kube-router has written back" in message for message in messages)


def test_the_repetitions_have_a_limit_and_other_nodes_do_not_wait(monkeypatch):
    waits = []
    monkeypatch.setattr(write_back.time, "sleep", waits.append)
    assert not write_back.outlast_syncs([]) and not waits
    assert not write_back.outlast_syncs([lambda: False]) and len(waits) == 1
    with pytest.raises(NetfilterError, match="3 times"):
        write_back.outlast_syncs([lambda: True])
