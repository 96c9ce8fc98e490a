# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends ARP and neighbour discovery on a link: tells the neighbours about an address, and asks who answers for one."""

from __future__ import annotations

import ctypes
import select
import socket
import struct
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from enum import Enum, auto
from itertools import chain, groupby, starmap
from typing import NamedTuple

from ..netfilter.errors import NetfilterError

_ETH_P_ARP, _BROADCAST = 0x0806, b"\xff" * 6
#: Kinds and lengths of the addresses, the operation, and MAC and address of sender and target.
_ARP = struct.Struct("!6sH6s4s6s4s")
_ETHERNET_AND_IPV4, _REQUEST, _REPLY = bytes.fromhex("000108000604"), 1, 2
#: Type, flags and target. The kernel computes the checksum.
_DISCOVERY = struct.Struct("!B3xB3x16s")
_SOLICITATION, _ADVERTISEMENT, _OVERRIDE, _SOLICITED = 135, 136, 0x20, 0x40
#: The options with the MAC of the sender and of the target, each with its length.
_SOURCE_MAC, _TARGET_MAC = b"\x01\x01", b"\x02\x01"
_ALL_NODES, _SOLICITED_NODES = "ff02::1", socket.inet_pton(socket.AF_INET6, "ff02::1:ff00:0")[:13]
_ICMP6_FILTER = 1
#: A packet can get lost, and Linux delays the answers of a proxy by up to 0.8 seconds.
_ROUNDS, _ROUND_SECONDS, _BRIEF_SECONDS = 3, 0.3, 0.01
_SO_ATTACH_FILTER = 26
#: Classic BPF: load a word of the packet, compare it with a constant, and return so many bytes of the packet.
_INSTRUCTION, _LOAD, _IF_EQUAL, _RETURN = struct.Struct("HBBI"), 0x20, 0x15, 0x06
_SENDER_OFFSET, _TARGET_OFFSET = 14, 24
#: The kernel limits the size of a filter. With more addresses, all ARP packets pass.
_MOST_FILTERED = 100


class LinkAddress(NamedTuple):
    """An address, and the node's place on the link that leads to it."""

    address: str
    link: str
    #: Those of the node on this link. ``source`` is needed only for IPv4.
    mac: str
    source: str = ""


class Remark(Enum):
    """What a packet of another machine says about an address."""

    #: The neighbours take the MAC of its sender.
    CLAIM = auto()
    #: Each machine that holds the address answers, and only the sender sees which.
    QUESTION = auto()
    #: The holder should tell the neighbours. See :func:`ask_for_claims`.
    REQUEST_FOR_CLAIM = auto()


def tell_neighbours(places: Sequence[LinkAddress]) -> None:
    """Make the neighbours replace the MAC that they have for addresses by the node's. Raises ``NetfilterError``."""
    _broadcast(places, _claims)


def ask_for_claims(places: Sequence[LinkAddress]) -> None:
    """Ask the nodes that hold these addresses to tell the neighbours. Raises ``NetfilterError``.

    The packets change no entry of a neighbour: a probe of RFC 5227, and an advertisement without a MAC.
    """
    _broadcast(places, _requests_for_claim)


def _broadcast(places: Sequence[LinkAddress], packets_for: Callable[[LinkAddress], list[bytes]]) -> None:
    failure = ""
    # To close a packet socket takes several milliseconds.
    for (link, is_ipv6), same in groupby(sorted(places, key=_socket_key), _socket_key):
        own = list(same)
        try:
            with _open(link, is_ipv6) as sender:
                for packet in chain.from_iterable(map(packets_for, own)):
                    _send(sender, link, packet, _ALL_NODES)
        except OSError as error:
            failure = f"the neighbours on {link} were not told about {own[0].address}: {error}"
    if failure:
        raise NetfilterError(failure)


def _socket_key(place: LinkAddress) -> tuple[str, bool]:
    return place.link, ":" in place.address


def _claims(place: LinkAddress) -> list[bytes]:
    mac = _packed_mac(place.mac)
    if ":" in place.address:
        target = socket.inet_pton(socket.AF_INET6, place.address)
        return [_DISCOVERY.pack(_ADVERTISEMENT, _OVERRIDE, target) + _TARGET_MAC + mac] * 2
    target = socket.inet_aton(place.address)
    # Some devices accept only a request, and others only a reply.
    return [_ARP.pack(_ETHERNET_AND_IPV4, _REQUEST, mac, target, bytes(6), target),
            _ARP.pack(_ETHERNET_AND_IPV4, _REPLY, mac, target, mac, target)]


