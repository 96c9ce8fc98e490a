# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces all paths to a few lines: the answer, the deciding rule and the fix."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ...module_utils.diagnosis.cause import FAILS, NOT_DIAGNOSED, UNCERTAIN, UNKNOWN, WORKS, Cause
from ...module_utils.diagnosis.check import CHECK_FAILED
from ...module_utils.diagnosis.coverage import LARGE_PACKETS
from ...module_utils.finding import BROKEN, NOTE, Finding
from ...module_utils.messages import first_names, printable
from ...module_utils.trace.model.rules import DNAT, DROP, REJECT
from ..across.mtu import LARGE_PACKETS_LOST
from ..report.audit import wrap
from ..report.host_ranges import compact_hosts
from .follow import Follower
from .paths import Path, Problem, describe_step
from .probe_answer import Proof
from .probes import Probes

YES, NO, PARTLY = "yes", "no", "partly"
#: Number of causes, endpoints or conditions that the lines name. The page has all paths.
_MAX_NAMED = 3
_INDENT = 10

#: A label and a text.
Line = tuple[str, str]


class Answer(NamedTuple):
    """The answer to a question."""

    #: ``yes``, ``no``, ``partly`` or ``unknown``.
    word: str
    #: Whether it is ``yes``.
    reachable: bool
    question: str
    summary: str
    details: Sequence[Line]
    notes: Sequence[str]
    paths: Sequence[Path]
    #: Each with its nodes. Those that stop a path come first.
    findings: Mapping[Finding, Collection[str]]
    #: What was not checked on the paths that work.
    unchecked: Sequence[str]


def answer_of(follower: Follower, probes: Probes | None = None) -> Answer:
    """Return the answer when no node is waiting. ``probes``: the real connections, if they were asked for."""
    question, paths, remarks = follower.question, _without_advice(follower.paths), follower.remarks
    word, summary = _summary(paths)
    details = list(_translation(paths)) if word == YES else []
    broken = {finding.code for finding in remarks if finding.severity == BROKEN}
    if word == YES and any(finding.code == CHECK_FAILED.name for finding in remarks):
        word, summary, details = UNKNOWN, "Unknown.", []
    if word == YES and broken:
        word, details = PARTLY, []
        rest = "their large packets are lost" if LARGE_PACKETS_LOST.name in broken else "others fail"
        summary = f"Not always. New connections reach {_some(path.endpoint for path in paths)}, but {rest}."
    proof = Proof(question, paths, probes) if probes else None
    tests = list(proof.lines({YES: True, NO: False}.get(word))) if proof else []
    if proof and word == YES:
        word, summary = _corrected(proof) or (word, summary)
    causes: dict[Cause, set[str]] = {}
    findings: dict[Finding, set[str]] = {}
    for node, cause in filter(None, (path.problem for path in paths)):
        causes.setdefault(cause, set()).add(node)
        findings.setdefault(cause.finding([question.destination.name]), set()).add(node)
    notes = {**follower.notes, **{f"{finding.evidence} ({finding.code})": nodes for finding, nodes in remarks.items()
                                  if finding.severity == NOTE}}
    unchecked = _unchecked(paths, [*(proof.proved if proof else ()),
                                   *([LARGE_PACKETS] if LARGE_PACKETS_LOST.name in broken else ())])
    if word == YES and unchecked:
        details.insert(0, ("Not checked", "; ".join(unchecked)))
    return Answer(
        word, word == YES,
        f"Can {question.source.title} reach {question.destination.title}?",
        summary, [*details, *_causes(causes), *_remarks(remarks), *tests],
        [*question.notes, *(_on_nodes(nodes, text) for text, nodes in notes.items())], paths,
        {**findings, **(proof.findings() if proof else {}), **remarks}, unchecked)


def format_answer(answer: Answer, width: int) -> list[str]:
    """Return the lines for a terminal."""
    lines = [*(("Note", text) for text in answer.notes), ("Question", answer.question), ("Answer", answer.summary),
             *answer.details]
    return [line for label, text in lines
            for line in wrap(printable(text), width, f"{label}: ".ljust(_INDENT), " " * _INDENT)]


