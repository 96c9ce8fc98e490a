# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps a rollback or a removal in place beside kube-router, which k3s runs for its network policies, too.

Each sync of kube-router saves the whole table filter, and restores that copy a moment later::

    kube-router saves ... we remove a rule ... kube-router restores     the rule is back

Healing repairs a lost write. After a removal, or the rollback of a first write, it has nothing to compare with.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.repetition import renew_limit
from ...netfilter.plan.tables import EMPTY_TABLE, FamilyPlan
from .change import FamilyState

FILTER = "filter"
WRITTEN_BACK = "kube-router has written back an old copy of the table filter, so the change was repeated"
#: Seconds in which a sync that had begun before a write is expected to end.
_SYNC_SECONDS = 5.0
_MOST_READS = 3


def may_be_written_back(state: FamilyState, plan: FamilyPlan) -> bool:
    """Return whether a plan changes a table that kube-router syncs."""
    return any(table for table in plan.tables if table.table == FILTER) and (
        "KUBE-ROUTER-FORWARD" in state.current.dump.tables.get(FILTER, EMPTY_TABLE).chains)


def outlast_syncs(repetitions: Sequence[Callable[[], bool]]) -> bool:
    """Wait until changes have stayed for the time of a sync. Return whether one had to be repeated.

    Each function reads the table filter, repeats its change if that is gone, and returns whether it has. Without
    functions, nothing waits. Raises ``NetfilterError``.
    """
    if not repetitions:
        return False
    for read in range(_MOST_READS):
        time.sleep(_SYNC_SECONDS)
        renew_limit()
        repeated = [repeat() for repeat in repetitions]
        if not any(repeated):
            return read > 0
    raise NetfilterError(f"the old rules have come back to the table filter {_MOST_READS} times. kube-router, also "
                         "inside k3s, writes back its copy of that table. Try again when fewer pods start and end")
