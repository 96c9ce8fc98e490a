# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Show a plan as an Ansible diff.

The diff contains changed chains only. A chain whose order matters is shown with all rules. Other chains, and chains
with foreign rules, are shown with the changed rules only.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.sets import SetChange
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import (
    ChainWrite,
    FamilyPlan,
    ForeignChainEdit,
    TablePlan,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.compare import changed_rules
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import append_line


class _Section(NamedTuple):
    """The part of a diff that shows one chain."""

    chain: str
    heading: str
    before: list[str]
    after: list[str]


def rule_diffs(plan: FamilyPlan, titles: Mapping[str, str] | None = None, label: str = "",
               limit: int = 0) -> list[dict[str, str]]:
    """Return one Ansible diff entry for each table that changes.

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
        sections = sorted(_sections(table, titles or {}), key=lambda section: section.chain)
        diffs.append({"before_header": name, "after_header": name,
                      "before": "".join(_text(section.heading, section.before) for section in sections),
                      "after": "".join(_text(section.heading, section.after) for section in sections)})
    return diffs


def set_diffs(changes: Sequence[SetChange], label: str, limit: int = 0) -> list[dict[str, str]]:
    """Return one diff entry for all ipsets of an address family, none if no set changes."""
    if not changes:
        return []
    added, removed = (sum(map(len, parts)) for parts in (
        [change.added for change in changes], [change.removed for change in changes]))
    if limit and added + removed > limit:
        return [_summary(f"{label} sets", added + removed, limit, f"{added} members added, {removed} removed")]
    before, after = "", ""
    for change in changes:
        old, new = change.before, change.after
        heading = f"# set {change.name}"
        old_lines = [f"add {change.name} {member}" for member in change.removed]
        new_lines = [f"add {change.name} {member}" for member in change.added]
        if change.action == "members":
            heading += " (only the members that differ)"
        else:
            if old and not old.unreadable:
                old_lines.insert(0, f"create {change.name} {old.type} maxelem {old.maxelem}")
            if new:
                new_lines.insert(0, f"create {change.name} {new.type} maxelem {new.maxelem}")
        before += _text(heading, old_lines)
        after += _text(heading, new_lines)
    return [{"before_header": f"{label} sets", "after_header": f"{label} sets", "before": before, "after": after}]


def _estimate_lines(table: TablePlan) -> int:
    return (sum(len(write.chain.rules) + len(write.before or ()) for write in table.writes if write.chain.ordered)
            + sum(map(len, table.removals.values())) + len(table.writes) + len(table.removals))


def _summary(name: str, lines: int, limit: int, text: str) -> dict[str, str]:
    return {"before_header": name, "after_header": name, "before": "",
            "after": f"# {text} (not shown: {lines} lines are more than diff_limit, {limit})\n"}


def _text(heading: str, lines: Sequence[str]) -> str:
    # Both sides get the heading, so that the diff shows it as context above the changed lines.
    return "\n".join(map(printable, [heading, *lines])) + "\n"


def _sections(table: TablePlan, titles: Mapping[str, str]) -> Iterator[_Section]:
    yield from map(_edit_section, table.edits)
    yield from map(_write_section, table.writes)
    for name, rules in table.removals.items():
        yield _Section(name, _heading(name, titles.get(name, "")), _with_declaration(name, rules), [])


def _write_section(write: ChainWrite) -> _Section:
    chain = write.chain
    heading = _heading(chain.name, chain.title)
    if write.before is None:
        return _Section(chain.name, heading, [], _with_declaration(chain.name, chain.rules))
    removed, added = ([], []) if chain.ordered else changed_rules(write.before, chain.rules)
    if removed or added:
        return _Section(chain.name, heading + " (only the rules that differ)",
                        _append_lines(chain.name, removed), _append_lines(chain.name, added))
    # Only the order differs, or it matters: show all rules.
    return _Section(chain.name, heading, _append_lines(chain.name, write.before),
                    _append_lines(chain.name, chain.rules))


def _edit_section(edit: ForeignChainEdit) -> _Section:
    deletions = [(position, rule) for position, rule in enumerate(edit.before, 1) if rule in edit.deleted]
    insertions = edit.insertions()
    return _Section(edit.parent, f"# {edit.parent} (only the rules of this collection)",
                    _lines_with_positions(edit.parent, deletions), _lines_with_positions(edit.parent, insertions))


def _lines_with_positions(chain: str, rules: Sequence[tuple[int, str]]) -> list[str]:
    return [f"{append_line(chain, rule)}  # position {position}" for position, rule in rules]


def _heading(name: str, title: str) -> str:
    return f"# {name}: {title}" if title else f"# {name}"


def _with_declaration(chain: str, rules: Sequence[str]) -> list[str]:
    return [f":{chain} - [0:0]", *_append_lines(chain, rules)]


def _append_lines(chain: str, rules: Sequence[str]) -> list[str]:
    return [append_line(chain, rule) for rule in rules]
