# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Draws the paths of an answer on an HTML page."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ....module_utils.diagnosis.cause import Status
from ...common.report.page.render import render_template
from .answer import Answer
from .observed_page import compare
from .path.paths import Path, Problem, Visit, describe_step
from .question.question import Question

_MAX_PATHS = 50
_UNREACHED = "unreached"


class Box(NamedTuple):
    """The source, a node or the endpoint."""

    title: str
    lines: Sequence[str]
    status: str = ""
    #: Whether the request gets here from the box before, and whether the reply gets back there.
    request: bool = False
    reply: bool = False


def render_answer(question: Question, answer: Answer) -> str:
    """Return the page as HTML."""
    return render_template(
        pathlib.Path(__file__).with_name("explain.html.j2"), answer=answer, more=len(answer.paths[_MAX_PATHS:]),
        comparisons=[compare(observed, answer.paths) for observed in answer.observed[:_MAX_PATHS]],
        paths=[(path, list(_boxes(question, path)), list(_rules(path))) for path in answer.paths[:_MAX_PATHS]])


def _boxes(question: Question, path: Path) -> Iterator[Box]:
    is_headless = len(question.destination.frontends) > 1 or question.destination.problem
    yield Box(question.source.title, [f"from {question.address or 'the node'}",
                                      f"to {question.destination.name if is_headless else question.frontend.title}"])
    problem = path.problem
    at = max(index for index, visit in enumerate(path.visits) if not problem or visit.node == problem.node)
    for index, visit in enumerate(path.visits):
        own = problem if index == at else None
        status = own.cause.outcome if own else Status.WORKS if visit.target else _UNREACHED
        yield Box(visit.node, list(_lines(visit, own)), status, index <= at, not problem)
    if path.endpoint:
        # A path is not followed beyond a node that stops the reply.
        arrives = not problem or (problem.cause.in_reply and any(
            question.node_of(endpoint) in (problem.node, "") and path.endpoint.split()[-1] == endpoint.target
            for endpoint in question.endpoints.values()))
        yield Box("endpoint" if question.frontend.service or is_headless else "destination",
                  path.endpoint.split(), "" if arrives else _UNREACHED, arrives, arrives)


def _lines(visit: Visit, problem: Problem | None) -> Iterator[str]:
    interfaces = [f"{word} {name}" for word, name in (
        ("in", visit.in_interface), ("out", visit.out_interface), ("via", visit.gateway)) if name]
    if interfaces:
        yield ", ".join(interfaces)
    if visit.is_translated:
        yield f"new destination {visit.target}"
    if visit.new_source:
        yield f"new source {visit.new_source}"
    if problem and problem.cause.outcome == Status.FAILS:
        yield f"the {'reply' if problem.cause.in_reply else 'request'} fails here"
    elif problem:
        yield "result unknown"


def _rules(path: Path) -> Iterator[tuple[str, list[tuple[str, bool]]]]:
    """Yield a title and the matching rules for each node and direction, each rule with whether it is the cause."""
    for title, node, steps in (*(("Request", visit.node, visit.steps) for visit in path.visits),
                               *(("Reply", visit.node, visit.reply_steps) for visit in reversed(path.visits))):
        deciding = path.problem.cause.step if path.problem and path.problem.node == node else None
        if steps:
            yield f"{title} on {node}", [(describe_step(step), step == deciding) for step in steps]
