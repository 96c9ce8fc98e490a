# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for Services."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.harms.connections import Outcome
from ....module_utils.kube_proxy.service_edits import OF_PODS, READY_ENDPOINTS, TARGET_PORTS, Field, endpoint_fields
from ....module_utils.trace.compare.effects import OF_SOURCES, Effect
from ....module_utils.trace.compare.kinds import FrontendChange
from ...common.report.values import first_of
from ..judge.verdict import Verdict
from .causes import CausedChange, HostEdits
from .change_warnings import warnings_of
from .effect_lines import IS_ADDED, effect_lines
from .entries import ADDED, CHANGED, EffectLine, Entry, EntryKind
from .refusal import is_accepted

#: More Services with the same kind of edit share an entry. The first number is for harmless edits.
_MAX_ALIKE = (3, 10)


class _ServiceEdit(NamedTuple):
    """The edit of one Service."""

    name: str
    sign: str
    #: None if nothing shows them.
    fields: Sequence[Field] | None
    hosts: Sequence[str]
    rows: Sequence[CausedChange]

    @property
    def field_names(self) -> tuple[str, ...]:
        """The names of the changed fields."""
        return tuple(field[0] for field in self.fields or ())


def service_entries(services: Mapping[str, Mapping[str, Sequence[CausedChange]]], hosts: Mapping[str, HostEdits],
                    verdict: Verdict) -> Iterator[Entry]:
    """Yield the entries. ``services``: the changes that each Service causes, by host."""
    alike: dict[tuple[bool, object], list[_ServiceEdit]] = defaultdict(list)
    for name, by_host in sorted(services.items()):
        for edit in _edits(name, by_host, hosts):
            is_loss = any(row.change.is_loss for row in edit.rows)
            # A loss needs the same hosts, so that the entry blames none without reason.
            alike[is_loss, (edit.sign, edit.field_names, is_loss and (
                frozenset(edit.hosts), is_accepted(verdict, [name], edit.hosts)))].append(edit)
    for (is_loss, _kind), edits in alike.items():
        yield from [_shared_entry(edits, hosts)] if len(edits) > _MAX_ALIKE[is_loss] else map(_entry, edits)


def _edits(name: str, by_host: Mapping[str, Sequence[CausedChange]],
           hosts: Mapping[str, HostEdits]) -> Iterator[_ServiceEdit]:
    """Yield one edit, or several if the hosts have had different objects."""
    by_edit: dict[tuple[str, tuple[Field, ...] | None], list[str]] = defaultdict(list)
    others = []
    for host in by_host:
        if compared := (hosts[host].services or {}).get(name):
            by_edit[compared[0], tuple(map(tuple, compared[1]))].append(host)
        else:
            others.append(host)
    if others:
        by_edit[next(iter(by_edit), None) or _in_rules([row for host in others for row in by_host[host]])] += others
    for (sign, fields), its_hosts in by_edit.items():
        yield _ServiceEdit(name, sign, fields, its_hosts, [row for host in its_hosts for row in by_host[host]])


def _in_rules(rows: Sequence[CausedChange]) -> tuple[str, tuple[Field, ...] | None]:
    """Return the sign and the fields that the rules show."""
    changes = [row.change for row in rows]
    if all(change.frontend == FrontendChange.ADDED for change in changes) and any(
            change.addresses for change in changes):
        return ADDED, ()
    moved = [change for change in changes if Effect.ENDPOINTS in change.effects and not change.is_loss]
    old_addresses, old_ports = _endpoints(change.before for change in moved)
    new_addresses, new_ports = _endpoints(change.after for change in moved)
    return CHANGED, tuple(endpoint_fields(old_addresses, new_addresses, old_ports, new_ports)) or None


def _endpoints(sides: Iterable[Sequence[Outcome]]) -> tuple[set[str], set[str]]:
    """Return the addresses and the ports."""
    parts = [outcome.endpoint.rpartition(":") for outcomes in sides for outcome in outcomes if outcome.endpoint]
    return {address.strip("[]") for address, _colon, _port in parts}, {port for _address, _colon, port in parts}


def _effects(edits: Sequence[_ServiceEdit], hosts: Sequence[str]) -> list[EffectLine]:
    rows = [row for edit in edits for row in edit.rows]
    without: Iterable[Effect] = ()
    field_names = edits[0].field_names
    if TARGET_PORTS in field_names or not READY_ENDPOINTS.isdisjoint(field_names):
        # Sources differ from one endpoint to another.
        without = [Effect.ENDPOINTS, *(OF_SOURCES if READY_ENDPOINTS.issuperset(field_names) else ())]
    return effect_lines(rows, hosts, len(edits) > 1, list(without))


def _warnings(edits: Sequence[_ServiceEdit]) -> list[str]:
    warnings = list(warnings_of([row.change for edit in edits for row in edit.rows]))
    ports = first_of(new for edit in edits for name, _old, new in edit.fields or () if name == TARGET_PORTS)
    return [*warnings, f"check that the pods listen on port {ports}"] if ports else warnings


def _values(fields: Iterable[Field]) -> str:
    return "; ".join(f"{name} {old} → {new}" for name, old, new in fields)


def _shared_values(edits: Sequence[_ServiceEdit]) -> tuple[str, list[EffectLine]]:
    """Return the detail of a shared entry, and a line for each Service with its own values. Pods need no line."""
    first = edits[0].fields or ()
    alike = [field for field in first if all(field in (edit.fields or ()) for edit in edits)]
    others = ", ".join(field[0] for field in first if field not in alike)
    lines = []
    for edit in edits:
        if own := [field for field in edit.fields or () if field not in alike and field[0] not in OF_PODS]:
            lines.append(EffectLine(f"{edit.name}: {_values(own)}", targets=[edit.name]))
    return "; ".join(filter(None, [_values(alike), others and f"other {others}"])), lines


def _entry(edit: _ServiceEdit) -> Entry:
    effects, warnings = _effects([edit], edit.hosts), _warnings([edit])
    detail = _values(edit.fields or ())
    if edit.fields is None:
        detail = "its old values are unknown"
    if edit.sign == ADDED and effects and effects[0].text.endswith(f": {IS_ADDED}"):
        detail = first_of(effects.pop(0).targets)
    return Entry(EntryKind.SERVICE, f"Service {edit.name}", edit.hosts, detail, edit.sign, effects, warnings,
                 names=[edit.name])


def _shared_entry(edits: Sequence[_ServiceEdit], all_hosts: Mapping[str, HostEdits]) -> Entry:
    hosts, names = list(dict.fromkeys(host for edit in edits for host in edit.hosts)), [edit.name for edit in edits]
    is_cut = any(all_hosts[host].is_cut_short and all_hosts[host].services is None for host in hosts)
    effects = [effect for effect in _effects(edits, hosts) if not effect.text.endswith(f": {IS_ADDED}")]
    detail, own_values = _shared_values(edits)
    if not own_values and not any(effect.is_loss for effect in effects):
        effects.insert(0, EffectLine(first_of(names), targets=names))
    effects = sorted([*own_values, *effects], key=lambda effect: not effect.is_loss)
    return Entry(EntryKind.SERVICE, f"{'at least ' if is_cut else ''}{len(edits)} Services", hosts, detail,
                 edits[0].sign, effects, _warnings(edits), names=names)
