# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tags and --start-at-task run each playbook of the collection as a whole, leave it out, or are refused."""

from __future__ import annotations

import subprocess

import pytest
import yaml
from support.drivers.role import DrivenFleet, drive
from support.harness.fleet import TOP, cluster
from support.harness.node import node
from support.harness.playbooks import PlaybookRun

PLAYBOOKS = [".".join(path.relative_to(TOP / "playbooks").with_suffix("").parts)
             for pattern in ("playbooks/*.yml", "playbooks/molecule/*.yml") for path in sorted(TOP.glob(pattern))
             if path.stem != "demo_inventory"]
MINE = {"name": "Own play", "hosts": "nodes", "gather_facts": False, "tasks": [
    {"name": "Own task", "ansible.builtin.debug": {"msg": "the own task has run"}, "tags": ["mine"]}]}
AUDIT = {"import_playbook": "metal.nodenet.verify", "tags": ["audit"]}
NOTHING = "would do nothing, and still succeed"


@pytest.fixture
def fleet(tmp_path):
    """One node without rules. An audit of it finds differences, and succeeds."""
    with node() as namespace:
        nodes = DrivenFleet(tmp_path, {"node1": namespace}, nodenet_cluster_file="cluster.json", node_name="node1",
                            node_prerequisites=False, node_persistence=False,
                            nodenet_fail_on=["failed"], nodenet_commit_confirm=False)
        nodes.write("cluster.json", cluster(["10.244.1.5"]))
        yield nodes


def site(fleet, *plays):
    (fleet.folder / "site.yml").write_text(yaml.safe_dump(list(plays)))
    return "site.yml"


def has_audited(fleet):
    return (fleet.folder / ".nodenet/verify.json").exists()


def refused(run, *messages):
    assert "TASK [" not in run.failed(*messages).text


@pytest.mark.seeded(cases=5)
@pytest.mark.slow
@pytest.mark.parametrize("playbook", PLAYBOOKS)
def test_no_playbook_succeeds_without_its_tasks(fleet, playbook):
    refused(fleet.playbook(playbook, "--tags", "typo"), f"metal.nodenet.{playbook} {NOTHING}", "--tags typo")


@pytest.mark.seeded(cases=5)
@pytest.mark.parametrize("command", [
    "apply --tags kube_nat", "apply --tags nodenet", "apply --skip-tags calico_nat", "apply --skip-tags persistence",
    "apply --skip-tags always", "apply --skip-tags tagged", "prepare --skip-tags prerequisites",
    "follow --skip-tags follow", "apply --skip-tags ingress", "remove --tags persistence"])
def test_a_part_of_a_playbook_is_refused(fleet, command):
    refused(fleet.playbook(*command.split()), f"metal.nodenet.{command.split()[0]} would ")
    assert ":KUBE-" not in fleet.nodes["node1"].save("ipv4")


@pytest.mark.play
def test_tags_of_the_environment_count(fleet):
    done = subprocess.run(["env", "ANSIBLE_RUN_TAGS=typo", "ansible-playbook", "-i", "inventory.yml",
                           "metal.nodenet.verify"], cwd=fleet.folder, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=False)
    refused(PlaybookRun(done.returncode, done.stdout, done.stderr), NOTHING)


@pytest.mark.slow
def test_the_files_of_a_scenario_cannot_be_emptied(fleet):
    run = fleet.run(str(TOP / "playbooks/files/molecule/verify.yml"), "--tags", "typo", "--skip-tags", "notest")
    refused(run, f"metal.nodenet.molecule.verify {NOTHING}")


@pytest.mark.slow
def test_an_earlier_playbook_of_the_command_line_is_no_excuse(fleet):
    run = drive(fleet.folder, site(fleet, MINE), "metal.nodenet.verify", "--tags", "mine")
    run.failed("the own task has run", NOTHING)


@pytest.mark.slow
def test_options_that_remove_none_of_our_tasks_work(fleet):
    options = "--tags mine,audit --skip-tags molecule-notest,notest,persistence --start-at-task Own*"
    assert "WARNING" not in fleet.run(site(fleet, MINE, AUDIT), *options.split()).ok().text
    assert has_audited(fleet)


@pytest.mark.slow
def test_a_tag_of_the_import_reaches_the_included_tasks(fleet):
    plays = MINE, AUDIT, {"import_playbook": "metal.nodenet.apply", "tags": "{{ tag }}"}
    assert "1 node: 1 changed" in fleet.run(site(fleet, *plays), "--tags", "network", tag="network").ok().text
    assert ":KUBE-SVC" in fleet.nodes["node1"].save("ipv4") and not has_audited(fleet)


@pytest.mark.parametrize("options", ["--tags mine", "--skip-tags audit,change", "--start-at-task Own*"])
def test_a_site_can_leave_our_playbooks_out(fleet, options):
    plays = AUDIT, {"import_playbook": "metal.nodenet.apply", "tags": ["change"]}, MINE
    assert "the own task has run" in fleet.run(site(fleet, *plays), *options.split()).ok().text
    assert ":KUBE-" not in fleet.nodes["node1"].save("ipv4") and not has_audited(fleet)


@pytest.mark.slow
def test_a_run_does_not_start_within_a_playbook(fleet):
    refused(fleet.playbook("apply", "--start-at-task", "*"), "is a task of metal.nodenet.apply")


@pytest.mark.slow
def test_a_listing_takes_any_tags(fleet):
    fleet.playbook("apply", "--list-tasks", "--tags", "typo").ok()
