# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write a plan, verify the result, and undo a plan. No other code changes rules and sets.

Sets are created before the rules that refer to them, and destroyed after these rules.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from functools import partial

from ...finding import Message, text_of
from ...netfilter.backend_names import NFT
from ...netfilter.errors import BusyError, LockError, NetfilterError, ToolError, ToolTimeoutError
from ...netfilter.kernel.backend import CurrentRules
from ...netfilter.kernel.iptables import Iptables
from ...netfilter.kernel.repetition import attempts, gave_up
from ...netfilter.model import CurrentSet, Table, Tables
from ...netfilter.plan.sets import (
    SetChange,
    ipset_restore_input,
    keep_referenced_sets,
    plan_sets,
    temporary_name,
    undo_sets,
)
from ...netfilter.plan.tables import EMPTY_TABLE, ChainWrite, FamilyPlan, TablePlan, plan_family
from ...netfilter.plan.undo import undo
from ...netfilter.restore.expected_save import ExpectedSave
from ...netfilter.restore.inputs import restore_inputs
from ...netfilter.rules.compare import same_chain
from ...netfilter.rules.save_format import Dump
from ...netfilter.undo import Undo
from ..dataplane import Summarized
from ..failure import changed_since_check
from ..timings import PhaseTimer
from .change import FamilyState, PlannedChange
from .route_localnet import tied_to_rules
from .write_back import FILTER

#: Maximum number of chains in one restore, by backend. The run time of ``iptables-nft-restore`` grows with chains x
#: lines of its input. The legacy tool writes the whole table each time, so it gets everything in one restore.
#: ``tests/bench/batches.py`` compares sizes: 500 is the fastest with iptables 1.8.7, 1.8.9 and 1.8.11.
BATCH = {NFT: 500}

#: Maximum number of changed chains that are verified one by one. The nft tool reads one chain from the kernel, the
#: legacy tool its whole table each time.
READ_BACK = {NFT: 16}

_NOT_UNDONE = "after the undo, the rules or sets still differ from the old state"


def apply_all(changes: Sequence[PlannedChange], verify: bool, timer: PhaseTimer, summarize: Callable[[], Summarized],
              plan_check: str, warnings: list[Message],
              undos: list[Undo]) -> tuple[Summarized, list[Dump | None]]:
    """Write the plans of all families. Raises ``NetfilterError`` if one fails.

    ``plan_check``: the option that forbids to write more than the plans, if there is one. ``warnings`` receives
    what other programs changed meanwhile, and ``undos`` how to undo what was written. Returns the result of
    ``summarize``, which runs while the tools write, and for each change the new rules, if all of them were read.
    """
    dumps: list[Dump | None] = []
    background = ThreadPoolExecutor(max_workers=1)
    try:
        with timer.phase("apply"):
            inputs = [_restore_inputs(change.state, change.plan) for change in changes]
            # Python threads share one CPU, so this work starts when the main thread is about to wait for tools.
            summary = background.submit(summarize)
            expected = [_expected_save(change, background) for change in changes] if verify else []
            for change in changes:
                undos.append(_undo_of(change))
                _write_sets(change.state, change.sets, frozenset(change.state.sets))
            for change, prepared in zip(changes, inputs):
                _write_planned_rules(change, prepared, undos, plan_check)
        with timer.phase("verify"):
            dumps = [_verify(change, save, warnings) for change, save in zip(changes, expected)]
        with timer.phase("apply"):
            for change in changes:
                _destroy_sets(change.state, change.sets)
        return summary.result(), dumps or [None] * len(changes)
    finally:
        # After a failure, the undo must not wait.
        background.shutdown(wait=False)


def _write_sets(state: FamilyState, changes: Sequence[SetChange], existing: frozenset[str]) -> None:
    text = ipset_restore_input(changes, state.desired.family, existing)
    if text:
        state.ipset.restore(text)


