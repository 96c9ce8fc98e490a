# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which of the Services that an input lacks are shown to be deleted.

An export can be partial, so a missing Service alone shows nothing. It counts as deleted if the API has listed all
Services, or if each of its old endpoints is gone. Only the node that had an endpoint can show that. If its Node is
unknown, all Nodes must show it. Nothing shows it for an endpoint outside the cluster.

A batch or ``--limit`` can leave that node out. Only then does the export count: its Pods, if it has some of the
Service's namespace, and its Nodes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from .run_edits import RunEdits


class Witness(NamedTuple):
    """What one host that this command has read says about the pods of missing Services."""

    #: What it may be called in the cluster.
    names: Sequence[str]
    #: The old endpoints that it does not have, for each Service that it misses.
    absent: Mapping[str, Sequence[str]]
    #: Whether it knows the Services that it had. If it does not miss one, an earlier verdict has let that one go.
    knows_services: bool

    def lacks(self, service: str, address: str) -> bool | None:
        """Return whether an old endpoint of a Service is not on this host; None if it has no answer."""
        if service in self.absent:
            return address in self.absent[service]
        return True if self.knows_services else None


def deletion_key(service: str) -> str:
    """Return what a plan stores of a Service that it has found deleted. Its write may read other hosts or no API."""
    return f"{service}: deleted"


class MissingServices:
    """The answers of all hosts."""

    def __init__(self, witnesses: Collection[Witness]) -> None:
        self._all = witnesses
        self._by_node: dict[str, list[Witness]] = defaultdict(list)
        for witness in witnesses:
            for name in {*witness.names}:
                self._by_node[name].append(witness)

    def deleted(self, edits: RunEdits) -> set[str]:
        """Return those of the Services that a host misses which are shown to be deleted."""
        return {name for name, service in edits.missing.items() if name in edits.unlisted or all(
            self._is_gone(name, address, node, edits) for address, node in service["endpoints"].items())}

    def _is_gone(self, service: str, address: str, node: str | None, edits: RunEdits) -> bool:
        if node is None:
            return False
        witnesses = self._by_node.get(node, ()) if node else self._all
        answers = [answer for witness in witnesses if (answer := witness.lacks(service, address)) is not None]
        has_all_answers = bool(answers) if node else 0 < edits.node_count <= len(answers)
        return all(answers) and (has_all_answers or address in edits.unexported)
