# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces all paths to a few lines: the answer, the deciding rule and the fix."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.diagnosis.cause import Cause, Status
from ....module_utils.diagnosis.check import CHECK_FAILED
from ....module_utils.diagnosis.coverage import LARGE_PACKETS, SIDECAR
from ....module_utils.diagnosis.frontends import OUTSIDE_HOST
from ....module_utils.finding import BROKEN, NOTE, Finding
from ....module_utils.messages import first_names, printable
from ....module_utils.text_enum import TextEnum
from ....module_utils.trace.model.rules import DNAT
from ...common.report.host_ranges import compact_hosts
from ..across.mtu import LARGE_PACKETS_LOST
from ..connect.observed import ObservedPath
from ..report.audit import wrap
from .path.basis import outlasts_handshake, with_basis
from .path.follow import Follower
from .path.paths import Basis, Path, Problem, describe_step
from .probe_answer import Proof
from .probes import Probes
from .question.addresses import OUTSIDE_TITLE
from .question.question import Question
from .watched import Watched

#: Number of causes, endpoints or conditions that the lines name. The page has all paths.
_MAX_NAMED = 3
_INDENT = 10
_LABELS = {Basis.SHOWN: "Cause", Basis.UNREACHED: "Warning", Basis.RISK: "Check", Basis.MISSING: "Missing"}
#: Stands for the fix in the finding of a risk.
_UNCONFIRMED = "Check whether this stops the connection, before you change anything"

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
    question, traced = follower.question, follower.paths
    remarks, risks = follower.remarks, {finding._replace(fix=_UNCONFIRMED): nodes
                                        for finding, nodes in follower.risks.items()}
    predicted, _summary = _predict(traced, remarks)
    proof = Proof(question, traced, probes) if probes else None
    paths = traced = proof.watched.predicted if proof else with_basis(traced, ())
    if probes and proof and predicted is not Word.YES and _overrules(proof, traced):
        traced, risks = [path._replace(basis=Basis.REFUTED) if path.problem else path for path in traced], {}
        paths = [path._replace(problem=None, endpoint=path.endpoint or _some(proof.watched.reached)) for path in traced]
        proof = Proof(question, paths, probes)
    notes = _notes(follower, {**remarks, **risks}, traced)
    word, summary = _conclude(question, paths, remarks, proof)
    unchecked = _unchecked(paths, remarks, proof)
    details = [*_details(word, paths, unchecked, proof), *_remarks(remarks, risks, proof)]
    findings = _findings(question.destination.name, paths, {**remarks, **risks}, proof)
    if word is not Word.YES:
        details += _of_audit(follower.audited, paths, findings, proof)
    if proof:
        details += [*proof.causes(), *proof.watched.steps(),
                    *proof.tests(_expects_success(predicted, traced, proof))]
    return Answer(
        word, summary=summary, question=f"Can {question.source.title} reach {_destination(question, traced)}?",
        details=details, notes=notes, paths=traced, unchecked=unchecked, caveat=_caveat(question, proof),
        findings=findings, observed=proof.watched.distinct if proof else ())


def _destination(question: Question, paths: Sequence[Path]) -> str:
    """Return the title of the destination. Only the state of a node shows all the addresses that it has."""
    frontend = question.frontend
    owners = [visit.node for path in paths for visit in path.visits if visit.is_local and not visit.is_translated]
    if frontend.kind == OUTSIDE_HOST and owners:
        return question.destination.title.replace(OUTSIDE_TITLE, f"node {owners[0]}")
    return question.destination.title


def _expects_success(predicted: Word, paths: Sequence[Path], proof: Proof) -> bool | None:
    if proof.has_failed and all(path.basis is Basis.REFUTED for path in paths):
        # The model has no reason left for the failure.
        return True
    return {Word.YES: True, Word.NO: False}.get(predicted)


def _overrules(proof: Proof, paths: Sequence[Path]) -> bool:
    return proof.refutes_doubts and not any(map(outlasts_handshake, paths))


def format_answer(answer: Answer, width: int) -> list[str]:
    """Return the lines for a terminal."""
    lines = []
    for label, text in (*(("Note", text) for text in answer.notes), ("Question", answer.question),
                        ("Answer", answer.headline), *answer.details):
        if label == "Seen":
            # Each step has one line, however long it is.
            lines += [f"{label}:", *(f"  {printable(step)}" for step in text.split("\n"))]
        elif label == "Command":
            lines.append(f"{label}: ".ljust(_INDENT) + printable(text))
        else:
            lines += wrap(printable(text), width, f"{label}: ".ljust(_INDENT), " " * _INDENT)
    return lines


