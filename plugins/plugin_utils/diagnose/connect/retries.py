# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Repeats a single failed connection, although other connections of its node may work."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from ....module_utils.probes.model import ARRIVED, Expectation, Prediction, Trial, TrialResult
from ....module_utils.sender.attempts import TCP, Connection
from .evidence import Checked
from .observed import ObservedPath
from .targets import Route

#: With these, a node knows all that decides, and no policy denies the connection.
_DECIDED = (Expectation.PASSES, Expectation.STOPPED)


@dataclass
class Retry:
    """The connection is checked at its other end, tried again and from other pods, and checked again."""

    route: Route
    #: The connection that has failed, with what its node expects.
    leaving: Prediction
    #: Such as ``the pod shop/cart``.
    pod: str
    #: The results of :meth:`next_trials`.
    trials: list[TrialResult] = field(default_factory=list)
    checks: list[Checked] = field(default_factory=list)

    @property
    def connection(self) -> Connection:
        """The connection, with its source."""
        return self.leaving.connection

    def _ends(self) -> list[tuple[str, Connection]]:
        """Return the pods that have answered their nodes in each check, and that no known policy protects."""
        servers = [(self.route.peer, self.connection)] if self.route.peer else self.route.servers
        ends = [(node, server._replace(source=self.leaving.seen_source)) for node, server in servers]
        return [(node, server) for node, server in ends if all(
            (node, server.target) not in check.dead and (node, server) in check.predictions
            and check.predictions[node, server].outcome in (*_DECIDED, Expectation.OPEN) for check in self.checks)]

    def questions(self) -> list[tuple[str, Connection]]:
        """Return the connections that nodes have to check after a trial."""
        return self._ends() if not self.checks or self._has_failed_again else []

    def next_trials(self) -> list[Trial]:
        """Return the same connection, and that of the node's other pods, unless the check has excused the failure."""
        if len(self.checks) != 1 or not self._ends():
            return []
        is_for_service = not self.route.peer and self.connection.protocol == TCP
        return [Trial([self.connection], is_for_service=is_for_service),
                Trial([self.connection._replace(source="")], is_for_service=is_for_service,
                      other_than=self.connection.source)]

    @property
    def _has_failed_again(self) -> bool:
        return bool(self.trials and self.trials[0].failed)

    @property
    def keeps_failing(self) -> bool:
        """Whether it has failed twice, and neither a known policy nor the end of a pod explains that."""
        return self._has_failed_again and len(self.checks) == 2 and bool(self._ends())

    @property
    def works_for_others(self) -> bool:
        """Whether another pod of the node has reached the same destination."""
        return any(attempt.outcome in ARRIVED for trial in self.trials[1:] for attempt in trial.attempts)

    @property
    def is_certain(self) -> bool:
        """Whether the failure is an outage, wherever it is. That a rule predicts it does not make it intended."""
        outcomes = {self.leaving.outcome, self.trials[0].failed[0].outcome,
                    *(check.predictions[end].outcome for check in self.checks for end in self._ends())}
        return outcomes <= set(_DECIDED if self.works_for_others or not self.route.may_be_deleted
                               else [Expectation.PASSES])

    def unexcused(self, paths: Sequence[ObservedPath]) -> list[ObservedPath]:
        """Leave out the paths on which a Service has selected a pod that may be gone, or that a policy protects."""
        targets = {self.connection.target, *(server.target for _node, server in self._ends())}
        return [path for path in paths if path.target in targets]
