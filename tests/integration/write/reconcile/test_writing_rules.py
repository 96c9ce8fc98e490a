# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbooks of the manual's page about modules run as written, and packets do what it says."""

from __future__ import annotations

import re

import pytest
import yaml
from support.drivers.role import DrivenFleet
from support.harness.fleet import TOP, cluster
from support.networks.pod_network import PodNetwork
from support.packets.traffic import REFUSED, Reply, replying_server, request, run_server

pytestmark = pytest.mark.slow

_BLOCKS = re.findall(r"```yaml\n(- .*?)```", (TOP / "docs/guide/modules.md").read_text(encoding="utf-8"), re.DOTALL)
FROM_FILE, INLINE, SINGLE = (yaml.safe_load(block)[0] for block in _BLOCKS)
ROLE = {"hosts": "nodes", "roles": [{"role": "metal.nodenet.node", "vars": {
    "node_cluster": "cluster.json", "node_name": "node1", "node_calico_nat": True,
    "kube_nat_detect_local": {"mode": "node_cidr"}, "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"],
    "calico_nat_floating_ip_mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"}]}}]}
REMOVE = {"hosts": "nodes", "tasks": [{"include_role": {"name": "metal.nodenet.node", "tasks_from": "remove"},
                                       "vars": {"node_calico_nat": True}}]}


@pytest.fixture
def network(nft_node):
    nft_node.ip("route", "add", "default", "via", "192.0.2.99")
    with (PodNetwork(nft_node, 1) as network, run_server(network.pod_nodes[0], "pod", 8080),
          run_server(network.client, "outside", 8080)):
        yield network


@pytest.fixture
def fleet(tmp_path, nft_node):
    """An inventory whose variables keep the roles away from the files of this machine."""
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, ansible_become=False, persistence_units="never",
                        persistence_unit_dir=str(tmp_path), prerequisites_install=False,
                        prerequisites_br_netfilter=False, prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"),
                        prerequisites_modules_file=str(tmp_path / "modules.conf"))
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    return fleet


def _playbook(fleet, play):
    defaults = {"group/metal.nodenet.nodenet": {"state_dir": "{{ node_state_dir }}"}}
    return str(fleet.write("rules.yml", [{**play, "module_defaults": defaults}]))


def _run(fleet, play, *options):
    return fleet.run(_playbook(fleet, play), *options).ok()


def _check_service_and_masquerading(network, cluster_ip):
    assert replying_server(network.client, "tcp", cluster_ip, 80) == "pod"
    assert request(network.pod_nodes[0], "tcp", "192.0.2.99", 8080) == Reply("outside", "192.0.2.11")


def _check_floating_ip(network):
    assert request(network.client, "tcp", "198.51.100.10", 8080) == Reply("pod", "192.0.2.99")


def test_single_entries(fleet, network):
    _run(fleet, SINGLE)
    _check_floating_ip(network)
    assert "198.51.100.11" not in network.node.save("ipv4")


def test_inline_data(fleet, network):
    assert "+-A cali-fip-dnat" in _run(fleet, INLINE, "--check", "--diff").stdout
    assert not re.search("KUBE-|cali-", network.node.save("ipv4"))
    _run(fleet, INLINE)
    _check_service_and_masquerading(network, "10.96.0.80")
    _check_floating_ip(network)
    assert request(network.pod_nodes[0], "tcp", "10.96.0.81", 80) == REFUSED


def test_a_file_then_the_role_then_removal(fleet, network):
    _run(fleet, FROM_FILE)
    _check_service_and_masquerading(network, "10.96.0.1")
    _run(fleet, ROLE)
    _check_service_and_masquerading(network, "10.96.0.1")
    _check_floating_ip(network)
    assert "-A cali-cidr-block -d 10.96.0.0/12" in network.node.save("ipv4")
    network.node.exec("conntrack", "--flush")
    _run(fleet, REMOVE)
    assert not re.search("KUBE-|cali-", network.node.save("ipv4"))
