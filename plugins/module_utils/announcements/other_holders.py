# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks which other machines hold the addresses that the node agent is about to announce."""

from __future__ import annotations

import random
from collections.abc import Sequence
from ipaddress import ip_address, ip_interface

from ..node_state.parts.network import Network
from .neighbour_discovery import LinkAddress, who_answers

#: A machine that answers for so many random addresses of a subnet answers for everybody.
_PROBES = 4


def other_holders(network: Network, places: Sequence[LinkAddress], is_brief: bool) -> dict[str, list[str]]:
    """Return the MACs for each address that another machine holds. Raises ``NetfilterError``.

    A router that answers for everybody holds nothing. A run has refused it until the user has accepted that.
    """
    own = {link.mac for link in network.links.values()}
    answers = {address: {*macs} - own for address, macs in who_answers(places, False, is_brief).items()}
    answered = [place for place in places if answers[place.address]]
    # Behind such a router, the first answer can hide that of a holder.
    routers = _answering_for_everybody(network, answered, is_brief)
    if any(answers[place.address] <= routers for place in answered):
        answers = {address: {*macs} - own - routers for address, macs in who_answers(answered, True, is_brief).items()}
    return {address: sorted(macs) for address, macs in answers.items() if macs}


def _answering_for_everybody(network: Network, places: Sequence[LinkAddress], is_brief: bool) -> set[str]:
    one_of_each_link = {(place.link, ":" in place.address): place for place in places}.values()
    samples = [sample for place in one_of_each_link if (sample := _random_neighbours(network, place))]
    answers = who_answers([probe for sample in samples for probe in sample], True, is_brief)
    return {mac for sample in samples for mac in set.intersection(*({*answers[probe.address]} for probe in sample))}


def _random_neighbours(network: Network, place: LinkAddress) -> list[LinkAddress]:
    """Return other addresses in the link's subnet of an address, or else in its first one; none if it has too few."""
    address = ip_address(place.address)
    interfaces = [own for own in map(ip_interface, network.links[place.link].addresses)
                  if own.version == address.version and not own.ip.is_link_local
                  and own.network.num_addresses > 2 * _PROBES]
    if not interfaces:
        return []
    subnet = max(interfaces, key=lambda own: address in own.network).network
    taken = {address, *(own.ip for own in interfaces)}
    numbers = random.sample(range(1, min(subnet.num_addresses, 1 << 32) - 1), 2 * _PROBES - 1)
    free = [subnet[number] for number in numbers if subnet[number] not in taken][:_PROBES]
    return [place._replace(address=str(neighbour)) for neighbour in free]
