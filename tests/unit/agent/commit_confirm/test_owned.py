# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Undoing the plan between a snapshot and the current state."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm.owned import OwnedState
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, Table, Tables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.undo import undo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from support.fakes.kernel_model import BUILT_IN, Kernel
from support.samples.builders import endpoint_slice, render, service


def _state(generation: int) -> Tables:
    """Return the rules of three services, with other endpoints in each generation."""
    objects = [service(name=f"s{at}", clusterIP=f"10.96.1.{at}") for at in range(3)]
    objects += [endpoint_slice(f"10.244.{generation}.{at}", name=f"s{at}", service_name=f"s{at}") for at in range(3)]
    return {name: Table({**{chain: [] for chain in BUILT_IN[name]},
                         **{chain.name: list(chain.rules) for chain in table.chains.values()}},
                        dict.fromkeys(BUILT_IN[name], "ACCEPT"))
            for name, table in render(objects).state.tables.items() if name in BUILT_IN}


def test_a_large_rollback_changes_one_service_after_the_other() -> None:
    before, now = _state(1), _state(2)
    kernel = Kernel(now)
    plan = OwnedState(IPV4).plan_between(before, now)
    texts = restore_inputs(undo(plan, kernel.tables), 1)
    for text in texts:
        kernel.restore(text)
    assert kernel.tables == before
    assert [text.count("\n:KUBE-SVC-") for text in texts if "\n:KUBE-SVC-" in text] == [1, 1, 1]
