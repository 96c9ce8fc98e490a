# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Changes of packets, which iptables and nftables have in common. An empty set keeps an address or a port."""

from __future__ import annotations

from ...netfilter.model import IPV4, IPV6
from .host import Host
from .packets import UNTRACKED, Branch
from .ranges import ANY, Ranges, only_interface, subtract
from .rules import ACCEPT, CONTINUE, DROP, RuleVerdict
from .splits import divide_by_translation
from .values import LOOPBACK, network_ranges

#: What ``Branch.new_source`` is after masquerading.
NODE_ADDRESS = "the address of this node"
ALL_BITS = 0xFFFFFFFF
_LOOPBACK_ADDRESS = {IPV4: network_ranges("127.0.0.1"), IPV6: network_ranges("::1")}


def untrack(branch: Branch) -> list[RuleVerdict]:
    """Keep packets from connection tracking. This changes nothing for packets that it knows already."""
    return [RuleVerdict(CONTINUE, branch if branch.is_tracked else branch._replace(untracked_state=UNTRACKED))]


def set_zone(branch: Branch, zone: int) -> list[RuleVerdict]:
    """Select the zone in which connection tracking looks for the packets."""
    return [RuleVerdict(CONTINUE, branch._replace(zone=branch.zone or zone) if branch.untracked_state else branch)]


def translate_destination(branch: Branch, destination: Ranges, port: Ranges) -> list[RuleVerdict]:
    """Give a connection another destination."""
    packets = branch.packets
    changed = packets._replace(destination=destination or packets.destination,
                               destination_port=port or packets.destination_port)
    return [RuleVerdict(ACCEPT, one) for one in divide_by_translation(branch._replace(packets=changed, original=(
        destination and packets.destination, port and packets.destination_port)))]


def redirect(branch: Branch, host: Host, port: Ranges) -> list[RuleVerdict]:
    """Translate the destination to the address of the interface; to a loopback address for packets of this node."""
    name = only_interface(branch.packets.in_interface)
    addresses = _LOOPBACK_ADDRESS[host.family] if name == "" else host.interface_addresses(name)
    if addresses == ():
        return [RuleVerdict(DROP, branch)]
    for primary in host.routing.networks(name)[:1] if host.routing and name else ():
        addresses = network_ranges(primary.partition("/")[0])
    return translate_destination(branch, addresses or host.local, port)


def translate_source(branch: Branch, text: str, addresses: Ranges, port: Ranges, random: bool) -> list[RuleVerdict]:
    """Give a connection another source. ``text`` names it."""
    packets = branch.packets
    if random and not port:
        # The kernel keeps unprivileged ports unprivileged.
        port = (1024, 65536) if packets.source_port[0] >= 1024 else ANY
    changed = packets._replace(source=addresses or packets.source, source_port=port or packets.source_port)
    return [RuleVerdict(ACCEPT, branch._replace(packets=changed, new_source=text, original_source=(
        addresses and packets.source, port and packets.source_port)))]


def keep_source(branch: Branch) -> list[RuleVerdict]:
    """Translate the source to itself. The first translation is final, so no later chain masquerades the connection."""
    return [RuleVerdict(ACCEPT, branch._replace(original_source=((), ())))]


def masquerade(branch: Branch, host: Host, port: Ranges, random: bool) -> list[RuleVerdict]:
    """Give a connection the address of this node as its source."""
    addresses = subtract(host.local, LOOPBACK[host.family])
    if host.routing and branch.route:
        addresses = host.routing.own_address(branch.route, branch.packets.destination) or addresses
    return translate_source(branch, NODE_ADDRESS, addresses, port, random)
