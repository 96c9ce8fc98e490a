# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ingress and egress chains of the links below a VLAN, a macvlan, a bond, or the port of a bridge."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from ..model.assumptions import Assumption
from ..model.packets import IN_INTERFACE, OUT_INTERFACE, Branch
from ..model.ranges import interface_names, intersect
from ..model.routing import Routing
from ..model.rules import ACCEPT, BaseChain, RuleVerdict
from ..model.splits import assume
from .forwarding import not_evaluated
from .rule_set import RuleSet

#: Conditions that a tag changes.
_sees_tag = re.compile(r"\b(?:vlan|8021q|8021ad|ether type|meta protocol)\b").search


def on_lower_links(rules: RuleSet, hook: str, branch: Branch,
                   run: Callable[[Branch], list[RuleVerdict]]) -> list[RuleVerdict]:
    """Return the verdicts of a hook on the links below that of the packets.

    A bond picks a port, and a macvlan can bypass its parent. So each link with a chain is passed under an assumption.
    """
    routing, side = rules.routing, IN_INTERFACE if hook == "INGRESS" else OUT_INTERFACE
    verdicts = [RuleVerdict(ACCEPT, branch)]
    if routing is None or not any(name == hook or name.startswith("BRIDGE") for name in rules.hooks):
        return verdicts
    uppers = routing.stack.named(branch.packets[side])
    for upper in uppers:
        for lower in routing.stack.below(upper):
            if lower in routing.links and not (routing.is_bridge(upper) and routing.links[lower].master == upper):
                verdicts = [verdict for earlier in verdicts for verdict in (
                    _on_link(rules, routing, hook, (upper, lower), earlier.branch, run) if earlier.name == ACCEPT
                    else [earlier])]
    return verdicts


def _on_link(rules: RuleSet, routing: Routing, hook: str, names: tuple[str, str], branch: Branch,
             run: Callable[[Branch], list[RuleVerdict]]) -> Iterator[RuleVerdict]:
    (upper, lower), side = names, IN_INTERFACE if hook == "INGRESS" else OUT_INTERFACE
    if routing.is_bridge(lower) and any(_has_effect(rules, chain) for name, chains in rules.hooks.items()
                                        if name.startswith("BRIDGE") for chain in chains):
        yield not_evaluated(branch, f"what the rules of the bridge {lower} do below {upper}")
        return
    chains = [chain for chain in rules.hooks.get(hook, ())
              if intersect(chain.devices, interface_names(lower)) and _has_effect(rules, chain)]
    if not chains:
        yield RuleVerdict(ACCEPT, branch)
        return
    if any(routing.links[name].kind == "vlan" for name in (upper, *routing.stack.below(upper)) if name in routing.links
           ) and any(_sees_tag(rule) for chain in chains for texts in rules.models[chain.table].chains.values()
                     for rule in texts):
        yield not_evaluated(branch, f"what the {hook.lower()} chain of {lower} does with the tagged frames of {upper}")
        return
    passing, bypassing = assume(Assumption(f"packets of {upper} meet the {hook.lower()} chain of {lower}",
                                           f"the links below {upper}"))(branch)
    verdicts = [RuleVerdict(verdict.name, verdict.branch.restrict(side, branch.packets[side]))
                for verdict in (run(passing.restrict(side, interface_names(lower))) if passing else ())]
    if passing and [(verdict.name, verdict.branch._replace(steps=passing.steps)) for verdict in verdicts] == [
            (ACCEPT, passing)]:
        # The chain leaves them alone, so nothing depends on it.
        yield RuleVerdict(ACCEPT, verdicts[0].branch._replace(assumptions=branch.assumptions))
        return
    yield from verdicts
    if bypassing:
        yield RuleVerdict(ACCEPT, bypassing)


def _has_effect(rules: RuleSet, chain: BaseChain) -> bool:
    return chain.policy.upper() != ACCEPT or bool(rules.models[chain.table].chains[chain.name])
