# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries that earlier runs have given a node.

Rules do not show all entries: not a pool inside another one in nftables, no range with ``action: disabled``, and
nothing after a flush. So each run that may write records its entries in ``/run``. After a reboot, there is only the
last-applied configuration.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic

from ...cluster.input import cluster_objects
from ...netfilter.errors import NetfilterError
from ...netfilter.model import FAMILIES
from ...runtime_files import read_runtime_file, write_runtime_file
from .kind import Contents, EntryKind, Options, of_families, with_entries


@dataclass(frozen=True)
class EarlierEntries(Generic[Options]):
    """The input of an earlier run."""

    options: Options
    contents: Contents
    families: Sequence[str]
    #: Whether a guard may have rolled that run back. Missing rules are then no sign of a flush.
    may_be_undone: bool = False


def earlier_entries(module: str, kind: EntryKind[Options], task: Options,
                    stored: Mapping[str, Any]) -> Iterator[EarlierEntries[Options]]:
    """Yield the record of the last run, then the last-applied configuration. Raises ``ValueError`` if that is damaged.

    ``stored``: the parameters of that configuration.
    """
    if recorded := _recorded(module, kind, task):
        yield recorded
    if stored:
        try:
            yield _of_params(kind, task, stored)
        except (NetfilterError, ValueError, TypeError) as error:
            raise ValueError(f"exclusive: the entries of the last-applied configuration cannot be read: {error}. Run "
                             "the module once with all entries and remember: true") from None


def record_entries(module: str, kind: EntryKind[Options], options: Options, objects: Sequence[Any],
                   families: Sequence[str], is_stored: bool) -> None:
    """Record the entries of a run that has managed these families.

    ``is_stored``: the node has a last-applied configuration. A record without entries then says that it is outdated.
    """
    recorded = _recorded(module, kind, options)
    kept_families = [family for family in recorded.families if family not in families] if recorded else []
    entries = of_families(recorded.contents.entries, kept_families) if recorded else {}
    if options.state == "present":
        contents = kind.read(options, objects, [])
        entries.update(of_families(contents.entries, families))
        options, kept_families = options.with_detected(contents.settings), [*kept_families, *families]
    elif recorded:
        options = recorded.options.with_detected({"guard": options.guard})
    params = with_entries(options, entries).to_params()
    names = (options.INPUTS[0], "guard", *options.shared_settings())
    record = {"params": {name: params[name] for name in names}, "families": sorted(kept_families)}
    write_runtime_file(f"entries-{module}", record if kept_families or is_stored else {})


def _recorded(module: str, kind: EntryKind[Options], task: Options) -> EarlierEntries[Options] | None:
    """Return the record. A damaged one counts as none, like all files in ``/run``."""
    record = read_runtime_file(f"entries-{module}")
    try:
        return _of_params(kind, task, {**record["params"], "families": record["families"]})
    except (KeyError, ValueError, TypeError):
        return None


def _of_params(kind: EntryKind[Options], task: Options, params: Mapping[str, Any]) -> EarlierEntries[Options]:
    options = type(task).from_some({**params, "state": "present"})
    families = FAMILIES if options.families is None else options.families
    entries, settings = kind.read(options, cluster_objects(options, None, []) or (), [])
    settings = {**{name: getattr(options, name) for name in options.shared_settings()}, **settings}
    return EarlierEntries(options, Contents(of_families(entries, families), settings), families,
                          may_be_undone=options.guard not in (None, task.guard))
