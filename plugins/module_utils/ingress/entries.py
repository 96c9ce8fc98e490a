# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and checks the entries of ``ingress_filter``."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from ipaddress import ip_address
from itertools import groupby
from typing import Any, NamedTuple

from ..cluster.calico_fields import read_network
from ..cluster.fields import FieldReader
from ..netfilter.model import FAMILIES, IPV4, IPV6
from ..netfilter.nftables.ingress_rules import EVERYBODY, IngressRule, clients_of
from ..netfilter.rules.addresses import Network
from ..own_table.mapping_keys import PortRange, read_ports

_ALL_ADDRESSES = {"0.0.0.0/0": IPV4, "::/0": IPV6}
#: A name has at most so many ranges of ports, because it must fit into the comment of a rule.
_NAMED_RANGES = 3
#: A name is the comment of a rule, and a word of ``nodenet_accept``.
_is_name = re.compile(r"[A-Za-z0-9][A-Za-z0-9_./:-]{0,62}").fullmatch


class IngressEntry(NamedTuple):
    """One entry of the list."""

    #: For messages, such as ``entries[2]``.
    place: str
    #: The key ``name``; by default ``destination``. Users accept an edit by it.
    name: str
    #: Such as ``30080/tcp`` or ``192.0.2.25:25/tcp_587/tcp``.
    destination: str
    #: In each family that it has.
    rules: Mapping[str, IngressRule]
    #: Those of ``allow``. The rules join the ones that touch each other.
    networks: Sequence[Network]


class _Clients(NamedTuple):
    """The key ``allow``."""

    #: ``IngressRule.allow`` by family.
    elements: Mapping[str, tuple[str, ...]]
    networks: Sequence[Network]


def read_entries(raws: Iterable[Mapping[str, Any]], warnings: list[str]) -> list[IngressEntry]:
    """Return the entries in their order. Raises :class:`ObjectError`."""
    entries: list[IngressEntry] = []
    by_name: dict[str, IngressEntry] = {}
    # Entries often share one long list.
    clients: dict[tuple[str, ...], _Clients] = {}
    for index, raw in enumerate(raws):
        item = FieldReader(f"entries[{index}]", raw, warnings)
        if raw.get("allow") is None:
            raise item.error("allow", None, "has no value. To let only pods and nodes in, give an empty list")
        texts = tuple(item.texts(raw, "allow", "allow"))
        if texts not in clients:
            clients[texts], about_them = _read_clients(f"entries[{index}]", texts)
            warnings += about_them
        entry = _read_entry(item, f"entries[{index}]", raw, clients[texts])
        if (first := by_name.setdefault(entry.name, entry)).destination != entry.destination:
            raise item.error("name", entry.name, f"is also the name of {first.place}. Give each entry its own")
        entries.append(entry)
    return entries


def refuse_zeros(raws: Iterable[Mapping[str, Any]]) -> None:
    """Raise :class:`ObjectError` for ``0.0.0.0`` or ``::`` without a prefix. Stored entries can have them."""
    for index, raw in enumerate(raws):
        item = FieldReader(f"entries[{index}]", raw, [])
        if _is_zero(raw.get("address")):
            raise item.error("address", raw["address"], "is one address that no client uses. For all addresses of the "
                             "node, leave out this key")
        for position, text in enumerate(raw.get("allow") or ()):
            if _is_zero(text):
                raise item.error(f"allow[{position}]", text, "is one address that no client has. To let everybody in, "
                                 f"give {'::/0' if ':' in text else '0.0.0.0/0'}")


def _is_zero(text: object) -> bool:
    with suppress(ValueError):
        return isinstance(text, str) and not text.strip("0.:") and ip_address(text).is_unspecified
    return False


def rules_in_family(entries: Iterable[IngressEntry], family: str) -> list[IngressRule]:
    """Return the rules of one family. Of two entries with the same address and ports, only the first decides."""
    rules: dict[str, IngressRule] = {}
    for entry in entries:
        if family in entry.rules:
            rules.setdefault(entry.destination, entry.rules[family])
    return list(rules.values())


def _read_entry(item: FieldReader, place: str, raw: Mapping[str, Any], clients: _Clients) -> IngressEntry:
    if not raw.get("ports"):
        raise item.error("ports", raw.get("ports"), "names no port. For all ports of TCP, give 1-65535")
    ranges = read_ports(item, raw["ports"])
    ports = {protocol: [listed.numbers for listed in group]
             for protocol, group in groupby(ranges, lambda listed: listed.protocol)}
    network = None if raw.get("address") is None else read_network(item, "address", raw["address"], or_address=True)
    destination, address = _destination(network, ranges), network.text.removesuffix("/128") if network else ""
    if network and network.family == IPV4:
        address = address.removesuffix("/32")
    name = raw.get("name")
    if name is None:
        name = destination
    elif not (isinstance(name, str) and _is_name(name)):
        raise item.error("name", name, "is no name. Give at most 63 letters, digits and characters of _./:-, and begin "
                         "with a letter or a digit")
    rules = {family: IngressRule(name, address, ports, clients.elements[family])
             for family in ([network.family] if network else FAMILIES)}
    return IngressEntry(place, name, destination, rules, clients.networks)


def _destination(network: Network | None, ranges: Sequence[PortRange]) -> str:
    texts = [ports.text for ports in ranges]
    if texts[_NAMED_RANGES:]:
        texts[_NAMED_RANGES:] = [hashlib.sha256(" ".join(texts).encode()).hexdigest()[:6]]
    if network is None:
        return "_".join(texts)
    return f"{network.text.removesuffix('/32') if network.family == IPV4 else network.text}:{'_'.join(texts)}"


# A review reads the old and the new list several times each.
@lru_cache(maxsize=4096)
def _read_clients(place: str, texts: tuple[str, ...]) -> tuple[_Clients, Sequence[str]]:
    """Return the clients, and the warnings."""
    warnings: list[str] = []
    item = FieldReader(place, {}, warnings)
    networks = [read_network(item, f"allow[{index}]", text, or_address=True) for index, text in enumerate(texts)
                if text not in _ALL_ADDRESSES]
    clients = {family: clients_of([network.text for network in networks if network.family == family])
               for family in FAMILIES}
    clients.update({family: (EVERYBODY,) for text, family in _ALL_ADDRESSES.items()
                    if text in texts or clients[family] == (text,)})
    return _Clients(clients, networks), warnings
