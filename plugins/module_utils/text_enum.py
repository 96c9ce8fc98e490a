# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The base class of enums that are stored and printed as their values."""

from __future__ import annotations

from enum import Enum


class TextEnum(str, Enum):
    """Like ``StrEnum``, which Python 3.9 lacks."""

    def __str__(self) -> str:
        return str(self.value)
