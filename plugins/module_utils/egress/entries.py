# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and checks the entries of ``egress_nat``."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from ipaddress import ip_address
from typing import Any, NamedTuple

from ..cluster.calico_fields import read_address, read_network
from ..cluster.fields import FieldReader
from ..netfilter.model import FAMILIES
from ..netfilter.nftables.egress_rules import KEEP, entry_name
from ..netfilter.rules.addresses import Network
from ..pods.selection import names_pods


class EgressEntry(NamedTuple):
    """One entry of the list."""

    #: For messages, such as ``entries[2]``.
    place: str
    #: The key ``from``.
    source: str
    #: None if the source names pods.
    network: Network | None
    #: None for all that is outside the cluster.
    destinations: Sequence[Network] | None
    #: An address, or ``KEEP``.
    address: str
    #: Those in which it has rules.
    families: Sequence[str]
    #: Whether the node answers for the address, instead of having it.
    announce: bool = False

    def destinations_in(self, family: str) -> list[str] | None:
        """Return the destinations of one family."""
        if self.destinations is None:
            return None
        return [network.text for network in self.destinations if network.family == family]


def read_entries(raws: Iterable[Mapping[str, Any]], warnings: list[str]) -> list[EgressEntry]:
    """Return the entries in their order. Raises :class:`ObjectError`."""
    return [_read_entry(FieldReader(f"entries[{index}]", raw, warnings), f"entries[{index}]", raw)
            for index, raw in enumerate(raws)]


def addresses_by_name(entries: Iterable[EgressEntry], families: Collection[str]) -> dict[str, str]:
    """Return the address of each entry in some families, by the name that its rule has."""
    addresses: dict[str, str] = {}
    for entry in entries:
        for family in (family for family in entry.families if family in families):
            addresses.setdefault(entry_name(family, entry.source, entry.destinations_in(family)), entry.address)
    return addresses


def _read_entry(item: FieldReader, place: str, raw: Mapping[str, Any]) -> EgressEntry:
    source = item.text(raw, "from", "from")
    network = None if names_pods(source) else _read_source(item, source)
    address, family = _read_new_source(item, raw.get("address"))
    if network and family not in ("", network.family):
        raise item.error("address", address, f"is not of the same family as {network.text}")
    family = network.family if network else family
    announce = item.flag(raw, "announce", "announce", False)
    if announce and address == KEEP:
        raise item.error("announce", raw["announce"], f"needs an address, and not {KEEP}")
    if raw.get("to") is None:
        return EgressEntry(place, source, network, None, address, [family] if family else FAMILIES, announce)
    destinations = _read_destinations(item, raw, family)
    return EgressEntry(place, source, network, destinations, address,
                       sorted({destination.family for destination in destinations}), announce)


def _read_source(item: FieldReader, source: str) -> Network:
    if not {".", ":"} & {*source.partition("/")[0]}:
        raise item.error("from", source, "is not a network or NAMESPACE/POD, which can end with *")
    return read_network(item, "from", source, or_address=True)


def _read_new_source(item: FieldReader, value: object) -> tuple[str, str]:
    """Return the address and its family, which is empty for ``KEEP``."""
    if value == KEEP:
        return KEEP, ""
    if not {".", ":"} & {*str(value)}:
        raise item.error("address", value, f"is neither an IP address nor {KEEP}")
    address = read_address(item, "address", value)
    kind = ip_address(address.text)
    if kind.is_loopback or kind.is_unspecified or kind.is_multicast or kind.is_link_local:
        raise item.error("address", value, "cannot be the source of a connection to another network")
    return address.text, address.family


def _read_destinations(item: FieldReader, raw: Mapping[str, Any], family: str) -> list[Network]:
    texts = item.texts(raw, "to", "to")
    if not texts or any(text.endswith("/0") for text in texts):
        raise item.error("to", raw["to"], "selects nothing or everything. For all that is outside the cluster, leave "
                         "out this key")
    destinations = [read_network(item, f"to[{index}]", text, or_address=True) for index, text in enumerate(texts)]
    for index, destination in enumerate(destinations):
        if family not in ("", destination.family):
            raise item.error(f"to[{index}]", texts[index], f"is not {family}, as from or address is. Give each family "
                             "its own entry")
    return destinations
