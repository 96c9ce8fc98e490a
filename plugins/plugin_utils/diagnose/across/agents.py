# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds nodes on which a program is gone that other nodes run."""

from __future__ import annotations

from collections.abc import Iterator

from ....module_utils.diagnosis.checks.node_agents import AGENTS_TOPIC, agent_gone
from ....module_utils.finding import Finding
from ....module_utils.netfilter.model import FAMILIES
from .check import AcrossCheck, Summaries


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    for family in FAMILIES:
        nodes: dict[str, dict[str, bool]] = summaries.facts(AGENTS_TOPIC, family, dict)
        running = {title for programs in nodes.values() for title, runs in programs.items() if runs}
        for node, programs in nodes.items():
            yield from ((node, agent_gone(title)) for title, runs in programs.items() if title in running and not runs)


CHECK = AcrossCheck("programs", _run)
