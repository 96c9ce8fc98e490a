# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The role looks at a node once and writes it once. It leaves the same rules as single tasks."""

from __future__ import annotations

import random

import pytest
from fuzz.budget import sample_size
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node

ROUNDS = sample_size(2, 12)
#: The link-local addresses of the two nodes differ.
ADDRESSES = [{"address": "192.0.2.11", "interface": "eth0"}]


class Site:
    """Two equal nodes: one gets the role, and the other the modules as tasks."""

    def __init__(self, folder, role, tasks, **variables):
        self.nodes = {"role": role, "tasks": tasks}
        for host in self.nodes.values():
            host.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        self.fleet = DrivenFleet(
            folder, self.nodes, node_name="node1", node_cluster=str(folder / "cluster.json"), node_calico_nat=True,
            ansible_become=False, persistence_units="never", prerequisites_install=False,
            prerequisites_br_netfilter=False, prerequisites_sysctl_file=f"{folder}/sysctl.conf", **variables)
        #: The commands of another program, which run after the role has looked at its node.
        self.between = []
        self.fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=["node1"]))
        self.fleet.write("site.yml", [{"hosts": "role", "gather_facts": False, "roles": ["metal.nodenet.node"]}])

    def executions(self, playbook, *options, **variables):
        self.run = self.fleet.run(playbook, *options, after=self._interfere, **variables).ok()
        return [execution.host for execution in self.run.executions].count("role")

    def _interfere(self, execution):
        while self.between and execution.host == "role":
            self.nodes["role"].exec(*self.between.pop().split())


@pytest.fixture
def nodes():
    with node() as role, node() as tasks:
        yield role, tasks


def floating(last):
    return [{"external": "198.51.100.10", "internal": f"10.244.1.{last}"}]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("variables", [{}, {"kube_nat_mode": "nftables", "node_refuse": ["losses"]},
                                       {"node_persistence": False}], ids=["defaults", "gate", "no persistence"])
def test_a_run_without_changes_is_one_execution(tmp_path, nodes, variables):
    site = Site(tmp_path, *nodes, calico_nat_floating_ip_mappings=floating(5),
                calico_nat_service_loop_block_cidrs=["10.96.0.0/12"], **variables)
    site.executions("site.yml")
    for command in (["site.yml"], ["site.yml", "--check", "--diff"], ["metal.nodenet.apply", "--limit=role"]):
        assert site.executions(*command) == 1, command
        assert not site.run.changed()
    assert site.executions("site.yml", "--check", calico_nat_floating_ip_mappings=floating(6)) == 1
    if "node_refuse" not in variables:
        # The look, the write and its confirmation.
        assert site.executions("site.yml", calico_nat_floating_ip_mappings=floating(6)) == 3
        assert site.executions("site.yml", calico_nat_floating_ip_mappings=floating(5),
                               nodenet_commit_confirm=False) == 2
        assert site.run.count("changed") == {"role": 1}


def random_input(chance):
    endpoints = [f"10.244.1.{last}" for last in chance.sample(range(5, 9), chance.randint(1, 3))]
    return {"objects": cluster(endpoints, chance.randint(1, 3), ["node1"]),
            "mode": chance.choice(["iptables", "iptables", "nftables"]),
            "pools": [{"cidr": cidr, "masquerade": True}
                      for cidr in chance.sample(["10.244.0.0/16", "10.245.0.0/16", "fd00:244::/56"], 2)],
            "mappings": [*floating(chance.randint(5, 6)), {"external": "2001:db8:f::10", "internal": "fd00:244::5"}],
            "cidrs": chance.sample(["10.96.0.0/12", "203.0.113.0/24", "fd00:96::/108"], 2)}


def plays(values):
    tasks = {"kube_nat_chains": {"cluster": "cluster.json", "mode": values["mode"]},
             "calico_masq": {"pools": values["pools"], "dataplane": "iptables"},
             "floating_ip": {"mappings": values["mappings"], "dataplane": "iptables"},
             "service_loop_block": {"cidrs": values["cidrs"], "dataplane": "iptables"},
             "calico_host_ips": {"cluster": "cluster.json", "dataplane": "iptables", "addresses": ADDRESSES}}
    shared = {"state_dir": "{{ node_state_dir }}", "node_name": "node1", "remember": True, "cluster": "cluster.json"}
    variables = {"kube_nat_mode": values["mode"], "calico_nat_masq_pools": values["pools"],
                 "calico_nat_dataplane": "iptables", "calico_nat_floating_ip_mappings": values["mappings"],
                 "calico_nat_service_loop_block_cidrs": values["cidrs"], "calico_nat_host_ips_addresses": ADDRESSES,
                 "node_refuse": []}
    return [{"hosts": "role", "gather_facts": False, "roles": ["metal.nodenet.node"], "vars": variables},
            {"hosts": "tasks", "gather_facts": False, "module_defaults": {"group/metal.nodenet.nodenet": shared},
             "tasks": [{f"metal.nodenet.{module}": options} for module, options in tasks.items()]}]


def rules_of(host):
    sets = [line for line in host.exec("ipset", "save").splitlines() if line.startswith("add")]
    tables = [host.exec("nft", "list", "table", *line.split()[1:]) for line in host.exec("nft", "list", "tables")
              .splitlines() if line.endswith("kube-proxy")]
    return host.saves(), sorted(sets), sorted(tables)


@pytest.mark.seeded
@pytest.mark.slow
@pytest.mark.timeout(120 * ROUNDS)
def test_the_role_has_the_rules_of_single_tasks(tmp_path, nodes):
    site, chance = Site(tmp_path, *nodes), random.Random(94)
    values = random_input(chance)
    for number in range(ROUNDS):
        values.update(chance.sample(sorted(random_input(chance).items()), chance.randint(0, 2)))
        if number % 3 == 1:
            # Another program damages the rules after the look, and before the role writes those of kube-proxy.
            values["objects"] = cluster([f"10.244.2.{number}"], nodes=["node1"])
            damage = f"iptables-nft -t nat -F {chance.choice(['cali-fip-dnat', 'cali-nat-outgoing'])}"
            site.between.append(damage)
            site.nodes["tasks"].exec(*damage.split())
        site.fleet.write("cluster.json", values["objects"])
        site.executions(str(site.fleet.write("both.yml", plays(values))), "--diff")
        assert not site.between
        assert site.run.changed("role") == site.run.changed("tasks"), number
        assert rules_of(site.nodes["role"]) == rules_of(site.nodes["tasks"]), number
