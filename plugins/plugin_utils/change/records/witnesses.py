# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the ``Witness`` of each host for the rest of the command."""

from __future__ import annotations

from ...common.command_state import STATE
from ..judge.missing_services import Witness


def note_witness(host: str, witness: Witness) -> None:
    """Store that of one host."""
    STATE.witnesses.set(host, witness)


def noted_witnesses() -> list[Witness]:
    """Return those of all hosts that have been read."""
    return [Witness(*fields) for fields in STATE.witnesses.all().values()]
