# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces all paths to a few lines: the answer, the deciding rule and the fix."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.diagnosis.cause import NOT_DIAGNOSED, UNCERTAIN, Cause, Status
from ....module_utils.diagnosis.check import CHECK_FAILED
from ....module_utils.diagnosis.coverage import LARGE_PACKETS, SIDECAR
from ....module_utils.finding import BROKEN, NOTE, Finding
from ....module_utils.messages import first_names, printable
from ....module_utils.text_enum import TextEnum
from ....module_utils.trace.model.rules import DNAT, DROP, REJECT
from ...common.report.host_ranges import compact_hosts
from ..across.mtu import LARGE_PACKETS_LOST, MTU_TOO_LARGE
from ..connect.observed import ObservedPath
from ..report.audit import wrap
from .follow import Follower
from .paths import Path, Problem, describe_step
from .probe_answer import Proof
from .probes import Probes
from .question import Question

#: Number of causes, endpoints or conditions that the lines name. The page has all paths.
_MAX_NAMED = 3
_INDENT = 10

#: A label and a text.
Line = tuple[str, str]
#: Each finding with its nodes.
Findings = Mapping[Finding, Collection[str]]


class Word(TextEnum):
    """Whether the source reaches the destination."""

    YES = "yes"
    NO = "no"
    PARTLY = "partly"
    UNKNOWN = "unknown"


class Answer(NamedTuple):
    """The answer to a question."""

    word: Word
    question: str
    summary: str
    details: Sequence[Line]
    notes: Sequence[str]
    paths: Sequence[Path]
    #: Those that stop a path come first.
    findings: Findings
    #: What was not checked on the paths that work.
    unchecked: Sequence[str]
    #: Says that no packet has tested the answer, and how to do that. Otherwise it is empty.
    caveat: str
    observed: Sequence[ObservedPath]

    @property
    def reachable(self) -> bool:
        """Whether the answer is Yes."""
        return self.word is Word.YES

    @property
    def headline(self) -> str:
        """The summary, with the caveat after its first sentence."""
        first, _stop, rest = self.summary.partition(".")
        return f"{first}. {self.caveat}{rest}" if self.caveat else self.summary


def answer_of(follower: Follower, probes: Probes | None = None) -> Answer:
    """Return the answer when no node is waiting. ``probes``: the real connections, if they were asked for."""
    question, remarks = follower.question, follower.remarks
    traced = _without_advice(follower.paths)
    predicted, _summary = _predict(traced, remarks)
    paths, notes = traced, _notes(follower)
    proof = Proof(question, paths, probes) if probes else None
    if probes and proof and predicted is not Word.YES and _overrules(proof, traced):
        paths = [path._replace(problem=None, endpoint=path.endpoint or _some(proof.watched.reached)) for path in traced]
        proof = Proof(question, paths, probes)
        notes += [f"{node}: real connections pass, although the model says: {cause.evidence}"
                  for node, cause in dict.fromkeys(_problems(traced))]
    word, summary = _conclude(question, paths, remarks, proof)
    unchecked = _unchecked(paths, remarks, proof)
    return Answer(
        word, summary=summary, question=f"Can {question.source.title} reach {question.destination.title}?",
        details=list(_details(word, predicted, paths, remarks, unchecked, proof)), notes=notes, paths=traced,
        findings=_findings(question.destination.name, paths, remarks, proof), unchecked=unchecked,
        caveat=_caveat(question, proof), observed=proof.watched.distinct if proof else ())


def _overrules(proof: Proof, paths: Sequence[Path]) -> bool:
    return proof.refutes_doubts and not any(map(_outlasts_handshake, paths))


def _outlasts_handshake(path: Path) -> bool:
    """Return whether a path has a problem that a few small packets cannot refute."""
    if path.problem is None:
        return False
    # A condition, such as a rate limit or a size, can be true for other packets.
    is_conditional = bool(path.assumptions) and path.status == Status.FAILS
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
    all_fail = all(path.status == Status.FAILS for path in paths)
    reviewed = []
    for path in paths:
        is_certain = all_fail or (path.status == Status.FAILS and not path.assumptions)
        if path.problem and not is_certain:
            node, cause = path.problem
            if cause.step and cause.step.effect in (DROP, REJECT):
                path = path._replace(problem=Problem(node, cause._replace(fix=UNCERTAIN.fix)), needs_test=True)
        reviewed.append(path)
    return reviewed


