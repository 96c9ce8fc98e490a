# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Carries out the request of the controller on a node."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from itertools import islice
from typing import Optional

from ..node_state.from_kernel import KernelState
from ..sender.attempts import DNS, ECHO, TCP, Attempt, AttemptOutcome, Connection, family_in
from ..sender.packets import attempt
from ..sender.pods import find_pods, find_sources, not_found
from ..sender.source import Source
from .model import (
    ARRIVED,
    LOST,
    TRIES,
    Expectation,
    Prediction,
    ProbeRequest,
    ProbeResponse,
    SizeOutcome,
    Sizes,
    Trial,
    TrialResult,
)
from .prediction import Predictor
from .resolver import resolve
from .retrace import retrace
from .series import RATE_LIMIT_HINT, has_stopped_working, spread
from .sizes import try_echo, try_sizes
from .watcher import fetch_report, start_watcher

#: The limits of one trial: connections that are opened, that are traced, and that are returned as alternatives.
MOST_ATTEMPTS, _MOST_TRACED, _MOST_ALTERNATIVES = 3, 48, 12
_THREADS = 32
#: After one second, TCP would send a tagged request again, and perhaps to another endpoint.
_TCP_SECONDS = 0.9
NO_POD = "the node has no pod to connect from"
#: Opens the connection of a prediction. Returns None if the pod was deleted meanwhile.
_Send = Callable[[Source, Prediction], Optional[Attempt]]


def run_request(request: ProbeRequest) -> ProbeResponse:
    """Return what has happened. Raises ``NetfilterError``."""
    if request.watch:
        start_watcher(request.watch, request.uids)
        return ProbeResponse()
    if request.tagged:
        return ProbeResponse(_run_tagged(request))
    if request.fetch:
        return ProbeResponse(report=fetch_report(request.fetch))
    if request.query:
        return ProbeResponse(resolution=resolve(request.query, request.uids, request.duration))
    predictor = Predictor(KernelState(read_only=True))
    if request.lost:
        return ProbeResponse(incoming=retrace(request.lost, predictor, request.uids))
    if request.traced:
        return ProbeResponse(incoming=[predictor.predict(connection, True) for connection in request.traced])
    return _run_trials(request, predictor)


def _run_trials(request: ProbeRequest, predictor: Predictor) -> ProbeResponse:
    with ExitStack() as cleanup, ThreadPoolExecutor(_THREADS) as threads:
        if not request.pod_networks and not request.incoming:
            given = {connection.source for trial in request.trials for connection in trial.connections}
            sources = {source.address: source for source in find_sources(sorted(given), cleanup, request.uids)}
            return ProbeResponse(list(threads.map(partial(_run_given, sources, request.seconds), request.trials)))
        pods = find_pods(request.pod_networks, cleanup)
        targets = sorted({connection._replace(source="") for connection in request.incoming
                          if connection.protocol != ECHO})
        alive = threads.map(partial(_is_alive, request.seconds), targets)
        return ProbeResponse(
            list(threads.map(partial(_run_chosen, pods, predictor, request.seconds), request.trials)),
            [_with_rules_of(pods, connection.address, predictor.predict(connection))
             for connection in request.incoming],
            [target.target for target, is_alive in zip(targets, alive) if not is_alive])


def _run_tagged(request: ProbeRequest) -> list[TrialResult]:
    with ExitStack() as cleanup, ThreadPoolExecutor(_THREADS) as threads:
        given = sorted({connection.source for _tag, connection in request.tagged})
        sources, results = {source.address: source for source in find_sources(given, cleanup, request.uids)}, []
        for tag, connection in spread(request.tagged, request.duration):
            seconds = _TCP_SECONDS if connection.protocol == TCP else request.seconds
            results.append(threads.submit(_run_given, sources, seconds, Trial([connection]), tag))
        return [result.result() for result in results]


