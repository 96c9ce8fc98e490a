# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the result of a command from its journal. Nothing here reads a file.

Without a record ``CommandEnded``, the result is the one that a killed controller leaves. It stays true up to the
next record for which :func:`is_milestone` holds.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from . import outcomes, records
from .entries import JournalEntry, JournalStep
from .outcomes import Outcome
from .permission import JournalBatch, stop_of, why_not
from .progress import PLAYBOOK_WORK, HostProgress, HostTurn

#: The values of ``command``. The result of a write also has the earlier writes of its command.
ROLE, APPLY = WRITES = ("role", "apply")
ROLLBACK, REMOVE = "rollback", "remove"


@dataclass
class CommandResult:
    """What has happened in a command."""

    #: Its first such record. That has no command if there is no table.
    begin: records.CommandBegun = records.CommandBegun("", ())
    is_ended: bool = False
    #: Whether Ansible has ended without a failure, also in the other tasks and plays of the user.
    has_succeeded: bool = False
    #: All hosts with an entry, and the outcome of those in the table.
    hosts: dict[str, HostProgress] = field(default_factory=lambda: defaultdict(HostProgress))
    outcomes: dict[str, Outcome] = field(default_factory=dict)
    #: The runs that have had a batch, the oldest first.
    runs: dict[str, None] = field(default_factory=dict)
    #: Why nothing more is written; empty if the command has not stopped.
    reason: str = ""
    notes: list[str] = field(default_factory=list)
    #: The hosts of each handler that a stop has kept from running.
    handlers: Mapping[str, Sequence[str]] = field(default_factory=dict)
    #: The floating IPs that the hosts of the last batch swap, while the command cannot tell which hosts are confirmed.
    swapped: Sequence[str] = ()

    @property
    def is_write(self) -> bool:
        """Whether it is the result of a real run of the role or of apply."""
        return self.begin.command in WRITES and not self.begin.is_check

    @property
    def is_complete(self) -> bool:
        """Whether the command has ended, and has done all its work."""
        done = outcomes.DESIRED if self.begin.command in WRITES else (*outcomes.DESIRED, outcomes.ROLLED_BACK)
        results = {outcome.result for outcome in self.outcomes.values()}
        return self.has_succeeded and results <= {*done} and results != {outcomes.SKIPPED}

    def run_ids(self) -> list[str]:
        """Return the runs that some node may know, the oldest first."""
        known = {turn.run_id for host in self.hosts.values() for turn in host.turns
                 if turn.member.may_know_run or (turn.member.turn.writes and not self.is_ended)}
        return [run_id for run_id in self.runs if run_id in known]

    def undoable(self, with_uncertain: bool = False) -> dict[str, list[str]]:
        """Return the confirmed hosts on which each run can be undone, the newest run first.

        ``with_uncertain``: also the hosts that may have its rules without a confirmation, or may get them next.
        """
        hosts_by_run = defaultdict(list)
        with_edits = {turn.run_id for host in self.hosts.values() for turn in host.turns if turn.has_edits}
        for name, host in self.hosts.items():
            for turn in host.turns:
                # The undo of an edit leaves the nodes alone on which its run has only followed the cluster.
                is_undone = turn is host.undoable_turn and (turn.has_edits or turn.run_id not in with_edits)
                if is_undone or (with_uncertain and (turn.is_uncertain or self._may_follow(turn))):
                    hosts_by_run[turn.run_id].append(name)
        return {run_id: hosts_by_run[run_id] for run_id in reversed(self.runs) if run_id in hosts_by_run}

    def _may_follow(self, turn: HostTurn) -> bool:
        member = turn.member
        return self.is_write and member.turn.is_guarded and not (self.is_ended or member.is_complete or member.undo)

    def stranded_addresses(self) -> dict[str, list[str]]:
        """Return the floating IPs that the command has left on no node, by their old host."""
        held = {address for host in self.hosts.values() for address in host.held_addresses}
        return {name: lost for name, host in sorted(self.hosts.items())
                if (lost := [address for address in host.old_addresses or () if address not in held])}


