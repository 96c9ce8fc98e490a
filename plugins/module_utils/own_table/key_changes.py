# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a run does to the keys ``announce``, ``outgoing`` and ``ports`` of a floating IP that stays.

The rules of one node show neither the end of an announcement, nor a port that closes while the address moves.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ..trace.model.ranges import intervals, subtract, union
from .mapping_keys import MappingKeys, PortRange, joined_ports

ANNOUNCE, OUTGOING, PORTS = "announce", "outgoing", "ports"
#: What happens with each key, and what is lost without it.
_TEXTS = {ANNOUNCE: ("the node of its pod answers ARP or neighbour discovery for it",
                     "no node answers ARP or neighbour discovery for it any more"),
          OUTGOING: ("servers outside see it as the source of its pod",
                     "servers outside no longer see it as the source of its pod")}


class KeyChange(NamedTuple):
    """One key with another value."""

    key: str
    old: str
    new: str
    #: What begins to work, and what ends. One of them can be empty.
    gain: str
    loss: str


def joined_keys(of_hosts: Iterable[MappingKeys]) -> MappingKeys:
    """Return what some host does for a floating IP."""
    keys = list(of_hosts)
    has_all_ports = not keys or any(own.ports is None for own in keys)
    return MappingKeys(any(own.announce for own in keys), any(own.outgoing for own in keys),
                       None if has_all_ports else joined_ports(ports for own in keys for ports in own.ports or ()))


def key_changes(old: MappingKeys, new: MappingKeys) -> Iterator[KeyChange]:
    """Yield the keys that differ."""
    for key, was_on, is_on in ((ANNOUNCE, old.announce, new.announce), (OUTGOING, old.outgoing, new.outgoing)):
        gain, loss = _TEXTS[key]
        if is_on and not was_on:
            yield KeyChange(key, "false", "true", gain, "")
        elif was_on and not is_on:
            yield KeyChange(key, "true", "false", "", loss)
    if old.ports != new.ports:
        opened, closed = _only_in(new.ports, old.ports), _only_in(old.ports, new.ports)
        yield KeyChange(PORTS, _listed(old.ports), _listed(new.ports),
                        opened and f"connections to {opened} get through",
                        closed and f"connections to {closed} are dropped")


def key_effects(keys: MappingKeys) -> Iterator[str]:
    """Yield what the keys of a new floating IP do."""
    yield from (change.gain for change in key_changes(MappingKeys(ports=keys.ports), keys))
    if keys.ports:
        yield f"connections get through only to {_titled(keys.ports)}"


def _listed(ports: Sequence[PortRange] | None) -> str:
    return "all" if ports is None else ", ".join(own.text for own in ports)


def _titled(ports: Sequence[PortRange]) -> str:
    return f"{'ports' if ports[1:] or ports[0].first != ports[0].last else 'port'} {_listed(ports)}"


def _only_in(ports: Sequence[PortRange] | None, others: Sequence[PortRange] | None) -> str:
    """Return the ports that the others lack; an empty text if there are none. None stands for all ports."""
    if others is None:
        return ""
    if ports is None:
        return f"all ports but {_listed(others)}"
    rest = [PortRange(own.protocol, first, end - 1) for own in ports for first, end in intervals(subtract(
        (own.first, own.last + 1),
        union((other.first, other.last + 1) for other in others if other.protocol == own.protocol)))]
    return _titled(rest) if rest else ""
