# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Draws the entries of a site, and the plays that write them. It uses no code of the collection."""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from support.generators.ingress_lists import FilterEntry
from support.sites.addresses import CLIENTS, FIRST_POOL, Addresses
from support.sites.layout import HOST_PORT, NUMBERS, OTHER_POD_PORT, OWN, POD_PORT, Layout, Pod

#: How a play selects its hosts: all, with ``--limit``, or as a group of the inventory.
ALL, LIMIT, GROUP = "all", "limit", "group"


class FloatingIP(NamedTuple):
    pod: Pod
    #: ``eth0`` if the node announces it, or ``routed``.
    place: str
    last: int
    is_outgoing: bool
    #: Empty for all.
    ports: Sequence[int]

    def address(self, plan: Addresses) -> str:
        return plan.at(self.place, self.last)


class Egress(NamedTuple):
    #: Pods by name, or ``pool``.
    source: str
    #: Places of the address plan; empty for all outside the cluster.
    to: Sequence[str]
    #: Node N announces the address that ends with this number plus N. With 0, the pods keep their addresses.
    base: int

    def sources(self, plan: Addresses) -> str:
        return plan.pool(FIRST_POOL) if self.source == "pool" else self.source


class Entries(NamedTuple):
    floating_ips: Sequence[FloatingIP] = ()
    egress: Sequence[Egress] = ()
    ingress: Sequence[FilterEntry] = ()


@dataclass(frozen=True)
class Play:
    entries: Entries
    selection: str
    hosts: Sequence[int]
    #: ``nodenet_serial``.
    serial: Sequence[int]
    has_guard: bool


def draw_plays(chance: random.Random, layout: Layout) -> list[Play]:
    """Return one or two plays. The second gives pods other sources, and can have other ingress entries."""
    possible = [FloatingIP(pod, chance.choice(["eth0", "eth0", "routed"]), last, False,
                           chance.choice([(), (POD_PORT,), (OTHER_POD_PORT, POD_PORT)]))
                for last, pod in enumerate(chance.sample(layout.pods, 2), 25)]
    ingress = _draw_ingress(chance, layout, possible)
    plays = [_draw_play(chance, possible, ingress)]
    if layout.network == OWN:
        plays[0] = replace(plays[0], selection=ALL, hosts=NUMBERS)
    if chance.random() < 0.6:
        plays.append(_draw_play(chance, possible,
                                _draw_ingress(chance, layout, possible) if chance.random() < 0.3 else ingress))
    return plays


def _draw_play(chance: random.Random, possible: Sequence[FloatingIP], ingress: Sequence[FilterEntry]) -> Play:
    floating_ips = [floating_ip._replace(is_outgoing=chance.random() < 0.5) for floating_ip in possible
                    if chance.random() < 0.75]
    egress = []
    for source in chance.sample(["shop/*", "billing/*", "pool"], chance.randint(0, 2)):
        to = chance.choice([(), (), ("eth0",), ("eth0", "eth1", "routed")])
        egress.append(Egress(source, to, chance.choice([40, 50, 60, 0] if to else [40, 50, 60])))
    selection = chance.choice([ALL, ALL, ALL, ALL, LIMIT, GROUP])
    hosts = NUMBERS if selection == ALL else sorted(chance.sample(NUMBERS, chance.randint(1, 2)))
    return Play(Entries(floating_ips, egress, ingress), selection, hosts, chance.choice([(1,), (1, 2), (3,)]),
                chance.random() < 0.15)


def _draw_ingress(chance: random.Random, layout: Layout, floating_ips: Sequence[FloatingIP]) -> list[FilterEntry]:
    """The first entries name single ways in. The last can close a whole range."""
    plan = chance.choice(layout.plans)
    listener = chance.choice(layout.listeners[chance.choice(NUMBERS)])
    targets = [("", (str(listener),)), ("", (f"{listener}/udp",)),
               (plan.network(chance.choice(layout.links[1])), (str(chance.choice(layout.listeners[1])),)),
               *((floating_ip.address(plan), (str(POD_PORT),)) for floating_ip in floating_ips)]
    for service in layout.services:
        if service.kind != "ClusterIP":
            targets.append(("", (f"{service.node_port}/{service.protocol}",)))
        if service.kind != "NodePort":
            targets.append((plan.at("routed", service.number), (f"80/{service.protocol}",)))
    if layout.host_port_pods:
        targets.append(("", (str(HOST_PORT),)))
    wide = [("", ("1-65535", "1-65535/udp")), ("", ("9100-10250", "30000-32767")),
            (plan.network("services"), ("1-65535", "1-65535/udp")),
            (plan.pool(FIRST_POOL), ("1-65535", "1-65535/udp"))]
    entries = []
    for address, ports in (*chance.sample(targets, chance.randint(2, 4)), *chance.sample(wide, chance.randint(0, 2))):
        allow = [plan.of_client(client) for client in CLIENTS for plan in layout.plans if chance.random() < 0.3]
        entries.append(FilterEntry(ports, tuple(allow), address))
    return entries
