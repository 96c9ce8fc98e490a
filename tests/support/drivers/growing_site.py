# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Up to three nodes for a ``GrowingInventory``, which can reboot. The router is also each client and server outside."""

from __future__ import annotations

import sys
from contextlib import ExitStack, closing
from itertools import product

from ansible_collections.metal.nodenet.plugins.modules import calico_masq

from support.drivers.role import DrivenFleet
from support.fakes.kubelet import Kubelet
from support.fakes.programs import running
from support.generators.growing_inventory import (
    BESIDE,
    CLIENTS,
    FIRST_POOL,
    LATER_POOLS,
    NODE_PORT,
    NODE_PORTS,
    POD_PORTS,
    SERVER_PORT,
    SERVERS,
    at,
)
from support.harness.agent import Agent
from support.harness.node import node
from support.packets.path_packets import Probe, send

_NUMBERS = (1, 2, 3)
_SYSCTLS = "cd /proc/sys/net; echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding; echo 0 | tee ipv4/conf/*/rp_filter"
ROUTER = "router"


class GrowingSite:
    def __init__(self, stack, folder, inventory):
        self.inventory, self._folder = inventory, folder
        self.router = stack.enter_context(node())
        self.nodes = {f"node{number}": stack.enter_context(node()) for number in _NUMBERS}
        self._running = {name: stack.enter_context(ExitStack()) for name in self.nodes}
        self._kubelets, self._pools_of_felix = {}, {}
        self.fleet = DrivenFleet(folder, self.nodes)
        self.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
        #: Each later pool has a host that is no pod.
        self._servers = [*(at("outside", number) for number in SERVERS),
                         *(at("pod", pool, 9, 9) for pool in LATER_POOLS)]
        self._clients = [at("outside", number) for number in CLIENTS]
        self._ip(self.router, "link add br0 up type bridge mcast_snooping 0", f"addr add {self._on_link(1)} dev br0",
                 *(f"addr add {address} dev lo" for address in (*self._servers, *self._clients)),
                 *(f"route add {at('routed', number)} via {at('node', number)}" for number in _NUMBERS),
                 *self._routes_to_pods(_NUMBERS))
        for number in _NUMBERS:
            (folder / f"node{number}").mkdir()
            self._wire(number)

    def _on_link(self, last):
        return f"{at('link', last)}/24"

    def _routes_to_pods(self, numbers):
        return [f"route add {at('block', pool, number)} via {at('node', number)}"
                for pool, number in product((FIRST_POOL, *LATER_POOLS), numbers)]

    def _ip(self, host, *commands):
        host.exec("ip", "-batch", "-", text="\n".join(commands))

    def _wire(self, number):
        name = f"node{number}"
        host = self.nodes[name]
        host.exec("sh", "-ec", _SYSCTLS)
        self._ip(self.router, f"link add {name} up master br0 type veth peer name eth0 netns {host.name}")
        self._ip(host, "link set eth0 up", f"addr add {self._on_link(f'1{number}')} dev eth0",
                 f"route add default via {at('link', 1)}", *self._routes_to_pods({*_NUMBERS} - {number}))
        self._kubelets[name] = self._running[name].enter_context(closing(Kubelet(host)))

    @property
    def members(self):
        return {f"node{number}": self.nodes[f"node{number}"] for number in self.inventory.members}

    def follow_inventory(self):
        """Do what the cluster does by itself, and write the input of the next run."""
        self.fleet.write("cluster.json", self.inventory.export())
        for name, host in self.members.items():
            if self.inventory.kind == BESIDE:
                self._run_other_programs(name, host)
            self._start_pods(name)
        hosts = {name: {"ansible_netns_name": host.name, "node_state_dir": str(self._folder / name / "state")}
                 for name, host in self.members.items()}
        self.fleet.write("inventory.yml", {"nodes": {"hosts": hosts, "vars": {
            "ansible_connection": "metal.nodenet.netns", "ansible_python_interpreter": sys.executable,
            "ansible_become": False, "node_prerequisites": False, "persistence_units": "never",
            "node_name": "{{ inventory_hostname }}", "nodenet_dir": "reports", "node_refuse": [],
            "nodenet_commit_confirm": False, **self.inventory.variables()}}})

    def _start_pods(self, name):
        for pod, (number, address) in self.inventory.pods().items():
            if name == f"node{number}" and pod not in self._kubelets[name].pods:
                self._kubelets[name].start(pod, address)

    def _run_other_programs(self, name, host):
        """The modules write the rules of kube-proxy and Felix, and processes have their names."""
        pools, folder, results = self.inventory.pool_options(), self._folder / name, []
        usual = {"takeover": True, "state_dir": str(folder / "others"), "families": ["ipv4"]}
        if name not in self._pools_of_felix:
            results.append(host.module(cluster=str(self._folder / "cluster.json"), remote_src=True, node_name=name,
                                       mode="iptables", detect_local={"cidrs": [pools[0]["cidr"]]},
                                       layout="1.34", **usual))
            for program in ("kube-proxy", "calico-felix"):
                self._running[name].enter_context(running(program, host, folder))
        if self._pools_of_felix.get(name) != pools:
            results.append(host.module(module=calico_masq, pools=pools, dataplane="iptables", **usual))
        self._pools_of_felix[name] = pools
        assert not any(result.get("failed") for result in results), results

    def reboot(self, name, restores_first):
        """Start a node again. The agent restores its rules before or after the other programs and the pods start."""
        host, agent = self.nodes[name], Agent(self.nodes[name], self._folder / name)
        host.kill_pod_followers()
        self._running[name].close()
        self._pools_of_felix.pop(name, None)
        self.router.ip("link", "del", name)
        host.close()
        host.open()
        self._wire(int(name[-1]))
        if restores_first:
            agent.ok("restore")
        self.follow_inventory()
        agent.ok("heal" if restores_first else "restore")

    def _probes(self):
        inventory = self.inventory
        pods = inventory.pods()
        offered = [*product((at("node", number) for number in inventory.members), (*NODE_PORTS, NODE_PORT)),
                   *product([at("link", 21), at("link", 22), *(at("routed", last) for last in inventory.members)],
                            POD_PORTS),
                   *((at("link", f"{first}{last}"), POD_PORTS[0]) for first in "45" for last in inventory.members)]
        inside = [*((address, SERVER_PORT) for address in self._servers), (at("service", 99), 80),
                  *((inventory.cluster_ip(name), 80) for name in ("web", "db")),
                  *((address, POD_PORTS[0]) for _number, address in pods.values())]
        senders = {**{name: address for name, (_number, address) in pods.items()},
                   **{f"node{number}": at("node", number) for number in inventory.members}}
        return [*(Probe(ROUTER, client, "tcp", *target) for client, target in product(self._clients, offered)),
                *(Probe(name, source, "tcp", *target) for (name, source), target in product(
                    senders.items(), [*offered, *inside]) if target[0] != source)]

    def send(self):
        """Return the fate of a connection from each client to each address."""
        pods = {name: pod for kubelet in self._kubelets.values() for name, pod in kubelet.pods.items()}
        for host in (self.router, *self.members.values()):
            # Packets of the last call can wait for a neighbour, and a port can be used again.
            host.exec("sh", "-c", "ip -4 neigh flush all; conntrack --flush")
        ports = {ROUTER: [SERVER_PORT], **dict.fromkeys(self.members, NODE_PORTS), **dict.fromkeys(pods, POD_PORTS)}
        return send({ROUTER: self.router, **self.members, **pods}, ports, dict.fromkeys(self._probes(), 1))
