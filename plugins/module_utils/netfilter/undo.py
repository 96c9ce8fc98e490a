# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One step that takes a write back. ``reconcile/failure.py`` takes these steps after a failure."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple


class Undo(NamedTuple):
    """How to undo what was written for one address family."""

    label: str
    #: Undoes it, and returns the tables that were restored. The argument receives sentences about what stays.
    undo: Callable[[list[str]], list[str]]
