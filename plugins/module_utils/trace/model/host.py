# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What rules refer to besides the packet: the addresses, routes and ipsets of the node."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from socket import AF_INET, AF_INET6, inet_ntop
from typing import NamedTuple, Optional

from ...netfilter.model import IPV4, CurrentSet
from ...netfilter.rules.addresses import family_of
from ...node_state.state import NodeState
from .ranges import ANY, Ranges, single, union
from .routing import Routing
from .values import MULTICAST, network_ranges

#: Addresses that always stand for all hosts of a network: 255.255.255.255 and 0.0.0.0.
_BROADCAST = (0xFFFFFFFF, 0)

FindSet = Callable[[str], Optional[CurrentSet]]


class Addresses(NamedTuple):
    """The addresses of a node in one address family."""

    local: Ranges
    by_interface: Mapping[str, Ranges] = {}
    #: The broadcast addresses of its networks.
    broadcast: Ranges = ()

    @classmethod
    def of(cls, family: str, networks: Mapping[str, Sequence[str]], broadcast: Iterable[str] = ()) -> Addresses:
        """Return the addresses for the networks or addresses of each interface. Loopback addresses are added."""
        loopback = "127.0.0.0/8" if family == IPV4 else "::1"
        by_interface = {name: union(map(network_ranges, texts)) for name, texts in {
            **networks, "lo": [loopback, *networks.get("lo", ())]}.items()}
        return cls(union(by_interface.values()), by_interface, union(map(network_ranges, broadcast)))

    @classmethod
    def of_node(cls, node: NodeState, family: str, more: Iterable[str] = (),
                routing: Routing | None = None) -> Addresses:
        """Return the addresses of a node, or ``more`` if its state has none. Raises ``NetfilterError``.

        Only ``routing`` tells which whole networks are local.
        """
        networks: dict[str, list[str]] = {}
        for route in node.local_routes():
            if route.family == family:
                networks.setdefault(route.interface, []).append(route.address)
        for prefix in routing.local_networks() if routing else ():
            networks.setdefault(prefix.interfaces[0], []).append(prefix.network)
        return cls.of(family, networks or {"": [text for text in more if family_of(text) == family]},
                      [one.address for one in node.local_routes(broadcast=True) if one.family == family])


class Host:
    """A node in one address family."""

    def __init__(self, family: str, addresses: Addresses, find_set: FindSet, routing: Routing | None) -> None:
        self.family = family
        self.local = addresses.local
        self.broadcast = union([addresses.broadcast, *map(single, _BROADCAST if family == IPV4 else ())])
        #: Packets to these destinations are not forwarded.
        self.received = union([self.local, self.broadcast, MULTICAST[family]])
        self.find_set = lru_cache(maxsize=None)(find_set)
        #: None if routes and sysctls are unknown. Packets are then forwarded, to any interface.
        self.routing = routing
        #: The interfaces that exist, if routes are unknown and saved files list them.
        self.saved_interfaces = ANY
        #: If routes are unknown: the addresses of some local pods, and the interfaces that can lead to them.
        self.local_pods: tuple[Ranges, Ranges] = ((), ANY)
        self._by_interface = addresses.by_interface

    def interface_addresses(self, name: str | None) -> Ranges | None:
        """Return the addresses of an interface. None if they are unknown."""
        return self._by_interface.get(name, () if self.routing else None) if name else None

    def address_text(self, address: int) -> str:
        """Return an address of this family in canonical form."""
        return inet_ntop(*((AF_INET, address.to_bytes(4, "big")) if self.family == IPV4
                           else (AF_INET6, address.to_bytes(16, "big"))))