def _requests_for_claim(place: LinkAddress) -> list[bytes]:
    if ":" in place.address:
        return [_DISCOVERY.pack(_ADVERTISEMENT, 0, socket.inet_pton(socket.AF_INET6, place.address))] * 2
    return [_ARP.pack(_ETHERNET_AND_IPV4, _REQUEST, _packed_mac(place.mac), bytes(4), bytes(6),
                      socket.inet_aton(place.address))] * 2


class NeighbourListener:
    """Hears on all links what other machines say about some addresses. Raises ``OSError``."""

    def __init__(self) -> None:
        self._sockets = [socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_ETH_P_ARP))]
        # A node can lack IPv6.
        with suppress(OSError):
            self._sockets.append(_open("", is_ipv6=True))

    def listen_for(self, addresses: Collection[str]) -> None:
        """Let the kernel drop the packets about other addresses, as far as it can. They then wake nobody."""
        numbers = [int.from_bytes(socket.inet_aton(address), "big") for address in addresses if ":" not in address]
        tests = [instruction for number in numbers
                 for instruction in ((_IF_EQUAL, 0, 1, number), (_RETURN, 0, 0, _ARP.size))]
        instructions = [(_LOAD, 0, 0, _SENDER_OFFSET), *tests, (_LOAD, 0, 0, _TARGET_OFFSET), *tests,
                        (_RETURN, 0, 0, 0)]
        if len(numbers) > _MOST_FILTERED:
            instructions = [(_RETURN, 0, 0, _ARP.size)]
        program = ctypes.create_string_buffer(b"".join(starmap(_INSTRUCTION.pack, instructions)))
        self._sockets[0].setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER,
                                    struct.pack("HP", len(instructions), ctypes.addressof(program)))
        for receiver in self._sockets[1:]:
            _pass_only(receiver, (_SOLICITATION, _ADVERTISEMENT) if len(numbers) < len(addresses) else ())

    def wait(self) -> list[tuple[Remark, str, str]]:
        """Wait for the next packets. Return what they say about which address, and the MAC of each claim."""
        remarks: list[tuple[Remark, str, str]] = []
        for receiver in select.select(self._sockets, [], [])[0]:
            with suppress(OSError, struct.error):
                packet = receiver.recv(1500)
                remarks += _remarks_of_ipv6(packet) if receiver.family == socket.AF_INET6 else _remarks_of_arp(packet)
        return remarks


def _remarks_of_arp(packet: bytes) -> Iterator[tuple[Remark, str, str]]:
    """The answers to the node's own questions are no remarks."""
    kinds, operation, mac, sender, _target_mac, target = _ARP.unpack_from(packet)
    if kinds == _ETHERNET_AND_IPV4 and (operation == _REQUEST or sender == target):
        yield Remark.CLAIM, socket.inet_ntoa(sender), mac.hex(":")
        if sender != target:
            yield Remark.QUESTION if any(sender) else Remark.REQUEST_FOR_CLAIM, socket.inet_ntoa(target), ""


def _remarks_of_ipv6(packet: bytes) -> Iterator[tuple[Remark, str, str]]:
    kind, flags, target = _DISCOVERY.unpack_from(packet)
    address = socket.inet_ntop(socket.AF_INET6, target)
    if kind == _SOLICITATION:
        yield Remark.QUESTION, address, ""
    elif kind == _ADVERTISEMENT and not flags & _SOLICITED:
        mac = dict(_advertised(packet)).get(address, "")
        yield Remark.CLAIM if mac else Remark.REQUEST_FOR_CLAIM, address, mac


def who_answers(places: Sequence[LinkAddress], needs_all: bool = True, is_brief: bool = False) -> dict[str, list[str]]:
    """Return the MACs of the other machines that answer for each address. Raises ``NetfilterError``.

    That takes a second, however many addresses there are. Without ``needs_all``, it ends when each has one answer.
    ``is_brief``: wait only as long as a machine needs that has the address, or a node that announces it.
    """
    answers: dict[str, set[str]] = {place.address: set() for place in places}
    try:
        with ExitStack() as cleanup:
            sockets = {key: cleanup.enter_context(_open(*key)) for key in set(map(_socket_key, places))}
            if places:
                _collect(sockets, places, answers, needs_all, _BRIEF_SECONDS if is_brief else _ROUND_SECONDS)
    except OSError as error:
        raise NetfilterError(f"the node could not ask who answers for {', '.join(answers)}: {error}") from None
    return {address: sorted(macs) for address, macs in answers.items()}


