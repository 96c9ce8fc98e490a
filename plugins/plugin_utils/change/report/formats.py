# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Formats the changes on a fleet as a table for the terminal, as Markdown and as data for ``plan.json``."""

from __future__ import annotations

import difflib
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils.harms.harm import Risk
from ....module_utils.messages import printable
from ....module_utils.netfilter.diff_entry import DiffEntry
from ...common.node.membership import NO_NODE
from ...common.report.changes import format_changes, format_options
from ...common.report.earlier_files import PLAN_REPORT
from ...common.report.groups import Group
from ...common.report.host_ranges import compact_hosts
from ...common.report.markdown import (
    FOLD,
    UNFOLD,
    as_text,
    bullets,
    code_block,
    document,
    section,
    table,
    warnings_section,
)
from ...common.report.own_values import join_own_values
from ...common.report.traffic import PLAN, describe_effects, harmful_lines
from ...common.report.values import first_of
from .causing_edits import cause_sentence, refused_edits
from .entries import Entry, count_of, counted_as, terminal_lines
from .expectations import count_expectations, count_not_met
from .fleet import Fleet
from .ingress_entries import way_entries
from .manifests import ManifestReport
from .refusal import verdict_data, write_command

_HEADER = ("nodes", "module", "changes")
#: Maximum width of the first two columns.
_MAX_WIDTH = 40
#: Number of lines that the terminal shows of each list of a preview, and plan.md of what is refused.
_MAX_LINES = 10
#: GitHub shows no summary of a job that is larger than 1 MiB, and takes no comment above 65,536 characters.
_MAX_BYTES, _MAX_COMMENT = 1_000_000, 60_000
WINDOW_NOTE = "The plan was made with these settings. Give apply the same inventory, limit and variables."


def format_table(fleet: Fleet) -> list[str]:
    """Return the lines of the table. Effects on traffic have a line only if they are harmful."""
    rows = [_HEADER, *_rows(fleet, traffic=True)]
    widths = [min(_MAX_WIDTH, max(len(row[column]) for row in rows)) for column in (0, 1)]
    lines = [f"WARNING ({compact_hosts(hosts)}): {text}" for text, hosts in first_warnings(fleet).items()]
    lines += [f"{nodes:<{widths[0]}}  {module:<{widths[1]}}  {text}".rstrip() for nodes, module, text in rows]
    return list(map(printable, [*lines, *_last_lines(fleet, fleet.warnings)]))


def _last_lines(fleet: Fleet, warnings: Mapping[str, Sequence[str]]) -> list[str]:
    lines = [f"endpoints: {format_movement(fleet)}"] if fleet.moved else []
    return lines + [f"warning ({compact_hosts(hosts)}): {text}" for text, hosts in warnings.items()]


def format_entries(fleet: Fleet) -> list[tuple[str, bool]]:
    """Return the lines of the summary for the terminal, and whether each is red."""
    first = [f"WARNING ({compact_hosts(hosts)}): {text}" for text, hosts in first_warnings(fleet).items()]
    last = [*("  ".join(row) for row in _failures(fleet)), *_last_lines(fleet, fleet.shown_warnings)]
    return [*((printable(line), False) for line in first), *terminal_lines(fleet.entries),
            *terminal_lines(way_entries(fleet.ways)), *((printable(line), False) for line in last)]


def format_counts(fleet: Fleet, preview: ManifestReport | None = None) -> list[str]:
    """Return the lines that end the summary in the terminal."""
    return list(filter(None, [count_of(fleet.entries), *_about_hosts(fleet, preview)]))


def format_preview(preview: ManifestReport | None) -> list[str]:
    """Return the lines about the manifests of a preview for the terminal; none for a plan."""
    sections = {**preview.sections(), "REFUSED": preview.refused} if preview else {}
    lines = []
    for title, texts in sections.items():
        if texts:
            more = [f"  and {len(texts) - _MAX_LINES} more in plan.json"] if len(texts) > _MAX_LINES else []
            lines += [f"{title}:", *(printable(f"  {text}") for text in texts[:_MAX_LINES]), *more]
    return ["", *lines] if lines else []


