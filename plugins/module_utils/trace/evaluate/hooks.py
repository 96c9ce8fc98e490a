# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends packets through all chains of one hook, by priority."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache, partial
from itertools import groupby
from typing import TYPE_CHECKING

from ..model.assumptions import Assumption
from ..model.limits import merged, state_of
from ..model.packets import IN_INTERFACE, OUT_INTERFACE, Branch
from ..model.ranges import ANY
from ..model.rules import ACCEPT, CONNTRACK_PRIORITY, NAT, NAT_PRIORITIES, ROUTE, UNKNOWN, BaseChain, RuleVerdict
from .balancer import IPVS_PRIORITIES
from .chains import Walk
from .forwarding import route_output
from .rule_set import RuleSet
from .tracking import divide_for_nat, repeat_translation, track

if TYPE_CHECKING:
    from .summaries import Summaries

#: Something that the kernel calls, with its name.
_Stage = tuple[str, Callable[[Branch], list[RuleVerdict]]]
_FIRST_HOOKS = ("PREROUTING", "OUTPUT")


class Hooks:
    """The hooks of a node, for one trace."""

    def __init__(self, rules: RuleSet, all_steps: bool, summaries: Summaries | None = None) -> None:
        self._rules, self._all_steps = rules, all_steps
        self._walk = Walk(rules, all_steps, summaries)
        self._stages = lru_cache(maxsize=None)(self._find_stages)

    def run(self, hook: str, branch: Branch, translate: bool = True,
            after_ipvs: bool | None = None) -> list[RuleVerdict]:
        """Return the verdicts. ``translate``: False if the packets have been through the nat chains already.

        ``after_ipvs``: run only the chains after IPVS, or only those before it.
        """
        return _in_order(self._stages(hook, translate, after_ipvs), branch)

    def _find_stages(self, hook: str, translate: bool, after_ipvs: bool | None) -> list[_Stage]:
        chains = [one for one in self._rules.hooks.get(hook, ()) if self._all_steps or one.policy.upper() != ACCEPT
                  or self._rules.models[one.table].chains[one.name]]
        stages = [self._stage(one) for one in chains if one.kind != NAT]
        if hook in _FIRST_HOOKS:
            stages.append((CONNTRACK_PRIORITY, ("connection tracking", lambda branch: [
                RuleVerdict(ACCEPT, one) for one in track(branch, self._rules.family)])))
        if translate and hook in NAT_PRIORITIES:
            nat = _by_priority(self._stage(one) for one in chains if one.kind == NAT)
            stages.append((NAT_PRIORITIES[hook], ("address translation", partial(self._translate, hook, nat))))
        return _by_priority(one for one in stages
                            if after_ipvs is None or after_ipvs == (one[0] >= IPVS_PRIORITIES[hook]))

    def _stage(self, chain: BaseChain) -> tuple[int, _Stage]:
        return chain.priority, (f"{chain.name} of table {chain.table}", partial(self._chain, chain))

    def _chain(self, chain: BaseChain, branch: Branch) -> list[RuleVerdict]:
        if chain.kind == NAT and (branch.original if chain.hook in _FIRST_HOOKS else branch.original_source):
            # The first chain that translates an address decides.
            return [RuleVerdict(ACCEPT, branch)]
        if chain.devices != ANY:
            inside, other = branch.split(IN_INTERFACE if chain.hook == "INGRESS" else OUT_INTERFACE, chain.devices)
            return [*(self._walk.run(chain, inside) if inside else ()),
                    *([RuleVerdict(ACCEPT, other)] if other else ())]
        verdicts = self._walk.run(chain, branch)
        if (chain.hook, chain.kind) != ("OUTPUT", ROUTE):
            return verdicts
        return self._reroute(verdicts, lambda one: one.mark != branch.mark)

    def _translate(self, hook: str, chains: Sequence[_Stage], branch: Branch) -> list[RuleVerdict]:
        first, later = divide_for_nat(branch)
        verdicts = [*(RuleVerdict(ACCEPT, repeat_translation(one, hook in _FIRST_HOOKS)) for one in later),
                    *(each for one in first for each in _in_order(chains, one))]
        if hook != "OUTPUT":
            return verdicts
        return self._reroute(verdicts, lambda one: one.packets.destination != branch.packets.destination)

    def _reroute(self, verdicts: list[RuleVerdict], is_changed: Callable[[Branch], bool]) -> list[RuleVerdict]:
        """Look up the route of a process's packets again. The rest of the hook still sees the old interface."""
        return [each for one in verdicts for each in (
            route_output(self._rules, one.branch._replace(route=None))
            if one.name == ACCEPT and is_changed(one.branch) else [one])]


def _by_priority(stages: Iterable[tuple[int, _Stage]]) -> list[_Stage]:
    groups = [[stage for _priority, stage in group]
              for _priority, group in groupby(sorted(stages, key=lambda one: one[0]), lambda one: one[0])]
    return [group[0] if len(group) == 1 else ("", partial(_in_any_order, group)) for group in groups]


def _in_order(stages: Iterable[_Stage], branch: Branch) -> list[RuleVerdict]:
    ended: list[RuleVerdict] = []
    passing = [branch]
    for _name, run in stages:
        found = [verdict for one in passing for verdict in run(one)]
        ended += [one for one in found if one.name != ACCEPT]
        passing = merged([one.branch for one in found if one.name == ACCEPT])
    return ended + [RuleVerdict(ACCEPT, one) for one in passing]


def _in_any_order(stages: Sequence[_Stage], branch: Branch) -> list[RuleVerdict]:
    """Run stages with equal priority. The one that was registered last comes first, which the kernel does not tell."""
    results: dict[object, tuple[str, list[RuleVerdict]]] = {}
    for first in stages:
        found = _in_order([first, *(one for one in stages if one is not first)], branch)
        results.setdefault(_outcome(found), (first[0], found))
        if [(one.name, state_of(one.branch)) for one in found] == [(ACCEPT, state_of(branch))]:
            break
    verdicts: list[RuleVerdict] = []
    answers: list[tuple[Assumption, bool]] = []
    for index, (name, found) in enumerate(results.values(), 1):
        order = Assumption(f"{name} comes first", f"the order of {' and '.join(one[0] for one in stages)}",
                           is_order=True)
        own = [*answers, (order, True)] if index < len(results) else answers
        if not any((condition, not value) in branch.assumptions for condition, value in own):
            verdicts += [RuleVerdict(one.name, one.branch._replace(
                assumptions=tuple(dict.fromkeys([*one.branch.assumptions, *own])))) for one in found]
        answers = [*answers, (order, False)]
    return verdicts


def _outcome(verdicts: Iterable[RuleVerdict]) -> object:
    """Return what is equal for two orders if the same packets pass in the same state."""
    return frozenset((one.name, state_of(one.branch), frozenset(one.branch.assumptions), round(one.branch.share, 5))
                     for one in verdicts if one.name in (ACCEPT, UNKNOWN))
