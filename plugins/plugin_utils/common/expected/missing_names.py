# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the expectations that name something which does not exist, and that therefore protect nothing.

The first answer that applies decides about a name:

1. It exists if a node has it, even if the export is older.
2. It is missing if each node of the cluster shows that it lacks it, even if the export still has it.
3. It exists if the objects of some host have it, and is missing if they lack it.
4. Without such objects it is unknown, which is not missing.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.expectations.results import NameAnswer, NodePaths, Presence
from .grades import Grade
from .outcomes import ExpectationResult, TracedFleet


class MissingName(NamedTuple):
    """One name in one expectation."""

    #: ``Expectation.text`` and ``Expectation.subject``.
    text: str
    subject: str
    name: str
    reason: str
    #: Those that have the expectation.
    hosts: tuple[str, ...]


def missing_names(hosts: Mapping[str, NodePaths], has_all_pods: bool) -> Iterator[MissingName]:
    """Yield the missing names. ``has_all_pods``: these are all hosts of the inventory, with their real pods."""
    fleet = TracedFleet(hosts)
    has_all_nodes = has_all_pods and not fleet.lacks_nodes
    for expectation, parts in fleet.by_entry().items():
        answers: dict[str, dict[str, NameAnswer]] = defaultdict(dict)
        for host, part in parts.items():
            for answer in part.names:
                answers[answer.name][host] = answer
        owners = tuple(host for host, part in parts.items() if part.is_own and not hosts[host].is_retired)
        for name, by_host in answers.items():
            of_hosts, is_complete = list(by_host.values()), has_all_nodes and by_host.keys() == hosts.keys()
            if owners and name not in fleet.nodes and _is_missing(of_hosts, is_complete):
                yield MissingName(expectation.text, expectation.subject, name, of_hosts[0].reason, owners)


def _is_missing(answers: Sequence[NameAnswer], is_of_all_nodes: bool) -> bool:
    on_nodes = {Presence(answer.on_node) for answer in answers}
    in_objects = {Presence(answer.in_objects) for answer in answers}
    if Presence.FOUND in on_nodes:
        return False
    if is_of_all_nodes and on_nodes == {Presence.ABSENT}:
        return True
    return Presence.ABSENT in in_objects and Presence.FOUND not in in_objects


def with_missing_names(results: Sequence[ExpectationResult], missing: Iterable[MissingName]) -> list[ExpectationResult]:
    """Add a failure to each entry with a missing name, unless a node has already failed to resolve that entry."""
    unresolved = {result.text for result in results if result.grade == Grade.FAILED and not result.label}
    return [*results, *(ExpectationResult(name.text, name.subject, host, Grade.FAILED, reason=name.reason,
                                          has_failed_before=True)
                        for name in missing if name.text not in unresolved for host in name.hosts)]
