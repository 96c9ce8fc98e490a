# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Divides packets into classes that a rule set treats equally."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import End
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import SOURCE, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import (
    Ranges,
    contains,
    intersect,
    only,
    subtract,
    union,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import ACCEPT

#: Shares are rounded to this many digits, because the kernel rounds probabilities.
_DIGITS = 6


class Outcome(NamedTuple):
    """What happens to new connections."""

    #: ``ACCEPT``, or the verdict that ends their way, see ``model/rules.py``.
    verdict: str
    #: The address and port that the destination is translated to. Empty if it is not.
    address: Ranges = ()
    port: Ranges = ()
    #: The new source; empty if it is kept.
    new_source: str = ""
    #: The new source of connections from the receiver to itself.
    new_source_of_itself: str = ""


#: The share of the connections that each outcome has.
Shares = Mapping[Outcome, float]


class PacketClass(NamedTuple):
    """Packets, and the answers to conditions that cannot be evaluated."""

    packets: Packets
    #: See ``Branch.assumptions``.
    assumptions: frozenset[tuple[str, bool]] = frozenset()

    def divide(self, other: PacketClass) -> tuple[PacketClass | None, list[PacketClass]]:
        """Return the part that also belongs to the other class, and the rest in disjoint parts."""
        rest = []
        common = self
        for position, values in enumerate(other.packets):
            found = common.packets[position]
            inside = intersect(found, values)
            if inside != found:
                rest.append(common.restrict(position, subtract(found, values)))
                if not inside:
                    return None, rest
                common = common.restrict(position, inside)
        for text, value in other.assumptions - common.assumptions:
            opposite = common.assumptions | {(text, not value)}
            rest.append(common._replace(assumptions=opposite))
            if opposite == common.assumptions:
                return None, rest
            common = common._replace(assumptions=common.assumptions | {(text, value)})
        return common, rest

    def restrict(self, position: int, values: Ranges) -> PacketClass:
        """Return the class with other values of one field."""
        fields = list(self.packets)
        fields[position] = values
        return self._replace(packets=Packets(*fields))


class Way(NamedTuple):
    """A way that packets of a class take."""

    who: PacketClass
    outcome: Outcome
    share: float


def ways_of(ends: Sequence[End]) -> Iterator[Way]:
    """Yield the ways that a trace has found.

    Connections from an endpoint to itself are usually masqueraded. This becomes a part of the outcome. Otherwise, each
    endpoint would be a class of its own.
    """
    to_itself: dict[object, list[End]] = {}
    others: dict[object, list[End]] = {}
    for end in ends:
        if _goes_to_itself(end):
            to_itself.setdefault(_without_source(end), []).append(end)
        elif _excludes_receiver(end):
            others.setdefault(_without_source(end), []).append(end)
    #: The new source of connections to itself, where all other senders take the same ways.
    merged = {key: found[0].branch.new_source for key, found in to_itself.items()
              if len(found) == len(others.get(key, ())) and len({one.branch.new_source for one in found}) == 1}
    for end in ends:
        branch, packets, key = end.branch, end.branch.packets, _without_source(end)
        if key in merged and _goes_to_itself(end):
            continue
        who = PacketClass(branch.entered, frozenset(branch.assumptions))
        new_source_of_itself = branch.new_source
        if key in merged and _excludes_receiver(end):
            who = who.restrict(SOURCE, union([packets.source, packets.destination]))
            new_source_of_itself = merged[key]
        receiver = (packets.destination, packets.destination_port) if branch.original else ((), ())
        # It does not matter where packets would have gone that are dropped.
        yield Way(who, Outcome(ACCEPT, *receiver, branch.new_source, new_source_of_itself) if end.verdict == ACCEPT
                  else Outcome(end.verdict), branch.share)


def _goes_to_itself(end: End) -> bool:
    """Return whether the only sender is the receiver."""
    source, destination = end.branch.packets.source, end.branch.packets.destination
    return end.branch.original is not None and source == destination and only(source) is not None


def _without_source(end: End) -> object:
    """Return what two ends have in common if they differ only in their sources."""
    branch = end.branch
    return end.verdict, branch.packets._replace(source=()), branch.original, branch.assumptions, branch.share


def _excludes_receiver(end: End) -> bool:
    """Return whether the receiver is the only address that is missing between two sources."""
    source, destination = end.branch.packets.source, end.branch.packets.destination
    address = only(destination) if end.branch.original is not None else None
    return address is not None and set(destination) <= set(source) and not contains(source, address)


def divide(whole: PacketClass, ways: Iterable[Way]) -> list[PacketClass]:
    """Return the classes of packets for which each way is either possible or not."""
    classes = [whole]
    for who in dict.fromkeys(one.who for one in ways):
        parts: list[PacketClass] = []
        for part in classes:
            common, rest = part.divide(who)
            parts += [common, *rest] if common is not None else [part]
        classes = parts
    return classes


def shares(who: PacketClass, ways: Iterable[Way]) -> Shares:
    """Return what happens to the packets of one class."""
    found: dict[Outcome, float] = {}
    for one in ways:
        if who.divide(one.who)[0] is not None:
            outcome = one.outcome
            if not intersect(outcome.address, who.packets.source):
                # The receiver is not one of the senders.
                outcome = outcome._replace(new_source_of_itself=outcome.new_source)
            elif outcome.address == who.packets.source:
                # There is no other sender.
                outcome = outcome._replace(new_source=outcome.new_source_of_itself)
            found[outcome] = found.get(outcome, 0) + one.share
    return {outcome: round(share, _DIGITS) for outcome, share in found.items()}
