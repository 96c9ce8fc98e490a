# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pods of this node from which connections can start."""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from typing import NamedTuple, TypeVar

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.backend import legacy_tables
from ..netfilter.kernel.interfaces import local_addresses
from ..netfilter.kernel.namespaces import in_pods, run_in
from ..netfilter.kernel.nft import nft_tables
from ..netfilter.kernel.rtnetlink import read_network
from ..netfilter.model import FAMILIES
from ..trace.model.ranges import contains, union
from ..trace.model.values import address_number, network_ranges
from .model import Connection, family_in

#: Links of a VPN, and of a virtual machine as with Kata Containers, which takes the replies to our packets.
_DIVERTING_LINKS = ("tun", "wireguard", "bridge", "xfrm")
_Result = TypeVar("_Result")


class Source(NamedTuple):
    """One address of a pod, or of the node itself."""

    address: str
    #: The file descriptor of the pod's network namespace; None for the node.
    namespace: int | None = None
    #: The pod has rules or links of its own, which no trace evaluates.
    has_own_rules: bool = False

    def run(self, action: Callable[[], _Result]) -> _Result:
        """Return what an action returns in the namespace. Raises ``OSError``."""
        return action() if self.namespace is None else run_in(self.namespace, action)

    def is_used_for(self, connection: Connection) -> bool:
        """Return whether the pod still has the address, and its routes select it for a destination."""
        def selected() -> bool:
            with socket.socket(socket.AF_INET6 if ":" in self.address else socket.AF_INET, socket.SOCK_DGRAM) as client:
                # This sends nothing.
                client.connect((connection.address, 9))
                return address_number(client.getsockname()[0]) == address_number(self.address)

        with suppress(OSError):
            return self.run(selected)
        return False


def find_pods(networks: Sequence[str], cleanup: ExitStack) -> list[Source]:
    """Return the addresses of pods in these networks, first those of pods without rules of their own.

    ``cleanup`` closes the namespaces. Raises ``NetfilterError``.
    """
    ranges = {family: union(network_ranges(network) for network in networks if family_in(network) == family)
              for family in FAMILIES}

    def describe(namespace: int, addresses: list[str]) -> list[Source]:
        kept = os.dup(namespace)
        cleanup.callback(os.close, kept)
        has_own_rules = bool(nft_tables()) or any(map(legacy_tables, FAMILIES)) or any(
            link.kind in _DIVERTING_LINKS for link in read_network()["links"].values())
        return [Source(address, kept, has_own_rules) for address in addresses]

    try:
        pods = in_pods(lambda address: contains(ranges[family_in(address)], address_number(address)), describe)
    except OSError as error:
        raise NetfilterError(f"the pods of the node could not be found: {error.strerror or error}") from None
    # Other nodes begin with the lowest address. Their echo requests would change the segment size of the same pair.
    return sorted((source for pod in pods for source in pod),
                  key=lambda source: (source.has_own_rules, -address_number(source.address)))


def find_sources(addresses: Sequence[str], cleanup: ExitStack) -> list[Source]:
    """Return those of these addresses that the node or one of its pods has. Raises ``NetfilterError``.

    An empty one stands for the address that the node selects.
    """
    own = [*local_addresses(), ""]
    others = [address for address in addresses if address not in own]
    return [*(Source(address) for address in addresses if address in own),
            *(find_pods(others, cleanup) if others else ())]
