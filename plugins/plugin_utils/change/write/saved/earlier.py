# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins the result of a command with the saved one, so that it hides nothing that still matters.

A window is several commands. An earlier result stays while it has an unfinished host or a run that can be undone. Only
what the running command has seen on a node removes that node from it. Nothing here reads a file.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from .....module_utils.agent.commit_confirm.guard import format_time
from ...journal import outcomes
from ...journal.progress import HostProgress
from ...journal.result import REMOVE, ROLLBACK, CommandResult
from ..commands import UndoCommand
from .content import SavedGuard, SavedResult

#: A rollback with nothing to do on a node leaves these outcomes of the write true.
_LASTING = (outcomes.ROLLED_BACK, outcomes.REFUSED, outcomes.FAILED, outcomes.NOT_REACHED)


def with_earlier(own: SavedResult, result: CommandResult, previous: SavedResult | None) -> SavedResult:
    """Return the result of the running command with what remains of the saved ones. ``result``: its whole journal."""
    if previous is None:
        return replace(own, sequence=1)
    others = [saved for saved in (replace(previous, earlier=(), guards=()), *previous.earlier) if saved.id != own.id]
    earlier = [_updated(saved, own, result) for saved in others]
    answered = answered_write(own.command, earlier)
    kept = [saved for saved in earlier if saved.undo or saved.unfinished or saved is answered or is_undone(saved, own)]
    joined = replace(own, sequence=previous.sequence + 1,
                     guards=[*own.guards, *_remaining_guards(previous.guards, others, own, result)],
                     earlier=list(map(_shortened, kept)))
    return _as_failed_window(joined, answered) if answered and not answered.complete else joined


def answered_write(command: str | None, earlier: Sequence[SavedResult]) -> SavedResult | None:
    """Return the last write before a rollback. The job ``write || rollback`` must end with its failure."""
    return next((saved for saved in earlier if saved.is_write and command == ROLLBACK), None)


def is_undone(saved: SavedResult, rollback: SavedResult) -> bool:
    """Return whether a rollback has undone a run of a write, on some of its nodes."""
    return saved.is_write and not {*saved.run_ids}.isdisjoint(rollback.undone)


def _is_concurrent(saved: SavedResult, result: CommandResult) -> bool:
    """Return whether a result can be newer than what the running command has read from the nodes."""
    return saved.sequence > result.begin.sequence


def _updated(saved: SavedResult, own: SavedResult, result: CommandResult) -> SavedResult:
    """Return an earlier result without the hosts for which the running command has settled it."""
    undo = []
    for command in saved.undo:
        if hosts := [host for host in command.hosts if _can_undo(host, command, saved, own, result)]:
            undo.append(command.only_on(hosts))
    if is_undone(saved, own) and not undo:
        return replace(saved, undo=undo, unfinished=[])
    if _is_concurrent(saved, result):
        return replace(saved, undo=undo)
    return replace(saved, undo=undo, unfinished=[
        host for host in saved.unfinished
        if not (host in own.unfinished or _is_settled(host, own) or _has_left(host, saved, own, result))])


def _can_undo(host: str, command: UndoCommand, saved: SavedResult, own: SavedResult, result: CommandResult) -> bool:
    progress = result.hosts.get(host, HostProgress())
    if progress.undone and progress.undone.run_id == command.run_id:
        return progress.undone.has_rules_left
    if _is_concurrent(saved, result):
        return True
    if progress.undoable_runs is not None:
        return command.run_id in progress.undoable_runs
    is_removed = own.command == REMOVE and _is_settled(host, own)
    # Without its answer, the run that a node has confirmed may be an edit.
    is_followed = any(turn.member.is_confirmed and not turn.member.confirmed for turn in progress.turns)
    return not (is_removed or is_followed or _has_left(host, saved, own, result))


def _is_settled(host: str, own: SavedResult) -> bool:
    """Return whether a write or a removal has found a host in its desired state, or has brought it there."""
    return own.command != ROLLBACK and host in own.hosts and own.hosts[host].result in outcomes.DESIRED


def _has_left(host: str, saved: SavedResult, own: SavedResult, result: CommandResult) -> bool:
    """Return whether the inventory of an earlier result no longer has a host."""
    is_same = bool(own.inventory) and [*saved.inventory] == [*own.inventory]
    return is_same and host not in result.begin.inventory_hosts


def _remaining_guards(guards: Sequence[SavedGuard], others: Sequence[SavedResult], own: SavedResult,
                      result: CommandResult) -> Iterator[SavedGuard]:
    """Yield the guards of other commands, unless the running one has seen them end, or names them itself."""
    concurrent = {run_id for saved in others if _is_concurrent(saved, result) for run_id in saved.run_ids}
    for guard in guards:
        progress = result.hosts.get(guard.host, HostProgress())
        if guard.run_id in (*result.runs, *progress.guards, *progress.ended_guards):
            continue
        if guard.run_id in concurrent or (not progress.has_told_guards and _may_remain(guard, own)):
            yield guard


def _may_remain(guard: SavedGuard, own: SavedResult) -> bool:
    """Return whether a guard may still be armed on a host that has not said which one it has."""
    is_due = bool(guard.expires) and str(guard.expires) < format_time(own.saved)
    if guard.host not in own.hosts:
        # Without a deadline, a host that has left the inventory would be named for ever.
        return bool(guard.expires) and not is_due
    # The clock of a node may differ from that of the controller.
    return own.hosts[guard.host].result == outcomes.UNREACHABLE or not (is_due or _is_settled(guard.host, own))


def _shortened(saved: SavedResult) -> SavedResult:
    """Return an earlier result without its advice, whose commands may be outdated. Its own file has all."""
    return replace(saved, advice=(), trials=() if saved.complete and saved.id else saved.trials)


def _as_failed_window(rollback: SavedResult, write: SavedResult) -> SavedResult:
    """Return the result of a rollback whose keys also tell a reader of the write what has failed."""
    hosts = {**write.hosts, **rollback.hosts}
    for host, outcome in write.hosts.items():
        if outcome.result in _LASTING and hosts[host].result == outcomes.UNCHANGED:
            hosts[host] = outcome
    return replace(rollback, complete=False, run_ids=write.run_ids, hosts=hosts, expectations=write.expectations,
                   trials=write.trials)
