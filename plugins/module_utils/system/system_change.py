# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A change of the host besides its rules, as a review lists it and a plan pins it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

#: The key under which the result of a step lists them.
SYSTEM_CHANGES = "nodenet_system_changes"
#: The kinds, in the order of a review.
PACKAGE, KERNEL_MODULE, SYSCTL, FILE, UNIT, AGENT, STORED_SERVICES = KINDS = (
    "package", "kernel module", "sysctl", "file", "unit", "node agent", "stored Services")


class SystemChange(NamedTuple):
    """One thing that happens to one object."""

    kind: str
    #: Empty for the agent and the stored Services, and for packages that are unknown.
    name: str
    #: Both values of a sysctl, or a word such as ``installed``.
    detail: str

    @property
    def title(self) -> str:
        """What identifies the object."""
        return f"{self.kind} {self.name}".rstrip()


def system_changes_in(result: Mapping[str, Any]) -> list[SystemChange]:
    """Return those in the result of a step."""
    return list(map(SystemChange._make, result.get(SYSTEM_CHANGES, ())))
