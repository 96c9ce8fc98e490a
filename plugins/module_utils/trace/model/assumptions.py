# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conditions that a trace cannot evaluate. It follows the packets with each answer."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from .ranges import Ranges


@dataclass(frozen=True, order=True)
class Assumption:
    """The condition of a rule, or a statement about something else."""

    text: str
    #: What the statement is about, such as ``the network``; empty for the condition of a rule.
    subject: str = ""
    #: Set if the condition is that packets are in any of these sets, which ``Packets`` cannot express.
    sets: Sequence[Mapping[int, Ranges]] | None = field(default=None, compare=False)
    #: Whether the statement is that a chain runs before others with the same priority.
    is_order: bool = field(default=False, compare=False)
