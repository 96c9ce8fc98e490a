# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns a task with ``exclusive: false`` into one that lists all entries. The rest of the run sees no difference."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Generic

from ...messages import first_names, one_line
from ...netfilter.errors import NetfilterError
from ...netfilter.model import FAMILIES
from ...option_table import AUTO
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ...reconcile.origin import Origin
from .. import names
from ..desired import ManagerRules
from ..options import APPEND, IPTABLES, NFTABLES
from .earlier import RecordedEntries, entry_names, new_record, recorded_entries
from .existing import existing_entries, listing_of
from .kind import Contents, Entries, EntryKind, Options, family_of_key, of_families, with_entries
from .listing import Listing, iptables_listing, nftables_listing

_KEPT = "other entries on the node"
#: What the other entries have counts more than these sources. The task and Felix's configuration count most.
_WEAK_SOURCES = (Origin.DEFAULT, Origin.RULES, Origin.LAST_APPLIED)


def with_single_entries(module: ModuleDefinition[Options], kind: EntryKind[Options]) -> ModuleDefinition[Options]:
    """Return the definition for a task. Audits and the node agent always have all entries, and do not import this."""
    return replace(module, detect=_EntryDetector(module, kind))


@dataclass(frozen=True)
class _EntryDetector(Generic[Options]):
    """The detection step of a module that has entries."""

    module: ModuleDefinition[Options]
    kind: EntryKind[Options]

    def __call__(self, task: Options, context: RunContext, earlier: EarlierRuns,
                 objects: Sequence[Any] | None = None) -> Detection[Options]:
        """Detect the options, and the entries that the task does not name. See ``ModuleDefinition.detect``."""
        if task.has_desired_state and not task.removes_entries:
            self.kind.check_task(task)
        detection = self.module.detect(task, context, earlier, objects)
        if detection.not_compared or task.state not in ("present", "absent"):
            return replace(detection, params=replace(detection.params, exclusive=True))
        if not task.exclusive:
            detection = self._with_other_entries(task, detection, context, earlier)
        elif task.state == "absent" and not detection.params.beside_felix:
            detection = replace(detection, warnings=self._unnamed_removals(detection.params, context))
        run_families = context.with_options(detection.run_options).families()
        families = [family for family in run_families if family in (detection.params.families or FAMILIES)]
        run = self.kind, detection.params, detection.objects or (), families, earlier
        return replace(detection, record=partial(new_record, *run), entry_names=partial(entry_names, *run))

    def _with_other_entries(self, task: Options, detection: Detection[Options], context: RunContext,
                            earlier: EarlierRuns) -> Detection[Options]:
        options, objects = replace(detection.params, exclusive=True), detection.objects or ()
        warnings: list[str] = []
        named, own_settings = self.kind.read(options, objects, warnings)
        named = _of_managed_families(named, options, warnings)
        recorded = recorded_entries(self.kind, task, earlier)
        listing = self._listing(task, detection, context, earlier, recorded)
        node_families = listing.families.union(recorded.families)
        if task.removes_entries and not node_families:
            # The rules for an empty list would add chains to this node.
            return replace(detection, params=replace(options, state="absent"), run_options={"state": "absent"},
                           warnings=[*detection.warnings, *warnings])
        existing = self._existing(detection, listing, recorded, context.node.families())
        warnings += _outdated_entries(recorded.contents.entries, existing.entries, named)
        if task.removes_entries:
            entries = self._without(existing.entries, named, warnings)
        else:
            entries = {key: items for key, items in {**existing.entries, **named}.items() if items}
        options = options.with_detected(own_settings)
        detected = detection.detected or {}
        settings = _inherited(existing.settings, options, detected)
        if node_families:
            families = node_families.union(task.families or (), map(family_of_key, entries))
            settings["families"] = None if families.issuperset(context.node.families()) else sorted(families)
        options = with_entries(options.with_detected({**settings, **self.kind.beside(options, objects, entries)}),
                               entries)
        options = self.kind.complete(options, existing.entries, context)
        if task.remember and earlier.stored.get("cluster"):
            warnings.append("exclusive: a list of all entries replaces the cluster file in the last-applied "
                            "configuration of this module. Such a list does not follow the cluster")
        # Tasks that set different options must not keep changing the stored configuration.
        return replace(detection, params=options, detected=_with_kept(detected, settings),
                       table=names.TABLE if options.nftables else "", warnings=[*detection.warnings, *warnings],
                       explicit={*detection.explicit, *earlier.explicit},
                       run_options={name: settings[name] for name in settings.keys() & {"families", "backend"}},
                       changes_entries=entries != existing.entries)

    def _listing(self, task: Options, detection: Detection[Options], context: RunContext, earlier: EarlierRuns,
                 recorded: RecordedEntries) -> Listing:
        """Return what the module has in the dataplane that the node uses."""
        if detection.params.beside_felix:
            # The chains have Felix's entries. As after a flush, the record has those of earlier tasks.
            return Listing(NFTABLES if detection.params.nftables else IPTABLES)
        absent = [self.kind.absent(family) for family in FAMILIES]
        iptables, nftables = iptables_listing(context, absent), nftables_listing(context, absent)
        if iptables.families_with_chains and nftables.families_with_chains:
            # One of them is left over. The task may name that one, to switch back to it.
            undecided = replace(task, dataplane=IPTABLES, unset=task.unset | {"dataplane"})
            is_nftables = self.module.detect(undecided, context, earlier, detection.objects).params.nftables
        elif iptables.families_with_chains or nftables.families_with_chains:
            is_nftables = bool(nftables.families_with_chains)
        else:
            is_nftables = recorded.contents.settings.get("dataplane", detection.params.dataplane) == NFTABLES
        return nftables if is_nftables else iptables

    def _existing(self, detection: Detection[Options], listing: Listing, recorded: RecordedEntries,
                  enabled_families: Sequence[str]) -> Contents:
        """Return what the node has. Raises ``ValueError`` if it has rules whose entries are unknown."""
        families = [family for family in recorded.families if family in enabled_families]
        if not families and not listing.parts:
            return Contents({})
        recorded_listing = listing_of(self.kind, detection.params, families, recorded.contents)
        render = partial(listing_of, self.kind, detection.params, sorted(listing.families.union(families)))
        contents = existing_entries(self.kind, listing, recorded.contents, recorded_listing, render)
        if listing.is_appended:
            contents = contents._replace(settings={"insert_mode": APPEND, **contents.settings})
        # A run keeps what a newer Felix has added.
        if detection.newer is None:
            _check_rules_are_explained(listing, render(contents), recorded_listing, map(self.kind.absent, FAMILIES))
        named = {key: items for key, items in recorded.contents.entries.items()
                 if any(map(self.kind.follows_pod, items))}
        return contents._replace(entries={**contents.entries, **named})

    def _without(self, entries: Entries, named: Entries, warnings: list[str]) -> Entries:
        remaining = {key: [item for item in items if not any(self.kind.is_same(item, removed)
                                                             for removed in named.get(key, ()))]
                     for key, items in entries.items()}
        if different := [key for key in named if key in entries and remaining[key] == entries[key]]:
            warnings.append(f"state: absent keeps {first_names(different)}, because the node maps that to another "
                            "address than the task does")
        return {key: items for key, items in remaining.items() if items}

    def _unnamed_removals(self, options: Options, context: RunContext) -> list[str]:
        """Return a warning if ``state: absent`` removes other entries than those in the task."""
        given = [name for name in options.INPUTS if name != "cluster" and getattr(options, name)]
        if not given:
            return []
        absent = [self.kind.absent(family) for family in context.families()]
        keys: set[str] = set()
        # What cannot be read does not prevent a removal. If it matters, the run reports it.
        with suppress(NetfilterError, ValueError):
            named = self.kind.read(options, (), []).entries
            for listing in (nftables_listing(context, absent), iptables_listing(context, absent)):
                keys.update(self._without(self.kind.parse(listing).entries, named, []))
        if not keys:
            return []
        return [f"state: absent removes all rules of this module, not only those for {given[0]}. It also removes "
                f"{first_names(sorted(keys))}. To remove single entries, use a task with exclusive: false"]


