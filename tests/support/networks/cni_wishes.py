# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What an inventory and the other programs ask of real packets on a ``CniSite``. It follows the manual."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import partial

from support.drivers.calico import rules
from support.generators.ingress_lists import Connection, FilterEntry
from support.networks.cni_clients import THIRD_NODE, keeping_out
from support.networks.cni_exceptions import ChainException
from support.networks.cni_inventory import PORTS, Entry, FloatingEntry, Inventory, SourceEntry
from support.networks.cni_node import ADDRESSES, FIRST_POD, HOST_PORT, NODE_PORT, SECOND_LINK, Delivery, Request
from support.networks.cni_site import LINK_SOURCE, MAIL_POD, MAIL_SOURCE, OTHER_PORT, PARTNERS, CniSite

IN_NFTABLES = ("kindnet", "flannel-nft")
_ALL_PORTS = range(65536)


@dataclass(frozen=True)
class Wish:
    """A request, and what must happen to it for an entry to be in effect."""

    #: None if it says nothing about the effect of an entry.
    entry: Entry | None
    request: Request
    #: None if nobody may receive the request.
    receiver: str | None
    #: The receiver must see one of these. Empty for any.
    sources: tuple[str, ...] = ()
    ports: range = _ALL_PORTS
    #: Whether the rules of the collection can achieve it in some place that they may take.
    is_attainable: bool = True
    needs_reply: bool = True
    #: The entry whose jump a CNI can displace until the next healing, if the wish depends on one.
    jump_of: Entry | None = None

    def is_met(self, delivery: Delivery | None) -> bool:
        if self.receiver is None or delivery is None:
            return self.receiver is None and delivery is None
        has_source = not self.sources or delivery.source in self.sources
        return (delivery.receiver == self.receiver and has_source and delivery.source_port in self.ports
                and (delivery.is_answered or not self.needs_reply))


