# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The guard while a node reboots: it starts without rules, and the program of the guard restores the old ones."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.calico import MASQ, everything
from support.harness.agent import Agent
from support.harness.node import Node, node
from support.samples.guarded import NEW, OLD, new_state, run


@contextmanager
def rebooted(agent: Agent) -> Iterator[Node]:
    """Return a node that has its interface but no rules."""
    with node(agent.node.backend) as fresh:
        fresh.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        yield fresh


@pytest.mark.slow
def test_a_reboot_while_armed_restores_the_old_state(agent: Agent) -> None:
    run(agent, **OLD, guard=None)
    run(agent, calico_masq, **MASQ, guard=None)
    old = everything(agent.node)
    agent.armed()
    new_state(agent)
    with rebooted(agent) as fresh:
        after = agent.on(fresh)
        logged = after.ok("restore")
        assert "rolling back run run-1" in logged
        assert everything(fresh) == old
        assert after.status()["guard"] is None
        assert after.status()["last"]["outcome"] == "rolled_back"
        after.ok("restore")
        assert everything(fresh) == old


@pytest.mark.slow
def test_a_reboot_while_armed_also_restores_what_the_run_did_not_change(agent: Agent) -> None:
    run(agent, **OLD, guard=None)
    run(agent, calico_masq, **MASQ, guard=None)
    old = everything(agent.node)
    for path in (agent.folder / "applied").iterdir():
        # Without it, only the rollback can restore the rules.
        path.unlink()
    for number, written in enumerate((True, False)):
        agent.armed(f"run-{number}")
        if written:
            assert agent.node.module(**NEW, backend=agent.node.backend, state_dir=str(agent.folder),
                                     guard=f"run-{number}")["changed"]
        with rebooted(agent) as fresh:
            agent.on(fresh).ok("restore")
            assert everything(fresh) == old
        if written:
            agent.node.module(**OLD, backend=agent.node.backend, state_dir=str(agent.folder))


@pytest.mark.slow
def test_a_reboot_while_armed_keeps_chains_that_felix_has_created_again(agent: Agent) -> None:
    run(agent, calico_masq, **MASQ, guard=None)
    for path in (agent.folder / "applied").iterdir():
        path.unlink()
    agent.armed()
    run(agent, **NEW)
    with rebooted(agent) as fresh:
        fresh.load("ipv4", "*nat\n:cali-nat-outgoing - [0:0]\n-A cali-nat-outgoing -j ACCEPT\nCOMMIT\n")
        agent.on(fresh).ok("restore")
        saved = fresh.save("ipv4")
        assert [line for line in saved.splitlines() if "-A" in line] == ["-A cali-nat-outgoing -j ACCEPT"]
        # In IPv6, no program has created the chain.
        assert "-j cali-nat-outgoing" in fresh.save("ipv6")
