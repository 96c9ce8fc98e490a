# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Input of the masquerade manager besides the IP pools: the addresses of the cluster's hosts."""

from __future__ import annotations

from collections.abc import Iterable

from ...cluster.calico_fields import network_of, read_address, read_network, read_object
from ...cluster.fields import FieldReader, KubernetesObject, flatten_lists
from ...netfilter.model import FAMILIES, IPV4, IPV6
from ...netfilter.rules.addresses import Network

_ANNOTATIONS = {IPV4: "projectcalico.org/IPv4Address", IPV6: "projectcalico.org/IPv6Address"}


def read_hosts(raws: Iterable[object], option: str = "hosts",
               from_status: bool = True) -> tuple[list[Network], list[str]]:
    """Return the networks of a list of addresses, CIDRs and Node objects, without duplicates, and warnings.

    ``option``: the name of the list, for messages. A Node has one address per family, the one that Calico uses. Other
    kinds are ignored. ``from_status``: see ``CalicoVersion.hosts_from_status``. Raises :class:`ObjectError`.
    """
    warnings: list[str] = []
    networks: list[Network] = []
    reader = FieldReader("", {}, warnings)
    for index, raw in enumerate(raws):
        place = f"{option}[{index}]"
        if isinstance(raw, str):
            networks.append(read_network(reader, place, raw, or_address=True))
        elif not isinstance(raw, dict):
            raise reader.error(place, raw, "is not an address, a CIDR or a Node object")
        else:
            for _place, item in flatten_lists(place, [raw]):
                node = read_object(place, item, ("Node",), warnings)
                networks += _addresses(node, from_status) if node else []
    by_text = {network.text: network for network in networks}
    return [by_text[text] for text in sorted(by_text)], list(dict.fromkeys(warnings))


def _addresses(node: KubernetesObject, from_status: bool) -> list[Network]:
    networks = []
    for family in FAMILIES:
        network = _from_annotation(node, family)
        if network is None and from_status:
            network = _from_status(node, family)
        if network:
            networks.append(network)
    if not networks and not from_status:
        node.warn(f"metadata.annotations[{_ANNOTATIONS[IPV4]}]", node.annotations.get(_ANNOTATIONS[IPV4]),
                  "is not a CIDR. This version of Calico uses no other address, so packets to the host are masqueraded")
    elif not networks:
        node.warn("status.addresses", node.mapping(node.raw, "status", "status").get("addresses"),
                  "has no address of the host, so packets to it are masqueraded")
    return networks


def _from_annotation(node: KubernetesObject, family: str) -> Network | None:
    """Return the address in the annotation that Calico writes. Calico ignores the annotation if it is not a CIDR."""
    field = f"metadata.annotations[{_ANNOTATIONS[family]}]"
    address, slash, _length = node.text(node.annotations, _ANNOTATIONS[family], field).partition("/")
    if not slash:
        return None
    network = network_of(read_address(node, field, address))
    return network if network.family == family else None


def _from_status(node: KubernetesObject, family: str) -> Network | None:
    status = node.mapping(node.raw, "status", "status")
    entries = node.mappings(status, "addresses", "status.addresses")
    for kind in ("InternalIP", "ExternalIP"):
        for index, entry in enumerate(entries):
            if entry.get("type") == kind:
                address = read_address(node, f"status.addresses[{index}].address", entry.get("address"))
                if address.family == family:
                    return network_of(address)
    return None
