# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges the entries of ``entries.py`` by packets, and compares reviews and audits with that."""

from __future__ import annotations

import json
import re
from collections import defaultdict

from live.life.entries import BACKUP, FLOATING, JOB, MAIL, SPARE, egress_addresses
from live.life.named_pods import OTHER_PORT, NamedPods
from live.life.promises import demand, eventually
from support.networks.window_network import version_of
from support.packets.neighbours import answering

#: The bridge of the router, the link of the nodes, and another host, for each network.
_LAN, _SAN = ("lan", "eth0", "neighbour"), ("san", "eth1", "storage")


def _network_of(address):
    return _SAN if address.startswith("172.") else _LAN


def names(text, address):
    return bool(re.search(rf"(?<![\w.:]){re.escape(address)}(?![\da-f])", text))


class Addresses:
    """The router keeps its entries for an hour, so only an announcement moves an address."""

    def __init__(self, stack, model, network, machines):
        self._model, self._hosts = model, network.hosts
        self._hosts["router"].ip("addr", "add", "172.20.0.1/24", "dev", "san")
        self._hosts["router"].exec("sysctl", "-qw", *(
            f"net.ipv{version}.neigh.{bridge}.{setting}" for version in (4, 6) for bridge in ("lan", "san")
            for setting in ("base_reachable_time_ms=3600000", "delay_first_probe_time=3600")))
        self.pods = NamedPods(stack, network, machines, FLOATING)
        #: The pod of the floating IPs.
        self.endpoint = MAIL
        #: The nodes that the other machines cannot reach.
        self.cut_off = set()
        for name, host in ((MAIL, "node1"), (SPARE, "node2"), (JOB, "node2"), (BACKUP, "node1")):
            self.pods.start(name, host)

    def host_of(self, name):
        return self.pods.pods[name].host

    def _places(self):
        """Return the node and the pod of each address. The pod of an egress address can be on another node."""
        places = dict.fromkeys(FLOATING.values(), (self.host_of(self.endpoint), self.endpoint))
        for host in self._model.rules().keys() - self.cut_off:
            places.update({address: (host, name) for name, address in egress_addresses(host).items()})
        return places

    def _has_entry(self, address, host):
        rules = self._model.nodes[host].rules
        return bool(rules.named if address in FLOATING.values() else rules.egress)

    def faults(self):
        """Return what differs from the inventory for each address, and those differences that harm others."""
        faults, harms, places = defaultdict(list), [], self._places()
        flows, flow_targets = self.pods.flows()
        sources = {"a new connection": self.pods.sources(), "the steady flow": flows}
        answers = {address: macs for _bridge, link, asker in (_LAN, _SAN) for address, macs in answering(
            self._hosts[asker], link, [address for address in places if _network_of(address)[1] == link]).items()}
        for address, (host, name) in places.items():
            mac = self._mac(host, _network_of(address)[1])
            if answers[address] != {mac}:
                faults[address].append(f"{sorted(answers[address])} answer instead of {host} with {mac}")
            if len(answers[address]) > 1:
                harms.append(f"{sorted(answers[address])} answer for {address}")
            if (known := self._known_mac(address)) not in ("", mac):
                faults[address].append(f"the router has {known} instead of {mac}")
            owner = (name, version_of(address)) if self.host_of(name) == host else None
            for kind, seen in sources.items():
                if owner and seen.get(owner) != address:
                    faults[address].append(f"{kind} of {name} has the source {seen.get(owner)}")
                harms += [f"{kind} of {pod[0]} has the source {address}" for pod in seen.keys() - {owner}
                          if seen[pod] == address]
        for address in FLOATING.values():
            reached = {"the steady flow": flow_targets.get(address, ""), **self._reached(address)}
            faults[address] += [f"{client} reaches {name or 'no pod'}" for client, name in reached.items()
                                if name != self.endpoint]
            harms += [f"{client} reaches {name} at {address}" for client, name in reached.items()
                      if name not in ("", self.endpoint)]
            other_port = self.pods.reached(self._hosts["outside"], address, OTHER_PORT)
            if other_port and self._model.settings.addresses == "some":
                harms.append(f"port {OTHER_PORT} of {address} is open")
        return {address: texts for address, texts in faults.items() if texts}, harms

    def _reached(self, address):
        hosts = self._model.rules().keys() - self.cut_off
        if not (from_outside := self.pods.reached(self._hosts["outside"], address)):
            return {"outside": ""}
        clients = {name: self._hosts[name] for name in ("neighbour", *hosts, *(f"pod{host[-1]}-244" for host in hosts))}
        clients["its own pod"] = self.pods.pods[self.endpoint]
        reached = {name: self.pods.reached(client, address) for name, client in clients.items()}
        return {"outside": from_outside, **reached}

    def _mac(self, host, link):
        return json.loads(self._hosts[host].ip("-j", "link", "show", link))[0]["address"]

    def _known_mac(self, address):
        entries = json.loads(self._hosts["router"].ip("-j", "neigh", "show", address, "dev", _network_of(address)[0]))
        return entries[0].get("lladdr", "") if entries else ""

    def check(self):
        """Check that each entry that a node has is in effect, and that none harms others. Return the other faults."""
        def compare():
            faults, harms = self.faults()
            demand(not harms, 11, "; ".join(harms))
            for address, (host, _name) in self._places().items():
                if self._has_entry(address, host):
                    demand(address not in faults, 12, f"{address}: {'; '.join(faults.get(address, ()))}")
                elif not self._model.nodes[host].stored.named:
                    demand(address in faults, 12, f"{address} works, although {host} has no such entry")
            return faults

        return eventually(compare) if self._model.settings.addresses else {}

    def check_holder(self):
        """Check only that the node of the floating IPs' pod answers for them, and that clients outside get there."""
        def compare():
            mac = self._mac(self.host_of(self.endpoint), "eth0")
            for address, macs in answering(self._hosts["neighbour"], "eth0", FLOATING.values()).items():
                demand(macs == {mac}, 11, f"{sorted(macs)} answer for {address} instead of {mac}")
                demand(self.pods.reached(self._hosts["outside"], address) == self.endpoint, 12, f"{address} is dead")

        eventually(compare)

    def check_report(self, title, hosts, faults, text, complaints):
        """Check a review or an audit of some hosts. ``complaints``: the texts of its warnings and failures."""
        are_all_written = all(self._has_entry(address, host) for host in hosts if self._model.nodes[host].is_up
                              for address in (FLOATING[4], egress_addresses(host)[JOB]))
        for address, (host, _name) in self._places().items():
            if address in faults and host in hosts:
                demand(names(text, address), 13, f"the {title} does not name {address}: {'; '.join(faults[address])}")
            elif address not in faults and are_all_written:
                false = [complaint for complaint in complaints if names(complaint, address)]
                demand(not false, 13, f"{address} works, but the {title} says: {false}")

    def check_audit(self, hosts, faults, report):
        findings = [json.dumps(finding) for finding in report["findings"] if finding["severity"] != "note"]
        self.check_report("audit", hosts, faults, " ".join(findings), findings)

    def check_review(self, hosts, faults, run, report):
        warnings = re.findall(r"(?m)^.*(?:WARNING|without effect).*", run.text)
        self.check_report("review", hosts, faults, run.flat, [*warnings, *map(json.dumps, report["verdict"]["harms"])])

    def end_pods_of(self, host):
        """End the pods of a node that is about to lose its power, and return their names."""
        ending = [pod.name for pod in self.pods.pods.values() if pod.host == host]
        for name in ending:
            self.pods.end(self.pods.forget(name))
        return ending
