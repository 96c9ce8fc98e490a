# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Places the boxes and lines of a diagram: the paths of connections from frontends through chains to endpoints."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from .....module_utils.harms.connections import Outcome
from .....module_utils.kube_proxy.iptables.chain_names import SERVICE_PREFIXES
from ..traffic import View
from .services import Frontend, is_failure, outcome_name
from .text import format_percent, shorten, show_invisible

KEPT, ADDED, REMOVED, HARMFUL = "kept", "added", "removed", "harmful"
FRONTEND, CHAIN, RESULT, PASSED = "frontend", "chain", "result", "passed"

#: Maximum number of frontends and of results. One box stands for the others.
_MAX_BOXES = 10
#: Maximum number of characters in a line of a box.
_MAX_TEXT = 44
#: In pixels: the width of a character in both lines of a box, the height of a box, and distances.
_CHARACTER, _PADDING, _HEIGHT, _ROW, _GAP = 7.3, 24, 42, 54, 72
#: The room for a diagram in a window of 1,200 pixels.
_MAX_WIDTH = 1090
#: The distance between columns and the length of chain names, from the most generous to the most compact layout.
_LAYOUTS = ((_GAP, _MAX_TEXT), (44, _MAX_TEXT), (36, 25), (28, 18))


class Step(NamedTuple):
    """A step on the path of a connection. ``passed`` is a column that the path has no box in."""

    kind: str
    name: str
    note: str = ""
    #: Whether connections that take this step fail.
    fails: bool = False


class Box(NamedTuple):
    """A box with two lines of text. The coordinates are those of its upper left corner."""

    x: int
    y: int
    width: int
    #: ``kept``, ``added`` or ``removed``; followed by ``harmful`` if all connections that pass it fail.
    state: str
    kind: str
    name: str
    label: str
    note: str
    height: int = _HEIGHT


class Line(NamedTuple):
    """A line from left to right."""

    state: str
    x1: int
    y1: int
    x2: int
    y2: int


class Diagram(NamedTuple):
    """A complete diagram. The lines that change come last, so that they are on top."""

    width: int
    height: int
    boxes: Sequence[Box]
    lines: Sequence[Line]


_Path = tuple[Step, ...]


def draw_diagram(frontends: Sequence[Frontend], view: View) -> Diagram:
    """Return the diagram for the changes of one service."""
    before, after = ([path for frontend in frontends for path in _paths(frontend, getattr(frontend, side), view)]
                     for side in ("before", "after"))
    merged = _merge_many(before, after)
    before, after = ([tuple(merged.get(step, step) for step in path) for path in paths] for paths in (before, after))
    columns = _columns([*before, *after])
    before, after = ([tuple(_fill_columns(path, columns)) for path in paths] for paths in (before, after))
    notes = _notes(frontends, merged, view)
    for layout in _LAYOUTS:
        diagram = _place(before, after, notes, view, layout)
        if diagram.width <= _MAX_WIDTH:
            break
    # The browser scales a diagram down that is still too wide.
    return diagram


def _paths(frontend: Frontend, outcomes: Iterable[Outcome], view: View) -> Iterator[_Path]:
    start = _frontend_step(frontend)
    # Show where sources are replaced only if this changes.
    masquerading_changes = len({frozenset((outcome.masqueraded, outcome.source) for outcome in side)
                                for side in (frontend.before, frontend.after)}) > 1
    masquerading_ends = "unmasqueraded" in view.harmful and all(outcome.masqueraded for outcome in frontend.before)
    for outcome in outcomes:
        first = next((at for at, chain in enumerate(outcome.chains) if chain.startswith(SERVICE_PREFIXES)),
                     len(outcome.chains))
        chains = [Step(CHAIN, chain) for chain in outcome.chains[first:-1]]
        result = _result_step(frontend, outcome)
        if masquerading_changes and outcome.masqueraded:
            chains.append(Step(CHAIN, f"source {outcome.source or 'masqueraded'}"))
        elif masquerading_changes and masquerading_ends and not result.fails:
            chains.append(Step(CHAIN, "source kept", fails=frontend.may_be_red))
        yield (start, *chains, result)


def _frontend_step(frontend: Frontend) -> Step:
    return Step(FRONTEND, frontend.destination, f"from {', '.join(frontend.sources)}")


def _result_step(frontend: Frontend, outcome: Outcome) -> Step:
    return Step(RESULT, outcome_name(outcome, frontend.destination), fails=is_failure(outcome, frontend))


def _states(before: Sequence[_Path], after: Sequence[_Path]) -> dict[object, str]:
    """Return the state of each step, and of each pair of steps with a line between them."""
    def parts(paths: Iterable[_Path]) -> set[object]:
        return {part for path in paths for part in (*path, *pairwise(path))}

    old, new = parts(before), parts(after)
    working = parts(path for path in (*before, *after) if not any(step.fails for step in path))
    states = {part: (KEPT if part in old else ADDED) if part in new else REMOVED for part in old | new}
    return {part: state if part in working else f"{state} {HARMFUL}" for part, state in states.items()}


