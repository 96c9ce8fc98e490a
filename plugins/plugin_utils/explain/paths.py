# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The paths that a connection can take, as data."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any, NamedTuple

WORKS, FAILS, UNKNOWN = "works", "fails", "unknown"
#: One of the ``ends`` of the module ``packet_trace``.
End = Mapping[str, Any]


class Problem(NamedTuple):
    """Why a path fails, or why its result is unknown."""

    status: str
    node: str
    text: str
    fix: str
    #: The deciding rule with its table and chain, if there is one.
    rule: str = ""
    direction: str = "request"


class Hop(NamedTuple):
    """What one node does with request and reply."""

    node: str
    #: Empty if the node was not traced.
    end: End


class Path(NamedTuple):
    """The nodes that a part of the connections passes."""

    hops: tuple[Hop, ...]
    #: Such as ``web-1 10.244.1.11:8080``; empty if no endpoint was selected.
    endpoint: str
    problem: Problem | None

    @property
    def status(self) -> str:
        """``works``, ``fails`` or ``unknown``."""
        return self.problem.status if self.problem else WORKS

    @property
    def percent(self) -> float:
        """The share that follows from random choices."""
        return 100.0 * math.prod(float(hop.end["percent"]) / 100 for hop in self.hops if hop.end)

    @property
    def assumptions(self) -> list[tuple[str, bool | None]]:
        """The conditions that cannot be evaluated, and whether they are true on this path; None for fields."""
        return [(f"{one['condition']} on {hop.node}", one["matches"])
                for hop in self.hops for one in hop.end.get("assumptions", ())]


def last_step(end: End, *effects: str) -> Mapping[str, Any]:
    """Return the last rule of request and reply that had one of these effects; empty if none had."""
    steps = [*end.get("steps", ()), *end.get("reply_steps", ())]
    return next((one for one in reversed(steps) if one["table"] and one["effect"] in effects), {})


def describe_step(step: Mapping[str, Any]) -> str:
    """Return a rule with its table, chain and position; empty for an empty step."""
    if not step or not step["table"]:
        return str(step.get("rule", ""))
    position = f", rule {step['position']}" if step["position"] else ", policy"
    return f"table {step['table']}, chain {step['chain']}{position}: {step['rule']}"
