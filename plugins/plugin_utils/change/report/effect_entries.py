# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary that say what pools, floating IPs and blocked ranges do not do."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence

from ....module_utils.felix.effects.records import EffectKind, EffectState, EntryEffect
from ....module_utils.harms.harm import Harm
from ....module_utils.reconcile.outlook_fields import POOLS
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from ..judge.entry_effects import EffectCause, MissingEffect, reason_of
from ..judge.evidence import HostEvidence
from ..judge.verdict import Verdict
from .entries import EffectLine, Entry, EntryKind

#: Each loss stays visible by its name.
_MAX_JOINED_LOSSES = 6
#: With more sets of hosts, the entries with one reason share one item.
_MAX_HOST_SETS = 3


def title_of(effects: Sequence[EntryEffect]) -> str:
    """Return the name of some entries of one kind, such as ``pools 10.244.0.0/16, 10.245.0.0/16``."""
    names = list(dict.fromkeys(effect.entry for effect in effects))
    kind = effects[0].title.removesuffix(f" {names[0]}")
    plural = f"{kind[:-1]}ies" if kind.endswith("y") else f"{kind}s"
    return f"{plural if names[1:] else kind} {first_of(names)}"


def lost_effect_entries(harms: Iterable[Harm]) -> Iterator[Entry]:
    """Yield the entries for the lost effects among some harms."""
    alike = defaultdict(list)
    for harm in harms:
        if missing := harm.finding_of(MissingEffect):
            effect = missing.effect
            alike[effect.kind, harm.reason, harm.hosts, harm.ruling].append(effect)
    for (_kind, reason, hosts, _ruling), effects in alike.items():
        for start in range(0, len(effects), _MAX_JOINED_LOSSES):
            part = effects[start:start + _MAX_JOINED_LOSSES]
            names = [effect.entry for effect in part]
            yield Entry(EntryKind.INEFFECTIVE, title_of(part), hosts, "without effect after this run",
                        effects=[EffectLine(reason, True)], is_loss=True, names=names, subjects=names)


def missing_effect_entries(verdict: Verdict, edits: Iterable[Entry], has_all_hosts: bool) -> list[Entry]:
    """Return the warnings for entries without effect, and then the unknown ones. ``edits``: the other entries.

    Without all hosts, it is usual that a mapping names a pod of another one.
    """
    lost = {finding._replace(host=host) for harm in verdict.harms if (finding := harm.finding_of(MissingEffect))
            for host in harm.hosts}
    faulty = {name for entry in edits if entry.is_faulty for name in entry.names}
    alike: dict[tuple[bool, EffectKind, str], list[MissingEffect]] = defaultdict(list)
    for missing in verdict.missing_effects:
        if missing not in lost and _is_news(missing, faulty, has_all_hosts):
            effect = missing.effect
            alike[effect.state == EffectState.UNKNOWN, effect.kind, reason_of(missing)].append(missing)
    return [_entry(part, reason, is_unknown) for (is_unknown, _kind, reason), same in sorted(alike.items())
            for part in _by_hosts(same)]


def _is_news(missing: MissingEffect, faulty: Container[str], has_all_hosts: bool) -> bool:
    """The edit of a floating IP that cannot work says itself who holds its address."""
    if missing.cause == EffectCause.ADDRESS_HELD:
        return missing.effect.entry not in faulty
    return has_all_hosts or missing.cause != EffectCause.NODE_UNREAD


def _by_hosts(alike: Sequence[MissingEffect]) -> list[Sequence[MissingEffect]]:
    """Divide findings into the entries that have the same hosts."""
    by_entry = defaultdict(list)
    for missing in alike:
        by_entry[missing.effect.entry].append(missing)
    parts: dict[frozenset[str], list[MissingEffect]] = defaultdict(list)
    for of_entry in by_entry.values():
        parts[frozenset(missing.host for missing in of_entry)] += of_entry
    return [alike] if len(parts) > _MAX_HOST_SETS else list(parts.values())


def _entry(alike: Sequence[MissingEffect], reason: str, is_unknown: bool) -> Entry:
    title, hosts = title_of([missing.effect for missing in alike]), list(dict.fromkeys(item.host for item in alike))
    names = list(dict.fromkeys(missing.effect.entry for missing in alike))
    if is_unknown:
        return Entry(EntryKind.UNTRACED, title, hosts, "effect unknown", effects=[EffectLine(reason)], names=names)
    return Entry(EntryKind.INEFFECTIVE, title, hosts, "without effect", warnings=[reason], names=names)


def redundant_pool_notes(hosts: Mapping[str, HostEvidence]) -> Iterator[Entry]:
    """Yield one note for the pools that a run adds or switches on, although a program does the same already."""
    by_program = defaultdict(list)
    for host, evidence in hosts.items():
        edited = {pool for pool, _old, _new in evidence.outlook.changes(POOLS)} if evidence.outlook else set()
        for effect in evidence.effects.entries:
            if effect.done_by and effect.entry in edited:
                by_program[effect.done_by].append((host, effect))
    for program, pairs in by_program.items():
        its_hosts, effects = list(dict.fromkeys(host for host, _effect in pairs)), [effect for _host, effect in pairs]
        verb = "change" if len({effect.entry for effect in effects}) > 1 else "changes"
        yield Entry(EntryKind.NOTE, f"the {title_of(effects)} {verb} nothing on {compact_hosts(its_hosts)}, because "
                                    f"{program} already does the same", its_hosts, shows_hosts=False)