def _predict(paths: Sequence[Path], remarks: Findings) -> tuple[Word, str]:
    """Return word and summary by the model alone."""
    if all(path.status == Status.WORKS for path in paths):
        return _if_all_work(paths, remarks)
    if all(path.status == Status.FAILS for path in paths):
        return Word.NO, "No."
    return _if_mixed(paths)


def _if_all_work(paths: Sequence[Path], remarks: Findings) -> tuple[Word, str]:
    reached = _some(path.endpoint for path in paths)
    if any(finding.code == CHECK_FAILED.name for finding in remarks):
        return Word.UNKNOWN, "Unknown."
    if broken := _broken_codes(remarks):
        rest = "their large packets are lost" if LARGE_PACKETS_LOST.name in broken else "others fail"
        return Word.PARTLY, f"Not always. New connections reach {reached}, but {rest}."
    nodes = compact_hosts(sorted({visit.node for path in paths for visit in path.visits}))
    return Word.YES, f"Yes. Request and reply pass {nodes}. Connections reach {reached}."


def _if_mixed(paths: Sequence[Path]) -> tuple[Word, str]:
    working, failing = _with_status(paths, Status.WORKS), _with_status(paths, Status.FAILS)
    reached = _some(path.endpoint for path in working)
    if certain := [path for path in failing if not path.assumptions]:
        others = f" The others reach {reached}." if len(working) + len(failing) == len(paths) else ""
        bound = "" if others and certain == failing else "At least "
        percent = sum(path.percent for path in certain)
        return Word.PARTLY, f"Not always. {bound}{percent:.3g} % of the connections fail.{others}"
    if conditions := _some(text for path in failing for text, _matches in path.assumptions):
        return Word.UNKNOWN, f"It depends. The result depends on: {conditions}."
    return Word.UNKNOWN, f"Unknown for some paths. The others reach {reached}." if working else "Unknown."


def _conclude(question: Question, paths: Sequence[Path], remarks: Findings, proof: Proof | None) -> tuple[Word, str]:
    """Return word and summary. Real packets overrule the model."""
    word, summary = _predict(paths, remarks)
    if proof is None:
        return word, summary
    watched = proof.watched
    if watched.failed and len(watched.failed) < len(watched.paths):
        others = _some(sorted(path.target for path in watched.paths if not path.loss))
        return Word.PARTLY, (f"Not always. {len(watched.failed)} of {len(watched.paths)} real connections fail. The "
                             f"others reach {others}.")
    if watched.failed and not proof.has_answered:
        return Word.NO, "No. No node saw the request." if watched.is_unseen else "No. Real connections fail."
    if word in (Word.YES, Word.UNKNOWN):
        return _objection(proof) or (word, summary)
    if word is Word.NO and _contradicts_no(question, paths, proof):
        return Word.UNKNOWN, f"Unknown for some paths. Real connections reach {_some(watched.reached)}."
    return word, summary


def _objection(proof: Proof) -> tuple[Word, str] | None:
    """Return word and summary if real packets speak against a Yes."""
    if proof.has_failed and (proof.working or proof.has_answered):
        return Word.PARTLY, "Not always. A real connection failed."
    if proof.has_failed:
        return Word.NO, "No. Real connections fail."
    if failing := _some(endpoint.name for endpoint in proof.failing):
        return Word.PARTLY, f"Not always. Real connections to {failing} fail."
    if proof.loses_large_packets:
        return Word.PARTLY, "Not always. Connections open, but their full-sized packets vanish."
    return (Word.UNKNOWN, f"Unknown. Connections open. {proof.doubt}.") if proof.doubt else None


def _contradicts_no(question: Question, paths: Sequence[Path], proof: Proof) -> bool:
    reaches_endpoint = bool(question.source.node and question.endpoints.keys() & proof.watched.reached)
    return reaches_endpoint and not proof.has_failed and not any(map(_outlasts_handshake, paths))


def _caveat(question: Question, proof: Proof | None) -> str:
    if proof and (proof.watched.answered or proof.has_failed or proof.working):
        return ""
    if question.destination.is_tested:
        return ""
    if not question.source.node:
        return "A prediction: nodenet_watch=30 tests it."
    return "A prediction: no packet has proved it." if proof else "A prediction: nodenet_connect=true tests it."


def _notes(follower: Follower) -> list[str]:
    nodes_by_text = dict(follower.notes)
    for finding, nodes in follower.remarks.items():
        if finding.severity == NOTE:
            nodes_by_text[f"{finding.evidence} ({finding.code})"] = nodes
    return [*follower.question.notes, *(_on_nodes(nodes, text) for text, nodes in nodes_by_text.items())]


