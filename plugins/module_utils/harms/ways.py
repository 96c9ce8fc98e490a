# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rows of a review about ways in, as a node sends them and the controller reads them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

OPENS, CLOSES = "OPENS", "CLOSES"


class OpenWay(NamedTuple):
    """A way in that is open after a run."""

    #: Empty for all addresses of the node.
    address: str
    port: str
    leads_to: str
    #: The value of a ``WayKind``.
    kind: str
    open_to: str


class WayRow(NamedTuple):
    """One item of the result ``exposure_changes``: more or fewer clients outside get to a way in."""

    change: str
    family: str
    #: ``OpenWay`` describes these four.
    address: str
    port: str
    leads_to: str
    kind: str
    #: The number of addresses that get in; None for all.
    addresses_before: int | None
    addresses_after: int | None
    #: The first networks that begin or cease to get in; empty if everybody gets in on one side.
    difference: str
    #: The first networks that get in.
    before: str
    after: str
    #: The ingress entry that decides about it; empty if none does.
    entry_before: str
    entry_after: str
    #: Whether only one side has the way.
    is_new: bool
    is_gone: bool
    #: Why other rules may keep more clients out; usually empty.
    doubt: str
    pods: Sequence[str]
    #: The other ways to these pods on the same node.
    others: Sequence[OpenWay]
    #: Its protocols and ports as ranges of ``port_key``.
    port_keys: tuple[int, ...] = ()

    def as_json(self) -> dict[str, Any]:
        """Return the item."""
        return {**self._asdict(), "others": [way._asdict() for way in self.others],
                "port_keys": list(self.port_keys)}

    @classmethod
    def from_json(cls, fields: Mapping[str, Any]) -> WayRow:
        """Read an item."""
        return cls(**{**fields, "pods": tuple(fields["pods"]), "port_keys": tuple(fields["port_keys"]),
                      "others": tuple(OpenWay(**way) for way in fields["others"])})


def place_of(address: str, port: str, family: str = "") -> str:
    """Return a text such as ``30080/tcp`` or ``192.0.2.25 587/tcp``."""
    return f"{address} {port}".rstrip() if address else f"{port} in IPv6" if family == "ipv6" else port