def _run_to_service(pods: Sequence[Source], predictor: Predictor, seconds: float, trial: Trial,
                    send: _Send) -> TrialResult:
    """Try one connection to a cluster IP: from the node, or from a pod that no policy of this node keeps from it."""
    if trial.from_node:
        return _run_given({"": Source("")}, seconds, trial)
    for source, connection in islice(_pairs(pods, trial.connections), _MOST_ALTERNATIVES):
        if source.is_used_for(connection):
            prediction = _with_rules_of(pods, source.address, predictor.predict(connection, True))
            if prediction.outcome != Expectation.DENIED:
                return TrialResult(list(filter(None, [send(source, prediction)])))
    return TrialResult((), problem=NO_POD)


def _is_alive(seconds: float, connection: Connection) -> bool:
    """Return whether a pod answers its own node, as it answers the probes of the kubelet."""
    try:
        return attempt(connection, seconds, in_pod=False).outcome in ARRIVED
    except OSError:
        return False


def _run_given(sources: dict[str, Source], seconds: float, trial: Trial, tag: int = 0) -> TrialResult:
    """Try the only connection of a trial."""
    [connection] = trial.connections
    source = sources.get(connection.source)
    if source is None:
        return TrialResult((), problem=not_found(connection.source))
    try:
        if connection.protocol == ECHO and not tag:
            return TrialResult((), sizes=source.run(partial(try_sizes, connection, seconds / 3)))
        tried = source.run(partial(_send, connection, seconds, source.namespace is not None, tag))
    except OSError as error:
        return TrialResult((), problem=f"no socket could be opened at {source.address}: {error}")
    # Echo requests have the pod's address, so they can take another way than a connection with another source.
    with_sizes = trial.with_sizes and (source.namespace is None or source.is_used_for(connection))
    return TrialResult([tried], sizes=_sizes(source, tried, seconds) if with_sizes else None)


def _send(connection: Connection, seconds: float, in_pod: bool, tag: int) -> Attempt:
    start = time.time() if tag else 0
    if connection.protocol == ECHO:
        return try_echo(connection, seconds, tag)._replace(time=start)
    return attempt(connection, seconds, in_pod, tag, binds=not in_pod)._replace(time=start)


def _run_chosen(pods: Sequence[Source], predictor: Predictor, seconds: float, trial: Trial) -> TrialResult:
    """Run a trial whose sources this node chooses."""
    failed = []

    def send(source: Source, prediction: Prediction) -> Attempt | None:
        tried = _attempt_from(source, prediction.connection, seconds)
        if tried and tried.outcome in LOST and not source.is_abandoned:
            failed.append(prediction)
        return tried

    run = _run_to_service if trial.is_for_service else _run_predicted
    sources = [pod for pod in pods if pod.address != trial.other_than]
    return run(sources, predictor, seconds, trial, send)._replace(failed=failed)


def _run_predicted(pods: Sequence[Source], predictor: Predictor, seconds: float, trial: Trial,
                   send: _Send) -> TrialResult:
    """Try the connections that this node lets pass. If none arrives, also return some that were not tried."""
    attempts: list[Attempt] = []
    predictions: list[Prediction] = []
    untried: list[tuple[Source, Prediction]] = []
    behind_proxies = set()
    without_echo: TrialResult | None = None
    for source, connection in islice(_pairs(pods, trial.connections), _MOST_TRACED):
        if source in behind_proxies or not source.is_used_for(connection):
            continue
        prediction = _with_rules_of(pods, source.address, predictor.predict(connection))
        predictions.append(prediction)
        if prediction.outcome not in (Expectation.PASSES, Expectation.OPEN):
            if prediction.outcome not in (Expectation.DENIED, Expectation.DIVERTED):
                untried.append((source, prediction))
        elif len(attempts) < MOST_ATTEMPTS and (tried := send(source, prediction)):
            attempts.append(tried)
            if tried.outcome in ARRIVED:
                sizes = _sizes(source, tried, seconds) if trial.with_sizes else None
                if not sizes or sizes.outcome != SizeOutcome.NO_ECHO:
                    return TrialResult([tried], [prediction], sizes)
                # A policy that names ports also denies ICMP, but perhaps not for the next pair.
                without_echo = without_echo or TrialResult([tried], [prediction], sizes)
            if tried.outcome == AttemptOutcome.INTERCEPTED:
                behind_proxies.add(source)
        hopeful = sum(prediction.outcome in (Expectation.PASSES, Expectation.OPEN) for prediction in predictions)
        if hopeful >= _MOST_ALTERNATIVES:
            break
    if without_echo:
        return without_echo
    # What a firewall is expected to stop is tried once, to have a measurement beside the prediction.
    if untried and not attempts and (tried := send(*untried[0])):
        attempts.append(tried)
    return TrialResult(attempts, predictions, problem="" if predictions else NO_POD)


