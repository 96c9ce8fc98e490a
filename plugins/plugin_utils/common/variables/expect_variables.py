# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads ``node_expect`` and ``node_expect__SUFFIX`` of one host."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.expectations.expectation import Expectation, read_expectation
from ....module_utils.expectations.results import RequestedEntry
from ....module_utils.messages import short_repr
from ....module_utils.pods.selection import ANY_POD
from .entry_lists import EXPECT, parts_of

_MOST_ENTRIES = 500


def read_expectations(names: Iterable[str], read: Callable[[str], Any]) -> list[Expectation]:
    """Return the entries of all lists, each once. Raises ``ValueError``.

    ``names``: those of all variables. ``read``: returns the value of one, or None if it is not set.
    """
    expectations: list[Expectation] = []
    for name in (EXPECT, *parts_of(EXPECT, names)):
        entries = read(name)
        # The check of all protections warns about this null.
        if entries is None and name == EXPECT:
            continue
        if not isinstance(entries, (list, tuple)):
            raise ValueError(f"{name}: {short_repr(entries)} is not a list")
        if len(expectations) + len(entries) > _MOST_ENTRIES:
            raise ValueError(f"{name}: a host can have at most {_MOST_ENTRIES} expectations")
        expectations += (read_expectation(f"{name}[{index}]", entry) for index, entry in enumerate(entries))
    return list(dict.fromkeys(expectations))


def names_namespace(raw: Mapping[str, Any], read: Callable[[str], Any]) -> bool:
    """Return whether an entry has NAMESPACE/*, which needs the Pods. ``raw``: all variables, with their templates."""
    text = str([raw.get(name) for name in (EXPECT, *parts_of(EXPECT, raw))])
    # The task of the host reports an invalid list.
    with suppress(AnsibleError, ValueError):
        return (ANY_POD in text or "{{" in text) and any(entry.is_of_namespace
                                                         for entry in read_expectations(raw, read))
    return False


def requested_entry(expectation: Expectation, names: Sequence[str],
                    groups: Mapping[str, Sequence[str]]) -> RequestedEntry:
    """Return an entry with the meaning of its key ``via`` for one host. ``names``: what that host is called."""
    if not expectation.via:
        return RequestedEntry(expectation)
    known = {*names, *groups, *groups.get("all", ())}
    selected = {str(host) for name in expectation.via if name in known for host in groups.get(name, [name])}
    return RequestedEntry(expectation, not {*selected, *expectation.via}.isdisjoint(names),
                          sorted(selected.difference(names)), [name for name in expectation.via if name not in known])
