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

from ...netfilter.model import IPV4
from ...sender.attempts import Connection, family_in
from ...sender.packets import open_socket
from ...sender.pods import Source, find_pods
from .records import EntryTargets, ExpectedTrial, Tally, TrialPhase, TrialSet
from .rounds import measure

#: With those of their rounds, this many trials stay below the usual limit of 1,024 open files.
_AT_ONCE = 48
_ENDED = Tally(gap="its source pod has ended")


def first_trials(order: TrialSet, choices: Callable[[EntryTargets, str], list[list[Source]]]) -> TrialSet:
    """Return an order with its trials before the write. ``choices``: see ``NodeClients``."""
    jobs = []
    for entry in order.entries:
        for target in entry.targets:
            trial = ExpectedTrial(entry.expectation.text, target)
            jobs += [(trial, candidates) for candidates in choices(entry, family_in(target.address))]
    # The same trials must also fit into the time after the write, when some of them need more rounds.
    deadline = time.monotonic() + order.seconds / 2
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        return order._replace(trials=list(threads.map(lambda job: _first(job[0], job[1], deadline), jobs)))


def _first(trial: ExpectedTrial, candidates: Sequence[Source], deadline: float) -> ExpectedTrial:
    results = []
    for source in candidates:
        own = trial._replace(source=source.address, namespace=_inode(source))
        own = own._replace(before=_measure(own, source, TrialPhase.BEFORE, deadline))
        if own.has_worked:
            return own
        results.append(own)
    version = "IPv4" if family_in(trial.target.address) == IPV4 else "IPv6"
    return min(results, key=lambda result: bool(result.before.gap),
               default=trial._replace(has_client=False, before=Tally(gap=f"the node has no such pod with {version}")))


def later_trials(order: TrialSet, phase: str) -> TrialSet:
    """Return an order with the results after the write, or after the rollback. Raises ``NetfilterError``."""
    due = [trial for trial in order.trials if (trial.is_broken if phase == TrialPhase.AGAIN else trial.has_client)]
    due.sort(key=lambda trial: not trial.has_worked)
    with ExitStack() as cleanup, ThreadPoolExecutor(_AT_ONCE) as threads:
        sources, deadline = _sources(due, cleanup), time.monotonic() + order.seconds
        tallies = dict(zip(sources, threads.map(lambda trial: _measure(trial, sources[trial], phase, deadline),
                                                sources)))
    # A pod can also end while its connections wait.
    doubtful = [trial for trial, tally in tallies.items() if tally.keeps_failing or tally.is_unfinished]
    with ExitStack() as cleanup:
        ended = ({*due} - sources.keys()) | ({*doubtful} - _sources(doubtful, cleanup).keys())
    tallies.update(dict.fromkeys(ended, _ENDED))
    return order._replace(trials=[trial._replace(again=tallies.get(trial)) if phase == TrialPhase.AGAIN
                                  else trial._replace(after=tallies.get(trial)) for trial in order.trials])


def _sources(trials: Sequence[ExpectedTrial], cleanup: ExitStack) -> dict[ExpectedTrial, Source]:
    """Return the clients of trials, without the pods that have ended."""
    addresses = list({trial.source for trial in trials if trial.namespace})
    pods = {(pod.address, _inode(pod)): pod for pod in find_pods(addresses, cleanup)} if addresses else {}
    sources = {trial: pods.get((trial.source, trial.namespace)) if trial.namespace else Source(trial.source)
               for trial in trials}
    return {trial: source for trial, source in sources.items() if source}


def _inode(source: Source) -> int:
    return 0 if source.namespace is None else os.fstat(source.namespace).st_ino


def _measure(trial: ExpectedTrial, source: Source, phase: str, deadline: float) -> Tally:
    connection = trial.target.connection(trial.source, phase)

    def run() -> Tally:
        if not trial.has_worked and not _has_route(connection):
            return Tally(gap="the client has no route to it")
        return measure(connection, trial.target, source.has_own_rules, trial.has_worked, deadline)

    try:
        return source.run(run)
    except OSError as error:
        return Tally(gap=f"no socket could be opened: {error.strerror}", is_unfinished=True)


def _has_route(connection: Connection) -> bool:
    with open_socket(connection, socket.SOCK_DGRAM) as client:
        # This sends nothing.
        return not client.connect_ex((connection.address, connection.port))
