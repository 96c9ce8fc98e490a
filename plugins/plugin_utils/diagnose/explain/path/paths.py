# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The paths that a connection can take, as data that outlasts the states of the nodes."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .....module_utils.diagnosis.cause import Cause, Status
from .....module_utils.text_enum import TextEnum
from .....module_utils.trace.model.packets import Step


class Basis(TextEnum):
    """What speaks for the problem of a path. ``basis.py`` decides it."""

    #: The state of a node, or real packets. Only such a problem is called a cause, and has a fix.
    SHOWN = "shown"
    #: The state of a node shows it, but real packets are lost before it: the request, if it concerns replies.
    UNREACHED = "unreached"
    #: It may stop the connection.
    RISK = "risk"
    #: A part of the path could not be evaluated.
    MISSING = "missing"
    #: Real packets have passed it.
    REFUTED = "refuted"


class Problem(NamedTuple):
    """Why a path fails, or why its result is unknown."""

    node: str
    cause: Cause


class Visit(NamedTuple):
    """What one node does with request and reply. A node that was not traced has only its name."""

    node: str
    #: Address and port with which the request leaves, such as ``10.244.1.11:8080``.
    target: str = ""
    is_translated: bool = False
    #: Empty if the source is kept.
    new_source: str = ""
    in_interface: str = ""
    out_interface: str = ""
    gateway: str = ""
    #: The part of the connections that random choices send this way.
    share: float = 1.0
    #: The conditions that cannot be evaluated, and whether they are true on this way; None for open fields.
    assumptions: Sequence[tuple[str, bool | None]] = ()
    #: The rules that match.
    steps: Sequence[Step] = ()
    reply_steps: Sequence[Step] = ()
    #: Whether each subject was checked. See ``diagnosis/coverage.py``.
    coverage: Mapping[str, bool] = {}
    #: A handshake does not show the problem, as when the node stops only the packets after request and reply.
    stops_later: bool = False
    #: The request was also traced inside the pod that has the target.
    enters_pod: bool = False
    #: The node itself has the target's address.
    is_local: bool = False


class Path(NamedTuple):
    """The nodes that a part of the connections passes."""

    visits: tuple[Visit, ...]
    #: Such as ``web-1 10.244.1.11:8080``; empty if no endpoint was selected.
    endpoint: str
    problem: Problem | None
    basis: Basis = Basis.SHOWN

    @property
    def target(self) -> str:
        """Address and port to which the request goes in the end; empty if no node was traced."""
        return next((visit.target for visit in reversed(self.visits) if visit.target), "")

    @property
    def status(self) -> str:
        """``works``, ``fails`` or ``unknown``."""
        return self.problem.cause.outcome if self.problem else Status.WORKS

    @property
    def percent(self) -> float:
        """The share that follows from random choices."""
        return 100.0 * math.prod(visit.share for visit in self.visits)

    @property
    def assumptions(self) -> list[tuple[str, bool | None]]:
        """Those of all visits, each with its node."""
        return [(f"{text} on {visit.node}", matches) for visit in self.visits for text, matches in visit.assumptions]

    @property
    def unchecked(self) -> list[tuple[str, str]]:
        """The subjects that were not checked, each with its node."""
        return [(subject, visit.node) for visit in self.visits
                for subject, is_checked in visit.coverage.items() if not is_checked]


def describe_step(step: Step | None) -> str:
    """Return a rule with its table, chain and position; empty for no step."""
    if step is None or not step.table:
        return step.rule if step else ""
    position = f"rule {step.position}" if step.position else "policy"
    return f"table {step.table}, chain {step.chain}, {position}: {step.rule}"
