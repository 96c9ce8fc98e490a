# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Opens the connections of one trial, in the network namespace of the calling thread.

A trial sends as few as decide its question, because servers limit new connections. Usually that is one. If one dead
endpoint must be found, a round has enough connections to meet each endpoint.

A round without a failure ends the trial. Otherwise rounds follow for some seconds, so that neither a lost packet nor a
pod that is being replaced counts as a fault.

A connection that has never worked often cannot work yet. If its first attempt stays silent, the second round therefore
begins beside it, and both wait out one timeout.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

from ...sender.attempts import UDP, Attempt, AttemptOutcome, Connection
from ...sender.packets import AttemptObserver, attempt
from .records import MOST_ENDPOINTS, Tally, TrialTarget

#: With eight connections for each endpoint, a round misses a dead one with a chance below 0.04 %.
_PER_ENDPOINT = 8
#: A trial that has never worked ends after so many failures. So many connections are checked for a sidecar.
_FEWEST = 3
#: So many connections can wait for their answers. If as many fail and none works, the round ends.
_AT_ONCE = 12
#: In this many seconds, the kernel sends a SYN twice.
_TIMEOUT = 1.5
#: The seconds for a target that other clients have not reached. Each batch would otherwise wait for it again.
_SHORT_TIMEOUT = 0.2
#: After this many seconds without an answer, the second round of a trial that has never worked begins.
_HEAD_START = 0.25
_DATAGRAMS = 3
#: A failure must show in at least this many rounds.
_ROUNDS = 3
#: Seconds for which a failure must last, between the starts of two rounds, and between two unanswered connections.
_LASTING, _ROUND_INTERVAL, _PACE = 4.0, 1.0, 0.02
_REPLIES = (AttemptOutcome.ANSWERED, AttemptOutcome.SERVER_FAILURE)
_ERRORS = {AttemptOutcome.NO_REPLY: "timed out", AttemptOutcome.IGNORED: "got no reply",
           AttemptOutcome.REFUSED: "was refused", AttemptOutcome.SERVER_FAILURE: "got SERVFAIL"}
_OUT_OF_TIME = Tally(gap="the time was up. Raise nodenet_commit_confirm_timeout")


def measure(connection: Connection, target: TrialTarget, may_be_intercepted: bool, before: Tally,
            deadline: float, is_hopeless: bool = False, observe: AttemptObserver | None = None) -> Tally:
    """Return the result of all rounds. Raises ``OSError``.

    ``before``: the result before the write; empty in that phase. ``deadline``: a value of ``time.monotonic``.
    ``is_hopeless``: the first round is short, and is the only one unless a connection works.
    """
    attempts: list[Attempt] = []
    start, rounds, has_worked = time.monotonic(), 0, bool(before.worked)
    # A server that could answer is broken if it only says SERVFAIL. One that never could is at least reached.
    needs_answer = has_worked and not before.has_only_server_failures
    while (round_start := time.monotonic()) < deadline:
        size = _size(target, rounds, has_worked)
        followers = _followers(connection, target, rounds, has_worked, is_hopeless)
        latest = _round(connection, size, may_be_intercepted, deadline, not target.is_searched,
                        _SHORT_TIMEOUT if is_hopeless and not rounds else _TIMEOUT, observe, followers)
        attempts += latest
        rounds += 1
        if gap := _why_undecided(attempts, has_worked):
            return Tally(gap=gap)
        tally = _tally(attempts, needs_answer)
        if not target.is_searched and tally.worked:
            return tally
        if not _failures(latest, tally, needs_answer):
            return tally if len(latest) == size else _OUT_OF_TIME
        can_work = has_worked or bool(tally.worked)
        if _is_final(tally, can_work, is_hopeless, rounds, time.monotonic() - start):
            return tally._replace(keeps_failing=True)
        if can_work or target.is_sensitive:
            time.sleep(max(0, round_start + _ROUND_INTERVAL - time.monotonic()))
    return _OUT_OF_TIME


def _is_final(tally: Tally, can_work: bool, is_hopeless: bool, rounds: int, seconds: float) -> bool:
    """Return whether the failures so far are enough."""
    if not can_work and (is_hopeless or tally.failed >= _FEWEST):
        return True
    return rounds >= _ROUNDS and seconds >= _LASTING


def _size(target: TrialTarget, earlier_rounds: int, has_worked: bool) -> int:
    """Return the most connections of a round. Without a search, only a failure leads to a second one."""
    if target.is_sensitive or not (target.is_searched or earlier_rounds):
        return 1
    if target.endpoints > 1:
        return _PER_ENDPOINT * min(target.endpoints, MOST_ENDPOINTS)
    return 1 if has_worked else _FEWEST - 1


def _followers(connection: Connection, target: TrialTarget, earlier_rounds: int, has_worked: bool,
               is_hopeless: bool) -> int:
    """Return how many connections follow a first one that stays silent. Of a UDP port, silence proves nothing."""
    if earlier_rounds or has_worked or is_hopeless:
        return 0
    if target.is_sensitive or target.is_searched or connection.protocol == UDP:
        return 0
    return _size(target, 1, has_worked=False)


def _round(connection: Connection, size: int, may_be_intercepted: bool, deadline: float,
           ends_with_answer: bool, timeout: float, observe: AttemptObserver | None, followers: int) -> list[Attempt]:
    """Open one connection after the other, because a burst can overflow the queue of a server."""
    attempts: list[Attempt] = []
    waiting: set[Future[Attempt]] = set()
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        for number in range(size + followers):
            newest = threads.submit(attempt, connection, timeout, may_be_intercepted and number < _FEWEST,
                                    datagrams=_DATAGRAMS, observe=observe)
            if followers and not number and wait([newest], _HEAD_START).done:
                return [newest.result()]
            wait([newest], _PACE)
            waiting.add(newest)
            done, waiting = wait(waiting, None if len(waiting) == _AT_ONCE else 0, FIRST_COMPLETED)
            attempts += (future.result() for future in done)
            outcomes = {ended.outcome for ended in attempts}
            is_silent = number + 1 >= _AT_ONCE and outcomes.isdisjoint(_REPLIES)
            if is_silent or (ends_with_answer and AttemptOutcome.ANSWERED in outcomes) or time.monotonic() > deadline:
                break
    return [*attempts, *(future.result() for future in waiting)]


def _why_undecided(attempts: Sequence[Attempt], has_worked: bool) -> str:
    outcomes = {ended.outcome for ended in attempts}
    if AttemptOutcome.INTERCEPTED in outcomes:
        return "a sidecar answers the handshake"
    return "the UDP port is silent" if outcomes == {AttemptOutcome.IGNORED} and not has_worked else ""


def _tally(attempts: Sequence[Attempt], needs_answer: bool) -> Tally:
    outcomes = {ended.outcome for ended in attempts}
    tally = Tally(has_only_server_failures=AttemptOutcome.SERVER_FAILURE in outcomes
                  and AttemptOutcome.ANSWERED not in outcomes)
    failed = _failures(attempts, tally, needs_answer)
    error = _ERRORS.get(failed[0].outcome, f"failed with \"{failed[0].detail}\"") if failed else ""
    return tally._replace(worked=len(attempts) - len(failed), failed=len(failed), error=error)


def _failures(attempts: Sequence[Attempt], tally: Tally, needs_answer: bool) -> list[Attempt]:
    working = _REPLIES if tally.has_only_server_failures and not needs_answer else (AttemptOutcome.ANSWERED,)
    return [ended for ended in attempts if ended.outcome not in working]
