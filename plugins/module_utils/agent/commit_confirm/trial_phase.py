# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Repeats the trials of a guarded node after its write, for the controller or for the node itself.

Servers limit new connections. So the one that comes second uses the results of the first.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from functools import partial

from ...expectations.results import as_json, from_json
from ...expectations.trials.decision import failing_services, why_broken, without_ended_pods
from ...expectations.trials.records import ExpectedTrial, TrialPhase, TrialSet
from ...expectations.trials.sending import later_trials
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.process import run_detached
from ...sender.source import Source
from ...state_dir import StateDir, WriteError
from . import own_trials
from .own_trials import OwnTrials

#: Seconds that a turn can take besides its connections, to wait for the follower and for its lock.
_FOLLOWER_SECONDS = 150


def repeat(order: TrialSet, phase: str) -> TrialSet:
    """Return the result of ``later_trials``, with other pods of this node in place of those that have ended."""
    return later_trials(order, phase, partial(_substitutes, order))


def _substitutes(order: TrialSet, trials: Sequence[ExpectedTrial], cleanup: ExitStack) -> list[list[Source]]:
    # A phase under the guard rarely needs this code.
    from ...expectations.trials.clients import NodeClients
    from ...node_state.from_kernel import KernelState
    return list(map(NodeClients(KernelState(read_only=True), order, cleanup).like_source_of, trials))


def _excused(state_dir: StateDir, order: TrialSet) -> TrialSet:
    services = failing_services([order])
    if not services:
        return order
    from .followed_endpoints import remaining_endpoints
    return without_ended_pods(order, remaining_endpoints(state_dir, services))


def decide_alone(state_dir: StateDir, own: OwnTrials, check_guard: Callable[[], None]) -> str:
    """Return why the node must roll back; an empty text if it must not. Needs the turn. Raises ``NetfilterError``.

    ``check_guard``: raises an exception if the guard has ended.
    """
    trials = list(own.order.trials)
    if not own.is_complete:
        independent = own.order._replace(trials=[trials[position] for position in own.independent])
        for position, trial in zip(own.independent, repeat(independent, TrialPhase.AFTER).trials):
            trials[position] = trial
    order = _excused(state_dir, own.order._replace(trials=trials))
    check_guard()
    reason = why_broken([own._replace(order=order)])
    # A full disk must not prevent the rollback.
    with suppress(WriteError):
        own_trials.store(state_dir, own._replace(order=order._replace(is_undone=bool(reason))))
    return reason


def try_for_controller(state_dir: StateDir, run_id: str, order: TrialSet, has_probes: bool,
                       is_only_writer: bool) -> TrialSet:
    """Return an order with its results after the write, and leave these to the guard. Raises ``NetfilterError``.

    The controller asks when all nodes of the batch are written. What this node has tried before may be older than the
    write of another one, so it counts only with ``is_only_writer``.

    The connections are opened by a process of its own, which goes on if the controller and its session end or freeze.
    """
    seconds = order.seconds + _FOLLOWER_SECONDS
    read_end, write_end = os.pipe()

    def answer() -> None:
        try:
            with own_trials.turn(state_dir, seconds):
                reply = {"order": as_json(_completed(state_dir, run_id, order, has_probes, is_only_writer))}
        except Exception as error:
            reply = {"error": str(error) if isinstance(error, NetfilterError) else repr(error)}
        with os.fdopen(write_end, "w", encoding="utf-8") as writer:
            json.dump(reply, writer)

    with os.fdopen(read_end, encoding="utf-8") as reader:
        try:
            run_detached(answer, 2 * seconds, [write_end])
        finally:
            os.close(write_end)
        try:
            result = json.load(reader)
        except ValueError:
            raise NetfilterError("the process that opens them has ended without a result") from None
    if "error" in result:
        raise NetfilterError(result["error"])
    return TrialSet(*from_json(result["order"]))


def _completed(state_dir: StateDir, run_id: str, order: TrialSet, has_probes: bool, is_only_writer: bool) -> TrialSet:
    own = own_trials.read(state_dir, run_id)
    if own is None:
        return repeat(order, TrialPhase.AFTER)
    if own.order.is_undone:
        # New connections would meet the old rules.
        return own.order

    def is_settled(trial: ExpectedTrial) -> bool:
        if not is_only_writer:
            return False
        # A probe can change the node or its pods, and the connections follow the probes.
        return trial.after is not None and not trial.after.gap and (trial.target.is_sensitive or not has_probes)

    trials = [known if is_settled(known) else due for due, known in zip(order.trials, own.order.trials)]
    order = _excused(state_dir, repeat(order._replace(trials=trials), TrialPhase.AFTER))
    with suppress(WriteError):
        own_trials.store(state_dir, own._replace(order=order, is_complete=True))
    return order
