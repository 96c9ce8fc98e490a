# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The undo that a result offers works as typed, and rollback looks at what it has done."""

from __future__ import annotations

import re
import shlex
from contextlib import ExitStack

import pytest
from support.fakes.programs import running
from support.networks.driven_site import DrivenSite
from support.networks.path_network import FAR
from support.networks.tried_site import DEAD, NODE_PORT, SPARE

DB = {"from": "pods", "to": "shop/db"}
ONLY_NODE1 = ("--limit", "node1")


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        yield DrivenSite(stack, tmp_path)


def run_printed(site, text, position=-1):
    """Run the last command that a text has for rollback."""
    words = shlex.split(re.findall(r"ansible-playbook .*metal\.nodenet\.rollback.*", text)[position])
    return site.fleet.run("metal.nodenet.rollback", *(word for word in words[3:] if word != "metal.nodenet.rollback"),
                          namespace=site.hosts["router"].name)


@pytest.mark.slow
def test_the_undo_reaches_only_the_hosts_of_the_run_and_names_the_connections_that_fail(site):
    site.services["db"].endpoints = [DEAD[4], FAR[6]]
    site.write_unprotected()
    before = site.fleet.saves()
    site.services["db"].endpoints = list(SPARE.values())
    site.set([DB, {"from": "outside", "to": f"node1:{NODE_PORT}"}, {"from": "pods", "to": "outside"}])
    inventory = site.fleet.read("inventory.yml")
    inventory["nodes"]["vars"].pop("node_state_dir")
    inventory["storage"] = {"hosts": {"nas1": {"ansible_connection": "metal.nodenet.netns",
                                               "ansible_netns_name": "missing"}}}
    site.fleet.write("inventory.yml", inventory)
    written = site.run("role", play={"hosts": "node1", "vars": {"node_state_dir": str(site.fleet.state_dir("node1"))}})
    undone = run_printed(site, written.ok().stdout).ok()
    assert site.fleet.saves() == before
    assert "nas1" not in undone.text
    assert "After the rollback, 3 expectations: 1 working, 1 failing, 1 not tried" in undone.flat
    assert "fails: pods to shop/db: shop/pod1 on node1 to shop/db at 10.96.0.11:5432 was refused" in undone.flat
    assert "export the cluster again" in undone.flat


