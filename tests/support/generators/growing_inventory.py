# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The input of a fleet with all six modules, and random edits of it. It uses no code of the collection."""

from __future__ import annotations

import random
from dataclasses import dataclass, field

from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, running_pod, service

#: An export, only variables, or only the collection's own entries beside kube-proxy and Felix.
EXPORT, VARIABLES, BESIDE = KINDS = ("export", "variables", "beside")
POD_PORTS, NODE_PORTS, NODE_PORT, SERVER_PORT = (8080, 2525), (10250, 9100), 30080, 443
_FORMS = {"link": "192.0.2.{}", "node": "192.0.2.1{}", "pool": "10.{}.0.0/16", "block": "10.{}.{}.0/24",
          "pod": "10.{}.{}.{}", "outside": "198.18.{}.9", "network": "198.18.{}.0/24", "routed": "203.0.113.{}",
          "service": "10.96.0.{}", "services": "10.96.0.0/16"}
#: The numbers of the pools, and of the networks outside. Adjacent ones become one element of a set.
FIRST_POOL, LATER_POOLS, SERVERS, CLIENTS = 244, (245, 250), (2, 3, 6), (8, 9)


def at(form: str, *numbers: object) -> str:
    """Return an address or a network. ``at("pod", 244, 1, 10)`` is 10.244.1.10."""
    return _FORMS[form].format(*numbers)


