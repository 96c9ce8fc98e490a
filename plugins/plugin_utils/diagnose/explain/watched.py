# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the observed paths of a question say: which connections fail, where, and how that is shown."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils.diagnosis.cause import NOT_DIAGNOSED
from ....module_utils.diagnosis.judge import DIVERTED, OLD_RULES, UNMASQUERADED
from ....module_utils.diagnosis.proxy_rules import OTHER_PROXY
from ....module_utils.finding import BROKEN, Code, Finding
from ....module_utils.probes.model import AttemptOutcome
from ....module_utils.reconcile.drift import NOT_DELIVERED, NOT_MASQUERADED
from ..connect.judge import SUSPECTS, judge_connection, loss_text
from ..connect.measurement import Result
from ..connect.observed import Loss, ObservedPath, Place, step_lines
from .paths import Path
from .question import Question

PACKET_LOST = Code(
    "packet-lost", BROKEN, "only from `explain` with real packets: the last place that has seen a connection",
    "Check what can lose a packet at that place")
_MOST_PLACES = 3
#: With these causes, a node passes packets on, and they are lost elsewhere.
_WRONG_TURNS = (DIVERTED, NOT_DELIVERED, NOT_MASQUERADED, OLD_RULES, UNMASQUERADED)


class Watched:
    """The observed paths beside the predicted ones."""

    def __init__(self, question: Question, predicted: Sequence[Path], observed: Sequence[ObservedPath]) -> None:
        self._predicted, frontend = predicted, question.frontend
        proving = [path for path in observed if path.attempt.outcome != AttemptOutcome.INTERCEPTED]
        #: Those to the frontend. The others went to single endpoints that had failed.
        self.paths = [path for path in proving if (path.attempt.connection.address, path.attempt.connection.port) == (
            frontend.address, frontend.port)]
        self.failed = [path for path in self.paths if path.loss]
        self.answered = [path for path in self.paths
                         if judge_connection(path.attempt, needs_listener=True).result in (Result.WORKS, Result.ERRORS)]
        #: The endpoints that have answered through the frontend.
        self.reached = sorted({path.target for path in self.answered})
        self.by_loss: dict[Loss, ObservedPath] = {}
        for path in self.failed or [path for path in proving if path.target not in self.reached]:
            if path.loss and all(path.loss.text != loss.text for loss in self.by_loss):
                self.by_loss[path.loss] = path

    @property
    def distinct(self) -> list[ObservedPath]:
        """One path for each place of a loss, and one for each endpoint that was reached."""
        return [*self.by_loss.values(), *{path.target: path for path in self.paths if not path.loss}.values()]

    @property
    def is_unseen(self) -> bool:
        """Whether no node has seen the client outside."""
        return any(loss.place == Place.UNSEEN for loss in self.by_loss)

    def is_explained(self, loss: Loss, path: ObservedPath) -> bool:
        """Return whether the model has a cause at the place of a loss, or has predicted a wrong turn before it."""
        for node, cause in filter(None, (predicted.problem for predicted in self._predicted)):
            if cause.code in (NOT_DIAGNOSED, OTHER_PROXY):
                continue
            if node in loss.nodes or loss.place == Place.UNSEEN:
                return True
            if cause.code in _WRONG_TURNS and any(step.node == node for step in path.request):
                return True
        return False

    def findings(self, subject: str) -> dict[Finding, set[str]]:
        """Return a finding for each place, with its nodes."""
        return {PACKET_LOST.finding(loss_text(loss), [subject])._replace(fix=f"Check {SUSPECTS[loss.place]}"):
                set(filter(None, loss.nodes)) for loss in self.by_loss}

    def lines(self) -> Iterator[tuple[str, str]]:
        """Yield the steps and the place of each loss. Without a loss, yield the steps of one connection."""
        for path in list(self.by_loss.values())[:_MOST_PLACES] or self.paths[:1]:
            if steps := step_lines(path):
                yield "Seen", "\n".join(steps)
            if path.loss is None:
                continue
            yield "Lost", f"{loss_text(path.loss)} ({PACKET_LOST.name})"
            if not self.is_explained(path.loss, path):
                yield "Check", f"No rule, route or entry that is known explains this. Check {SUSPECTS[path.loss.place]}"
        if len(self.by_loss) > _MOST_PLACES:
            yield "Lost", f"at {len(self.by_loss) - _MOST_PLACES} more places, which the page shows"
