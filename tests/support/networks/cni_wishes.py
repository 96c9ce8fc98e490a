# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random inventories and exceptions for a ``CniNode``, and what they ask of real packets."""

from __future__ import annotations

import random
from dataclasses import dataclass
from typing import Any, NamedTuple

from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, SECOND_LINK, CniNode, Delivery, Request

PORTS = range(40000, 40500)
#: The pod for which an exception is made, and the addresses that the node has for exceptions.
MAIL_POD, MAIL_NUMBER, MAIL_SOURCE, LINK_SOURCE = "mail", 9, "192.0.2.99", "198.18.0.99"
_V4 = ADDRESSES["ipv4"]
_MAIL_PACKETS = f"-s {_V4.ranges.address(MAIL_NUMBER)} ! -d {_V4.pool}"
_CHAINS_OF_CNIS = {"flannel": "FLANNEL-POSTRTG", "cilium": "CILIUM_POST_nat"}
_LISTS = {"calico_masq": "pools", "floating_ip": "mappings", "service_loop_block": "cidrs"}

#: Kind, name and family, as in the result ``entry_effects``.
Entry = tuple[str, str, str]


@dataclass(frozen=True)
class Inventory:
    """What the operator asks for."""

    pool_families: tuple[str, ...]
    has_nat_address: bool
    has_port_range: bool
    excludes_nodes: bool
    masquerades_second_link: bool
    floating_families: tuple[str, ...]
    #: Each range with its family.
    blocked: tuple[tuple[str, str], ...]
    action: str
    insert_mode: str
    #: For each module, how it says that it has no entries: ``empty``, ``absent`` or ``unset``.
    without_entries: tuple[str, ...]

    @classmethod
    def draw(cls, chance: random.Random) -> Inventory:
        def families(empty_weight: int) -> tuple[str, ...]:
            return chance.choice([("ipv4", "ipv6")] * 3 + [("ipv4",), ("ipv6",)] + [()] * empty_weight)

        ranges = [(cidr, family) for family, own in ADDRESSES.items() for cidr in own.unused]
        return cls(families(1), chance.random() < 0.75, chance.random() < 0.5, chance.random() < 0.2,
                   chance.random() < 0.7, families(3), tuple(chance.sample(ranges, chance.randint(0, len(ranges)))),
                   chance.choice(["drop", "reject"]), chance.choices(["insert", "append", "overrule"], [3, 1, 1])[0],
                   tuple(chance.choices(["empty", "absent", "unset"], [2, 1, 1], k=len(_LISTS))))

    def tasks(self, with_entries: set[str]) -> dict[str, dict[str, Any]]:
        """Return the arguments of each module. Those ``with_entries`` on the node refuse a list that is not set."""
        tasks = self._with_lists()
        for (module, option), form in zip(_LISTS.items(), self.without_entries, strict=True):
            if tasks[module][option]:
                continue
            if form == "absent":
                tasks[module] = {"state": "absent"}
            elif form == "unset" and module not in with_entries:
                tasks[module] = {}
            else:
                tasks[module]["allow_empty"] = True
        return tasks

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
            "floating_ip": {"mappings": [
                {"external": ADDRESSES[family].floating_ip, "internal": ADDRESSES[family].ranges.address(FIRST_NUMBER)}
                for family in self.floating_families]},
            "service_loop_block": {"cidrs": [cidr for cidr, _family in self.blocked], "action": self.action}}


@dataclass(frozen=True)
class Wish:
    """A request, and what must happen to it for an entry to be in effect."""

    #: None if kube-proxy or portmap wants it.
    entry: Entry | None
    request: Request
    #: None if nobody may receive the request.
    receiver: str | None
    #: Empty for any.
    source: str = ""
    ports: range = range(65536)
    #: Whether the rules of the collection can achieve it in some place that they may take.
    is_attainable: bool = True

    def is_met(self, delivery: Delivery | None) -> bool:
        if self.receiver is None or delivery is None:
            return self.receiver is None and delivery is None
        return (delivery.is_answered and delivery.receiver == self.receiver and self.source in ("", delivery.source)
                and delivery.source_port in self.ports)


class ChainException(NamedTuple):
    """A rule at the top of the chain in which the CNI masquerades. It gives a request a source of its own."""

    match: str
    request: Request
    source: str

    def write(self, site: CniNode) -> None:
        """Write it after a start of the CNI. If that has no such chain in iptables, the administrator has one."""
        chain, lines = _CHAINS_OF_CNIS.get(site.cni.name, "SITE-NAT"), []
        if chain == "SITE-NAT":
            lines = [f":{chain} - [0:0]", f"-A {chain} -s {_V4.pool} ! -d {_V4.pool} -j MASQUERADE"]
            if f"-A POSTROUTING -j {chain}" not in site.node.save("ipv4"):
                lines.append(f"-A POSTROUTING -j {chain}")
        site.node.load("ipv4", "\n".join([
            "*mangle", "-F PREROUTING", f"-A PREROUTING {_MAIL_PACKETS} -j MARK --set-xmark 0x1/0xff", "COMMIT",
            "*nat", *lines, f"-I {chain} {self.match} -j SNAT --to-source {self.source}", "COMMIT", ""]))


EXCEPTIONS = {
    "pod": ChainException(_MAIL_PACKETS, Request(MAIL_POD, _V4.outside), MAIL_SOURCE),
    "mark": ChainException("-m mark --mark 0x1/0xff", Request(MAIL_POD, _V4.outside), MAIL_SOURCE),
    "link": ChainException(f"-s {_V4.pool} -o eth1", Request(MAIL_POD, SECOND_LINK.server), LINK_SOURCE)}
