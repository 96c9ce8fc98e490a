# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says what each pool, floating IP and blocked range is for: which connections, and what must happen to them.

An example: a node has pods in 10.244.1.0/24 on ``cni0``, and its default route uses ``eth0``.

================================== ====================== ================ ===========================
entry                              client                 destination      aim
================================== ====================== ================ ===========================
pool 10.244.0.0/16, masqueraded    10.244.1.0/24 on cni0  all but the pool gets the NAT address
floating IP 203.0.113.10           all behind eth0        203.0.113.10     reaches its pod 10.244.1.25
the same                           the other pods on cni0 203.0.113.10     the same
the same                           10.244.1.25 on cni0    203.0.113.10     the same
the same, with ``ports``           all behind eth0        its other ports  ends on the node
the same, with ``outgoing``        10.244.1.25 on cni0    the outside      gets that address
egress entry                       its pods on cni0       its ``to``       gets or keeps its source
blocked range 10.96.0.0/12         each link              10.96.0.0/12     ends on the node
ingress entry                      all behind eth0        its address      comes to its chain
================================== ====================== ================ ===========================
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import Enum
from itertools import islice
from typing import NamedTuple

from ...reconcile.outlook_fields import BLOCKED_RANGES, FLOATING_IPS, POOLS
from ...trace.compare.open_ports import OpenPorts, open_ports_in
from ...trace.compare.pools import ALL_HOSTS, set_members
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.ranges import ANY, Ranges, interface_names, intersect, intervals, subtract, union
from ...trace.model.values import network_ranges, port_range
from .. import names
from ..address_names import rules_of_chain, shown_entries
from ..masquerade.chains import settings_in
from .records import EffectKind

#: If the rules tell more links of pods apart, as those of Felix do, the first ones stand for all.
MOST_POD_LINKS = 4


class Aim(Enum):
    """What must happen to a connection."""

    GETS_SOURCE = "gets source"
    KEEPS_SOURCE = "keeps source"
    REACHES_POD = "reaches pod"
    ENDS = "ends"
    KEPT_OUT = "kept out"
    ONLY_OPEN_PORTS = "only open ports"


class ClientKind(Enum):
    """Who opens a connection, as messages name them."""

    OUTSIDE = "clients outside"
    PODS = "the pods of its node"
    ITSELF = "its own pod"
    NODE = "the node"


class IntendedConnection(NamedTuple):
    """Connections of one entry that enter the node on one link."""

    kind: EffectKind
    entry: str
    aim: Aim
    client: ClientKind
    #: Empty for a process of the node.
    link: str
    sources: Ranges
    destinations: Ranges
    #: The pod to reach, or the source to get. Without one, that is the node's address.
    target: Ranges = ()
    #: The source ports to get; empty for any.
    ports: Ranges = ()
    #: For a floating IP with ``ports``: those that must reach the pod, or the only ones that may.
    open_ports: OpenPorts = ()


class CalicoEntries(NamedTuple):
    """The entries of a node in one family."""

    #: Whether each pool is masqueraded.
    pools: Mapping[str, bool]
    #: The pod of each address.
    floating_ips: Mapping[str, str]
    blocked_ranges: Mapping[str, str]
    #: Pods keep their source towards these pools, and towards these hosts.
    inner_pools: Ranges = ()
    excluded_hosts: Ranges = ()
    #: The options of masquerading, see ``settings_in``.
    settings: Mapping[str, str] = {}
    #: See ``open_ports_in``.
    open_ports: Mapping[Ranges, OpenPorts] = {}

    @classmethod
    def of(cls, rules: RuleSet) -> CalicoEntries:
        """Return the entries for which Calico's chains and sets were rendered. Raises ``NetfilterError``."""
        shown, settings = shown_entries(rules), settings_in(rules_of_chain(rules, "nat", names.NAT_OUTGOING))
        return cls({pool: bool(value) for pool, value in shown[POOLS].items()}, shown[FLOATING_IPS],
                   shown[BLOCKED_RANGES], union(set_members([rules], (names.NETWORK_POOLS, names.ALL_POOLS))),
                   union(set_members([rules], ALL_HOSTS)) if "exclusions" in settings else (), settings,
                   open_ports_in(rules))

    @property
    def keys(self) -> list[tuple[EffectKind, str]]:
        """Kind and name of all entries."""
        return [*((EffectKind.POOL, pool) for pool in self.pools),
                *((EffectKind.FLOATING_IP, address) for address in self.floating_ips),
                *((EffectKind.BLOCKED_RANGE, network) for network in self.blocked_ranges)]


