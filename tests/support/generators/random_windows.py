# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random change windows for the network of ``window_network.py``, and the connections that test them."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import product

from support.networks.window_network import (
    ALL_PODS,
    CLIENT,
    DISTANT,
    FAR,
    FAR_UPPER,
    NEIGHBOUR,
    NODES,
    ON_ETH1,
    PODS,
    SECOND,
    STORAGE,
    TARGET_PORTS,
    VERSIONS,
    Attempt,
    pods_on,
    version_of,
)
from support.samples.builders import endpoint, endpoint_slice, service

POOLS = ["10.244.0.0/16", "10.245.0.0/16", "fd00:244::/32", "fd00:245::/32"]
NODE_NETWORK_POOLS = ["192.0.0.0/16", "2001:db8:1::/48"]
#: These have the hosts ``DISTANT``, of which no node knows.
DISABLED_POOLS = ["198.19.0.0/16", "2001:db8:7::/48"]
FLOATING_IPS = ["198.51.100.10", "198.51.100.11", "2001:db8:f::10"]
SERVICE_RANGES = ["10.96.0.0/12", "fd00:96::/108"]
RANGES = [*SERVICE_RANGES, "10.96.0.0/24", "203.0.113.0/24", "203.0.113.0/25", "2001:db8:9::/64"]
BALANCER_RANGES = ["198.51.100.128/25", "2001:db8:b::/64"]
SERVICES = ["web", "shop", "mail"]
ENDPOINTS = {**{pod: addresses for pod, (_node, addresses) in ALL_PODS.items()},
             "neighbour": NEIGHBOUR, "distant": DISTANT}
_PORTS = (80, 8000)
NODE_PORT_NETWORKS = [["0.0.0.0/0", "::/0"], ["192.0.2.0/24", "2001:db8:1::/64"], ["172.20.0.0/24", "fd00:20::/64"]]
#: Drift gives this address an endpoint.
STRAY = "10.96.0.99"
#: The values of each setting of a Service. A number selects one of two addresses or ports.
_SETTINGS = {"port": _PORTS, "type": ("ClusterIP", "NodePort", "LoadBalancer"), "endpoint": (None,),
             "target": TARGET_PORTS, "suffix": ("", "-v2"), "families": (VERSIONS, (4,), (6,)), "cluster_ip": (0, 1),
             "node_port": (0, 1), "balancer": (0, 1), "port_name": ("http", "www"), "affinity": (0, 60, 90),
             "health_check": (0, 1), "ip_mode": ("VIP", "Proxy"),
             **dict.fromkeys(("local", "internal_local", "restricted", "external_ips", "other_proxy"), (False, True))}


def cluster_ip(name, version, choice=0):
    return f"{'10.96.0.' if version == 4 else 'fd00:96::'}{20 + 10 * choice + SERVICES.index(name)}"


def balancer_ips(name, choices=(0,), nodes=NODES):
    """Return the addresses of a load balancer, each with the node that the router sends it to."""
    return {f"{prefix}{130 + 10 * SERVICES.index(name) + 4 * choice + number}": host for choice in choices
            for prefix in ("198.51.100.", "2001:db8:b::") for number, host in enumerate(nodes)}


def node_port(name, choice=0):
    return 30020 + 10 * choice + SERVICES.index(name)


