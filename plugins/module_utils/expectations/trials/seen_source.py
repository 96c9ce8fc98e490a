# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the node's connection tracking which source a real connection has had. Its client cannot see that."""

from __future__ import annotations

import socket

from ...sender.attempts import Attempt, AttemptOutcome
from ..expectation import KEEP, as_address
from .own_flows import OwnFlows
from .records import Tally

_REPLIES = (AttemptOutcome.ANSWERED, AttemptOutcome.SERVER_FAILURE)


class SeenSource:
    """Compares the connections of one trial with ``seen_as``."""

    def __init__(self, seen_as: str, flows: OwnFlows) -> None:
        self._seen_as, self._flows = seen_as, flows
        self._other = self._error = ""

    def note(self, client: socket.socket, ended: Attempt) -> None:
        """Look a connection up. One that has failed counts, too, because a server can drop a wrong source."""
        address = client.getsockname()[0]
        try:
            flow = self._flows.find(client, ended)
        except OSError as error:
            self._error = f"the node's connection tracking table could not be read: {error.strerror}"
            return
        if flow:
            # A pod that reaches itself is always masqueraded.
            if flow.reply_source[0] != address:
                self._compare(as_address(address), as_address(flow.reply_destination[0]))
        elif ended.outcome in _REPLIES:
            # Netfilter translates only what it tracks.
            self._compare(as_address(address), as_address(address))

    def _compare(self, own: str, seen: str) -> None:
        if seen != (own if self._seen_as == KEEP else self._seen_as):
            self._other = max(self._other, KEEP if seen == own else seen)

    def added_to(self, tally: Tally) -> Tally:
        """Return a result with what its connections have shown."""
        if self._error and not (self._other or tally.keeps_failing):
            return Tally(gap=self._error)
        return tally._replace(other_source=self._other)
