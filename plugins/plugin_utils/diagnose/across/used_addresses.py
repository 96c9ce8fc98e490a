# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the entries whose address another node has, too, or that a node announces on the wrong link."""

from __future__ import annotations

from collections.abc import Iterator

from ....module_utils.audit.entry_effects import ADDRESSES_TOPIC
from ....module_utils.felix.effects.records import NodeAddresses
from ....module_utils.felix.effects.shared_addresses import misplaced_addresses, shared_addresses
from ....module_utils.felix.effects.warnings import WITHOUT_EFFECT
from ....module_utils.finding import Finding
from .check import AcrossCheck, Summaries


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    nodes = summaries.facts(ADDRESSES_TOPIC, "", NodeAddresses.from_json)
    for node, effect in (*shared_addresses(nodes), *misplaced_addresses(nodes)):
        yield node, WITHOUT_EFFECT.finding(f"without effect: {effect.reason}", [effect.entry])


CHECK = AcrossCheck("the addresses of entries", _run)
