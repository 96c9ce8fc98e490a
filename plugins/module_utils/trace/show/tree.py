# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Shows a trace as a tree: all rules that packets meet, with a branch where they are treated differently."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...messages import printable
from ..evaluate.rule_set import RuleSet
from ..model.packets import Step
from .ends import Ending, distinctions, share_of

_INDENT = "  "
#: Of more branches, for example to many endpoints, only the first ones are shown.
_MAX_BRANCHES = 5
_MAX_DEPTH = 30
#: Longer runs of rules that do not match for a similar reason share a line.
_MAX_MISMATCHES = 2


class _Leaf(NamedTuple):
    """The lines about the way to one end."""

    lines: Sequence[str]
    ending: Ending


def trace_tree(rules: RuleSet, endings: Sequence[Ending]) -> list[str]:
    """Return the lines of the tree."""
    return list(map(printable, _branches(rules, [_Leaf(list(_lines(one)), one) for one in endings], 0, "")))


def _lines(ending: Ending) -> Iterator[str]:
    exchange = ending.exchange
    yield from _step_lines(exchange.request.branch.all_steps())
    if exchange.later and not exchange.works:
        yield "reply:" if len(exchange.later) == 1 else "after the reply:"
        yield from (_INDENT + line for line in _step_lines(exchange.last.branch.all_steps()))
    yield f"=> {ending.text}"


def _branches(rules: RuleSet, leaves: Sequence[_Leaf], start: int, indent: str) -> Iterator[str]:
    """Yield the common lines from ``start`` on, then each branch."""
    common = start
    while len({leaf.lines[common] if common < len(leaf.lines) else "" for leaf in leaves}) == 1:
        if common == len(leaves[0].lines):
            return
        yield indent + leaves[0].lines[common]
        common += 1
    groups: dict[str, list[_Leaf]] = {}
    for leaf in leaves:
        groups.setdefault(leaf.lines[common], []).append(leaf)
    shown = _MAX_BRANCHES if len(indent) < 2 * _MAX_DEPTH else 0
    for group in list(groups.values())[:shown]:
        yield f"{indent}├─ {_difference(rules, group, leaves)}"
        yield from _branches(rules, group, common, f"{indent}│ ")
    more = len(groups) - shown
    yield f"{indent}└─ {f'{more} more branches' if more > 0 else 'end of the branches'}"


def _difference(rules: RuleSet, some: Sequence[_Leaf], all_of_them: Sequence[_Leaf]) -> str:
    """Return what distinguishes the packets of some leaves."""
    mine, everything = ([leaf.ending for leaf in leaves] for leaves in (some, all_of_them))
    texts = distinctions(rules, mine, everything).values()
    share, total = (share_of(mine[0].who, endings) for endings in (mine, everything))
    return ", ".join(texts) or (f"{100 * share / total:.0f} % of the connections" if 0 < share < total <= 1 else
                                "some of the connections")


# --- the lines about rules ---

def _step_lines(steps: Sequence[Step]) -> Iterator[str]:
    hook, chains = "", [""]
    for run in _runs(steps):
        step = run[0]
        if not step.table:
            yield f"{step.hook}: {step.rule}"
            continue
        if f"{step.hook}, table {step.table}" != hook:
            hook, chains = f"{step.hook}, table {step.table}", [step.hook]
            if not step.position:
                yield f"{hook}: policy {step.rule}"
                continue
            yield hook
        while len(chains) > 1 and chains[-1] != step.chain:
            chains.pop()
        yield _INDENT * len(chains) + _text(run)
        if not step.mismatch:
            chains.append(step.target)


def _runs(steps: Sequence[Step]) -> Iterator[Sequence[Step]]:
    """Yield single steps, and runs of rules that do not match for a similar reason."""
    run: list[Step] = []
    for step in steps:
        if run and not (step.mismatch and _kind(step) == _kind(run[0])):
            yield from _split(run)
            run = []
        run.append(step)
    yield from _split(run)


def _kind(step: Step) -> tuple[str, ...]:
    """Return what steps have in common that share a line: their chain, and the option or the field that differs."""
    words = step.mismatch.removeprefix("! ").split(" ")
    return step.hook, step.table, step.chain, " ".join(words[:1 if words[0].startswith("-") else 2])


def _split(run: Sequence[Step]) -> Iterator[Sequence[Step]]:
    if len(run) > _MAX_MISMATCHES:
        yield run
    else:
        yield from ([step] for step in run)


def _text(run: Sequence[Step]) -> str:
    first, last = run[0], run[-1]
    end = last.position + last.rules - 1
    place = f"{first.chain} {first.position}{f' to {end}' if end > first.position else ''}"
    if not first.position:
        return f"{first.chain}: policy {first.rule}"
    if not first.mismatch:
        return f"{place}: {first.rule}"
    reason = first.mismatch if len(run) == 1 else _kind(first)[-1]
    return f"{place}: no match ({reason})"
