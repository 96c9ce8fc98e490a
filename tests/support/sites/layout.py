# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Draws what a site has before the collection runs. It uses no code of the collection."""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from support.networks.cnis import CNIS
from support.sites.addresses import CLIENTS, FIRST_POOL, IPV4, IPV6, SECOND_POOL, Addresses

NUMBERS = (1, 2, 3)
#: Felix masquerades, or the collection writes the rules of Felix and kube-proxy. The others are those of ``CNIS``.
CALICO, OWN = "calico", "own"
_NETWORKS = (CALICO, "flannel", OWN, "kube-router", CALICO, "cilium", "kindnet", CALICO, "bridge", "flannel-nft", OWN)
#: Each pod and each listener of a node serves TCP and UDP.
POD_PORT, OTHER_POD_PORT, HOST_PORT = 8080, 2525, 8443
_LISTENERS = (22, 9100, 10250)
FIREWALL_PLACES = ("filter INPUT", "filter FORWARD", "raw PREROUTING", "nft input", "nft forward")


class Pod(NamedTuple):
    name: str
    node: int
    last: int
    pool: int = FIRST_POOL

    def address(self, plan: Addresses) -> str:
        return plan.pod(self.pool, self.node, self.last)


class Service(NamedTuple):
    name: str
    #: The last part of its addresses. It also gives the node port.
    number: int
    protocol: str
    endpoints: Sequence[Pod]
    #: ``NodePort``, ``LoadBalancer``, or ``ClusterIP`` with an external IP.
    kind: str
    #: The node to which the router sends its routed address.
    gateway: int
    #: ``externalTrafficPolicy: Local``.
    is_local: bool
    #: The clients in ``loadBalancerSourceRanges``.
    only_for: Sequence[str]

    @property
    def node_port(self) -> int:
        return 30000 + self.number


class FirewallRule(NamedTuple):
    """Keeps one client out."""

    node: int
    place: str
    client: str
    #: A TCP port, as the packet has it in that place; 0 for all packets.
    port: int
    rejects: bool


@dataclass(frozen=True)
class Layout:
    network: str
    backend: str
    proxy_mode: str
    plans: Sequence[Addresses]
    links: Mapping[int, Sequence[str]]
    #: The link over which the nodes route to each other's pods.
    pod_link: str
    pods: Sequence[Pod]
    #: Whether each of Calico's pools is masqueraded.
    pools: Mapping[int, bool]
    #: The client whose network is a pool that gives no addresses; empty if none.
    exempted_client: str
    #: By node, where its ``natOutgoingAddress`` is: ``eth0`` or ``routed``.
    nat_addresses: Mapping[int, str]
    host_port_pods: Sequence[Pod]
    listeners: Mapping[int, Sequence[int]]
    services: Sequence[Service]
    firewall: Sequence[FirewallRule]
    has_export: bool

    def addresses(self, plan: Addresses, number: int) -> list[str]:
        """Return the addresses that a node has, with that of its Node first."""
        addresses = [plan.node(number, link) for link in self.links[number]]
        if plan.family == IPV4 and self.nat_addresses.get(number) == "eth0":
            addresses.append(self.nat_address(number))
        return addresses

    def nat_address(self, number: int) -> str:
        """Return the ``natOutgoingAddress`` of a node; an empty text if it has none."""
        return self.plans[0].at(self.nat_addresses[number], 30 + number) if number in self.nat_addresses else ""


def draw_layout(chance: random.Random, seed: int) -> Layout:
    """Eleven seeds in a row have each kind of network."""
    network = _NETWORKS[seed % len(_NETWORKS)]
    has_pools = network not in CNIS
    is_home = has_pools and chance.random() < 0.25
    families = (IPV4, IPV6) if chance.random() < 0.3 else (IPV4,)
    share_with_two = chance.choice([0, 0.5, 1, 1])
    links = {number: ("eth0", "eth1")[:1 + (chance.random() < share_with_two)] for number in NUMBERS}
    apps = [Pod(f"shop/app-{number}", number, 10) for number in NUMBERS]
    pods = [*apps, Pod("billing/job-0", chance.choice(NUMBERS), 20)]
    pools, exempted_client, nat_addresses = {FIRST_POOL: True}, "", {}
    if has_pools:
        if chance.random() < 0.5:
            pools[SECOND_POOL] = chance.random() < 0.6
            pods.append(Pod("billing/late-0", chance.choice(NUMBERS), 30, SECOND_POOL))
        exempted_client = chance.choice(["", "", *CLIENTS[:2]])
        nat_addresses = _draw_nat_addresses(chance)
    return Layout(
        network=network, backend=chance.choice(["nft", "nft", "legacy"]),
        proxy_mode=chance.choice(["iptables", "iptables", "nftables"]),
        plans=[Addresses(family, is_home) for family in families], links=links,
        pod_link=chance.choice(["eth0", "eth1"]) if share_with_two == 1 else "eth0",
        pods=pods, pools=pools, exempted_client=exempted_client, nat_addresses=nat_addresses,
        host_port_pods=[] if has_pools else chance.sample(apps, chance.randint(0, 2)),
        listeners={number: sorted(chance.sample(_LISTENERS, 2)) for number in NUMBERS},
        services=[_draw_service(chance, name, number, apps) for number, name in enumerate(("web", "db"), 80)],
        firewall=[_draw_rule(chance) for _rule in range(chance.choice([0, 2, 4]))],
        has_export=network == OWN or chance.random() < 0.5)


def _draw_nat_addresses(chance: random.Random) -> dict[int, str]:
    return {number: chance.choice(["eth0", "routed"]) for number in NUMBERS if chance.random() < 0.25}


def _draw_service(chance: random.Random, name: str, number: int, apps: Sequence[Pod]) -> Service:
    kind = chance.choice(["NodePort", "LoadBalancer", "LoadBalancer", "ClusterIP"])
    has_ranges = kind == "LoadBalancer" and chance.random() < 0.25
    return Service(name, number, chance.choice(["tcp", "tcp", "udp"]), chance.sample(apps, chance.randint(1, 2)), kind,
                   chance.choice(NUMBERS), chance.random() < 0.3, chance.sample(CLIENTS[:2], int(has_ranges)))


def _draw_rule(chance: random.Random) -> FirewallRule:
    place = chance.choice(FIREWALL_PLACES)
    ports = (POD_PORT,) if place.lower().endswith("forward") else (*_LISTENERS, 30080)
    return FirewallRule(chance.choice(NUMBERS), place, chance.choice(CLIENTS), chance.choice([0, *ports]),
                        not place.startswith("raw") and chance.random() < 0.3)
