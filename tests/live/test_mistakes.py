# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With one list of expectations, the scenario for users fails for each plausible mistake. It needs podman."""

from __future__ import annotations

import json
from contextlib import suppress
from xml.etree import ElementTree

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.scenario import Scenario
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError
from support.samples.builders import endpoint, endpoint_slice, service
from support.samples.user_repository import write_files

POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:244::/32", "masquerade": True}]
MAIL = {"external": "203.0.113.70", "internal": "10.244.1.25"}
EXPORT = [
    *({"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
       "spec": {"podCIDRs": [f"10.244.{number}.0/24", f"fd00:244:{number}::/64"]},
       "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}} for number in (1, 2)),
    {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "smtp-0", "namespace": "mail"},
     "spec": {"nodeName": "node1"}, "status": {"podIP": MAIL["internal"]}},
    service("api", ports=[{"name": "http", "port": 80, "nodePort": 30080}], lb=["203.0.113.10"],
            loadBalancerSourceRanges=["198.51.100.0/25"]),
    endpoint_slice(endpoint("10.244.1.5", node="node1"), service_name="api")]
VARIABLES = {
    "node_calico_nat": True, "node_persistence": False, "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]},
    "calico_nat_masq_pools": POOLS, "calico_nat_service_loop_block_cidrs": [], "calico_nat_floating_ip_mappings": [],
    "node_expect": [
        {"name": "internet", "from": "pods", "to": "outside", "masqueraded": True},
        {"name": "database", "from": "pods", "to": "10.50.0.10:5432", "masqueraded": True},
        {"name": "partner", "from": "198.51.100.100", "to": "default/api", "via": "edge"},
        {"name": "stranger", "from": "198.51.100.200", "to": "203.0.113.10:80", "works": False},
        {"name": "mail", "from": "outside", "to": "203.0.113.70:25", "reaches": "mail/smtp-0"}]}
ROLE, EDGE = {"import_role": {"name": "metal.nodenet.node"}}, {"calico_nat_floating_ip_mappings": [MAIL]}
FILES = {"cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": EXPORT}),
         "hosts/inventory.yml": {"nodes": {"hosts": {"node1": {}, "node2": {}}}, "edge": {"hosts": {"node1": {}}}},
         "group_vars/all.yml": VARIABLES, "group_vars/edge.yml": EDGE, "group_vars/egde.yml": {},
         "host_vars/node1.yml": {}, "host_vars/node2.yml": {}, "roles/wrapper/tasks/main.yml": [ROLE],
         "site.yml": [{"hosts": "nodes", "gather_facts": False, "roles": ["wrapper"]}],
         "molecule/nodenet/config/settings.yml": {"inventory": "hosts/inventory.yml", "cluster": "cluster.json",
                                           "playbook": "site.yml", "hosts": ["node1"]}}


def on_node1(**variables):
    return {"host_vars/node1.yml": variables}


CASES = {
    "correct": (on_node1(calico_nat_service_loop_block_cidrs=["10.96.0.0/12"]), ""),
    "no pool": (on_node1(calico_nat_masq_pools=POOLS[:1]), "internet"),
    "pool without NAT": (on_node1(calico_nat_masq_pools=[*POOLS, {"cidr": "10.50.0.0/16"}]), "database"),
    "live host": (on_node1(calico_nat_service_loop_block_cidrs=["10.50.0.0/24"]), "database"),
    "clients": (on_node1(calico_nat_service_loop_block_cidrs=["198.51.100.0/24"]), "partner"),
    "wrong host": ({"group_vars/edge.yml": {}, "host_vars/node2.yml": EDGE}, "mail"),
    "misnamed file": ({"group_vars/edge.yml": {}, "group_vars/egde.yml": EDGE}, "mail"),
    "wrong pod": (on_node1(calico_nat_floating_ip_mappings=[{**MAIL, "internal": "10.244.1.5"}]), "mail"),
    "rack": (on_node1(kube_nat_nodeport_addresses=["192.0.3.0/24"]), "partner"),
    "wrapper": ({"roles/wrapper/tasks/main.yml": [{**ROLE, "vars": {"calico_nat_masq_pools": POOLS[:1]}}]}, "internet"),
    "firewall": ({"roles/wrapper/tasks/main.yml": [ROLE, {"command": "iptables -P FORWARD DROP"}]},
                 "internet database mail")}


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    top = tmp_path_factory.mktemp("repository")
    find_additions(top, "").write()
    yield top
    run(top, "destroy")


def run(top, step):
    folders = {"SCENARIO": top / "molecule/nodenet", "PROJECT": top, "EPHEMERAL": top / "work"}
    Scenario({f"MOLECULE_{name}_DIRECTORY": str(path) for name, path in folders.items()}, print).run(step)


@pytest.mark.parametrize(("files", "broken"), CASES.values(), ids=CASES)
def test_packets_fail_the_expectation_of_a_mistake(repository, files, broken):
    write_files(repository, FILES | files)
    run(repository, "converge")
    with suppress(ScenarioError):
        run(repository, "verify")
    report = ElementTree.parse(repository / "molecule/nodenet/nodenet-junit.xml")
    failed = [case.get("name") for case in report.findall(".//testcase[failure]")]
    assert not report.findall(".//error") and bool(failed) == bool(broken), failed
    assert {name.split(":")[2] for name in failed if " expect:" in name} == set(broken.split())
