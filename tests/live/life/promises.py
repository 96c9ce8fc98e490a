# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a life demands of the collection."""

from __future__ import annotations

import time
from contextlib import suppress

#: A failure names one of these.
PROMISES = {
    0: "each node has the connections of the last settings that it was given",
    1: "with the gate on, a write breaks only connections that a review has shown and that were accepted",
    2: "no run is refused for a loss that would not happen",
    3: "a refused run and its rollback change no connection, and another rollback restores the earlier ones",
    4: "a forbidden client is admitted only after an edit that says so",
    5: "a followed node never returns to an endpoint that it has left, and its health ports are true",
    6: "verify is ok without a warning only if the rules are right and whatever updates them works",
    7: "a second run changes nothing, and the rules of another program are never touched",
    8: "after each run, a follower still follows, unless a rollback has warned that it does not",
    9: "no run changes the rules of a running kube-proxy",
    10: "a result offers an undo only if there is something to undo, and each printed command works as typed",
    11: "at most one machine answers for an address, and no other pod has it",
    12: "an entry that a node has is in effect for its pod and all clients, and the router's entry leads there",
    13: "reviews and audits name each address that is not in effect, and complain about no other",
    14: "a review names the ingress entries that open ports widely, or keep out a named client or one in use, and no "
        "run writes them until they are accepted"}
#: A follower pauses for up to 30 seconds after a failure.
_SECONDS = 60


class BrokenPromise(AssertionError):
    def __init__(self, number, evidence):
        super().__init__(f"broken promise {number} ({PROMISES[number]}): {evidence}")
        self.number = number


def demand(condition, promise, evidence):
    if not condition:
        raise BrokenPromise(promise, evidence)


def eventually(check):
    """Repeat a check until it passes, because followers and the discovery of neighbours take a moment."""
    start = time.monotonic()
    while (waited := time.monotonic() - start) < _SECONDS:
        with suppress(BrokenPromise):
            return check()
        time.sleep(0.3 + waited / 5)
    return check()
