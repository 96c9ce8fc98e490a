# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Notices that another program has changed a module's part of the table ``nodenet``, by its content in the kernel.

It asks the kernel for the number of its transactions, and subscribes to none: with a subscriber, the kernel would
describe each rule that kube-proxy writes.
"""

from __future__ import annotations

import math
import time
from collections.abc import Sequence
from functools import cached_property

from ...netfilter.kernel.iptables import Iptables
from ...netfilter.kernel.netlink import NETLINK_NETFILTER, Netlink, generation_on
from ...netfilter.kernel.table_outline import TableOutline, hash_elements, read_outline
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.own_table import PREFIXES, TABLE

#: The pause after a read of the elements, as a multiple of its time. The kernel needs long for a very large set.
_PAUSE_FACTOR = 7


class LeftPart:
    """The part as the last update has left it. Methods raise ``NetfilterError`` and ``OSError``."""

    def __init__(self, module: str) -> None:
        self._prefix = PREFIXES[module]
        #: Whether the content is known to be the desired one.
        self.is_verified = False
        self._outlines: Sequence[TableOutline | None] = ()
        self._elements: Sequence[bytes] = ()
        #: The ``foreign_transactions`` at which each of the two was last seen.
        self._outlines_at = self._elements_at = -1
        self._next_elements = -math.inf

    @cached_property
    def _link(self) -> Netlink:
        return Netlink(NETLINK_NETFILTER)

    def foreign_transactions(self) -> int:
        """Return a number that differs after another program has changed nftables."""
        return generation_on(self._link) - Iptables.transactions

    def is_untouched(self) -> bool:
        """Return whether the content is the desired one, and no other program has written since it was last read."""
        return self.is_verified and self._outlines_at == self._elements_at == self.foreign_transactions()

    def note_update(self, transactions: int, has_written: bool) -> None:
        """Read the content after an update that has begun at these ``foreign_transactions``.

        If another program has written since, the content may be its work. Then the next update must find the same
        content, and nothing to change.
        """
        earlier, self.is_verified = (self._outlines, self._elements), False
        self._outlines_at = self._elements_at = self.foreign_transactions()
        self._outlines = self._read_outlines()
        self._elements = self._read_elements()
        is_confirmed = not has_written and earlier == (self._outlines, self._elements)
        self.is_verified = is_confirmed or transactions == self.foreign_transactions()

    def is_changed(self) -> bool:
        """Return whether the kernel has another content by now."""
        transactions = self.foreign_transactions()
        if transactions != self._outlines_at:
            if self._read_outlines() != self._outlines:
                return True
            self._outlines_at = transactions
        if transactions != self._elements_at and time.monotonic() >= self._next_elements:
            if self._read_elements() != self._elements:
                self._next_elements = -math.inf
                return True
            self._elements_at = transactions
        return False

    def _read_outlines(self) -> list[TableOutline | None]:
        outlines = (read_outline(family, TABLE) for family in FAMILIES)
        return [outline and outline.part(self._prefix) for outline in outlines]

    def _read_elements(self) -> list[bytes]:
        started = time.monotonic()
        hashes = [hash_elements(family, TABLE, outline.named_sets())
                  for family, outline in zip(FAMILIES, self._outlines) if outline]
        self._next_elements = time.monotonic() + _PAUSE_FACTOR * (time.monotonic() - started)
        return hashes
