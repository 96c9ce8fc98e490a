# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Show a plan as an Ansible diff.

The diff contains changed chains only. A chain whose order matters is shown with all rules. Other chains, and chains
with foreign rules, are shown with the changed rules only.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial

from ..diff_entry import DiffEntry, Section, changed_names
from ..rule_ids import with_equal_kept_rules
from ..rules.compare import changed_rules
from ..rules.meaning import meaning_or_text
from ..rules.save_format import append_line
from .sets import SetChange
from .tables import ChainWrite, FamilyPlan, ForeignChainEdit, TablePlan


def rule_diffs(plan: FamilyPlan, titles: Mapping[str, str] | None = None, label: str = "",
               limit: int = 0) -> list[DiffEntry]:
    """Return one diff entry for each table that changes.

    Arguments:
        titles: what the names of removed chains stand for; all other chains have their own ``title``
        label: the address family as it should appear in the headers
        limit: a table with more lines than this is summarised; 0 means no limit
    """
    diffs = []
    for table in plan.tables:
        if not table:
            continue
        name = f"{label or plan.family} {table.table}"
        lines = _estimate_lines(table)
        if limit and lines > limit:
            new = sum(write.before is None for write in table.writes)
            diffs.append(_summary(name, lines, limit, f"{new} chains added, {len(table.writes) - new} changed, "
                                                      f"{len(table.removals)} removed"))
            continue
        sections = sorted(_sections(table, titles or {}, plan.family), key=lambda section: section.name)
        diffs.append(DiffEntry(name, sections, changed_names(sections)))
    return diffs


def set_diffs(changes: Sequence[SetChange], label: str, limit: int = 0) -> list[DiffEntry]:
    """Return one diff entry for all ipsets of an address family, none if no set changes."""
    if not changes:
        return []
    added, removed = (sum(map(len, parts)) for parts in (
        [change.added for change in changes], [change.removed for change in changes]))
    if limit and added + removed > limit:
        return [_summary(f"{label} sets", added + removed, limit, f"{added} members added, {removed} removed")]
    sections = []
    for change in changes:
        old, new = change.before, change.after
        old_lines = [f"add {change.name} {member}" for member in change.removed]
        new_lines = [f"add {change.name} {member}" for member in change.added]
        remark = "only the members that differ" if change.action == "members" else ""
        if change.action != "members":
            if old and not old.unreadable:
                old_lines.insert(0, f"create {change.name} {old.type} maxelem {old.maxelem}{_revision_remark(change)}")
            if new:
                new_lines.insert(0, f"create {change.name} {new.type} maxelem {new.maxelem}")
        sections.append(Section(change.name, old_lines, new_lines, remark=remark, kind="set"))
    return [DiffEntry(f"{label} sets", sections, changed_names(sections))]


def _revision_remark(change: SetChange) -> str:
    return f"  # revision {change.too_new_revision} is too new" if change.too_new_revision else ""


def _estimate_lines(table: TablePlan) -> int:
    return (sum(len(write.chain.rules) + len(write.before or ()) for write in table.writes if write.chain.ordered)
            + sum(map(len, table.removals.values())) + len(table.writes) + len(table.removals))


def _summary(name: str, lines: int, limit: int, text: str) -> DiffEntry:
    return DiffEntry(name, note=f"{text} (not shown: {lines} lines are more than diff_limit, {limit})")


def _sections(table: TablePlan, titles: Mapping[str, str], family: str) -> Iterator[Section]:
    yield from map(_edit_section, table.edits)
    yield from (_write_section(write, family) for write in table.writes)
    for name, rules in table.removals.items():
        yield Section(name, _with_declaration(name, rules), [], titles.get(name, ""))


def _write_section(write: ChainWrite, family: str) -> Section:
    chain = write.chain
    if write.before is None:
        return Section(chain.name, [], _with_declaration(chain.name, chain.rules), chain.title)
    before, after = with_equal_kept_rules(write.before, chain.rules, partial(meaning_or_text, family=family))
    removed, added = ([], []) if chain.ordered else changed_rules(before, after)
    if removed or added:
        return Section(chain.name, _append_lines(chain.name, removed), _append_lines(chain.name, added), chain.title,
                       "only the rules that differ")
    # Only the order differs, or it matters: show all rules.
    return Section(chain.name, _append_lines(chain.name, before), _append_lines(chain.name, after), chain.title)


def _edit_section(edit: ForeignChainEdit) -> Section:
    deletions = [(position, rule) for position, rule in enumerate(edit.before, 1) if rule in edit.deleted]
    return Section(edit.parent, _lines_with_positions(edit.parent, deletions),
                   _lines_with_positions(edit.parent, edit.insertions()), remark="only the rules of this collection")


def _lines_with_positions(chain: str, rules: Sequence[tuple[int, str]]) -> list[str]:
    return [f"{append_line(chain, rule)}  # position {position}" for position, rule in rules]


def _with_declaration(chain: str, rules: Sequence[str]) -> list[str]:
    return [f":{chain} - [0:0]", *_append_lines(chain, rules)]


def _append_lines(chain: str, rules: Sequence[str]) -> list[str]:
    return [append_line(chain, rule) for rule in rules]
