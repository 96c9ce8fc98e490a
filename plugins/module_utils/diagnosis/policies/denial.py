# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells from the chains and comments of a NetworkPolicy engine which policies have denied a connection."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...finding import NOTE, Code
from ...messages import one_line
from ...trace.evaluate.connection import Exchange
from ...trace.model.packets import Packets, Step
from ...trace.model.ranges import Ranges, only
from ..cause import Cause
from ..view import NodeView
from .calico_pods import calico_name, pod_title

NETWORK_POLICY = Code(
    "network-policy", NOTE, "a network policy denies the clients that were traced. `explain` checks a particular pod",
    "If this is not intended, allow the connection in a NetworkPolicy")
INGRESS, EGRESS = "ingress", "egress"

#: Chains and tables of programs that enforce NetworkPolicies. Chains with _policy_ are those of firewalld.
_POLICY_CHAIN = re.compile(r"cali-|KUBE-(?:POD-FW|NWPLCY|ROUTER)|WEAVE-NPC|CILIUM|AZURE-NPM|ANTREA-POL|MULTI-"
                           r"|(?!.*_policy_).*(?i:policy|netpol)")
_POLICY_TABLE = re.compile(r"calico|kube-router|network-?polic")
#: Calico's chains for packets from and to a workload or a host endpoint, and those of a policy.
endpoint_chain = re.compile(r"cali-([ft])([wh])(?:fw)?-(.+)").fullmatch
policy_chain = re.compile(r"cali-p[io]-(.+)").fullmatch
#: In the first rule of a policy's chain. Older versions of Calico write only ``Policy`` as the kind.
_calico_comment = re.compile(r'[" ](\w*Policy) (\S+) (?:in|e)gress').search
_KINDS = {"KubernetesNetworkPolicy": "NetworkPolicy", "NetworkPolicy": "Calico NetworkPolicy"}
#: The beginnings of the names in those versions.
_PREFIXES = {"knp.default.": "NetworkPolicy", "kanp.adminnetworkpolicy.": "AdminNetworkPolicy",
             "kbanp.baselineadminnetworkpolicy.": "BaselineAdminNetworkPolicy"}
_router_policy = re.compile(r"run through nw policy ([\w.-]+)").search
_router_pod = re.compile(r"POD name: ?([\w.-]+) namespace: ?([\w.-]+)").search
_MAX_NAMED = 5


class Denial(NamedTuple):
    """What the rules tell about a denied connection. Each text is empty if they do not tell it."""

    #: Such as ``NetworkPolicy shop/db-from-api``.
    policies: tuple[str, ...] = ()
    #: Whether a rule of the one policy denies it. Otherwise, the policies select the pod, and none allows it.
    is_explicit: bool = False
    direction: str = ""
    #: Such as ``the pod shop/db-3`` or ``the host endpoint eth0``.
    endpoint: str = ""


def is_policy_engine(step: Step) -> bool:
    """Return whether a rule belongs to a program that enforces NetworkPolicies."""
    return bool(_POLICY_CHAIN.match(step.chain) or _POLICY_TABLE.search(step.table))


def denial_of(view: NodeView, exchange: Exchange) -> Denial:
    """Return the details of a connection that ends in the chains of a NetworkPolicy engine."""
    steps, packets = exchange.last.branch.all_steps(), exchange.last.branch.packets
    return (_by_calico if calico_name(steps[-1].chain) else _by_other_engine)(view, steps, packets)