def _without_advice(paths: Sequence[Path]) -> list[Path]:
    """Replace the fix of each rule that may or may not stop the connection. Nobody should open a firewall for that."""
    all_fail = all(path.status == FAILS for path in paths)

    def reviewed(path: Path) -> Path:
        if not path.problem or all_fail or (path.status == FAILS and not path.assumptions):
            return path
        node, cause = path.problem
        is_drop = cause.step and cause.step.effect in (DROP, REJECT)
        return path._replace(problem=Problem(node, cause._replace(fix=UNCERTAIN.fix))) if is_drop else path

    return list(map(reviewed, paths))


def _summary(paths: Sequence[Path]) -> tuple[str, str]:
    working, failing = ([path for path in paths if path.status == status] for status in (WORKS, FAILS))
    reached = _some(path.endpoint for path in working)
    if len(working) == len(paths):
        nodes = compact_hosts(sorted({visit.node for path in paths for visit in path.visits}))
        return YES, f"Yes. Request and reply pass {nodes}. Connections reach {reached}."
    if len(failing) == len(paths):
        return NO, "No."
    others = f" The others reach {reached}." if len(working) + len(failing) == len(paths) else ""
    certain = [path for path in failing if not path.assumptions]
    if certain:
        share = f"{'' if others and certain == failing else 'At least '}{sum(one.percent for one in certain):.3g} %"
        return PARTLY, f"Not always. {share} of the connections fail.{others}"
    conditions = _some(text for path in failing for text, _matches in path.assumptions)
    if conditions:
        return UNKNOWN, f"It depends on: {conditions}."
    return UNKNOWN, f"Unknown for some paths. The others reach {reached}." if working else "Unknown."


def _corrected(proof: Proof) -> tuple[str, str] | None:
    """Return what a Yes becomes if real packets do not confirm it."""
    if proof.working and proof.failing:
        return PARTLY, f"Not always. Real connections to {_some(proof.failing)} fail, and reach {_some(proof.working)}."
    if proof.has_failed:
        text = "The nodes let request and reply pass, but the real connection failed."
        return (PARTLY, f"Not always. {text}") if proof.working else (NO, f"No. {text}")
    if proof.failing:
        return PARTLY, f"Not always. Real connections to {_some(proof.failing)} fail."
    if proof.loses_large_packets:
        return PARTLY, "Not always. Connections open, but their full-sized packets vanish."
    return (UNKNOWN, f"Unknown. Connections open. {proof.doubt}.") if proof.doubt else None


def _unchecked(paths: Sequence[Path], proved: Collection[str]) -> list[str]:
    subjects: dict[str, set[str]] = {}
    for path in paths:
        for subject, node in path.unchecked if path.status == WORKS else ():
            subjects.setdefault(subject, set()).add(node)
    return [subject.replace("{node}", compact_hosts(sorted(nodes))) for subject, nodes in subjects.items()
            if subject not in proved]


def _translation(paths: Sequence[Path]) -> Iterator[Line]:
    return (("Rule", f"{visit.node}: {describe_step(step)}")
            for visit in paths[0].visits for step in visit.steps if step.effect == DNAT)


def _causes(causes: Mapping[Cause, Collection[str]]) -> Iterator[Line]:
    for cause, nodes in list(causes.items())[:_MAX_NAMED]:
        if cause.code == NOT_DIAGNOSED:
            yield "Missing", _on_nodes(nodes, f"{cause.text} ({cause.code.name}). {cause.fix or cause.code.fix}")
            continue
        yield "Cause", _on_nodes(nodes, f"{cause.text} ({cause.code.name})")
        if cause.step:
            yield "Rule", describe_step(cause.step)
        yield "Fix", cause.fix or cause.code.fix
    if len(causes) > _MAX_NAMED:
        yield "Cause", f"{len(causes) - _MAX_NAMED} more on the page"


def _remarks(remarks: Mapping[Finding, Collection[str]]) -> Iterator[Line]:
    for finding, nodes in sorted(remarks.items(), key=lambda remark: remark[0].severity != BROKEN):
        if finding.severity != NOTE:
            yield "Cause" if finding.severity == BROKEN else "Warning", _on_nodes(
                nodes, f"{finding.evidence} ({finding.code})")
            yield "Fix", finding.fix


def _on_nodes(nodes: Collection[str], text: str) -> str:
    return f"{compact_hosts(sorted(nodes))}: {text}"


def _some(texts: Iterable[str]) -> str:
    return first_names(list(dict.fromkeys(texts)), _MAX_NAMED)