def _predict(paths: Sequence[Path], remarks: Findings, watched: Watched | None = None) -> tuple[Word, str]:
    """Return word and summary by the model. Nodes and endpoints that were ``watched`` replace the predicted ones."""
    if all(path.status == Status.WORKS for path in paths):
        return _if_all_work(paths, remarks, watched)
    if all(path.status == Status.FAILS for path in paths):
        return Word.NO, "No."
    return _if_mixed(paths)


def _if_all_work(paths: Sequence[Path], remarks: Findings, watched: Watched | None) -> tuple[Word, str]:
    reached, nodes = _some(path.endpoint for path in paths), {visit.node for path in paths for visit in path.visits}
    if watched and watched.has_other_ways:
        reached, nodes = _some(watched.reached), {step.node for path in watched.answered for step in path.request}
    if any(finding.code == CHECK_FAILED.name for finding in remarks):
        return Word.UNKNOWN, "Unknown."
    if broken := _broken_codes(remarks):
        rest = "their large packets are lost" if LARGE_PACKETS_LOST.name in broken else "others fail"
        return Word.PARTLY, f"Not always. New connections reach {reached}, but {rest}."
    return Word.YES, f"Yes. Request and reply pass {compact_hosts(sorted(nodes))}. Connections reach {reached}."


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
    word, summary = _predict(paths, remarks, proof.watched if proof else None)
    if proof is None:
        return word, summary
    watched = proof.watched
    if watched.failed and len(watched.failed) < len(watched.paths):
        others = _some(sorted(path.target for path in watched.paths if not path.loss))
        failed = len(watched.failed) + proof.has_first_failed
        unseen = f", and no node saw {proof.unseen}" if proof.unseen else ""
        return Word.PARTLY, (f"Not always. {failed} of {proof.planned} real connections fail{unseen}. "
                             f"The others reach {others}.")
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
    if proof.server_failures:
        word, start = (Word.NO, "No") if proof.server_failures == len(proof.outcomes) else (Word.PARTLY, "Not always")
        return word, (f"{start}. The DNS server is reached, but {proof.server_failures} of {len(proof.outcomes)} real "
                      "queries get the reply SERVFAIL.")
    if failing := _some(endpoint.name for endpoint in proof.failing):
        return Word.PARTLY, f"Not always. Real connections to {failing} fail."
    if proof.loses_large_packets:
        return Word.PARTLY, "Not always. Connections open, but their full-sized packets vanish."
    if proof.unseen:
        return Word.UNKNOWN, (f"Unknown. Only {proof.planned - proof.unseen} of {proof.planned} connections of the "
                              "client have arrived at a node that watched.")
    if proof.is_incomplete:
        return Word.UNKNOWN, f"Unknown. Only {proof.worked} of {proof.planned} real connections are shown to work."
    return (Word.UNKNOWN, f"Unknown. Connections open. {proof.doubt}.") if proof.doubt else None


def _contradicts_no(question: Question, paths: Sequence[Path], proof: Proof) -> bool:
    counts = question.source.node or any(path.basis is Basis.REFUTED for path in paths)
    reaches_endpoint = bool(counts and question.endpoints.keys() & proof.watched.reached)
    return reaches_endpoint and not proof.has_failed and not any(map(outlasts_handshake, paths))


def _caveat(question: Question, proof: Proof | None) -> str:
    if proof and proof.is_uncounted and not proof.has_failed:
        return "A prediction: only the printed command shows whether all connections arrive."
    if proof and (proof.watched.answered or proof.has_failed or proof.working):
        return ""
    if question.destination.is_tested:
        return ""
    if not question.source.node:
        return "A prediction: nodenet_watch=30 tests it."
    return "A prediction: no packet has proved it." if proof else "A prediction: nodenet_connect=true tests it."


def _notes(follower: Follower, remarks: Findings, paths: Sequence[Path]) -> list[str]:
    nodes_by_text = dict(follower.notes)
    for finding, nodes in remarks.items():
        if finding.severity == NOTE:
            nodes_by_text[f"{finding.evidence} ({finding.code})"] = set(nodes)
    for node, cause in _problems(paths, Basis.REFUTED):
        nodes_by_text.setdefault(f"real connections pass, although the model says: {cause.evidence}", set()).add(node)
    return [*follower.question.notes, *(_on_nodes(nodes, text) for text, nodes in nodes_by_text.items())]


def _findings(subject: str, paths: Sequence[Path], remarks: Findings, proof: Proof | None) -> Findings:
    stopping: dict[Finding, set[str]] = {}
    for node, cause in _problems(paths, Basis.SHOWN, Basis.UNREACHED, Basis.MISSING):
        stopping.setdefault(cause.finding([subject]), set()).add(node)
    for node, cause in _problems(paths, Basis.RISK):
        stopping.setdefault(cause._replace(fix=_UNCONFIRMED).finding([subject]), set()).add(node)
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


