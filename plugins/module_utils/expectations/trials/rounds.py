# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Opens the connections of one trial, in the network namespace of the calling thread.

A round has enough connections to meet each endpoint. A round without a failure ends the trial. Otherwise rounds follow
for some seconds, so that neither a lost packet nor a pod that is being replaced counts as a fault.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

from ...sender.attempts import Attempt, AttemptOutcome, Connection
from ...sender.packets import attempt
from .records import MOST_ENDPOINTS, Tally, TrialTarget

#: With eight connections for each endpoint, a round misses a dead one with a chance below 0.04 %.
_PER_ENDPOINT, _FEWEST = 8, 3
#: So many connections can wait for their answers. If as many fail and none works, the round ends.
_AT_ONCE = 12
#: In this many seconds, the kernel sends a SYN twice.
_TIMEOUT = 1.5
_DATAGRAMS = 3
#: A failure must show in at least this many rounds.
_ROUNDS = 3
#: Seconds for which a failure must last, between the starts of two rounds, and between two unanswered connections.
_LASTING, _ROUND_INTERVAL, _PACE = 4.0, 1.0, 0.02
_WORKING = (AttemptOutcome.ANSWERED, AttemptOutcome.SERVER_FAILURE)
_ERRORS = {AttemptOutcome.NO_REPLY: "timed out", AttemptOutcome.IGNORED: "got no reply",
           AttemptOutcome.REFUSED: "was refused"}
_OUT_OF_TIME = Tally(gap="the time was up. Raise nodenet_commit_confirm_timeout", is_unfinished=True)


def measure(connection: Connection, target: TrialTarget, may_be_intercepted: bool, has_worked: bool,
            deadline: float) -> Tally:
    """Return the result of all rounds. ``deadline``: a value of ``time.monotonic``. Raises ``OSError``."""
    attempts: list[Attempt] = []
    start, rounds = time.monotonic(), 0
    while (round_start := time.monotonic()) < deadline:
        latest = _round(connection, _size(target), may_be_intercepted, deadline)
        attempts += latest
        rounds += 1
        if gap := _why_undecided(attempts, has_worked):
            return Tally(gap=gap)
        tally = _tally(attempts)
        if not _tally(latest).failed:
            return tally if len(latest) == _size(target) else _OUT_OF_TIME
        is_hopeless = not (has_worked or tally.worked) and tally.failed >= _FEWEST
        if is_hopeless or (rounds >= _ROUNDS and time.monotonic() - start >= _LASTING):
            return tally._replace(keeps_failing=True)
        time.sleep(max(0, round_start + _ROUND_INTERVAL - time.monotonic()))
    return _OUT_OF_TIME


def _size(target: TrialTarget) -> int:
    if target.is_sensitive:
        return 1
    return _PER_ENDPOINT * min(target.endpoints, MOST_ENDPOINTS) if target.endpoints > 1 else _FEWEST


def _round(connection: Connection, size: int, may_be_intercepted: bool, deadline: float) -> list[Attempt]:
    """Open one connection after the other, because a burst can overflow the queue of a server."""
    attempts: list[Attempt] = []
    waiting: set[Future[Attempt]] = set()
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        for number in range(size):
            newest = threads.submit(attempt, connection, _TIMEOUT, may_be_intercepted and number < _FEWEST,
                                    datagrams=_DATAGRAMS)
            wait([newest], _PACE)
            waiting.add(newest)
            done, waiting = wait(waiting, None if len(waiting) == _AT_ONCE else 0, FIRST_COMPLETED)
            attempts += (future.result() for future in done)
            is_silent = number + 1 >= _AT_ONCE and not any(ended.outcome in _WORKING for ended in attempts)
            if is_silent or time.monotonic() > deadline:
                break
    return [*attempts, *(future.result() for future in waiting)]


def _why_undecided(attempts: Sequence[Attempt], has_worked: bool) -> str:
    outcomes = {ended.outcome for ended in attempts}
    if AttemptOutcome.INTERCEPTED in outcomes:
        return "a sidecar answers the handshake"
    return "the UDP port is silent" if outcomes == {AttemptOutcome.IGNORED} and not has_worked else ""


def _tally(attempts: Sequence[Attempt]) -> Tally:
    failed = [ended for ended in attempts if ended.outcome not in _WORKING]
    error = _ERRORS.get(failed[0].outcome, f"failed with \"{failed[0].detail}\"") if failed else ""
    return Tally(len(attempts) - len(failed), len(failed), error=error)
