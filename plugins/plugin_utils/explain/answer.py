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
from ..across.mtu import LARGE_PACKETS_LOST, MTU_TOO_LARGE
from ..connect.observed import ObservedPath
from ..report.audit import wrap
from ..report.host_ranges import compact_hosts
from .follow import Follower
from .paths import Path, Problem, describe_step
from .probe_answer import Proof
from .probes import Probes
from .question import Question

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
    #: Says that no packet has tested the answer, and how to do that. Otherwise it is empty.
    caveat: str = ""
    observed: Sequence[ObservedPath] = ()

    @property
    def headline(self) -> str:
        """The summary, with the caveat after its first sentence."""
        first, _stop, rest = self.summary.partition(".")
        return f"{first}. {self.caveat}{rest}" if self.caveat else self.summary


def answer_of(follower: Follower, probes: Probes | None = None) -> Answer:
    """Return the answer when no node is waiting. ``probes``: the real connections, if they were asked for."""
    question, paths, remarks = follower.question, _without_advice(follower.paths), follower.remarks
    notes = {**follower.notes, **{f"{finding.evidence} ({finding.code})": nodes for finding, nodes in remarks.items()
                                  if finding.severity == NOTE}}
    answer = _predicted(question, paths, remarks)
    if probes:
        answer = _with_packets(answer, question, remarks, probes)
    if answer.word == YES and answer.unchecked:
        answer = answer._replace(details=[("Not checked", "; ".join(answer.unchecked)), *answer.details])
    return answer._replace(notes=[*question.notes, *(_on_nodes(nodes, text) for text, nodes in notes.items()),
                                  *answer.notes])


def _predicted(question: Question, paths: Sequence[Path], remarks: Mapping[Finding, Collection[str]]) -> Answer:
    word, summary = _summary(paths)
    broken = {finding.code for finding in remarks if finding.severity == BROKEN}
    if word == YES and any(finding.code == CHECK_FAILED.name for finding in remarks):
        word, summary = UNKNOWN, "Unknown."
    if word == YES and broken:
        rest = "their large packets are lost" if LARGE_PACKETS_LOST.name in broken else "others fail"
        word = PARTLY
        summary = f"Not always. New connections reach {_some(path.endpoint for path in paths)}, but {rest}."
    causes: dict[Cause, set[str]] = {}
    findings: dict[Finding, set[str]] = {}
    for node, cause in filter(None, (path.problem for path in paths)):
        causes.setdefault(cause, set()).add(node)
        findings.setdefault(cause.finding([question.destination.name]), set()).add(node)
    details = [*(_translation(paths) if word == YES else _causes(causes)), *_remarks(remarks)]
    variable = "nodenet_connect=true" if question.source.node else "nodenet_watch=30"
    return Answer(word, word == YES, f"Can {question.source.title} reach {question.destination.title}?", summary,
                  details, [], paths, {**findings, **remarks},
                  _unchecked(paths, [LARGE_PACKETS] if LARGE_PACKETS_LOST.name in broken else []),
                  f"A prediction: {variable} tests it.")


def _with_packets(predicted: Answer, question: Question, remarks: Mapping[Finding, Collection[str]],
                  probes: Probes) -> Answer:
    """Return the answer after real packets, which overrule the prediction."""
    paths, answer = predicted.paths, predicted
    proof = Proof(question, paths, probes)
    if predicted.word != YES and proof.refutes_doubts and not any(map(_outlasts_handshake, paths)):
        reached = _some(proof.watched.reached)
        paths = [path._replace(problem=None, endpoint=path.endpoint or reached) for path in paths]
        problems = dict.fromkeys(filter(None, (path.problem for path in predicted.paths)))
        answer = _predicted(question, paths, remarks)._replace(paths=predicted.paths, notes=[
            f"{node}: real connections pass, although the model says: {cause.evidence}" for node, cause in problems])
        proof = Proof(question, paths, probes)
    word, summary = _corrected(proof, answer.word) or (answer.word, answer.summary)
    reaches_endpoint = question.source.node and question.endpoints.keys() & proof.watched.reached
    if word == NO and reaches_endpoint and not proof.has_failed and not any(map(_outlasts_handshake, paths)):
        word, summary = UNKNOWN, f"Unknown for some paths. Real connections reach {_some(proof.watched.reached)}."
    details = answer.details if answer.word != YES or word == YES else list(_remarks(remarks))
    if proof.has_failed:
        # The usual fix also advises a real connection.
        details = [("Fix", "Check what the named rule does") if line == ("Fix", UNCERTAIN.fix) else line
                   for line in details]
    is_tested = bool(proof.watched.answered or proof.has_failed or proof.working)
    caveat = "A prediction: no packet has proved it." if question.source.node else answer.caveat
    return answer._replace(
        word=word, reachable=word == YES, summary=summary, observed=proof.watched.distinct,
        details=[*proof.watched.lines(), *details, *proof.lines({YES: True, NO: False}.get(predicted.word))],
        findings={**answer.findings, **proof.findings(), **proof.watched.findings(question.destination.name)},
        unchecked=[subject for subject in _unchecked(paths, proof.proved) if subject in answer.unchecked],
        caveat="" if is_tested else caveat)


def _outlasts_handshake(path: Path) -> bool:
    """Return whether a path has a problem that a few small packets cannot refute."""
    if path.problem is None:
        return False
    # A condition, such as a rate limit or a size, can be true for other packets.
    is_conditional = bool(path.assumptions) and path.status == FAILS
    return is_conditional or any(visit.stops_later for visit in path.visits) or path.problem.cause.code in (
        CHECK_FAILED, MTU_TOO_LARGE)


def format_answer(answer: Answer, width: int) -> list[str]:
    """Return the lines for a terminal."""
    lines = []
    for label, text in (*(("Note", text) for text in answer.notes), ("Question", answer.question),
                        ("Answer", answer.headline), *answer.details):
        if label == "Seen":
            # Each step has one line, however long it is.
            lines += [f"{label}:", *(f"  {printable(step)}" for step in text.split("\n"))]
        else:
            lines += wrap(printable(text), width, f"{label}: ".ljust(_INDENT), " " * _INDENT)
    return lines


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
        return UNKNOWN, f"It depends. The result depends on: {conditions}."
    return UNKNOWN, f"Unknown for some paths. The others reach {reached}." if working else "Unknown."


def _corrected(proof: Proof, word: str) -> tuple[str, str] | None:
    """Return what an answer becomes if real packets do not confirm it."""
    watched = proof.watched
    if watched.failed and len(watched.failed) < len(watched.paths):
        others = _some(sorted(path.target for path in watched.paths if not path.loss))
        return PARTLY, (f"Not always. {len(watched.failed)} of {len(watched.paths)} real connections fail. The others "
                        f"reach {others}.")
    if watched.failed and not proof.has_answered:
        return NO, "No. No node saw the request." if watched.is_unseen else "No. Real connections fail."
    if word in (NO, PARTLY):
        return None
    if proof.has_failed:
        is_partial = proof.working or proof.has_answered
        return (PARTLY, "Not always. A real connection failed.") if is_partial else (NO, "No. Real connections fail.")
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
