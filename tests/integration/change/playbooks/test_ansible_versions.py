# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The oldest supported ansible-core, with settings like kubespray's, and an older one. "make versions" runs more."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import pytest
import yaml
from fuzz.budget import sample
from support.harness.fleet import TOP, cluster
from support.harness.node import node
from support.harness.other_ansible import OLDEST, run_with
from support.harness.playbooks import PlaybookRun

#: That of Ubuntu 24.04. It knows neither ``break_when`` nor the option ``public`` of ``import_role``.
TOO_OLD = "2.16"
SENTENCE = f"metal.nodenet needs ansible-core {OLDEST} or newer, but this is ansible-core {TOO_OLD}."
KUBESPRAY = {
    "ANSIBLE_PIPELINING": "true", "ANSIBLE_GATHERING": "smart", "ANSIBLE_CACHE_PLUGIN": "jsonfile",
    "ANSIBLE_CACHE_PLUGIN_CONNECTION": "facts", "ANSIBLE_DISPLAY_SKIPPED_HOSTS": "no",
    "ANSIBLE_TRANSFORM_INVALID_GROUP_CHARS": "ignore", "ANSIBLE_CALLBACKS_ENABLED": "ansible.posix.profile_tasks",
    "ANSIBLE_LIBRARY": "./library", "ANSIBLE_ROLES_PATH": "roles", "ANSIBLE_DEPRECATION_WARNINGS": "false"}
TEMPLATE = "{{ 7 * 6 }}"
NO_NODE = {"all": {"hosts": {"node1": {"ansible_connection": "metal.nodenet.netns",
                                       "ansible_netns_name": "nodenet-none"}}}}


def run(version: str, folder: Path, program: str, *arguments: str) -> PlaybookRun:
    return run_with(version, folder, program, *arguments, environment=KUBESPRAY)


def write(path: Path, content: object) -> str:
    path.write_text(yaml.safe_dump(content))
    return str(path)


@pytest.mark.play
def test_the_oldest_version_audits_a_node_and_evaluates_no_text_of_it(tmp_path: Path) -> None:
    objects = cluster(["10.244.1.5"], nodes=["node1"])
    objects["items"] = [item for item in objects["items"] if item["kind"] != "IPPool"]
    objects["items"][0]["metadata"]["labels"] = {"rack": TEMPLATE}
    objects["items"][0]["status"] = {"addresses": [{"type": "InternalIP", "address": "192.0.2.11"}]}
    (tmp_path / "cluster.json").write_text(json.dumps(objects))
    playbook = write(tmp_path / "site.yml", [
        {"hosts": "nodes", "gather_facts": False, "tasks": [
            {"ansible.builtin.debug": {"msg": "label {{ nodenet_node.labels.rack }}, composed {{ rack }}"}}]},
        {"import_playbook": "metal.nodenet.verify"}])
    with node() as audited:
        audited.add_interface("eth0", ["192.0.2.11/24"])
        audited.ip("route", "add", "default", "via", "192.0.2.1")
        audited.add_interface("cni0", ["10.244.1.1/24"])
        audited.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        audited.module(cluster=str(tmp_path / "cluster.json"), remote_src=True, node_name="node1")
        audited.iptables("-I", "FORWARD", "-d", "10.244.0.0/16", "-m", "comment", "--comment", TEMPLATE, "-j", "DROP")
        inventory = write(tmp_path / "test.nodenet.yml", {
            "plugin": "metal.nodenet.cluster", "cluster": "cluster.json", "strict": True, "compose": {
                "rack": "nodenet_node.labels.rack", "ansible_connection": "'metal.nodenet.netns'",
                "ansible_netns_name": repr(audited.name), "ansible_python_interpreter": repr(sys.executable),
                "node_state_dir": repr(str(tmp_path / "state"))}})
        done = run(OLDEST, tmp_path, "ansible-playbook", "-i", inventory, playbook)
    done.failed(f"label {TEMPLATE}, composed {TEMPLATE}", f'--comment "{TEMPLATE}"', "1 node: 1 broken")
    assert "WARNING" not in done.text
    assert f"ansible-core {OLDEST}." in (tmp_path / ".nodenet/verify.json").read_text()


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize(("playbook", "variables"), [
    ("verify", {"nodenet_cluster_api": {"context": "{{ mistyped }}"}}),
    ("explain", {"nodenet_cluster_api": "{{ own }}", "own": {"context": "{{ mistyped }}"}}),
    ("apply", {"nodenet_refuse": ["{{ mistyped }}"]})])
def test_a_variable_with_an_undefined_part_is_not_ignored(tmp_path: Path, playbook: str, variables: dict) -> None:
    (tmp_path / "cluster.json").write_text(json.dumps(cluster(["10.244.1.5"])))
    run(OLDEST, tmp_path, "ansible-playbook", "-i", write(tmp_path / "hosts.yml", NO_NODE), f"metal.nodenet.{playbook}",
        "-e", json.dumps({"nodenet_cluster_file": "cluster.json", **variables})).failed(
            f"{next(iter(variables))}: ", "'mistyped' is undefined")


