# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the diagnosis knows about a program that enforces network policies. ``all_engines.py`` lists them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from ...trace.evaluate.connection import Exchange
from ...trace.model.packets import Packets, Step
from ..cause import Cause
from ..view import NodeView

INGRESS, EGRESS = "ingress", "egress"


class Denial(NamedTuple):
    """What the rules tell about a denied connection. Each text is empty if they do not tell it."""

    #: Such as ``NetworkPolicy shop/db-from-api``.
    policies: tuple[str, ...] = ()
    #: Whether a rule of the one policy denies it. Otherwise, the policies select the pod, and none allows it.
    is_explicit: bool = False
    direction: str = ""
    #: Such as ``the pod shop/db-3`` or ``the host endpoint eth0``.
    endpoint: str = ""
    #: Set if the policies select an interface of the node, and not a pod. ``*`` stands for all interfaces.
    host_interface: str = ""
    #: How the policies differ from a NetworkPolicy, such as ``tier security`` or ``preDNAT``.
    traits: tuple[str, ...] = ()
    #: Completes "Allow the connection", if another NetworkPolicy may not help.
    where_to_allow: str = ""
    #: The node's routes are unknown, and nothing else shows that the packets pass this endpoint.
    is_guess: bool = False

    @property
    def labels(self) -> tuple[str, ...]:
        """The traits with the host endpoint, in words that are the same on each node."""
        if self.host_interface:
            return (*self.traits, f"host endpoint {self.host_interface}")
        return self.traits


class PolicyEngine(NamedTuple):
    """A program whose rules in iptables or nftables enforce network policies."""

    title: str
    #: The beginnings of the names of its chains in iptables, and of its tables in nftables.
    chains: tuple[str, ...] = ()
    tables: tuple[str, ...] = ()
    #: The beginnings of the chains that show that a policy is in force. Only then, each pod is traced to the DNS.
    policy_chains: tuple[str, ...] = ()
    #: Reads the names of policies and pod from the steps of packets that end in one of its chains.
    read_denial: Callable[[NodeView, Sequence[Step], Packets], Denial] | None = None
    #: Returns the cause of a drop in its chains that no policy asks for; None if a policy has decided. It gets the
    #: result of ``drop_of``, and whether each pod needs the connection.
    special_drop: Callable[[Cause, NodeView | None, Exchange, bool], Cause | None] | None = None
    #: Returns the cause for steps that end with one of its NOTRACK rules; None if no policy asks for that rule.
    read_untracking: Callable[[NodeView, Sequence[Step]], Cause | None] | None = None

    def owns(self, step: Step) -> bool:
        """Return whether a rule is in one of its chains or tables."""
        table_without_family = step.table.rpartition(" ")[2]
        return step.chain.startswith(self.chains) or table_without_family.startswith(self.tables)
