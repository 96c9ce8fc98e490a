# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects what the nodes report about one route, and decides what it proves."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from ....module_utils.probes.model import ARRIVED, LOST, Expectation, Prediction, SizeOutcome, Trial, TrialResult
from ....module_utils.probes.trials import MOST_ATTEMPTS
from ....module_utils.sender.attempts import Attempt, Connection
from .judge import judge_connection
from .measurement import Measurement, Result
from .targets import Route

_POSSIBLE = (Expectation.PASSES, Expectation.OPEN)
_ALL_DENIED = "network policies deny all pairs of pods that were traced"


class Checked(NamedTuple):
    """What the nodes have answered in one round of checks."""

    #: By node and connection.
    predictions: Mapping[tuple[str, Connection], Prediction]
    #: The targets that do not answer their own node, each with that node.
    dead: frozenset[tuple[str, str]]

    def passes(self, node: str, connection: Connection) -> bool:
        """Return whether a node certainly lets a connection pass."""
        prediction = self.predictions.get((node, connection))
        return prediction is not None and prediction.outcome == Expectation.PASSES


@dataclass
class Evidence:
    """A route is tried. If that fails, it is checked at its other end, tried again, and checked again."""

    route: Route
    trials: list[TrialResult] = field(default_factory=list)
    checks: list[Checked] = field(default_factory=list)

    @property
    def attempts(self) -> list[Attempt]:
        """Those of all trials."""
        return [attempt for trial in self.trials for attempt in trial.attempts]

    @property
    def _arrived(self) -> Attempt | None:
        return next((attempt for attempt in self.attempts if attempt.outcome in ARRIVED), None)

    @property
    def _lost(self) -> list[Attempt]:
        return [attempt for attempt in self.attempts if attempt.outcome in LOST]

    @property
    def _possible(self) -> list[Prediction]:
        """The connections that the source's node lets pass, as the last trial has found them."""
        predictions = {prediction.connection: prediction for prediction in self.trials[-1].predictions
                       if prediction.outcome in _POSSIBLE}
        if self.route.peer:
            return list(predictions.values())
        # One pod stands for the node, because all nodes ask the same few nodes about the DNS.
        return sorted(predictions.values(), key=lambda prediction: prediction.outcome != Expectation.PASSES)[:1]

    def _ends(self, leaving: Prediction) -> list[tuple[str, Connection]]:
        """Return the nodes that a connection can reach, each with the connection as it arrives."""
        ends = [(self.route.peer, leaving.connection)] if self.route.peer else self.route.servers
        return [(node, connection._replace(source=leaving.seen_source)) for node, connection in ends]

    def _echoes(self) -> list[tuple[str, Connection]]:
        [leaving] = next(trial.predictions for trial in self.trials if trial.sizes)
        return [(node, connection.echo)
                for node, connection in ((self.route.node, leaving.connection), *self._ends(leaving))]

    def questions(self) -> list[tuple[str, Connection]]:
        """Return the connections that nodes have to check after a trial."""
        if len(self.trials) <= len(self.checks):
            return []
        if self._arrived:
            sizes = self.trials[-1].sizes
            return self._echoes() if sizes and sizes.outcome == SizeOutcome.VANISHED and not self.checks else []
        return [end for leaving in self._possible for end in self._ends(leaving)] if self._lost else []

    def next_trial(self) -> Trial | None:
        """Return the first trial, or the second one with the connections that both nodes let pass."""
        route = self.route
        if not self.trials:
            return Trial(route.connections, with_sizes=bool(route.peer))
        if len(self.trials) != 1 or not self.checks:
            return None
        if self._arrived:
            return Trial([self._arrived.connection], with_sizes=True)
        if not route.peer:
            return Trial([leaving.connection for leaving in self._possible] * MOST_ATTEMPTS)
        tried = {attempt.connection for attempt in self.attempts}
        certain = [leaving.connection for leaving in self._possible if self._is_certain(leaving)]
        others = [leaving.connection for leaving in self._possible
                  if leaving.connection not in tried and self._may_work(leaving)]
        connections = list(dict.fromkeys([*sorted(certain, key=tried.__contains__), *others]))[:MOST_ATTEMPTS]
        return Trial(connections, with_sizes=True) if connections else None

    def _may_work(self, leaving: Prediction) -> bool:
        [(node, connection)] = self._ends(leaving)
        arriving = self.checks[-1].predictions.get((node, connection))
        return arriving is not None and arriving.outcome in _POSSIBLE and (
            (node, connection.target) not in self.checks[-1].dead)

    def _is_certain(self, leaving: Prediction) -> bool:
        """Return whether nothing that the nodes know excuses a failure, in all checks so far."""
        ends = self._ends(leaving)
        if leaving.outcome != Expectation.PASSES or not self.checks:
            return False
        if not self.route.peer:
            return self._is_dns_dead() or all(check.passes(*end) for check in self.checks for end in ends)
        return all(check.passes(node, connection) and (node, connection.target) not in check.dead
                   for check in self.checks for node, connection in ends)

    def _is_dns_dead(self) -> bool:
        return all((node, connection.target) in check.dead
                   for check in self.checks for node, connection in self.route.servers)

    @property
    def learnt_mtu(self) -> int:
        """The size that "packet too big" has taught the source; 0 if there was none."""
        return next((trial.sizes.largest for trial in self.trials
                     if trial.sizes and trial.sizes.outcome == SizeOutcome.REDUCED), 0)

    def measurement(self, opposite: Evidence | None) -> Measurement:
        """Return what the evidence proves. ``opposite``: that of the other direction, if there is one."""
        attempt = self._arrived or next(reversed(self._lost or self.attempts), None)
        if attempt is None:
            return Measurement(self.route.peer, *self._without_attempt())
        sizes = [trial.sizes for trial in self.trials if trial.sizes]
        echoes = [check.predictions.get(echo) for check in self.checks if sizes for echo in self._echoes()]
        measured = judge_connection(attempt, sizes, echoes, learnt_by_peer=opposite.learnt_mtu if opposite else 0)
        result, detail = measured.result, measured.detail
        if result is Result.UNTESTED:
            detail = "a proxy in each pod accepts all connections"
        elif result is Result.PROBABLY_FAILS:
            result, detail = self._failure(attempt)
        return measured._replace(peer=self.route.peer, result=result, detail=detail)

    def _without_attempt(self) -> tuple[Result, str]:
        trial = self.trials[0]
        if any(prediction.outcome == Expectation.DENIED for prediction in trial.predictions):
            return Result.DENIED, _ALL_DENIED
        reasons = [trial.problem, *(prediction.reason for prediction in trial.predictions), "the pods were deleted"]
        return Result.UNTESTED, next(filter(None, reasons))

    def _failure(self, attempt: Attempt) -> tuple[Result, str]:
        """Return whether the checks confirm a failure, or what excuses it."""
        repeated = {lost.connection for lost in self.trials[-1].attempts if lost.outcome in LOST}
        if len(self.checks) == 2 and any(leaving.connection in repeated and self._is_certain(leaving)
                                         for leaving in self._possible):
            if not self.route.peer and self._is_dns_dead():
                return Result.FAILS, f"{attempt.detail}, and the pods of the DNS do not answer their own nodes"
            return Result.FAILS, attempt.detail
        for prediction in self.trials[-1].predictions:
            if prediction.outcome == Expectation.STOPPED and not self._possible:
                return Result.STOPPED, f"on {self.route.node}, {prediction.reason}"
        excuses = dict(self._excuses())
        for result in (Result.UNCLEAR, Result.STOPPED, Result.DENIED, Result.UNTESTED):
            if result in excuses:
                return result, excuses[result]
        return Result.UNCLEAR, "the pods or their rules have changed during the test"

    def _excuses(self) -> Iterator[tuple[Result, str]]:
        """Yield a result and its reason for each connection whose failure is no proof."""
        check = self.checks[-1] if self.checks else Checked({}, frozenset())
        for leaving in self._possible:
            for node, connection in self._ends(leaving):
                arriving = check.predictions.get((node, connection))
                if arriving is None:
                    yield Result.UNCLEAR, "no reply, and the rules at the other end were not checked"
                elif arriving.outcome == Expectation.DENIED:
                    yield Result.DENIED, _ALL_DENIED
                elif (node, connection.target) in check.dead and self.route.peer:
                    yield Result.UNTESTED, "the endpoints do not answer their own node"
                elif arriving.outcome == Expectation.STOPPED:
                    yield Result.STOPPED, f"on {node}, {arriving.reason}"
                elif leaving.reason or arriving.reason:
                    yield Result.UNCLEAR, f"no reply, but {leaving.reason or arriving.reason}"

    @property
    def is_unexplained(self) -> bool:
        """Whether connections got no reply that the source's node certainly lets pass."""
        return bool(self._lost) and any(leaving.outcome == Expectation.PASSES for leaving in self._possible)

    @property
    def failed_connection(self) -> Connection | None:
        """The connection that is worth following; None if all packets arrive, or if the failure has an excuse."""
        if self._arrived and self.measurement(None).large in (Result.FAILS, Result.PROBABLY_FAILS):
            size = next(trial.sizes.mtu for trial in reversed(self.trials) if trial.sizes)
            return self._arrived.connection.echo._replace(size=size)
        if not self.trials or self.measurement(None).result not in (Result.FAILS, Result.UNCLEAR, Result.STOPPED):
            return None
        certain = [leaving.connection for leaving in self._possible if self._is_certain(leaving)]
        return next(iter([*certain, *(attempt.connection for attempt in self._lost)]), None)
