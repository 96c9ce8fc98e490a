# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the reviewer of a plan which hosts it covers, and what will protect them during the write."""

from __future__ import annotations

import os
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from ...common.report.host_ranges import compact_hosts
from ...common.variables.variable_table import VARIABLES
from ..pin.window_settings import GUARD_TIMEOUT, SERIAL, WindowSettings

#: Returns the value of a setting. Raises ``ValueError``.
_Value = Callable[[str], Any]
#: The most lines for one subject. Probes can differ for each host.
_MAX_LINES = 12
_REFUSALS = [name for name in VARIABLES if name.endswith("_refuse")]


def describe_selection(inventory: Sequence[str], pattern: Any, limit: str | None) -> dict[str, list[str]]:
    """Return the lines about the hosts of a run, by subject."""
    return {"Inventory": [_short_path(str(source)) for source in inventory] or ["none"],
            "Hosts": [str(pattern)], "Limit": [str(limit or "none")]}


def describe_window(selection: Mapping[str, list[str]],
                    by_host: Mapping[str, Mapping[str, Sequence[str]]]) -> dict[str, list[str]]:
    """Return the lines by subject. ``by_host``: the result of ``describe_protections`` for each host."""
    hosts_by_line: dict[str, dict[str, list[str]]] = {}
    for host, protections in by_host.items():
        for subject, lines in protections.items():
            for line in dict.fromkeys(lines):
                hosts_by_line.setdefault(subject, {}).setdefault(line, []).append(host)
    return {**selection, **{subject: _with_hosts(lines, len(by_host)) for subject, lines in hosts_by_line.items()}}


def describe_protections(settings: WindowSettings) -> dict[str, list[str]]:
    """Return the lines about the protections of one host, by subject."""
    subjects: dict[str, Callable[[_Value], Iterator[str]]] = {
        "Strict": _strict, "Batches": partial(_batches, settings.given), "Guard": partial(_guard, settings.given),
        "Probes": _probes, "Refused effects": partial(_refusals, settings.refuses_by_cause)}
    lines = {}
    for subject, describe in subjects.items():
        try:
            lines[subject] = list(describe(settings.value)) or ["none"]
        except ValueError:
            # The error could quote a secret. A value may also use a variable that only the write has.
            lines[subject] = ["unknown, because a variable is invalid or undefined in this run"]
    return lines


def _strict(value: _Value) -> Iterator[str]:
    if value("nodenet_strict"):
        yield "yes. The write demands a plan and a probe. It refuses losses that this plan does not show"
    else:
        yield "no"


def _batches(given: Container[str], value: _Value) -> Iterator[str]:
    sizes = ", then ".join(map(str, value(SERIAL))) or "100%"
    yield sizes if SERIAL in given else f"{sizes}, and never more nodes than forks"


def _guard(given: Container[str], value: _Value) -> Iterator[str]:
    if value("nodenet_commit_confirm"):
        text = f"a node rolls back unless it is confirmed within {value(GUARD_TIMEOUT)} seconds"
        can_grow = SERIAL in given and GUARD_TIMEOUT not in given
        yield f"{text}, or a multiple if its batch has more nodes than forks" if can_grow else text
    else:
        yield "none. A node keeps its new rules even if a probe fails"


def _probes(value: _Value) -> Iterator[str]:
    if value("node_probe_expectations") and value("node_expect"):
        yield "the connections of node_expect, before and after the write"
    yield from (step["text"] for step in value("nodenet_probes"))
    if file := value("nodenet_probe_tasks"):
        yield f"the tasks in {_short_path(file['name'])}"


def _refusals(is_by_cause: bool, value: _Value) -> Iterator[str]:
    if is_by_cause:
        yield "losses by their cause (the default)"
    for name in _REFUSALS:
        if effects := value(name):
            yield f"{', '.join(effects)} ({name})"


def _with_hosts(hosts_by_line: Mapping[str, Sequence[str]], total: int) -> list[str]:
    lines = [line if len(hosts) == total else f"on {compact_hosts(hosts)}: {line}"
             for line, hosts in sorted(hosts_by_line.items(), key=lambda item: -len(item[1]))]
    return lines if len(lines) <= _MAX_LINES else [*lines[:_MAX_LINES], f"and {len(lines) - _MAX_LINES} more"]


def _short_path(path: str) -> str:
    """Return a path below the working directory as a relative one, as a repository has it."""
    return path.removeprefix(os.path.join(os.getcwd(), ""))
