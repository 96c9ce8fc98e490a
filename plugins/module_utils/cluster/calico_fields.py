# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Objects, addresses and networks in the input of Felix's managers.

Leading zeros are decimal, as for Kubernetes, with a warning. IPv4-mapped IPv6 addresses are refused, because Calico
programs them for IPv6 and iptables reads them as IPv4.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ..netfilter.model import IPV4
from ..netfilter.rules.addresses import BITS, Address, Network, host_cidr, parse_address, parse_network
from .fields import FieldReader, KubernetesObject, flatten_lists

_API_VERSIONS = ("projectcalico.org/v3", "crd.projectcalico.org/v1")
_ZEROS = "is read as {}: leading zeros are decimal"


def read_objects(option: str, raws: Iterable[object], kinds: Sequence[str], warnings: list[str],
                 namespaced: bool = False) -> Iterator[KubernetesObject]:
    """Yield the objects of these kinds from a list of objects and Lists. Other kinds are ignored.

    Raises :class:`ObjectError` if something else is in the list.
    """
    for place, raw in flatten_lists(option, raws):
        found = read_object(place, raw, kinds, warnings, namespaced)
        if found:
            yield found


def read_object(place: str, raw: Mapping[str, Any], kinds: Sequence[str], warnings: list[str],
                namespaced: bool = False) -> KubernetesObject | None:
    """Return an object of one of these kinds, or None for another kind."""
    kind = raw.get("kind")
    if not isinstance(kind, str):
        raise FieldReader(place, raw, warnings).error("kind", kind, "is not the kind of an object")
    return KubernetesObject(kind, raw, warnings, namespaced) if kind in kinds else None


def check_calico_api(item: KubernetesObject) -> None:
    """Refuse an object whose kind has the same name in another API."""
    version = item.raw.get("apiVersion")
    if version not in _API_VERSIONS:
        raise item.error("apiVersion", version, f"is not one of {', '.join(_API_VERSIONS)}")


def read_address(item: FieldReader, field: str, value: object) -> Address:
    """Return an address. Raises :class:`ObjectError` for anything else, also for one with a prefix length."""
    try:
        if not isinstance(value, str):
            raise ValueError
        address = parse_address(value)
    except ValueError:
        hint = "; write it without a prefix length" if isinstance(value, str) and "/" in value else ""
        raise item.error(field, value, "is not an IP address" + hint) from None
    _refuse_mapped(item, field, value, address.family)
    if address.leading_zeros:
        item.warn(field, value, _ZEROS.format(address.text))
    return address


def read_network(item: FieldReader, field: str, value: object, or_address: bool = False,
                 drops_host_bits: bool = True) -> Network:
    """Return a network, without host bits. With ``or_address``, the value may also be a single address.

    Without ``drops_host_bits``, the caller reports them.
    Raises :class:`ObjectError` for anything else, also for a network of all addresses: it would match every packet, and
    an IP set cannot contain it.
    """
    if or_address and isinstance(value, str) and "/" not in value:
        return network_of(read_address(item, field, value))
    try:
        if not isinstance(value, str):
            raise ValueError
        network = parse_network(value)
    except ValueError:
        raise item.error(field, value, "is not a CIDR" + (" or an IP address" if or_address else "")) from None
    _refuse_mapped(item, field, value, network.family)
    if network.length == 0:
        raise item.error(field, value, "contains all addresses; give smaller networks")
    if network.leading_zeros:
        item.warn(field, value, _ZEROS.format(network.text))
    if drops_host_bits and has_host_bits(value, network):
        item.warn(field, value, f"has host bits, which are dropped: {network.text}")
    return network


def network_of(address: Address) -> Network:
    """Return the network that contains only this address."""
    return parse_network(host_cidr(address))


def has_host_bits(text: str, network: Network) -> bool:
    """Return whether a CIDR is written with another address than the first one of its network."""
    return parse_address(text.partition("/")[0]).text != network.text.partition("/")[0]


def overlap(one: Network, other: Network) -> bool:
    """Return whether two networks have an address in common."""
    shift = BITS[one.family] - min(one.length, other.length)
    return one.family == other.family and one.first >> shift == other.first >> shift


def as_member(network: Network) -> str:
    """Return a network as ``ipset save`` prints it: a single address without its prefix length."""
    return network.text.partition("/")[0] if network.length == BITS[network.family] else network.text


def _refuse_mapped(item: FieldReader, field: str, value: str, family: str) -> None:
    if family == IPV4 and ":" in value:
        raise item.error(field, value, "is an IPv4 address written as IPv6; write it as IPv4")
