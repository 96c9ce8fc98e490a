# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Derives the checks of ``node_ingress`` from its entries.

The first entry that matches decides. So each entry is tested at an address and ports that earlier ones leave to it.
Most of them have no server. While these checks run, a rule behind the filter refuses each connection; see
``sending.py``. A client that gets in therefore sees a refusal, and one that is kept out sees nothing.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, lru_cache
from typing import NamedTuple

from ansible.module_utils.common.validation import check_type_list

from ....module_utils.expectations.layout import valid_networks
from ....module_utils.trace.model.ranges import ANY, Ranges, contains, intersect, single, subtract, union
from ....module_utils.trace.model.values import address_number, network_ranges
from ...common.variables.settings import INGRESS
from ..checks import EXPECTATION, GETS_IN, KEPT_OUT, Check, Checks
from ..export import Export, Item, family, value
from ..network import CLIENT, ENDPOINTS, EVERYWHERE, GATEWAY, RESERVED, Network, address_of, networks_in, pod_cidrs
from ..nodes import Node
from ..variables import UNDEFINED
from .calico import CalicoChecks
from .open_ports import PROTOCOLS, port_range

#: So many entries of a host are tested, and so many of them with all kinds of checks.
_MOST_ENTRIES, _THOROUGH_ENTRIES = 200, 20
_ALL_PORTS = (1, 65536)


@lru_cache(maxsize=256)
def _addresses_in(networks: tuple[str, ...], version: int) -> Ranges:
    """Entries often share one long list."""
    return union(network_ranges(text.strip()) for text in networks if family(text) == version)


class FilterEntry(NamedTuple):
    """An entry of ``node_ingress`` in one family."""

    subject: str
    addresses: Ranges
    #: By protocol.
    ports: Mapping[str, Ranges]
    allow: Ranges

    @classmethod
    def of(cls, given: Item, version: int, of_node: Sequence[str]) -> FilterEntry:
        """Read an entry. ``of_node``: the addresses for which it stands if it has none."""
        ranges = list(map(port_range, check_type_list(given["ports"])))
        ports = {protocol: union((numbers.start, numbers.stop) for name, numbers in ranges if name == protocol)
                 for protocol in dict(ranges)}
        addresses = (given["address"],) if given.get("address") else tuple(of_node)
        return cls(_subject(given), _addresses_in(addresses, version), ports,
                   _addresses_in(tuple(check_type_list(given["allow"])), version))

    def ports_at(self, address: int, protocol: str) -> Ranges:
        """Return the ports that the entry has at an address."""
        return self.ports.get(protocol, ()) if contains(self.addresses, address) else ()


def _subject(given: Item) -> str:
    """Return a text such as ``ingress 192.0.2.25 25,587``."""
    if given.get("name"):
        return f"ingress {given['name']}"
    return " ".join(filter(None, ["ingress", given.get("address"),
                                  ",".join(map(str, check_type_list(given["ports"])))]))


class _Target(NamedTuple):
    """Where the checks of an entry go."""

    entry: FilterEntry
    address: str
    protocol: str
    #: Those of its ports that no earlier entry has there.
    ports: Ranges


