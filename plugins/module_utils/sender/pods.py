# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pods of this node from which connections can start."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.interfaces import local_addresses
from ..netfilter.kernel.namespaces import run_in_each
from ..netfilter.kernel.nft import nft_tables
from ..netfilter.kernel.pod_namespaces import find_namespaces
from ..netfilter.kernel.rtnetlink import link_kinds
from ..netfilter.kernel.table_names import legacy_tables
from ..netfilter.model import FAMILIES
from ..trace.model.ranges import contains, union
from ..trace.model.values import address_number, network_ranges
from .attempts import family_in
from .source import Source

#: Links of a VPN, and of a virtual machine as with Kata Containers, which takes the replies to our packets.
_DIVERTING_LINKS = ("tun", "wireguard", "bridge", "xfrm")


def find_pods(networks: Sequence[str], cleanup: ExitStack, uids: Mapping[str, str] | None = None) -> list[Source]:
    """Return the addresses of pods in these networks, first those of pods without rules of their own.

    ``cleanup`` closes the namespaces. ``uids``: see ``ProbeRequest``. Raises ``NetfilterError``.
    """
    ranges = {family: union(network_ranges(network) for network in networks if family_in(network) == family)
              for family in FAMILIES}
    uids = uids or {}
    namespaces = find_namespaces(lambda address: contains(ranges[family_in(address)], address_number(address)), uids,
                                 cleanup)
    descriptors = {namespace.descriptor for namespace in namespaces.values()}
    has_rules = run_in_each(descriptors, _may_have_rules)
    # A connection from an abandoned sandbox says nothing about the Pod that should have its address.
    sources = [Source(address, namespace.descriptor, has_rules.get(namespace.descriptor, True), namespace.pid,
                      namespace.is_abandoned)
               for address, namespace in namespaces.items() if not (namespace.is_abandoned and address in uids)]
    # Other nodes begin with the lowest address. Their echo requests would change the segment size of the same pair.
    return sorted(sources, key=lambda source: (source.has_own_rules, source.is_abandoned,
                                               -address_number(source.address)))


def _may_have_rules() -> bool:
    with suppress(NetfilterError):
        return bool(nft_tables() or any(map(legacy_tables, FAMILIES)) or link_kinds().intersection(_DIVERTING_LINKS))
    return True


def find_sources(addresses: Sequence[str], cleanup: ExitStack, uids: Mapping[str, str] | None = None) -> list[Source]:
    """Return those of these addresses that the node or one of its pods has. Raises ``NetfilterError``.

    An empty one stands for the address that the node selects.
    """
    own = [*local_addresses(), ""]
    others = [address for address in addresses if address not in own]
    return [*(Source(address) for address in addresses if address in own),
            *(find_pods(others, cleanup, uids) if others else ())]


def not_found(address: str) -> str:
    """Return the message for an address that :func:`find_sources` has left out."""
    return f"no network namespace on this node has the address {address} and is in use"
