# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A guard expires after its timeout, whatever happens to the time of day.

The machine's clock cannot be set in a test, so ``time.time`` jumps in the processes that the test forks.
"""

from __future__ import annotations

import time

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import clock, guard
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm.unattended import roll_back_unattended
from ansible_collections.metal.nodenet.plugins.module_utils.agent.healing.heal import heal
from support.drivers.calico import everything
from support.samples.guarded import NEW, OLD, run


def jump(monkeypatch, seconds):
    real = time.time
    monkeypatch.setattr(time, "time", lambda: real() + seconds)


def test_a_jump_forward_does_not_end_a_guard(nft_agent, monkeypatch):
    nft_agent.armed(timeout=600)
    jump(monkeypatch, 86400)
    run(nft_agent, **NEW)
    new = everything(nft_agent.node)
    nft_agent.node.run_inside(lambda: heal(nft_agent.state, print))
    assert "guarded by run run-1" in nft_agent.guard("armed", "run-2")["msg"]
    assert nft_agent.guard("confirmed", "run-1")["changed"]
    assert everything(nft_agent.node) == new


@pytest.mark.slow
def test_a_jump_back_does_not_extend_a_guard(nft_agent, monkeypatch):
    run(nft_agent, **OLD, guard=None)
    old = everything(nft_agent.node)
    nft_agent.armed(timeout=8)
    run(nft_agent, **NEW)
    deadline = guard.read_armed(nft_agent.state).deadline
    jump(monkeypatch, -100)
    # On a busy node, the timer's first read of the guard's age can be slow. The guard must not end earlier for that.
    read, delays = clock.read_runtime_file, iter([1])
    monkeypatch.setattr(clock, "read_runtime_file", lambda name: time.sleep(next(delays, 0)) or read(name))
    nft_agent.node.run_inside(lambda: roll_back_unattended(nft_agent.state, "run-1", lambda _text: None, deadline))
    assert everything(nft_agent.node) == old
    assert time.time() < deadline
    assert "not confirmed until" in nft_agent.status()["last"]["reason"]
