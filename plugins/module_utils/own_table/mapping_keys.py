# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The keys ``announce``, ``outgoing`` and ``ports`` of a mapping, which go beyond Felix."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from ..cluster.fields import FieldReader
from ..cluster.inside import ClusterAddresses

_port = re.compile(r"([0-9]{1,5})(?:-([0-9]{1,5}))?(?:/(tcp|udp|sctp))?").fullmatch


class PortRange(NamedTuple):
    """Ports of one protocol."""

    protocol: str
    first: int
    last: int

    @property
    def numbers(self) -> str:
        """Such as ``25`` or ``8000-8010``."""
        return str(self.first) if self.first == self.last else f"{self.first}-{self.last}"

    @property
    def text(self) -> str:
        """As a mapping has it, such as ``53/udp``."""
        return f"{self.numbers}/{self.protocol}"


class MappingKeys(NamedTuple):
    """What a floating IP does besides the translation of its destination."""

    announce: bool = False
    outgoing: bool = False
    #: Sorted and joined. None if all ports are open.
    ports: tuple[PortRange, ...] | None = None
    #: The cluster as the task of a single entry has seen it. A later task for another entry may have no cluster.
    inside: ClusterAddresses = ClusterAddresses()

    @property
    def are_set(self) -> bool:
        """Whether the mapping needs the collection's own table."""
        return self.announce or self.outgoing or self.ports is not None

    def to_text(self) -> str:
        """Return the three keys as one text, for an outlook."""
        return json.dumps([self.announce, self.outgoing, self.ports])

    @classmethod
    def from_text(cls, text: str) -> MappingKeys:
        """Return the keys of :meth:`to_text`."""
        announce, outgoing, ports = json.loads(text)
        return cls(announce, outgoing, ports and tuple(PortRange(*listed) for listed in ports))

    def to_entry(self) -> dict[str, Any]:
        """Return those that are set, as :func:`read_keys` reads them."""
        entry = {"announce": self.announce, "outgoing": self.outgoing,
                 "ports": [ports.text for ports in self.ports or ()],
                 "inside": any(self.inside) and list(map(list, self.inside))}
        return {key: value for key, value in entry.items() if value}


def read_keys(item: FieldReader, raw: Mapping[str, Any]) -> MappingKeys:
    """Return the keys of a mapping. Raises :class:`ObjectError`."""
    announce, outgoing = (item.flag(raw, key, key, False) for key in ("announce", "outgoing"))
    given = raw.get("ports")
    if given == []:
        raise item.error("ports", given, "names no port. To open all ports, leave out this key")
    ports = None if given is None else read_ports(item, given)
    return MappingKeys(announce, outgoing, ports, ClusterAddresses(*map(tuple, raw.get("inside") or ())))


def read_ports(item: FieldReader, given: object) -> tuple[PortRange, ...]:
    """Return the value of a key ``ports``, sorted and joined. Raises :class:`ObjectError`."""
    return joined_ports(_read_range(item, f"ports[{index}]", value)
                        for index, value in enumerate(given if isinstance(given, list) else [given]))


def _read_range(item: FieldReader, field: str, value: object) -> PortRange:
    match = _port(str(value).strip().lower())
    if match and 0 < int(match[1]) <= int(match[2] or match[1]) < 65536:
        return PortRange(match[3] or "tcp", int(match[1]), int(match[2] or match[1]))
    raise item.error(field, value, "is not a port from 1 to 65535 or a range, such as 25, 53/udp or 8000-8010/tcp")


def joined_ports(ranges: Iterable[PortRange]) -> tuple[PortRange, ...]:
    """Return ranges sorted, with those joined that touch each other. nft refuses overlaps."""
    joined: list[PortRange] = []
    for ports in sorted(ranges):
        if joined and joined[-1].protocol == ports.protocol and ports.first <= joined[-1].last + 1:
            joined[-1] = joined[-1]._replace(last=max(joined[-1].last, ports.last))
        else:
            joined.append(ports)
    return tuple(joined)