def _destroy_sets(state: FamilyState, changes: Sequence[SetChange]) -> None:
    for change in changes:
        if change.after is None:
            state.ipset.destroy(change.name)


def _restore_inputs(state: FamilyState, plan: FamilyPlan) -> list[str]:
    tool = state.current.tool
    return restore_inputs(plan, BATCH.get(tool.backend), tool.needs_descending_names)


def _write_rules(state: FamilyState, plan: FamilyPlan, inputs: Sequence[str],
                 plan_again: Callable[[Tables], FamilyPlan],
                 before_repetition: Callable[[FamilyPlan, ToolError], None] = lambda _plan, _error: None) -> None:
    """Write the inputs of a plan. While that fails because the node has changed, read it, plan and write again."""
    tool, was_refused = state.current.tool, False
    for attempt in attempts():
        try:
            with tied_to_rules(plan):
                for text in inputs if attempt == 1 else _restore_inputs(state, plan):
                    tool.restore(text)
            return
        except (LockError, ToolTimeoutError):
            raise
        except ToolError as error:
            failure, failed_inputs = error, restore_inputs(plan)
            plan = plan_again(tool.save(tuple(state.desired.tables)).tables)
            if restore_inputs(plan) == failed_inputs and not isinstance(error, BusyError):
                # The kernel may have lacked a resource only for a moment.
                if was_refused or error.rc not in (3, 4):
                    raise
                was_refused = True
            before_repetition(plan, error)
    raise _with_message(failure, f"{gave_up(state.current.label)}. The last error: {failure}")


def _write_planned_rules(change: PlannedChange, inputs: Sequence[str], undos: list[Undo], plan_check: str) -> None:
    """Write the rules of one family. A repetition that does more than the plan must be allowed, and needs an undo."""
    state = change.state

    def before_repetition(plan: FamilyPlan, error: ToolError) -> None:
        unplanned = _unplanned_chains(plan, change.plan)
        if unplanned and plan_check:
            changed = changed_since_check(plan_check, state.current.label, unplanned)
            raise _with_message(error, f"{changed}. The write had ended: {error}") from None
        if unplanned:
            undos.append(_undo_of(PlannedChange(state, plan, ())))

    _write_rules(state, change.plan, inputs, partial(plan_family, desired=state.desired), before_repetition)


def _with_message(error: ToolError, message: str) -> ToolError:
    return ToolError(message, error.argv, error.rc, error.stderr, error.table, error.line, error.excerpt)


def _unplanned_chains(fresh: FamilyPlan, first: FamilyPlan) -> list[str]:
    """Return the chains in which a new plan does more than what is left of the first one."""
    planned = set(_steps(first))
    return sorted({f"{table} {chain}" for table, chain, *_step in set(_steps(fresh)) - planned})


def _steps(plan: FamilyPlan) -> Iterator[tuple[str, ...]]:
    """Yield table, chain and kind of each change. Foreign rules, and so the positions of ours, may differ."""
    for table in plan.tables:
        yield from ((table.table, write.chain.name, "write") for write in table.writes)
        yield from ((table.table, name, "remove") for name in table.removals)
        for edit in table.edits:
            yield from ((table.table, edit.parent, "delete", rule) for rule in edit.deleted)
            yield from ((table.table, edit.parent, "insert", rule) for _position, rule in edit.insertions())


def _expected_save(change: PlannedChange, background: Executor) -> Future[ExpectedSave] | None:
    """Compute in the background how the tables will read. None for small changes: only their chains are read again."""
    current = change.state.current
    size = sum(len(table.writes) + len(table.removals) + len(table.edits) for table in change.plan.tables)
    if size <= READ_BACK.get(current.tool.backend, 0) and current.tool.can_list_chains:
        return None
    return background.submit(ExpectedSave, current.dump.tables, change.plan)