def denied(drop: Cause, view: NodeView | None, exchange: Exchange) -> Cause:
    """Return the cause for such a connection. ``drop``: the result of ``drop_of``."""
    denial, packets = denial_of(view, exchange) if view else Denial(), exchange.last.branch.packets
    text = f"a network policy stops the {'reply' if drop.in_reply else 'request'}"
    what = f"{denial.direction} {'to' if denial.direction == INGRESS else 'from'} {denial.endpoint}"
    more = len(denial.policies) - _MAX_NAMED
    names = ", ".join(denial.policies[:_MAX_NAMED]) + (f" and {more} more" if more > 0 else "")
    if denial.is_explicit:
        text += f": {names} denies {what if denial.direction else 'it'}"
    elif denial.policies and denial.direction:
        text += f": no policy allows this {what}, which is selected by {names}"
    else:
        text += f" in chain {exchange.deciding_step.chain}{f', as {what}' if denial.direction else ''}"
        text += f". The policies there are {names}" if names else ""
    if view and (source := address_in(view, packets.source)):
        text += f". The policy saw the source address {source}"
    return drop._replace(code=NETWORK_POLICY, preposition="", text=text, policies=tuple(
        f"{name} ({denial.direction})" if denial.direction else name for name in denial.policies))


def address_in(view: NodeView, addresses: Ranges) -> str:
    """Return the only address of a set; empty if it has several."""
    return "" if only(addresses) is None else view.rules.address_text(addresses[0])


def _by_calico(view: NodeView, steps: Sequence[Step], packets: Packets) -> Denial:
    last = steps[-1]
    is_explicit = bool(policy_chain(calico_name(last.chain)))
    chains = [last.chain] if is_explicit else list(_policies_of_tier(steps))[::-1]
    titles = tuple(dict.fromkeys(filter(None, (_title(view, last.table, chain) for chain in chains))))
    match = next(filter(None, (endpoint_chain(calico_name(step.chain)) for step in reversed(steps))), None)
    if match is None:
        return Denial(titles, is_explicit)
    # A host receives the packets that come from its interface.
    is_ingress = (match[1] == "t") == (match[2] == "w")
    address = address_in(view, packets.destination if is_ingress else packets.source)
    return Denial(titles, is_explicit, INGRESS if is_ingress else EGRESS,
                  pod_title(view, address, match[3]) if match[2] == "w" else f"the host endpoint {match[3]}")


def _policies_of_tier(steps: Sequence[Step]) -> Iterator[str]:
    """Yield the chains of the policies in the tier that has decided, the last one first."""
    chain = steps[-1].chain
    for step in reversed(steps):
        if step.target == chain or (step.chain == chain and "Start of " in step.rule):
            return
        if policy_chain(calico_name(step.target)):
            yield step.target


def _title(view: NodeView, table: str, chain: str) -> str:
    """Return kind and name of the policy of a chain; empty for a staged one, which decides nothing."""
    match = next(filter(None, map(_calico_comment, view.rules.models[table].chains[chain])), None)
    if match is None:
        return f"the policy of chain {chain}"
    kind, name = _KINDS.get(match[1], match[1]), one_line(match[2])
    if kind.startswith("Staged") or "staged:" in name:
        return ""
    if kind != "Policy":
        return f"{kind} {name}"
    namespace, slash, name = name.rpartition("/")
    prefix = next((prefix for prefix in _PREFIXES if name.startswith(prefix)), "default.")
    kind = _PREFIXES.get(prefix) or ("Calico NetworkPolicy" if namespace else "GlobalNetworkPolicy")
    return f"{kind} {namespace}{slash}{name.removeprefix(prefix)}"


def _by_other_engine(view: NodeView, steps: Sequence[Step], packets: Packets) -> Denial:
    """Read the comments of kube-router. It has one chain for both directions of a pod."""
    last = steps[-1]
    if not last.chain.startswith("KUBE-POD-FW"):
        return Denial()
    entered = max((index for index, step in enumerate(steps) if step.target == last.chain), default=0)
    jump = f" {steps[entered].rule}"
    pod = _router_pod(last.rule) or _router_pod(jump)
    policies = tuple(dict.fromkeys(f"NetworkPolicy {f'{pod[2]}/' if pod else ''}{match[1]}" for step in steps[entered:]
                                   if step.target and (match := _router_policy(step.rule))))
    if " -d " not in jump and " -s " not in jump:
        return Denial(policies)
    address = address_in(view, packets.destination if " -d " in jump else packets.source)
    return Denial(policies, False, INGRESS if " -d " in jump else EGRESS,
                  f"the pod {pod[2]}/{pod[1]}" if pod else pod_title(view, address, last.chain))