def first_warnings(fleet: Fleet) -> dict[str, list[str]]:
    """Return hosts by warning, for the warnings that stand before everything else."""
    hosts = fleet.hosts_without_node
    return {**fleet.same_machines, **({NO_NODE: hosts} if hosts else {})}


def format_movement(fleet: Fleet) -> str:
    """Return which service ports get other endpoints, in a plan for current endpoints."""
    hosts = compact_hosts(sorted({host for hosts in fleet.moved.values() for host in hosts}))
    moved = f"{first_of(sorted(fleet.moved))} moved on {hosts}" if fleet.moved else "none moved"
    return f"{moved}. The write reads them again"


def format_summary(fleet: Fleet, preview: ManifestReport | None = None, equal: Collection[str] = ()) -> str:
    """Return the number of hosts with changes, without changes and with errors. ``equal`` are counted separately."""
    unchanged = sum(len(group.hosts) for group in fleet.groups if not group.changed)
    total = len(set(fleet.failed).union(*(group.hosts for group in fleet.groups)))
    storing = len({*equal}.intersection(fleet.changed_hosts).difference(fleet.system_hosts))
    changing = len(fleet.changed_hosts) - storing
    parts = [f"{changing} to change" if changing or not storing else "",
             f"{storing} with equal rules" if storing else "",
             f"{unchanged} unchanged" if changing or unchanged or not storing else "",
             f"{len(fleet.failed)} failed" if fleet.failed else ""]
    caveat = f"{preview.caveat.capitalize()}. " if preview and preview.caveat else ""
    return f"{caveat}{counted_as(total, 'node', 'nodes')}: {', '.join(filter(None, parts))}"


def format_hosts(fleet: Fleet, preview: ManifestReport | None = None) -> str:
    """Return the same for people, with the number of hosts that were left out."""
    return ". ".join(_about_hosts(fleet, preview))


def _about_hosts(fleet: Fleet, preview: ManifestReport | None) -> Iterator[str]:
    if fleet.expectations:
        yield count_expectations(fleet.expectations)
    yield format_summary(fleet, preview, fleet.equal_rules)
    if fleet.containers:
        yield from fleet.containers.notes
    elif fleet.beyond_limit:
        yield f"Not read because of --limit: {counted_as(fleet.beyond_limit, 'host', 'hosts')}"


def headline_of(risk: Risk, is_preview: bool = False) -> str:
    """Return the first sentence of :func:`format_headline`."""
    answers = {Risk.LOSS: "has losses", Risk.UNKNOWN: "may have losses", Risk.NO_LOSS: "has no losses"}
    return f"{'The preview' if is_preview else 'The plan'} {answers[risk]}"


def format_headline(fleet: Fleet, preview: ManifestReport | None = None) -> str:
    """Return the title of a page, which says whether there are losses."""
    return ". ".join([headline_of(fleet.verdict.risk, bool(preview)), *count_not_met(fleet.expectations)])


def format_markdown(fleet: Fleet, about: Mapping[str, Any], window: Mapping[str, Sequence[str]] | None = None,
                    preview: ManifestReport | None = None, name: str = PLAN_REPORT, pin: str = "") -> str:
    """Return the content of ``plan.md``, or of the review of a role, which must fit into a comment.

    These are the verdict, the command, the summary, and the details: the items of ``about``, the table, the lines of
    ``window`` by subject, what changes for traffic, and one diff for each group of hosts.
    """
    lines = _heading(fleet, preview) + _cause(fleet)
    for text, hosts in first_warnings(fleet).items():
        lines += [f"> **Warning:** {as_text(compact_hosts(hosts))}: {as_text(text)}.", ""]
    summary = [line for entry in (*fleet.entries, *way_entries(fleet.ways)) for line in _markdown_entry(entry)]
    summary += bullets(f"{hosts}: {label}: {text}" for hosts, label, text in _failures(fleet))
    lines += _with_command(summary, write_command(fleet.verdict, pin))
    for title, texts in preview.sections().items() if preview else ():
        lines += section(title, bullets(texts))
    lines += warnings_section(fleet.shown_warnings)
    if pin and fleet.verdict.exact_names:
        about = {**about, "exact names, for a run without the pin": first_of(fleet.verdict.exact_names)}
    details = _details(fleet, about, window or {})
    if name == PLAN_REPORT:
        return document([*lines, *details], _MAX_BYTES,
                        "plan.json has the whole summary. For the rest, plan fewer hosts or changes.")
    return document([*lines, "", FOLD, "<summary>Details</summary>", *details, "", UNFOLD], _MAX_COMMENT,
                    f"{name}.json has the whole summary, {name}.html more details, and --diff all rules.")


