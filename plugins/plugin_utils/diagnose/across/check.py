# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a check across nodes gets and provides. ``all_checks.py`` lists the checks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple, TypeVar

from ....module_utils.diagnosis.summary import NODE, Summary
from ....module_utils.finding import Finding

_Value = TypeVar("_Value")


class Summaries:
    """The summaries of the nodes that were audited. A node that is missing here is unknown, not wrong."""

    def __init__(self, by_host: Mapping[str, Summary]) -> None:
        counts = Counter(summary.get(NODE) for summary in by_host.values())
        #: Ansible's host by the name of its Node. Hosts with the same name may belong to different clusters.
        self.hosts: dict[str, str] = {summary[NODE]: host for host, summary in by_host.items()
                                      if summary.get(NODE) and counts[summary[NODE]] == 1}
        self._by_host = by_host

    def facts(self, topic: str, family: str, from_json: Callable[[Any], _Value]) -> dict[str, _Value]:
        """Return the values of a topic by the name of the Node. ``family``: empty for facts about whole nodes."""
        topics = {node: self._by_host[host].get(topic, {}) for node, host in sorted(self.hosts.items())}
        return {node: from_json(values[family]) for node, values in topics.items() if family in values}


class AcrossCheck(NamedTuple):
    """One subject that takes several nodes to judge."""

    #: Such as ``tunnels``, for the message that it was not checked.
    subject: str
    #: Yields findings, each with the name of the Node that it belongs to. It runs once for each report, in a time
    #: about linear in the number of nodes, and may raise any exception.
    run: Callable[[Summaries], Iterable[tuple[str, Finding]]]
