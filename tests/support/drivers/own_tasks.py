# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a user's own tasks in one process, as ``role.py`` runs the roles."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from support.drivers.role import DrivenRun, drive
from support.harness.node import Node
from support.harness.playbooks import write_plays


def drive_plays(folder: Path, plays: Sequence[dict[str, Any]], nodes: Mapping[str, Node], *options: str,
                **variables: Any) -> DrivenRun:
    """Like ``run_plays``."""
    return drive(folder, write_plays(folder, plays, nodes), *options, **variables)
