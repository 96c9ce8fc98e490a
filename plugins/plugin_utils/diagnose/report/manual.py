# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the manual says about the codes in a report.

Reports are often read on machines without the collection. So they quote each entry, and name its place.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from ....module_utils.finding import Finding
from ..all_codes import audit_codes

WHERE = ("The manual is installed with the collection, in `metal/nodenet` below the directory that "
         "`ansible-galaxy collection list metal.nodenet` prints.")
_LINK = re.compile(r"\[([^\]]+)\]\([^)]+\)")


class ManualEntry(NamedTuple):
    """The description of a code."""

    #: Markdown without links.
    meaning: str
    #: Relative to the collection.
    place: str


def manual_entries(findings: Iterable[Finding]) -> dict[str, ManualEntry]:
    """Return the entries for some findings by code, the most severe first."""
    names = {finding.code for finding in findings}
    return {name: ManualEntry(_LINK.sub(r"\1", code.cause), f"docs/findings.md#{name}")
            for name, code in audit_codes().items() if name in names}
