# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One inventory gives the same rules through the role node and the playbooks, and no variable is lost silently."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.isolation import isolated_playbook
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.scenario import Scenario
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import read_settings
from support.drivers.role import drive
from support.harness.fleet import cluster, make_nodes
from support.networks.small_fleet import SmallFleet
from support.samples.user_repository import write_files

pytestmark = pytest.mark.slow
MAPPINGS, CIDRS = "calico_nat_floating_ip_mappings", "calico_nat_service_loop_block_cidrs"
WEB = {"external": "198.51.100.10", "internal": "10.244.1.5"}
MAIL = {"external": "198.51.100.11", "internal": "10.244.1.6"}
#: The collection has a file of this name beside its playbooks.
BASE = {"node_cluster": "cluster.yml", "node_name": "{{ inventory_hostname }}", "node_prerequisites": False,
        "node_families": ["ipv4"], "persistence_units": "never", "nodenet_commit_confirm": False}
CALICO = {"node_calico_nat": True, "calico_nat_host_ips": False}
COMPOSED = {"group_vars/all.yml": {**CALICO, f"{MAPPINGS}__web": [WEB], CIDRS: ["203.0.113.0/25"]},
            "group_vars/nodes.yml": {f"{CIDRS}__lab": ["203.0.113.128/25"]},
            "host_vars/node1.yml": {f"{MAPPINGS}__mail": [MAIL, WEB]}}
PLAN = ".nodenet/plan.json"


@pytest.fixture
def fleet(tmp_path, nft_node):
    created = SmallFleet(tmp_path, {"node1": nft_node}, **BASE)
    created.write("cluster.yml", cluster(["10.244.1.5"]))
    return created


@pytest.fixture
def pair(tmp_path):
    created = SmallFleet(tmp_path, make_nodes(["node1", "node2"]), **BASE)
    created.write("cluster.yml", cluster(["10.244.1.5"]))
    yield created
    for node in created.nodes.values():
        node.close()


def rules(fleet, host="node1"):
    return fleet.nodes[host].save("ipv4")


def test_the_role_and_the_playbooks_agree_on_node_cluster_and_composed_lists(fleet, routing):
    write_files(fleet.folder, COMPOSED)
    assert "WARNING" not in fleet.playbook("plan").ok().text
    fleet.write("host_vars/node1.yml", {f"{MAPPINGS}__mail": [{**MAIL, "internal": "10.244.1.7"}]})
    fleet.playbook("apply", nodenet_plan=PLAN).failed("floating_ip", "has changed since the plan")
    write_files(fleet.folder, COMPOSED)
    fleet.playbook("apply", nodenet_plan=PLAN).ok()
    for text in ("10.96.0.1", "198.51.100.10", "198.51.100.11", "203.0.113.0/25", "203.0.113.128/25"):
        assert text in rules(fleet)
    assert not fleet.role("node").ok().changed()
    fleet.playbook("verify").ok()
    run = fleet.playbook("verify", **{f"{MAPPINGS}__mail": [{**MAIL, "internal": "x"}]})
    run.failed(f"{MAPPINGS}__mail[0]: internal: 'x'")


def test_molecule_expects_and_applies_the_composed_lists(fleet):
    write_files(fleet.folder, COMPOSED)
    (fleet.folder / "config").mkdir()
    settings = fleet.write("config/settings.yml", {"inventory": "inventory.yml", "cluster": "cluster.yml"})
    directories = {f"MOLECULE_{name}_DIRECTORY": str(fleet.folder) for name in ("SCENARIO", "PROJECT", "EPHEMERAL")}
    variables = Scenario(directories, print).host_variables()["node1"]
    assert (variables[MAPPINGS], variables[CIDRS]) == ([MAIL, WEB], ["203.0.113.0/25", "203.0.113.128/25"])
    # The command of converge, with a network namespace in place of a container.
    command = isolated_playbook("", read_settings(settings, fleet.folder), fleet.folder, {}, {})
    fleet.playbook("apply", command[-2], nodenet_hosts="nodes", molecule_connection="metal.nodenet.netns").ok()
    assert not fleet.role("node").ok().changed()


def test_the_variables_of_a_window_apply_to_node_cluster(fleet):
    fleet.playbook("plan", node_cluster="{{ playbook_dir }}/cluster.yml").ok()
    fleet.write("cluster.yml", cluster(["10.244.1.6"]))
    fleet.playbook("apply", nodenet_plan=PLAN).failed("The input has changed since the plan")
    fleet.playbook("apply", nodenet_plan=PLAN, nodenet_planned_input=True, node_cluster="cluster.yml").ok()
    assert "10.244.1.5" in rules(fleet)


