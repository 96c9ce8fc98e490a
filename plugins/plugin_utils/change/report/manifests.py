# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a report shows of the manifests of a preview. ``preview/report.py`` provides it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Protocol

from ...common.report.junit import Case


class ManifestReport(Protocol):
    """The part of a report that only a preview has."""

    @property
    def caveat(self) -> str:
        """What the report must say first; usually empty."""

    @property
    def refused(self) -> list[str]:
        """One line for each refused effect."""

    @property
    def failure(self) -> str:
        """Why the preview fails; empty if it does not."""

    def sections(self) -> dict[str, list[str]]:
        """Return the lines about the manifests by title."""

    def data(self) -> dict[str, Any]:
        """Return the key ``preview`` of plan.json."""

    def cases(self, of_hosts: Iterable[Case]) -> Iterator[Case]:
        """Yield the JUnit cases of the hosts, and one for each file."""
