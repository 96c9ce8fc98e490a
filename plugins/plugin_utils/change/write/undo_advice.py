# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says how to undo the runs of a command, and beforehand what that will leave."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from ...common.report.host_ranges import compact_hosts
from ...common.report.system_lines import short_text
from ...common.report.values import first_of
from ..journal.progress import HostProgress, HostTurn
from ..journal.result import CommandResult
from .commands import Reach, UndoCommand, undo_commands_for, with_takeover

#: The old node of a floating IP gets it back, so its new node must lose it.
_MOVES = "floating_ip"


def undo_commands(result: CommandResult, run_id: str, hosts: Sequence[str]) -> list[UndoCommand]:
    """Return the commands that undo a run on some hosts."""
    turns = {host: result.hosts[host].turns if host in result.hosts else [] for host in hosts}
    return undo_commands_for(run_id, {host: Reach(*own[-1].member.turn.reach) if own else Reach()
                                      for host, own in turns.items()})


def all_undo_commands(result: CommandResult) -> list[UndoCommand]:
    """Return the commands for all runs that a node may keep, the newest first."""
    return [command for run_id, hosts in result.undoable(with_uncertain=True).items()
            for command in undo_commands(result, run_id, hosts)]


def undo_advice(result: CommandResult, has_undone_batch: bool) -> Iterator[str]:
    """Yield the commands that undo a write that has ended. Each armed guard has its own lines."""
    for run_id, hosts in result.undoable().items():
        purpose = "undo this run" if result.is_complete else (
            f"take {compact_hosts(hosts)} back{', too' if has_undone_batch else ''}")
        yield from (f"To {purpose}: {undo.command}" for undo in undo_commands(result, run_id, hosts))
    for name, host in result.hosts.items():
        for turn in host.turns[-1:]:
            if turn.is_uncertain and turn.run_id not in host.guards and not _has_rules_left(turn):
                yield f"To take {name} back: {undo_commands(result, turn.run_id, [name])[0].command}"


def own_rollbacks(result: CommandResult) -> Iterator[str]:
    """Yield why nodes have rolled back the run of an earlier command by themselves."""
    hosts_by_rollback = defaultdict(list)
    for name, host in sorted(result.hosts.items()):
        for rollback in host.own_rollbacks.items():
            hosts_by_rollback[rollback].append(name)
    for (run_id, reason), hosts in hosts_by_rollback.items():
        yield f"{compact_hosts(hosts)} had rolled back run {run_id} without the controller: {reason}."


def what_undo_leaves(result: CommandResult) -> Iterator[str]:
    """Yield the nodes that the undo leaves without rules, and the writes that it does not take back."""
    undoable = result.undoable()
    for hosts in undoable.values():
        if lost := _lost_rules(result, hosts):
            losses = first_of((f"{compact_hosts(names)} had no {text}" for text, names in lost.items()), "; ")
            yield f"Before this run, {losses}. So none remain after the undo."
    hosts_by_text = defaultdict(list)
    for name, host in sorted(result.hosts.items()) if undoable else ():
        if text := ", ".join(_not_undone(host)):
            hosts_by_text[text].append(name)
    for text, hosts in hosts_by_text.items():
        yield f"On {compact_hosts(hosts)}, the undo does not take back: {text}."


def partial_undo_advice(result: CommandResult) -> Iterator[str]:
    """Yield the commands that undo a run except on the nodes which that would leave without rules."""
    for run_id, hosts in result.undoable().items():
        stripped = {host for names in _lost_rules(result, hosts).values() for host in names}
        left_out = stripped.union(*(turn.partners for host in stripped if (turn := result.hosts[host].undoable_turn)))
        others = [host for host in hosts if host not in left_out]
        for undo in undo_commands(result, run_id, others) if left_out else ():
            yield f"To undo this run except on {compact_hosts(sorted(left_out))}: {undo.command}"


def rollback_advice(result: CommandResult) -> Iterator[str]:
    """Yield what a rollback has left, also that of a batch: rules of the run, or a node without rules."""
    undone = {name: host.undone for name, host in result.hosts.items() if host.undone}
    hosts_by_run = defaultdict(list)
    for name, host in result.hosts.items():
        if host.undone and host.undone.has_rules_left:
            hosts_by_run[host.undone.run_id].append(name)
        for turn in filter(_has_rules_left, host.turns[-1:]):
            hosts_by_run[turn.run_id].append(name)
    for run_id, hosts in hosts_by_run.items():
        yield (f"Run {run_id} still has rules on {compact_hosts(hosts)}, because their program is running. Its "
               "rollback restores them once that has stopped.")
        for undo in undo_commands(result, run_id, hosts):
            yield f"To restore them beside it: {with_takeover(undo)}"
    if stripped := [host for host, run in undone.items() if run.had_no_rules and not run.has_rules_left]:
        yield (f"{compact_hosts(stripped)} had no rules before the run, so none remain. To get rules there, restore "
               "the old variables, then review and write them.")


def _has_rules_left(turn: HostTurn) -> bool:
    return bool(turn.member.undone and turn.member.undone.has_rules_left)


def _lost_rules(result: CommandResult, hosts: Sequence[str]) -> dict[str, list[str]]:
    """Return the hosts that lose rules by the undo, by the result of ``_first_rules``."""
    hosts_by_text = defaultdict(list)
    for host in hosts:
        if (turn := result.hosts[host].undoable_turn) and (text := _first_rules(turn)):
            hosts_by_text[text].append(host)
    return hosts_by_text


def _first_rules(turn: HostTurn) -> str:
    """Return which rules a node has got for the first time; an empty text if none, or if that is unknown."""
    before = turn.member.confirmed.rules_before if turn.member.confirmed else None
    if before is None:
        return ""
    # The snapshot names the modules that had rules. One that has only changed its sets has no rules to lose.
    first = [module for module in turn.rule_modules if module not in (*before, *turn.kept_write.no_new_rules, _MOVES)]
    if not first:
        return ""
    return f"rules of {', '.join(first)}" if before else "rules"


def _not_undone(host: HostProgress) -> Iterator[str]:
    """Yield what a host keeps of the command after the undo of its last run."""
    last = host.undoable_turn
    for turn in host.turns:
        if turn is not last and turn.rule_modules:
            yield f"{', '.join(turn.rule_modules)} of run {turn.run_id}"
    # The undo of a run also takes back what has followed it in the same modules.
    undone = last.rule_modules if last else ()
    turns_with_last = next((count for count, turn in enumerate(host.turns, 1) if turn is last), 0)
    yield from dict.fromkeys(f"{module} without a guard" for module, turns_before in host.unguarded_rules
                             if module not in undone or turns_before < turns_with_last)
    if system := short_text(host.kept_system()):
        yield system
