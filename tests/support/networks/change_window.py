# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A small fleet on which the daily jobs can be planned."""

from __future__ import annotations

import yaml
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block

from support.drivers.calico import changed
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node

NAMES = ("node1", "node2", "node3")
POOL = {"cidr": "10.244.0.0/16", "masquerade": True}
FLOATING = "198.51.100.10"


class Window:
    """Three nodes with rules, of which the first has a floating IP."""

    def __init__(self, stack, folder, kind):
        nodes = {name: stack.enter_context(node()) for name in NAMES}
        for number, host in enumerate(nodes.values(), 11):
            host.add_interface("eth0", [f"192.0.2.{number}/24"])
        self.fleet = DrivenFleet(folder, nodes)
        self.fleet.write("cluster.json", cluster(["10.244.1.5"], services=3, nodes=NAMES))
        self._common = {
            "nodenet_cluster_file": "cluster.json", "node_calico_nat": True, "node_families": ["ipv4"],
            "node_prerequisites": False, "node_persistence": False, "nodenet_commit_confirm": False,
            "kube_nat_detect_local": {"cidrs": [POOL["cidr"]]}, "kube_nat_mode": kind, "calico_nat_dataplane": kind,
            "calico_nat_host_ips": False, "calico_nat_masq_pools": [POOL], "calico_nat_service_loop_block_cidrs": []}
        self.set(["node1"])
        for name, host in nodes.items():
            common = {"families": ["ipv4"], "state_dir": str(self.fleet.state_dir(name)), "node_name": name}
            mappings = [{"external": FLOATING, "internal": "10.244.1.10"}] if name == "node1" else []
            assert changed(host, mode=kind, detect_local={"cidrs": [POOL["cidr"]]},
                           cluster=str(folder / "cluster.json"), remote_src=True, **common)
            for module, entries in ((calico_masq, {"pools": [POOL]}), (floating_ip, {"mappings": mappings}),
                                    (service_loop_block, {"cidrs": []})):
                changed(host, module=module, dataplane=kind, **entries, **common)

    def add_pods(self):
        """Let each node forward to a pod, so that its floating IP has an effect."""
        for name, host in self.fleet.nodes.items():
            host.add_interface("cali1", [])
            host.ip("route", "add", f"10.244.{name[-1]}.10", "dev", "cali1")
            host.ip("route", "add", "default", "via", "192.0.2.1")
            host.forward()

    def set(self, floating_hosts, **variables):
        self.fleet.set_variables(**{**self._common, **variables})
        inventory = yaml.safe_load((self.fleet.folder / "inventory.yml").read_text())
        for name, values in inventory["all"]["children"]["nodes"]["hosts"].items():
            mapping = {"external": FLOATING, "internal": f"10.244.{name[-1]}.10"}
            values["calico_nat_floating_ip_mappings"] = [mapping] if name in floating_hosts else []
        self.fleet.write("inventory.yml", inventory)

    def plan(self, floating_hosts, **variables):
        self.set(floating_hosts, **variables)
        self.output = self.fleet.playbook("plan", node_refuse=[]).ok().text
        return [(f"{line['text']}. {line['warning']}".rstrip(". "), line["loss"])
                for line in self.fleet.read(".nodenet/plan.json")["changes"]]
