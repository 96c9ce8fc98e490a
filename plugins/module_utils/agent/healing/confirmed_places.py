# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Remembers which foreign rules stood above Calico's jumps when a run or a rollback last wrote.

The node agent has neither a guard nor trials, so it moves no jump because of these: see
``felix/iptables/confirmed_jumps.py``. Modules share jumps, so the record belongs to the node. It has no entry for a
jump without such rules. The functions that write need the lock, and raise ``StateError``.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from ...netfilter.errors import NetfilterError
from ...reconcile.iptables.markers import CONFIRMED_PLACES, place_key
from ...state_dir import APPLIED, GUARD, StateDir, read_text
from ...stored.format import StateError
from .. import last_applied
from .judged_places import jump_markers, rules_above
from .markers import MarkerCheck

if TYPE_CHECKING:
    from ...netfilter.model import DesiredState, Tables
    from ...node_state.state import NodeState
    from ...reconcile.iptables.plan import IptablesPlan
    from ..commit_confirm.snapshot import Snapshot

PLACES = (GUARD, "places.json")
#: The run that has stored a last-applied configuration of this version has also recorded its places.
_RECORDING_VERSION = 10
#: The rules above each jump, by ``place_key``.
Places = Mapping[str, Sequence[str]]


class _Record(NamedTuple):
    above: Places = {}
    #: The last guarded run that has changed entries, and their values before it.
    run_id: str = ""
    earlier: Places = {}


def _read(state_dir: StateDir) -> _Record:
    """Return the record. A damaged one must not prevent a restore, and the next write replaces it."""
    with suppress(StateError, LookupError, TypeError, AttributeError):
        data = state_dir.read_json(*PLACES) or {}
        above, earlier = ({place: list(map(str, rules)) for place, rules in data[name].items()}
                          for name in ("above", "earlier"))
        return _Record(above, str(data["run_id"]), earlier)
    return _Record()


def _write(state_dir: StateDir, record: _Record) -> None:
    record = record._replace(above={place: rules for place, rules in record.above.items() if rules})
    if record == _read(state_dir):
        return
    if record == _Record():
        state_dir.remove(*PLACES)
    else:
        state_dir.write_json(record._asdict(), *PLACES)


def read_places(state_dir: StateDir) -> Places:
    """Return the rules above each jump."""
    return _read(state_dir).above


def keep_places(node: NodeState, places: Places) -> None:
    """Make the plans for a node state those of the node agent."""
    node.facts[CONFIRMED_PLACES] = places


def confirm_places(state_dir: StateDir, plan: IptablesPlan, run_id: str | None) -> None:
    """Record the places that a module leaves. ``run_id``: that of its guard.

    A run that changes no rule tests nothing, so it adds no rule. It may have met a CNI in the middle of its start.
    """
    record = _read(state_dir)
    now = _places_in((change.state.desired, change.tables_after) for change in plan.changes)
    changed = {}
    for place, rules in now.items():
        old = record.above.get(place, [])
        new = [rule for rule in rules or () if plan or rule in old]
        if {*new} != {*old}:
            changed[place] = new
    if not changed:
        return
    earlier = {place: record.above.get(place, []) for place in changed if run_id}
    if record.run_id == run_id:
        earlier.update(record.earlier)
    _write(state_dir, _Record({**record.above, **changed}, run_id or "", earlier))


def places_before(state_dir: StateDir, snapshot: Snapshot, modules: Iterable[str], run_id: str = "") -> Places:
    """Return the places after a rollback of these modules. ``run_id``: that of the guard, if it is armed."""
    from ..modules import MODULES

    record = _read(state_dir)
    saved = _places_in((MODULES[module].absent_state(family), tables) for module in modules
                       for family, content in snapshot.families.items() for tables in content.tables.values())
    # A jump that a flush had removed before the run has no place in the snapshot.
    return {**record.above, **(record.earlier if run_id == record.run_id else {}),
            **{place: rules for place, rules in saved.items() if rules is not None}}


def note_rollback(state_dir: StateDir, places: Places) -> None:
    """Record the result of ``places_before``."""
    if {place: rules for place, rules in places.items() if rules} != read_places(state_dir):
        _write(state_dir, _Record(places))


def _places_in(states: Iterable[tuple[DesiredState, Tables]]) -> dict[str, Sequence[str] | None]:
    """Return the rules above the jumps to the shared chains of some states; None for a jump that no backend has."""
    places: dict[str, Sequence[str] | None] = {}
    for state, tables in states:
        for name, table in state.tables.items():
            chains = tables[name].chains if name in tables else {}
            for parent in (jump.parent for shared in table.shared_chains for jump in shared.jumps):
                place, above = place_key(state.family, name, parent), rules_above(chains.get(parent, ()), parent)
                places[place] = places.get(place) if above is None else above
    return places


def adopt_places(state_dir: StateDir) -> None:
    """Record the places that an earlier release has written, before a newer agent can prefer others.

    A missing jump gets the place that Felix gives it.
    """
    record, check = _read(state_dir), MarkerCheck()
    above = dict(record.above)
    for module in last_applied.MODULE_ORDER:
        # A damaged file must not prevent the upgrade. Healing reports it.
        with suppress(NetfilterError, ValueError, TypeError, LookupError):
            stored = json.loads(read_text(state_dir.file(APPLIED, f"{module}.json")) or "{}")
            if stored["version"] >= _RECORDING_VERSION:
                continue
            for family, backend, table, chain in jump_markers(stored["markers"]):
                rules = check.rules_of(family, backend, table, chain) or []
                present = rules_above(rules, chain)
                if present is None and chain == "POSTROUTING":
                    present = rules
                above.setdefault(place_key(family, table, chain), present or [])
    _write(state_dir, record._replace(above=above))