@dataclass
class Situation:
    """What has happened on a site. Without the first pod, nothing can be tried."""

    site: CniSite
    inventory: Inventory
    has_firewall: bool
    exception: ChainException | None
    ingress: tuple[FilterEntry, ...] = ()
    #: Whether the table nat has the rules of these programs.
    has_services: bool = False
    has_host_port: bool = False
    has_exception: bool = False
    #: The requests that their senders repeat after each step.
    flows: list[Request] = field(default_factory=list)
    #: The floating IPs and announced addresses of this and all earlier inventories.
    used_addresses: set[str] = field(default_factory=set)
    #: The targets in POSTROUTING, by family.
    _targets: dict[str, list[str]] = field(default_factory=dict)

    def wishes(self) -> list[Wish]:
        """Return all but that of the exception."""
        if FIRST_POD not in self.site.cni.pods:
            return []
        inventory, pods = self.inventory, self.site.cni.pods
        # Only Cilium's place matters.
        self._targets = {family: [rule.rpartition(" ")[2] for rule in rules(
            self.site.node, "nat", "POSTROUTING", family=family)] for family in inventory.pool_families
            if self.site.cni.name == "cilium"}
        wishes = [wish for family in ADDRESSES for pod in pods for wish in self._of_pod(pod, family)]
        wishes += [wish for mapping in self._mappings() for wish in self._of_floating_ip(mapping)]
        wishes += [Wish(None, Request("router", address, OTHER_PORT), None) for address in self._without_pod()]
        wishes += [Wish(key, Request(sender, ADDRESSES[family].unused[cidr]), None,
                        is_attainable=inventory.insert_mode != "append", jump_of=key)
                   for cidr, family in inventory.blocked for key in [("blocked_range", cidr, family)]
                   for sender in ("client", *pods)]
        wishes += [wish for family in ADDRESSES for wish in self._of_other_programs(family)]
        wishes = [filtered for wish in wishes for filtered in self._with_ingress(wish)]
        # An ingress entry leaves a flow alone as long as the node tracks it.
        return wishes + [wish for wish in map(self._of_flow, self.flows)
                         if not (wish.receiver and self._is_kept_out(wish.request))]

    def exception_wish(self) -> Wish | None:
        """Return what the exception asks for, unless the inventory overrules it."""
        if not (self.exception and self.has_exception and MAIL_POD in self.site.cni.pods):
            return None
        if self.inventory.insert_mode == "overrule" or self._chooser(self.exception.request):
            return None
        return Wish(None, self.exception.request, "router", (self.exception.source,))

    def announced(self) -> dict[str, str]:
        """Return the link of each address for which the node must answer."""
        entries: list[FloatingEntry | SourceEntry] = [*self._mappings(), *self.inventory.egress]
        return {entry.address: entry.network.link for entry in entries if entry.announce}

    def withdrawn(self) -> list[str]:
        """Return the addresses for which it must not."""
        return sorted(self.used_addresses - {*self.announced()})

    def begin_flows(self, number: int) -> None:
        """Add a flow from each pod to the outside, and one from there to each floating IP."""
        self.used_addresses.update(mapping.address for mapping in self.inventory.mappings)
        self.used_addresses.update(self.announced())
        self.flows += [Request(pod, (PARTNERS[family], own.outside)[number % 2], flow=number)
                       for pod in self.site.cni.pods for family, own in ADDRESSES.items()]
        self.flows += [Request("router", mapping.address, source=self._outside_client(mapping), flow=number)
                       for mapping in self.inventory.mappings]

    def _mappings(self) -> list[FloatingEntry]:
        return [mapping for mapping in self.inventory.mappings if mapping.pod in self.site.cni.pods]

    def _without_pod(self) -> list[str]:
        return sorted(self.used_addresses - {mapping.address for mapping in self._mappings()})

    # --- connections of pods ---

    def hidden_pools(self) -> set[Entry]:
        """Return the pools for which no pod is left towards some server. A review also judges later pods."""
        return {("pool", ADDRESSES[family].pool, family) for family in ADDRESSES for server in self._servers(family)
                if not any(self._of_source(Request(pod, server)).jump_of for pod in self.site.cni.pods)
                and any(self._of_pool(Request(pod, server), family) for pod in self.site.cni.pods)}

    def _servers(self, family: str) -> list[str]:
        own = ADDRESSES[family]
        servers = [own.outside, PARTNERS[family], own.other_node]
        if family == "ipv4" and "eth1" in self.site.links:
            servers.append(SECOND_LINK.server)
        return servers

    def _of_pod(self, pod: str, family: str) -> Iterator[Wish]:
        pods = self.site.cni.pods
        for server in self._servers(family):
            wish = self._of_source(Request(pod, server))
            yield wish
            if not wish.is_attainable and not wish.jump_of:
                yield replace(wish, entry=None, is_attainable=True, needs_reply=False)
            elif wish.jump_of:
                yield self._without_entry(wish.request)
        if pod != FIRST_POD and not self.has_firewall:
            yield Wish(None, Request(pod, pods[FIRST_POD].addresses[family]), FIRST_POD, (pods[pod].addresses[family],))

    def _chooser(self, request: Request) -> FloatingEntry | SourceEntry | None:
        """Return the entry that gives a connection its source before any pool."""
        family = _family(request.address)
        for mapping in self.inventory.mappings:
            if (mapping.outgoing and (mapping.family, mapping.pod) == (family, request.sender)
                    and request.address != ADDRESSES[family].other_node):
                return mapping
        source = self.site.cni.pods[request.sender].addresses[family]
        return next((entry for entry in self.inventory.egress
                     if entry.family == family and entry.matches(request.sender, source, request.address)), None)

    def _of_source(self, request: Request) -> Wish:
        family = _family(request.address)
        if entry := self._chooser(request):
            own_address = self.site.cni.pods[request.sender].addresses[family]
            return Wish(entry.key, request, "router", (own_address if entry.address == "keep" else entry.address,),
                        is_attainable=self._gets_replies(request, entry.network.link))
        return self._of_pool(request, family) or self._without_entry(request)

    def _gets_replies(self, request: Request, link_of_source: str) -> bool:
        leaving = "eth1" if request.address == SECOND_LINK.server else "eth0"
        return not self.site.is_strict or link_of_source in ("", leaving)

    def _without_entry(self, request: Request) -> Wish:
        """Whatever the CNI and the pools do, the pod does not have the address of another one's entry."""
        family = _family(request.address)
        own = ADDRESSES[family]
        return Wish(None, request, "router", needs_reply=request.address != SECOND_LINK.server, sources=(
            self.site.cni.pods[request.sender].addresses[family], own.node, own.nat, SECOND_LINK.node, MAIL_SOURCE,
            LINK_SOURCE))

    def _of_pool(self, request: Request, family: str) -> Wish | None:
        own, inventory = ADDRESSES[family], self.inventory
        is_on_second_link = request.address == SECOND_LINK.server
        if family not in inventory.pool_families or (is_on_second_link and not inventory.masquerades_second_link):
            return None
        if request.sender == MAIL_POD and family == "ipv4" and self.exception:
            # An exception for one pod does not count against its pool.
            return None
        key = "pool", own.pool, family
        wish = partial(Wish, key, request, "router", jump_of=key)
        if request.address == own.other_node and inventory.excludes_nodes:
            # Calico's rules only leave these packets alone, so the CNI has the last word.
            return wish((self.site.cni.pods[request.sender].addresses[family],), is_attainable=False)
        source, link = SECOND_LINK.node if is_on_second_link else own.node, ""
        if inventory.has_nat_address and own.nat:
            source, link = own.nat, "eth0"
        return wish((source,), PORTS if inventory.has_port_range else _ALL_PORTS,
                    self._gets_replies(request, link) and self._can_precede_the_cni(family))

    def _of_flow(self, flow: Request) -> Wish:
        """A flow has the address that a new connection gets. It keeps its port, and a mere masquerading."""
        if flow.sender == "router":
            pod = next((mapping.pod for mapping in self._mappings() if mapping.address == flow.address), None)
            return Wish(None, flow, pod, is_attainable=pod is None or not self.has_firewall)
        wish = self._of_source(flow)
        if not wish.jump_of:
            return replace(wish, entry=None, is_attainable=True, needs_reply=wish.is_attainable)
        if wish.is_attainable and wish.sources == (ADDRESSES["ipv4"].nat,):
            return replace(wish, entry=None, ports=_ALL_PORTS)
        return self._without_entry(flow)

    def _can_precede_the_cni(self, family: str) -> bool:
        """Return whether POSTROUTING has a place before the CNI's masquerading that a jump may take."""
        if self.inventory.insert_mode == "append" or self.site.cni.name in IN_NFTABLES:
            return False
        if self._is_held(family):
            return False
        # A jump stays behind kube-proxy's and portmap's. Only Cilium puts its own before these.
        targets = self._targets.get(family, [])
        behind_cilium = targets[targets.index("CILIUM_POST_nat"):] if "CILIUM_POST_nat" in targets else []
        return not {"KUBE-POSTROUTING", "CNI-HOSTPORT-MASQ"} & set(behind_cilium)

    def _is_held(self, family: str) -> bool:
        """Return whether an exception can keep the jump below the CNI's chain."""
        return family == "ipv4" and self.has_exception and self.inventory.insert_mode != "overrule"

    # --- connections to pods ---

    def _is_kept_out(self, request: Request) -> bool:
        if request.sender not in ("client", "router"):
            return False
        source = request.source or ADDRESSES[_family(request.address)].client
        return bool(keeping_out(self.ingress, Connection(source, request.address, request.port, "udp")))

    def _with_ingress(self, wish: Wish) -> Iterator[Wish]:
        """If a client is kept out, a Node must get what the client would have got."""
        request = wish.request
        if not (wish.receiver and self._is_kept_out(request)):
            yield wish
            return
        yield Wish(None, request, None)
        own = ADDRESSES[_family(request.address)]
        if request.sender == "client":
            sources = tuple(THIRD_NODE[_family(source)] if source == own.client else source for source in wish.sources)
            yield replace(wish, request=request._replace(source=THIRD_NODE[_family(request.address)]), sources=sources)

    def _outside_client(self, mapping: FloatingEntry) -> str:
        """A strict ``rp_filter`` says that a second link is only for the hosts behind it."""
        if mapping.network.link == "eth1" and self.site.is_strict:
            return SECOND_LINK.server
        return ADDRESSES[mapping.family].outside

    def _of_floating_ip(self, mapping: FloatingEntry) -> Iterator[Wish]:
        address, wish = mapping.address, partial(Wish, mapping.key, receiver=mapping.pod)
        outside = [Request("router", address, source=self._outside_client(mapping)), Request("client", address)]
        for request in outside:
            yield wish(request, is_attainable=not self.has_firewall)
        inserts = self.inventory.insert_mode != "append" and not self._is_held(mapping.family)
        for sender in ("node", *self.site.cni.pods):
            if sender == mapping.pod and not mapping.ports:
                yield wish(Request(sender, address), is_attainable=inserts, jump_of=mapping.key)
            else:
                yield wish(Request(sender, address))
        for request in (outside[0], Request("node", address), Request(MAIL_POD, address)):
            if mapping.ports:
                yield wish(request._replace(port=OTHER_PORT), receiver=None)
            elif not self.has_firewall:
                yield wish(request._replace(port=OTHER_PORT))

    def _of_other_programs(self, family: str) -> list[Wish]:
        """Return the connections to a program of the node, and those that kube-proxy and portmap translate."""
        own = ADDRESSES[family]
        wishes = [Wish(None, Request(sender, own.node, OTHER_PORT), "node", needs_reply=False)
                  for sender in ("client", "node", FIRST_POD)]
        if self.has_services:
            wishes += [Wish(None, Request(sender, own.node, NODE_PORT), "router", (own.node,))
                       for sender in ("client", FIRST_POD)]
            wishes.append(Wish(None, Request(FIRST_POD, own.cluster_ip), FIRST_POD, (own.ranges.gateway,)))
        if self.has_host_port:
            wishes += [Wish(None, Request("client", own.node, HOST_PORT), FIRST_POD, (own.client,)),
                       Wish(None, Request(FIRST_POD, own.node, HOST_PORT), FIRST_POD, (own.ranges.gateway,))]
        return wishes


def _family(address: str) -> str:
    return "ipv6" if ":" in address else "ipv4"
