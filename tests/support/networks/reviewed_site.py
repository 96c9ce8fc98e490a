# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A small fleet with rules, for tests of what a review shows and what a run writes."""

from __future__ import annotations

import shlex

import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.harms.accepted_names import accept_option

from support.drivers.calico import changed
from support.harness.fleet import Fleet
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

HOSTS = ("node1", "node2")
SERVICES = {"default/kubernetes": 1, "kube-system/dns": 10, "shop/web": 80, "shop/cart": 81}
_DETECT_LOCAL = {"cidrs": ["10.244.0.0/16", "fd00:244::/56"]}


class Site:
    """Dual-stack nodes with rules, and one way to review a change and to write it."""

    def __init__(self, stack, folder, way, hosts=HOSTS, fleet_class=Fleet):
        self.way, self.folder = way, folder
        self.fleet = fleet_class(folder, {name: stack.enter_context(node()) for name in hosts})
        for number, host in enumerate(self.fleet.nodes.values(), 11):
            host.add_interface("eth0", [f"192.0.2.{number}/24", f"2001:db8::{number}/64"])
            host.add_interface("eth1", [f"203.0.113.{number}/24", f"2001:db8:1::{number}/64"])
        play = {"hosts": "nodes", "gather_facts": False}
        role = {**play, "roles": ["metal.nodenet.node"]}
        review = {"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "review"}}
        keywords = {"serial": {"serial": 1}, "free": {"strategy": "free"}}.get(way)
        self.fleet.write("site.yml", [{**play, **keywords, "tasks": [review]}, {**role, **keywords}] if keywords
                         else [role])
        self.plan = "reports/plan.json" if way == "apply" else "reports/review.json"
        self.export()
        self.set()
        for name, host in self.fleet.nodes.items():
            assert changed(host, cluster=str(folder / "cluster.json"), remote_src=True, node_name=name, remember=True,
                           detect_local=_DETECT_LOCAL, state_dir=str(self.fleet.state_dir(name)))

    def export(self, pod=5, without=(), emptied=()):
        items = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": name},
                  "status": {"conditions": [{"type": "DiskPressure", "status": "False"}]}} for name in HOSTS]
        for key, number in SERVICES.items():
            namespace, name = key.split("/")
            spec = {"clusterIPs": [f"10.96.0.{number}", f"fd00:96::{number}"], "ipFamilies": ["IPv4", "IPv6"]}
            objects = [service(name, clusterIP=spec["clusterIPs"][0], **spec)]
            if name == "web":
                objects[0]["spec"]["type"] = "NodePort"
                objects[0]["spec"]["ports"][0]["nodePort"] = 30080
            for family, address in (("IPv4", f"10.244.1.{pod}"), ("IPv6", f"fd00:244::{pod}")):
                pods = () if key in emptied else (address,)
                objects.append({**endpoint_slice(*pods, name=f"{name}-{family.lower()}", service_name=name),
                                "addressType": family})
            items += [{**item, "metadata": {**item["metadata"], "namespace": namespace}}
                      for item in objects if key not in without]
        self.fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": items})

    def set(self, of_hosts=None, **variables):
        self.fleet.set_variables(**{
            "node_cluster": "cluster.json", "node_name": "{{ inventory_hostname }}", "node_prerequisites": False,
            "persistence_units": "never", "kube_nat_detect_local": _DETECT_LOCAL,
            "nodenet_dir": "reports", "ansible_become": False, **variables})
        inventory = yaml.safe_load((self.folder / "inventory.yml").read_text())
        for host, values in (of_hosts or {}).items():
            inventory["all"]["children"]["nodes"]["hosts"][host].update(values)
        self.fleet.write("inventory.yml", inventory)

    def review(self, *options, **variables):
        command = ["metal.nodenet.plan"] if self.way == "apply" else ["site.yml", "--check", "--diff"]
        return self.fleet.run(*command, *options, **variables)

    def write(self, *options, **variables):
        return self.fleet.run("metal.nodenet.apply" if self.way == "apply" else "site.yml", *options, **variables)

    def is_refused(self, message, *options, **variables):
        before = self.fleet.saves()
        self.write(*options, **variables).failed(message)
        return self.fleet.saves() == before

    def hosts_with(self, text):
        return [name for name, saves in self.fleet.saves().items() if text in "".join(saves.values())]

    def printed_option(self):
        """Return the option that a refusal without a pin prints."""
        return shlex.split(accept_option(self.fleet.read(self.plan)["verdict"]["accept"]))
