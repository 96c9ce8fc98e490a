# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The scenario runs a site.yml that was not written for it. ``make acceptance`` runs this."""

from __future__ import annotations

import os
import re
import subprocess

import pytest
import yaml
from support.samples.user_repository import write_files

NUMBERS = range(1, 6)
CLUSTER = [
    *({"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
       "spec": {"podCIDRs": [f"10.244.{number}.0/24"]},
       "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}} for number in NUMBERS),
    {"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "shop", "name": "web"},
     "spec": {"clusterIP": "10.96.0.30", "ports": [{"name": "http", "port": 80}]}},
    {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
     "ports": [{"name": "http", "port": 8080}],
     "metadata": {"namespace": "shop", "name": "web", "labels": {"kubernetes.io/service-name": "web"}},
     "endpoints": [{"addresses": ["10.244.1.11"], "nodeName": "node1"}]}]
SETTINGS = {"inventory": "inventory.yml", "cluster": "cluster.yml", "playbook": "site.yml"}
REPOSITORY = {
    "cluster.yml": yaml.safe_dump_all(CLUSTER),
    "molecule/nodenet/settings.yml": SETTINGS,
    "inventory.yml": {"nodes": {"hosts": {f"node{number}": {"asset_tag": f"A-{number}"} for number in NUMBERS}},
                      "edge": {"hosts": {"node4": None, "node5": None}}},
    "group_vars/all.yml": {
        "node_persistence": False, "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]}, "node_calico_nat": True,
        "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}], "firewall_forward_policy": "ACCEPT",
        "node_expect": [{"name": "web", "from": "pods", "to": "shop/web"},
                        {"name": "egress", "from": "pods", "to": "outside", "masqueraded": True},
                        {"name": "ingress", "from": "outside", "to": "shop/web", "frontend": "cluster_ip"}]},
    "site.yml": [
        {"hosts": "gpu", "tasks": [{"package": {"name": "nvidia-driver"}}]},
        {"hosts": "nodes", "become": True, "roles": ["firewall", "metal.nodenet.node"], "tasks": [
            {"get_url": {"url": "https://example.invalid/agent", "dest": "/opt"}, "tags": ["molecule-notest"]},
            {"command": "true", "tags": ["molecule-idempotence-notest"]}]}],
    "roles/firewall/tasks/main.yml": [
        {"apt": {"update_cache": True}, "when": "ansible_facts.os_family == 'Debian'"},
        {"package": {"name": "iptables"}},
        {"template": {"src": "rules.j2", "dest": "/etc/firewall.rules"}, "notify": "Load the firewall"}],
    "roles/firewall/handlers/main.yml": [
        {"name": "Load the firewall", "command": "iptables-restore --noflush /etc/firewall.rules"}],
    "roles/firewall/templates/rules.j2": "# {{ ansible_facts.hostname }}, {{ asset_tag }}\n*filter\n"
                                         ":FORWARD {{ firewall_forward_policy }} [0:0]\nCOMMIT\n"}


@pytest.fixture
def molecule(tmp_path):
    def run(*argv, succeeds=True):
        done = subprocess.run(argv, cwd=tmp_path, env={**os.environ, "NO_COLOR": "1"}, text=True, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        print(done.stdout)
        assert (done.returncode == 0) == succeeds, argv
        return done.stdout

    def step(name, succeeds=True):
        return run("molecule", name, "-s", "nodenet", "--no-command-borders", succeeds=succeeds)

    run("ansible-playbook", "-i", "localhost,", "metal.nodenet.molecule_init")
    write_files(tmp_path, REPOSITORY)
    yield step
    step("destroy")


def failed_expectations(molecule):
    molecule("converge")
    return set(re.findall(r"FAILED on (\w+): expect:(\w+)", molecule("verify", succeeds=False)))


@pytest.mark.timeout(1500)
def test_an_ordinary_playbook_passes_until_the_firewall_of_a_group_drops(molecule, tmp_path):
    molecule("converge")
    molecule("idempotence")
    output = molecule("verify")
    assert re.findall(r"Tested on (\w+)", output) == ["node1", "node4"]
    assert re.findall(r"same variables: (.*)", output) == ["node2, node3", "node5"]

    write_files(tmp_path, {"group_vars/edge.yml": {"firewall_forward_policy": "DROP"}})
    # KUBE-FORWARD accepts the connections from outside, because they are masqueraded.
    assert failed_expectations(molecule) == {("node4", "web"), ("node4", "egress")}

    write_files(tmp_path, {"site.yml": [{"hosts": "nodes", "tasks": [{"package": {"name": "nginx"}}]}]})
    assert "give it the tag molecule-notest" in molecule("converge", succeeds=False)


@pytest.mark.timeout(1500)
def test_replies_do_not_find_a_node_that_uses_the_address_of_another(molecule, tmp_path):
    """The owner of one address has a container, and that of the other has none."""
    write_files(tmp_path, {"host_vars/node1.yml": {"calico_nat_masq_nat_outgoing_address": "192.0.2.12"},
                           "host_vars/node2.yml": {"calico_nat_masq_nat_outgoing_address": "192.0.2.13"},
                           "site.yml": [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}],
                           "molecule/nodenet/settings.yml": {**SETTINGS, "hosts": ["node1", "node2"]}})
    assert failed_expectations(molecule) == {("node1", "egress"), ("node2", "egress")}