def result_of(entries: Sequence[JournalEntry]) -> CommandResult:
    """Return the result since the last one that was printed."""
    printed = [position for position, entry in enumerate(entries) if isinstance(entry.record, records.Reported)]
    reader, entries = _Reader(), entries[max(printed, default=-1) + 1:]
    for entry in entries:
        reader.add(entry)
    return reader.result(entries)


def is_milestone(current: Sequence[JournalEntry], record: records.JournalRecord) -> bool:
    """Return whether the result is saved after a record of a batch: at its begin, after its writes, and at its end."""
    batch = JournalBatch(current)
    if isinstance(record, records.WriteEnded):
        return all(member.write for member in batch.members.values() if member.turn.writes)
    return isinstance(record, records.BatchBegun) or not batch.unconfirmed


class _Reader:
    """Takes the entries in their order."""

    def __init__(self) -> None:
        self._result = CommandResult()
        self._listed: dict[str, None] = {}
        self._effect = ""
        self._has_succeeded = self._is_interrupted = False

    def add(self, entry: JournalEntry) -> None:
        record, host = entry
        match record:
            case records.CommandBegun():
                self._begin(record)
            case records.BatchBegun():
                self._result.runs[record.run_id] = None
                for member in record.hosts:
                    self._result.hosts[member].begin_turn(record.run_id, record.partners.get(member, ()))
            case records.Noted():
                self._result.notes += record.lines
                self._is_interrupted |= record.is_interrupted
            case records.RollbackTried():
                self._effect = record.text
            case records.CommandEnded():
                self._result.is_ended, self._has_succeeded = True, record.has_succeeded
            case records.Told() if not self._result.handlers:
                self._result.handlers = record.handlers
        if host:
            self._result.hosts[host].add(record)

    def _begin(self, begun: records.CommandBegun) -> None:
        result = self._result
        if begun.command not in WRITES or result.begin.command not in WRITES:
            if result.begin.command:
                result.hosts = defaultdict(HostProgress, {name: HostProgress(guards=host.guards)
                                                          for name, host in result.hosts.items()})
            result.begin, self._listed = begun, {}
        self._listed.update(dict.fromkeys(begun.hosts))
        for name in begun.hosts if begun.command == ROLLBACK else ():
            result.hosts[name].is_seen, result.hosts[name].work = True, {PLAYBOOK_WORK}

    def result(self, entries: Sequence[JournalEntry]) -> CommandResult:
        result, batch = self._result, JournalBatch(entries)
        stops = [entry for entry in entries if isinstance(entry.record, (records.Stopped, records.Resumed))]
        if result.is_ended or stop_of(stops) or not batch.unconfirmed:
            result.reason = why_not(entries, "", JournalStep.BATCH) or _rescued_refusal(stops)
        result.swapped = _swapped_in_doubt(batch, result.is_ended)
        if self._has_succeeded:
            result.handlers = {}
        self._has_succeeded &= not result.reason
        result.has_succeeded = self._has_succeeded
        for name in self._listed:
            host = result.hosts[name]
            if name in batch.members and batch.unconfirmed and not result.is_ended:
                result.outcomes[name] = _in_running_batch(host)
            elif host.is_seen or host.left or not self._has_succeeded:
                result.outcomes[name] = self._outcome(name, host, stop_of(stops, name))
        return result

    def _outcome(self, name: str, host: HostProgress, stop: records.Stopped | None) -> Outcome:
        outcome = host.of_last_turn(self._effect, self._is_interrupted) or self._of_steps(name, host, stop)
        kept = host.kept()
        if outcome is None:
            return kept
        if outcome.result == outcomes.UNCHANGED and kept.result == outcomes.CHANGED:
            return Outcome(outcomes.CHANGED, "; ".join(filter(None, [kept.details, outcome.details])))
        if outcome.result in (outcomes.REFUSED, outcomes.NOT_REACHED) and kept.result == outcomes.CHANGED:
            # These two say that nothing has changed.
            return Outcome(outcomes.INTERRUPTED, f"it keeps its changes ({kept.details}), but {outcome.details}")
        return outcome

    def _of_steps(self, name: str, host: HostProgress, stop: records.Stopped | None) -> Outcome | None:
        """Return the outcome of a host; None if it has done all its work."""
        is_open = not host.is_seen or bool(host.work or host.running)
        if host.outcome:
            is_lost = host.outcome.result == outcomes.FAILED and host.left and host.left.result == outcomes.UNREACHABLE
            return host.outcome._replace(result=outcomes.UNREACHABLE) if is_lost else host.outcome
        if not is_open or (self._has_succeeded and not host.left):
            return None
        if stop and name in stop.outcomes:
            return Outcome(*stop.outcomes[name])
        return _left_outcome(host) if host.left else self._unfinished(name, host, stop)

    def _unfinished(self, name: str, host: HostProgress, stop: records.Stopped | None) -> Outcome:
        result = self._result
        if host.running:
            return Outcome(outcomes.INTERRUPTED, "the run stopped before this node was complete" if result.is_ended
                           else "the run has begun to change it")
        if isinstance(stop, records.Refused):
            is_refused = name in stop.hosts and host.is_seen
            return Outcome(outcomes.REFUSED, stop.reason) if is_refused else Outcome(
                outcomes.NOT_REACHED, "the run was refused before its turn")
        waiting = "the run has ended before its turn" if result.is_ended else "the run has not come to it yet"
        return Outcome(outcomes.NOT_REACHED, result.reason or waiting)


