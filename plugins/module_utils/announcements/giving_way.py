# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ways in which a run leaves an address to another machine. Each run loads this, but few need ``plan.py``."""

from __future__ import annotations

from enum import Enum, auto


class GivingWay(Enum):
    """When a run asks whether another machine holds an address, which it then does not begin to announce."""

    #: The run of a user has asked before, and refuses such an address unless that is accepted.
    NEVER = auto()
    BEFORE_PLAN = auto()
    #: Only for some milliseconds, because clients wait. The service for pods asks again.
    AFTER_RULES = auto()
