# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A row of the table of the ways in, as ``verify.json`` has it. docs/reports.md describes the fields."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..exposure.model import WayKind
from ..exposure.text import ANYTHING


class ExposedPort(NamedTuple):
    """The defaults say that nothing is known about a node."""

    family: str = ""
    address: str = ANYTHING
    is_node_address: bool = False
    port: str = ANYTHING
    kind: str = WayKind.UNKNOWN.value
    leads_to: str = ""
    open_to: Sequence[str] | None = None
    #: The networks of all other clients, if they are fewer than those of ``open_to``.
    closed_to: Sequence[str] = ()
    doubt: str = ""
