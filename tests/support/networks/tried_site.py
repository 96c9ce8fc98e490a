# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A ``PathNetwork`` with rules and servers, whose surroundings have faults that no review can see.

The controller runs on the router. The servers outside accept only the first address of each node. pod3 does not listen
on the port of shop/web, and nothing listens on ``DEAD``. shop/inner accepts only the addresses of pods.
"""

from __future__ import annotations

import re
import sys
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import dataclass
from ipaddress import ip_address

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import prefix_of

from support.drivers.planning import MODULES
from support.harness.fleet import Fleet
from support.harness.node import node
from support.networks.path_network import BLOCK, FAR, INTERNAL, NUMBERS, POD, POOL, VERSIONS, PathNetwork
from support.packets.servers import CountingServers

SPARE, DEAD = {4: "198.18.0.10", 6: "2001:db8:d::10"}, {4: "198.18.0.11", 6: "2001:db8:d::11"}
CLUSTER_IP = {4: "10.96.0.{}", 6: "fd00:96::{}"}
NODE_PORT = 30080


def pods(*numbers):
    return [POD[version].format(number) for number in numbers for version in VERSIONS]


def target(address, port):
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


@contextmanager
def routed_pod(host, *addresses):
    """Give a node one more pod with IPv4, as Calico does."""
    link = f"cali{addresses[0].rpartition('.')[2]}x"
    with node() as pod:
        host.exec("ip", "-batch", "-", text="\n".join([
            f"link add {link} address ee:ee:ee:ee:ee:ee up type veth peer name eth0 netns {pod.name}",
            *(f"route add {address} dev {link}" for address in addresses)]))
        pod.exec("ip", "-batch", "-", text="\n".join([
            "link set eth0 up", *(f"addr add {address} dev eth0" for address in addresses),
            "route add default via 169.254.1.1 dev eth0 onlink",
            "neigh add 169.254.1.1 lladdr ee:ee:ee:ee:ee:ee dev eth0"]))
        yield pod
        host.exec("sh", "-c", f"! ip link show {link} || ip link del {link}")


@dataclass
class SiteService:
    number: int
    port: int
    endpoints: list
    protocol: str = "TCP"
    node_port: int = 0

    def objects(self, path):
        namespace, _slash, name = (path if "/" in path else f"shop/{path}").partition("/")
        port = {"name": "a", "port": self.port, "protocol": self.protocol}
        addresses = [CLUSTER_IP[version].format(self.number) for version in VERSIONS]
        exposed = {"type": "NodePort", "ports": [{**port, "nodePort": self.node_port}]} if self.node_port else {}
        yield {"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": namespace, "name": name},
               "spec": {"clusterIP": addresses[0], "clusterIPs": addresses, "ipFamilies": ["IPv4", "IPv6"],
                        "ports": [port], **exposed}}
        for version in VERSIONS:
            yield {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": f"IPv{version}",
                   "metadata": {"namespace": namespace, "name": f"{name}-{version}",
                                "labels": {"kubernetes.io/service-name": name}}, "ports": [port],
                   "endpoints": [_endpoint(address) for address in self.endpoints
                                 if ip_address(address).version == version]}


def _endpoint(address):
    for number in NUMBERS:
        if address in pods(number):
            return {"addresses": [address], "nodeName": f"node{number}",
                    "targetRef": {"kind": "Pod", "namespace": "shop", "name": f"pod{number}"}}
    return {"addresses": [address]}


class TriedSite:
    """``services`` and ``options`` are the input of the next run. Only node1 gets the floating IPs."""

    def __init__(self, stack, folder, kind="routed", with_calico=False):
        self.hosts, self.servers = PathNetwork(stack, kind).hosts, CountingServers(stack)
        self.fleet = Fleet(folder, {name: host for name, host in self.hosts.items() if name.startswith("node")})
        self.services = {"web": SiteService(10, 8080, pods(1, 2), node_port=NODE_PORT),
                         "db": SiteService(11, 5432, list(FAR.values())), "inner": SiteService(12, 8082, pods(2))}
        self.options = {"kube_nat_chains": {"detect_local": {"cidrs": list(POOL.values())}}}
        if with_calico:
            self.options |= {"calico_masq": {"pools": [{"cidr": cidr, "masquerade": True} for cidr in POOL.values()]},
                             "floating_ip": {"mappings": []}, "service_loop_block": {"cidrs": ["10.96.0.0/16"]}}
        for version in VERSIONS:
            self._surround(version, with_calico)
        self.write_unprotected()

    def _surround(self, version, has_firewall):
        router, family = self.hosts["router"], f"ipv{version}"
        for addresses in (SPARE, DEAD):
            router.ip("addr", "add", addresses[version], "dev", "lo")
        for addresses in (FAR, SPARE):
            self.servers.start(router, addresses[version], 5432)
        for number, port in ((1, 8080), (2, 8080), (2, 8082)):
            self.servers.start(self.hosts[f"pod{number}"], POD[version].format(number), port)
        self.hosts["pod2"].iptables("-A", "INPUT", "!", "-s", POOL[version], "-p", "tcp", "--dport", "8082",
                                    "-j", "DROP", family=family)
        if has_firewall:
            router.iptables("-A", "INPUT", "-p", "tcp", "--dport", "5432", "-m", "iprange", "!", "--src-range",
                            "-".join(map(INTERNAL[version].format, (1, 3))), "-j", "DROP", family=family)

    def objects(self):
        nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
                  "spec": {"podCIDRs": [BLOCK[version].format(number) for version in VERSIONS]},
                  "status": {"addresses": [{"type": "InternalIP", "address": INTERNAL[version].format(number)}
                                           for version in VERSIONS]}} for number in NUMBERS]
        return [*nodes, *(item for name, service in self.services.items() for item in service.objects(name))]

    def _export(self, name="cluster.json"):
        return str(self.fleet.write(name, {"apiVersion": "v1", "kind": "List", "items": self.objects()}))

    def remove_pod(self, number):
        self.hosts[f"pod{number}"].ip("link", "del", "eth0")

    def keep_input_of(self, names):
        """Return the variables with which some hosts keep the present input, whatever is edited later."""
        variables = {"node_cluster": self._export("earlier.json"), **deepcopy(self._variables_of_options())}
        variables["kube_nat_masquerade_all"] = bool(variables.get("kube_nat_masquerade_all"))
        return dict.fromkeys(names, variables)

    def _variables_of_options(self):
        return {f"{prefix_of(module)}_{option}": value for module, options in self.options.items()
                for option, value in options.items()}

    def write_unprotected(self, without=()):
        cluster = {"cluster": self._export(), "remote_src": True}
        for name, host in self.fleet.nodes.items():
            for module, options in () if name in without else self.options.items():
                own = {"kube_nat_chains": {**cluster, "node_name": name},
                       "floating_ip": {} if name == "node1" else {"mappings": []}}.get(module, {})
                result = host.module(module=MODULES[module], remember=True, state_dir=str(self.fleet.state_dir(name)),
                                     **{**options, **own})
                assert not result.get("failed"), result["msg"]

    def set(self, expect, of_hosts=None, is_demanded=True, **variables):
        """Write the export and the inventory. As in many real ones, a host's address is a template of its name."""
        self._export()
        common = {
            "ansible_connection": "metal.nodenet.netns", "ansible_python_interpreter": sys.executable,
            "namespaces": {name: host.name for name, host in self.fleet.nodes.items()},
            "ansible_netns_name": "{{ namespaces[inventory_hostname] }}", "ansible_become": False,
            "node_state_dir": str(self.fleet.state_dir("{{ inventory_hostname }}")), "node_cluster": "cluster.json",
            "node_name": "{{ inventory_hostname }}", "node_prerequisites": False, "persistence_units": "never",
            "nodenet_dir": "reports", "node_expect": expect,
            **({"node_probe_expectations": True} if is_demanded else {}),
            "node_calico_nat": "calico_masq" in self.options, "calico_nat_host_ips": False,
            **self._variables_of_options(), **variables}
        hosts = {name: {**({} if name == "node1" else {"calico_nat_floating_ip_mappings": []}),
                        **(of_hosts or {}).get(name, {})} for name in self.fleet.nodes}
        self.fleet.write("inventory.yml", {"nodes": {"hosts": hosts, "vars": common}})

    def run(self, way, *options, play=None, **variables):
        """Run ``role``, the same after a play that ``reviews`` all nodes, or a playbook of the collection."""
        plays = [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"], **(play or {})}]
        if way == "reviews":
            review = {"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "review"}}
            plays.insert(0, {"hosts": "nodes", "gather_facts": False, "tasks": [review]})
        self.fleet.write("site.yml", plays)
        return self.fleet.run("site.yml" if way in ("role", "reviews") else f"metal.nodenet.{way}", *options,
                              namespace=self.hosts["router"].name, **variables)

    def has_guards(self):
        return any(self.fleet.folder.glob("state/*/guard/armed.json"))


def written_batches(run):
    """Return the hosts that each batch has written, as Ansible has printed them."""
    tasks = re.findall(r"Start the rollback timer, and write the rules\] \**\n(.*?)\nTASK", run.stdout, re.DOTALL)
    return [sorted(re.findall(r"(?m)^changed: \[(\w+)", text)) for text in tasks]
