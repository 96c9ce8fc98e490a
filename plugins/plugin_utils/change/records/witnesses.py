# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the ``Witness`` of each host for the rest of the command."""

from __future__ import annotations

import json

from ...common.run_store import HostNotes
from ..judge.missing_services import Witness

_NOTES = HostNotes("witnesses")


def note_witness(host: str, witness: Witness) -> None:
    """Store that of one host."""
    _NOTES.add(host, json.dumps(witness))


def noted_witnesses() -> list[Witness]:
    """Return those of all hosts that have been read."""
    return [Witness(*json.loads(text)) for text in _NOTES.all().values()]
