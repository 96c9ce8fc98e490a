# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the real connections of ``nodenet_connect`` with the traced paths."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ....module_utils.diagnosis import coverage
from ....module_utils.diagnosis.cause import Status
from ....module_utils.finding import BROKEN, Code, Finding
from ....module_utils.messages import first_names
from ....module_utils.probes.model import LOST
from ....module_utils.probes.series import RATE_LIMIT_HINT, has_stopped_working
from ....module_utils.sender.attempts import TCP, AttemptOutcome
from ..connect.findings import MEASURED_MTU
from ..connect.judge import cause_text, fix_of, judge_connection, loss_text, refutes_mtu
from ..connect.measurement import Result
from .path.paths import Basis, Path
from .probes import Probes
from .question.question import Question
from .watched import Watched

ENDPOINT_FAILS = Code(
    "endpoint-fails", BROKEN, "only from `explain` with `nodenet_connect`: a real connection to an endpoint fails, "
    "although no rule is known to stop it",
    "Check that the pod runs and listens on this port, then the network between the two nodes")
_MAX_NAMED = 5


class _TriedEndpoint:
    """What the packets to an endpoint's own address prove. ``paths``: those that lead to it."""

    def __init__(self, question: Question, probes: Probes, target: str, paths: Sequence[Path]) -> None:
        endpoint = question.endpoints[target]
        self.target, self.paths, self.name = target, paths, paths[-1].endpoint or target
        self.node = question.node_of(endpoint) or question.node_with(endpoint.ip)
        self.attempt = probes.attempts[target]
        # Earlier echo requests can have taught the source a smaller size for the endpoint, but not for the frontend.
        self.tcp_bytes = max(self.attempt.tcp_bytes, probes.frontend.tcp_bytes if probes.frontend else 0)
        attempt, echoes = self.attempt._replace(tcp_bytes=self.tcp_bytes), probes.echoes.get(target, ())
        sizes = probes.forward.get(target, ())
        #: The largest size that the endpoint has answered; None if no size was tried.
        self.largest = sizes[-1].largest if sizes else None
        self.forward = judge_connection(attempt, sizes, echoes, needs_listener=True)
        self.back = judge_connection(attempt, probes.back.get(target, ()), echoes, needs_listener=True)
        self.has_way_back = self.node == question.source.node or self.back.large is Result.WORKS
        #: The first direction in which large packets vanish, for people, and whether connections send such packets.
        self.vanished, self.is_hit = "", False
        for direction, measured in (("to", self.forward), ("from", self.back)):
            if measured.large not in (Result.WORKS, Result.UNTESTED):
                self.vanished = f"{direction} {self.name}, {measured.large_detail}"
                self.is_hit = measured.large is not Result.UNCLEAR
                break

    @property
    def doubt(self) -> str:
        """Why large replies may vanish; empty if there is no sign of that."""
        is_too_large = self.forward.large is Result.WORKS and self.tcp_bytes > (self.largest or 0)
        if is_too_large and not self.has_way_back and self.back.large is Result.UNTESTED:
            return (f"TCP uses packets of {self.tcp_bytes} bytes, but the path's MTU is {self.largest}. Large replies "
                    f"arrive only if ICMP errors tell {self.name} so, which could not be tested from that pod")
        return ""

    @property
    def passes_large_packets(self) -> bool:
        """Whether they pass in both directions. The echo requests do not pass the node whose node port is used."""
        is_direct = all(path.visits[-1].node == self.node for path in self.paths)
        return is_direct and self.forward.large is Result.WORKS and self.has_way_back


