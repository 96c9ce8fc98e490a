# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes a connection that a policy stops. The engines in ``networks/`` read their own chains and comments."""

from __future__ import annotations

from collections.abc import Sequence

from ...finding import NOTE, Code
from ...trace.evaluate.connection import Exchange
from ...trace.model.packets import INVALID, Branch, Step
from ...trace.model.rules import NOTRACK
from ..cause import Cause
from ..drops import BLOCKED, UNTRACKED
from ..networks.all_engines import engine_of
from ..networks.engine import INGRESS, Denial
from ..view import NodeView
from .titles import address_in, destination_in

NETWORK_POLICY = Code(
    "network-policy", NOTE, "a network policy denies the clients that were traced. `explain` checks a particular pod",
    "If this is not intended, allow the connection in the policy that denies it")
_MAX_NAMED = 5


def is_policy_engine(step: Step) -> bool:
    """Return whether a rule belongs to a program that enforces NetworkPolicies."""
    return engine_of(step) is not None


def denial_of(view: NodeView, exchange: Exchange) -> Denial:
    """Return the details of a connection that ends in the chains of a NetworkPolicy engine."""
    engine, branch = engine_of(exchange.deciding_step), exchange.last.branch
    if engine and engine.read_denial:
        return engine.read_denial(view, branch.all_steps(), branch.packets)
    return Denial()


def engine_cause(drop: Cause, view: NodeView | None, exchange: Exchange, is_essential: bool) -> Cause | None:
    """Return the cause of a failure that an engine explains; otherwise None.

    ``drop``: the result of ``drop_of``. ``is_essential``: each pod needs this connection.
    """
    if view and (untracked := _untracked(drop, view, exchange)):
        return untracked
    engine = engine_of(exchange.deciding_step)
    if engine is None or drop.code != BLOCKED:
        return None
    if engine.special_drop and (special := engine.special_drop(drop, view, exchange, is_essential)):
        return special
    if _is_invalid(exchange.last.branch):
        # Engines drop such packets whatever the policies allow.
        return None
    return denied(drop, view, exchange)


def untracking_policy(view: NodeView, steps: Sequence[Step], consequence: str) -> Cause | None:
    """Return a cause if a policy has turned connection tracking off in one of these steps."""
    for index, step in enumerate(steps):
        engine = engine_of(step) if step.effect == NOTRACK else None
        if not (engine and engine.read_untracking):
            continue
        if cause := engine.read_untracking(view, steps[:index + 1]):
            return cause._replace(text=f"{cause.text}, so {consequence}")
    return None


def with_labels(text: str, labels: Sequence[str]) -> str:
    """Return a text such as ``GlobalNetworkPolicy closed (ingress, preDNAT)``."""
    return f"{text} ({', '.join(labels)})" if labels else text


def _is_invalid(branch: Branch) -> bool:
    return (branch.untracked_state or branch.packets.state) == INVALID


def _untracked(drop: Cause, view: NodeView, exchange: Exchange) -> Cause | None:
    """Return a cause if a later packet is lost because a policy has hidden an earlier one from connection tracking."""
    if drop.code == UNTRACKED:
        consequence = "replies are not translated back"
    elif drop.code == BLOCKED and _is_invalid(exchange.last.branch):
        consequence = f"{drop.text} as invalid"
    else:
        return None
    steps = [step for end in (exchange.request, *exchange.later) for step in end.branch.all_steps()]
    cause = untracking_policy(view, steps, consequence)
    return cause._replace(in_reply=drop.in_reply) if cause else None


def denied(drop: Cause, view: NodeView | None, exchange: Exchange, is_confirmed: bool = False) -> Cause:
    """Return the cause for a drop by the rules of policies. ``is_confirmed``: the objects deny the connection, too."""
    denial, branch = denial_of(view, exchange) if view else Denial(), exchange.last.branch
    text = f"a network policy stops the {'reply' if drop.in_reply else 'request'}"
    text += _decision(denial, exchange.deciding_step, is_confirmed)
    if view and (seen := _seen(view, branch)):
        text += f". The policy saw {seen}"
    labels = [label for label in (denial.direction, *denial.labels) if label]
    return drop._replace(code=NETWORK_POLICY, preposition="", text=text, fix=_fix(denial, branch, is_confirmed),
                         policies=tuple(with_labels(name, labels) for name in denial.policies))


def contradicted(drop: Cause, view: NodeView, exchange: Exchange, allowing: Sequence[str]) -> Cause:
    """Return the cause for a drop by the rules of policies, although the policies in ``allowing`` allow the request."""
    engine = engine_of(exchange.deciding_step)
    title = engine.title if engine else "the policy engine"
    return drop._replace(
        text=f"{allowing[0]} allows this {_traffic(denial_of(view, exchange))}, but in the rules of {title}, "
             f"{drop.text}",
        fix=f"The rules or sets of {title} on this node do not follow the objects. Check its log and its connection to "
            "the API server, or restart it")


def _traffic(denial: Denial) -> str:
    return f"{denial.direction} {'to' if denial.direction == INGRESS else 'from'} {denial.endpoint}"


def _decision(denial: Denial, step: Step, is_confirmed: bool) -> str:
    """Return the end of the sentence that says that a policy stops the packets."""
    names = ", ".join(denial.policies[:_MAX_NAMED])
    if len(denial.policies) > _MAX_NAMED:
        names += f" and {len(denial.policies) - _MAX_NAMED} more"
    names = with_labels(names, denial.traits)
    traffic = _traffic(denial)
    if denial.is_explicit:
        return f": {names} denies {traffic if denial.direction else 'it'}"
    if denial.policies and denial.direction:
        refusal = "no policy allows" if is_confirmed else "the rules do not allow"
        return f": {refusal} this {traffic}, which is selected by {names}"
    if denial.policies:
        return f" in chain {step.chain}. The policies there are {names}"
    if denial.direction:
        return f" in chain {step.chain}, as {traffic}"
    return f" in chain {step.chain}"


def _seen(view: NodeView, branch: Branch) -> str:
    """Return the addresses and the port that the packets have at the deciding rule."""
    parts = []
    if destination := destination_in(view, branch.packets):
        original = destination_in(view, branch.entered)
        if original not in ("", destination):
            destination += f" (translated from {original})"
        parts.append(f"the destination {destination}")
    if source := address_in(view, branch.packets.source):
        parts.append(f"the source address {source}")
    return " and ".join(parts)


def _fix(denial: Denial, branch: Branch, is_confirmed: bool) -> str:
    if not denial.direction:
        # The kind of the policy is unknown, so the fix of the code applies.
        return ""
    place = denial.where_to_allow or f"in an {denial.direction} rule of a NetworkPolicy"
    fix = f"If this is not intended, allow the connection {place}"
    if branch.original:
        fix += ". The rule must match the destination after translation, not the address and port of the Service"
    if not is_confirmed and not denial.is_explicit:
        fix += ". If a policy allows it already, check the program that writes these rules"
    return fix
