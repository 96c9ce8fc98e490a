# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The outcomes that a host can have, and their table."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple

from ...common.report.host_ranges import compact_hosts
from ...common.runtime.task_result import masked

CHANGED = "changed"
UNCHANGED = "unchanged"
SKIPPED = "skipped"
ROLLED_BACK = "rolled back"
RULES_LEFT = "rules left"
UNCONFIRMED = "unconfirmed"
REFUSED = "refused"
FAILED = "failed"
UNREACHABLE = "unreachable"
INTERRUPTED = "interrupted"
NOT_REACHED = "not reached"
_ORDER = (CHANGED, UNCHANGED, SKIPPED, ROLLED_BACK, RULES_LEFT, UNCONFIRMED, REFUSED, FAILED, UNREACHABLE,
          INTERRUPTED, NOT_REACHED)
#: After these, a node has the state that a write or a removal asks for. A host that is no Node needs none.
DESIRED = (CHANGED, UNCHANGED, SKIPPED)
#: After these, the same command can go on where this one has stopped.
UNFINISHED = (FAILED, UNREACHABLE, INTERRUPTED)
_MAX_NODES_WIDTH = 30
_MIN_DETAILS_WIDTH = 40


class Outcome(NamedTuple):
    """What happened on a host, and what changed or why it did not."""

    result: str
    details: str = ""


WITHOUT_RULES = Outcome(CHANGED, "no rules; packages, sysctls or files")


class OutcomeTable:
    """One row for the hosts with the same outcome."""

    def __init__(self, by_host: Mapping[str, Outcome], check_mode: bool) -> None:
        self._outcomes, self._check_mode = by_host, check_mode

    def rows(self) -> list[tuple[str, str, str]]:
        """Return the header, and one row for the hosts with the same outcome."""
        return [("result", "nodes", "details"),
                *((outcome.result, compact_hosts(hosts), outcome.details) for outcome, hosts in self._groups().items())]

    def count(self) -> str:
        """Return the line with the number of hosts for each result."""
        counts = Counter(outcome.result for outcome, hosts in self._groups().items() for _host in hosts)
        total = "1 node" if len(self._outcomes) == 1 else f"{len(self._outcomes)} nodes"
        return f"{total}: {', '.join(f'{count} {name}' for name, count in counts.items())}"

    def _groups(self) -> dict[Outcome, list[str]]:
        groups: dict[Outcome, list[str]] = {}
        for host, outcome in sorted(self._outcomes.items(), key=lambda item: _ORDER.index(item[1].result)):
            if self._check_mode and outcome.result == CHANGED:
                outcome = outcome._replace(result="would change")
            groups.setdefault(outcome, []).append(host)
        return groups

    def format(self, columns: int) -> str:
        """Return the table for the terminal, and the line with the numbers."""
        rows = self.rows()
        first, second = (min(_MAX_NODES_WIDTH, max(len(row[column]) for row in rows)) for column in (0, 1))
        indent, lines = first + second + 4, []
        for result, nodes, details in rows:
            wrapped = textwrap.wrap(masked(details), max(_MIN_DETAILS_WIDTH, columns - indent),
                                    break_long_words=False, break_on_hyphens=False)
            lines.append((f"{result:<{first}}  {nodes:<{second}}  " + f"\n{' ' * indent}".join(wrapped)).rstrip())
        return "\n".join([*lines, "", self.count(), ""])
