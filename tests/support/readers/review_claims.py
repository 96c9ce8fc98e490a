# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks each line of a review's summary against real connections before and after the write.

It reads the lines as a reviewer does, and uses no code of the collection. A line that it cannot read is an error.
"""

from __future__ import annotations

import re
from ipaddress import ip_address, ip_network

from support.drivers.growing_site import ROUTER
from support.generators.growing_inventory import FIRST_POOL, NODE_PORT, POD_PORTS, SERVERS, at

_ADDRESS = r"\d+(?:\.\d+){3}"
_HOSTS = re.compile(r"(?: on node(\d|\[[\d,-]+\]))?(?: \(together with .*\))?$")
#: These lines name no connection that changes.
_WITHOUT_CONNECTIONS = re.compile(r"by default: |from [^:]+: |node\S+ must be written|(node\S+, )?egress addresses: |"
                                  r"it has no new pods, |this node has a route to pods |"
                                  r"it contains |the (egress entry|floating IP) .* (comes first|takes its connections)")


def _numbers(text):
    return {number for first, last in re.findall(r"(\d)(?:-(\d))?", text)
            for number in range(int(first), int(last or first) + 1)}


class ReviewClaims:
    """``before`` and ``after``: the fate of each probe."""

    def __init__(self, inventory, before, after):
        self._inventory, self._before, self._after = inventory, before, after
        self._pods = inventory.pods()
        self._node_addresses = {at("node", number): number for number in inventory.members}
        self._readers = {
            r"servers see (.*) instead of (.*) in connections to (.*) from (.*)": self._egress_source,
            r"(.*): the source changes from (.*) to (.*)": self._other_source,
            r"(.*): connections keep their source address": self._kept_source,
            r"(.*): (?:more connections are masqueraded|other clients are masqueraded than before)": self._any_source,
            r"(?:(.*): )?(?:connections now get through|added)": self._opened,
            r"(?:(.*): )?(?:connections (?:are dropped|are rejected|no longer reach an endpoint)(?: by .*)?|"
            r"removed(?:; clients fail)?|connections are \w+ instead of \w+)": self._closed,
            r"the packets of its pods are \w+ by the blocked range (.*)": self._closed,
            r"(.*): connections are no longer blocked": self._unblocked,
            r"the edit takes the access of (.*) to (\d+)/tcp": self._kept_out,
            r"it keeps out clients that use its ports: (.*)": self._users_kept_out,
            r"the edit lets in (.*) to (\d+)/tcp": self._let_in,
            r"forwarded traffic to it is \w+, so .* fail": self._blocked,
            r"unused addresses and ports are \w+, and Services keep working": self._services_work,
            r"its pods lose the outside, unless that has a route to them": self._unmasqueraded,
            r"its addresses no longer count as the outside": self._inside,
            r"(?:node\S+, )?floating IPs: (.*)": self._floating_ips,
            r"the node of its pod answers ARP or neighbour discovery for it": self._answers,
            r"connections get through only to ports? (.*)": self._only_ports,
            r"connections to (.*) (get through|are dropped)": self._ports,
            r"servers outside (no longer )?see it as the source of its pod": self._outgoing}

    def untrue_lines(self, entries):
        """Yield each line of these entries of ``review.json`` that the connections refute."""
        for entry in entries:
            self._entry, self._hosts = entry, {int(host[-1]) for host in entry["hosts"]}
            yield from self._judged(f"{entry['title']}: {entry['change']}", self._head())
            for text in (effect["text"] for effect in entry["effects"]):
                end = _HOSTS.search(text)
                self._hosts = _numbers(end[1]) if end[1] else {int(host[-1]) for host in entry["hosts"]}
                readers = ((read, re.fullmatch(words, text[:end.start()])) for words, read in self._readers.items())
                if reader := next((pair for pair in readers if pair[1]), None):
                    yield from self._judged(f"{entry['title']}: {text}", reader[0](*reader[1].groups("")))
                elif not _WITHOUT_CONNECTIONS.match(text):
                    yield f"no check for: {entry['title']}: {text}"

    def _judged(self, line, results):
        for probe in [probe for probe, is_true in results.items() if not is_true][:2]:
            yield f"{line}, but {probe}: {self._before[probe]} → {self._after[probe]}"

    # --- which connections a text names ---

    def _first_node(self, probe):
        if probe.client != ROUTER:
            return self._pods[probe.client][0] if probe.client in self._pods else int(probe.client[-1])
        # The addresses of a node end with its number. Each node can hold an announced floating IP.
        return None if probe.address in (at("link", 21), at("link", 22)) else int(probe.address[-1])

    def _probes(self, clients="anywhere", targets="anywhere", ports=()):
        return [probe for probe in self._before if self._first_node(probe) in (None, *self._hosts)
                and self._has(clients, probe.source) and self._has(targets, probe.address)
                and (not ports or probe.port in ports)]

    def _has(self, text, address):
        """Return whether a list such as ``the outside except 10.0.0.0/8, this node`` certainly has an address."""
        text = re.sub(r"pool-(\d+)", lambda name: at("pool", name[1]), text)
        for part in re.split(r", (?=pods|(?:the )?outside|th(?:is|e) node|other hosts|any address)|(?<=\)), ", text):
            included, _except, excluded = re.sub(r"[()]", "", part).partition(" except ")
            if self._in_list(included, address) and not (" more" in excluded or self._in_list(excluded, address)):
                return True
        return False

    def _in_list(self, text, address):
        # Without a pool, "pods" are those in kube-proxy's cluster CIDR.
        is_pod = ip_address(address) in ip_network(at("pool", FIRST_POOL))
        is_outside = address in [at("outside", number) for number in range(10)]
        is_node = self._node_addresses.get(address) in self._hosts
        names = {"anywhere": True, "any address": is_outside, "outside": is_outside, "other hosts": not is_node,
                 "this node": is_node, "clients": is_outside}
        if any(has for name, has in names.items() if name in text) or (is_pod and re.search("pods(?! of)", text)):
            return True
        return any(ip_address(first) <= ip_address(address) <= ip_address(last) if last
                   else ip_address(address) in ip_network(first) for first, last in
                   re.findall(rf"({_ADDRESS}(?:/\d+)?)(?:-({_ADDRESS}))?", text))

    def _named(self, text):
        """Return the probes of ``CLIENTS to TARGETS``, or of ``TARGETS from CLIENTS``."""
        targets, _from, clients = (text or ", ".join(self._entry["names"])).partition(" from ")
        if " to " in targets:
            clients, _to, targets = targets.partition(" to ")
        probes, frontends = [], re.findall(rf"({_ADDRESS}):(\d+)", targets)
        for address, port in frontends:
            probes += self._probes(clients or "anywhere", address, [int(port)])
        if re.search(rf"node port {NODE_PORT}", targets):
            probes += self._probes(clients or "anywhere", "this node", [NODE_PORT])
        if frontends or "node port" in targets:
            return probes
        used = self._cluster_ips() if "unused" in targets else ()
        return [probe for probe in self._probes(clients or "anywhere", targets)
                if probe.port != NODE_PORT and probe.address not in used]

    def _cluster_ips(self):
        return [self._inventory.cluster_ip(name) for name in self._inventory.services]

    # --- what they do ---

    def _arrives(self, probe):
        return bool(self._after[probe].receivers)

    def _has_arrived(self, probe):
        return bool(self._before[probe].receivers)

    def _sources(self, probes, old, new):
        def address(text, probe):
            if text == "the node's address":
                return at("node", self._first_node(probe) or min(self._hosts))
            return probe.source if text.endswith("'s address") else text

        # A pod that reaches itself is always masqueraded, which a review does not mention.
        probes = [probe for probe in probes
                  if probe.client not in self._before[probe].receivers | self._after[probe].receivers]
        return {probe: self._after[probe].sources == {address(new, probe)}
                and (not old or self._before[probe].sources == {address(old, probe)})
                for probe in probes if self._arrives(probe) and self._has_arrived(probe)}

    def _egress_source(self, new, old, servers, pods):
        return self._sources(self._named(f"{pods} to {servers}"), old, new)

    def _other_source(self, named, old, new):
        return self._sources(self._named(named), old, new)

    def _kept_source(self, named):
        return self._sources(self._named(named), "", "the client's address")

    def _any_source(self, named):
        return _for_one({probe: self._before[probe].sources != self._after[probe].sources
                         for probe in self._named(named) if self._arrives(probe)})

    def _opened(self, named):
        return _for_one({probe: self._arrives(probe) and not self._has_arrived(probe) for probe in self._named(named)})

    def _closed(self, named):
        return {probe: not self._arrives(probe) for probe in self._named(named) if probe.client not in self._nodes()}

    def _nodes(self):
        """A node blocks only the packets that it forwards."""
        return {f"node{number}" for number in self._inventory.members}

    def _unblocked(self, named):
        return {probe: self._arrives(probe) for probe in self._named(named) if probe.address in self._servers()}

    def _servers(self):
        return [at("outside", number) for number in SERVERS]

    def _at_port(self, clients, port):
        probes = [probe for probe in self._probes("anywhere", "this node", [int(port)]) if probe.client == ROUTER]
        if "all other" in clients:
            allowed = self._entry["change"].rpartition("→" if self._entry["sign"] == "~" else "allows")[2]
            return [probe for probe in probes if not self._has(re.sub(r"only .*", "", allowed), probe.source)]
        return [probe for probe in probes if self._has(clients, probe.source)]

    def _kept_out(self, clients, port):
        return {probe: not self._arrives(probe) for probe in self._at_port(clients, port)}

    def _users_kept_out(self, clients):
        return self._kept_out(clients, self._entry["names"][0].partition("/")[0])

    def _let_in(self, clients, port):
        return {probe: self._arrives(probe) for probe in self._at_port(clients, port)}

    def _blocked(self):
        return self._closed("")

    def _services_work(self):
        return {probe: self._arrives(probe) == (probe.address in self._cluster_ips()) for probe in self._named("")}

    def _inside(self):
        return self._kept_source(f"pods to {', '.join(self._entry['names'])}")

    def _unmasqueraded(self):
        return _for_one(self._kept_source(f"{', '.join(self._entry['names'])} to the outside"))

    def _clients_of(self, address):
        return [probe for probe in self._before if probe.client == ROUTER and probe.address == address]

    def _leads_to(self, address, pods):
        return {probe: bool(self._after[probe].receivers & pods) if pods else not self._arrives(probe)
                for probe in self._clients_of(address) if probe.port == POD_PORTS[0]}

    def _floating_ips(self, addresses):
        pods = {f"shop/app-{number}" for number in self._hosts}
        return {probe: result for address in addresses.split(", ")
                for probe, result in self._leads_to(address, pods).items()}

    def _answers(self):
        return self._floating_ips(", ".join(self._entry["names"]))

    def _only_ports(self, ports):
        return {probe: self._arrives(probe) == (f"{probe.port}/tcp" in ports)
                for address in self._entry["names"] for probe in self._clients_of(address)}

    def _ports(self, ports, result):
        return {probe: self._arrives(probe) == (result == "get through") != self._has_arrived(probe)
                for address in self._entry["names"] for probe in self._clients_of(address)
                if (f"{probe.port}/tcp" in ports) != ports.startswith("all ports but")}

    def _outgoing(self, has_ended):
        addresses = set(self._entry["names"])
        pods = {self._inventory.mappings[address]["endpoint"] for address in addresses}
        return {probe: bool(self._after[probe].sources & addresses) != bool(has_ended) for probe in self._before
                if probe.client in pods and probe.address in self._servers() and self._arrives(probe)}

    def _head(self):
        """Check what the first line of an entry says about a floating IP or a Service."""
        kind, sign, names, change = (self._entry[key] for key in ("kind", "sign", "names", "change"))
        if kind == "Service" and sign == "+" and ":" in change:
            return self._opened(change)
        if kind != "floating IP" or not (sign == "-" or "pod" in change):
            return {}
        pods = set() if sign == "-" else set(re.findall(r"shop/app-\d", change.rpartition("→")[2]))
        return {probe: result for address in names for probe, result in self._leads_to(address, pods).items()}


def _for_one(results):
    """Return results that are all true if one is. Another rule can stop some of the connections."""
    return dict.fromkeys(results, any(results.values()))
