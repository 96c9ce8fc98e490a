# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The runtime files that say which pods the rules of a module have.

Each run replaces the record of its module. The follower and healing compare it with the node, so they read no rules to
find out that a pod has come or gone. It has:

- ``addresses``: those of each selector, and ``exported``: the pods of each selector in the objects.
- ``held`` and ``own``: for some addresses, whether a pod has it, and whether the node has it.
- ``markers``: those of the rules with these pods.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..runtime_files import read_runtime_file, write_runtime_file

#: The file with the bindings of all modules.
_BINDINGS = "egress-pods"


def read_pod_record(module: str) -> Mapping[str, Any]:
    """Return the record of a module's last run; nothing if it has none."""
    return read_runtime_file(f"pods-{module}")


def write_pod_record(module: str, record: Mapping[str, Any]) -> None:
    """Replace a record. An empty one is removed. Without a record, the rules count as outdated."""
    write_runtime_file(f"pods-{module}", record, misleads_if_old=True)


def read_bindings() -> Mapping[str, int]:
    """Return the bindings of earlier runs since the node has started."""
    bindings: Mapping[str, int] = read_runtime_file(_BINDINGS).get("bindings", {})
    return bindings


def write_bindings(bindings: Mapping[str, int]) -> None:
    """Replace the bindings. See ``PodDirectory``."""
    write_runtime_file(_BINDINGS, {"bindings": bindings} if bindings else {})
