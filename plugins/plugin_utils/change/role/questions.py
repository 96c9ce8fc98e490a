# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the conditions, loops and names of the role's tasks ask, through the lookup ``_conductor``.

Ansible evaluates them for each host, and also in its main process. So an answer must be the same until the task ends.
Each function gets the variables of the task first.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ..conductor.rounds import begin_round, share_senders
from ..conductor.transaction import next_round
from ..journal.entries import current_entries
from ..journal.records import BatchStep
from ..look.host_record import HostRecord
from ..records.store import ReviewStore
from ..write.running_batch import running_batch
from ..write.trials.steps import choose_senders
from .rollout import lacks_canary
from .source_moves import shares, source_items

_Variables = Mapping[str, Any]
_TITLES = {BatchStep.CONFIRM: "Confirm a node whose floating IP has moved to another one", BatchStep.UNDO: "Roll back",
           BatchStep.TAKE_BACK: "Take back a node whose floating IP has not arrived on the other one"}


def _after_look(_variables: _Variables, look: Mapping[str, Any]) -> str:
    """Return the file of tasks that follows this result of a look; an empty text if the role ends."""
    looks = ReviewStore.read().looks_of(look.get("review", ""))
    if not (looks.needs_verdict or look.get("is_joined") or look.get("waits")):
        return ""
    return "new_nodes.yml" if looks.has_waiting else "judge.yml"


def _is_outdated(variables: _Variables, review: str) -> bool:
    """Return whether the look of a host has ended with old addresses of another one."""
    if not ReviewStore.read().looks_of(review).has_new_addresses:
        return False
    record = HostRecord.read(str(variables["inventory_hostname"]))
    return record.uses_kept_hosts and not record.error


def _has_unjoined(_variables: _Variables, review: str) -> bool:
    return ReviewStore.read().looks_of(review).has_unjoined


def _batches(variables: _Variables, review: str, of_canary: bool) -> dict[str, list[dict[str, Any]]]:
    """Return the batches whose tasks each host runs."""
    use = ReviewStore.read().use(review)
    by_host: dict[str, list[dict[str, Any]]] = {}
    hosts: list[str] = []
    for batch in use.batches if use else ():
        if batch.is_canary == of_canary:
            for host in (hosts := [*batch.hosts, *batch.helpers]):
                by_host.setdefault(host, []).append(batch._asdict())
    for host, item in source_items(variables, review, of_canary, hosts).items():
        items = by_host.setdefault(host, [])
        items.insert(0 if of_canary else len(items), item)
    return by_host


def _lacks_canary(_variables: _Variables, review: str) -> bool:
    use = ReviewStore.read().use(review)
    return bool(use and lacks_canary(use))


def _senders(variables: _Variables, step: str) -> dict[str, list[str]]:
    """Begin a round of trials if it is due, and return the result of ``share_senders``."""
    batch, remaining = running_batch(), set(map(str, variables["ansible_play_hosts"]))

    def choose(_step: BatchStep) -> None:
        settings = HostRecord.read(batch.senders[0]).settings
        assert settings, "each host of a batch has been read"
        choose_senders(settings, remaining)

    steps = [BatchStep.CHOOSE_SENDERS] if step == BatchStep.TRY_BEFORE else []
    begun = begin_round(step, [*steps, BatchStep(step)], choose)
    # Only the hosts of the batch run finish.yml.
    running = list(batch.members) if step == BatchStep.TRY_AGAIN else [*batch.members, *batch.begun.helpers]
    return share_senders(begun.hosts if begun else (), batch.members, [host for host in running if host in remaining])


def _probing(_variables: _Variables) -> list[str]:
    """Begin the round of the probes if it is due, and return its hosts."""
    begun = begin_round(BatchStep.PROBE, [BatchStep.PROBE], lambda _step: None)
    return list(begun.hosts) if begun else []


def _unfinished(_variables: _Variables) -> list[str]:
    """Return the hosts of the running batch if a round is due. Only they can begin it, so no other may wait for it."""
    return list(running_batch().members) if next_round(current_entries()) else []


def _title(_variables: _Variables) -> str:
    due = next_round(current_entries())
    return _TITLES.get(due.step, "End the batch") if due else "End the batch"


QUESTIONS: Mapping[str, Callable[..., Any]] = {
    "source_shares": shares,
    "after_look": _after_look, "has_unjoined": _has_unjoined, "batches": _batches, "lacks_canary": _lacks_canary,
    "senders": _senders, "probing": _probing, "unfinished": _unfinished, "title": _title, "is_outdated": _is_outdated}
