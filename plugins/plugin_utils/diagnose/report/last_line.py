# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The last line of an audit that could not decide whether the pods of all nodes reach each other."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from ....module_utils.diagnosis.summary import Summary
from ..across.unverified_paths import unverified_paths_in
from ..connect.measurement import MEASURED, NOT_MEASURED, Result, measurements_in
from .audit import Audit


def unverified_paths_line(audit: Audit, options: Sequence[str] = ()) -> list[str]:
    """Return the line, if a path is unverified. ``options``: those of the command line that select and reach hosts."""
    unsettled = [summary for summary in audit.summaries.values() if _has_unverified_path(summary)]
    if not unsettled:
        return []
    playbook = "metal.nodenet.verify"
    if all(MEASURED in summary or NOT_MEASURED in summary for summary in unsettled):
        playbook = "metal.nodenet.explain -e source=NAMESPACE/POD -e destination=NAMESPACE/SERVICE"
    return [f"On {len(unsettled)} of {len(audit.hosts)} nodes, there are unverified paths to the pods of other nodes. "
            f"Test them: {shlex.join(['ansible-playbook', *options])} {playbook} -e nodenet_connect=true"]


def _has_unverified_path(summary: Summary) -> bool:
    for family, paths in unverified_paths_in(summary).items():
        settled = {measured.peer for of_family, measured in measurements_in(summary) if of_family == family
                   and measured.peer and measured.result in (Result.WORKS, Result.FAILS, Result.STOPPED)}
        if len(settled) < paths.total or not settled.issuperset(paths.peers):
            return True
    return False
