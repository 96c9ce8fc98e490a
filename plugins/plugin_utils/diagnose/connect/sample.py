# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a bounded sample of the connections that have failed in an audit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.kube_proxy.objects.cluster import Node
from ....module_utils.probes.model import LOST, Expectation
from ....module_utils.sender.attempts import DNS, Connection
from .judge import cause_text, fix_of, judge_loss, loss_with_cause, refutes_mtu
from .measurement import PlacedLoss, Result
from .observed import Loss, ObservedPath, Place, step_lines
from .pursuit import COPIES, Pursuit
from .retries import Retry
from .targets import Route

#: The size of the sample.
_MOST_FOLLOWED = 12


class Failure(NamedTuple):
    """A connection that has failed."""

    route: Route
    connection: Connection
    #: Set if it was repeated on its own, and keeps failing.
    retry: Retry | None = None
    #: False for the node itself, and for a sandbox that is starting, ending or left over.
    is_from_pod: bool = True

    @property
    def is_of_one_pod(self) -> bool:
        """Whether other pods of the node reach the destination."""
        return bool(self.retry and self.retry.works_for_others)

    @property
    def must_work(self) -> bool:
        """Whether only a policy excuses it."""
        return self.is_from_pod and not self.route.may_be_deleted

    @property
    def is_dns(self) -> bool:
        """Whether the DNS of the cluster can be at fault."""
        return self.connection.protocol == DNS and not self.is_of_one_pod

    @property
    def title(self) -> str:
        """Its ends, for people."""
        source = self.route.node if self.connection.source else f"{self.route.node} itself"
        if self.retry and self.is_of_one_pod:
            source = f"{self.retry.pod} on {source}"
        return f"{source} to {self.route.peer or self.connection.target}"


class Sample:
    """The failures that are followed. Those of nodes that are not yet in the sample come first."""

    def __init__(self, failures: Sequence[Failure], nodes: Mapping[str, Node]) -> None:
        counts: Counter[str] = Counter()
        ranks = []
        for failure in failures:
            may_be_intended = bool(failure.retry and not failure.retry.is_certain and failure.route.peer)
            ranks.append((may_be_intended, bool(failure.connection.size), not failure.route.peer,
                          counts[failure.route.node]))
            counts[failure.route.node] += 1
        self._failures = [failure for _rank, failure in sorted(zip(ranks, failures))]
        followed, ends = self._failures[:_MOST_FOLLOWED], {}
        for route, connection, *_rest in followed:
            ends.update({connection.source: route.node, connection.address: route.peer})
            ends.update((server.address, node) for node, server in route.servers)
        owners = {**{address: name for name, node in nodes.items() for address in node.addresses}, **ends}
        owners.pop("", None)
        connections = [(failure.route.node, failure.connection) for failure in followed] * COPIES
        self.pursuit = Pursuit(connections, filter(None, [*dict(connections), *ends.values()]), owners, ends)
        self.pursuit.expects_loss, self.pursuit.extra_seconds = True, len(nodes) / 2

    def results(self) -> Iterator[tuple[Failure, PlacedLoss | None]]:
        """Yield each failure that was followed or repeated, with its place; None if it has not happened again."""
        for position, failure in enumerate(self._failures):
            is_unwatched = position >= _MOST_FOLLOWED or failure.route.node in self.pursuit.problems
            paths = [path for path in self.pursuit.paths
                     if (path.node, path.attempt.connection) == (failure.route.node, failure.connection)]
            if paths:
                yield failure, self._placed(failure, paths)
            elif is_unwatched and failure.retry and failure.retry.is_certain:
                yield failure, _unplaced(failure)

    def _placed(self, failure: Failure, paths: Sequence[ObservedPath]) -> PlacedLoss | None:
        outage = _outage(failure.retry, paths)
        lost = outage or [path for path in paths if path.attempt.outcome in LOST]
        losses, is_large = [path.loss for path in lost if path.loss], bool(failure.connection.size)
        if not losses or (is_large and not refutes_mtu(losses[0])):
            return None
        loss, result = losses[0], judge_loss(losses, bool(failure.route.peer), failure.must_work)
        cause = loss.certain_cause
        if outage:
            result = Result.FAILS
        elif result == Result.FAILS and loss.place == Place.IN_NODE and self._may_be_gone(failure):
            result = Result.UNCLEAR
        return PlacedLoss(failure.route.peer, failure.title, failure.is_dns, result, loss.place,
                          [loss.node] if cause else loss.nodes, _detail(loss), step_lines(lost[0]), fix_of(loss),
                          cause.code if cause else "", is_large)

    def _may_be_gone(self, failure: Failure) -> bool:
        """Return whether a watcher has missed an endpoint. Packets for a deleted pod are lost within its node."""
        endpoints = [server.address for _node, server in failure.route.servers] or [failure.connection.address]
        return not self.pursuit.pods.issuperset(endpoints)


def _outage(retry: Retry | None, paths: Sequence[ObservedPath]) -> list[ObservedPath]:
    """Return the paths that confirm a repeated failure; none if it has stopped or has an excuse."""
    if retry is None:
        return []
    unexcused = [path for path in retry.unexcused(paths) if retry.is_certain or _precedes_policies(path)]
    if len(unexcused) < 2 or any(path.attempt.outcome not in LOST for path in paths):
        return []
    # A policy can have come into force since the last check.
    predictions = [path.loss.prediction for path in unexcused if path.loss and path.loss.prediction]
    return [] if any(prediction.outcome == Expectation.DENIED for prediction in predictions) else unexcused


def _precedes_policies(path: ObservedPath) -> bool:
    """Return whether a pod cannot hand a request to its node. No policy does that, also none that is unknown."""
    loss = path.loss
    if loss is None or any(not step.seen.pod for step in path.request):
        return False
    if path.request:
        return loss.is_misaddressed
    return bool(loss.pod and loss.prediction and loss.prediction.outcome == Expectation.PASSES)


def _unplaced(failure: Failure) -> PlacedLoss:
    """Return a repeated failure that no node has watched. Only a Service can have selected a pod that is gone."""
    result = Result.FAILS if failure.route.peer else Result.PROBABLY_FAILS
    return PlacedLoss(failure.route.peer, failure.title, failure.is_dns, result, Place.UNSEEN, [failure.route.node],
                      "they got no answer twice, and were not followed", (),
                      "Ask metal.nodenet.explain about this connection with nodenet_connect")


def _detail(loss: Loss) -> str:
    # Without the other node, one cause is one finding.
    if loss.certain_cause and loss.place == Place.BETWEEN:
        return f"on {loss.node}, {cause_text(loss)}"
    return loss_with_cause(loss, loss.prediction.reason if loss.prediction and loss.place == Place.IN_NODE else "")
