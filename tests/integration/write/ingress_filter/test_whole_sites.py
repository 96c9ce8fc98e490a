# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random sites of three nodes. The cluster always gets in, nobody else does, and the table of ways in is true.

A round draws a site and its plays (``support/sites``). Each pod and each node connects to each way in whenever one node
has written. At the end, three outside clients connect too. A failure prints the drawing and the runs.
"""

from __future__ import annotations

import random
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from pprint import pprint

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from fuzz.budget import sample_size
from support.drivers.role import Execution
from support.sites import checks
from support.sites.building import Site
from support.sites.layout import NUMBERS, OWN, draw_layout
from support.sites.plays import ALL, Entries, Play, draw_plays
from support.sites.ways import LISTENER, Way, ways_in

pytestmark = [pytest.mark.seeded, pytest.mark.slow]

#: A play with only some hosts fails if it cannot know the others, or if they would keep its pods out.
_FAILURES = ("cannot know", "First run all nodes")


class Round:
    def __init__(self, site: Site) -> None:
        self._site = site
        self._written = dict.fromkeys(NUMBERS, Entries())
        self.faults: list[str] = []

    def _ways(self) -> list[Way]:
        return ways_in(self._site.layout, self._written)

    def _note(self, moment: str, faults: list[str]) -> None:
        self.faults += [f"{moment}, one of {len(faults)}: {fault}" for fault in faults[::1 + len(faults) // 6]]

    def play(self, play: Play, name: str) -> None:
        """Write with all losses accepted. After a play that rightly fails, the next has all hosts."""
        site, written = self._site, {**self._written, **dict.fromkeys(play.hosts, play.entries)}
        lasting = {*self._ways()} & {*ways_in(site.layout, written)}
        if site.layout.network == OWN and not self._written[1].ingress:
            # Without the rules of Services and pools, only the nodes' own programs answer.
            lasting = {way for way in lasting if way.kind == LISTENER}
        writers = []

        def note_write(execution: Execution) -> None:
            if _has_written(execution):
                writers.append(execution.host)
                if len(writers) < len(play.hosts):
                    self._note(f"in {name}, after {writers}", checks.dropped_members(site, lasting))

        run = site.play(play, after=note_write, node_refuse=[])
        print(name, run.text[-5000:] if run.code else f"has written {writers}")
        if run.code and play.selection != ALL and not writers and any(text in run.flat for text in _FAILURES):
            self.play(replace(play, selection=ALL, hosts=NUMBERS), f"{name} with all hosts")
            return
        run.ok()
        assert {*writers} >= {f"node{number}" for number in play.hosts if not self._written[number].ingress}
        self._written = written
        self._note(f"after {name}", checks.dropped_members(site, self._ways()))

    def check_clients(self) -> None:
        seen = checks.connect_clients(self._site, self._ways())
        self._note("at the end", checks.against_entries(self._site, self._written, seen))
        rows = self._site.exposure()
        sources = [plan.at("eth0", entry.base + number) for number, entries in self._written.items()
                   for entry in entries.egress if entry.base for plan in self._site.layout.plans]
        self._note("in the audit", [*checks.against_table(rows, seen), *checks.listed_members(rows, sources)])


def _has_written(execution: Execution) -> bool:
    answer = execution.result or {}
    return any(result.get("changed") for step, result in answer.get("step_results", {}).items()
               if step in MODULE_ORDER and step not in answer["checked"])


# The first round has egress entries, and a NAT address that only the rules of Felix show.
@pytest.mark.parametrize("seed", range(4, 4 + sample_size(1, 100)))
def test_packets_agree_with_the_table_and_the_cluster_always_gets_in(tmp_path: Path, seed: int) -> None:
    chance = random.Random(seed)
    layout = draw_layout(chance, seed)
    plays = draw_plays(chance, layout)
    pprint([layout, *plays], width=160)
    with ExitStack() as stack:
        this_round = Round(Site(stack, tmp_path, layout))
        for position, play in enumerate(plays, 1):
            this_round.play(play, f"play {position}")
        this_round.check_clients()
    if this_round.faults:
        pytest.fail("\n".join(this_round.faults))