def _verify(change: PlannedChange, expected: Future[ExpectedSave] | None, warnings: list[Message]) -> Dump | None:
    """Read the node again. Raise ``NetfilterError`` if it does not have the desired state.

    Only a warning: another program has inserted rules above our jumps. Returns the new rules if all of them were read.
    """
    state = change.state
    differing: list[str] = []
    dump = None if change.plan else state.current.dump
    if change.plan:
        remaining, dump = _remaining_changes(change, expected)
        moved = _only_moved(remaining)
        warnings += [f"{state.current.label} {table}: another program has inserted rules above our jumps in chain "
                     f"{chain}. The next run moves the jumps back" for table, chain in sorted(moved)]
        differing += [f"{table} {chain}" for table, chain in changed_chains(remaining) if (table, chain) not in moved]
    if change.sets:
        names = [one.name for one in change.sets if one.after is not None]
        desired = state.desired._replace(sets=tuple(one for one in state.desired.sets if one.name in names),
                                         owned_sets=frozenset())
        differing += [f"set {one.name}" for one in plan_sets(state.ipset.read(names), desired)]
    if differing:
        raise NetfilterError(f"{state.current.label}: after writing, {len(differing)} chains or sets differ from the "
                             f"plan: {', '.join(differing[:5])}. Another program may be changing them")
    return dump


def _only_moved(tables: Sequence[TablePlan]) -> set[tuple[str, str]]:
    """Return table and name of the chains that have all our jumps, and only at other positions."""
    return {(table.table, edit.parent) for table in tables for edit in table.edits
            if sorted(edit.before) == sorted(edit.after)}


def _remaining_changes(change: PlannedChange,
                       expected: Future[ExpectedSave] | None) -> tuple[Sequence[TablePlan], Dump | None]:
    """Plan again after writing. There are no plans if the node has the desired state.

    Returns also the new rules if all of them were read.
    """
    current, desired = change.state.current, change.state.desired
    if expected is None:
        if any(table.edits for table in change.plan.tables):
            return plan_family(_read_chains(current, changed_chains(change.plan.tables)), desired).tables, None
        return [_unequal_chains(current.tool, table, desired.family) for table in change.plan.tables], None
    dump = current.tool.save(tuple(desired.tables))
    # Comparing text is much faster than parsing a large dump.
    if expected.result().matches(dump.text):
        return (), dump
    return plan_family(dump.tables, desired).tables, dump


def _unequal_chains(tool: Iptables, plan: TablePlan, family: str) -> TablePlan:
    """Return what remains of a plan that changes only owned chains. This does not look at the other chains."""
    now = {write.chain.name: tool.rules_of(plan.table, write.chain.name) for write in plan.writes}
    writes = [ChainWrite(chain, now[chain.name]) for chain, _before in plan.writes
              if not same_chain(now[chain.name] or (), chain, family) or now[chain.name] is None]
    left = {name: tool.rules_of(plan.table, name) for name in plan.removals}
    return TablePlan(plan.table, writes, {name: rules for name, rules in left.items() if rules is not None}, [])


def changed_chains(tables: Sequence[TablePlan]) -> list[tuple[str, str]]:
    """Return table and name of every chain that the plan writes, removes or edits."""
    return [(table.table, name) for table in tables for name in (
        *(write.chain.name for write in table.writes), *table.removals, *(edit.parent for edit in table.edits))]


def _read_chains(current: CurrentRules, changed: Sequence[tuple[str, str]]) -> Tables:
    """Return the tables as they were read before the run, with these chains read again."""
    tables = dict(current.dump.tables)
    for name in {table for table, _chain in changed}:
        before = tables.get(name, EMPTY_TABLE)
        read = {chain: current.tool.rules_of(table, chain) for table, chain in changed if table == name}
        chains = {chain: rules for chain, rules in before.chains.items() if chain not in read}
        chains.update((chain, rules) for chain, rules in read.items() if rules is not None)
        tables[name] = Table(chains, before.policies)
    return tables


