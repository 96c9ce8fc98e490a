# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what a callback plugin gets for a task, by its public names where ansible-core has them."""

from __future__ import annotations

from typing import Any, NamedTuple


class TaskResult(NamedTuple):
    """The end of a task on one host."""

    host: str
    task: Any
    content: Any

    @classmethod
    def of(cls, result: Any) -> TaskResult:
        """Convert the argument of a callback."""
        if hasattr(result, "result"):
            return cls(result.host.get_name(), result.task, result.result)
        # Only ansible-core 2.18 needs these names. Version 2.23 deprecates them.
        return cls(result._host.get_name(), result._task, result._result)