def _collect(sockets: Mapping[tuple[str, bool], socket.socket], places: Sequence[LinkAddress],
             answers: Mapping[str, set[str]], needs_all: bool, seconds: float) -> None:
    """Ask in several rounds of so many seconds, and add each MAC to ``answers``."""
    own_macs = {place.mac for place in places}
    for _round in range(_ROUNDS):
        for place in places:
            if needs_all or not answers[place.address]:
                _ask(sockets[_socket_key(place)], place)
        for address, mac in _answers(list(sockets.values()), seconds):
            if address in answers and mac not in own_macs:
                answers[address].add(mac)
            if not needs_all and all(answers.values()):
                return


def _ask(sender: socket.socket, place: LinkAddress) -> None:
    mac = _packed_mac(place.mac)
    if ":" in place.address:
        target = socket.inet_pton(socket.AF_INET6, place.address)
        _send(sender, place.link, _DISCOVERY.pack(_SOLICITATION, 0, target) + _SOURCE_MAC + mac,
              socket.inet_ntop(socket.AF_INET6, _SOLICITED_NODES + target[13:]))
    else:
        # A proxy does not answer the probe for duplicates, whose source is 0.0.0.0.
        _send(sender, place.link, _ARP.pack(_ETHERNET_AND_IPV4, _REQUEST, mac, socket.inet_aton(place.source), bytes(6),
                                            socket.inet_aton(place.address)))


def _answers(sockets: Sequence[socket.socket], seconds: float) -> Iterator[tuple[str, str]]:
    """Yield address and MAC of each answer that arrives in one round."""
    by_number, poll = {receiver.fileno(): receiver for receiver in sockets}, select.poll()
    for number in by_number:
        poll.register(number, select.POLLIN)
    deadline = time.monotonic() + seconds
    while (remaining := deadline - time.monotonic()) > 0:
        for number, _event in poll.poll(remaining * 1000):
            packet = by_number[number].recv(1500)
            yield from _advertised(packet) if by_number[number].family == socket.AF_INET6 else _replied(packet)


def _replied(packet: bytes) -> Iterator[tuple[str, str]]:
    """Yield address and MAC of the sender of an ARP reply."""
    if len(packet) >= _ARP.size:
        kinds, operation, mac, address = _ARP.unpack_from(packet)[:4]
        if kinds == _ETHERNET_AND_IPV4 and operation == _REPLY:
            yield socket.inet_ntoa(address), mac.hex(":")


def _advertised(packet: bytes) -> Iterator[tuple[str, str]]:
    """An answer to a multicast solicitation always has the option with the MAC."""
    options = packet[_DISCOVERY.size:]
    while len(options) >= 8 and options[1] and packet[0] == _ADVERTISEMENT:
        if options.startswith(_TARGET_MAC):
            yield socket.inet_ntop(socket.AF_INET6, _DISCOVERY.unpack_from(packet)[2]), options[2:8].hex(":")
        options = options[8 * options[1]:]


def _open(link: str, is_ipv6: bool) -> socket.socket:
    with ExitStack() as on_error:
        if is_ipv6:
            opened = on_error.enter_context(socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6))
            opened.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, link.encode())
            opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
            opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, 0)
            _pass_only(opened, [_ADVERTISEMENT])
        else:
            opened = on_error.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, 0))
            opened.bind((link, _ETH_P_ARP))
        opened.settimeout(_ROUND_SECONDS)
        on_error.pop_all()
    return opened


def _pass_only(receiver: socket.socket, kinds: Sequence[int]) -> None:
    """Let a socket of ICMPv6 receive only these types."""
    blocked = [0xFFFFFFFF] * 8
    for kind in kinds:
        blocked[kind // 32] ^= 1 << kind % 32
    receiver.setsockopt(socket.IPPROTO_ICMPV6, _ICMP6_FILTER, struct.pack("=8I", *blocked))


def _send(sender: socket.socket, link: str, packet: bytes, group: str = "") -> None:
    if sender.family == socket.AF_INET6:
        sender.sendto(packet, (group, 0, 0, socket.if_nametoindex(link)))
    else:
        sender.sendto(packet, (link, _ETH_P_ARP, 0, 0, _BROADCAST))


def _packed_mac(mac: str) -> bytes:
    return bytes.fromhex(mac.replace(":", ""))