def _pairs(pods: Sequence[Source], connections: Sequence[Connection]) -> Iterator[tuple[Source, Connection]]:
    """Yield each connection with each of its sources. Both change in each step, so one bad pod costs one attempt."""
    sources = [[pod for pod in pods if family_in(pod.address) == family_in(connection.address)
                and connection.source in ("", pod.address)] for connection in connections]
    for turn in range(max(map(len, sources), default=0)):
        for position, (connection, own) in enumerate(zip(connections, sources)):
            # Pods with rules of their own come last.
            plain = sum(not pod.has_own_rules for pod in own)
            if turn < len(own):
                source = own[(turn + position) % plain if turn < plain else turn]
                yield source, connection._replace(source=source.address)


def _attempt_from(source: Source, connection: Connection, seconds: float) -> Attempt | None:
    """Return None if the pod was deleted meanwhile."""
    try:
        tried = source.run(partial(attempt, connection, seconds, in_pod=True))
        if connection.protocol == DNS and tried.outcome == AttemptOutcome.ANSWERED:
            tried = source.run(partial(_with_more_queries, tried, seconds))
    except OSError:
        return None
    return tried if tried.outcome not in LOST or source.is_used_for(connection) else None


def _with_more_queries(first: Attempt, seconds: float) -> Attempt:
    """Return what all queries show together. One answer proves little, because each query can reach another pod.

    ``seconds`` is the time for a reply. The queries are spread over no more than that, because each node of an audit
    occupies one of Ansible's forks meanwhile.
    """
    # The threads inherit the namespace.
    with ThreadPoolExecutor(TRIES) as threads:
        others = list(threads.map(lambda _number: attempt(first.connection, seconds, in_pod=True),
                                  spread(range(TRIES - 1), seconds)))
    lost = [other for other in others if other.outcome in LOST]
    # Any network loses a single packet now and then.
    failed = lost if len(lost) > 1 else [other for other in others if other.outcome == AttemptOutcome.SERVER_FAILURE]
    if not failed:
        return first._replace(detail=f"{TRIES - len(lost)} of {TRIES} queries got a reply, over {seconds:g} s")
    detail = f"{failed[0].detail}, for some of {TRIES} queries"
    if has_stopped_working([query.outcome == AttemptOutcome.ANSWERED for query in (first, *others)]):
        detail += f": {RATE_LIMIT_HINT}"
    return failed[0]._replace(detail=detail)


def _sizes(source: Source, tried: Attempt, seconds: float) -> Sizes | None:
    if tried.outcome in LOST:
        return None
    try:
        return source.run(partial(try_sizes, tried.connection, seconds / 3, tried.tcp_bytes))
    except OSError:
        return None


def _with_rules_of(pods: Sequence[Source], address: str, prediction: Prediction) -> Prediction:
    if prediction.outcome == Expectation.PASSES and any(pod.address == address and pod.has_own_rules for pod in pods):
        return prediction._replace(outcome=Expectation.OPEN, reason="the rules inside of the pods are not evaluated")
    return prediction
