# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An effect stands only below an edit that causes it, as real connections show when the edits are written one by one.

Each window has up to eight edits and drift on node1, and retires node2. ``NODENET_PLAN_ROUNDS=50`` runs that many.
"""

from __future__ import annotations

import copy
import os
import random
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind, terminal_lines
from fuzz.budget import sample_size
from support.drivers.planned_windows import ATTEMPTS, Windows, taken_back, works_at_first
from support.generators.random_windows import Inventory
from support.harness.waiting import wait_until
from support.packets.seen_effects import SeenEffects

ROUNDS = int(os.environ.get("NODENET_PLAN_ROUNDS", sample_size(0, 50)))
RANGES_WITH_FRONTEND_AND_ENDPOINT = 48
ORDER = [EntryKind.DRIFT, EntryKind.OPTION, EntryKind.SERVICE, EntryKind.POOL, EntryKind.FLOATING_IP, EntryKind.RANGE]


def differing(before, after, only_losses=False):
    return before.keys() - after.keys() if only_losses else set(dict(before.items() ^ after.items()))


@pytest.mark.slow
@pytest.mark.seeded
@pytest.mark.parametrize("seed", sorted({*range(ROUNDS), RANGES_WITH_FRONTEND_AND_ENDPOINT}))
def test_each_effect_appears_when_its_edit_is_written(seed, tmp_path):
    def written(inventory):
        windows.apply(inventory, ["node1"])
        # The router keeps its routes, so that only rules change the connections.
        windows.network.route(old.routes())
        return windows.network.working(ATTEMPTS)

    chance, old, new = random.Random(seed), Inventory(), Inventory()
    edits = [new.edit(chance) for _edit in range(8 - seed % 3 * 2)]
    new.keep_identities(old)
    with ExitStack() as stack:
        windows = Windows(stack, tmp_path, seed)
        windows.apply(old)
        wait_until(lambda: windows.network.working(ATTEMPTS, 0.1).keys() == set(filter(works_at_first, ATTEMPTS)),
                   "all connections work")
        windows.drift("node1", old, removes=chance.random() < 0.5)
        plans = {**windows.plans(new, hosts=["node1"]), "node2": windows.removal("node2", old).plan()}
        fleet = windows.judge(plans, [])[0]
        report = "\n".join([str(edits), *(line for line, _is_red in terminal_lines(fleet.entries))])
        assert [(entry.kind, entry.is_loss) for entry in fleet.entries if "node2" in entry.hosts
                and entry.kind != EntryKind.FLOATING_IP] == [(EntryKind.NODE, True)], report
        assert {entry.kind for entry in fleet.entries} <= {*ORDER, EntryKind.NODE, EntryKind.NOTE,
                                                           EntryKind.INEFFECTIVE}, report
        assert not windows.judge(plans, fleet.verdict.exact_names)[0].verdict.refused
        windows.reinstall("node2", old)

        entries = sorted((entry for entry in fleet.entries if entry.kind in ORDER), key=lambda e: ORDER.index(e.kind))
        states, inventory = [windows.network.working(ATTEMPTS)], copy.deepcopy(old)
        for entry in entries:
            inventory = inventory if entry.kind == EntryKind.DRIFT else taken_back(entry, new, inventory)
            states.append(written(inventory))
        seen = SeenEffects(ATTEMPTS, states[0], states[-1], (old, new))
        assert differing(states[0], states[-1]), report
        for entry, before, after in zip(entries, states, states[1:], strict=False):
            for line in entry.effects:
                for target in line.targets:
                    own = differing(states[0], states[-1]) & seen.showing(entry, line, target)
                    if own and own.isdisjoint(differing(before, after, line.is_loss)):
                        # Another edit can hide the effect in this order. Then it must appear with this edit alone.
                        assert entry.kind != EntryKind.DRIFT and own & differing(
                            written(old), written(taken_back(entry, old=new, new=old)), line.is_loss), (
                            f"{entry.title} does not cause: {target}: {line.text}\n{report}")
