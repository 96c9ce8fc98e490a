# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random inventories for a ``CniSite``."""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Any, NamedTuple

from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD, PORT
from support.networks.cni_site import HELD_NUMBER, PARTNER_NETWORKS, RANGES, AddressRange, full_name

PORTS = range(40000, 40500)
#: These pods come and go, and take each other's addresses.
PASSING_PODS, PASSING_NUMBERS = ("billing/invoice-0", "billing/invoice-1", "billing/api", "shop/cart"), range(11, 15)
_V4 = ADDRESSES["ipv4"]
_LISTS = {"calico_masq": "pools", "floating_ip": "mappings", "service_loop_block": "cidrs", "egress_nat": "entries"}
_FREE_NUMBERS = (25, 41)

#: Kind, name and family, as in the result ``entry_effects``.
Entry = tuple[str, str, str]


def _draw_range(chance: random.Random, family: str, links: Sequence[str]) -> AddressRange:
    return chance.choice([network for network in RANGES[family] if network.link in ("", *links)])


class FloatingEntry(NamedTuple):
    """A mapping. It is announced unless the router has a route for it."""

    family: str
    network: AddressRange
    address: str
    pod: str
    is_by_name: bool
    outgoing: bool
    #: Each list has ``PORT``, and lacks ``OTHER_PORT``.
    ports: tuple[int | str, ...]

    @classmethod
    def draw(cls, chance: random.Random, family: str, links: Sequence[str], number: int) -> FloatingEntry:
        network, pod = _draw_range(chance, family, links), chance.choice([FIRST_POD, FIRST_POD, *PASSING_PODS[:2]])
        return cls(family, network, network.address(number), pod, pod != FIRST_POD or chance.random() < 0.4,
                   chance.random() < 0.6, chance.choice([(), (), (f"{PORT}/udp",), (25, f"8000-{PORT}/udp")]))

    @property
    def key(self) -> Entry:
        return "floating_ip", self.address, self.family

    @property
    def announce(self) -> bool:
        return bool(self.network.link)

    def options(self) -> dict[str, Any]:
        pod = {"endpoint": full_name(self.pod)} if self.is_by_name else {
            "internal": ADDRESSES[self.family].ranges.address(FIRST_NUMBER)}
        keys = {"announce": self.announce, "outgoing": self.outgoing, "ports": list(self.ports)}
        return {"external": self.address, **pod, **{key: value for key, value in keys.items() if value}}


class SourceEntry(NamedTuple):
    """An egress entry."""

    family: str
    #: A network, a pod or a pattern.
    pods: str
    #: Empty for all that is outside the cluster.
    to: str
    network: AddressRange
    #: Or ``keep``.
    address: str
    announce: bool

    @classmethod
    def draw(cls, chance: random.Random, links: Sequence[str], free_number: int) -> SourceEntry:
        family = chance.choice(["ipv4", "ipv4", "ipv6"])
        own, network = ADDRESSES[family], _draw_range(chance, family, links)
        four_pods = f"{own.ranges.address(8)}/{30 if family == 'ipv4' else 126}"
        pods = chance.choice([own.pool, four_pods, "billing/*", "billing/invoice-*", "shop/*", PASSING_PODS[0]])
        on_second_link = [other.cidr for other in RANGES[family] if other.link in links[1:]]
        to = chance.choice(["", "", "", PARTNER_NETWORKS[family], own.other_node, *on_second_link])
        if chance.random() < 0.25:
            # Without a network, the entry would be one of both families.
            to = to or ("" if pods in (own.pool, four_pods) else PARTNER_NETWORKS[family])
            return cls(family, pods, to, AddressRange(own.pool), "keep", False)
        announce = bool(network.link) and (not network.is_subnet_of_node or chance.random() < 0.6)
        return cls(family, pods, to, network, network.address(free_number if announce else HELD_NUMBER), announce)

    @property
    def key(self) -> Entry:
        outside = "the outside" if self.family == "ipv4" else "the outside over IPv6"
        return "egress", f"{self.pods} (to {self.to or outside})", self.family

    @property
    def is_by_name(self) -> bool:
        return self.pods[0].isalpha() and ":" not in self.pods

    def matches(self, pod: str, source: str, destination: str) -> bool:
        """Return whether it has a connection of its family to another host."""
        if self.is_by_name:
            has_pod = fnmatchcase(full_name(pod), self.pods)
        else:
            has_pod = ip_address(source) in ip_network(self.pods)
        if self.to:
            return has_pod and ip_address(destination) in ip_network(self.to)
        return has_pod and destination != ADDRESSES[self.family].other_node

    def options(self) -> dict[str, Any]:
        return {"from": self.pods, "address": self.address, **({"to": [self.to]} if self.to else {}),
                **({"announce": True} if self.announce else {})}


