# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a node has found out about one address on its links. ``link_answers.py`` asks, and the controller judges."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

#: The key of these answers in an outlook, and among the facts of a node state.
LINK_ANSWERS = "link_answers"


class LinkAnswer(NamedTuple):
    """Who answers for one address, as one node sees it."""

    address: str
    link: str
    #: Those with which the node answers on this link. Some modes of a bond use the MACs of its ports.
    own_macs: Sequence[str]
    #: Whether the node announces the address now, and whether it does so after the run.
    announces: bool
    will_announce: bool
    #: The MACs of the other machines that answer; None if the node has not asked.
    others: Sequence[str] | None = None
    #: Why it could not ask.
    error: str = ""
    #: If nobody answers: whether the node has a route for the single address, which BGP can spread, or tracks a
    #: connection that has arrived for it from the link.
    is_routed: bool = False
    #: The Node behind each of ``others`` that may give the address up, because the pod that it names is here now.
    old_nodes: Mapping[str, str] = {}

    @property
    def begins(self) -> bool:
        """Whether the node begins to announce the address."""
        return self.will_announce and not self.announces

    @property
    def silence(self) -> str:
        """Says that nobody answers, without the address."""
        return (f"it is in the subnet of {self.link}, where nobody answers "
                f"{'neighbour solicitations' if ':' in self.address else 'ARP'} for it")
