# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs all trials of one sender, on a node or on the controller."""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from ...netfilter.errors import NetfilterError
from ...netfilter.model import IPV4
from ...sender.attempts import Connection, family_in
from ...sender.packets import AttemptObserver, open_socket
from ...sender.source import Source
from .own_flows import OwnFlows
from .records import (
    MOST_CANDIDATES,
    NO_CLIENT_LEFT,
    EntryTargets,
    ExpectedTrial,
    Tally,
    TrialPhase,
    TrialSet,
    TrialTarget,
    pod_key,
)
from .rounds import measure
from .seen_source import SeenSource

#: With those of their rounds, this many trials stay below the usual limit of 1,024 open files.
_AT_ONCE = 48
#: So many pods can take the place of a source pod that has ended, one after the other.
_MOST_SUBSTITUTES = 3
_NOT_MOVED_YET = Tally(gap="the address was on another node")
_NO_LASTING_CLIENT = Tally(gap="each of its source pods has ended during its connections")
#: Returns the running pods that could open the connections of a trial. The stack closes their namespaces.
_Substitutes = Callable[[Sequence[ExpectedTrial], ExitStack], list[list[Source]]]


def first_trials(order: TrialSet, choices: Callable[[EntryTargets, str], list[list[Source]]],
                 divide: Callable[[TrialTarget, list[Source]], list[list[Source]]] = lambda _target, pods: [pods],
                 ) -> TrialSet:
    """Return an order with its trials before the write. See ``NodeClients.choices`` and ``ChangedPods.candidates``."""
    jobs, later = [], []
    for entry in order.entries:
        for target in entry.targets:
            trial = ExpectedTrial(entry.expectation.text, target)
            if target.is_at_new_node:
                later.append(trial._replace(before=_NOT_MOVED_YET))
                continue
            trial = trial._replace(is_hopeless=target.label in order.hopeless and not target.is_moving)
            try:
                jobs += [(trial, candidates[:MOST_CANDIDATES]) for clients in choices(entry, family_in(target.address))
                         for candidates in divide(target, clients)]
            except NetfilterError as error:
                if not (order.is_optional or entry.is_built_in):
                    raise
                later.append(trial._replace(has_client=False, before=Tally(gap=str(error))))
    # The same trials must also fit into the time after the write, when some of them need more rounds.
    deadline = time.monotonic() + order.seconds / 2
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        trials = list(threads.map(lambda job: _first(job[0], job[1], deadline), jobs))
    # Nothing is reported about a built-in connection that the write cannot break, so it is not repeated.
    built_in = {entry.expectation.text for entry in order.entries if entry.is_built_in}
    trials = [trial._replace(has_client=trial.has_worked) if trial.entry in built_in else trial for trial in trials]
    return order._replace(trials=[*trials, *later])


def _first(trial: ExpectedTrial, candidates: Sequence[Source], deadline: float) -> ExpectedTrial:
    """Return the trial of the first candidate that can connect, with the next such one as its spare."""
    results: list[ExpectedTrial] = []
    working: list[ExpectedTrial] = []
    for source in candidates:
        own = _with_source(trial, source)
        # One connection shows that the spare may connect.
        sent = own._replace(target=own.target._replace(needs_search=False)) if working else own
        sent = sent._replace(is_hopeless=not working and (trial.is_hopeless or bool(results)))
        results.append(own._replace(before=_measure(sent, source, TrialPhase.BEFORE, deadline)))
        working = [result for result in results if result.has_worked]
        if len(working) == (1 if trial.target.is_sensitive else 2):
            break
    if working:
        # A pod with a sidecar would prove nothing, either.
        unfit = tuple(result.client for result in results if not result.has_worked)
        return working[0]._replace(spare=working[1].client if working[1:] else "", unfit=unfit)
    version = "IPv4" if family_in(trial.target.address) == IPV4 else "IPv6"
    return min(results, key=lambda result: bool(result.before.gap),
               default=trial._replace(has_client=False, before=Tally(gap=f"the node has no such pod with {version}")))


def _with_source(trial: ExpectedTrial, source: Source) -> ExpectedTrial:
    return trial._replace(source=source.address, namespace=_inode(source))


def later_trials(order: TrialSet, phase: str, substitutes: _Substitutes) -> TrialSet:
    """Return an order with the results after the write, or after the rollback. Raises ``NetfilterError``.

    If a source pod has ended, its spare takes its place, or else another of the ``substitutes``. A trial that already
    has its result after the write keeps it.
    """
    trials, deadline = list(order.trials), time.monotonic() + order.seconds
    due = [position for position, trial in enumerate(trials)
           if (trial.is_broken if phase == TrialPhase.AGAIN else trial.has_client and trial.after is None)]
    due.sort(key=lambda position: not trials[position].has_worked)
    tallies = _repeated([trials[position] for position in due], phase, deadline)
    for position, tally in zip(due, tallies):
        trials[position] = _with_tally(trials[position], phase, tally)
    ended = [position for position, tally in zip(due, tallies)
             if tally == NO_CLIENT_LEFT and trials[position].has_worked]
    for _turn in range(_MOST_SUBSTITUTES):
        if ended:
            ended = _substitute(trials, ended, phase, deadline, substitutes)
    for position in ended:
        if getattr(trials[position], phase) == NO_CLIENT_LEFT:
            trials[position] = _with_tally(trials[position], phase, _NO_LASTING_CLIENT)
    return order._replace(trials=trials)


