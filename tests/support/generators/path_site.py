# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random Services and variables for a ``PathNetwork``, and edits of them."""

from __future__ import annotations

from dataclasses import dataclass, replace

from support.networks.path_network import BLOCK, NODE_PORTS, NUMBERS, POD, POD_PORT, POOL, VERSIONS
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

CLUSTER_IP, BALANCER = {4: "10.96.0.2{}", 6: "fd00:96::2{}"}, {4: "198.19.0.2{}", 6: "2001:db8:b::2{}"}
FLOATING = {4: "198.19.1.1", 6: "2001:db8:f::1"}
#: The frontends of each kind of Service. A pending load balancer has no address.
FRONTENDS = {"ClusterIP": (), "NodePort": ("node_port",), "pending": ("node_port",),
             "LoadBalancer": ("node_port", "load_balancer")}
_VALUES = {"kind": [*FRONTENDS, "LoadBalancer", "LoadBalancer"], "pods": [(1,), (2,), (3,), (1, 2), (2, 3)],
           "protocols": [("tcp",), ("tcp", "udp"), ("tcp", "udp")], "is_local": [False] * 4 + [True],
           "is_restricted": [False] * 5 + [True], "is_ready": [True] * 9 + [False],
           "is_outdated": [False] * 14 + [True]}
_VARIABLES = {"masquerades": [True, True, False], "masquerade_all": [False, False, True],
              "has_public_ports": [True, False], "has_floating_ip": [True, True, False]}


@dataclass(frozen=True)
class Service:
    index: int
    kind: str
    pods: tuple
    protocols: tuple
    is_local: bool
    is_restricted: bool
    is_ready: bool
    #: Whether the export is so old that no pod has the address of any endpoint, and whether one more pod has ended.
    is_outdated: bool
    has_ended_pod: bool = False

    def objects(self):
        name, addresses = f"s{self.index}", [CLUSTER_IP[version].format(self.index) for version in VERSIONS]
        ports = [{"name": protocol, "protocol": protocol.upper(), "port": 80} for protocol in self.protocols]
        spec = {"type": self.kind.replace("pending", "LoadBalancer"), "ports": ports}
        if FRONTENDS[self.kind]:
            spec.update(externalTrafficPolicy="Local" if self.is_local else "Cluster",
                        ports=[{**port, "nodePort": NODE_PORTS[self.index]} for port in ports])
        if self.kind == "LoadBalancer":
            spec.update(lb=[BALANCER[version].format(self.index) for version in VERSIONS],
                        loadBalancerSourceRanges=["172.30.0.0/24", "fd00:30::/64"] * self.is_restricted)
        yield service(name, clusterIP=addresses[0], clusterIPs=addresses, ipFamilies=["IPv4", "IPv6"], **spec)
        for version in VERSIONS:
            places = [(POD[version] + "1" * self.is_outdated, at) for at in self.pods]
            places += [(POD[version] + "2", self.pods[0])] * self.has_ended_pod
            pods = [endpoint(form.format(at), node=f"node{at}", ready=self.is_ready) for form, at in places]
            yield {**endpoint_slice(*pods, name=f"{name}-{version}", service_name=name, address_type=f"IPv{version}"),
                   "ports": [{**port, "port": POD_PORT} for port in ports]}


@dataclass(frozen=True)
class Site:
    services: tuple
    masquerades: bool
    masquerade_all: bool
    has_public_ports: bool
    has_floating_ip: bool

    @classmethod
    def draw(cls, chance):
        return cls(tuple(Service(index, **_drawn(chance, _VALUES)) for index in range(len(NODE_PORTS))),
                   **_drawn(chance, _VARIABLES))

    def edited(self, chance):
        """Change one variable, and one setting of each Service."""
        return replace(_edited(chance, self, _VARIABLES),
                       services=tuple(_edited(chance, one, _VALUES) for one in self.services))

    def with_failing_pods(self):
        first, second, *others = self.services
        return replace(self, services=(replace(first, is_ready=False), replace(second, has_ended_pod=True), *others))

    def export(self, network):
        items = [item for one in self.services for item in one.objects()]
        for number in NUMBERS:
            addresses = [{"type": kind, "address": address} for version in VERSIONS for kind, address
                         in zip(("InternalIP", "ExternalIP"), network.addresses(number, version), strict=False)]
            items += [{**kubernetes_node(f"node{number}", addresses=addresses),
                       "spec": {"podCIDRs": [BLOCK[version].format(number) for version in VERSIONS]}},
                      {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": f"pod{number}"},
                       "spec": {"nodeName": f"node{number}"},
                       "status": {"phase": "Running", "podIP": POD[4].format(number),
                                  "podIPs": [{"ip": POD[version].format(number)} for version in VERSIONS]}}]
        return {"apiVersion": "v1", "kind": "List", "items": items}

    def proxy_options(self):
        networks = ["0.0.0.0/0", "::/0"] if self.has_public_ports else ["192.0.2.0/24", "2001:db8:1::/64"]
        return {"detect_local": {"cidrs": list(POOL.values())}, "masquerade_all": self.masquerade_all,
                "nodeport_addresses": networks}

    def pools(self):
        return [{"cidr": cidr, "masquerade": self.masquerades} for cidr in POOL.values()]

    def mappings(self, host):
        return [{"external": FLOATING[version], "internal": POD[version].format(1)} for version in VERSIONS
                if self.has_floating_ip and host == "node1"]


def _drawn(chance, choices):
    return {key: chance.choice(values) for key, values in choices.items()}


def _edited(chance, item, choices):
    key = chance.choice(list(choices))
    return replace(item, **{key: chance.choice([value for value in choices[key] if value != getattr(item, key)])})
