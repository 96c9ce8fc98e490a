# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares a node that does not masquerade its pods with another node, as an audit does.

One node does not show whether that is a fault, because the network can have routes to pods.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ....module_utils.diagnosis.checks.egress import Egress, EgressState, egress_of
from ....module_utils.diagnosis.masquerading import MASQUERADE_MISSING, POD_ADDRESS_KEPT
from ....module_utils.diagnosis.view import NodeView
from ....module_utils.netfilter.errors import NetfilterError
from ..across.egress import expects_masquerading
from .paths import Path, Problem
from .question import Question


class EgressComparison(NamedTuple):
    """What a node does with the requests of its pods, and the node to compare it with."""

    node: str
    egress: Egress
    peer: str

    def judged(self, paths: Sequence[Path], peer_view: NodeView) -> list[Path]:
        """Return the paths, with masquerading as missing if the peer shows that. It stays a risk without packets."""
        of_peer = _egress(peer_view)
        if of_peer is None or not expects_masquerading([self.egress, of_peer]):
            return list(paths)
        return [path._replace(problem=self._as_missing(path.problem))
                if path.problem and _keeps_source(path.problem, self.node) else path for path in paths]

    def _as_missing(self, problem: Problem) -> Problem:
        text = f"unlike on {self.peer}, {problem.cause.text}"
        return Problem(self.node, problem.cause._replace(code=MASQUERADE_MISSING, text=text))


def egress_comparison(question: Question, view: NodeView, paths: Sequence[Path]) -> EgressComparison | None:
    """Return a comparison if a path leaves this node with the address of a pod, and no IPPool decides that."""
    node = view.node_name
    peer = min(question.nodes.keys() - {node}, default="")
    if not peer or not any(path.problem and _keeps_source(path.problem, node) for path in paths):
        return None
    egress = _egress(view)
    return EgressComparison(node, egress, peer) if egress and egress.state == EgressState.KEPT else None


def _keeps_source(problem: Problem, node: str) -> bool:
    return (problem.node, problem.cause.code) == (node, POD_ADDRESS_KEPT)


def _egress(view: NodeView) -> Egress | None:
    try:
        return egress_of(view)
    except NetfilterError:
        return None
