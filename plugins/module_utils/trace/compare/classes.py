# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Divides packets into classes that two rule sets treat differently."""

from __future__ import annotations

import operator
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ..evaluate.path import End
from ..model.assumptions import Assumption
from ..model.diagrams import ANSWERS, Diagrams, Node
from ..model.packets import DESTINATION, IN_INTERFACE, OUT_INTERFACE, Branch, Packets
from ..model.ranges import ANY, Ranges, contains, intersect, only
from ..model.rules import ACCEPT

#: Shares are rounded to this many digits, because the kernel rounds probabilities.
_DIGITS = 6
#: How the lists begin in which kube-proxy keeps the clients of an endpoint. Those of firewalls limit rates.
_AFFINITY_LISTS = ("KUBE-SEP-", "@affinity-")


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
    #: Whether later connections of the client get the same receiver.
    has_affinity: bool = False


#: The share of the connections that each outcome has.
Shares = Mapping[Outcome, float]


def differs_for_others(before: Shares, after: Shares) -> bool:
    """Return whether anything differs besides the new source of connections from a receiver to itself."""
    old, new = ({(outcome._replace(new_source_of_itself=""), share) for outcome, share in shares.items()}
                for shares in (before, after))
    return old != new


class PacketClass(NamedTuple):
    """Packets, and the answers to conditions that cannot be evaluated."""

    packets: Packets
    #: See ``Branch.assumptions``.
    assumptions: frozenset[tuple[Assumption, bool]] = frozenset()

    def restrict(self, position: int, values: Ranges) -> PacketClass:
        """Return the class with other values of one field."""
        fields = list(self.packets)
        fields[position] = values
        return self._replace(packets=Packets(*fields))


#: The outcomes with their shares, before and after a change.
_Fates = tuple[tuple[tuple[Outcome, float], ...], ...]


def changed_classes(diagrams: Diagrams, sent: Packets, before: Sequence[End],
                    after: Sequence[End]) -> Iterator[tuple[PacketClass, Shares, Shares]]:
    """Yield the classes of packets that two traces treat differently, with what happens to them in each.

    Classes do not distinguish interfaces. They overlap where the result depends on the interface.
    """
    old, new = (_share_diagrams(diagrams, sent, ends) for ends in (before, after))
    if old == new:
        return
    # Most endpoints of a service have the same diagram.
    distinct = list(dict.fromkeys([*old.values(), *new.values()]))
    positions = {node: position for position, node in enumerate(distinct)}
    all_shares = diagrams.fold(operator.concat, [diagrams.convert(lambda share: (share,), node) for node in distinct])
    numbers: dict[_Fates, int] = {}

    def numbered(values: Sequence[float]) -> frozenset[int]:
        fates = [{outcome: values[positions[node]] for outcome, node in side.items() if values[positions[node]]}
                 for side in (old, new)]
        if fates[0] == fates[1]:
            return frozenset()
        return frozenset([numbers.setdefault(tuple(tuple(fate.items()) for fate in fates), len(numbers))])

    assumed = {text for end in (*before, *after) for text, _answer in end.branch.assumptions}
    changes = diagrams.convert(numbered, all_shares, {IN_INTERFACE, OUT_INTERFACE, *diagrams.conditions} - assumed)
    for fates, number in numbers.items():
        for values, _value in diagrams.paths(diagrams.convert(partial(_has, number), changes)):
            packets = Packets(*(intersect(values.get(position, ANY), field) for position, field in enumerate(sent)))
            who = PacketClass(packets, frozenset((text, values[text] == ANSWERS[True])
                                                 for text in assumed if text in values))
            old_shares, new_shares = (_shares(who, fate) for fate in fates)
            if all(packets) and old_shares != new_shares:
                yield who, old_shares, new_shares


def _has(number: int, numbers: frozenset[int]) -> bool:
    return number in numbers


