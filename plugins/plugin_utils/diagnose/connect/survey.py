# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Leads the nodes through the rounds of ``nodenet_connect``. A healthy cluster needs only the first.

A failed connection is not always an outage: a policy may deny it, or the pod may just have stopped. So:

1. The source node tries pairs of pods that its own policies allow.
2. If none to a node has worked, that node evaluates its rules too, and checks that its pods answer locally.
3. The source node tries the pairs that both nodes allow.
4. If these fail too, the target node repeats its check.
5. Further rounds follow a sample of the failures.

A connection that fails beside one that works goes through the same steps: see ``retries.py``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils.cluster.workloads import Pod
from ....module_utils.diagnosis.summary import Fact, Summary
from ....module_utils.kube_proxy.objects.cluster import read_cluster
from ....module_utils.kube_proxy.versions import PROXY_VERSIONS
from ....module_utils.probes.model import ARRIVED, LOST, ProbeRequest, ProbeResponse, Trial
from ....module_utils.probes.trials import NO_POD
from ....module_utils.sender.attempts import Connection
from ..across.unverified_paths import UnverifiedPathsByNode
from .addresses import OwnAddresses, enabled_pools
from .evidence import Checked, Evidence
from .judge import judge_connection
from .measurement import LOSSES, MEASURED, NOT_MEASURED, TO_SERVICE, Measurement, PlacedLoss, Result
from .retries import Retry
from .sample import Failure, Sample
from .targets import Route, choose_routes, service_routes

#: Seconds to wait for a reply in each round: trial, check, trial, check. TCP repeats its first packet after one.
SECONDS = (1.5, 1.5, 2.5, 1.5)
#: How many connections of other nodes one node traces.
_MOST_INCOMING = 150