def _undo_of(change: PlannedChange) -> Undo:
    return Undo(change.state.current.label, partial(undo_change, change))


def undo_change(change: PlannedChange, notes: list[str]) -> list[str]:
    """Undo what has been written of a plan, and verify the result. Raises ``NetfilterError``.

    Returns the tables that were restored, such as ``ipv4 nat``, and ``ipv4 sets``. Chains and sets stay if rules of
    other programs refer to them by now; ``notes`` receives a sentence about each.
    """
    state = change.state
    tool, tables = state.current.tool, tuple(state.desired.tables)
    _destroy_temporary_sets(change)
    sets = undo_sets(change.sets, _read_sets(change))
    _write_sets(state, sets, frozenset())
    back = undo(change.plan, tool.save(tables).tables)
    referenced = {one.name for one in sets}
    sets = keep_referenced_sets(sets, back, back.warnings)
    notes += map(text_of, back.warnings)
    referenced -= {one.name for one in sets}
    unknown = [one.name for one in change.sets if one.before and one.before.unreadable and one.after]
    notes += [f"Set {name} could not be read before the run, so it keeps its new members" for name in unknown]
    restored = [f"{state.current.label} {table.table}" for table in back.tables if table]
    if back:
        _undo_rules(change, back, notes)
    _destroy_sets(state, sets)
    if sets or unknown:
        restored.append(f"{state.current.label} sets")
    if restored and any(one.name not in referenced for one in undo_sets(change.sets, _read_sets(change))):
        raise NetfilterError(_NOT_UNDONE)
    return restored


def _undo_rules(change: PlannedChange, back: FamilyPlan, notes: list[str]) -> None:
    """Write and verify the undo of a plan's rules. Raises ``NetfilterError``.

    A jump between foreign rules is written by position, which a foreign change can shift. That is corrected once.
    """
    state, plan_again = change.state, partial(undo, change.plan)
    for _write in range(2):
        _write_rules(state, back, _restore_inputs(state, back), plan_again)
        back = plan_again(state.current.tool.save(tuple(state.desired.tables)).tables)
        if not back:
            return
        if not _only_moved(back.tables).issuperset(changed_chains(back.tables)):
            raise NetfilterError(_NOT_UNDONE)
    notes += [f"Our jumps in chain {chain} of table {table} are back, but another program has changed their position"
              for table, chain in changed_chains(back.tables)]


def write_filter_again(change: PlannedChange) -> bool:
    """Write the table filter if it lacks its desired state by now, and return whether. Raises ``NetfilterError``."""
    desired = change.state.desired._replace(tables={FILTER: change.state.desired.tables[FILTER]})
    state, plan_again = change.state._replace(desired=desired), partial(plan_family, desired=desired)
    if plan := plan_again(state.current.tool.save((FILTER,)).tables):
        _write_rules(state, plan, _restore_inputs(state, plan), plan_again)
    return bool(plan)


def undo_filter_again(change: PlannedChange, notes: list[str]) -> bool:
    """Undo a plan if its changes are in the table filter again, and return whether. Raises ``NetfilterError``."""
    plan = change.plan._replace(tables=[table for table in change.plan.tables if table.table == FILTER])
    back = undo(plan, change.state.current.tool.save((FILTER,)).tables)
    # Each sync of kube-router moves its own jump above ours.
    if _only_moved(back.tables).issuperset(changed_chains(back.tables)):
        return False
    _undo_rules(change._replace(plan=plan), back, notes)
    return True


def _destroy_temporary_sets(change: PlannedChange) -> None:
    """Destroy the temporary sets that an interrupted ``ipset restore`` left."""
    ipset = change.state.ipset
    for name in ipset.read(temporary_name(one.name) for one in change.sets if one.action == "swap"):
        ipset.destroy(name)


def _read_sets(change: PlannedChange) -> Mapping[str, CurrentSet]:
    return change.state.ipset.read(one.name for one in change.sets)
