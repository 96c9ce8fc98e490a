# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The part that one module owns of a table that it shares with other modules and programs.

A rule is the text that ``nft list table`` prints, but with ``counter`` in place of ``counter packets N bytes N``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from ..model import SharedChain
from .model import NftChain, NftSet, NftTable


class DesiredPart(NamedTuple):
    """The desired state of one module in one table. The default owns nothing, so it changes nothing."""

    #: Owned chains with all their rules. Comments are compared too, but not Felix's rule ids.
    chains: Mapping[str, NftChain] = {}
    #: Names of all chains that are ours. An existing one that is not desired is stale.
    owned_chains: frozenset[str] = frozenset()
    #: Owned sets with all their elements. Those of a set with intervals must not overlap.
    sets: Mapping[str, NftSet] = {}
    #: Names of all sets that are ours. An existing one that is not desired is stale.
    owned_sets: frozenset[str] = frozenset()
    #: Chains in which several modules have rules. The parent of each of their jumps is one of ``base_chains``.
    shared_chains: tuple[SharedChain, ...] = ()
    #: The declaration of base chains, such as ``type nat hook output priority 110; policy accept;``. One is created if
    #: a jump needs it. The policy of an existing one is neither compared nor changed.
    base_chains: Mapping[str, str] = {}
    #: Chains and sets that must exist, but whose content another program writes. A missing one is created like this.
    used_chains: Mapping[str, NftChain] = {}
    used_sets: Mapping[str, NftSet] = {}
    #: For a return to an earlier state: shared and base chains as they were. Our rules get their old texts and places.
    earlier: NftTable | None = None

    def owns_chain(self, name: str) -> bool:
        """Return whether this module writes all rules of a chain, or removes it."""
        return name in self.chains or (name in self.owned_chains and name not in self.used_chains)

    def owns_set(self, name: str) -> bool:
        """Return whether this module writes all elements of a set, or removes it."""
        return name in self.sets or (name in self.owned_sets and name not in self.used_sets)

    @property
    def common_chains(self) -> list[str]:
        """The shared chains and their base chains. Both can have foreign rules."""
        return [name for shared in self.shared_chains
                for name in (shared.name, *(jump.parent for jump in shared.jumps))]