def _cause(fleet: Fleet) -> list[str]:
    """Return the lines that name the refused edits. They stand before the command, whose names can have many codes."""
    if not fleet.verdict.refused:
        return []
    edits = refused_edits({"entries": [entry.data() for entry in fleet.entries],
                           "verdict": verdict_data(fleet.verdict)})
    return [f"{as_text(cause_sentence(edits))}.", ""] if edits else []


def _with_command(summary: list[str], sentences: Sequence[str]) -> list[str]:
    """Put the command before the summary, unless it names so many subjects that a cut file could lack their losses."""
    command = code_block("text", sentences) if sentences else []
    return [*command, "", *summary] if 0 < len("".join(command)) < _MAX_COMMENT / 4 else [*summary, "", *command]


def _details(fleet: Fleet, about: Mapping[str, Any], window: Mapping[str, Sequence[str]]) -> list[str]:
    lines = ["", "## Details", "", *bullets(f"{name}: {value}" for name, value in about.items()), "",
             *table(_HEADER, _rows(fleet)), *_window(window), *_traffic(fleet)]
    for group in fleet.groups:
        if any(module.is_edited for module in group.modules):
            lines += ["", f"## {as_text(compact_hosts(group.hosts))}", *_group_diff(group)]
    return lines + section("Moved endpoints",
                           bullets(f"{name}: {compact_hosts(hosts)}" for name, hosts in sorted(fleet.moved.items())))


def plan_data(fleet: Fleet) -> dict[str, Any]:
    """Return the content of ``plan.json``."""
    of_entries = {f"{entry.text}. Warning: {entry.warning}": entry.hosts for entry in fleet.entries if entry.warnings}
    warnings = {**first_warnings(fleet), **of_entries, **fleet.warnings}
    return {"entries": [entry.data() for entry in fleet.entries], "changes": change_data(fleet),
            "exposure": [way.data() for way in fleet.ways],
            "hosts": fleet.hashes, "losses": fleet.losses, "failed": fleet.failed,
            "groups": group_data(fleet), "verdict": verdict_data(fleet.verdict),
            "expectations": [{"text": entry.text, "name": entry.subject, "state": entry.state, "hosts": entry.hosts}
                             for entry in fleet.expectations],
            "warnings": [{"text": text, "hosts": hosts} for text, hosts in warnings.items()]}


def change_data(fleet: Fleet) -> list[dict[str, Any]]:
    """Return the entries of the summary as sentences. An entry with several losses has one for each."""
    return [{"text": text, "hosts": list(entry.hosts), "loss": entry.is_loss, "warning": entry.warning,
             "subjects": list(entry.subjects), "accepted": entry.is_accepted}
            for entry in fleet.entries for text in entry.texts]


def group_data(fleet: Fleet) -> list[dict[str, Any]]:
    """Return the groups of hosts with counts and names, without diffs."""
    return [{"nodes": compact_hosts(group.hosts), "hosts": group.hosts, "changed": group.changed,
             "host_changes": [change._asdict() for change in group.system],
             "modules": {module.name: {"changed": module.changed, "plan": dict(module.counts),
                                       "plan_sha256": module.plan_sha256, "chains": module.changed_names()}
                         for module in group.modules}}
            for group in fleet.groups]


