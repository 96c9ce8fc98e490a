# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the real connections of ``nodenet_connect`` with the traced paths."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property

from ...module_utils.diagnosis import coverage
from ...module_utils.diagnosis.cause import FAILS, WORKS
from ...module_utils.finding import BROKEN, Code, Finding
from ...module_utils.messages import first_names
from ...module_utils.probes import model
from ...module_utils.probes.model import ANSWERED, ARRIVED, LOST, REFUSED, Sizes
from ..connect import measurement
from ..connect.findings import MEASURED_MTU
from ..connect.judge import judge_sizes
from .paths import Path
from .probes import Probes
from .question import Question
from .watched import Watched

ENDPOINT_FAILS = Code(
    "endpoint-fails", BROKEN, "only from `explain` with `nodenet_connect`: a real connection to an endpoint fails, "
    "although no rule is known to stop it",
    "Check that the pod runs and listens on this port, then the network between the two nodes")
_FAILURES = (*LOST, REFUSED)
_PASSED = (model.FITS, model.REDUCED)
_MAX_NAMED = 5


class Proof:
    """What the packets prove. Endpoints that no path selects do not count."""

    def __init__(self, question: Question, paths: Sequence[Path], probes: Probes) -> None:
        self._question, self._probes = question, probes
        #: By endpoint: its name for people, and the paths that lead to it.
        self._names: dict[str, str] = {}
        self._paths: dict[str, list[Path]] = {}
        for path in paths:
            for target in {visit.target for visit in path.visits}.intersection(question.endpoints):
                self._names[target] = path.endpoint or target
                self._paths.setdefault(target, []).append(path)
        self._attempts = {target: probes.attempts[target] for target in self._paths if target in probes.attempts}
        self._outcome = probes.frontend.outcome if probes.frontend else ""
        self.watched = Watched(question, paths, probes.pursuit.paths if probes.pursuit else ())
        #: The Service works, but nothing else does: a policy can tell the two apart if the node masquerades.
        self._is_other_way = self._outcome == ANSWERED and all(
            attempt.outcome in LOST for attempt in self._attempts.values())

    @property
    def has_failed(self) -> bool:
        """Whether a connection to the frontend has failed."""
        return self._outcome in _FAILURES or bool(self.watched.failed)

    @property
    def has_answered(self) -> bool:
        """Whether a connection to the frontend has worked."""
        return self._outcome == ANSWERED or bool(self.watched.answered)

    @property
    def refutes_doubts(self) -> bool:
        """Whether real connections have gone all the ways that the model takes for open or closed."""
        reached = set(self.watched.reached)
        if not self._question.source.node or not reached or len(self.watched.answered) < len(self.watched.paths):
            return False
        # Something else than an endpoint may have answered.
        return not self.has_failed and set(self._paths) <= reached <= set(self._question.endpoints)

    @property
    def working(self) -> list[str]:
        """The names of the endpoints that have answered."""
        return [self._names[target] for target, attempt in self._attempts.items() if attempt.outcome == ANSWERED]

    @cached_property
    def _failing(self) -> list[str]:
        return [target for target, attempt in self._attempts.items() if attempt.outcome in _FAILURES
                and not self._is_other_way and target not in self.watched.reached
                and any(path.status != FAILS for path in self._paths[target])]

    @property
    def failing(self) -> list[str]:
        """The names of the endpoints that fail, although the traces do not say so."""
        return [self._names[target] for target in self._failing]

    def _tcp_bytes(self, target: str) -> int:
        # Earlier echo requests can have taught the source a smaller size for the endpoint, but not for the frontend.
        return max(self._attempts[target].tcp_bytes, self._probes.frontend.tcp_bytes if self._probes.frontend else 0)

    def _vanished(self) -> Iterator[tuple[str, str, bool]]:
        """Yield each endpoint that loses large packets, a text, and whether the connections send such packets."""
        for target in self._attempts:
            for direction, results in (("to", self._probes.forward), ("from", self._probes.back)):
                result, detail = judge_sizes(results.get(target, ()), self._tcp_bytes(target),
                                             self._probes.echoes.get(target, ()))
                if result not in (measurement.WORKS, measurement.UNTESTED):
                    yield target, f"{direction} {self._names[target]}, {detail}", result != measurement.UNCLEAR
                    break

    @property
    def loses_large_packets(self) -> bool:
        """Whether full-sized packets of the connections vanish."""
        return any(is_hit for _target, _text, is_hit in self._vanished())

    def _has_way_back(self, target: str) -> bool:
        return self._node_of(target) == self._question.source.node or _outcome(self._probes.back, target) in _PASSED

    @property
    def doubt(self) -> str:
        """Why large replies may vanish; empty if there is no sign of that."""
        for target in self._attempts:
            sizes = _last(self._probes.forward, target)
            if sizes and sizes.outcome in _PASSED and self._tcp_bytes(target) > sizes.largest and (
                    not self._has_way_back(target) and _outcome(self._probes.back, target) != model.VANISHED):
                return (f"TCP uses packets of {self._tcp_bytes(target)} bytes, but the path's MTU is {sizes.largest}. "
                        f"Large replies arrive only if ICMP errors tell {self._names[target]} so, which could not be "
                        "tested from that pod")
        return ""

    @property
    def proved(self) -> set[str]:
        """The subjects of ``coverage.py`` that need no longer be named as not checked."""
        targets = [target for target, paths in self._paths.items() if any(path.status == WORKS for path in paths)]
        if not self._question.source.node and self.watched.answered:
            return {coverage.ANNOUNCEMENT}
        if self._outcome != ANSWERED:
            return set()
        subjects = set()
        if len(targets) <= 1 or all(target in self._attempts and self._attempts[target].outcome == ANSWERED
                                    for target in targets):
            subjects = {coverage.LISTENER, coverage.NETWORK_BETWEEN, coverage.BEHIND_NODE}
        # The echo requests do not pass the node whose node port is used.
        is_direct = all(len(path.visits) <= 2 for paths in self._paths.values() for path in paths) and all(
            path.visits[-1].node == self._node_of(target) for target in targets for path in self._paths[target])
        if targets and is_direct and all(_outcome(self._probes.forward, target) in _PASSED
                                         and self._has_way_back(target) for target in targets):
            return {*subjects, coverage.LARGE_PACKETS}
        return subjects

    def _node_of(self, target: str) -> str:
        endpoint = self._question.endpoints[target]
        return self._question.node_of(endpoint) or self._question.node_with(endpoint.ip)

    def findings(self) -> dict[Finding, set[str]]:
        """Return the failures that only packets have shown, each with the node of its endpoint."""
        texts = [*((ENDPOINT_FAILS, target, f"a real connection to {self._names[target]} fails: "
                    f"{self._attempts[target].detail}") for target in self._failing),
                 *((MEASURED_MTU, target, text) for target, text, is_hit in self._vanished() if is_hit)]
        return {code.finding(text, [self._question.destination.name]): {
            self._node_of(target) or self._question.source.node} for code, target, text in texts}

    def lines(self, expected: bool | None) -> Iterator[tuple[str, str]]:
        """Yield labels and texts. ``expected``: whether the traces say that all connections work, or that none does."""
        # The place of a loss says more than that an endpoint fails.
        findings = {finding: nodes for finding, nodes in self.findings().items()
                    if finding.code != ENDPOINT_FAILS.name or not self.watched.by_loss}
        for finding, nodes in list(findings.items())[:_MAX_NAMED]:
            yield "Cause", f"{min(nodes)}: {finding.evidence} ({finding.code})"
        if len(findings) > _MAX_NAMED:
            yield "Cause", f"{len(findings) - _MAX_NAMED} more of these"
        yield from (("Fix", fix) for fix in dict.fromkeys(finding.fix for finding in findings))
        yield from (("Warning", text) for _target, text, is_hit in list(self._vanished())[:_MAX_NAMED] if not is_hit)
        if self.doubt and not expected:
            yield "Warning", self.doubt
        yield "Test", self._about_frontend(expected)
        if text := self._about_endpoints():
            yield "Test", text
        if text := self._about_sizes():
            yield "Test", text
        if self._probes.pursuit:
            yield from (("Test", f"{node} has not watched: {reason}")
                        for node, reason in self._probes.pursuit.problems.items())

    def _about_frontend(self, expected: bool | None) -> str:
        if self._probes.frontend is None and self.watched.paths:
            return f"The client's connection: {self.watched.distinct[0].attempt.detail}."
        if self._probes.frontend is None:
            return f"No real connection was tried: {self._probes.problem}"
        text = f"Real connection: {self._probes.frontend.detail}."
        if self.watched.failed and self._outcome not in _FAILURES:
            return f"{text} Of {len(self.watched.paths)} that were watched, {len(self.watched.failed)} have failed."
        if self._outcome == model.IGNORED:
            return f"{text} That proves nothing, because UDP servers ignore unknown requests."
        if self._outcome == model.INTERCEPTED:
            return f"{text} That proves nothing, because a sidecar accepts each connection."
        if not self.has_failed and (self.loses_large_packets or self.doubt):
            return f"{text} A handshake has only small packets."
        if not expected and self.refutes_doubts:
            return f"{text} The packets overrule the prediction."
        if expected is None or (self.failing and not self.has_failed):
            return f"{text} Other connections can end differently."
        if (self._outcome in ARRIVED and not self.has_failed) == expected:
            return f"{text} That agrees."
        return f"{text} The cause is not in the rules of the nodes." if expected else (
            f"{text} That disagrees: the state has changed, or something else has answered, such as a sidecar, an "
            "eBPF program or a pod that is not an endpoint.")

    def _about_endpoints(self) -> str:
        attempts = [attempt for attempt in self._attempts.values() if attempt != self._probes.frontend]
        if not attempts or all(attempt.outcome in (model.IGNORED, model.INTERCEPTED) for attempt in attempts):
            return ""
        if self._is_other_way:
            return "No endpoint answers at its own address. A policy can allow only the way through the Service."
        failed = [self._names[target] for target, attempt in self._attempts.items() if attempt.outcome in _FAILURES]
        untried = len(self._paths) - len(self._attempts)
        return " ".join(filter(None, [
            f"Endpoints that answer at their own address: {len(self.working)} of {len(self._attempts)}.",
            f"Failed: {first_names(failed, _MAX_NAMED)}." if failed else "",
            f"{untried} more were not tried: too many, or not addresses of the cluster." if untried else ""]))

    def _about_sizes(self) -> str:
        forward = {target: sizes for target in self._attempts if (sizes := _last(self._probes.forward, target))}
        if not forward or any(self._vanished()):
            return ""
        passed = [sizes.largest for sizes in forward.values() if sizes.outcome in _PASSED]
        if len(passed) < len(forward):
            return "Full-sized packets were not tested, because echo requests get no reply."
        way = "in both directions" if all(map(self._has_way_back, forward)) else "from the source"
        return f"Packets of {min(passed)} bytes pass {way}."


def _last(results: Mapping[str, Sequence[Sizes]], target: str) -> Sizes | None:
    return next(reversed(results.get(target, ())), None)


def _outcome(results: Mapping[str, Sequence[Sizes]], target: str) -> str:
    sizes = _last(results, target)
    return sizes.outcome if sizes else ""
