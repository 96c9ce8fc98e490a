# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Modules, roles, plan and apply agree on null, empty and undefined values, and on variables that use facts."""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import sys

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import prefix_of, role_variables
from support.drivers.calico import remove_link_local_addresses
from support.drivers.role import DrivenFleet
from support.generators.list_options import LIST_OPTIONS, VALUES, is_refused
from support.harness.fleet import TOP, cluster, make_nodes
from support.harness.playbooks import PlaybookRun
from support.samples.builders import endpoint_slice, service
from support.samples.user_repository import write_files

pytestmark = pytest.mark.slow
KUBE = "kube_nat_chains"
SERVICES = {"services": [service(type="NodePort", externalIPs=["203.0.113.7"],
                                 ports=[{"name": "http", "port": 80, "nodePort": 30080}])],
            "endpoint_slices": [endpoint_slice("10.244.1.5")]}
#: What the node has before each case.
WRITTEN = {KUBE: SERVICES, "floating_ip": {"mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"}]}}
BASE = {"node_prerequisites": False, "node_persistence": True, "node_remember": False, "persistence_units": "never",
        "nodenet_serial": "100%", "nodenet_commit_confirm": False}
FAILED = "failed"


def outcomes(fleet, task):
    """Run a module in check mode. Return the plan of each host, or FAILED."""
    save = {"ansible.builtin.copy": {"dest": f"{fleet.folder}/outcomes.json", "content": (
        "{{ dict(groups.nodes | zip(groups.nodes | map('extract', hostvars, 'outcome'))) | to_json }}")},
        "run_once": True, "check_mode": False}
    block = {"block": [{**task, "register": "result"},
                       {"ansible.builtin.set_fact": {"outcome": "{{ result.plan_sha256 }}"}}],
             "rescue": [{"ansible.builtin.set_fact": {"outcome": FAILED}}]}
    fleet.write("play.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [block, save]}])
    fleet.run("play.yml", "--check").ok()
    return fleet.read("outcomes.json")


def failures(run):
    """Return what Ansible has printed about the failure of each host."""
    return dict(re.findall(r"(?m)^fatal: \[(\S+)\]: (.*(?:\n .*)*)", run.stdout))


def host_variables(module, options):
    """Return the same options for a task, and as the variables of the roles."""
    return {"node_kube_nat": module == KUBE, "node_calico_nat": module != KUBE,
            **{f"given_{option}": options.get(option, "{{ omit }}") for option in role_variables(module)},
            **{prefix_of(name): name == module for name in MODULE_ORDER if name != KUBE},
            **{role_variables(module)[option]: value for option, value in options.items()}}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("module", ["floating_ip", KUBE])
def test_only_an_empty_list_removes_anything(tmp_path, nft_node, module):
    """Each case is a host, and all hosts are the same node. The unit test with this file's name has all lists."""
    remove_link_local_addresses(nft_node)
    written = {**WRITTEN[module], "state_dir": str(tmp_path / "state"), "node_name": "node1"}
    lists = {option: variable for name, option, variable in LIST_OPTIONS
             if name == module and option in ("services", "allowed_external_ips", "mappings", "cluster")}
    cases = {f"{option}-{kind}": {**written, option: value} for option in lists for kind, value in VALUES.items()}
    cases |= {f"{option}-unset": {name: value for name, value in written.items() if name != option}
              for option in lists if option in written}
    cases["written"] = written
    fleet = DrivenFleet(tmp_path, dict.fromkeys(cases, nft_node), **BASE, node_refuse=[])
    write_files(tmp_path, {f"host_vars/{host}.yml": {**host_variables(module, options),
                                                     "node_state_dir": written["state_dir"]}
                           for host, options in cases.items()})
    fleet.playbook("apply", "--limit=written").ok()
    before = nft_node.saves()

    # ansible-core 2.18 keeps the null of a plain variable. It turns that of any other expression into an empty text.
    arguments = {option: f"{{{{ given_{option} }}}}" for option in {*written, *lists}}
    plans = outcomes(fleet, {f"metal.nodenet.{module}": {**arguments, "refuse": []}})
    role = "kube_nat" if module == KUBE else "calico_nat"
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": [f"metal.nodenet.{role}"]}])
    messages = failures(fleet.run("site.yml", "--check").failed())
    fleet.playbook("plan").failed()
    for saved in (fleet.read(f".nodenet/review-{role}.json"), fleet.read(".nodenet/plan.json")):
        assert plans == {host: (saved["hosts"].get(host) or {}).get(module, FAILED) for host in cases}

    assert plans["written"] == ""
    refused = {f"{option}-{kind}": lists[option] for option in lists for kind in VALUES if is_refused(option, kind)}
    for host, variable in refused.items():
        assert plans[host] == FAILED and (variable in messages[host] or "mistyped" in messages[host])
    for option in lists:
        assert plans[f"{option}-null"] == (FAILED if option in written else "")
    removing = "allowed_external_ips" if module == KUBE else "mappings"
    assert plans[f"{removing}-empty"] not in ("", FAILED)

    messages = failures(fleet.playbook("apply").failed("No node was changed"))
    for host, variable in refused.items():
        assert f"{variable}: " in messages[host]
    for_apply = {host for host, plan in plans.items() if plan == FAILED} - refused.keys()
    if for_apply:
        run = fleet.playbook("apply", f"--limit={','.join(for_apply)}").failed()
        assert {host for host, count in run.count("failed").items() if count} == for_apply
    assert nft_node.saves() == before
    accepted = f"--limit={','.join(host for host, plan in plans.items() if plan != FAILED)}"
    run = fleet.playbook("apply", "--check", accepted, nodenet_plan=".nodenet/plan.json").ok()
    assert all(run.changed(host) for host, plan in plans.items() if plan not in ("", FAILED))


def run_with(version, fleet, *arguments):
    if not version:
        return fleet.run(*arguments)
    packages = subprocess.run([sys.executable, TOP / "tests/tools/other_ansible.py", version], check=True, text=True,
                              stdout=subprocess.PIPE).stdout.strip()
    done = subprocess.run([sys.executable, f"{packages}/bin/ansible-playbook", "-i", "inventory.yml", *arguments],
                          env={**os.environ, "PYTHONPATH": packages, "ANSIBLE_PIPELINING": "true"},
                          cwd=fleet.folder, text=True, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


@pytest.fixture
def pair(tmp_path):
    fleet = DrivenFleet(tmp_path, make_nodes(["node1", "node2"]), **BASE, node_families=["ipv4"],
                        **{f"kube_nat_{option}": value for option, value in SERVICES.items()})
    for number, node in enumerate(fleet.nodes.values(), 11):
        node.add_interface("eth0", [f"192.0.2.{number}/24"])
    yield fleet
    for node in fleet.nodes.values():
        node.close()


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("version", ["", pytest.param("2.18", marks=pytest.mark.play)])
def test_the_playbooks_gather_the_facts_that_a_variable_uses(pair, version):
    # Only node1 uses facts: through another variable, behind a default, and those of another host.
    write_files(pair.folder, {
        "host_vars/node1.yml": {"kube_nat_nodeport_addresses": ["{{ own }}"], "node_calico_nat": True,
                                "own": "{{ ansible_eth0.ipv4.address | default('0.0.0.0') }}/32",
                                "calico_nat_masq": False, "calico_nat_floating_ip": False, "calico_nat_host_ips": False,
                                "calico_nat_service_loop_block_cidrs__peer": ["{{ hostvars.node2.address }}/32"],
                                "kube_nat_allowed_external_ips": "{{ site.ranges }}", "site": {"ranges": None}},
        "host_vars/node2.yml": {"address": "{{ ansible_facts.eth0.ipv4.address }}"}})
    run_with(version, pair, "metal.nodenet.plan").ok()
    run_with(version, pair, "metal.nodenet.apply", "-e", "nodenet_plan=.nodenet/plan.json").ok()
    rules = pair.nodes["node1"].save("ipv4")
    for text in ("-A KUBE-SERVICES -d 192.0.2.11/32", "-A cali-cidr-block -d 192.0.2.12/32", "203.0.113.7"):
        assert text in rules
    run_with(version, pair, "metal.nodenet.apply", "--limit=node1").failed("calico_nat_service_loop_block_cidrs__peer")
    assert pair.nodes["node1"].save("ipv4") == rules


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("version", ["", pytest.param("2.18", marks=pytest.mark.play)])
def test_a_variable_of_a_later_module_or_batch_stops_the_first_write(pair, version):
    variable = "calico_nat_floating_ip_mappings"
    write_files(pair.folder, {"host_vars/node2.yml": {
        "node_calico_nat": True, variable: [{"external": "198.51.100.10", "internal": "{{ mistyped }}"}]}})
    (pair.folder / "site.yml").write_text(yaml.safe_dump([
        {"hosts": "node2", "gather_facts": False, "roles": ["metal.nodenet.node"]}]))
    run_with(version, pair, "site.yml").failed(f"{variable}: ", "mistyped")
    run_with(version, pair, "metal.nodenet.apply", "-e", json.dumps({"nodenet_serial": 1})).failed(
        f"node2: {variable}: ", "No node was changed")
    assert ":KUBE-" not in json.dumps(pair.saves())


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("name", ["node_name", "node_zone"])
def test_an_empty_text_of_the_user_is_a_lost_value_but_the_default_of_the_role_is_not(tmp_path, nft_node, name):
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, node_cluster="cluster.json", node_prerequisites=False,
                        persistence_units="never", nodenet_commit_confirm=False)
    content = cluster(["10.244.1.5", "10.244.2.5"], nodes=["node1", socket.gethostname().lower()])
    for zone, endpoint in zip("ab", content["items"][3]["endpoints"], strict=True):
        endpoint["hints"] = {"forZones": [{"name": zone}]}
    fleet.write("cluster.json", content)
    given = {"node_name": "node1", "node_zone": "a", "kube_nat_detect_local": {"mode": "node_cidr"}}
    fleet.role("node", **given).ok()
    fleet.role("node", **{**given, name: ""}).failed(name, "empty")
    del given[name]
    assert fleet.role("node", **given).ok().changed()
