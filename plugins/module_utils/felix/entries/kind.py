# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a module provides so that a task can manage single entries: floating IPs, blocked ranges or pools."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from ...netfilter.model import IPV4, IPV6
from ...reconcile.context import RunContext
from ..desired import ManagerRules
from ..options import EntryOptions
from .listing import Listing

#: Items of the module's inline list, by the address or network that identifies them. Several items can have one key.
Entries = dict[str, list[Any]]
Options = TypeVar("Options", bound=EntryOptions)


class Contents(NamedTuple):
    """Entries, and the values of the options that apply to all of them."""

    entries: Entries
    settings: Mapping[str, Any] = {}


@dataclass(frozen=True)
class EntryKind(Generic[Options]):
    """The entries of one module."""

    #: Return the entries in any input, and the settings that come from objects. Appends to the list of warnings.
    read: Callable[[Options, Sequence[Any], list[str]], Contents]
    #: Return what rules and sets show. It is the inverse of ``rules``, as far as there is one.
    parse: Callable[[Listing], Contents]
    #: Return the desired state of a family, for options that have the inline list.
    rules: Callable[[Options, str], ManagerRules]
    #: Return the absent state of a family.
    absent: Callable[[str], ManagerRules]
    #: Return the values that other options need beside the inline list.
    beside: Callable[[Options, Sequence[Any], Entries], Mapping[str, Any]]
    #: Return whether a task that removes the second item also removes the first one, which has the same key.
    is_same: Callable[[Any, Any], bool] = lambda _item, _named: True
    #: Return whether an item names a pod. The rules then show only where that is now, or nothing.
    follows_pod: Callable[[Any], bool] = lambda _item: False
    #: Raise ``ValueError`` for input that a task must not add, although a stored configuration may have it.
    check_task: Callable[[Options], None] = lambda _options: None
    #: Return the options with all entries, completed from the node. The second argument has the earlier entries.
    complete: Callable[[Options, Entries, RunContext], Options] = lambda options, _existing, _context: options


def family_of_key(key: str) -> str:
    """Return the address family of an entry."""
    return IPV6 if ":" in key else IPV4


def of_families(entries: Entries, families: Sequence[str]) -> Entries:
    """Return the entries of these families."""
    return {key: items for key, items in entries.items() if family_of_key(key) in families}


def with_entries(options: Options, entries: Entries) -> Options:
    """Return the options with these entries as their only input. The order of earlier tasks leaves no trace."""
    inputs: dict[str, Any] = dict.fromkeys((*options.INPUTS, "cluster_sha256"))
    inputs[options.INPUTS[0]] = [item for key in sorted(entries) for item in entries[key]]
    return options.with_detected(inputs)
