# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the page of a plan and that of an audit have in common."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ..groups import Group
from ..traffic import View


class Page(NamedTuple):
    """The content of a page."""

    title: str
    summary: str
    #: Facts about the report, by name.
    about: Mapping[str, Any]
    view: View
    groups: Sequence[Group]
    #: Hosts by error message, and by warning.
    failed: Mapping[str, Sequence[str]]
    warnings: Mapping[str, Sequence[str]]
    traffic_title: str
    rules_title: str
    #: Where to find what is left out because it is too much.
    rest: str
    #: It extends ``page.html.j2`` with its own sections, whose content is in ``sections``.
    template: Path
    sections: Mapping[str, Any]
