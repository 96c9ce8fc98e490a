# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Draws the paths of an answer on an HTML page."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import DNAT
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.answer import Answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.paths import (
    FAILS,
    WORKS,
    Hop,
    Path,
    Problem,
    describe_step,
    last_step,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.problems import target_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import Question
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.page.render import render_template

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
        "explain.html.j2", answer=answer, more=len(answer.paths[_MAX_PATHS:]),
        paths=[(path, list(_boxes(question, path)), list(_rules(path))) for path in answer.paths[:_MAX_PATHS]])


def _boxes(question: Question, path: Path) -> Iterator[Box]:
    yield Box(question.source.title, [f"from {question.address or 'the node'}", f"to {question.frontend.title}"])
    problem = path.problem
    at = max(index for index, hop in enumerate(path.hops) if not problem or hop.node == problem.node)
    for index, hop in enumerate(path.hops):
        own = problem if index == at else None
        status = own.status if own else WORKS if hop.end else _UNREACHED
        yield Box(hop.node, list(_lines(hop, own)), status, index <= at, not problem)
    if path.endpoint:
        # A path is not followed beyond a node that stops the reply.
        arrives = not problem or (problem.direction == "reply" and any(
            one.node_name == problem.node and path.endpoint.split()[-1] == one.target
            for one in question.endpoints.values()))
        yield Box("endpoint", path.endpoint.split(), "" if arrives else _UNREACHED, arrives, arrives)


def _lines(hop: Hop, problem: Problem | None) -> Iterator[str]:
    end = hop.end
    interfaces = [f"{word} {end[key]}" for word, key in (
        ("in", "in_interface"), ("out", "out_interface"), ("via", "gateway")) if end.get(key)]
    if interfaces:
        yield ", ".join(interfaces)
    if last_step(end, DNAT):
        yield f"new destination {target_of(end)}"
    if end.get("masqueraded"):
        yield f"new source {end['source'] or 'of the node'}"
    if problem:
        yield f"the {problem.direction} fails here" if problem.status == FAILS else "result unknown"


def _rules(path: Path) -> Iterator[tuple[str, list[tuple[str, bool]]]]:
    """Yield a title and the matching rules for each node and direction, each rule with whether it is the cause."""
    for direction, key, hops in (("Request", "steps", path.hops), ("Reply", "reply_steps", path.hops[::-1])):
        for node, end in hops:
            cause = path.problem.rule if path.problem and path.problem.node == node else ""
            texts = [describe_step(step) for step in end.get(key, ()) if not step["mismatch"]]
            if texts:
                yield f"{direction} on {node}", [(text, text == cause) for text in texts]
