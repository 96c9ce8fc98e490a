# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The warnings below an entry of the summary: what a reviewer must check although it is no certain loss."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils.trace.compare.effects import Effect
from ...common.report.traffic import Change, OtherNetwork
from ...common.report.values import first_of


def warnings_of(changes: Sequence[Change]) -> Iterator[str]:
    """Yield what a reviewer must check about some changes."""
    if sources := sorted({source for change in changes for source in change.foreign_sources}):
        yield f"the node does not have {', '.join(sources)}, so replies go elsewhere"
    if others := sorted({other for change in changes for other in change.other_networks}):
        yield _other_networks_warning(others)
    if any(Effect.UNKNOWN in change.effects for change in changes):
        yield "the effect depends on something that was not read, such as the node's interfaces or another program"


def _other_networks_warning(others: Sequence[OtherNetwork]) -> str:
    sources, networks = first_of(other.source for other in others), first_of(sorted(other.network for other in others))
    text = f"pods also use {sources} towards {networks}, whose hosts may have no route to it"
    services = first_of(sorted(name for other in others for name in other.services))
    return f"{text}. Services with endpoints there: {services}" if services else text
