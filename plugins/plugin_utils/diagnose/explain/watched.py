# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the observed paths of a question say: which connections fail, where, and how that is shown."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils.diagnosis.judge import DIVERTED, OLD_RULES, UNMASQUERADED
from ....module_utils.finding import BROKEN, Code, Finding
from ....module_utils.probes.counter_names import BEYOND_MODEL
from ....module_utils.probes.model import LossCause
from ....module_utils.reconcile.drift import NOT_DELIVERED, NOT_MASQUERADED
from ....module_utils.sender.attempts import AttemptOutcome
from ..connect.judge import cause_text, fix_of, judge_connection, loss_text, loss_with_cause
from ..connect.measurement import Result
from ..connect.observed import Loss, ObservedPath, Place, step_lines
from .path.basis import with_basis
from .path.paths import Basis, Path
from .question.question import Question

PACKET_LOST = Code(
    "packet-lost", BROKEN, "only from `explain` with real packets: the last place that has seen a connection",
    "Check what can lose a packet at that place")
_MOST_PLACES = 3
#: With these causes, a node passes packets on, and they are lost elsewhere.
_WRONG_TURNS = (DIVERTED, NOT_DELIVERED, NOT_MASQUERADED, OLD_RULES, UNMASQUERADED)


class Watched:
    """The observed paths beside the predicted ones."""

    def __init__(self, question: Question, predicted: Sequence[Path], observed: Sequence[ObservedPath]) -> None:
        self._endpoints, frontend = set(question.endpoints), question.frontend
        proving = [path for path in observed
                   if path.attempt.outcome != AttemptOutcome.INTERCEPTED and not path.attempt.connection.size]
        #: Where full-sized packets are lost, by their source and destination.
        self.large = {path.attempt.connection[:2]: path.loss for path in observed
                      if path.attempt.connection.size and path.loss}
        #: Those to the frontend. The others went to single endpoints that had failed.
        self.paths = [path for path in proving if (path.attempt.connection.address, path.attempt.connection.port) == (
            frontend.address, frontend.port)]
        self.failed = [path for path in self.paths if path.loss]
        self.answered = [path for path in self.paths
                         if judge_connection(path.attempt, needs_listener=True).result in (Result.WORKS, Result.ERRORS)]
        #: The endpoints that have answered through the frontend.
        self.reached = sorted({path.target for path in self.answered})
        self.by_loss = _by_loss(self.failed or [path for path in proving if path.target not in self.reached], proving)
        #: The predicted paths, with what the packets say about their problems.
        self.predicted = with_basis(predicted, self.paths)

    @property
    def example(self) -> Path | None:
        """The predicted path of the connection whose steps are shown; None if it has gone another way."""
        return next((path for path in self.predicted if all(_follows(seen, path) for seen in self.paths[:1])), None)

    @property
    def has_other_ways(self) -> bool:
        """Whether a connection was answered on a way that was not predicted."""
        return any(not any(_follows(seen, path) for path in self.predicted) for seen in self.answered)

    @property
    def distinct(self) -> list[ObservedPath]:
        """One path for each place of a loss, and one for each endpoint that was reached."""
        return [*self.by_loss.values(), *{path.target: path for path in self.paths if not path.loss}.values()]

    @property
    def seconds(self) -> float:
        """The time from the first connection to the last. The clocks of two nodes are never compared."""
        times: dict[str, list[float]] = {}
        for path in self.paths:
            if path.node:
                times.setdefault(path.node, []).append(path.attempt.time)
            elif path.request:
                times.setdefault(path.request[0].node, []).append(path.request[0].seen.time)
        return max((max(of_node) - min(of_node) for of_node in times.values()), default=0)

    @property
    def is_unseen(self) -> bool:
        """Whether no node has seen the client outside."""
        return any(loss.place == Place.UNSEEN for loss in self.by_loss)

    @property
    def has_all_causes(self) -> bool:
        """Whether connections were lost, and the cause of each loss is certain."""
        return bool(self.by_loss) and all(loss.certain_cause for loss in self.by_loss)

    def _is_predicted(self, loss: Loss, path: ObservedPath) -> bool:
        """Return whether the model has a cause at the place of a loss, or has predicted a wrong turn before it.

        The cause of a path to another endpoint does not count.
        """
        shown = (predicted.problem for predicted in self.predicted if predicted.basis is Basis.SHOWN
                 and len(self._endpoints & {predicted.target, path.target}) < 2)
        for node, cause in filter(None, shown):
            if node in loss.nodes or loss.place == Place.UNSEEN:
                return True
            if cause.code in _WRONG_TURNS and any(step.node == node for step in path.request):
                return True
        return False

    def findings(self, subject: str) -> dict[Finding, set[str]]:
        """Return a finding for each place, with its nodes."""
        return {PACKET_LOST.finding(loss_with_cause(loss), [subject])._replace(fix=fix_of(loss)):
                set(filter(None, loss.nodes)) for loss in self.by_loss}

    def steps(self) -> Iterator[tuple[str, str]]:
        """Yield the steps of each loss, in the order of :meth:`losses`. Without one, yield those of one connection."""
        for path in list(self.by_loss.values())[:_MOST_PLACES] or self.paths[:1]:
            if steps := step_lines(path):
                yield "Seen", "\n".join(steps)

    def losses(self) -> Iterator[tuple[str, str]]:
        """Yield the place of each loss, with its cause."""
        for loss, path in list(self.by_loss.items())[:_MOST_PLACES]:
            yield "Lost", f"{loss_text(loss)} ({PACKET_LOST.name})"
            yield from self._cause(loss, path)
        if len(self.by_loss) > _MOST_PLACES:
            yield "Lost", f"at {len(self.by_loss) - _MOST_PLACES} more places, which the page shows"

    def _cause(self, loss: Loss, path: ObservedPath) -> Iterator[tuple[str, str]]:
        """Yield what the place of a loss adds to the model, which also knows the objects behind a rule."""
        cause, is_predicted = loss.certain_cause, self._is_predicted(loss, path)
        # A predicted rule or route raises counters, too.
        if cause and (not is_predicted or cause.counter in BEYOND_MODEL):
            yield "Cause", f"{loss.node}: {cause_text(loss)} ({cause.code or PACKET_LOST.name})"
            yield "Fix", cause.fix
            yield from (("Command", command) for command in cause.commands)
        elif loss.cause and not is_predicted:
            yield "Check", f"On {loss.node}, {cause_text(loss)}. {fix_of(loss)}"
        elif not is_predicted:
            yield "Check", f"No rule, route or entry that is known explains this. {fix_of(loss)}"


def _follows(seen: ObservedPath, predicted: Path) -> bool:
    """Return whether the sightings of a request fit a path. A node can have missed it, or not have watched."""
    targets = {visit.target for visit in predicted.visits} | {seen.attempt.connection.target}
    return {step.node for step in seen.request} <= {visit.node for visit in predicted.visits} and (
        not seen.is_tagged or seen.target in targets)


def _by_loss(paths: Sequence[ObservedPath], all_paths: Sequence[ObservedPath]) -> dict[Loss, ObservedPath]:
    """Return one path for each place and cause. A connection to the endpoint's own address can supply the cause."""
    causes = {(path.loss.text, path.target): path.loss.cause for path in all_paths
              if path.loss and path.loss.certain_cause}
    distinct: dict[tuple[str, LossCause | None], tuple[Loss, ObservedPath]] = {}
    for path in paths:
        if path.loss:
            loss = path.loss._replace(
                cause=path.loss.certain_cause or causes.get((path.loss.text, path.target), path.loss.cause))
            distinct.setdefault((loss.text, loss.cause), (loss, path._replace(loss=loss)))
    return dict(distinct.values())
