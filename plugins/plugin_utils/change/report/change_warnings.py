# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The warnings below an entry of the summary: what a reviewer must check although it is no certain loss."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils.trace.compare.effects import Effect
from ...common.report.traffic import Change


def warnings_of(changes: Sequence[Change]) -> Iterator[str]:
    """Yield what a reviewer must check about some changes."""
    if sources := sorted({source for change in changes for source in change.foreign_sources}):
        yield f"the node does not have {', '.join(sources)}, so replies go elsewhere"
    if any(Effect.UNKNOWN in change.effects for change in changes):
        yield "the effect depends on something that was not read, such as the node's interfaces or another program"
