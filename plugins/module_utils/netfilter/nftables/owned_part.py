# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Take the part of a shared table that a module owns, and return to it later. Pure functions."""

from __future__ import annotations

from .model import DORMANT, EMPTY_TABLE, NftTable
from .part import DesiredPart
from .spelling import without_counts


def owned_part(table: NftTable | None, absent: DesiredPart) -> NftTable:
    """Return the owned chains and sets. Shared and base chains are complete, for the position of our rules."""
    table = table or EMPTY_TABLE
    common = absent.common_chains
    return NftTable({name: content for name, content in table.sets.items() if absent.owns_set(name)},
                    {name: chain._replace(rules=without_counts(chain.rules)) for name, chain in table.chains.items()
                     if absent.owns_chain(name) or name in common}, (DORMANT,) if table.is_dormant else ())


def part_to_restore(saved: NftTable | None, absent: DesiredPart) -> DesiredPart:
    """Return the desired state that brings back what a module had in a table. ``saved`` may have more than that."""
    part = owned_part(saved, absent)
    return absent._replace(chains={name: chain for name, chain in part.chains.items() if absent.owns_chain(name)},
                           sets=part.sets, earlier=part)
