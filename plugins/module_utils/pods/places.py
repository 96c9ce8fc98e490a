# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks a node whether it has a pod at an address. Its answer is newer than any export."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ..netfilter.nftables.ingress_rules import POD_LINKS
from ..netfilter.rules.addresses import family_of
from ..node_state.local_pods import absent_pods
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..trace.compare.kinds import PodPlace
from ..trace.compare.surroundings import Surroundings
from ..trace.model.ranges import interface_names, intersect, union
from ..trace.model.values import network_ranges
from .local import LOCAL_PODS, SHOWS_NAMES


def addresses_with_pods(node: NodeState, addresses: Iterable[str]) -> set[str]:
    """Return those addresses that a pod in the node's own list has. Raises ``NetfilterError``."""
    wanted = set(addresses)
    pods = node.read(LOCAL_PODS) if wanted else []
    proven = wanted.intersection(address for pod in pods if pod.name or pod.uid for address in pod.addresses)
    # Such a namespace can be a sandbox that the runtime has abandoned.
    nameless = wanted.intersection(address for pod in pods for address in pod.addresses) - proven
    return proven | nameless.difference(absent_pods(node, sorted(nameless)) if nameless else ())


def pod_places(node: NodeState, addresses: Sequence[str]) -> dict[str, str]:
    """Return the ``PodPlace`` of each address. Raises ``NetfilterError``.

    Routes show it if each pod has one. Otherwise the node's list of pods decides. An address that this list lacks is
    absent only on the link of a CNI, because on another link it can belong to a virtual machine.
    """
    families = {address: str(family_of(address)) for address in addresses}
    around = {family: Surroundings.of(node.read(NETWORK), family) for family in set(families.values())}
    places = {address: around[families[address]].place_of(network_ranges(address)) for address in addresses}
    unknown = [address for address, place in places.items() if place == PodPlace.UNKNOWN]
    with_pods = addresses_with_pods(node, unknown)
    for address in unknown:
        if address in with_pods:
            places[address] = PodPlace.HERE
        elif node.read(SHOWS_NAMES) and _is_on_pod_link(around[families[address]], address):
            places[address] = PodPlace.ABSENT
    return {address: place.value for address, place in places.items()}


def _is_on_pod_link(around: Surroundings, address: str) -> bool:
    pod_links = union(interface_names(name.replace("*", "+")) for name in POD_LINKS)
    return bool(intersect(around.links_to(network_ranges(address)), pod_links))
