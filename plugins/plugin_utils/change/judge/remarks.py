# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a proposal knows about traffic that the comparison of the rules cannot show."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.text_enum import TextEnum
from ...common.cluster.object_key import ObjectKey

_NOT_EVALUATED = "the effect on traffic is not evaluated"


class RemarkLevel(TextEnum):
    """How a remark counts in the summary of a preview."""

    #: Connections fail that could work before. The line is red, and ``refuse: [losses]`` fails on it.
    LOSS = "loss"
    #: The effect is known, and needs attention. Nothing fails on it.
    WARNING = "warning"
    #: The change can affect traffic, and its effect is not computed. ``refuse: [unknown]`` fails on it.
    UNKNOWN = "unknown"


class Remark(NamedTuple):
    """One statement for the summary. Alone, its line is ``<title of the object>: <text>``, with the warning."""

    level: RemarkLevel
    #: What changes, without the object's name, such as ``spec.addresses changes``.
    text: str
    #: What follows from it, such as ``kubectl removes the port 53/UDP``. It must be clear without ``text``.
    warning: str
    key: ObjectKey
    file: str
    #: ``namespace/name`` of the Services that it is about. If each of them has a line, the warning joins these lines,
    #: and the remark gets none. A loss or a warning joins red lines if there are any, and a loss joins no others.
    services: tuple[str, ...] = ()
    #: Whether the effect is unknown only because the input lacks objects. ``refuse: [losses]`` then fails on it, too.
    lacks_input: bool = False

    @property
    def subjects(self) -> tuple[str, ...]:
        """The names by which users accept it."""
        return self.services or (self.key.full_name if self.key.kind == "Service" else self.key.path,)


#: The hosts that each remark is about. None stands for the whole cluster.
Remarks = Mapping[Remark, Sequence[str] | None]


def unknown_remark(key: ObjectKey, file: str, text: str, reason: str = "") -> Remark:
    """Return the remark about a change that is not evaluated. ``reason``: how it can affect traffic."""
    return Remark(RemarkLevel.UNKNOWN, text, f"{_NOT_EVALUATED}; {reason}" if reason else _NOT_EVALUATED, key, file)


def read_remark(fields: Sequence[Any]) -> Remark:
    """Return a remark that was stored as JSON."""
    level, text, warning, key, file, services, lacks_input = fields
    return Remark(RemarkLevel(level), text, warning, ObjectKey(*key), file, tuple(services), lacks_input)
