# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conditions on connections, marks and routes, which iptables and nftables have in common.

A condition that depends on more than the packet, such as the user of a process, is *assumed*: the packets continue on
two branches, one for each answer. The same condition gets the same answer everywhere. The argument ``text`` names it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from . import packets as field
from .host import Host
from .packets import ESTABLISHED, NEW, RELATED, TCP_FLAGS, Branch
from .ranges import NO_INTERFACE, Ranges, complement, intersect, only, only_interface, union
from .routing import UNICAST
from .rules import DNAT
from .splits import Parts, Split, assume, decided, split_original
from .values import MULTICAST

#: The flags that packets of a TCP connection can have, by state.
_POSSIBLE_FLAGS = {NEW: [TCP_FLAGS["SYN"]], ESTABLISHED: [
    TCP_FLAGS["RST"], *(TCP_FLAGS["ACK"] | TCP_FLAGS[name] for name in ("ACK", "SYN", "FIN", "PSH", "RST", "URG"))]}
_OPPOSITE = {field.SOURCE: field.DESTINATION, field.DESTINATION: field.SOURCE,
             field.SOURCE_PORT: field.DESTINATION_PORT, field.DESTINATION_PORT: field.SOURCE_PORT}


def with_tcp_flags(test: Callable[[int], object], text: str) -> Split:
    """Match packets whose flags pass a test."""
    def split(branch: Branch) -> Parts:
        possible = [branch.tcp_flags] if branch.tcp_flags else _POSSIBLE_FLAGS.get(branch.packets.state, ())
        answers = {bool(test(flags)) for flags in possible}
        return decided(branch, answers.pop()) if len(answers) == 1 else assume(text)(branch)

    return split


def with_history(test: Callable[[Branch], object]) -> Split:
    """Match packets by what earlier rules have done, such as their mark."""
    return lambda branch: (branch, branch) if branch.any_history else decided(branch, test(branch))


def in_state(states: Ranges, translations: Collection[str], text: str) -> Split:
    """Match packets with one of the states, and those whose connection has one of ``DNAT`` and ``SNAT``."""
    def split(branch: Branch) -> Parts:
        if branch.any_history and translations:
            return branch, branch
        if branch.untracked_state:
            return decided(branch, intersect(branch.untracked_state, states))
        translated = {is_translated(branch.request or branch, name) for name in translations if branch.is_tracked}
        if True in translated:
            return branch, None
        matching, others = branch.split(field.STATE, states)
        return assume(text)(branch) if matching is None and None in translated else (matching, others)

    return split


def is_translated(branch: Branch, name: str) -> bool | None:
    """Return whether the connection has ``DNAT`` or ``SNAT``. None if that is not known for all packets."""
    original = branch.original if name == DNAT else branch.original_source
    packets = branch.packets
    if name == DNAT and branch.by_ipvs:
        return False
    if original is None:
        return None if packets.state in (ESTABLISHED, RELATED) else False
    new = (packets.destination, packets.destination_port) if name == DNAT else (packets.source, packets.source_port)
    # If a rule translates an address to itself, the kernel does not set the state.
    changed = [(before, after) for before, after in zip(original, new) if before]
    if not all(intersect(before, after) for before, after in changed):
        return True
    return False if all(before == after and only(after) is not None for before, after in changed) else None


def of_connection(split: Split, text: str, without_connection: bool = False) -> Split:
    """Return a condition that needs a connection whose first packet is known."""
    def known(branch: Branch) -> Parts:
        if not branch.is_tracked:
            return decided(branch, without_connection)
        return (split if branch.request or intersect(branch.packets.state, NEW) else assume(text))(branch)

    return known


def in_original(position: int, values: Ranges) -> Split:
    """Match packets by a field of their connection's first packet, before translation."""
    def split(branch: Branch) -> Parts:
        if branch.request is not None:
            one, other = (part and branch._replace(request=part) for part in split(branch.request))
            return one, other
        if position in (field.DESTINATION, field.DESTINATION_PORT):
            return split_original(branch, int(position == field.DESTINATION_PORT), position, values)
        if branch.original_source is None:
            return branch.split(position, values)
        one, other = (part and branch for part in branch.with_original_source().split(position, values))
        return (one, other) if one is None or other is None else assume("the source before translation")(branch)

    return split


def in_reply(position: int, values: Ranges) -> Split:
    """Match packets by a field that the replies of their connection have before they are translated back."""
    def split(branch: Branch) -> Parts:
        if branch.any_history:
            return branch, branch
        if branch.request is None:
            return branch.split(_OPPOSITE[position], values)
        one, other = (part and branch._replace(request=part) for part in split(branch.request))
        return one, other

    return split


def address_types(host: Host, local: Ranges) -> dict[str, Ranges]:
    """Return the addresses of each type of route. ``local``: those that count as local."""
    return {"local": local, "multicast": MULTICAST[host.family], "broadcast": host.broadcast,
            "unicast": complement(union([local, MULTICAST[host.family], host.broadcast]))}


def with_packet_type(host: Host, name: str) -> Split:
    """Match frames by their type, such as ``broadcast``. Raises ``KeyError``."""
    name = "unicast" if name == "host" else name
    addresses = {**address_types(host, ()), "other": ()}[name]
    return lambda branch: (decided(branch, name == "unicast") if branch.packets.in_interface == NO_INTERFACE
                           else split_original(branch, 0, field.DESTINATION, addresses))


def with_reverse_path(host: Host, strict: bool, use_mark: bool, text: str) -> Split:
    """Match packets with a route to their source; if ``strict``, through the interface on which they arrive.

    Without routes or interface, packets are taken to arrive on the right one.
    """
    def split(branch: Branch) -> Parts:
        interface = only_interface(branch.packets.in_interface)
        if host.routing is None or interface in (None, "", "lo"):
            return branch, None
        answers = {route.type == UNICAST and (not strict or interface in route.interfaces)
                   for route, _part in host.routing.way_back(branch, NO_INTERFACE, use_mark)}
        return decided(branch, answers.pop()) if len(answers) == 1 else assume(text)(branch)

    return split
