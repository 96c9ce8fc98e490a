# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Notes which rules a plan has seen above Calico's jumps, for ``places.py``."""

from __future__ import annotations

from collections.abc import Sequence

from ...netfilter.kernel.fingerprint import current_generation
from ...netfilter.kernel.iptables import Iptables
from ...netfilter.model import Tables
from ...reconcile.dataplane import DataplanePlan
from ...reconcile.iptables.plan import IptablesPlan
from ...reconcile.states import RunOptions
from ...runtime_files import read_runtime_file, write_runtime_file
from ...state_dir import StateDir, WriteError
from .confirmed_places import confirm_places
from .judged_places import JUDGED_PLACES, digests_above
from .schedule import fingerprint


class PlaceRecorder:
    """The rules at the start of one run. Create it before the run reads them."""

    def __init__(self) -> None:
        self._rules = fingerprint()
        self._generation, self._own_transactions = current_generation() or 0, Iptables.transactions

    def note_run(self, state_dir: StateDir, module: str, plan: DataplanePlan, options: RunOptions) -> None:
        """Record the places that a task of a module leaves, also as confirmed. Raises ``StateError``."""
        if options.state == "present":
            self.record(module, plan)
        try:
            if isinstance(plan, IptablesPlan):
                confirm_places(state_dir, plan, options.guard)
        except WriteError:
            # A run without changes needs no space on the disk.
            if plan:
                raise

    def record(self, module: str, plan: DataplanePlan, is_written: bool = True) -> None:
        """Note that the jumps are in a good place. ``is_written``: False if the plan was not carried out."""
        if not isinstance(plan, IptablesPlan):
            return
        old = {change.state.desired.family: change.state.current.dump.tables for change in plan.changes}
        new = {change.state.desired.family: change.tables_after for change in plan.changes} if is_written else old
        before, after = _digests(plan, old), _digests(plan, new)
        if not after:
            return
        rules: str | None = fingerprint()
        # What another program has changed during the run is not judged.
        if (current_generation() or 0) - self._generation > Iptables.transactions - self._own_transactions:
            rules = None
        last = read_runtime_file(JUDGED_PLACES).get("modules", {})
        # Modules share jumps, and what one of them writes is no reason to plan the others.
        modules = {name: {"above": {place: after[place] if before.get(place) == digest else digest
                                    for place, digest in judged["above"].items()},
                          "rules": rules if self._rules and judged["rules"] == self._rules else judged["rules"]}
                   for name, judged in last.items()}
        modules[module] = {"above": after, "rules": rules}
        if modules != last:
            write_runtime_file(JUDGED_PLACES, {"modules": modules})


def _digests(plan: IptablesPlan, by_family: dict[str, Tables]) -> dict[str, str]:
    def rules_of(family: str, _backend: str, table: str, chain: str) -> Sequence[str] | None:
        return by_family[family][table].chains.get(chain) if table in by_family[family] else None

    return digests_above(plan.markers(), rules_of)