def _rescued_refusal(stops: Sequence[JournalEntry]) -> str:
    """Return the reason of the first refusal. A command that has gone on after it is still not complete."""
    return next((record.reason for record, _host in stops if isinstance(record, records.Refused)), "")


def _left_outcome(host: HostProgress) -> Outcome:
    result, error = host.left or Outcome(outcomes.FAILED)
    cause = "Ansible could not reach it" if result == outcomes.UNREACHABLE else "a task has failed on it"
    return Outcome(result, error or (cause if host.is_seen else f"{cause} before the role"))


def _swapped_in_doubt(batch: JournalBatch, is_ended: bool) -> Sequence[str]:
    is_in_doubt = any(member.may_have_confirmed and not (member.confirmed or member.undone)
                      for member in batch.members.values())
    return batch.begun.swapped if batch.unconfirmed and (is_in_doubt or not is_ended) else ()


def _in_running_batch(host: HostProgress) -> Outcome:
    run_id = host.turns[-1].run_id
    text = "its batch is being written, so it may have the new rules"
    if not host.turns[-1].member.turn.is_guarded:
        return Outcome(outcomes.INTERRUPTED, text)
    deadline = host.guards[run_id].deadline if run_id in host.guards else ""
    when = f"at {deadline}" if deadline else "when it expires"
    return Outcome(outcomes.INTERRUPTED, f"{text}. Unless run {run_id} confirms them, its guard restores the old ones "
                                         f"{when}")


def batch_failures(current: Sequence[JournalEntry]) -> dict[str, str]:
    """Return the error of each host of the running batch that is not confirmed, for the message of a task."""
    result = result_of([*current, JournalEntry(records.CommandEnded(has_succeeded=False))])
    effects = [record.text for record, _host in current if isinstance(record, records.RollbackTried)]
    messages = {}
    for name in JournalBatch(current).unconfirmed:
        outcome = result.hosts[name].of_last_turn("") or Outcome("", "it has left the run before its confirmation")
        more = ["The node was rolled back", *effects[-1:]] if outcome.result == outcomes.ROLLED_BACK else []
        messages[name] = ". ".join(filter(None, [outcome.details.removesuffix("."), *more]))
    return messages


def written_modules(entries: Sequence[JournalEntry]) -> dict[str, list[str]]:
    """Return the modules whose changes each host keeps."""
    return {name: modules for name, host in sorted(result_of(entries).hosts.items()) if (modules := host.modules())}


def describe_written(entries: Sequence[JournalEntry]) -> str:
    """Return the sentence for a refusal, without its full stop."""
    hosts_by_modules = defaultdict(list)
    for name, host in sorted(result_of(entries).hosts.items()):
        if host.modules():
            hosts_by_modules[host.rule_modules() or "the stored configuration"].append(name)
    written = first_of((f"{modules} on {compact_hosts(hosts)}" for modules, hosts in hosts_by_modules.items()), "; ")
    return f"This run has already written {written}" if written else "No node was changed"
