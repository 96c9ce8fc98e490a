# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A ``CniNode`` with named pods, links that fail, and a router that leads several networks of addresses to it."""

from __future__ import annotations

import json
from contextlib import ExitStack
from ipaddress import ip_network
from pathlib import Path
from typing import NamedTuple

from support.fakes.kubelet import shown_name
from support.harness.waiting import wait_until
from support.networks.cni_node import ADDRESSES, FIRST_POD, SECOND_LINK, CniNode, Request
from support.networks.wired_node import run_ip
from support.samples.builders import kubernetes_node

#: Pods also listen here.
OTHER_PORT = 8081
#: A second server outside, and a network that has only this one.
PARTNERS = {"ipv4": "198.51.100.200", "ipv6": "2001:db8:6::200"}
PARTNER_NETWORKS = {"ipv4": "198.51.100.128/25", "ipv6": "2001:db8:6::/64"}
#: The pod for which an exception is made, and the addresses that the node has for exceptions.
MAIL_POD, MAIL_NUMBER, MAIL_SOURCE, LINK_SOURCE = "mail/relay", 9, "192.0.2.99", "198.18.0.99"
#: The last part of the node's address for egress entries in each network.
HELD_NUMBER = 22


class AddressRange(NamedTuple):
    """A network from which entries take their addresses."""

    cidr: str
    #: The link on which the router asks for them; empty if it has a route to the node.
    link: str = ""
    is_subnet_of_node: bool = False

    def address(self, number: int) -> str:
        return str(ip_network(self.cidr)[number])


RANGES = {
    "ipv4": (AddressRange("192.0.2.0/24", "eth0", True), AddressRange("203.0.113.0/24"),
             AddressRange("100.64.0.0/24", "eth0"), AddressRange("198.18.0.0/24", "eth1", True)),
    "ipv6": (AddressRange("2001:db8::/64", "eth0", True), AddressRange("2001:db8:f::/64"),
             AddressRange("2001:db8:e::/64", "eth0"))}


def full_name(pod: str) -> str:
    """Return NAMESPACE/NAME."""
    return f"shop/{pod}" if pod == FIRST_POD else pod


