# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The state in which a step leaves a host besides its rules, whether or not the step has to change anything."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from ..text_enum import TextEnum

#: The key under which the result of a step lists its items.
END_STATE = "nodenet_end_state"
#: The values of an item that is only there or not.
PRESENT, ABSENT = "present", "absent"


class ItemKind(TextEnum):
    """What an item is about. A plan stores these texts."""

    #: The name is that of a command or a kernel module, for which a run installs packages if it is missing.
    TOOL = "tool"
    #: One in ``prerequisites_packages``.
    PACKAGE = "package"
    KERNEL_MODULE = "kernel module"
    SYSCTL = "sysctl"
    #: The name is ``SYSCTL in FILE``. The other lines of that file belong to the user, and no run changes them.
    SAVED_SYSCTL = "saved sysctl"
    #: From here on, the name is a path. The value of the next two is the text of the file, or ``ABSENT``.
    FILE = "file"
    UNIT = "unit"
    UNIT_AT_BOOT = "unit at boot"
    UNIT_NOW = "unit now"
    #: The value is the hash of the archive, or ``ABSENT``.
    AGENT = "node agent"
    STORED_CONFIGURATION = "stored configuration"


class HostItem(NamedTuple):
    """One thing that a step looks after."""

    kind: str
    name: str
    #: After the step.
    value: str
    #: Before the step.
    present: str
    #: False if it depends on the host whether a later run finds the item at all.
    is_required: bool = True


def end_state_in(result: Mapping[str, Any]) -> list[HostItem]:
    """Return the items in the result of a step."""
    return [HostItem(*item) for item in result.get(END_STATE, ())]


def presence(is_there: bool) -> str:
    """Return the value of an item that is only there or not."""
    return PRESENT if is_there else ABSENT