class NodeLinks(NamedTuple):
    """The addresses behind the links of a node, by the name of the link."""

    to_pods: Mapping[str, Ranges]
    #: Uplinks come before tunnels.
    to_hosts: Mapping[str, Ranges]
    #: The node's own addresses.
    local: Ranges

    def pods_in(self, addresses: Ranges) -> Iterator[tuple[str, Ranges]]:
        """Yield the first links that have some of the addresses, each with its part of them."""
        parts = ((link, intersect(behind, addresses)) for link, behind in self.to_pods.items())
        return islice(((link, part) for link, part in parts if part), MOST_POD_LINKS)


def intended_connections(entries: CalicoEntries, links: NodeLinks) -> list[IntendedConnection]:
    """Return the connections of all entries. An entry has none if the node lacks the links for them."""
    return [*_of_pools(entries, links), *_of_floating_ips(entries, links), *_of_blocked_ranges(entries, links)]


def unmapped(entries: CalicoEntries, addresses: Ranges) -> Ranges:
    """Return those addresses that are no floating IPs of the node."""
    return subtract(addresses, union(map(network_ranges, entries.floating_ips)))


def _of_pools(entries: CalicoEntries, links: NodeLinks) -> Iterator[IntendedConnection]:
    masqueraded = union(network_ranges(pool) for pool, is_masqueraded in entries.pools.items() if is_masqueraded)
    hosts = unmapped(entries, union(links.to_hosts.values()))
    outside = subtract(hosts, entries.inner_pools)
    address, ports, pattern = map(entries.settings.get, ("nat_outgoing_address", "nat_port_range", "interface_filter"))
    selected = union(behind for link, behind in links.to_hosts.items()
                     if not pattern or intersect(interface_names(link), interface_names(pattern)))
    servers = subtract(intersect(outside, selected), entries.excluded_hosts)
    excluded = intersect(outside, entries.excluded_hosts)
    masqueraded_pods = list(links.pods_in(masqueraded))
    for pool, is_masqueraded in entries.pools.items():
        network = network_ranges(pool)
        if is_masqueraded:
            own_pods = list(links.pods_in(network))
            aims = [(Aim.GETS_SOURCE, own_pods, servers), (Aim.KEEPS_SOURCE, own_pods, excluded)]
        else:
            # Such a pool can also stand for a network of servers that must see the addresses of pods.
            aims = [(Aim.KEEPS_SOURCE, list(links.pods_in(subtract(network, masqueraded))), outside),
                    (Aim.KEEPS_SOURCE, masqueraded_pods, intersect(intersect(hosts, network), entries.inner_pools))]
        yield from (IntendedConnection(EffectKind.POOL, pool, aim, ClientKind.PODS, link, pods, destinations,
                                       network_ranges(address) if address else (), port_range(ports) if ports else ())
                    for aim, clients, destinations in aims if destinations for link, pods in clients)


def _of_floating_ips(entries: CalicoEntries, links: NodeLinks) -> Iterator[IntendedConnection]:
    pools, mapped = (union(map(network_ranges, texts)) for texts in (entries.pools, entries.floating_ips.values()))
    outside = subtract(unmapped(entries, ANY), union([pools, mapped]))
    clients = [*((ClientKind.OUTSIDE, link, intersect(behind, outside)) for link, behind in links.to_hosts.items()),
               *((ClientKind.PODS, *pods) for pods in links.pods_in(subtract(pools or ANY, mapped))),
               (ClientKind.NODE, "", links.local)]
    for external, internal in entries.floating_ips.items():
        pod = network_ranges(internal)
        itself = [(ClientKind.ITSELF, link, pod) for link, _pod in links.pods_in(pod)]
        ports = entries.open_ports.get(network_ranges(external), ())
        for client, link, sources in (own for own in (*clients, *itself) if own[2]):
            connection = IntendedConnection(EffectKind.FLOATING_IP, external, Aim.REACHES_POD, client, link, sources,
                                            network_ranges(external), pod)
            # A firewall can admit one of the listed ports, and stop another.
            yield from [connection._replace(open_ports=((protocol, numbers),)) for protocol, listed in ports
                        for numbers in intervals(listed)] or [connection]
            if ports and client == ClientKind.OUTSIDE:
                yield connection._replace(aim=Aim.ONLY_OPEN_PORTS, open_ports=ports)


def _of_blocked_ranges(entries: CalicoEntries, links: NodeLinks) -> Iterator[IntendedConnection]:
    clients = [*((ClientKind.PODS, *pods) for pods in links.pods_in(ANY)),
               *((ClientKind.OUTSIDE, link, behind) for link, behind in links.to_hosts.items())]
    used = union([links.local, *links.to_pods.values()])
    all_unused = subtract(unmapped(entries, union(map(network_ranges, entries.blocked_ranges))), used)
    clients = [(client, link, subtract(sources, all_unused) or sources) for client, link, sources in clients if sources]
    for network in entries.blocked_ranges:
        if unused := intersect(network_ranges(network), all_unused):
            yield from (IntendedConnection(EffectKind.BLOCKED_RANGE, network, Aim.ENDS, client, link, sources, unused)
                        for client, link, sources in clients)