def _details(word: Word, paths: Sequence[Path], unchecked: Sequence[str], proof: Proof | None) -> Iterator[Line]:
    if word is Word.YES and unchecked:
        yield "Not checked", "; ".join(unchecked)
    if proof:
        yield from proof.hints()
        yield from proof.watched.losses()
    example = proof.watched.example if proof else paths[0]
    if word is Word.YES and example:
        yield from (("Rule", f"{visit.node}: {describe_step(step)}")
                    for visit in example.visits for step in visit.steps if step.effect == DNAT)
    yield from _causes(paths, is_settled=bool(proof and proof.watched.has_all_causes))


def _causes(paths: Sequence[Path], is_settled: bool) -> Iterator[Line]:
    """Yield the problems of the paths. ``is_settled``: the causes of all real losses are known."""
    causes: dict[tuple[Basis, Cause], set[str]] = {}
    for basis in _LABELS:
        for node, cause in _problems(paths, basis):
            causes.setdefault((basis, cause), set()).add(node)
    for (basis, cause), nodes in list(causes.items())[:_MAX_NAMED]:
        if is_settled and basis in (Basis.RISK, Basis.MISSING):
            yield "Note", _on_nodes(nodes, f"{cause.evidence} ({cause.code.name})")
        else:
            yield from _cause_lines(basis, cause, nodes)
    for basis, _cause in list(causes)[_MAX_NAMED:_MAX_NAMED + 1]:
        yield _LABELS[basis], f"{len(causes) - _MAX_NAMED} more on the page"


def _cause_lines(basis: Basis, cause: Cause, nodes: Collection[str]) -> Iterator[Line]:
    text, fix = _on_nodes(nodes, f"{cause.text} ({cause.code.name})"), cause.fix or cause.code.fix
    if basis is Basis.MISSING:
        yield _LABELS[basis], f"{text}. {fix}"
        return
    yield _LABELS[basis], text
    if cause.step:
        yield "Rule", describe_step(cause.step)
    if basis in (Basis.SHOWN, Basis.UNREACHED):
        yield "Fix", fix
        yield from (("Command", command) for command in cause.commands)


def _remarks(remarks: Findings, risks: Findings, proof: Proof | None) -> Iterator[Line]:
    """Yield what stops no path. If real connections are lost on other nodes, it is not their cause."""
    places = {node for loss in proof.watched.by_loss for node in loss.nodes} if proof else set()
    for finding, nodes in sorted(remarks.items(), key=lambda remark: remark[0].severity != BROKEN):
        if finding.severity != NOTE:
            may_explain = not places or (places.intersection(nodes) and finding.code != LARGE_PACKETS_LOST.name)
            label = "Cause" if finding.severity == BROKEN and may_explain else "Warning"
            yield label, _on_nodes(nodes, f"{finding.evidence} ({finding.code})")
            yield "Fix", finding.fix
    yield from (("Check", _on_nodes(nodes, f"{finding.evidence} ({finding.code})"))
                for finding, nodes in risks.items() if finding.severity != NOTE)


def _of_audit(audited: Mapping[str, Sequence[Finding]], paths: Sequence[Path], shown: Findings,
              proof: Proof | None) -> Iterator[Line]:
    """Yield what an audit says about the nodes on which the connection fails, unless the answer has it already."""
    places = {path.problem.node for path in paths if path.problem and path.status == Status.FAILS}
    losses = proof.watched.by_loss if proof else {}
    places.update(node for loss in losses for node in loss.nodes)
    known = {(finding.code, node) for finding, nodes in shown.items() for node in nodes}
    known.update((loss.cause.code, loss.node) for loss in losses if loss.cause)
    nodes_by_finding: dict[Finding, list[str]] = {}
    for node in sorted(places):
        for finding in audited.get(node, ()):
            if (finding.code, node) not in known:
                nodes_by_finding.setdefault(finding, []).append(node)
    for finding, nodes in list(nodes_by_finding.items())[:_MAX_NAMED]:
        yield "Warning", _on_nodes(nodes, f"the audit also finds: {finding.evidence} ({finding.code}). {finding.fix}")


def _problems(paths: Iterable[Path], *bases: Basis) -> list[Problem]:
    return [path.problem for path in paths if path.problem and path.basis in bases]


def _with_status(paths: Sequence[Path], status: str) -> list[Path]:
    return [path for path in paths if path.status == status]


def _broken_codes(remarks: Findings) -> set[str]:
    return {finding.code for finding in remarks if finding.severity == BROKEN}


def _on_nodes(nodes: Collection[str], text: str) -> str:
    return f"{compact_hosts(sorted(nodes))}: {text}"


def _some(texts: Iterable[str]) -> str:
    return first_names(list(dict.fromkeys(texts)), _MAX_NAMED)
