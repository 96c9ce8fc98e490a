# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares a node that does not masquerade its pods with another node, as an audit does.

One node does not show whether that is a fault, because the network can have routes to pods.
"""

from __future__ import annotations

from collections.abc import Sequence

from .....module_utils.diagnosis.checks.egress import Egress, EgressState, egress_of
from .....module_utils.diagnosis.masquerading import MASQUERADE_MISSING, POD_ADDRESS_KEPT
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.netfilter.errors import NetfilterError
from ...across.egress import expects_masquerading
from ..question.question import Question
from .paths import Path, Problem

#: A node without pods shows nothing, nor does one that cannot be read.
_MOST_PEERS = 3


class EgressComparison:
    """What a node does with the requests of its pods, and the nodes to compare it with."""

    def __init__(self, node: str, egress: Egress, peers: Sequence[str]) -> None:
        self._node, self._egress, self._peers = node, egress, list(peers)

    @property
    def peer(self) -> str:
        """The node whose state is needed next; empty if the comparison has ended."""
        return self._peers[0] if self._peers else ""

    def judged(self, paths: Sequence[Path], peer_view: NodeView | None) -> list[Path]:
        """Return the paths, with masquerading as missing if the peer shows that. It stays a risk without packets.

        ``peer_view``: None if the peer could not be read. If it shows nothing, the next node becomes the peer.
        """
        peer = self._peers.pop(0)
        of_peer = _egress(peer_view) if peer_view else None
        if of_peer is None or of_peer.state not in (EgressState.MASQUERADED, EgressState.KEPT):
            return list(paths)
        self._peers.clear()
        if not expects_masquerading([self._egress, of_peer]):
            return list(paths)
        return [path._replace(problem=_as_missing(path.problem, peer))
                if path.problem and _keeps_source(path.problem, self._node) else path for path in paths]


def egress_comparison(question: Question, view: NodeView, paths: Sequence[Path]) -> EgressComparison | None:
    """Return a comparison if a path leaves this node with the address of a pod, and no IPPool decides that."""
    node = view.node_name
    peers = sorted(question.nodes.keys() - {node})[:_MOST_PEERS]
    if not peers or not any(path.problem and _keeps_source(path.problem, node) for path in paths):
        return None
    egress = _egress(view)
    return EgressComparison(node, egress, peers) if egress and egress.state == EgressState.KEPT else None


def _as_missing(problem: Problem, peer: str) -> Problem:
    text = f"unlike on {peer}, {problem.cause.text}"
    return Problem(problem.node, problem.cause._replace(code=MASQUERADE_MISSING, text=text))


def _keeps_source(problem: Problem, node: str) -> bool:
    return (problem.node, problem.cause.code) == (node, POD_ADDRESS_KEPT)


def _egress(view: NodeView) -> Egress | None:
    try:
        return egress_of(view)
    except NetfilterError:
        return None
