# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries that the last run has given a node.

Rules do not show all entries: not a pool inside another one in nftables, no range with ``action: disabled``, and
nothing after a flush. So each run that may write leaves a record: ``params`` with the inline list and the shared
settings, and the ``families`` that the module manages. ``agent/entry_records.py`` keeps it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...cluster.input import cluster_objects
from ...netfilter.errors import NetfilterError
from ...netfilter.model import FAMILIES
from ...reconcile.definition import EarlierRuns
from .kind import Contents, Entries, EntryKind, Options, of_families, with_entries


class RecordedEntries(NamedTuple):
    """The input of the last run."""

    contents: Contents = Contents({})
    families: Sequence[str] = ()


def recorded_entries(kind: EntryKind[Options], task: Options, earlier: EarlierRuns) -> RecordedEntries:
    """Return the record, or else the last-applied configuration. Raises ``ValueError`` if that is damaged."""
    # A damaged record counts as none, like all files in /run.
    with suppress(KeyError, ValueError, TypeError):
        return _of_params(kind, task, {**earlier.record["params"], "families": earlier.record["families"]})
    try:
        return _of_params(kind, task, earlier.stored) if earlier.stored else RecordedEntries()
    except (NetfilterError, ValueError, TypeError) as error:
        raise ValueError(f"exclusive: the entries of the last-applied configuration cannot be read: {error}. Run "
                         "the module once with all entries and remember: true") from None


def new_record(kind: EntryKind[Options], options: Options, objects: Sequence[Any], families: Sequence[str],
               earlier: EarlierRuns) -> dict[str, Any]:
    """Return the record after a run that has managed these families. The others keep their entries."""
    recorded = RecordedEntries()
    if set(families) != set(FAMILIES):
        # A task with all entries must work with a damaged configuration, because it is how that is replaced.
        with suppress(ValueError):
            recorded = recorded_entries(kind, options, earlier)
    kept_families = [family for family in recorded.families if family not in families]
    entries, settings = of_families(recorded.contents.entries, kept_families), recorded.contents.settings
    if options.state == "present":
        named, settings = kind.read(options, objects, [])
        entries.update(of_families(named, families))
        kept_families += families
    params = with_entries(options.with_detected(settings), entries).to_params()
    return {"params": {name: params[name] for name in (options.INPUTS[0], *options.shared_settings())},
            "families": sorted(kept_families)}


def entry_names(kind: EntryKind[Options], options: Options, objects: Sequence[Any], families: Sequence[str],
                earlier: EarlierRuns) -> tuple[Collection[str], Collection[str]]:
    """Return the addresses or networks of the entries before such a run, and of those that it keeps or names."""
    before: Entries = {}
    named: Entries = {}
    # The module reports an invalid list, and a task must be able to replace a damaged configuration.
    with suppress(ValueError):
        before = recorded_entries(kind, options, earlier).contents.entries
        named = kind.read(options, objects, []).entries
    return before, {**of_families(before, [family for family in FAMILIES if family not in families]),
                    **of_families(named, families)}


def _of_params(kind: EntryKind[Options], task: Options, params: Mapping[str, Any]) -> RecordedEntries:
    options = type(task).from_some({**params, "state": "present"})
    families = FAMILIES if options.families is None else options.families
    entries, settings = kind.read(options, cluster_objects(options, None, []) or (), [])
    settings = {**{name: getattr(options, name) for name in options.shared_settings()}, **settings}
    return RecordedEntries(Contents(of_families(entries, families), settings), families)
