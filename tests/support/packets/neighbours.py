# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks a link which machines answer for an address, without the code of the collection."""

from __future__ import annotations

import socket
import struct
import time
from contextlib import suppress
from ipaddress import ip_address

_ARP, _SOLICITATION, _ADVERTISEMENT = 0x0806, 135, 136


def answering(host, link, addresses, seconds=0.1):
    """Return the MACs that answer for each address. The host must have an address of each family on the link."""
    def ask():
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_ARP)) as arp, \
                socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as icmp:
            arp.bind((link, _ARP))
            icmp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
            for address in map(ip_address, addresses):
                if address.version == 4:
                    _request(arp, link, address)
                else:
                    group = ip_address(ip_address("ff02::1:ff00:0").packed[:13] + address.packed[13:])
                    icmp.sendto(struct.pack("!B7x16sBB6s", _SOLICITATION, address.packed, 1, 1, arp.getsockname()[4]),
                                (str(group), 0, 0, socket.if_nametoindex(link)))
            time.sleep(seconds)
            return [*((packet[14:18], packet[8:14]) for packet in _received(arp) if packet[7] == 2),
                    *((packet[8:24], packet[26:32]) for packet in _received(icmp)
                      if packet[0] == _ADVERTISEMENT and packet[4] & 0x40)]

    answers = host._in_namespace(ask)
    return {address: {mac.hex(":") for target, mac in answers if target == ip_address(address).packed}
            for address in addresses}


def claim(host, link, address):
    """Tell the link that the host has an IPv4 address."""
    def send():
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as arp:
            arp.bind((link, _ARP))
            _request(arp, link, ip_address(address), ip_address(address))

    host._in_namespace(send)


def _request(arp, link, target, sender=None):
    if sender is None:
        with socket.socket(type=socket.SOCK_DGRAM) as routed:
            routed.connect((str(target), 9))
            sender = ip_address(routed.getsockname()[0])
    header = struct.pack("!HHBBH", 1, 0x0800, 6, 4, 1)
    request = header + arp.getsockname()[4] + sender.packed + bytes(6) + target.packed
    arp.sendto(request, (link, _ARP, 0, 0, b"\xff" * 6))


def _received(receiver):
    with suppress(BlockingIOError):
        while True:
            yield receiver.recv(1500, socket.MSG_DONTWAIT)
