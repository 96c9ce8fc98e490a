# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds a drawn site from network namespaces. The router is also each outside client."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from itertools import product
from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.modules import calico_masq

from support.drivers.role import DrivenFleet, DrivenRun
from support.fakes.kubelet import Kubelet, shown_name
from support.fakes.programs import running
from support.harness.node import Node, node
from support.networks.cnis import CNIS, PodRanges
from support.packets.path_packets import Probe, listening, send
from support.sites.addresses import CLIENTS, FIRST_POOL, IPV4, NEIGHBOUR
from support.sites.inputs import export, host_variables, proxy_options
from support.sites.layout import CALICO, HOST_PORT, NUMBERS, OTHER_POD_PORT, OWN, POD_PORT, FirewallRule, Layout
from support.sites.plays import GROUP, LIMIT, Play

ROUTER = "router"
_SYSCTLS = """cd /proc/sys/net; echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding
              echo 0 | tee ipv4/conf/*/rp_filter ipv4/conf/*/send_redirects"""


class Site:
    def __init__(self, stack: ExitStack, folder: Path, layout: Layout) -> None:
        self.layout, self._stack, self._folder = layout, stack, folder
        self.router = stack.enter_context(node())
        self.nodes = {f"node{number}": stack.enter_context(node(layout.backend)) for number in NUMBERS}
        self.pods: dict[str, Node] = {}
        self.fleet = DrivenFleet(folder, self.nodes)
        self.fleet.write("cluster.json", export(layout))
        self._wire_router()
        for number, host in zip(NUMBERS, self.nodes.values()):
            (folder / f"node{number}").mkdir()
            self._wire(number, host)
            self._start_pods(number, host)
            self._run_other_programs(number, host)
        for rule in layout.firewall:
            self._add_to_firewall(rule)
        self._listeners = stack.enter_context(ExitStack())
        self._listen()

    # --- the network ---

    def _wire_router(self) -> None:
        layout, commands = self.layout, []
        self.router.exec("sh", "-ec", _SYSCTLS)
        for link in ("eth0", "eth1"):
            commands += [f"link add {link} up type bridge mcast_snooping 0",
                         *(f"addr add {plan.on_link(link, 1)} dev {link}" for plan in layout.plans),
                         *(f"link add {link}-{number} up master {link} type veth peer name {link} netns {host.name}"
                           for number, host in zip(NUMBERS, self.nodes.values()) if link in layout.links[number])]
        for plan in layout.plans:
            commands += [f"addr add {plan.client(client)} dev {'eth0' if client == NEIGHBOUR else 'lo'}"
                         for client in CLIENTS]
            commands += [f"route add {plan.at(place, service.number)} via {plan.node(service.gateway)}"
                         for service, place in product(layout.services, ("routed", "services"))]
            commands += [f"route add {plan.block(pool, number)} via {plan.node(number)}"
                         for pool, number in product(layout.pools, NUMBERS)]
        commands += [f"route add {layout.nat_address(number)} via {layout.plans[0].node(number)}"
                     for number, place in layout.nat_addresses.items() if place == "routed"]
        _ip(self.router, commands)

    def _wire(self, number: int, host: Node) -> None:
        layout = self.layout
        host.exec("sh", "-ec", _SYSCTLS)
        commands = [f"link set {link} up" for link in layout.links[number]]
        for plan in layout.plans:
            commands += [*(f"addr add {plan.on_link(link, 10 + number)} dev {link}" for link in layout.links[number]),
                         f"route add default via {plan.at('eth0', 1)}",
                         *(f"route add {plan.block(pool, other)} via {plan.node(other, layout.pod_link)}"
                           for pool, other in product(layout.pools, NUMBERS) if other != number)]
        if layout.nat_addresses.get(number) == "eth0":
            commands.append(f"addr add {layout.nat_address(number)}/24 dev eth0")
        _ip(host, commands)

    def _start_pods(self, number: int, host: Node) -> None:
        layout, stack = self.layout, self._stack
        pods = [pod for pod in layout.pods if pod.node == number]
        if layout.network not in CNIS:
            kubelet = stack.enter_context(closing(Kubelet(host)))
            self.pods |= {pod.name: kubelet.start(pod.name, *map(pod.address, layout.plans)) for pod in pods}
            return
        cni = CNIS[layout.network](host, self._folder, {
            plan.family: PodRanges(plan.pool(FIRST_POOL), plan.block(FIRST_POOL, number), list(map(plan.node, NUMBERS)))
            for plan in layout.plans})
        cni.start()
        for pod in pods:
            network = self.pods[pod.name] = stack.enter_context(node())
            cni.add_pod(pod.name, network, pod.last, {HOST_PORT: POD_PORT} if pod in layout.host_port_pods else {})
            stack.enter_context(shown_name(network, pod.name, list(map(pod.address, layout.plans))))

    def _run_other_programs(self, number: int, host: Node) -> None:
        """The modules write the rules of kube-proxy and Felix, and processes have their names."""
        layout, folder = self.layout, self._folder / f"node{number}"
        if layout.network == OWN:
            return
        proxy = proxy_options(layout)
        usual = {"takeover": True, "state_dir": str(folder / "others"), "cluster": str(self._folder / "cluster.json"),
                 "remote_src": True, "node_name": f"node{number}", "backend": layout.backend}
        results = {"kube-proxy": host.module(**proxy, **usual)}
        if layout.network == CALICO:
            results["calico-felix"] = host.module(module=calico_masq, dataplane="iptables", families=proxy["families"],
                                                  **usual)
        for program, result in results.items():
            assert not result.get("failed"), result
            self._stack.enter_context(running(program, host, folder))

    def _add_to_firewall(self, rule: FirewallRule) -> None:
        host, (table, chain) = self.nodes[f"node{rule.node}"], rule.place.split()
        verdict = "reject" if rule.rejects else "drop"
        for plan in self.layout.plans:
            source = plan.of_client(rule.client)
            if table == "nft":
                match = f"{'ip' if plan.family == IPV4 else 'ip6'} saddr {source}"
                port = f"tcp dport {rule.port}" if rule.port else ""
                host.exec("nft", f"add table inet firewall; add chain inet firewall {chain} {{ type filter hook {chain}"
                                 f" priority 10; }}; add rule inet firewall {chain} {match} {port} {verdict}")
            else:
                port = f"-p tcp --dport {rule.port}" if rule.port else ""
                host.load(plan.family, f"*{table}\n-I {chain} -s {source} {port} -j {verdict.upper()}\nCOMMIT\n")

    # --- the collection ---

    def play(self, play: Play, **options: Any) -> DrivenRun:
        """Run the role. The router gets its routes to the floating IPs first."""
        _ip(self.router, [f"route replace {floating_ip.address(plan)} via {plan.node(floating_ip.pod.node)}"
                          for floating_ip, plan in product(play.entries.floating_ips, self.layout.plans)
                          if floating_ip.place == "routed"])
        hosts = {name: {"ansible_netns_name": host.name, "node_state_dir": str(self._folder / name / "state"),
                        **host_variables(self.layout, play.entries, number)}
                 for number, (name, host) in zip(NUMBERS, self.nodes.items())}
        some = {f"node{number}": {} for number in play.hosts}
        self.fleet.write("inventory.yml", {"some": {"hosts": some}, "nodes": {"hosts": hosts, "vars": {
            "ansible_connection": "metal.nodenet.netns", "ansible_python_interpreter": sys.executable,
            "ansible_become": False, "node_prerequisites": False, "persistence_units": "never",
            "nodenet_dir": "reports", "nodenet_commit_confirm": play.has_guard, "nodenet_serial": list(play.serial)}}})
        self.fleet.write("site.yml", [{"hosts": "some" if play.selection == GROUP else "nodes", "gather_facts": False,
                                       "roles": ["metal.nodenet.node"]}])
        limit = ["--limit=some"] if play.selection == LIMIT else []
        return self.fleet.run("site.yml", *limit, namespace=self.router.name, **options)

    def exposure(self) -> Sequence[dict[str, Any]]:
        """Audit all nodes, and return the table of the ways in. The verdict does not matter here."""
        run = self.fleet.playbook("verify", namespace=self.router.name, nodenet_recheck_delay=0)
        assert (self._folder / "reports/verify.json").exists(), run.text[-6000:]
        return list(self.fleet.read("reports/verify.json").get("exposure", ()))

    # --- packets ---

    def answered(self, probes: Iterable[Probe]) -> set[Probe]:
        """Open these connections at once, and return those that get an answer. None stays tracked."""
        with self._without_listeners():
            fates = send(*self._servers(), dict.fromkeys(probes, 1))
        for host in (self.router, *self.nodes.values()):
            # A packet can still wait for a neighbour.
            host.exec("sh", "-c", "ip neigh flush nud incomplete nud failed; conntrack --flush")
        return {probe for probe, fate in fates.items() if fate.answered}

    def _servers(self) -> tuple[dict[str, Node], dict[str, Sequence[int]]]:
        ports = {ROUTER: (), **dict.fromkeys(self.pods, (POD_PORT, OTHER_POD_PORT)),
                 **{f"node{number}": ports for number, ports in self.layout.listeners.items()}}
        return {ROUTER: self.router, **self.nodes, **self.pods}, ports

    def _listen(self) -> None:
        self._listeners.enter_context(listening(*self._servers()))

    @contextmanager
    def _without_listeners(self) -> Iterator[None]:
        self._listeners.close()
        yield
        self._listen()


def _ip(host: Node, commands: Iterable[str]) -> None:
    host.exec("ip", "-batch", "-", text="\n".join(commands))