def _share_diagrams(diagrams: Diagrams, sent: Packets, ends: Sequence[End]) -> dict[Outcome, Node]:
    """Return for each outcome the share that it has of the connections of each packet."""
    parts: dict[Outcome, list[Node]] = {}
    for (_verdict, branch), outcome in zip(ends, _outcomes(sent, ends)):
        answers = [(text, ANSWERS[answer]) for text, answer in branch.assumptions]
        # Without a single destination, the diagrams of many destinations are equal, and are computed only once.
        fields = [(position, values) for position, values in enumerate(branch.variables)
                  if position != DESTINATION or only(sent.destination) is None]
        box = diagrams.box([*fields, *answers], branch.share)
        parts.setdefault(outcome, []).append(diagrams.multiply(box, branch.within or diagrams.one))
    return {outcome: diagrams.add(nodes) for outcome, nodes in parts.items()}


def _outcomes(sent: Packets, ends: Sequence[End]) -> Iterator[Outcome]:
    """Yield the outcome of each end.

    Connections from an endpoint to itself are usually masqueraded. They get the same outcome as those from the
    addresses beside it, with both new sources. Otherwise, each endpoint would be a class of its own.
    """
    of_itself: dict[object, set[str]] = {}
    of_others: dict[object, set[str]] = {}
    for end in ends:
        if end.verdict == ACCEPT and (_goes_to_itself(end) or _excludes_receiver(end)):
            new_sources = of_itself if _goes_to_itself(end) else of_others
            for group in _groups(end):
                new_sources.setdefault(group, set()).add(end.branch.new_source)
    for end in ends:
        if end.verdict != ACCEPT:
            # It does not matter where packets would have gone that are dropped.
            yield Outcome(end.verdict)
            continue
        others = itself = {end.branch.new_source}
        for group in _groups(end) if _goes_to_itself(end) or _excludes_receiver(end) else ():
            if len(of_others.get(group, ())) == len(of_itself.get(group, ())) == 1:
                others, itself = of_others[group], of_itself[group]
                break
        has_affinity = any(entry.startswith(_AFFINITY_LISTS) for entry in end.branch.recent)
        yield Outcome(ACCEPT, *_receiver(end.branch, sent), min(others), min(itself), has_affinity)


def _receiver(branch: Branch, sent: Packets) -> tuple[Ranges, Ranges]:
    """Return address and port of an outcome. The port is ``ANY`` if packets to several ports keep theirs."""
    if not branch.original:
        return (), ()
    keeps_ports = not branch.original[1] and only(sent.destination_port) is None
    return branch.packets.destination, ANY if keeps_ports else branch.packets.destination_port


def _groups(end: End) -> tuple[object, object]:
    """Return keys for all ends with the same translation, and for those of them that arrive on the same interfaces.

    kube-proxy can tell pods by their interface, and masquerade only the other clients.
    """
    packets = end.branch.packets
    translation = end.branch.original, packets.destination, packets.destination_port
    return translation, (translation, packets.in_interface)


def _goes_to_itself(end: End) -> bool:
    """Return whether the only sender is the receiver."""
    source, destination = end.branch.packets.source, end.branch.packets.destination
    return end.branch.original is not None and source == destination and only(source) is not None


def _excludes_receiver(end: End) -> bool:
    """Return whether the receiver is the only address that is missing between two sources."""
    source, destination = end.branch.packets.source, end.branch.packets.destination
    address = only(destination) if end.branch.original is not None else None
    return address is not None and set(destination) <= set(source) and not contains(source, address)


def _shares(who: PacketClass, fate: Iterable[tuple[Outcome, float]]) -> Shares:
    """Return what happens to the packets of one class, without new sources that none of them gets."""
    shares: dict[Outcome, float] = {}
    for outcome, share in fate:
        if not intersect(outcome.address, who.packets.source):
            # The receiver is not one of the senders.
            outcome = outcome._replace(new_source_of_itself=outcome.new_source)
        elif outcome.address == who.packets.source:
            # There is no other sender.
            outcome = outcome._replace(new_source=outcome.new_source_of_itself)
        shares[outcome] = shares.get(outcome, 0) + share
    return {outcome: round(share, _DIGITS) for outcome, share in shares.items()}
