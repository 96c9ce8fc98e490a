# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run ``nft`` and the nft backend of iptables while other programs change nftables.

These tools start again whenever any program commits a transaction, in any table. With many rules and frequent changes,
they never finish. A tool that meets such changes is ended, and runs on a private copy instead (``private_copy.py``).

Smaller pieces would not be enough: ``nft`` reads the sets and chains of a whole table for most commands, and one long
chain can take longer than the pause between two changes.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

from ...errors import BusyError, ToolError, ToolTimeoutError
from ..netlink import nft_generation
from ..process import ToolResult, run_tool
from .private_copy import read_copy, write_through_copy
from .scope import CopyError, Scope
from .tool_input import TableInput

#: A tool is ended when this many looks, about ten a second, have seen a change. To end a read has no consequence.
#: To end a write means to plan again. The last attempt is for a node on which no copy can be made.
_READ_PATIENCE, _WRITE_PATIENCE, _LAST_PATIENCE = 3, 20, 200
#: Writes use a copy at once if other programs have recently made this many changes, and this many a second.
_BUSY_CHANGES, _BUSY_RATE = 5, 3.0
#: What "recently" means, in seconds.
_RECENT = 15.0


class _Activity:
    """How often other programs have recently changed nftables."""

    def __init__(self) -> None:
        self.own_transactions = 0
        self.tool_ended_at = -_RECENT
        #: Time, and the number of foreign transactions until then.
        self._samples: deque[tuple[float, int]] = deque(maxlen=1000)

    def sample(self) -> int:
        """Note the number of foreign transactions so far, and return it; 0 if it is unknown."""
        with suppress(OSError, LookupError):
            count = nft_generation() - self.own_transactions
            self._samples.append((time.monotonic(), count))
            return count
        return 0

    def is_busy(self) -> bool:
        """Return whether a tool would probably have to start again."""
        count, now = self.sample(), time.monotonic()
        if now - self.tool_ended_at < _RECENT:
            return True
        # The last sample before that time counts, too: one command can take longer.
        for since, earlier in reversed(list(self._samples)):
            if count - earlier >= max(_BUSY_CHANGES, _BUSY_RATE * (now - since)):
                return True
            if now - since > _RECENT:
                break
        return False


_activity = _Activity()


def read(argv: Sequence[str], text: str | None, scopes: Sequence[Scope]) -> ToolResult:
    """Run a command that changes nothing. Raises ``ToolError``."""
    transactions = _activity.sample()
    try:
        return _run_directly(argv, text, _READ_PATIENCE)
    except ToolError as error:
        # A change can also make a tool fail, for example if the ipset of a rule that it has read is destroyed.
        has_changed = isinstance(error, BusyError) or _activity.sample() != transactions
        if isinstance(error, ToolTimeoutError) or not has_changed:
            raise
    try:
        return read_copy(argv, text, scopes)
    except CopyError as error:
        return _run_directly(argv, text, _LAST_PATIENCE, f". A private copy of the rules did not help: {error}")


def write(argv: Sequence[str], text: str, parse: Callable[[str], Sequence[TableInput]], transactions: int) -> int:
    """Run a command that commits this many transactions. Return how many it took. Raises ``ToolError``.

    ``parse``: returns what the input asks for. After a ``BusyError``, the caller can read the rules, plan again and
    repeat the write, which then uses a copy.
    """
    if _activity.is_busy():
        try:
            transactions = write_through_copy(argv, text, parse(text))
        except CopyError as error:
            _run_directly(argv, text, _LAST_PATIENCE, f". A private copy of the rules did not help: {error}")
    else:
        _run_directly(argv, text, _WRITE_PATIENCE)
    note_transactions(transactions)
    return transactions


def write_portably(argv: Sequence[str], text: str, parse: Callable[[str], Sequence[TableInput]]) -> int:
    """Like :func:`write`, but always through a copy, which gives sets their portable form. Raises ``CopyError``."""
    transactions = write_through_copy(argv, text, parse(text))
    note_transactions(transactions)
    return transactions


def note_transactions(count: int) -> None:
    """Count transactions as those of this program."""
    _activity.own_transactions += count


def _run_directly(argv: Sequence[str], text: str | None, patience: int,
                  note: str = "") -> ToolResult:
    started, counts = time.monotonic(), [_activity.sample()]

    def end_if_starved() -> None:
        count = _activity.sample()
        if count != counts[-1]:
            counts.append(count)
        if len(counts) > patience:
            _activity.tool_ended_at = time.monotonic()
            raise BusyError(f"{' '.join(argv)} was ended after {time.monotonic() - started:.0f} seconds. It starts "
                            f"again whenever another program changes nftables, which happened {count - counts[0]} "
                            f"times. The command nft monitor names that program{note}", argv)

    return run_tool(argv, text, watch=end_if_starved)
