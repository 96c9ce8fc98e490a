# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the expectations that fail on a node as it is, and that are met after the run."""

from __future__ import annotations

from collections.abc import Mapping

from .....module_utils.expectations.results import NodePaths
from .grades import Grade, grade_ends
from .paths import FleetPaths


def repaired_expectations(hosts: Mapping[str, NodePaths]) -> dict[str, list[str]]:
    """Return their texts, by the host on which they fail. A node that gets its first rules repairs nothing."""
    before, after = FleetPaths(hosts, is_after=False), FleetPaths(hosts, is_after=True)
    starts = ((host, entry.expectation, start) for host, paths in hosts.items() for entry in paths.entries
              for start in entry.starts if not start.is_new)
    repaired: dict[str, dict[str, None]] = {}
    for host, expectation, start in starts:
        old = grade_ends(expectation, start, list(before.ends(host, start, start.sides.ways(False))))
        if old.grade > Grade.UNKNOWN and not hosts[old.host or host].is_first_write:
            new = grade_ends(expectation, start, list(after.ends(host, start, start.sides.ways(True))))
            if new.grade == Grade.MET:
                repaired.setdefault(old.host or host, {})[expectation.text] = None
    return {host: list(texts) for host, texts in repaired.items()}