class Proof:
    """What the judge's results mean for a question. Endpoints that no path selects do not count."""

    def __init__(self, question: Question, paths: Sequence[Path], probes: Probes) -> None:
        self._question, self._probes = question, probes
        self._paths = _by_endpoint(question, paths)
        self._tried = [_TriedEndpoint(question, probes, target, leading) for target, leading in self._paths.items()
                       if target in probes.attempts]
        self._result = judge_connection(probes.frontend, needs_listener=True).result if probes.frontend else None
        self.watched = Watched(question, paths, probes.pursuit.paths if probes.pursuit else ())
        self._client_paths = probes.pursuit.client_paths if probes.pursuit else {}
        #: Whether a connection to the frontend has failed, and whether one has worked.
        self.has_first_failed = self._result is Result.PROBABLY_FAILS
        self.has_failed = self.has_first_failed or bool(self.watched.failed)
        self.has_answered = self._result is Result.WORKS or bool(self.watched.answered)
        #: By what the connection to their own address proves.
        self.working = [endpoint for endpoint in self._tried if endpoint.forward.result is Result.WORKS]
        self._failed = [endpoint for endpoint in self._tried if endpoint.forward.result is Result.PROBABLY_FAILS]
        self.loses_large_packets = any(endpoint.is_hit for endpoint in self._tried)
        self.doubt = next(filter(None, (endpoint.doubt for endpoint in self._tried)), "")

    @property
    def outcomes(self) -> list[AttemptOutcome]:
        """Those of all connections to the frontend."""
        attempts = [self._probes.frontend, *(path.attempt for path in self.watched.paths)]
        return [attempt.outcome for attempt in attempts if attempt]

    @property
    def worked(self) -> int:
        """How many connections to the frontend have been answered."""
        return (self._result in (Result.WORKS, Result.ERRORS)) + len(self.watched.answered)

    @property
    def is_incomplete(self) -> bool:
        """Whether a connection has worked, but not all that a Yes needs were answered."""
        return 0 < self.worked < self._probes.planned and not self.is_uncounted

    @property
    def is_uncounted(self) -> bool:
        """Whether a client outside was seen without tags. Nothing then shows how many connections it has opened."""
        return not all(path.is_tagged for path in self.watched.paths)

    @property
    def unseen(self) -> int:
        """How many numbered connections of a client outside no node has seen, although others have arrived."""
        return self.planned - len(self._client_paths) if self._client_paths else 0

    @property
    def _may_be_rate_limited(self) -> bool:
        """Whether only the first connections have worked: of all, or of those to each endpoint that has failures."""
        if self._client_paths:
            return has_stopped_working([self._client_paths.get(number) in self.watched.answered
                                        for number in range(self.planned)])
        # An endpoint that was dead from the start can get the last connections by chance.
        targets = {path.target for path in self.watched.failed} - {endpoint.target for endpoint in self._failed}
        if not targets:
            return False
        paths = self.watched.paths
        if has_stopped_working([self._result is Result.WORKS, *(not path.loss for path in paths)]):
            return True
        return all(has_stopped_working([not path.loss for path in paths if path.target == target])
                   for target in targets)

    @property
    def planned(self) -> int:
        """How many connections to the frontend were meant to be opened."""
        return max(self._probes.planned, len(self.outcomes))

    @property
    def server_failures(self) -> int:
        """How many queries to the frontend have got the reply SERVFAIL."""
        return self.outcomes.count(AttemptOutcome.SERVER_FAILURE)

    @property
    def _has_refuted(self) -> bool:
        return any(path.basis is Basis.REFUTED for path in self.watched.predicted)

    @property
    def _is_other_way(self) -> bool:
        """The Service works, but nothing else does: a policy can tell the two apart if the node masquerades."""
        return self._result is Result.WORKS and all(endpoint.attempt.outcome in LOST for endpoint in self._tried)

    @property
    def failing(self) -> list[_TriedEndpoint]:
        """The endpoints that fail, although the traces do not say so."""
        if self._is_other_way:
            return []
        return [endpoint for endpoint in self._failed
                if endpoint.target not in self.watched.reached
                and any(path.status != Status.FAILS for path in endpoint.paths)]

    @property
    def refutes_doubts(self) -> bool:
        """Whether real connections have gone all the ways that the model takes for open or closed."""
        reached = set(self.watched.reached)
        if not self._question.source.node or not reached or self.worked < self.planned:
            return False
        # Something else than an endpoint may have answered.
        return not self.has_failed and set(self._paths) <= reached <= set(self._question.endpoints)

    @property
    def proved(self) -> set[str]:
        """The subjects of ``coverage.py`` that need no longer be named as not checked."""
        if not self._question.source.node and self.watched.answered and not self.unseen:
            is_complete = self._paths.keys() <= set(self.watched.reached)
            return {coverage.ANNOUNCEMENT, coverage.NETWORK_BETWEEN} if is_complete else {coverage.ANNOUNCEMENT}
        if self._result is not Result.WORKS:
            return set()
        targets = {target for target, paths in self._paths.items()
                   if any(path.status == Status.WORKS for path in paths)}
        subjects = set()
        if len(targets) <= 1 or targets <= {endpoint.target for endpoint in self.working}:
            subjects = {coverage.LISTENER, coverage.NETWORK_BETWEEN, coverage.BEHIND_NODE, coverage.INSIDE_OF_PODS}
        if targets and self._pass_large_packets(targets):
            subjects.add(coverage.LARGE_PACKETS)
        return subjects

    @property
    def may_end_at_sidecar(self) -> bool:
        """Whether a handshake was with a pod whose rules are unknown. These can hand it to any other socket."""
        question = self._question
        if question.frontend.protocol != TCP or not self.has_answered:
            return False
        traced = {visit.target for paths in self._paths.values() for path in paths for visit in path.visits
                  if visit.enters_pod}
        others = {*self._paths, *self.watched.reached} - traced
        return any(question.node_of(endpoint) and not question.node_with(endpoint.ip)
                   for target, endpoint in question.endpoints.items() if target in others)

    def _pass_large_packets(self, targets: set[str]) -> bool:
        is_direct = all(len(path.visits) <= 2 for paths in self._paths.values() for path in paths)
        return is_direct and targets <= {endpoint.target for endpoint in self._tried if endpoint.passes_large_packets}

    def findings(self) -> dict[Finding, set[str]]:
        """Return the failures that only packets have shown, each with the node of its loss or its endpoint."""
        findings = [(ENDPOINT_FAILS.finding(f"a real connection to {endpoint.name} fails: {endpoint.attempt.detail}"),
                     endpoint.node) for endpoint in self.failing]
        findings += [self._of_large_packets(endpoint) for endpoint in self._tried if endpoint.is_hit]
        return {finding.about([self._question.destination.name]): {node or self._question.source.node}
                for finding, node in findings}

    def _of_large_packets(self, endpoint: _TriedEndpoint) -> tuple[Finding, str]:
        source, address = endpoint.attempt.connection[:2]
        loss = self.watched.large.get((source, address)) or self.watched.large.get((address, source))
        if loss is None:
            return MEASURED_MTU.finding(endpoint.vanished), endpoint.node
        text = f"{endpoint.vanished}. With the full size, {loss_text(loss)}"
        if refutes_mtu(loss):
            return MEASURED_MTU.finding(f"{text}. There, {cause_text(loss)}")._replace(fix=fix_of(loss)), loss.node
        return MEASURED_MTU.finding(text), loss.node

    def causes(self) -> Iterator[tuple[str, str]]:
        """Yield labels and texts for the findings, and for large packets that vanish without harm."""
        findings = self.findings()
        causes = {finding: nodes for finding, nodes in findings.items() if finding.code != ENDPOINT_FAILS.name}
        yield from _named("Cause", causes)
        yield from (("Fix", fix) for fix in dict.fromkeys(finding.fix for finding in causes))
        # That an endpoint fails is no cause, and the place of a loss says more.
        if len(causes) < len(findings) and not self.watched.by_loss:
            yield from _named("Check", {finding: nodes for finding, nodes in findings.items() if finding not in causes})
            yield "Check", ENDPOINT_FAILS.fix
        if self.server_failures:
            yield "Check", ("The network delivers the queries that get SERVFAIL. Check the log of the DNS server, and "
                            "each upstream server to which it forwards")
        losing = [endpoint for endpoint in self._tried if endpoint.vanished]
        yield from (("Warning", endpoint.vanished) for endpoint in losing[:_MAX_NAMED] if not endpoint.is_hit)

    def hints(self) -> Iterator[tuple[str, str]]:
        """Yield what the number and the order of the failed connections suggest."""
        if self._may_be_rate_limited:
            yield "Check", f"Of the real connections, {RATE_LIMIT_HINT}. It can still block the source"
        if self.unseen:
            yield "Check", (f"No node saw {self.unseen} of the client's connections. Check each next hop of the "
                            "routers and load balancers in front of the nodes. If the command ended after the watch, "
                            "raise nodenet_watch. If not all nodes watched, raise nodenet_max_nodes")

    def tests(self, expected: bool | None) -> Iterator[tuple[str, str]]:
        """Yield labels and texts. ``expected``: whether the traces say that all connections work, or that none does."""
        if self.doubt and not expected:
            yield "Warning", self.doubt
        for text in filter(None, (self._about_frontend(expected), self._about_endpoints(), self._about_sizes())):
            yield "Test", text
        if self._probes.pursuit:
            yield from (("Test", f"{node} has not watched: {reason}")
                        for node, reason in self._probes.pursuit.problems.items())

    def _about_frontend(self, expected: bool | None) -> str:
        attempt, watched = self._probes.frontend, self.watched
        if attempt is None and watched.paths:
            return self._about_client()
        if attempt is None:
            return f"No real connection was tried: {self._probes.problem}"
        text = f"Real connection: {attempt.detail}."
        if self.worked or self.has_failed:
            text += f" {self._tally()}"
        if self.worked and (self.has_failed or self.is_incomplete):
            return text
        if attempt.outcome == AttemptOutcome.IGNORED and watched.failed:
            return text
        if attempt.outcome == AttemptOutcome.IGNORED:
            return f"{text} That proves nothing, because UDP servers ignore unknown requests."
        if attempt.outcome == AttemptOutcome.INTERCEPTED:
            return f"{text} That proves nothing, because a sidecar accepts each connection."
        return f"{text} {self._comparison(expected)}"

    def _about_client(self) -> str:
        text = f"The client's connection: {self.watched.distinct[0].attempt.detail}."
        if self.is_uncounted:
            return text
        text += f" {len(self._client_paths)} of {self.planned} arrived."
        return f"{text} {self._tally()}" if self.worked or self.has_failed else text

    def _tally(self) -> str:
        duration = f", over {self.watched.seconds:.1f} s" if self.watched.seconds else ""
        return f"{self.worked} of {self.planned} worked{duration}."

    def _comparison(self, expected: bool | None) -> str:
        if self.server_failures and not self.has_failed:
            return "The path works, but the server fails."
        if not self.has_failed and (self.loses_large_packets or self.doubt):
            return "A handshake has only small packets."
        if not expected and self.refutes_doubts and self._has_refuted:
            return "The packets overrule the prediction."
        if expected is None or (self.failing and not self.has_failed):
            return "Other connections can end differently."
        if expected != self.has_failed:
            return "That agrees."
        if expected:
            return "The prediction has missed the cause."
        return ("That disagrees: the state has changed, or something else has answered, such as a sidecar, an eBPF "
                "program or a pod that is not an endpoint.")

    def _about_endpoints(self) -> str:
        others = [endpoint for endpoint in self._tried if endpoint.attempt != self._probes.frontend]
        if all(endpoint.forward.result is Result.UNTESTED for endpoint in others):
            return ""
        if self._is_other_way:
            return "No endpoint answers at its own address. A policy can allow only the way through the Service."
        answering = sum(endpoint.forward.result in (Result.WORKS, Result.ERRORS) for endpoint in self._tried)
        text = f"Endpoints that answer at their own address: {answering} of {len(self._tried)}."
        if self._failed:
            text += f" Failed: {first_names([endpoint.name for endpoint in self._failed], _MAX_NAMED)}."
        if untried := len(self._paths) - len(self._tried):
            text += f" {untried} more were not tried: too many, or not addresses of the cluster."
        return text

    def _about_sizes(self) -> str:
        sizes = {endpoint: endpoint.largest for endpoint in self._tried if endpoint.largest is not None}
        if not sizes or any(endpoint.vanished for endpoint in self._tried):
            return ""
        if any(endpoint.forward.large is Result.UNTESTED for endpoint in sizes):
            return "Full-sized packets were not tested, because echo requests get no reply."
        way = "in both directions" if all(endpoint.has_way_back for endpoint in sizes) else "from the source"
        tested = first_names([endpoint.name for endpoint in sizes], _MAX_NAMED)
        return f"Packets of {min(sizes.values())} bytes pass {way} for {tested}."


def _named(label: str, findings: Mapping[Finding, set[str]]) -> Iterator[tuple[str, str]]:
    for finding, nodes in list(findings.items())[:_MAX_NAMED]:
        yield label, f"{min(nodes)}: {finding.evidence} ({finding.code})"
    if len(findings) > _MAX_NAMED:
        yield label, f"{len(findings) - _MAX_NAMED} more of these"


def _by_endpoint(question: Question, paths: Sequence[Path]) -> dict[str, list[Path]]:
    by_endpoint: dict[str, list[Path]] = {}
    for path in paths:
        for target in {visit.target for visit in path.visits}.intersection(question.endpoints):
            by_endpoint.setdefault(target, []).append(path)
    return by_endpoint
