# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Felix's rules without syntax: matches and an action. The packages ``iptables`` and ``nftables`` render them."""

from __future__ import annotations

from typing import NamedTuple, Union

from .versions import Mark

SOURCE, DESTINATION = "source", "destination"
IN, OUT = "in", "out"
#: The first and the last port.
Ports = tuple[int, int]


class Address(NamedTuple):
    """Matches the ``SOURCE`` or ``DESTINATION`` address."""

    side: str
    #: The address or network as Felix got it. Rule ids depend on this spelling.
    text: str
    #: The same in its canonical form, with a prefix length.
    cidr: str


class InSet(NamedTuple):
    """Matches if the ``SOURCE`` or ``DESTINATION`` address is in a set, or if it is not."""

    side: str
    name: str
    negated: bool = False


class Interface(NamedTuple):
    """Matches the interface ``IN`` or ``OUT`` by its name, or by the beginning of its name."""

    direction: str
    name: str
    is_prefix: bool = False


class Protocol(NamedTuple):
    """Matches ``tcp`` or ``udp``, and the destination port if there are ranges."""

    name: str
    ports: tuple[Ports, ...] = ()


class Established(NamedTuple):
    """Matches packets of known connections, and those related to them."""


class Marked(NamedTuple):
    """Matches the packet mark."""

    mark: Mark


class EndChain(NamedTuple):
    """Ends the chain: ``return``, ``drop`` or ``reject``."""

    name: str


class Call(NamedTuple):
    """Continues in another chain."""

    chain: str
    #: Whether the packet comes back to this chain afterwards.
    returns: bool = True


class SetMark(NamedTuple):
    """Sets the bits of a mark within its mask."""

    mark: Mark


class Dnat(NamedTuple):
    """Translates the destination to ``ADDRESS``, or to ``ADDRESS:PORT`` in IPv4."""

    target: str


class Snat(NamedTuple):
    """Translates the source."""

    #: Empty for the address of the outgoing interface. Together with ports, it must be of IPv4.
    address: str
    ports: Ports | None
    random_fully: bool


RETURN, DROP, REJECT = EndChain("return"), EndChain("drop"), EndChain("reject")
Match = Union[Address, InSet, Interface, Protocol, Established, Marked]
Action = Union[EndChain, Call, SetMark, Dnat, Snat]


class Rule(NamedTuple):
    """One rule: its matches in Felix's order, and its action."""

    matches: tuple[Match, ...]
    action: Action
    #: A comment besides the id.
    comment: str = ""


def jump(chain: str) -> Rule:
    """Return the rule that sends all packets through a chain."""
    return Rule((), Call(chain))