@dataclass(frozen=True)
class Inventory:
    """What the operator asks for."""

    pool_families: tuple[str, ...]
    has_nat_address: bool
    has_port_range: bool
    excludes_nodes: bool
    masquerades_second_link: bool
    mappings: tuple[FloatingEntry, ...]
    egress: tuple[SourceEntry, ...]
    #: Each range with its family.
    blocked: tuple[tuple[str, str], ...]
    action: str
    insert_mode: str
    #: For each module, how it says that it has no entries: ``empty``, ``absent`` or ``unset``.
    without_entries: tuple[str, ...]

    @classmethod
    def draw(cls, chance: random.Random, links: Sequence[str]) -> Inventory:
        def families(empty_weight: int) -> tuple[str, ...]:
            return chance.choice([("ipv4", "ipv6")] * 3 + [("ipv4",), ("ipv6",)] + [()] * empty_weight)

        ranges = [(cidr, family) for family, own in ADDRESSES.items() for cidr in own.unused]
        # An edit can give the address of a floating IP to an egress entry, and the other way round.
        floating, announced = chance.sample(_FREE_NUMBERS, 2)
        mappings = [FloatingEntry.draw(chance, family, links, floating) for family in families(2)]
        egress = [SourceEntry.draw(chance, links, announced) for _entry in range(chance.choice([0, 1, 2, 3, 4]))]
        return cls(families(1), chance.random() < 0.75, chance.random() < 0.5, chance.random() < 0.2,
                   chance.random() < 0.7, tuple(mappings), tuple({entry.key: entry for entry in egress}.values()),
                   tuple(chance.sample(ranges, chance.randint(0, len(ranges)))),
                   chance.choice(["drop", "reject"]), chance.choices(["insert", "append", "overrule"], [3, 1, 1])[0],
                   tuple(chance.choices(["empty", "absent", "unset"], [2, 1, 1], k=len(_LISTS))))

    def tasks(self, with_entries: set[str], cluster: Path) -> dict[str, dict[str, Any]]:
        """Return the arguments of each module. Those ``with_entries`` on the node refuse a list that is not set."""
        tasks = self._with_lists()
        for (module, option), form in zip(_LISTS.items(), self.without_entries, strict=True):
            if tasks[module][option]:
                continue
            if form == "absent":
                tasks[module] = {"state": "absent"}
            elif module == "egress_nat":
                # It always needs its list, and takes an empty one.
                continue
            elif form == "unset" and module not in with_entries:
                tasks[module] = {}
            else:
                tasks[module]["allow_empty"] = True
        for module in ("floating_ip", "egress_nat"):
            if tasks[module].get(_LISTS[module]):
                tasks[module].update(cluster=str(cluster), node_name="node1",
                                     pod_networks=[own.pool for own in ADDRESSES.values()])
        if self.mappings:
            # A mapping may name a pod that starts later.
            tasks["floating_ip"]["allow_empty"] = True
        return tasks

    @property
    def needs_service(self) -> bool:
        return bool(self.egress) or any(entry.is_by_name or entry.announce or entry.outgoing or entry.ports
                                        for entry in self.mappings)

    def modules_with_entries(self) -> set[str]:
        return {module for module, arguments in self._with_lists().items() if arguments[_LISTS[module]]}

    def _with_lists(self) -> dict[str, dict[str, Any]]:
        return {
            "calico_masq": {
                "pools": [{"cidr": ADDRESSES[family].pool, "masquerade": True} for family in self.pool_families],
                "nat_outgoing_address": _V4.nat if self.has_nat_address else "",
                "nat_port_range": f"{PORTS[0]}:{PORTS[-1]}" if self.has_port_range else "",
                "exclusions": "pools_and_hosts" if self.excludes_nodes else "pools",
                "interface_filter": "" if self.masquerades_second_link else "eth0",
                "hosts": [address for own in ADDRESSES.values() for address in own.ranges.nodes]},
            "floating_ip": {"mappings": [mapping.options() for mapping in self.mappings]},
            "service_loop_block": {"cidrs": [cidr for cidr, _family in self.blocked], "action": self.action},
            "egress_nat": {"entries": [entry.options() for entry in self.egress]}}