def attempts(fleet=NODES):
    yield Attempt("neighbour", NEIGHBOUR[4], FAR_UPPER, 80)
    for version in VERSIONS:
        pods = [(pod, addresses[version]) for pod, (_node, addresses) in pods_on(fleet).items()]
        nodes = [(name, addresses[version]) for name, addresses in fleet.items()]
        outside = ("outside", CLIENT[version])
        hosts = [*(addresses[version] for addresses in (FAR, CLIENT, DISTANT, NEIGHBOUR)), *dict(pods).values()]
        yield from (Attempt(*client, host, 80) for client in pods + nodes for host in hosts if host != client[1])
        yield from (Attempt(*pod, address, 80) for pod in pods for _host, address in nodes)
        yield from (Attempt(*pod, STORAGE[version], 80) for pod in pods)
        yield from (Attempt(*client, address, 80) for client in (outside, *pods) for address in FLOATING_IPS
                    if version_of(address) == version)
        yield Attempt("neighbour", NEIGHBOUR[version], FAR[version], 80)
        for name, choice in product(SERVICES, (0, 1)):
            yield from _service_attempts(name, choice, version, pods + nodes, fleet)
    yield from (Attempt(pod, addresses[4], STRAY, 80) for pod, (_node, addresses) in pods_on(fleet).items())


def _service_attempts(name, choice, version, inside, fleet):
    balancers = [address for address in balancer_ips(name, [choice], fleet) if version_of(address) == version]
    for port in _PORTS:
        yield from (Attempt(*client, cluster_ip(name, version, choice), port, name) for client in inside)
        yield from (Attempt("outside", client[version], address, port, name) for client in (CLIENT, DISTANT)
                    for address in balancers)
        yield from (Attempt(*client, address, port, name) for client in inside for address in balancers
                    if node_of(client[0]) == balancer_ips(name, [choice], fleet)[address])
    for host in fleet:
        own = [client for client in inside if node_of(client[0]) == host]
        for addresses, client in ((fleet, ("outside", CLIENT[version])), (ON_ETH1, ("storage", STORAGE[version]))):
            yield from (Attempt(*each, addresses[host][version], node_port(name, choice), name)
                        for each in (client, *own))


def node_of(client):
    return ALL_PODS[client][0] if client in ALL_PODS else client


def _services():
    return {name: {**{key: values[0] for key, values in _SETTINGS.items()}, "type": kind, "endpoint": pod}
            for name, kind, pod in zip(SERVICES, ("NodePort", "LoadBalancer", "LoadBalancer"), PODS, strict=False)}


