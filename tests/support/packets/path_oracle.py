# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Draws expectations, and derives their states from real packets. It uses no code of the collection."""

from __future__ import annotations

from itertools import product

from support.generators.path_site import BALANCER, CLUSTER_IP, FLOATING, FRONTENDS
from support.networks.path_network import (
    CACHED,
    CLIENT,
    FAR,
    FAR_PORT,
    HOST_PORTS,
    NODE_PORTS,
    NUMBERS,
    POD,
    POD_PORT,
    PUBLIC,
    VERSIONS,
)
from support.packets.path_packets import Probe

#: So many connections miss one of three endpoints once in 190,000 times.
_TRIES = 30
_PUBLIC = {form.format(number) for form in PUBLIC.values() for number in NUMBERS}


class Expected:
    """One entry of ``node_expect``. ``sites``: before and after the edit."""

    def __init__(self, chance, network, sites):
        self._network, self._sites = network, sites
        self._via = sorted(chance.sample(NUMBERS, chance.choice([1, 1, 2, 3])))
        self._versions, self._works = [chance.choice(VERSIONS)], chance.random() < 0.7
        #: The Service before and after, if the entry names one.
        self.services = ()
        self.entry = {"from": chance.choice(["pods", "nodes", "outside", "outside"]), "works": self._works}
        draw = chance.choices([self._to_service, self._to_host, self._to_pod, self._to_far, self._to_floating_ip],
                              [12, 4, 3, 2, 1])[0]
        self._before, self._after = draw(chance)
        if len(self._via) < len(NUMBERS):
            self.entry["via"] = [f"node{number}" for number in self._via]
        if len(self._versions) == 1:
            self.entry["family"] = f"ipv{self._versions[0]}"

    def tries(self, side):
        """Return the number of connections for each probe. ``side``: 0 before the edit, 1 after it."""
        has_choice = self.services and len(self.services[side].pods) + self.services[side].has_ended_pod > 1
        return dict.fromkeys(self._before + self._after, _TRIES if has_choice else 1)

    def states(self, before, after):
        """Return the right states. There are several only where the manual leaves a choice."""
        return self._states(before, after, is_strict=True) | self._states(before, after, is_strict=False)

    def _states(self, before, after, is_strict):
        old, new = ({probe: self._holds(probe, fates[probe], is_strict) for probe in self._needed(side, is_strict)}
                    for side, fates in enumerate((before, after)))
        if self._works:
            # A frontend that has worked, even in part, still counts when it vanishes.
            new |= {probe: self._holds(probe, after[probe], is_strict) for probe in old
                    if self._is_answered(probe, before[probe]) and probe not in self._offered(1)}
        if self._is_met(new):
            return {"met"}
        if self._works and self.services and (not self.services[1].is_ready or self.services[1].has_ended_pod):
            return {"unmet"}
        if self._is_met(old):
            return {"broken"}
        # The entry has failed before, but the run may make one more of its connections fail.
        is_worse = any(not holds and self._had_some(probe, old, before, after) for probe, holds in new.items())
        return {"broken"} if is_worse else {"unmet"}

    def _had_some(self, probe, old, before, after):
        if not self._works:
            return old.get(probe, True) or (before[probe].answered < before[probe].sent
                                            and before[probe].receivers != after[probe].receivers)
        return old.get(probe) or (self._is_answered(probe, before[probe])
                                  and not self._is_answered(probe, after[probe]))

    def _is_answered(self, probe, fate):
        return fate.answered and not self._strays(probe, fate)

    def _strays(self, probe, fate):
        """Return the nodes on which a process gets what is meant for the pods of a Service."""
        return fate.receivers & self._network.nodes.keys() if self.services and probe.address != CACHED else set()

    def _is_met(self, results):
        return all(results.values()) and bool(results or not self._works)

    def _offered(self, side):
        excluded = _PUBLIC if self.services and not self._sites[side].has_public_ports else ()
        return [probe for probe in (self._before, self._after)[side] if probe.address not in excluded]

    def _needed(self, side, is_strict):
        """Only the strict reading needs a node to answer on its second uplink, too."""
        if not self._works:
            return (self._before, self._after)[side]
        probes = self._offered(side)
        if not is_strict:
            probes = [probe for probe in probes if probe.address not in _PUBLIC] or probes
        if self.services and self.services[side].is_local:
            # A load balancer has a health check.
            healthy = set(self.services[side].pods).intersection(self._via) or self._via
            probes = [probe for probe in probes if not probe.mark or probe.mark in healthy]
        return probes

    def _holds(self, probe, fate, is_strict):
        """Only the strict reading calls a Service open if a host process has its port on an excluded address."""
        strays = self._strays(probe, fate)
        if not self._works:
            return not (fate.receivers if is_strict else fate.receivers - strays)
        is_masqueraded = probe.source not in fate.sources
        return (fate.answered == fate.sent and not strays
                and self.entry.get("masqueraded", is_masqueraded) == is_masqueraded)

    def _client(self, number, version):
        return {"pods": (f"pod{number}", POD[version].format(number)), "nodes": (f"node{number}", ""),
                "outside": ("router", CLIENT[version])}[self.entry["from"]]

    def _to_service(self, chance):
        index = chance.randrange(len(NODE_PORTS))
        self.services = [site.services[index] for site in self._sites]
        if any(one.is_outdated or one.has_ended_pod for one in self.services):
            # Without a receiver, packets cannot show whether a rule blocks them.
            self._works = self.entry["works"] = True
        self._versions = chance.choice([self._versions, VERSIONS])
        self.entry["to"] = f"default/s{index}{chance.choice(['', '', ':80/tcp'])}"
        old, new = (FRONTENDS[one.kind] for one in self.services)
        named = [frontend for frontend in old if self._works or frontend in new]
        if frontend := chance.choice(["", *named]) if self.entry["from"] == "outside" else "cluster_ip":
            self.entry["frontend"] = frontend
        return [list(self._service_probes(one, frontend)) for one in self.services]

    def _service_probes(self, service, named):
        frontends = [named] if named == "cluster_ip" else [one for one in FRONTENDS[service.kind] if named in ("", one)]
        protocols = ["tcp"] if self.entry["to"].endswith("/tcp") else service.protocols
        for number, version, protocol, frontend in product(self._via, self._versions, protocols, frontends):
            targets = {"cluster_ip": [(CLUSTER_IP[version].format(service.index), 80)],
                       "load_balancer": [(BALANCER[version].format(service.index), 80, number)],
                       "node_port": product(self._network.addresses(number, version), [NODE_PORTS[service.index]])}
            yield from (Probe(*self._client(number, version), protocol, *target) for target in targets[frontend])

    def _to_address(self, chance, address, port, mark=0):
        protocol = chance.choice(["tcp", "tcp", "udp"])
        self.entry["to"] = f"[{address}]:{port}/{protocol}" if ":" in address else f"{address}:{port}/{protocol}"
        return [[Probe(*self._client(at, self._versions[0]), protocol, address, port, mark) for at in self._via]] * 2

    def _to_host(self, chance):
        number = chance.choice(NUMBERS)
        addresses = self._network.addresses(number, self._versions[0])
        if self.entry["from"] != "outside":
            return self._to_address(chance, addresses[0], chance.choice(HOST_PORTS))
        self._via = [number]
        return self._to_address(chance, chance.choice(addresses), chance.choice(HOST_PORTS))

    def _to_pod(self, chance):
        number, *others = chance.sample(NUMBERS, len(NUMBERS))
        self.entry["from"], self._via = chance.choice(["pods", "nodes"]), others[:len(self._via)]
        return self._to_address(chance, POD[self._versions[0]].format(number), POD_PORT)

    def _to_far(self, chance):
        self.entry["from"] = "pods"
        if self._works:
            self.entry["masqueraded"] = chance.random() < 0.7
        return self._to_address(chance, FAR[self._versions[0]], FAR_PORT)

    def _to_floating_ip(self, chance):
        self._via, self._works = [1], True
        self.entry.update({"from": "outside", "works": True, "reaches": "default/pod1"})
        return self._to_address(chance, FLOATING[self._versions[0]], POD_PORT, mark=1)