def test_explain_and_collect_read_node_cluster(fleet):
    assert "web0" in fleet.playbook("explain", source="node1", destination="10.96.0.1:80").text
    fleet.playbook("collect").ok()
    assert (fleet.folder / ".nodenet/collected.tar.gz").exists()


def test_hosts_can_have_their_own_clusters(pair):
    write_files(pair.folder, {"host_vars/node2.yml": {"node_cluster": "west.json"},
                              "files/west.json": json.dumps(cluster(["10.244.2.9"]))})
    pair.playbook("plan").ok()
    pair.playbook("apply", "--limit=node2", nodenet_plan=PLAN).ok()
    assert "10.244.2.9" in rules(pair, "node2")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("value", "message"), [
    ("gone.json", "gone.json was not found on the controller"), ([], "there is no input. Set node_cluster or")])
def test_a_missing_cluster_has_a_short_message(fleet, value, message):
    run = fleet.playbook("plan", node_cluster=value).failed(message)
    [line] = [line for line in run.text.splitlines() if "FAILED  " in line]
    assert "node_cluster" in line
    assert len(line) < 350


def test_a_playbook_warns_if_another_source_replaces_node_cluster(fleet):
    fleet.write("other.json", cluster(["10.244.1.6"]))
    fleet.set_variables(**BASE, nodenet_cluster_file="other.json")
    assert "cluster.yml is ignored, because this run reads" in fleet.playbook("plan").ok().flat


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("is_stored", [True, False])
def test_deleting_the_last_entries_names_the_empty_list(fleet, is_stored):
    switches = {**CALICO, "node_kube_nat": False, "calico_nat_masq": False, "node_persistence": is_stored}
    fleet.role("node", **switches, **{f"{MAPPINGS}__web": [WEB], CIDRS: ["203.0.113.0/24"]},
               nodenet_accept="203.0.113.0/24").ok()
    run = fleet.playbook("plan", **switches).failed(f"set {MAPPINGS}: []", f"set {CIDRS}: []")
    assert not is_stored or "FelixConfiguration" not in run.text
    fleet.role("node", **switches, **{MAPPINGS: [], CIDRS: []}, nodenet_accept=WEB["external"]).ok()
    assert "198.51.100.10" not in rules(fleet)


def test_a_near_miss_on_a_later_host_stops_apply_before_the_first_one(pair):
    write_files(pair.folder, {"host_vars/node2.yml": {"nodenet_strictt": True}})
    pair.playbook("apply").failed("node2: nodenet_strictt is not a variable")
    assert "KUBE-" not in rules(pair)


def test_a_near_miss_of_a_protection_stops_the_role_but_not_a_rollback(fleet):
    fleet.role("node", node_refusee=["dropped"]).failed("Did you mean node_refuse?")
    assert "KUBE-" not in rules(fleet)
    assert "Read the runs of the node" in fleet.playbook("rollback", node_refusee=["dropped"]).text
    fleet.playbook("rollback", nodenet_host="node1").failed("Did you mean nodenet_hosts?", "No node was changed")


def run_from_site(fleet, playbook, *options):
    return drive(fleet.folder / "site", playbook, *options, inventory="../inventory.yml")


def test_variables_beside_site_yml_are_named_and_protections_stop_apply(fleet):
    write_files(fleet.folder / "site", {
        "cluster.yml": cluster(["10.244.1.5"]), "group_vars/others.yml": {"nodenet_strict": True},
        "group_vars/all/rules.yml": {"kube_nat_masquerade_all": True, "node_prerequisites": False, "motd": ""},
        "host_vars/node1.yml": {"nodenet_refuse": ["dropped"]}, "group_vars/nodes.yml": "a: [s3cret",
        "window.yml": [{"import_playbook": "metal.nodenet.apply"}]})
    run = run_from_site(fleet, "metal.nodenet.plan").ok()
    assert "rules.yml sets kube_nat_masquerade_all, but this run does not use that" in run.flat
    assert "nodes.yml is not valid YAML or cannot be decrypted" in run.flat
    assert "s3cret" not in run.text
    run_from_site(fleet, "window.yml").failed("node1.yml sets nodenet_refuse. That would protect this window")
    assert "KUBE-" not in rules(fleet)
    run_from_site(fleet, "metal.nodenet.apply", "-e", "@host_vars/node1.yml").ok()