class IngressChecks:
    """Adds the checks of ``node_ingress`` for one node, and adapts the other checks to it."""

    def __init__(self, export: Export, node: Node, nodes: Sequence[Node], network: Network, checks: Checks) -> None:
        """``nodes``: all with a container."""
        self._export, self._node, self._nodes, self._network, self._checks = export, node, nodes, network, checks
        self._needs_facts = any(name.startswith(INGRESS) for name in node.variables.get(UNDEFINED, ()))
        self._given: Sequence[Item] = node.variables.get(INGRESS) or () if node.gets_rules else ()
        self._clients: dict[tuple[int, Ranges], str | None] = {}

    @cached_property
    def _entries(self) -> dict[int, list[FilterEntry]]:
        """By each family that gets rules."""
        node = self._node
        families = check_type_list(node.variables.get("calico_nat_families") or node.variables.get("node_families")
                                   or ["ipv4", "ipv6"])
        own = [*node.addresses, *CalicoChecks(self._export, node).egress_checks().addresses()]
        return {version: [FilterEntry.of(given, version, own) for given in self._given]
                for version in (4, 6) if f"ipv{version}" in families}

    def _deciding(self, address: str, protocol: str, port: int) -> FilterEntry | None:
        number = address_number(address)
        return next((entry for entry in self._entries.get(family(address), ())
                     if contains(entry.ports_at(number, protocol), port)), None)

    def add(self) -> None:
        """Add the checks of each entry."""
        if self._needs_facts:
            self._checks.left_out[f"{INGRESS} and the checks from outside, because its value needs facts"].add(
                self._node.host)
            return
        for position, given in enumerate(self._given):
            subject = _subject(given)
            if position >= _MOST_ENTRIES:
                self._leave_out(f"entries of {INGRESS} after the first {_MOST_ENTRIES}", subject)
                continue
            if position >= _THOROUGH_ENTRIES:
                self._leave_out(f"further ports, other nodes and the order, for entries of {INGRESS} after the first "
                                f"{_THOROUGH_ENTRIES}", subject)
            for version in [family(given["address"])] if given.get("address") else (4, 6):
                if version in self._entries and self._entries[version][position].addresses:
                    self._add_entry(version, position)
                else:
                    self._checks.left_out[f"IPv{version} of {INGRESS}, where the Node has no such address or gets no "
                                          "such rules"].add(self._node.host)

    def _add_entry(self, version: int, position: int) -> None:
        *earlier, entry = self._entries[version][:position + 1]
        for protocol in entry.ports:
            if protocol not in PROTOCOLS:
                self._leave_out("ports that are neither TCP nor UDP", entry.subject)
                continue
            target = next((target for target in self._targets(entry, earlier, version, protocol) if target.ports), None)
            if target is None:
                self._leave_out(f"entries of {INGRESS} that earlier ones overrule, or whose address no container can "
                                "reach", entry.subject)
            else:
                self._add_clients(target, target.ports[0])
                self._add_pod(target)
            if position < _THOROUGH_ENTRIES:
                self._add_order(entry, earlier, version, protocol)
                if target is not None:
                    self._add_further_ports(target)
                    self._add_other_node(target)

    def _targets(self, entry: FilterEntry, earlier: Sequence[FilterEntry], version: int,
                 protocol: str) -> Iterator[_Target]:
        """Yield a target in each part into which the addresses of earlier entries divide those of an entry."""
        usable = subtract(entry.addresses, _addresses_in(RESERVED[version], version))
        # The addresses of the Node come first, because other nodes can be tested there.
        of_node = [address_number(address) for address in self._node.addresses if family(address) == version]
        borders = {*usable, *(number for other in earlier for number in other.addresses)}
        for number in (number for number in (*of_node, *sorted(borders)) if contains(usable, number)):
            address = str(address_of(number, version))
            if not self._is_outside_client(address):
                taken = union(other.ports_at(number, protocol) for other in earlier)
                yield _Target(entry, address, protocol, subtract(entry.ports[protocol], taken))

    def _add_clients(self, target: _Target, port: int) -> None:
        entry, version = target.entry, family(target.address)
        for kind, clients in ((KEPT_OUT, subtract(network_ranges(EVERYWHERE[version]), entry.allow)),
                              (f"{GETS_IN} as an allowed client", entry.allow)):
            if client := self._client(version, clients):
                self._send(kind, target, port, client)
            elif clients:
                self._leave_out(f"clients of {INGRESS} that have only addresses of the cluster or reserved ones",
                                entry.subject)

    def _add_pod(self, target: _Target) -> None:
        node, version, network = self._node, family(target.address), self._network
        if any(family(text) == version for text in (*self._export.layout.pools, *pod_cidrs(node.item))):
            pod: str | None = network.pod_client(node, version)
        else:
            pod = network.pod_client_in(node, [text for text in self._given_pod_networks if family(text) == version])
        if pod:
            self._send(f"{GETS_IN} as a pod", target, target.ports[0], pod)
        else:
            self._checks.left_out[f"IPv{version} pods at the ports of {INGRESS}, because no network of theirs is "
                                  "known"].add(node.host)

    def _add_other_node(self, target: _Target) -> None:
        """For any other address than that of the node, the sender's own rules can decide where a packet goes."""
        version, port = family(target.address), target.ports[0]
        source = next(filter(None, (other.address(version) for other in self._nodes if other is not self._node)), None)
        is_of_service = any(frontend.address == target.address and frontend.port == port
                            for frontend in self._export.layout.all_frontends)
        if source and target.address in self._node.addresses and not is_of_service:
            self._send(f"{GETS_IN} as another node", target, port, source)
        else:
            self._leave_out(f"other nodes at the ports of {INGRESS}, which need a second container and an address of "
                            "the Node", target.entry.subject)

    def _add_further_ports(self, target: _Target) -> None:
        """Test the last port. A client that is kept out must get to the neighbouring ports that no entry has."""
        first, last, version = target.ports[0], target.ports[-1] - 1, family(target.address)
        if last != first:
            self._add_clients(target, last)
        stranger = self._client(version, subtract(ANY, target.entry.allow))
        for port in (first - 1, last + 1):
            if stranger and contains(_ALL_PORTS, port) and not self._deciding(target.address, target.protocol, port):
                self._send(f"{GETS_IN} beside the entry", target, port, stranger)

    def _add_order(self, entry: FilterEntry, earlier: Sequence[FilterEntry], version: int, protocol: str) -> None:
        """At one port that an earlier entry has, too, test the clients about which the two disagree."""
        for target in self._targets(entry, earlier, version, protocol):
            shared = subtract(entry.ports[protocol], target.ports)
            if shared and (first := self._deciding(target.address, protocol, shared[0])):
                for kind, clients in ((KEPT_OUT, subtract(entry.allow, first.allow)),
                                      (GETS_IN, subtract(first.allow, entry.allow))):
                    if client := self._client(version, clients):
                        self._send(f"{kind} by an earlier entry", target, shared[0], client)
                return

    def _send(self, kind: str, target: _Target, port: int, source: str) -> None:
        result = {"dropped": True} if kind.startswith(KEPT_OUT) else {"refused": True}
        self._checks.add(self._node, kind, target.entry.subject, self._network.places[source],
                         f"{target.protocol} {target.address} {port}", {"source": source, **result})

    def _leave_out(self, reason: str, subject: str) -> None:
        self._checks.left_out[reason].add(f"{subject} on {self._node.host}")

    def adapt_other_checks(self) -> None:
        """Give an allowed client to the checks from outside. Expectations stay, because they name their clients."""
        if not (self._given or self._needs_facts):
            return
        others, self._checks.all = self._checks.all, []
        for check in others:
            is_from_outside = check.host == self._node.host and check.sender == GATEWAY
            if not is_from_outside or check.kind == EXPECTATION or check.is_of_filter:
                self._checks.all.append(check)
            elif not self._needs_facts:
                self._add_adapted(check)

    def _add_adapted(self, check: Check) -> None:
        request, places = check.request, self._network.places
        protocol, address, port = request["to"].split()
        entry = self._deciding(address, protocol, int(port))
        if entry is None:
            self._checks.all.append(check)
            return
        if client := self._client(family(address), intersect(entry.allow, check.clients)):
            seen = {"client_addresses": [client]} if "client_addresses" in request else {}
            self._checks.all.append(
                replace(check, request={**request, **seen, "source": client, "from": "/".join(places[client])}))
        else:
            self._leave_out(f"what happens to clients outside behind {INGRESS}, where it lets none in", check.subject)
        if "replies_from" in request and (stranger := self._client(family(address),
                                                                   subtract(check.clients, entry.allow))):
            self._checks.add(self._node, f"{check.kind} from a client that is kept out", check.subject,
                             places[stranger], request["to"], {"source": stranger, "dropped": True})

    def _client(self, version: int, addresses: Ranges) -> str | None:
        """Return a client outside of the cluster with one of these addresses. One that exists is used again."""
        if (version, addresses) not in self._clients:
            usable, network = intersect(addresses, self._outside[version]), self._network
            placed = (address for address in (network.outside_client(version), *network.places)
                      if family(address) == version and self._is_outside_client(address))
            self._clients[version, addresses] = (
                next((address for address in placed if contains(usable, address_number(address))), None)
                or network.outside_client_in(networks_in(usable, version)))
        return self._clients[version, addresses]

    def _is_outside_client(self, address: str) -> bool:
        node, pod = self._network.places.get(address, ("", CLIENT))
        return node == GATEWAY and pod != ENDPOINTS

    @cached_property
    def _given_pod_networks(self) -> list[str]:
        variables = self._node.variables
        return valid_networks([*check_type_list(variables.get("node_pod_networks") or []),
                               *check_type_list(value(variables, "kube_nat_detect_local", "cidrs") or [])])

    @cached_property
    def _outside(self) -> dict[int, Ranges]:
        """The addresses that a client can have. It must not take one to which other checks send."""
        taken = [text for text in self._given_pod_networks if not text.endswith("/0")]
        for calico in (CalicoChecks(self._export, node) for node in self._nodes):
            taken += [*calico.pools(), *calico.floating_ips(),
                      *(entry.address for entry in calico.egress_checks().entries if entry.address)]
        outside = {}
        for version, entries in self._entries.items():
            targets = (single(number) for entry in entries for number in entry.addresses[::2])
            outside[version] = subtract(self._export.layout.outside_part(EVERYWHERE[version]),
                                        union([_addresses_in((*taken, *RESERVED[version]), version), *targets]))
        return outside