def _findings(subject: str, paths: Sequence[Path], remarks: Findings, proof: Proof | None) -> Findings:
    stopping: dict[Finding, set[str]] = {}
    for node, cause in _problems(paths):
        stopping.setdefault(cause.finding([subject]), set()).add(node)
    measured = {**proof.findings(), **proof.watched.findings(subject)} if proof else {}
    return {**stopping, **remarks, **measured}


def _unchecked(paths: Sequence[Path], remarks: Findings, proof: Proof | None) -> list[str]:
    settled = proof.proved if proof else set()
    if LARGE_PACKETS_LOST.name in _broken_codes(remarks):
        settled.add(LARGE_PACKETS)
    subjects: dict[str, set[str]] = {SIDECAR: set()} if proof and proof.may_end_at_sidecar else {}
    for path in _with_status(paths, Status.WORKS):
        for subject, node in path.unchecked:
            subjects.setdefault(subject, set()).add(node)
    return [subject.replace("{node}", compact_hosts(sorted(nodes))) for subject, nodes in subjects.items()
            if subject not in settled]


def _details(word: Word, predicted: Word, paths: Sequence[Path], remarks: Findings, unchecked: Sequence[str],
             proof: Proof | None) -> Iterator[Line]:
    if word is Word.YES and unchecked:
        yield "Not checked", "; ".join(unchecked)
    if proof:
        yield from proof.watched.lines()
    if word is Word.YES:
        yield from (("Rule", f"{visit.node}: {describe_step(step)}")
                    for visit in paths[0].visits for step in visit.steps if step.effect == DNAT)
    yield from _causes(paths, has_failed=bool(proof and proof.has_failed),
                       is_settled=bool(proof and proof.watched.has_all_causes))
    yield from _remarks(remarks)
    if proof:
        yield from proof.causes()
        yield from proof.tests(expected={Word.YES: True, Word.NO: False}.get(predicted))


def _causes(paths: Sequence[Path], has_failed: bool, is_settled: bool) -> Iterator[Line]:
    """Yield the problems of the paths.

    ``has_failed``: a real connection has, so no fix needs to advise one. ``is_settled``: its cause is known, too.
    """
    causes: dict[Cause, set[str]] = {}
    for node, cause in _problems(paths):
        causes.setdefault(cause, set()).add(node)
    to_test = {cause for _node, cause in _problems(path for path in paths if path.needs_test)}
    for cause, nodes in list(causes.items())[:_MAX_NAMED]:
        if is_settled and cause.outcome == Status.UNKNOWN:
            yield "Note", _on_nodes(nodes, f"{cause.evidence} ({cause.code.name})")
            continue
        advises_test = cause in to_test or (cause.code == UNCERTAIN and not cause.fix)
        if advises_test and has_failed:
            cause = cause._replace(fix="Check what the named rule does")
        yield from _cause_lines(cause, nodes)
    if len(causes) > _MAX_NAMED:
        yield "Cause", f"{len(causes) - _MAX_NAMED} more on the page"


def _cause_lines(cause: Cause, nodes: Collection[str]) -> Iterator[Line]:
    text, fix = _on_nodes(nodes, f"{cause.text} ({cause.code.name})"), cause.fix or cause.code.fix
    if cause.code == NOT_DIAGNOSED:
        yield "Missing", f"{text}. {fix}"
        return
    yield "Cause", text
    if cause.step:
        yield "Rule", describe_step(cause.step)
    yield "Fix", fix


def _remarks(remarks: Findings) -> Iterator[Line]:
    for finding, nodes in sorted(remarks.items(), key=lambda remark: remark[0].severity != BROKEN):
        if finding.severity != NOTE:
            label = "Cause" if finding.severity == BROKEN else "Warning"
            yield label, _on_nodes(nodes, f"{finding.evidence} ({finding.code})")
            yield "Fix", finding.fix


def _problems(paths: Iterable[Path]) -> list[Problem]:
    return [path.problem for path in paths if path.problem]


def _with_status(paths: Sequence[Path], status: str) -> list[Path]:
    return [path for path in paths if path.status == status]


def _broken_codes(remarks: Findings) -> set[str]:
    return {finding.code for finding in remarks if finding.severity == BROKEN}


def _on_nodes(nodes: Collection[str], text: str) -> str:
    return f"{compact_hosts(sorted(nodes))}: {text}"


def _some(texts: Iterable[str]) -> str:
    return first_names(list(dict.fromkeys(texts)), _MAX_NAMED)