@pytest.mark.play
def test_objects_in_a_variable_can_have_timestamps_and_unsafe_text(tmp_path: Path) -> None:
    objects = cluster(["10.244.1.5"])["items"]
    objects[0]["metadata"].update(creationTimestamp="TIME", annotations={"note": "TEXT"})
    text = yaml.safe_dump({"nodenet_cluster_objects": objects})
    (tmp_path / "vars.yml").write_text(
        text.replace("TIME", "2026-01-02T03:04:05Z").replace("TEXT", "!unsafe '{{ mistyped }}'"))
    run(OLDEST, tmp_path, "ansible-playbook", "-i", write(tmp_path / "hosts.yml", NO_NODE), "metal.nodenet.plan",
        "-e", "@vars.yml").failed("1 services, sha256", "There is no network namespace")


@pytest.mark.play
def test_a_playbook_reads_node_cluster(tmp_path: Path) -> None:
    (tmp_path / "cluster.json").write_text(json.dumps(cluster(["10.244.1.5"])))
    hosts = {"all": {**NO_NODE["all"], "vars": {"node_cluster": "cluster.json", "nodenet_allow_empty": False}}}
    run(OLDEST, tmp_path, "ansible-playbook", "-i", write(tmp_path / "hosts.yml", hosts), "metal.nodenet.plan").failed(
        "1 services, sha256", "There is no network namespace")


@pytest.mark.play
def test_a_lookup_sees_the_variables_of_its_own_host(tmp_path: Path) -> None:
    of_host = NO_NODE["all"]["hosts"]["node1"]
    hosts = {"all": {"hosts": {name: {**of_host, "own": f"{name}.json"} for name in ("node1", "node2")},
                     "vars": {"node_cluster": "{{ lookup('vars', 'own') }}", "nodenet_select": {"namespaces": ["a"]}}}}
    for name in ("node1", "node2"):
        (tmp_path / f"{name}.json").write_text(json.dumps(cluster(["10.244.1.5"])))
    run(OLDEST, tmp_path, "ansible-playbook", "-i", write(tmp_path / "hosts.yml", hosts), "metal.nodenet.plan").failed(
        "the hosts do not share one cluster", "There is no network namespace")


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize("playbook", [path.stem for path in sorted(TOP.glob("playbooks/*.yml"))
                                      if path.stem != "demo_inventory"])
def test_an_older_version_stops_a_playbook_before_its_first_play(tmp_path: Path, playbook: str) -> None:
    done = run(TOO_OLD, tmp_path, "ansible-playbook", "-i", write(tmp_path / "hosts.yml", NO_NODE),
               f"metal.nodenet.{playbook}").failed(SENTENCE)
    assert "PLAY" not in done.text


@pytest.mark.seeded
@pytest.mark.play
def test_an_older_version_stops_each_role_and_module_before_it_connects(tmp_path: Path) -> None:
    hosts = write(tmp_path / "hosts.yml", NO_NODE)
    for role in sample(sorted(TOP.glob("roles/*")), 1):
        playbook = write(tmp_path / "site.yml", [{"hosts": "all", "gather_facts": False,
                                                  "roles": [f"metal.nodenet.{role.name}"]}])
        run(TOO_OLD, tmp_path, "ansible-playbook", "-i", hosts, playbook).failed(SENTENCE)
    # Modules without an action plugin of their own name. With one, the first would end the run.
    modules = [path.stem for path in TOP.glob("plugins/modules/*.py")
               if not (TOP / "plugins/action" / path.name).exists() and path.stem not in ("_run_code", "_ask_resident")]
    playbook = write(tmp_path / "site.yml", [{"hosts": "all", "gather_facts": False, "tasks": [
        *({"block": [{f"metal.nodenet.{module}": None}], "rescue": [{"ansible.builtin.meta": "noop"}]}
          for module in modules), {"metal.nodenet.kube_nat_chains": None}]}])
    assert run(TOO_OLD, tmp_path, "ansible-playbook", "-i", hosts, playbook).failed().flat.count(
        SENTENCE) == len(modules) + 1


@pytest.mark.play
def test_an_older_version_reads_no_inventory(tmp_path: Path) -> None:
    inventory = write(tmp_path / "test.nodenet.yml", {"plugin": "metal.nodenet.cluster",
                                                      "cluster": str(TOP / "playbooks/files/cluster.yml")})
    done = run(TOO_OLD, tmp_path, "ansible-inventory", "-i", inventory, "--graph")
    # Ansible also wraps a warning at a hyphen.
    assert SENTENCE in done.flat.replace("- ", "-")
    assert "node-1" not in done.stdout


def checks_version(path: Path) -> bool:
    """Return whether Ansible reads the check while it parses a file."""
    imported = [path.parent / name for name in re.findall(r"import_tasks: (\S+\.yml)", path.read_text())]
    return path.name == "check_ansible.yml" or any(map(checks_version, imported))


def test_each_playbook_and_role_imports_the_check_of_the_version() -> None:
    files = [*TOP.glob("playbooks/*.yml"), *TOP.glob("roles/*/tasks/main.yml")]
    assert [path.name for path in files if not checks_version(path)] == ["demo_inventory.yml"]
