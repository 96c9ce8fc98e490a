# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A line of the summary that a plan begins with."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ...common.report.traffic import Change


class SummaryLine(NamedTuple):
    """One change across all hosts."""

    text: str
    hosts: Sequence[str]
    #: Whether connections fail that could work before.
    is_loss: bool = False
    warning: str = ""
    #: The Services that it is about, as ``namespace/name``.
    services: Sequence[str] = ()
    #: The manifests that cause it, besides those that change these Services.
    files: Sequence[str] = ()
    #: Whether it only says that the changed rules of these hosts affect no connection.
    is_all_clear: bool = False
    #: The subjects of the verdict that it is about.
    subjects: Sequence[str] = ()
    is_accepted: bool = False

    @property
    def label(self) -> str:
        """What stands before the sentence; usually empty."""
        if self.is_loss:
            return "Loss (accepted)" if self.is_accepted else "Loss"
        return "Accepted" if self.is_accepted else ""

    @property
    def sentence(self) -> str:
        """The text with the warning."""
        return f"{self.text}. Warning: {self.warning}" if self.warning else self.text

    @property
    def plain_text(self) -> str:
        """The sentence for formats without colour or emphasis."""
        return f"{self.label.replace('Loss', 'LOSS')}: {self.sentence}" if self.label else self.sentence


class HostChange(NamedTuple):
    """A change of connections on some hosts."""

    hosts: Sequence[str]
    change: Change


def foreign_source_warning(changes: Iterable[Change]) -> str:
    """Return a warning if connections get a source address that their node does not have."""
    sources = sorted({source for change in changes for source in change.foreign_sources})
    return f"the node does not have {', '.join(sources)}, so replies go elsewhere" if sources else ""
