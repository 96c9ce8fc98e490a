# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the ingress entries of a round with real connections, and these with what a review says about an edit."""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Iterable, Sequence

from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.records import EFFECTS, NodeEffects
from ansible_collections.metal.nodenet.plugins.module_utils.harms.cause import Cause
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import Harm, HarmKind, harms_in
from ansible_collections.metal.nodenet.plugins.module_utils.harms.ways import CLOSES

from support.generators.ingress_lists import Connection, Filter, FilterEntry
from support.harness.node import Result
from support.networks.cni_clients import CONNECTIONS, OWN, FilteredSite, is_outside, keeping_out
from support.networks.cni_node import ADDRESSES

INGRESS = "ingress_filter"
_NODE_ADDRESSES = {own.node for own in ADDRESSES.values()}
#: Seconds after which a connection counts as dropped. A busy machine may need the longer times.
_PATIENCE = (0.01, 0.3, 2)
#: Seconds within which the service must have restored the rules.
_SERVICE_TIME = 10


class IngressChecks:
    """Knows the list of the last run, and the connections that were dropped after it."""

    def __init__(self, site: FilteredSite, chance: random.Random) -> None:
        self._site, self._chance = site, chance
        self.entries: Sequence[FilterEntry] = ()
        self._dropped: set[Connection] = set()
        #: Whether a flush may have removed the rules.
        self.may_be_flushed = False

    def check_packets(self, waits_for_service: bool = False) -> None:
        """Check that exactly those connections are dropped that the entries keep out."""
        self._dropped, self.may_be_flushed = self._dropped_by([self.entries], waits_for_service), False

    def check_unchanged(self) -> None:
        """Check that a refused task has left the rules of the last run, or their absence after a flush."""
        self._dropped_by([(), self.entries] if self.may_be_flushed else [self.entries])

    def _dropped_by(self, lists: Sequence[Sequence[FilterEntry]], waits_for_service: bool = False) -> set[Connection]:
        """Return the dropped connections, which must be those of one of these lists."""
        deadline, patience = time.monotonic() + _SERVICE_TIME, iter(_PATIENCE)
        seconds: float | None = next(patience)
        while seconds:
            admitted = self._site.admitted(seconds)
            for entries in lists:
                wrong = [f"{connection} {'gets in' if gets_in else 'is dropped'}" for connection, gets_in
                         in admitted.items() if gets_in == bool(keeping_out(entries, connection))]
                if not wrong:
                    return {connection for connection, gets_in in admitted.items() if not gets_in}
            seconds = _PATIENCE[0] if waits_for_service and time.monotonic() < deadline else next(patience, None)
        raise AssertionError("\n".join([f"{len(wrong)} connections differ:", *wrong[::1 + len(wrong) // 10]]))

    def check_run(self, entries: Sequence[FilterEntry], review: Callable[[], Result],
                  write: Callable[[], None]) -> bool:
        """Review and write a list while some clients have connections. Return whether the review has a loss."""
        old = self.entries
        before = self._dropped_by([(), old]) if self.may_be_flushed and old else self._dropped
        closing = [connection for connection in CONNECTIONS
                   if connection not in before and keeping_out(entries, connection)]
        held = [*self._chance.sample(closing, min(len(closing), self._chance.choice([0, 0, 1, 3]))),
                *self._chance.sample(CONNECTIONS, 3)]
        with self._site.holding(held, _PATIENCE[0]):
            # A tracked connection can expire during the review.
            at_most, look, at_least = self._site.tracked(), review(), self._site.tracked()
            write()
        self.entries = entries
        self.check_packets()

        def losing(tracked: Iterable[Connection]) -> set[str]:
            """A client that has got in only during a flush is no loss. The wishes also leave tracked connections."""
            return {keeping_out(entries, connection) for connection in tracked
                    if not keeping_out(old, connection)} - {""}

        result = look["step_results"][INGRESS]
        harms = harms_in(result)
        in_use = {harm.subject for harm in harms if harm.cause == Cause.IN_USE}
        closed = {keeping_out(entries, connection) for connection in self._dropped - before}
        print(f"  {closed=}", *(f"{harm.kind.value} {harm.subject}" for harm in harms), sep="\n  ")
        assert losing(at_least & at_most) <= in_use <= losing(at_least | at_most) & closed, harms
        _check_harms(harms, Filter(old, OWN), Filter(entries, OWN))
        _check_rows(result.get("exposure_changes", []), entries, self._dropped - before)
        _check_edits(result.get("ingress_edits", []), old, entries, {harm.subject for harm in harms})
        _check_effects(look, entries)
        return any(harm.cause for harm in harms)


def _is_certain(connection: Connection) -> bool:
    """The firewall of a round can close all other ways, and then an edit does nothing to them."""
    return connection.destination in _NODE_ADDRESSES


def _check_harms(harms: Sequence[Harm], old: Filter, new: Filter) -> None:
    """Only a few small networks get in without a refusal, and no network that an entry has named loses its access."""
    possible = [connection for connection in CONNECTIONS if is_outside(connection.source)]
    certain = list(filter(_is_certain, possible))
    opened = {harm.subject for harm in harms if harm.kind == HarmKind.OPENED}
    refused = {kind: {harm.subject for harm in harms if (harm.kind, harm.cause) == (kind, Cause.EDIT)}
               for kind in HarmKind}
    assert old.opened_by(new, certain) <= opened <= old.opened_by(new, possible), harms
    assert old.widely_opened_by(new, certain) <= refused[HarmKind.OPENED], harms
    assert old.narrowed_by(new, certain) <= refused[HarmKind.KEPT_OUT] <= old.narrowed_by(new, possible), harms
    assert not refused[HarmKind.INSIDE], harms


def _check_rows(rows: Sequence[Result], entries: Sequence[FilterEntry], closed: set[Connection]) -> None:
    """``closed``: the connections that have got in before the write, and no longer do."""
    closing = {row["entry_after"] for row in rows if row["change"] == CLOSES}
    assert {keeping_out(entries, connection) for connection in filter(_is_certain, closed)} <= closing, rows


def _check_edits(edits: Sequence[Result], old: Sequence[FilterEntry], new: Sequence[FilterEntry],
                 harmful: set[str]) -> None:
    old_names, new_names = ({entry.name for entry in entries} for entries in (old, new))
    assert {edit["entry"] for edit in edits if edit["kind"] == "added"} == new_names - old_names, edits
    assert {edit["entry"] for edit in edits if edit["kind"] == "removed"} == old_names - new_names, edits
    assert all(bool(edit["harms"]) == (edit["entry"] in harmful) for edit in edits), edits


def _check_effects(look: Result, entries: Sequence[FilterEntry]) -> None:
    """The packets have shown that each entry does what it asks for."""
    said = {(effect.entry, effect.family): effect for effect in NodeEffects.from_text(look["outlook"][EFFECTS]).entries
            if effect.kind == "ingress"}
    assert said.keys() == {(entry.name, family) for entry in entries for family in ("ipv4", "ipv6")
                           if not entry.address or (":" in entry.address) == (family == "ipv6")}
    assert all(effect.state == "in_effect" for effect in said.values()), said