def _of_managed_families(named: Entries, options: Options, warnings: list[str]) -> Entries:
    managed = of_families(named, options.families or FAMILIES)
    if ignored := sorted(named.keys() - managed.keys()):
        warnings.append(f"families: this task does not manage the family of {first_names(ignored)}, and ignores that")
    return managed


def _inherited(settings: Mapping[str, Any], options: Options,
               detected: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
    """Return the node's settings for which neither the task nor Felix's configuration has a value."""
    inherited = {}
    for name, value in settings.items():
        if name in detected:
            is_open = detected[name]["source"] in _WEAK_SOURCES
        else:
            # Ansible gives these options a default that stands for no value.
            is_open = name in ("backend", "hosts") and getattr(options, name) in (AUTO, [])
        if is_open:
            inherited[name] = value
    return inherited


def _with_kept(detected: Mapping[str, Mapping[str, Any]], settings: Mapping[str, Any]) -> dict[str, Mapping[str, Any]]:
    """Return the result ``detected`` with the node's settings, where they differ."""
    return {**detected, **{name: {"value": value, "source": _KEPT} for name, value in settings.items()
                           if name in detected and detected[name]["value"] != value}}


def _outdated_entries(recorded: Entries, existing: Entries, named: Entries) -> list[str]:
    """Return a warning if the node has lost or changed entries of the last run that the task does not name."""
    keys = sorted(key for key, items in recorded.items() if existing.get(key, []) != items and key not in named)
    if not keys:
        return []
    return [f"exclusive: another program has removed or changed {first_names(keys)} since the last run of this module. "
            "This task does not undo that. To restore an entry, name it in a task"]


def _check_rules_are_explained(listing: Listing, rendered: Listing, recorded: Listing,
                               absent: Iterable[ManagerRules]) -> None:
    """Raise ``ValueError`` if a chain has more rules than the known entries give. The run would remove them."""
    for rules in absent:
        for chain in sorted(rules.owned_chains):
            current, explained, earlier = (set(source.parts.get((rules.family, chain), ()))
                                           for source in (listing, rendered, recorded))
            # The rest of an entry that another program has removed in part is no unknown rule.
            current -= earlier - explained
            # Versions of the tools print some rules differently, so a different text alone proves nothing.
            if len(current) > len(explained):
                raise ValueError(f"exclusive: the {rules.family} chain {chain} has a rule that belongs to no known "
                                 f"entry: {one_line(min(current - explained))}. Run the module once with all entries "
                                 "and exclusive: true")