class CniSite(CniNode):
    """The router and the client never ask again for an address that they know, as real ones do not for hours."""

    def __init__(self, stack: ExitStack, folder: Path, cni: str, backend: str, second_link: str) -> None:
        """``second_link``: empty for none, or the node's ``rp_filter``, which is ``off`` or ``strict``."""
        super().__init__(stack, folder, cni, backend)
        self.links = ("eth0", "eth1") if second_link else ("eth0",)
        self.is_strict, self.cluster = second_link == "strict", folder / "cluster.json"
        self._names: dict[str, ExitStack] = {}
        self._own = [MAIL_SOURCE, ADDRESSES["ipv4"].nat, *(own.node for own in ADDRESSES.values())]
        self.node.ip("addr", "add", f"{MAIL_SOURCE}/24", "dev", "eth0")
        if second_link:
            self.add_second_link()
            self.node.ip("addr", "add", f"{LINK_SOURCE}/24", "dev", "eth1")
            self._own += [SECOND_LINK.node, LINK_SOURCE]
        self._set_sysctls()
        self._add_ranges()
        for partner in PARTNERS.values():
            self._listen("router", self._router, partner)
        # No announced address may lead to this program, which listens in both families.
        self._listen("node", self.node, "::", OTHER_PORT)
        nodes = [kubernetes_node(name, addresses=[{"type": "InternalIP", "address": getattr(own, field)}
                                                  for own in ADDRESSES.values()])
                 for name, field in (("node1", "node"), ("node2", "other_node"))]
        self.cluster.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": nodes}))

    def _set_sysctls(self) -> None:
        self.node.exec("sysctl", "-qw", "net.ipv6.conf.all.keep_addr_on_down=1",
                       f"net.ipv4.conf.all.rp_filter={int(self.is_strict)}")
        for host, links in ((self._router, self.links), (self._senders["client"], ("eth0",))):
            host.exec("sysctl", "-qw", "net.ipv4.ip_forward=0", "net.ipv4.conf.all.arp_announce=2", *(
                f"net.{family}.{setting}" for family in ADDRESSES for link in links
                for setting in (f"neigh.{link}.base_reachable_time_ms=3600000", f"conf.{link}.accept_redirects=0",
                                f"neigh.{link}.delay_first_probe_time=3600", "conf.all.accept_redirects=0")))

    def _add_ranges(self) -> None:
        router, node = [f"addr add {partner} dev lo" for partner in PARTNERS.values()], []
        for family, own in ADDRESSES.items():
            for network in (network for network in RANGES[family] if network.link in ("", *self.links)):
                # The node does not choose a deprecated address by itself.
                held, flags = network.address(HELD_NUMBER), "preferred_lft 0" if family == "ipv6" else ""
                if network.is_subnet_of_node:
                    node.append(f"addr add {held}/{own.prefix_length} dev {network.link} {flags}")
                    self._own.append(held)
                elif network.link:
                    router.append(f"addr add {network.address(1)}/{own.prefix_length} dev {network.link}")
                else:
                    node.append(f"addr add {held} dev lo {flags}")
                    router.append(f"route add {network.cidr} via {own.node}")
        if "eth1" in self.links:
            # The server on that link has routes of its own.
            router += [f"rule add from {SECOND_LINK.server} lookup 7",
                       *(f"route add {cidr} via {SECOND_LINK.node} table 7"
                         for cidr in (ADDRESSES["ipv4"].local_pods, RANGES["ipv4"][1].cidr))]
        run_ip(self._router, router)
        run_ip(self.node, node)

    def add_pod(self, name: str, number: int) -> None:
        """Create a pod that answers on two ports, and whose name the node shows."""
        super().add_pod(name, number)
        pod = self.cni.pods[name]
        for address in pod.addresses.values():
            self._listen(name, pod.network, address, OTHER_PORT)
        self._names[name] = self._stack.enter_context(ExitStack())
        self._names[name].enter_context(shown_name(pod.network, full_name(name), list(pod.addresses.values())))

    def remove_pod(self, name: str) -> None:
        """End a pod and its name."""
        self._names.pop(name).close()
        self.cni.remove_pod(name)

    def flap(self, link: str, is_at_router: bool) -> None:
        """Take one end of a link down and up. As a network manager does, restore the node's default routes."""
        host, name = (self._router, {"eth0": "node"}.get(link, link)) if is_at_router else (self.node, link)
        routes = self._router.ip("route", "show", "table", "7").splitlines() if name == "eth1" else []
        run_ip(host, [f"link set {name} down", f"link set {name} up"])
        run_ip(self.node, [f"route replace default via {own.router}" for own in ADDRESSES.values()])
        run_ip(self._router, [f"route replace {route.removesuffix('linkdown ')} table 7" for route in routes])
        self._wait_for_links()

    def change_mac(self, link: str, mac: str) -> None:
        """Give a link another MAC. The neighbours forget the node's own addresses, but none that it only announces."""
        self.node.ip("link", "set", link, "address", mac)
        for host in (self._router, self._senders["client"]):
            run_ip(host, [f"neigh flush to {address}" for address in (*self._own, "fe80::/64")])
        self._wait_for_links()

    def _wait_for_links(self) -> None:
        servers = [own.outside for own in ADDRESSES.values()] + [SECOND_LINK.server for _link in self.links[1:]]
        requests = [Request("node", server) for server in servers]
        wait_until(lambda: all(delivery and delivery.is_answered for delivery in self.send(requests)),
                   "the links pass packets", 30)

    def macs(self) -> dict[str, str]:
        """Return the MAC of each link of the node."""
        return {link["ifname"]: link["address"] for link in json.loads(self.node.ip("-j", "link"))}

    def known_macs(self) -> dict[str, str]:
        """Return the router's neighbour entries."""
        return {entry["dst"]: entry["lladdr"] for entry in json.loads(self._router.ip("-j", "neigh"))
                if "lladdr" in entry}

    def forget(self, addresses: list[str]) -> None:
        """Let the router ask for these addresses again."""
        if addresses:
            run_ip(self._router, [f"neigh flush to {address}" for address in addresses])