@pytest.mark.slow
def test_a_lost_node_has_a_command_for_its_console_also_after_a_failed_rollback(site):
    before, gone = site.fleet.saves(), {"ansible_connection": "metal.nodenet.netns", "ansible_netns_name": "gone"}
    site.services["db"].endpoints = list(SPARE.values())
    site.fleet.write("task.yml", [{"ansible.builtin.ping": None, "delegate_to": "gone", "vars": gone}])
    site.set([DB], {"node1": {"nodenet_probe_tasks": "task.yml"}}, nodenet_commit_confirm_timeout=600)
    console = re.compile(r"console of node1:\n +(.*)")
    command = console.search(site.run("role").failed("unconfirmed node1").stdout)[1]
    site.run("rollback", *ONLY_NODE1, "-e", "ansible_netns_name=gone").failed("left armed by an earlier command")
    assert console.search((site.fleet.folder / "reports/result.md").read_text())[1] == command
    assert site.fleet.saves() != before
    site.hosts["node1"].exec("sh", "-c", command)
    assert site.fleet.saves() == before
    site.run("rollback").ok()
    assert site.fleet.read("reports/result.json")["guards"] == []


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["apply", "role"])
def test_a_run_that_only_sets_a_sysctl_has_no_undo_and_hides_the_window(site, tmp_path, way):
    before = site.fleet.saves()
    site.services["db"].endpoints = list(SPARE.values())
    site.set([DB], node_prerequisites=True, prerequisites_install=False, prerequisites_br_netfilter=False,
             prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"),
             prerequisites_modules_file=str(tmp_path / "modules.conf"))
    site.run(way, *ONLY_NODE1).ok()
    after = site.fleet.saves()
    site.hosts["node1"].exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
    repair = site.run(way, *ONLY_NODE1).ok()
    assert not site.fleet.read("reports/result.json")["advice"]
    assert "has only set sysctls" in run_printed(site, repair.stdout).ok().flat
    plain = site.run("rollback", *ONLY_NODE1).ok()
    assert site.fleet.saves() == after
    assert "1 expectation: 1 working" in run_printed(site, plain.stdout).ok().flat
    assert site.fleet.saves() == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_write_says_what_its_undo_leaves(site, tmp_path, way):
    site.set([DB], node_prerequisites=True, prerequisites_install=False, prerequisites_br_netfilter=False,
             prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"),
             prerequisites_modules_file=str(tmp_path / "modules.conf"))
    site.run("remove", "--limit", "node2", node_expect=[]).ok()
    before = site.fleet.saves()
    written = site.run(way, "--limit", "node1,node2", kube_nat_masquerade_bit=13).ok()
    assert "Before this run, node2 had no rules." in written.flat
    assert re.search(r"the undo does not take back: [^:]*files", written.flat)
    assert len(list(filter(None, written.stdout.partition("2 nodes: 2 changed")[2].splitlines()))) <= 4
    assert "only the handshake" in (site.fleet.folder / "reports/result.md").read_text()
    after = site.fleet.saves()
    run_printed(site, written.stdout.partition("except on node2")[2], 0).ok()
    assert site.fleet.saves() == {**before, "node2": after["node2"]}
    result = site.fleet.read("reports/result.json")
    [write] = result["earlier"]
    assert result["complete"] and result["undone"] == write["run_ids"]
    assert site.fleet.read(f"reports/runs/result-{write['run_ids'][0]}.json")["hosts"] == write["hosts"]
    undone = run_printed(site, write["undo"][0]["command"]).ok()
    assert "node2 had no rules before the run, so none remain" in undone.flat
    assert "KUBE-SVC" not in site.hosts["node2"].save("ipv4")


@pytest.mark.slow
def test_a_write_names_the_tasks_that_its_undo_does_not_take_back(site):
    site.services["db"].endpoints = list(SPARE.values())
    site.set([DB])
    task = {"metal.nodenet.service_loop_block": {"cidrs": ["10.97.0.0/16"], "state_dir": "{{ node_state_dir }}"}}
    written = site.run("role", *ONLY_NODE1, play={"post_tasks": [task]}).ok()
    assert "On node1, the undo does not take back: service_loop_block without a guard" in written.flat
    run_printed(site, written.stdout).ok()
    assert "10.97.0.0/16" in site.hosts["node1"].save("ipv4") and SPARE[4] not in site.hosts["node1"].save("ipv4")


@pytest.mark.slow
def test_rules_that_were_left_to_kube_proxy_have_a_command_that_restores_them(site, tmp_path):
    before = site.fleet.saves()
    site.services["db"].endpoints = list(SPARE.values())
    site.set([])
    written = site.run("role", *ONLY_NODE1).ok()
    with running("kube-proxy", site.hosts["node1"], tmp_path):
        left = run_printed(site, written.stdout).ok()
        assert "rules left node1" in left.flat and not site.fleet.read("reports/result.json")["complete"]
        assert site.fleet.saves() != before
        run_printed(site, left.stdout).ok()
    assert site.fleet.saves() == before and site.fleet.read("reports/result.json")["complete"]


@pytest.mark.slow
def test_remove_beside_kube_proxy_takes_only_the_files(site, tmp_path):
    site.set([DB], node_refuse=["losses"], prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"),
             prerequisites_modules_file=str(tmp_path / "modules.conf"))
    before = site.fleet.saves()
    with running("kube-proxy", site.hosts["node1"], tmp_path):
        removal = site.run("remove", *ONLY_NODE1).ok()
    assert "changed node1 the rules of kube_nat_chains are left to kube-proxy" in removal.flat
    assert "LOSS" not in removal.text
    assert site.fleet.saves() == before
    assert not site.fleet.state_dir("node1").exists()
