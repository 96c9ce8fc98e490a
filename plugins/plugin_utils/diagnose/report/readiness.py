# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints what the switch to nftables mode changes on all hosts: the report of nftables_readiness.yml."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ...common.report.groups import ReportError
from ...common.report.host_ranges import compact_hosts
from ...common.report.results import error_of
from ...common.report.values import first_of
from .audit import wrap

_MODULE = "nftables_readiness"
_INDENT = "  "


class Entry(NamedTuple):
    """A finding for one or more services. Hosts with equal values share it."""

    kind: str
    text: str
    #: What to do; empty if this could not be checked.
    action: str
    #: Such as ``default/web:http 30080``; none for findings about the node.
    services: tuple[str, ...]


class Readiness(NamedTuple):
    """The results of all hosts."""

    #: Hosts by finding, in the order of the module.
    entries: dict[Entry, list[str]]
    ready: list[str]
    not_ready: list[str]
    #: Error message by host.
    failed: dict[str, str]


def read_readiness(results: Path, hosts: Iterable[str], errors: Mapping[str, str]) -> Readiness:
    """Read the results of the module on all hosts. Raises ``ReportError``."""
    found = Readiness({}, [], [], {})
    for host in hosts:
        result = _read(results / host / f"{_MODULE}.json")
        error = errors.get(host) or error_of(result)
        if error or not result:
            found.failed[host] = error or "the module recorded no result"
            continue
        (found.ready if result["ready"] else found.not_ready).append(host)
        for entry in _entries(result):
            found.entries.setdefault(entry, []).append(host)
    return found


def _read(path: Path) -> dict[str, Any]:
    try:
        result: dict[str, Any] = json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}
    except (OSError, ValueError) as error:
        raise ReportError(f"{path}: the result cannot be read: {error}") from error
    return result


def _entries(result: Mapping[str, Any]) -> list[Entry]:
    services: dict[tuple[str, str, str], list[str]] = {}
    for one in result["findings"]:
        names = services.setdefault((one["kind"], one["text"], one["action"]), [])
        if one["service"]:
            names.append(f"{one['service']} {one['port']}")
    return [*(Entry(*key, tuple(names)) for key, names in services.items()),
            *(Entry(one["kind"], f"not checked: {one['reason']}", "", ()) for one in result["not_checked"])]


def entry_lines(entry: Entry) -> list[str]:
    """Return what happens, what to do, and the first services."""
    return list(filter(None, (entry.text, entry.action and f"to do: {entry.action}", first_of(entry.services))))


def format_readiness(found: Readiness, width: int) -> list[str]:
    """Return the findings as lines, which are not longer than ``width`` if possible, and a summary as the last one."""
    lines = []
    for entry, hosts in found.entries.items():
        lines += wrap(compact_hosts(hosts), width, f"{entry.kind:<19} ", " " * 20)
        for text in entry_lines(entry):
            lines += wrap(text, width, _INDENT, _INDENT * 2)
        lines.append("")
    for host, error in found.failed.items():
        lines += wrap(error, width, f"{'failed':<20}{host}: ", " " * 20)
    counts = {"ready": found.ready, "not ready": found.not_ready, "failed": found.failed}
    total = sum(map(len, counts.values()))
    return [*lines, f"{total} node{'' if total == 1 else 's'}: "
                    f"{', '.join(f'{len(hosts)} {name}' for name, hosts in counts.items() if hosts)}"]
