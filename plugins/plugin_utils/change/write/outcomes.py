# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects what apply, rollback or remove did on each host, and formats it as a table."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...common.report.host_ranges import compact_hosts
from ...common.report.results import error_of
from ...common.runtime.task_result import masked

CHANGED = "changed"
UNCHANGED = "unchanged"
ROLLED_BACK = "rolled back"
UNCONFIRMED = "unconfirmed"
REFUSED = "refused"
FAILED = "failed"
UNREACHABLE = "unreachable"
INTERRUPTED = "interrupted"
NOT_REACHED = "not reached"
_ORDER = (CHANGED, UNCHANGED, ROLLED_BACK, UNCONFIRMED, REFUSED, FAILED, UNREACHABLE, INTERRUPTED, NOT_REACHED)
_MAX_NODES_WIDTH = 30
_MIN_DETAILS_WIDTH = 40


class Outcome(NamedTuple):
    """What happened on a host, and what changed or why it did not."""

    result: str
    details: str = ""


WITHOUT_RULES = Outcome(CHANGED, "no rules; packages, sysctls or files")


class Outcomes:
    """Follows the results of all tasks. Ansible runs no task on a host that it has lost, so no task can do this."""

    def __init__(self, hosts: Sequence[str], check_mode: bool) -> None:
        self._outcomes = dict.fromkeys(hosts, Outcome(NOT_REACHED))
        self._open = set(hosts)
        self._changed: set[str] = set()
        self._check_mode = check_mode

    def task_ended(self, host: str, result: Mapping[str, Any], failure: str = "") -> None:
        """Record a task on one host. ``failure``: ``FAILED``, ``UNREACHABLE``, or empty."""
        if host not in self._open:
            return
        if failure:
            self._outcomes[host] = Outcome(failure, error_of({**result, "failed": True}))
        elif result.get("changed"):
            self._changed.add(host)
            if self._outcomes[host].result == NOT_REACHED:
                self._outcomes[host] = Outcome(INTERRUPTED, "the run stopped before this node was complete")

    def host_ended(self, host: str, outcome: Outcome) -> None:
        """Record the end of a host. Its outcome tells only about rules, so other changes are added."""
        if outcome.result == UNCHANGED and host in self._changed:
            outcome = Outcome(CHANGED, "; ".join(filter(None, [WITHOUT_RULES.details, outcome.details])))
        self._outcomes[host] = outcome
        self._open.discard(host)

    def run_stopped(self, result: Mapping[str, Any]) -> None:
        """Record the failure of a task that runs once for all hosts."""
        for outcome, details, hosts in result.get("outcomes", ()):
            self._outcomes.update(dict.fromkeys(hosts, Outcome(outcome, details)))
        if "outcomes" not in result:
            self._outcomes.update(dict.fromkeys(self._open, Outcome(NOT_REACHED, error_of({**result, "failed": True}))))

    @property
    def by_host(self) -> Mapping[str, Outcome]:
        """The outcome of each host so far."""
        return self._outcomes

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
