# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The address plan of a drawn site."""

from __future__ import annotations

from typing import NamedTuple

IPV4, IPV6 = "ipv4", "ipv6"
#: The clients outside the cluster. The neighbour is in the nodes' subnet.
OFFICE, STRANGER, NEIGHBOUR = CLIENTS = ("office", "stranger", "neighbour")
#: The nodes' links, the addresses that the router sends to a node, the clients' networks, and the cluster's own.
_PREFIXES = {"eth0": ("192.0.2.", "2001:db8::"), "eth1": ("172.20.0.", "2001:db8:1::"),
             "routed": ("203.0.113.", "2001:db8:2::"), OFFICE: ("198.51.100.", "2001:db8:5::"),
             STRANGER: ("198.18.9.", "2001:db8:9::"), "services": ("10.96.0.", "fd00:96::")}
FIRST_POOL, SECOND_POOL = 244, 245


class Addresses(NamedTuple):
    """The addresses of one family."""

    family: str
    #: Whether the first pool is Calico's default, and contains the nodes' subnet.
    is_home: bool = False

    def at(self, place: str, last: int) -> str:
        """Return an address. ``at("eth0", 11)`` is 192.0.2.11."""
        if self._has_default_pool and place == "eth0":
            return f"192.168.1.{last}"
        return f"{_PREFIXES[place][self.family == IPV6]}{last}"

    def on_link(self, place: str, last: int) -> str:
        return f"{self.at(place, last)}/{self._subnet_length}"

    def network(self, place: str) -> str:
        return self.on_link(place, 0).replace("::0/", "::/")

    def node(self, number: int, link: str = "eth0") -> str:
        return self.at(link, 10 + number)

    def client(self, name: str) -> str:
        return self.at("eth0", 99) if name == NEIGHBOUR else self.at(name, 10)

    def of_client(self, name: str) -> str:
        """Return the network by which a rule names a client."""
        return self.client(name) if name == NEIGHBOUR else self.network(name)

    def pool(self, pool: int) -> str:
        return f"fd00:{pool}::/48" if self.family == IPV6 else f"{self._pool_prefix(pool)}.0.0/16"

    def block(self, pool: int, number: int) -> str:
        """Return the part of a pool that a node has."""
        return f"{self.pod(pool, number, 0).replace('::0', '::')}/{self._subnet_length}"

    def pod(self, pool: int, number: int, last: int) -> str:
        if self.family == IPV6:
            return f"fd00:{pool}:0:{number}::{last:x}"
        return f"{self._pool_prefix(pool)}.{100 + number}.{last}"

    def _pool_prefix(self, pool: int) -> str:
        return "192.168" if self._has_default_pool and pool == FIRST_POOL else f"10.{pool}"

    @property
    def _has_default_pool(self) -> bool:
        return self.is_home and self.family == IPV4

    @property
    def _subnet_length(self) -> int:
        return 24 if self.family == IPV4 else 64