def _heading(fleet: Fleet, preview: ManifestReport | None) -> list[str]:
    lines = ["# Preview" if preview else "# Plan", "", f"{as_text(format_hosts(fleet, preview))}.", "",
             f"**{format_headline(fleet, preview)}.**", ""]
    refused = preview.refused if preview else []
    for text in refused[:_MAX_LINES]:
        lines += [f"> **Refused:** {as_text(text)}.", ""]
    if len(refused) > _MAX_LINES:
        lines += [f"> **Refused:** {len(refused) - _MAX_LINES} more, which plan.json lists.", ""]
    return lines


def _markdown_entry(entry: Entry) -> Iterator[str]:
    label = f"**{entry.label}:** " if entry.label else ""
    mark = f"`{entry.mark}` " if entry.mark.strip() else ""
    yield f"- {label}{mark}{as_text(f'{entry.head} on {entry.where}' if entry.where else entry.head)}"
    yield from (f"  {line}" for line in bullets(effect.text for effect in entry.shown_effects))


def _window(window: Mapping[str, Sequence[str]]) -> list[str]:
    if not window:
        return []
    items = []
    for subject, lines in window.items():
        if len(lines) == 1:
            items += bullets([f"{subject}: {lines[0]}"])
        else:
            items += [*bullets([f"{subject}:"]), *(f"  {item}" for item in bullets(lines))]
    return section("Change window", [WINDOW_NOTE, "", *items])


def _traffic(fleet: Fleet) -> Iterator[str]:
    """Yield what changes for connections, the group of hosts with the most harmful effect first."""
    found = [(group, traffic) for group in fleet.groups
             if any(module.is_edited for module in group.modules) and (traffic := group.traffic(PLAN))]
    if found:
        yield from ("", "## Traffic")
    for group, traffic in sorted(found, key=lambda pair: min(map(PLAN.harm, pair[1].changes), default=99)):
        yield from ("", f"**{as_text(compact_hosts(group.hosts))}**: {describe_effects(traffic, PLAN)}")
        if traffic.changes:
            yield from ("", *bullets(change.text for change in traffic.changes))
        if traffic.count > len(traffic.changes):
            yield f"- and {traffic.count - len(traffic.changes)} more"


def _rows(fleet: Fleet, traffic: bool = False) -> Iterator[tuple[str, str, str]]:
    for group in fleet.groups:
        nodes = compact_hosts(group.hosts)
        if not group.changed:
            yield nodes, "all modules" if len(group.modules) > 1 else group.modules[0].name, "nothing"
            continue
        for module in group.modules:
            if not module.is_edited:
                continue
            name = module.name
            for text in (*format_options(module.option_changes), format_changes(module)):
                yield nodes, name, text
                nodes = name = ""
        for heading, text in group.other_changes():
            yield nodes, heading, text
            nodes = ""
        total = group.traffic(PLAN) if traffic else None
        for line in harmful_lines(total, PLAN) if total else ():
            yield nodes, "traffic", line
    yield from _failures(fleet)


def _failures(fleet: Fleet) -> Iterator[tuple[str, str, str]]:
    hosts_by_error: dict[str, list[str]] = {}
    for host, text in fleet.failed.items():
        hosts_by_error.setdefault(" ".join(text.split()), []).append(host)
    for text, hosts in join_own_values(hosts_by_error).items():
        yield compact_hosts(hosts), "FAILED", text


def _group_diff(group: Group) -> Iterator[str]:
    for module in group.modules:
        if not module.is_edited:
            continue
        yield from ("", f"### {module.name}: {format_changes(module)}")
        for entry in module.diff:
            yield from ("", *code_block("diff", _unified_diff(entry)))


def _unified_diff(entry: DiffEntry) -> Sequence[str]:
    return list(difflib.unified_diff(*entry.lines(), f"before: {entry.header}", f"after: {entry.header}", lineterm=""))
