# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a bounded sample of the connections that have failed in an audit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.kube_proxy.objects.cluster import Node
from ....module_utils.probes.model import DNS, LOST, Connection
from .judge import cause_text, fix_of, judge_loss, loss_with_cause, refutes_mtu
from .measurement import PlacedLoss, Result
from .observed import Loss, ObservedPath, Place, step_lines
from .pursuit import COPIES, Pursuit
from .targets import Route

#: The size of the sample.
_MOST_FOLLOWED = 12


class Failure(NamedTuple):
    """A connection that has failed."""

    route: Route
    connection: Connection

    @property
    def title(self) -> str:
        """Its ends, for people."""
        source = self.route.node if self.connection.source else f"{self.route.node} itself"
        return f"{source} to {self.route.peer or self.connection.target}"


class Sample:
    """The failures that are followed. Those of nodes that are not yet in the sample come first."""

    def __init__(self, failures: Sequence[Failure], nodes: Mapping[str, Node]) -> None:
        counts: Counter[str] = Counter()
        ranks = []
        for failure in failures:
            ranks.append((bool(failure.connection.size), not failure.route.peer, counts[failure.route.node]))
            counts[failure.route.node] += 1
        self._failures = [failure for _rank, failure in sorted(zip(ranks, failures))][:_MOST_FOLLOWED]
        ends = {}
        for route, connection in self._failures:
            ends.update({connection.source: route.node, connection.address: route.peer})
            ends.update((server.address, node) for node, server in route.servers)
        owners = {**{address: name for name, node in nodes.items() for address in node.addresses}, **ends}
        owners.pop("", None)
        connections = [(failure.route.node, failure.connection) for failure in self._failures] * COPIES
        self.pursuit = Pursuit(connections, filter(None, [*dict(connections), *ends.values()]), owners, ends)
        self.pursuit.expects_loss, self.pursuit.extra_seconds = True, len(nodes) / 2

    def results(self) -> Iterator[tuple[Failure, PlacedLoss | None]]:
        """Yield each failure that was followed with its place; None if it has not happened again."""
        for failure in self._failures:
            paths = [path for path in self.pursuit.paths
                     if (path.node, path.attempt.connection) == (failure.route.node, failure.connection)]
            if paths:
                yield failure, self._placed(failure, [path for path in paths if path.attempt.outcome in LOST])

    def _placed(self, failure: Failure, lost: Sequence[ObservedPath]) -> PlacedLoss | None:
        losses, is_large = [path.loss for path in lost if path.loss], bool(failure.connection.size)
        if not losses or (is_large and not refutes_mtu(losses[0])):
            return None
        loss, result = losses[0], judge_loss(losses, is_to_pod=bool(failure.route.peer))
        cause = loss.certain_cause
        if result == Result.FAILS and loss.place == Place.IN_NODE and self._may_be_gone(failure):
            result = Result.UNCLEAR
        return PlacedLoss(failure.route.peer, failure.title, failure.connection.protocol == DNS, result, loss.place,
                          [loss.node] if cause else loss.nodes, _detail(loss), step_lines(lost[0]), fix_of(loss),
                          cause.code if cause else "", is_large)

    def _may_be_gone(self, failure: Failure) -> bool:
        """Return whether a watcher has missed an endpoint. Packets for a deleted pod are lost within its node."""
        endpoints = [server.address for _node, server in failure.route.servers] or [failure.connection.address]
        return not self.pursuit.pods.issuperset(endpoints)


def _detail(loss: Loss) -> str:
    # Without the other node, one cause is one finding.
    if loss.certain_cause and loss.place == Place.BETWEEN:
        return f"on {loss.node}, {cause_text(loss)}"
    return loss_with_cause(loss, loss.prediction.reason if loss.prediction and loss.place == Place.IN_NODE else "")