@dataclass
class Inventory:
    """What an operator edits. With the defaults, all connections to port 80 work."""

    #: The nodes of the network, and what an edit can make the endpoint of a Service.
    fleet = NODES
    endpoints = (None, *PODS, "neighbour", "distant")

    pools: dict = field(default_factory=lambda: dict.fromkeys(POOLS, True))
    ranges: set = field(default_factory=lambda: {*SERVICE_RANGES, BALANCER_RANGES[0]})
    #: The node and the pod of each floating IP.
    floating: dict = field(default_factory=lambda: {
        address: (PODS[pod][0], pod) for address, pod in zip(FLOATING_IPS, PODS, strict=False)})
    services: dict = field(default_factory=_services)
    #: ``second``, or an address that no node has.
    source: str = ""
    node_ports: list = field(default_factory=NODE_PORT_NETWORKS[0].copy)
    interface: str = ""
    action: str = "drop"
    #: Whether kube-proxy has the other mode than that with which a test begins.
    is_switched: bool = False
    #: The Nodes of the cluster that no run contacts.
    other_nodes: set = field(default_factory=lambda: {"node3", "node4"})

    @property
    def is_misleading(self):
        """Whether connections fail which a later plan must assume to work."""
        return (self.source not in ("", "second") or not self.pools.keys().isdisjoint(DISABLED_POOLS)
                or POOLS[1] in self.ranges or any(host != PODS[pod][0] for host, pod in self.floating.values()))

    def may_fail_later(self, attempt):
        """Whether a connection that a node passes on can still fail: on the next node, or for lack of replies."""
        endpoint_name = self.services[attempt.service]["endpoint"] if attempt.service else None
        has_all_pools = all(self.pools.get(pool) for pool in POOLS) and self.pools.keys() <= set(POOLS)
        if endpoint_name in PODS:
            return self.is_misleading
        return self.is_misleading or not has_all_pools or bool(self.interface)

    def routes(self):
        return {**{address: host for name in SERVICES
                   for address, host in balancer_ips(name, (0, 1), self.fleet).items()},
                **{address: host for address, (host, _pod) in self.floating.items()}}

    def options(self, host):
        """Return the options of each module on a node."""
        pools = {**self.pools, "172.30.0.0/16": True, "fd00:30::/32": True}
        return {
            "kube_nat_chains": {
                "node_name": host, "nodeport_addresses": self.node_ports,
                "detect_local": {"cidrs": ["10.244.0.0/15", "fd00:244::/31"]},
                "services": [self._service(name) for name in SERVICES],
                "endpoint_slices": [item for name in SERVICES for item in self.objects(name)[1:]]},
            "calico_masq": {
                "pools": [{"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": f"p{number}"},
                           "spec": {"cidr": cidr, "natOutgoing": masquerades, "disabled": cidr in DISABLED_POOLS}}
                          for number, (cidr, masquerades) in enumerate(pools.items())],
                "interface_filter": self.interface,
                "nat_outgoing_address": SECOND[host] if self.source == "second" else self.source},
            "floating_ip": {"mappings": [{"external": address, "internal": ALL_PODS[pod][1][version_of(address)]}
                                         for address, (owner, pod) in self.floating.items() if owner == host]},
            "service_loop_block": {"cidrs": sorted(self.ranges), "action": self.action}}

    def edit(self, chance):
        """Make one edit, and return its description."""
        edits = {self._masquerade: 4, self._pool: 3, self._range: 3, self._floating_ip: 4, self._edit_service: 16,
                 self._mistake: 2, self._option: 6, self._remove_node: 2}
        return chance.choices(list(edits), list(edits.values()))[0](chance)

    def _option(self, chance):
        name, values = chance.choice([("node_ports", NODE_PORT_NETWORKS), ("node_ports", NODE_PORT_NETWORKS),
                                      ("interface", ["", "eth0", "eth0", "eth+"]), ("is_switched", [False, True]),
                                      ("action", ["drop", "reject"])])
        setattr(self, name, chance.choice([value for value in values if value != getattr(self, name)]))
        return f"{name} {getattr(self, name)}"

    def _remove_node(self, chance):
        name = chance.choice(["node3", "node4"])
        self.other_nodes.discard(name)
        return f"remove {name}"

    def _masquerade(self, chance):
        first = chance.randrange(4)
        pools, value = [POOLS[first], POOLS[first ^ 2]][:chance.randint(1, 2)], not self.pools.get(POOLS[first])
        self.pools.update(dict.fromkeys(pools, value))
        return f"masquerade {value} for {pools}"

    def _pool(self, chance):
        pool = chance.choice(POOLS + NODE_NETWORK_POOLS)
        if self.pools.pop(pool, None) is None:
            self.pools[pool] = True
        return f"{'add' if pool in self.pools else 'remove'} pool {pool}"

    def _range(self, chance):
        network = chance.choice(RANGES + BALANCER_RANGES)
        # Without the addresses of a load balancer, nothing tells a node that no host has these addresses.
        if network in BALANCER_RANGES:
            self.services["mail"]["type"] = "LoadBalancer"
        self.ranges ^= {network}
        return f"{'block' if network in self.ranges else 'unblock'} {network}"

    def _floating_ip(self, chance):
        address, pod = chance.choice(FLOATING_IPS), chance.choice([None, None, *pods_on(self.fleet)])
        self.floating.pop(address, None)
        if pod:
            self.floating[address] = ALL_PODS[pod][0], pod
        return f"floating IP {address} to {pod}"

    def _edit_service(self, chance):
        name = chance.choice(SERVICES)
        key = chance.choice([*_SETTINGS, "suffix", "families", "local", *["endpoint"] * 3])
        # One Service keeps its addresses in all ranges for Services.
        if name == "mail" and key in ("type", "families", "ip_mode", "other_proxy"):
            key = "port"
        settings = self.services[name]
        values = self.endpoints if key == "endpoint" else _SETTINGS[key]
        settings[key] = chance.choice([value for value in values if value != settings[key]])
        return f"Service {name}: {key} {settings[key]}"

    def _mistake(self, chance):
        kind = chance.choice(["source", "source", "disabled pool", "disabled pool", "pods blocked", "remote pod"])
        if kind == "source":
            self.source = chance.choice([source for source in ("", "second", "192.0.2.99") if source != self.source])
        elif kind == "disabled pool":
            self.pools[chance.choice(DISABLED_POOLS)] = False
        elif kind == "pods blocked":
            self.ranges.add(POOLS[1])
        else:
            self.floating[chance.choice(FLOATING_IPS)] = "node1", "pod2-244"
        return f"{kind} {self.source}"

    def keep_identities(self, old):
        """Let each renamed Service keep a cluster IP. Otherwise it would be another Service."""
        for name, settings in self.services.items():
            if settings["suffix"] != old.services[name]["suffix"]:
                settings["cluster_ip"] = old.services[name]["cluster_ip"]
                if set(settings["families"]).isdisjoint(old.services[name]["families"]):
                    settings["families"] = VERSIONS

    def name_of(self, service_key):
        return service_key + self.services[service_key]["suffix"]

    def objects(self, name):
        """Return a Service and its EndpointSlices."""
        return [self._service(name), *(self._slice(name, version) for version in self.services[name]["families"])]

    def _service(self, name):
        settings = self.services[name]
        port = {"name": settings["port_name"], "port": settings["port"]}
        addresses = [cluster_ip(name, version, settings["cluster_ip"]) for version in settings["families"]]
        spec = {"clusterIP": addresses[0], "clusterIPs": addresses, "ports": [port], "type": settings["type"],
                "ipFamilies": [f"IPv{version}" for version in settings["families"]],
                "internalTrafficPolicy": "Local" if settings["internal_local"] else "Cluster"}
        if settings["affinity"]:
            spec.update(sessionAffinity="ClientIP",
                        sessionAffinityConfig={"clientIP": {"timeoutSeconds": settings["affinity"]}})
        if settings["external_ips"]:
            spec["externalIPs"] = self._external_addresses(name, 1 - settings["balancer"])
        if settings["type"] != "ClusterIP":
            port["nodePort"] = node_port(name, settings["node_port"])
            spec["externalTrafficPolicy"] = "Local" if settings["local"] else "Cluster"
        if settings["type"] == "LoadBalancer":
            spec.update(self._of_balancer(name))
        labels = {"service.kubernetes.io/service-proxy-name": "other"} if settings["other_proxy"] else {}
        return service(self.name_of(name), labels=labels, **spec)

    def _of_balancer(self, name):
        settings = self.services[name]
        fields = {"lb": [{"ip": address, "ipMode": settings["ip_mode"]}
                         for address in self._external_addresses(name, settings["balancer"])]}
        if settings["restricted"]:
            fields["loadBalancerSourceRanges"] = [f"{DISTANT[4]}/32", f"{DISTANT[6]}/128"]
        if settings["local"]:
            fields["healthCheckNodePort"] = 1000 + node_port(name, settings["health_check"])
        return fields

    def _external_addresses(self, name, choice):
        return [address for address in balancer_ips(name, [choice], self.fleet)
                if version_of(address) in self.services[name]["families"]]

    def _slice(self, name, version):
        settings = self.services[name]
        target = settings["endpoint"]
        host = ALL_PODS[target][0] if target in ALL_PODS else "other"
        endpoints = [endpoint(ENDPOINTS[target][version], node=host, ready=True)] if target else []
        return endpoint_slice(*endpoints, name=f"{name}-{version}", service_name=self.name_of(name),
                              port=settings["target"], port_name=settings["port_name"], address_type=f"IPv{version}")
