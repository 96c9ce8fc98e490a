# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Exports the cluster and runs the role each night, with the manual's inventory for nodes without kube-proxy."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from lab.cni import LabCni
from lab.month.connections import Connection, to_web
from lab.month.faults import MonthFaults
from lab.month.mistakes import MISTAKES, OLD_EXPORT, VARIABLES
from lab.month.schedule import deck_of
from lab.month.shop import Shop
from lab.network import OUTSIDE
from lab.objects import SERVER_PORT
from lab.readme_site import EXPORT, REVIEW, ReadmeSite
from support.harness.playbooks import PlaybookRun

_RUN = REVIEW.removesuffix(" --check")
#: Methods of ``Shop``.
_OF_SERVICES = ("create_service", "delete_service", "scale_to_zero", "scale_up", "fail_readiness", "move_pods",
                "close_node_port", "change_address")
#: Methods of ``PlainMonth``.
_OF_NODES = ("drain", "reboot", "add_or_retire_node")
_EVENTS_OF_SERVICES_A_DAY = 3


class PlainDay(NamedTuple):
    """What the cluster does by day, and the mistake that follows the nightly run."""

    of_services: Sequence[str]
    of_nodes: str
    mistake: str


def draw_days(seed: int, count: int, mistakes: int) -> Iterator[PlainDay]:
    """Yield the days. Any three in a row from the first have each event."""
    pick = random.Random(seed)
    with_mistake = set(pick.sample(range(count), mistakes))
    of_services, of_nodes, planted = (deck_of(pick, names) for names in (_OF_SERVICES, _OF_NODES, list(MISTAKES)))
    for day in range(count):
        yield PlainDay(list(itertools.islice(of_services, _EVENTS_OF_SERVICES_A_DAY)), next(of_nodes),
                       next(planted) if day in with_mistake else "")


class PlainMonth(MonthFaults):
    """No node has kube-proxy, and each has a CNI that masquerades. node3 joins and leaves the cluster."""

    def __init__(self, site: ReadmeSite, seed: int) -> None:
        """Write the inventory for the first time."""
        super().__init__(site)
        self._pick = random.Random(seed)
        self._cni = LabCni(site, {1: "bridge", 2: "flannel", 3: "flannel"}, site.cleanup)
        self._shop = Shop(site, self._cni, self._pick)
        self._numbers = [1, 2]
        site.type(f"{EXPORT}; {_RUN}").ok()

    def live(self, day: PlainDay) -> None:
        """Go through a day and its night."""
        self._begin(day)
        self._uncordon()
        self._site.type(f"{EXPORT}; cp cluster.json {OLD_EXPORT}").ok()
        # A refusal would leave this Service on a dead endpoint.
        self._shop.replace_pods(self._shop.db)
        for event in day.of_services:
            getattr(self._shop, event)()
        getattr(self, day.of_nodes)()
        self._counts.update([*day.of_services, day.of_nodes])
        self._run()
        if day.mistake:
            self._run_with(day.mistake)

    def drain(self) -> None:
        """Drain a node until the next day."""
        self._drain(self._pick.choice(self._numbers))

    def reboot(self) -> None:
        """Boot a node, whose pods are then created again."""
        number = self._pick.choice(self._numbers)
        self._site.boot(number)
        self._start_cni(number)
        self._shop.evict(number)

    def add_or_retire_node(self) -> None:
        """Let node3 join with a new disk, or take it out of the cluster and the inventory."""
        if 3 in self._numbers:
            self._drain(3)
            self._numbers.remove(3)
            self._site.type("sed -i 's/, node3: }/}/' inventory.yml; kubectl delete node node3").ok()
            return
        self._site.install(3)
        self._start_cni(3)
        self._site.add_third_node()
        self._numbers.append(3)

    def _start_cni(self, number: int) -> None:
        self._cni.restart(number)
        self._cni.recreate_pods(number)

    def _drain(self, number: int) -> None:
        self._site.kubectl("cordon", f"node{number}")
        self._shop.schedulable.remove(number)
        self._shop.evict(number)

    def _uncordon(self) -> None:
        self._site.kubectl("uncordon", *(f"node{number}" for number in self._numbers))
        self._shop.schedulable = list(self._numbers)

    def _run(self) -> None:
        run = self._type(f"{EXPORT}; {_RUN}", "run")
        self._counts["nightly runs"] += 1
        if run.code:
            self._fault("the run has failed", run)
        rules = "\n".join(self._rules())
        if left := [address for address in self._shop.released if f" {address}/32 " in rules]:
            self._fault(f"these cluster IPs still have rules: {left}", run)
        self._check(self._connections(), "after the run", run)

    def _run_with(self, mistake: str) -> None:
        before = self._rules()
        MISTAKES[mistake](self._site, self._shop)
        run = self._type(_RUN, "mistake")
        self._site.type(f"rm -f {VARIABLES}").ok()
        if run.code:
            self._counts[f"{mistake}: {'rolled back' if ' rolled back' in run.flat else 'refused'}"] += 1
        else:
            self._fault(f"the run has passed in spite of {mistake}", run)
        if self._rules() != before:
            self._fault(f"{mistake} has changed the rules", run)
        self._check(self._connections(), f"after {mistake}", run)

    def _rules(self) -> list[str]:
        return [self._site.rules(f"node{number}") for number in self._numbers]

    def _connections(self) -> Iterator[Connection]:
        for number in self._numbers:
            yield from self._shop.connections(number)
            yield from (to_web(number, web) for web in (1, 2))
            yield Connection(f"pod{number}", "10.96.0.1", 443)
            yield Connection(f"pod{number}", OUTSIDE, SERVER_PORT, ["outside"])

    def _type(self, commands: str, name: str) -> PlaybookRun:
        run = self._site.type(commands)
        (self._site.ctl.folder / f"plain{self._night}-{name}.log").write_text(run.text)
        return run
