# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects what the collection gets wrong in a month, so that the month can go on."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from lab.month.connections import Connection, failing
from lab.readme_site import ReadmeSite
from support.harness.playbooks import PlaybookRun


class MonthFaults:
    """The faults and counts of the nights so far."""

    def __init__(self, site: ReadmeSite) -> None:
        self._site = site
        self._faults: list[str] = []
        self._counts: Counter[str] = Counter()
        self._night = 0

    def assert_no_fault(self, seed: int) -> None:
        """Print the counts, and fail with all faults."""
        print(*(f"{count:4} {name}" for name, count in sorted(self._counts.items())), sep="\n")
        assert not self._faults, f"seed {seed}, logs in {self._site.ctl.folder}:\n" + "\n".join(self._faults)

    def _begin(self, night: object) -> None:
        self._night += 1
        print(f"Night {self._night}: {night}", flush=True)

    def _check(self, connections: Iterable[Connection], when: str, run: PlaybookRun) -> None:
        if failed := failing(self._site, connections):
            self._fault(f"{when}, these connections fail: {failed}", run)

    def _fault(self, text: str, run: PlaybookRun) -> None:
        self._faults.append(f"night {self._night}: {text}")
        print(f"FAULT in {self._faults[-1]}\n{run.stdout[-6000:]}{run.text[len(run.stdout):]}", flush=True)