def _merge_many(before: Sequence[_Path], after: Sequence[_Path]) -> dict[Step, Step]:
    """Return which boxes one box replaces if there are too many. Failures and changes are replaced last."""
    merged: dict[Step, Step] = {}
    for kind, position in ((FRONTEND, 0), (RESULT, -1)):
        old, new = (dict.fromkeys(path[position] for path in paths) for paths in (before, after))
        both = old.keys() & new.keys()
        steps = sorted({**old, **new}, key=lambda step: (not step.fails, step in both))
        if len(steps) > _MAX_BOXES:
            others = steps[_MAX_BOXES - 1:]
            merged.update(dict.fromkeys(others, Step(kind, f"{len(others)} more")))
    return merged


def _columns(paths: Sequence[_Path]) -> dict[Step, int]:
    """Return the column of each step: right of all steps before it. All results are in the last column."""
    columns: dict[Step, int] = {}
    # Each pass corrects at least one more column of the longest path.
    for _pass in range(max(map(len, paths), default=0)):
        for path in paths:
            columns.setdefault(path[0], 0)
            for step, following in pairwise(path):
                columns[following] = max(columns.get(following, 0), columns[step] + 1)
    last = max(columns.values(), default=0)
    return {step: last if step.kind == RESULT else column for step, column in columns.items()}


def _fill_columns(path: _Path, columns: Mapping[Step, int]) -> Iterator[Step]:
    """Yield the steps of a path, with one for each column in which it has no box."""
    for step, following in pairwise(path):
        yield step
        for column in range(columns[step] + 1, columns[following]):
            yield Step(PASSED, following.name, str(column))
    yield path[-1]


def _notes(frontends: Iterable[Frontend], merged: Mapping[Step, Step], view: View) -> dict[Step, str]:
    """Return the shares of connections that end in each result, before and after the change."""
    shares: dict[Step, tuple[list[float], list[float]]] = {}
    for frontend in frontends:
        for side, outcomes in enumerate((frontend.before, frontend.after)):
            total: dict[Step, float] = {}
            for outcome in outcomes:
                step = _result_step(frontend, outcome)
                total[step] = total.get(step, 0) + outcome.percent
            for step, percent in total.items():
                shares.setdefault(step, ([], []))[side].append(percent)
    notes = {}
    for step, sides in shares.items():
        old, new = (format_percent(side) if side else "" for side in sides)
        notes[step] = (f"{view.removed} ({old})" if not new else f"{view.added} ({new})" if not old
                       else new if old == new else f"{old} → {new}")
    return {step: note for step, note in notes.items() if step not in merged}


def _place(before: Sequence[_Path], after: Sequence[_Path], notes: Mapping[Step, str], view: View,
           layout: tuple[int, int]) -> Diagram:
    pairs = dict.fromkeys(pair for path in (*before, *after) for pair in pairwise(path))
    states = _states(before, after)
    boxes = _boxes(_rows([*before, *after], pairs), states, notes, view, layout)
    lines = [Line(states[left, right], boxes[left].x + boxes[left].width, _middle(boxes[left]),
                  boxes[right].x, _middle(boxes[right])) for left, right in pairs]
    lines += [Line(box.state, box.x, _middle(box), box.x + box.width, _middle(box))
              for box in boxes.values() if box.kind == PASSED]
    return Diagram(width=max(box.x + box.width for box in boxes.values()) + 1,
                   height=max(box.y for box in boxes.values()) + _HEIGHT + 1,
                   boxes=[box for box in boxes.values() if box.kind != PASSED],
                   lines=sorted(lines, key=lambda line: line.state != KEPT))


def _boxes(columns: Iterable[Mapping[Step, float]], states: Mapping[object, str], notes: Mapping[Step, str],
           view: View, layout: tuple[int, int]) -> dict[Step, Box]:
    gap, length = layout
    state_names = {KEPT: "", ADDED: view.added, REMOVED: view.removed}
    boxes: dict[Step, Box] = {}
    # The frame of a box is two pixels wide.
    left = 1
    for column in columns:
        texts = {step: _texts(step, notes.get(step) or state_names[states[step].split()[0]], length) for step in column}
        width = max(round(max(map(len, pair)) * _CHARACTER) for pair in texts.values()) + _PADDING
        for step, row in column.items():
            boxes[step] = Box(left, round(row * _ROW) + 1, width, states[step], step.kind, step.name, *texts[step])
        left += width + gap
    return boxes


def _rows(paths: Iterable[_Path], lines: Iterable[tuple[Step, Step]]) -> list[dict[Step, float]]:
    """Return the vertical position of each step, by column. Steps are beside those that lead to them."""
    columns: list[dict[Step, float]] = []
    for path in paths:
        for column, step in enumerate(path):
            columns += [{}] if column == len(columns) else []
            columns[column][step] = 0
    highest = max(map(len, columns))
    for column, steps in enumerate(columns):
        if column:
            left = columns[column - 1]
            for step in steps:
                sources = [left[source] for source, target in lines if target == step and source in left]
                steps[step] = sum(sources) / len(sources) if sources else 0
        order = sorted(steps, key=steps.__getitem__)
        columns[column] = {step: row + (highest - len(steps)) / 2 for row, step in enumerate(order)}
    return columns


def _texts(step: Step, note: str, chain_length: int) -> tuple[str, str]:
    """Return the two lines of a box. The second one also names the state, so that colours are not necessary."""
    if step.kind == PASSED:
        return "", ""
    return (shorten(show_invisible(step.name), chain_length if step.kind == CHAIN else _MAX_TEXT),
            shorten(show_invisible(step.note or note), _MAX_TEXT))


def _middle(box: Box) -> int:
    return box.y + _HEIGHT // 2
