# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The step ``host_state``: reads the items of a pinned end state that no step of the run looks after."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from ..agent.installation import archive_hash
from ..option_table import OptionTable, option
from ..state_dir import read_text
from ..sysctl_files import path_of, saved_value
from ..system.changes import file_value
from ..system.end_state import ABSENT, ItemKind, presence
from ..system.kernel_modules import br_netfilter_state, tool_state
from ..system.units import state_at_boot, state_now


@dataclass(frozen=True)
class HostStateOptions(OptionTable):
    """The options of the step."""

    #: The kind and the name of each item. Only the controller can ask for packages.
    wanted: Sequence[Sequence[str]] = option("list", [], elements="list")


def run(options: HostStateOptions, _warn: Callable[[str], None]) -> dict[str, Any]:
    """Return the ``present`` value of each item, in their order. Raises ``NetfilterError``."""
    return {"changed": False, "present": [_READERS[ItemKind(kind)](name) for kind, name in options.wanted]}


def _saved_sysctl(name: str) -> str:
    sysctl, _separator, path = name.partition(" in ")
    return saved_value(read_text(path) or "", sysctl) or ABSENT


_READERS: dict[ItemKind, Callable[[str], str]] = {
    ItemKind.TOOL: tool_state,
    ItemKind.KERNEL_MODULE: lambda _name: br_netfilter_state(),
    ItemKind.SYSCTL: lambda name: (read_text(f"/proc/sys/{path_of(name)}") or ABSENT).strip(),
    ItemKind.SAVED_SYSCTL: _saved_sysctl,
    ItemKind.FILE: lambda path: file_value(read_text(path)),
    ItemKind.UNIT: lambda path: file_value(read_text(path)),
    ItemKind.UNIT_AT_BOOT: lambda path: state_at_boot(os.path.basename(path)),
    ItemKind.UNIT_NOW: lambda path: state_now(os.path.basename(path)),
    ItemKind.AGENT: lambda path: archive_hash(path) or ABSENT,
    ItemKind.STORED_CONFIGURATION: lambda path: presence(os.path.exists(path))}
