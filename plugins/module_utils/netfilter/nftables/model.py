# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Types for nftables: a table with its sets, maps and chains.

All texts are those that ``nft list table`` prints, which ``nft -f`` also reads.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..model import IPV4, IPV6

#: The names of the address families in nftables.
NFT_FAMILIES = {IPV4: "ip", IPV6: "ip6"}

SET = "set"
MAP = "map"
#: What the entry of a named counter in ``NftTable.other_objects`` begins with.
COUNTER = "counter "
#: The line in the declaration of a table that is switched off.
DORMANT = "flags dormant"


class NftSet(NamedTuple):
    """A set or a map."""

    #: ``SET`` or ``MAP``.
    kind: str
    #: Type, comment, flags and so on, one text for each line.
    declaration: Sequence[str]
    #: The key of each element with the text that follows it: a comment, and in a map ``: VALUE``.
    elements: Mapping[str, str]

    @property
    def is_dynamic(self) -> bool:
        """Whether rules add elements, so that its elements are no configuration."""
        return any(line.startswith("flags ") and "dynamic" in line for line in self.declaration)


class NftChain(NamedTuple):
    """A chain with its rules."""

    #: Hook and comment, one text for each line.
    declaration: Sequence[str] = ()
    rules: Sequence[str] = ()


class NftTable(NamedTuple):
    """Everything in one table, by name."""

    sets: Mapping[str, NftSet]
    chains: Mapping[str, NftChain]
    #: ``DORMANT`` and its comment.
    declaration: Sequence[str] = ()
    #: In a desired state: the chains that it has only because the current state has them. They need not exist.
    optional_chains: Sequence[str] = ()
    #: Kind and name of everything else, such as flowtables and named counters. Their content is not read.
    other_objects: Sequence[str] = ()

    @property
    def is_dormant(self) -> bool:
        """Whether the table is switched off, so that no packet meets its chains."""
        return DORMANT in self.declaration

    def without_clients(self) -> NftTable:
        """Return the table without the elements that packets have added, such as those of session affinity."""
        return self._replace(sets={name: one._replace(elements={}) if one.is_dynamic else one
                                   for name, one in self.sets.items()})


#: Stands for a table that does not exist.
EMPTY_TABLE = NftTable({}, {})
