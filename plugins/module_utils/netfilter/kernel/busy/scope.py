# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a private copy must contain, and the error if it cannot be made."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from ...errors import NetfilterError


class Scope(NamedTuple):
    """The part of one table that a command works on."""

    #: As nft calls it, such as ``ip6``.
    family: str
    table: str
    #: The chains whose rules it needs; None for all. Names that are no chains are ignored.
    chains: Collection[str] | None = None
    # The other fields count only if ``chains`` is not None.
    #: The chains of which it must only know that they exist.
    known_chains: Collection[str] = ()
    #: The chains in which it needs the handle and the position of each rule, but not what the rule does.
    counted_chains: Collection[str] = ()
    #: The sets whose elements it needs, unless these expire or come from packets.
    sets: Collection[str] = ()
    #: The sets, and the named counters and the like, of which it must only know the declaration.
    known_objects: Collection[str] = ()

    def has_rules_of(self, chain: str) -> bool:
        """Return whether the rules of a chain are read."""
        return self.chains is None or chain in self.chains or chain in self.counted_chains

    def has_chain(self, name: str) -> bool:
        """Return whether a chain is read, with or without its rules."""
        return self.has_rules_of(name) or name in self.known_chains

    def has_set(self, name: str) -> bool:
        """Return whether a set is read, even if no rule uses it."""
        return self.chains is None or name in self.sets or name in self.known_objects


class CopyError(NetfilterError):
    """No private copy of the tables could be made. Nothing was written."""
