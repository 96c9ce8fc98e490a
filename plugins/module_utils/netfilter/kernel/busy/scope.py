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
    #: The chains of which it must only know that they exist.
    known_chains: Collection[str] = ()


class CopyError(NetfilterError):
    """No private copy of the tables could be made. Nothing was written."""