@dataclass
class GrowingInventory:
    """Each edit is a method. The site starts the pods that ``pods`` returns."""

    kind: str
    chance: random.Random
    members: list[int] = field(default_factory=lambda: [1])
    #: Whether each pool is masqueraded.
    pools: dict[int, bool] = field(default_factory=lambda: {FIRST_POOL: True})
    #: The later pools in which the first node has a pod.
    used_pools: set[int] = field(default_factory=set)
    #: The node with the endpoint of each Service.
    services: dict[str, int] = field(default_factory=lambda: {"web": 1})
    options: dict[str, object] = field(default_factory=dict)
    mappings: dict[str, dict] = field(default_factory=dict)
    egress: list[dict] = field(default_factory=list)
    ingress: dict[int, list[str]] = field(default_factory=dict)
    blocked: set[str] = field(default_factory=set)

    def edits(self):
        """Return the edits of the user, and of the cluster's Services."""
        own = [self.edit_mapping, self.edit_mapping, self.edit_egress, self.edit_egress, self.edit_ingress]
        return own if self.kind == BESIDE else [*own, self.edit_service, self.edit_option, self.edit_range]

    def add_node(self):
        if len(self.members) < 3:
            self.members.append(len(self.members) + 1)

    def edit_pool(self):
        pool = self.chance.choice(LATER_POOLS)
        if pool not in self.pools:
            self.pools[pool] = self.chance.random() < 0.8
            if self.pools[pool] and self.chance.random() < 0.5:
                self.used_pools.add(pool)
        elif pool not in self.used_pools:
            del self.pools[pool]

    def edit_mapping(self):
        chance, number = self.chance, self.chance.choice(self.members)
        is_routed = chance.random() < 0.3
        external = at("routed", number) if is_routed else at("link", chance.choice([21, 22]))
        if external in self.mappings and chance.random() < 0.3:
            del self.mappings[external]
            return
        pod = f"shop/app-{number}"
        has_source = any(raw["endpoint"] == pod and raw["outgoing"] for key, raw in self.mappings.items()
                         if key != external)
        self.mappings[external] = {"external": external, "endpoint": pod, "announce": not is_routed,
                                   "outgoing": not has_source and chance.random() < 0.5,
                                   **chance.choice([{}, {"ports": [8080]}, {"ports": [2525, 8080]}])}

    def edit_egress(self):
        chance = self.chance
        if self.egress and chance.random() < 0.4:
            self.egress.pop(chance.randrange(len(self.egress)))
            if chance.random() < 0.5:
                return
        servers = chance.choice([(), (), SERVERS[:1], SERVERS[:2], SERVERS[::2]])
        entry = {"from": chance.choice(["shop/*", "billing/*", at("pool", FIRST_POOL)]),
                 **({"to": [at("network", number) for number in servers]} if servers else {})}
        self.egress = [other for other in self.egress
                       if (other["from"], other.get("to")) != (entry["from"], entry.get("to"))][-2:]
        address = at("link", chance.choice("45") + "{{ inventory_hostname[-1] }}")
        entry |= {"address": "keep"} if servers and chance.random() < 0.3 else {"address": address, "announce": True}
        self.egress.insert(chance.randint(0, len(self.egress)), entry)

    def edit_ingress(self):
        port = self.chance.choice([*NODE_PORTS, NODE_PORT])
        if port in self.ingress and self.chance.random() < 0.4:
            del self.ingress[port]
        else:
            clients = self.chance.sample(CLIENTS, self.chance.randint(0, 2))
            self.ingress[port] = [at("network", number) for number in sorted(clients)]

    def edit_service(self):
        name = self.chance.choice(["web", "db"])
        if name == "db" and name in self.services:
            del self.services[name]
        else:
            self.services[name] = self.chance.choice(self.members)

    def edit_option(self):
        name, values = self.chance.choice([("kube_nat_masquerade_all", (False, True)),
                                           ("calico_nat_service_loop_block_action", ("drop", "reject"))])
        self.options[name] = values[self.options.get(name, values[0]) == values[0]]

    def edit_range(self):
        self.blocked ^= {self.chance.choice([at("services"), at("network", SERVERS[-1])])}

    def pods(self) -> dict[str, tuple[int, str]]:
        """Return the node and the address of each pod."""
        pods = {f"{name}-{number}": (number, at("pod", FIRST_POOL, number, last))
                for number in self.members for name, last in (("shop/app", 10), ("billing/job", 20))}
        return pods | {f"billing/late-{pool}": (1, at("pod", pool, 1, 30)) for pool in sorted(self.used_pools)}

    def cluster_ip(self, name: str) -> str:
        return at("service", {"web": 80, "db": 81}[name])

    def service_objects(self) -> tuple[list[dict], list[dict]]:
        """Return the Services and their EndpointSlices."""
        services, slices = [], []
        for name, number in self.services.items():
            port, exposed = {"name": "http", "port": 80}, {"nodePort": NODE_PORT} if name == "web" else {}
            services.append(service(name, "shop", [port | exposed], clusterIP=self.cluster_ip(name),
                                    type="NodePort" if exposed else "ClusterIP"))
            slices.append(endpoint_slice(endpoint(at("pod", FIRST_POOL, number, 10), node=f"node{number}"),
                                         name=name, service_name=name, namespace="shop"))
        return services, slices

    def export(self) -> dict:
        nodes = [{**kubernetes_node(f"node{number}", addresses=[{"type": "InternalIP", "address": at("node", number)}]),
                  "spec": {"podCIDRs": [at("block", FIRST_POOL, number)]}} for number in self.members]
        pods = [running_pod(name, f"node{number}", address) for name, (number, address) in self.pods().items()]
        pools = [{"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": f"pool-{position}"},
                  "spec": {"cidr": pool["cidr"], "natOutgoing": pool["masquerade"]}}
                 for position, pool in zip(self.pools, self.pool_options())]
        services, slices = self.service_objects()
        return {"apiVersion": "v1", "kind": "List", "items": [*nodes, *pods, *pools, *services, *slices]}

    def pool_options(self) -> list[dict]:
        return [{"cidr": at("pool", pool), "masquerade": masquerade} for pool, masquerade in self.pools.items()]

    def variables(self) -> dict:
        own = {"calico_nat_floating_ip_mappings": list(self.mappings.values()), "node_egress": self.egress,
               "calico_nat_floating_ip_allow_empty": True,
               "node_ingress": [{"ports": [port], "allow": allow} for port, allow in self.ingress.items()]}
        if self.kind == BESIDE:
            return {**own, "node_kube_nat": False}
        own |= {"kube_nat_mode": "iptables", "calico_nat_dataplane": "iptables", "kube_nat_layout": "1.34",
                "kube_nat_detect_local": {"cidrs": [at("pool", FIRST_POOL)]}, "kube_nat_masquerade_all": False,
                "calico_nat_service_loop_block_cidrs": sorted(self.blocked), "calico_nat_host_ips": False,
                "calico_nat_service_loop_block_action": "drop", "calico_nat_service_loop_block_allow_empty": True,
                **self.options}
        if self.kind == EXPORT:
            return {**own, "node_cluster": "cluster.json", "node_calico_nat": True}
        services, slices = self.service_objects()
        return {**own, "calico_nat_masq_pools": self.pool_options(), "kube_nat_services": services,
                "kube_nat_endpoint_slices": slices}
