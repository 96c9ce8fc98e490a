# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins what the modules of one node change for connections."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ....module_utils.harms.connections import Traffic, read_traffic
from ...common.report.traffic import PLAN, add_traffic

Result = Mapping[str, Any]


def node_traffic(results: Mapping[str, Result], outlook: Result | None) -> Traffic:
    """Return what the modules of a node change together. ``results``: theirs in check mode, by module."""
    return total_traffic((outlook or {}).get("traffic"), [result.get("traffic") for result in results.values()])


def total_traffic(joint: Result | None, of_modules: Sequence[Result | None]) -> Traffic:
    """Return the same from the fields ``traffic``: that of all modules together if there is one, or else theirs."""
    return add_traffic([read_traffic(field) for field in ([joint] if joint else of_modules) if field], PLAN)
