# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says why a connection fails, and what to do."""

from __future__ import annotations

from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.connection import Exchange, place_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.forwarding import (
    BRIDGE,
    FORWARDING,
    LOST_REPLY,
    MARTIAN,
    REVERSE_PATH,
    UNROUTABLE,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Step
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import DROP, NOTRACK, REJECT

#: The code for a rule or a policy that drops or rejects packets. The others are effects of steps.
BLOCKED, UNTRACKED_CODE = "blocked", "untracked"
FIXES = {
    BLOCKED: "Accept this traffic earlier in the same table, in the configuration of the program that owns the chain",
    UNTRACKED_CODE: "Restrict the rule, so that connections to services are tracked in both directions",
    FORWARDING: "Set the sysctl to 1, also in /etc/sysctl.d",
    UNROUTABLE: "Correct the route or the routing rule. For the address of a pod, check the CNI on this node",
    REVERSE_PATH: "Correct the route to the source, or set rp_filter to 2 (loose) on this interface",
    MARTIAN: "Use another address, or set the sysctl to 1",
    BRIDGE: "Load the module br_netfilter and set the sysctl to 1, also for the next boot",
    LOST_REPLY: "Track the connection in both directions, in the same zone",
}
ROUTING_RULE_FIX = "Add an earlier routing rule that looks up the network of the pods in the main table"
_PACKETS = ("requests", "replies", "later packets")


class Cause(NamedTuple):
    """Why a connection fails."""

    code: str
    step: Step
    text: str


def cause_of(exchange: Exchange) -> Cause:
    """Return the cause for a connection that does not work."""
    step, packets = exchange.deciding_step, _PACKETS[len(exchange.later)]
    untracking = exchange.last_step(NOTRACK)
    if step.effect == LOST_REPLY and untracking:
        return Cause(UNTRACKED_CODE, untracking, f"{packets} are untracked because of {place_of(untracking)}")
    if not step.table:
        return Cause(step.effect, step, f"{packets} are lost, because {step.rule}")
    verb = {DROP: "are dropped by", REJECT: "are rejected by"}.get(step.effect, "cannot be followed past")
    return Cause(BLOCKED, step, f"{packets} {verb} {place_of(step)}")
