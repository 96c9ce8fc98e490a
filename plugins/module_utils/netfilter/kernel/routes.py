# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Links, routes and neighbours as values that JSON can hold. ``rtnetlink.py`` reads them from the kernel.

Archives of earlier releases lack the newer fields, so each default stands for "unknown". Test with ``is False``.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

#: The sysctls ``net.ipv4.conf.NAME.*`` that a link reports, with their positions.
LINK_SYSCTLS = {"forwarding": 0, "rp_filter": 7, "accept_local": 22, "src_valid_mark": 23, "route_localnet": 25}
#: A node with more routes in one family, such as a router with a full BGP table, is treated as if they were unknown.
MOST_ROUTES = 100_000
#: The same for neighbours, and for the entries of tunnels in the FDB.
MOST_NEIGHBOURS = 50_000
ROUTE_TYPES = {1: "unicast", 2: "local", 3: "broadcast", 4: "anycast", 5: "multicast", 6: "blackhole",
               7: "unreachable", 8: "prohibit", 9: "throw"}
RULE_ACTIONS = {1: "lookup", 2: "goto", 3: "nop", 6: "blackhole", 7: "unreachable", 8: "prohibit"}
PORT_STATES = ("disabled", "listening", "learning", "forwarding", "blocking")
#: Kinds of links whose parent is the other end of a pair, not a link below them.
PAIRS = ("veth", "netkit")
#: The values of ``Route.protocol`` for the routes of Calico.
BIRD_PROTOCOL, FELIX_PROTOCOL = 12, 80
#: Kinds of links that CNIs use to reach the pods of other nodes.
OVERLAYS = ("vxlan", "geneve", "ipip", "ip6tnl", "gre", "wireguard")
LOCAL_TABLE, MAIN_TABLE = 255, 254
#: The protocol of the routes and proxy entries of announcements. No routing daemon has registered it.
OWN_PROTOCOL = 157


class Link(NamedTuple):
    """A network interface."""

    #: Such as ``veth``, ``bridge``, ``vxlan``, ``ipip`` or ``wireguard``; empty for hardware.
    kind: str
    #: With prefix length, the primary one first.
    addresses: list[str]
    sysctls: dict[str, int]
    #: The UDP port of VXLAN.
    port: int = 0
    #: The families for which a bridge calls netfilter, whatever the sysctl says.
    calls_netfilter: Sequence[str] = ()
    #: The bridge, bond or VRF that it is a port of.
    master: str = ""
    ifindex: int = 0
    #: Whether it is switched on, and whether it also has a carrier.
    up: bool | None = None
    carrier: bool | None = None
    mtu: int = 0
    mac: str = ""
    #: The link below a VLAN or macvlan, or the one to which a tunnel is bound (``dev``).
    lower: str = ""
    #: The index of the other end of a veth, in the namespace of that end.
    peer_index: int = 0
    promiscuous: bool | None = None
    #: Of VXLAN.
    vni: int | None = None
    learning: bool | None = None
    #: Of VXLAN and IPIP: the outer addresses, empty for any. ``remote`` can be a multicast group.
    local: str = ""
    remote: str = ""
    #: Of VXLAN and IPIP: whether routes or eBPF programs choose the outer header.
    external: bool | None = None
    #: Of a port of a bridge. The state is one of ``PORT_STATES``.
    hairpin: bool | None = None
    port_state: str = ""
    #: What else decides about its packets and is not evaluated, such as ``the XDP program``.
    others: Sequence[str] = ()
    #: Its own sysctl of this name. That of ``all`` also switches proxy ARP on.
    proxy_arp: bool | None = None

    @property
    def is_down(self) -> bool:
        """Whether it is known to pass no packets."""
        return self.up is False or self.carrier is False


class Route(NamedTuple):
    """A route."""

    #: See :func:`table_name`.
    table: int
    network: str
    type: str
    metric: int = 0
    #: Those of all next hops.
    interfaces: Sequence[str] = ()
    gateway: str = ""
    source: str = ""
    #: 0 if the MTU of the link counts.
    mtu: int = 0
    #: Who has added it, such as 2 for the kernel, 3 for ``ip route``, 12 for BIRD and 80 for Felix.
    protocol: int = 0
    onlink: bool | None = None
    #: Whether the links of all next hops lack a carrier.
    linkdown: bool | None = None
    #: Gateway and interface of each next hop, if there are several. Use :attr:`next_hops`.
    multipath: Sequence[tuple[str, str]] = ()
    #: Not empty if only some packets to the network use it, such as ``tos 0x10`` or ``from 2001:db8::/64``.
    selector: str = ""
    #: Attributes whose effect is not evaluated, such as ``encap``.
    others: Sequence[str] = ()

    @property
    def next_hops(self) -> Sequence[tuple[str, str]]:
        """The gateway, which can be empty, and the interface of each next hop."""
        return self.multipath or [(self.gateway, name) for name in self.interfaces]


class NextHop(NamedTuple):
    """One way of a route, while the route is being read."""

    gateway: str
    interface: str
    onlink: bool = False
    linkdown: bool = False
    others: Sequence[str] = ()


class Neighbour(NamedTuple):
    """An entry of ``ip neigh``."""

    address: str
    #: Empty if the address is not resolved.
    mac: str
    interface: str
    #: Such as ``permanent``, ``reachable``, ``stale`` or ``failed``.
    state: str


class FdbEntry(NamedTuple):
    """An entry of ``bridge fdb`` that tells a tunnel where to send frames."""

    #: ``00:00:00:00:00:00`` stands for all that have no entry.
    mac: str
    interface: str
    #: The outer address; empty if a group of next hops has it.
    destination: str
    #: Whether it was configured, not learned.
    permanent: bool = True
    #: 0 if those of the link count.
    port: int = 0
    vni: int = 0
    #: The link that the outer packets must use; empty for any.
    via: str = ""


def with_next_hops(route: Route, hops: Sequence[NextHop]) -> Route:
    """Return a route with the fields that follow from its next hops."""
    hops = [hop for hop in hops if hop.interface] if route.type not in ("blackhole", "unreachable", "prohibit") else ()
    return route._replace(
        interfaces=tuple(dict.fromkeys(hop.interface for hop in hops)),
        gateway=next((hop.gateway for hop in hops if hop.gateway), ""), onlink=any(hop.onlink for hop in hops),
        linkdown=bool(hops) and all(hop.linkdown for hop in hops),
        multipath=tuple(hop[:2] for hop in hops) if len(hops) > 1 else (),
        others=tuple(dict.fromkeys([*route.others, *(name for hop in hops for name in hop.others)])))


def named_table(name: str) -> int:
    """Return what stands for a routing table of which a saved file has only the name."""
    return -int.from_bytes(name.encode(), "big")


def table_name(table: int) -> str:
    """Return the number of a routing table as text, or the name of a :func:`named_table`."""
    return str(table) if table >= 0 else (-table).to_bytes((table.bit_length() + 7) // 8, "big").decode()