class Survey:
    """Call :meth:`next_requests` and :meth:`receive` in turn, until there is no request."""

    def __init__(self, items: Sequence[Any], pods: Sequence[Pod], nodes: Collection[str],
                 seconds: Sequence[float] = SECONDS, unverified_paths: UnverifiedPathsByNode | None = None) -> None:
        """``nodes``: those of this run. Raises ``ObjectError``."""
        cluster = read_cluster(items, list(PROXY_VERSIONS.values())[-1])
        own = OwnAddresses(cluster.nodes, enabled_pools(items), pods)
        self._networks = {node: own.pod_networks(node) for node in nodes if node in cluster.nodes}
        #: Why a node takes no further part.
        self._problems = {node: f"{NO_POD}, as far as Pods, pod CIDRs and pools tell" if node in cluster.nodes else
                          "the cluster has no Node of this name"
                          for node in nodes if not self._networks.get(node)}
        self._evidence = [Evidence(route)
                          for route in choose_routes(cluster, own, self._networks.keys(), unverified_paths)]
        #: Those to a cluster IP are tried once, and followed if they fail.
        self._to_services = [(Evidence(route), Trial(route.connections, is_for_service=True, from_node=from_node))
                             for route in service_routes(cluster, own, self._networks.keys())
                             for from_node in (False, True)]
        self._nodes = cluster.nodes
        #: By node and address. If Pods were read, a source without a title is starting, ending or left over.
        self._pods = {(pod.node, address): "" if pod.is_terminating else pod.title
                      for pod in pods for address in pod.addresses}
        self._retries: list[Retry] = []
        self._sample: Sample | None = None
        self._seconds, self._round = seconds, -1
        self._trials: dict[str, list[tuple[Evidence | Retry, Trial]]] = {}
        self._incoming: dict[str, dict[Connection, None]] = {}
        self._asking: list[Evidence | Retry] = []

    def next_requests(self) -> dict[str, ProbeRequest]:
        """Return the requests of the next round by node; none if all is done."""
        while self._round + 1 < len(self._seconds):
            self._round += 1
            self._trials, self._incoming, self._asking = {}, {}, []
            if self._round % 2:
                self._plan_checks()
            else:
                self._plan_trials()
            if self._trials or self._incoming:
                return {node: ProbeRequest([trial for _evidence, trial in self._trials.get(node, ())],
                                           list(self._incoming.get(node, ())), self._networks[node],
                                           self._seconds[self._round]) for node in (*self._trials, *self._incoming)}
        if self._sample is None:
            self._sample = Sample(list(self._failures()), self._nodes)
            self._sample.pursuit.problems.update((node, "not in this run") for node in self._nodes
                                                 if not self._takes_part(node))
        requests = self._sample.pursuit.next_requests()
        return {node: request for node, request in requests.items() if self._takes_part(node)}

    def _failures(self) -> Iterator[Failure]:
        for evidence in self._evidence:
            if connection := evidence.failed_connection:
                yield self._failure(evidence.route, connection)
        # One connection stands for all those of a pod that is the only one to fail.
        lasting: dict[tuple[str, str, str], Retry] = {}
        for retry in self._retries:
            if retry.keeps_failing:
                source, target = retry.connection.source, "" if retry.works_for_others else retry.connection.target
                lasting.setdefault((retry.route.node, source, target), retry)
        yield from (Failure(retry.route, retry.connection, retry) for retry in lasting.values())
        for evidence, _trial in self._to_services:
            for attempt in evidence.attempts:
                keys = {(evidence.route.node, attempt.connection.source, target)
                        for target in ("", attempt.connection.target)}
                if attempt.outcome in LOST and keys.isdisjoint(lasting):
                    yield self._failure(evidence.route, attempt.connection)

    def _failure(self, route: Route, connection: Connection) -> Failure:
        return Failure(route, connection, is_from_pod=bool(self._title(route.node, connection.source)))

    def _title(self, node: str, source: str) -> str:
        """Return the running pod that has an address; without Pods, the address itself."""
        return self._pods.get((node, source), "") if self._pods else source

    def _single_failures(self) -> Iterator[Retry]:
        """Yield the lost connections of the first round that no second trial of their route repeats."""
        working = [evidence for evidence in self._evidence
                   if any(attempt.outcome in ARRIVED for attempt in evidence.attempts)]
        for evidence in (*working, *(evidence for evidence, _trial in self._to_services)):
            failed = {leaving.connection: leaving for trial in evidence.trials for leaving in trial.failed}
            for connection, leaving in failed.items():
                if title := self._title(evidence.route.node, connection.source):
                    yield Retry(evidence.route, leaving, f"the pod {title}")

    def _takes_part(self, node: str) -> bool:
        return node in self._networks and node not in self._problems

    def _plan_trials(self) -> None:
        for evidence in self._evidence:
            if self._takes_part(evidence.route.node) and (trial := evidence.next_trial()):
                self._trials.setdefault(evidence.route.node, []).append((evidence, trial))
        for evidence, trial in self._to_services:
            if self._round == 0 and self._takes_part(evidence.route.node):
                self._trials.setdefault(evidence.route.node, []).append((evidence, trial))
        for retry in self._retries:
            if self._takes_part(retry.route.node) and (trials := retry.next_trials()):
                self._trials.setdefault(retry.route.node, []).extend((retry, trial) for trial in trials)

    def _plan_checks(self) -> None:
        if self._round == 1:
            self._retries = list(self._single_failures())
        # All nodes can have questions about the DNS, so these come last.
        asking: list[Evidence | Retry] = [*self._evidence, *self._retries]
        for evidence in sorted(asking, key=lambda evidence: not evidence.route.peer):
            questions = evidence.questions()
            if questions:
                self._asking.append(evidence)
            for node, connection in questions:
                if self._takes_part(node) and len(self._incoming.setdefault(node, {})) < _MOST_INCOMING:
                    self._incoming[node][connection] = None

    def receive(self, responses: Mapping[str, ProbeResponse | str]) -> None:
        """Take the response of each node that had a request, or the reason why there is none."""
        if self._sample:
            self._sample.pursuit.receive(responses)
            return
        self._problems.update((node, reason) for node, reason in responses.items() if isinstance(reason, str))
        answered = {node: response for node, response in responses.items() if not isinstance(response, str)}
        for node, response in answered.items():
            for (evidence, _trial), result in zip(self._trials.get(node, ()), response.trials):
                evidence.trials.append(result)
        checked = Checked(
            {(node, prediction.connection): prediction for node in answered for prediction in answered[node].incoming},
            frozenset((node, target) for node in answered for target in answered[node].dead))
        for evidence in self._asking:
            evidence.checks.append(checked)

    def summaries(self) -> dict[str, Summary]:
        """Return the results by node, as topics of its summary."""
        groups: dict[tuple[str, str], list[Evidence]] = {}
        for evidence in self._evidence:
            if evidence.trials and evidence.trials[0].problem != NO_POD:
                groups.setdefault((evidence.route.node, evidence.route.family), []).append(evidence)
        by_route = {evidence.route[:3]: evidence for evidence in self._evidence}
        summaries: dict[str, Summary] = {}
        for (node, family), group in groups.items():
            Fact(MEASURED, [measured._asdict() for measured in _measurements(group, by_route)]).add_to(
                summaries.setdefault(node, {}), family)
        with_routes = {evidence.route.node for evidence in self._evidence}
        for node in {*self._networks, *self._problems} - summaries.keys():
            reason = NO_POD if node in with_routes else "no other node has a pod that is a ready TCP endpoint"
            summaries[node] = not_measured(self._problems.get(node, reason))
        for route, topic, entry in self._further_results():
            summaries[route.node].setdefault(topic, {}).setdefault(route.family, []).append(entry._asdict())
        return summaries

    def _further_results(self) -> Iterator[tuple[Route, str, Measurement | PlacedLoss]]:
        results, of_pods = {}, {}
        for failure, placed in self._sample.results() if self._sample else ():
            result = results[failure.route.node, failure.connection] = placed.result if placed else Result.WORKS
            if failure.retry and failure.retry.works_for_others:
                of_pods[failure.route.node, failure.connection.source] = result
            if placed:
                yield failure.route, LOSSES, placed
        for evidence, _trial in self._to_services:
            for attempt in evidence.attempts:
                measured = judge_connection(attempt)
                if measured.result is Result.PROBABLY_FAILS:
                    of_pod = of_pods.get((evidence.route.node, attempt.connection.source), Result.UNCLEAR)
                    measured = measured._replace(result=results.get((evidence.route.node, attempt.connection), of_pod))
                yield evidence.route, TO_SERVICE, measured


def not_measured(reason: str) -> Summary:
    """Return the topic of a node that has tried nothing."""
    summary: Summary = {}
    Fact(NOT_MEASURED, reason).add_to(summary)
    return summary


def _measurements(group: Sequence[Evidence], by_route: Mapping[tuple[str, str, str], Evidence]) -> list[Measurement]:
    """Return the results of one node in one family. Policies of others rarely cut it off from all, even the DNS."""
    results = [evidence.measurement(by_route.get((evidence.route.peer, evidence.route.family, evidence.route.node)))
               for evidence in group]
    if any(measured.result == Result.WORKS for measured in results) or all(evidence.route.peer for evidence in group):
        return results
    is_cut_off = all(evidence.is_unexplained for evidence in group)
    return [measured._replace(result=Result.PROBABLY_FAILS) if is_cut_off and measured.result == Result.UNCLEAR
            else measured for measured in results]