def _with_tally(trial: ExpectedTrial, phase: str, tally: Tally) -> ExpectedTrial:
    return trial._replace(again=tally) if phase == TrialPhase.AGAIN else trial._replace(after=tally)


def _substitute(trials: list[ExpectedTrial], positions: Sequence[int], phase: str, deadline: float,
                substitutes: _Substitutes) -> list[int]:
    """Repeat some trials from other pods. Return the positions of those that yet another pod must repeat."""
    replaced = {}
    with ExitStack() as cleanup:
        for position, pods in zip(positions, substitutes([trials[position] for position in positions], cleanup)):
            old = trials[position]
            unfit = (*old.unfit, old.client)
            candidates = [_with_source(old._replace(unfit=unfit), pod) for pod in pods]
            candidates = [trial for trial in candidates if trial.client not in unfit]
            if candidates:
                replaced[position] = next((trial for trial in candidates if trial.client == old.spare), candidates[0])
    open_positions = []
    for (position, trial), tally in zip(replaced.items(), _repeated(list(replaced.values()), phase, deadline)):
        # A network policy can stop a pod that was not tried before the write. Its failure stands unless another works.
        is_doubtful = bool(tally.gap or not tally.worked) and trial.client != trial.spare
        if tally == NO_CLIENT_LEFT:
            trials[position] = trials[position]._replace(unfit=(*trial.unfit, trial.client))
        else:
            trials[position] = _with_tally(trial, phase, tally)
        if tally == NO_CLIENT_LEFT or is_doubtful:
            open_positions.append(position)
    return open_positions


def _repeated(trials: Sequence[ExpectedTrial], phase: str, deadline: float) -> list[Tally]:
    """Return the result of each trial; ``NO_CLIENT_LEFT`` if its source pod has ended."""
    with ExitStack() as cleanup, ThreadPoolExecutor(_AT_ONCE) as threads:
        sources = _sources(trials, cleanup)
        tallies = dict(zip(sources, threads.map(lambda trial: _measure(trial, sources[trial], phase, deadline),
                                                sources)))
    # A pod can also end while its connections wait.
    doubtful = [trial for trial, tally in tallies.items() if tally.keeps_failing or tally.gap]
    with ExitStack() as cleanup:
        ended = {*doubtful} - _sources(doubtful, cleanup).keys()
    return [NO_CLIENT_LEFT if trial in ended else tallies.get(trial, NO_CLIENT_LEFT) for trial in trials]


def _sources(trials: Sequence[ExpectedTrial], cleanup: ExitStack) -> dict[ExpectedTrial, Source]:
    """Return the clients of trials, without the pods that have ended."""
    addresses = list({trial.source for trial in trials if trial.namespace})
    pods = {}
    if addresses:
        # The controller sends, too, and has no pods.
        from ...sender.pods import find_pods

        pods = {pod_key(pod.address, _inode(pod)): pod for pod in find_pods(addresses, cleanup)}
    sources = {trial: pods.get(trial.client) if trial.namespace else Source(trial.source) for trial in trials}
    return {trial: source for trial, source in sources.items() if source}


def _inode(source: Source) -> int:
    return 0 if source.namespace is None else os.fstat(source.namespace).st_ino


def _measure(trial: ExpectedTrial, source: Source, phase: str, deadline: float) -> Tally:
    connection = trial.target.connection(trial.source, phase)
    before = trial.before if trial.has_worked else Tally()

    def run(observe: AttemptObserver) -> Tally:
        if not trial.has_worked and not _has_route(connection):
            return Tally(gap="the client has no route to it")
        return measure(connection, trial.target, source.has_own_rules, before, deadline,
                       trial.is_hopeless and not trial.has_worked, observe)

    try:
        with OwnFlows() as flows:
            if not trial.target.seen_as:
                return source.run(lambda: run(flows.note))
            seen = SeenSource(trial.target.seen_as, flows)
            tally = source.run(lambda: run(seen.note))
            return tally if tally.gap else seen.added_to(tally)
    except OSError as error:
        return Tally(gap=f"no socket could be opened: {error.strerror}")


def _has_route(connection: Connection) -> bool:
    with open_socket(connection, socket.SOCK_DGRAM) as client:
        # This sends nothing.
        return not client.connect_ex((connection.address, connection.port))
