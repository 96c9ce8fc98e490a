# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits one node while the cluster changes: decides how often to run the module, and which result counts.

The node compares its rules with the changes that were known when the request was sent. The controller only checks the
few services that have changed since.

That quick check can fail for a healthy node, but never accepts wrong rules. If it fails, the node compares exactly:

    run  controller                                node
     1   the changes so far --------------------->  reads its state, and compares
         quick check <----------------------------  the rules that did not match
     2   "keep the state" ----------------------->  reads again
         keeps it packed <------------------------  its whole state
     3   that state, and all changes until then ->  compares exactly
    4, 5 as 2 and 3. A difference counts only if both states have it

The audit ends as soon as the node matches. A healthy node needs one run. It usually needs two or three if something
other than a service changes during the read, or more than 500 services do.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from ....module_utils.audit.changes import LIST, LogEntry, service_of
from ....module_utils.audit.unmatched import Unmatched
from ....module_utils.commands.node_audit import AuditRequest, AuditResponse
from .recent import RecentChanges

#: Seconds by which a node can learn of a change earlier than the controller.
_AHEAD = 1.0

Ask = Callable[[AuditRequest], AuditResponse]


class Outcome(NamedTuple):
    """The results by module, and all input that they follow from."""

    modules: dict[str, dict[str, Any]]
    #: It has the states of the node if the first request had ``keep_state``.
    request: AuditRequest


def audit_once(request: AuditRequest, ask: Ask) -> Outcome:
    """Audit a node without a log of changes. ``ask`` runs the module on the node."""
    response = ask(request)
    return Outcome(response["modules"], request._replace(states=[response["state"]]))


def audit_with_changes(request: AuditRequest, ask: Ask, recent: RecentChanges, tolerance: float) -> Outcome:
    """Audit a node with the states that the cluster had from ``tolerance`` seconds before a read until just after it.

    If later changes do not explain what the node has found, it is read again and returns its state. The next run gives
    that state back to it, with all changes up to the end of the read. Differences count when two such reads have them,
    because one can fall between the updates of two tables.
    """
    log, collects, problem = recent.log, request.keep_state, ""
    #: The last state that has differed, and its start.
    states: list[bytes] = []
    starts: list[float] = []
    while True:
        log.refresh()
        start, known = time.monotonic() - tolerance, len(log.changes)
        request = request._replace(snapshot=log.sha256, changes=recent.parts(), starts=[start])
        response = ask(request)
        end = time.monotonic() + _AHEAD
        outcome = Outcome(response["modules"], request._replace(states=[response["state"]]))
        matched = outcome._replace(modules={**response["modules"], **response["if_matched"]})
        log.refresh()
        # An archive needs the very changes that have decided the audit.
        if not response["alarms"] and (
                not response["differs"] or (not collects and _is_settled(response, log.changes, known, start))):
            return matched
        problem = problem or log.wait_for(end)
        # Before the start of the log, the node may still have had a state from before the snapshot.
        is_covered = start >= log.start
        if not (recent.older or log.changes or problem):
            if is_covered:
                return outcome
        elif not collects and not (problem and response["alarms"]) and _is_settled(response, log.changes, known, start):
            return matched
        elif not request.keep_state:
            request = request._replace(keep_state=True)
        else:
            again = request._replace(changes=recent.parts(), problem=problem, keep_state=False,
                                     starts=[*starts, start], states=[*states, response["state"]])
            response = ask(again)
            if not response["differs"] or problem or states:
                return Outcome(response["modules"], again)
            if is_covered:
                states, starts = list(again.states), [start]
        # Between two lists, only time tells a kube-proxy that is stuck from one that has a state which no list had.
        has_gaps = states and any(change.how == LIST and change.time >= start for change in log.changes)
        time.sleep(tolerance if has_gaps else max(0, log.start + tolerance - time.monotonic()))


def _is_settled(response: AuditResponse, changes: Sequence[LogEntry], known: int, start: float) -> bool:
    """Return whether the changes after the first ``known`` explain all differences, and can explain no alarm."""
    if response["alarms"]:
        # A deleted object no longer tells its service.
        changed = {service_of(change.value) if change.value else "" for change in changes[known:]}
        if not changed.isdisjoint(["", *response["alarms"]]):
            return False
    if not response["differs"]:
        return True
    return response["unmatched"] is not None and Unmatched(*response["unmatched"]).match(changes, known, start)
