# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Removes the files of an earlier report, so that a run that stops early does not seem to have written them."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from ....module_utils.stored.formats import AUDIT_REPORT, PLAN

#: The names of the reports. Their files add a suffix.
VERIFY_REPORT, PLAN_REPORT, READINESS_REPORT = "verify", "plan", "nftables_readiness"


def remove_report(folder: Path, name: str, keep: Iterable[str]) -> None:
    """Remove the files of a report, except those in ``keep``. Raises ``OSError`` and ``NewerFormatError``."""
    if name == READINESS_REPORT:
        return
    # The review of a role is a plan with another name.
    (AUDIT_REPORT if name == VERIFY_REPORT else PLAN).check_replaceable(str(folder / f"{name}.json"))
    kept = {Path(path).resolve() for path in keep}
    for path in (folder / f"{name}.{suffix}" for suffix in ("json", "html", "md")):
        if path.resolve() not in kept:
            path.unlink(missing_ok=True)
