# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""No scenario passes without testing, and that for users stays away from their cluster. No container is started."""

from __future__ import annotations

import contextlib
import json
import os
import runpy
import select
import shutil
import socket
import subprocess
import sys
import textwrap
from xml.etree import ElementTree

import ansible.constants as C
import pytest
import yaml
from ansible.parsing.vault import VaultLib, VaultSecret
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checkout import Checkout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.failure import StepFailed
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.isolation import (
    converge_command,
    environment,
    isolated_playbook,
    repository_environment,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.scenario import Scenario
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError, Settings
from support.drivers.role import drive
from support.harness.playbooks import PlaybookRun
from support.samples.user_repository import TOP, Production, exported_items, write_files

SHARED = TOP / "molecule/shared"
CONTAINERS = "playbooks/molecule/containers"
SCENARIOS = sorted(path.parent for path in TOP.glob("molecule/*/molecule.yml"))
COPIED = TOP / "playbooks/files/molecule"
problems = runpy.run_path(str(TOP / CONTAINERS / "files/steps.py"))["problems"]


def run(argv, folder, env=None):
    return subprocess.run(argv, cwd=folder, env=env or environment(folder), stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda path: path.name)
def test_a_shipped_scenario_has_all_its_settings(scenario):
    settings = yaml.safe_load((scenario / "molecule.yml").read_text())["ansible"]
    assert settings["env"]["ANSIBLE_CONFIG"] == f"${{MOLECULE_SCENARIO_DIRECTORY}}/../../{CONTAINERS}/ansible.cfg"
    arguments = settings["executor"]["args"]["ansible_playbook"]
    assert "--inventory=${MOLECULE_SCENARIO_DIRECTORY}/../inventory/" in arguments
    # It looks for missing steps.
    assert settings["playbooks"]["create"] == f"../../{CONTAINERS}/create.yml"
    assert not list(problems(scenario))


def test_missing_steps_and_playbooks_are_found(tmp_path):
    scenario = shutil.copytree(COPIED, tmp_path / "scenario")
    assert not list(problems(scenario))
    (scenario / "verify.yml").unlink()
    settings = scenario / "molecule.yml"
    settings.write_text(settings.read_text().replace("idempotence", "side_effect gone.yml"))
    assert list(problems(scenario)) == ["scenario.test_sequence lacks the step idempotence",
                                        "the playbook gone.yml of the step side_effect does not exist",
                                        "the playbook verify.yml of the step verify does not exist"]


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize(("inventory", "checks", "message"), [
    ({"others": {"hosts": {"client": None}}}, [], "Could not match supplied host pattern"),
    ({"containers": {"hosts": {"client": None}}}, [], "there are no checks"),
    ({"containers": {"hosts": {"client": None}}}, [{"from": "nod-1/web"}], "senders are not in the play: nod-1"),
])
def test_traffic_that_no_container_sends_is_a_failure(tmp_path, inventory, checks, message):
    write_files(tmp_path, {"hosts.yml": inventory})
    variables = json.dumps({"checks": checks, "ansible_connection": "podman_piped", "podman_piped_container": "none"})
    done = run(["ansible-playbook", "-i", "hosts.yml", "-e", variables, SHARED / "test_traffic.yml"], tmp_path)
    assert done.returncode != 0
    assert message in done.stdout


@pytest.mark.slow
def test_copying_keeps_changed_files(tmp_path):
    write_files(tmp_path, {"molecule/nodenet/config/settings.yml": "inventory: production\n"})
    drive(tmp_path, "metal.nodenet.molecule_init", inventory="localhost,").failed("settings.yml differs")
    assert {path.name: path.read_text() for path in (tmp_path / "molecule/nodenet").rglob("*.*")} == {
        "settings.yml": "inventory: production\n"}


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize("setting", ["~/nowhere:vendor ; a comment", "./vendor"])
def test_the_scenario_finds_the_collection_where_ansible_cfg_says(tmp_path, setting):
    """The repository is moved after the scenario was added, as by a clone."""
    first, clone = tmp_path / "first", tmp_path / "clone"
    write_files(first, {"ansible.cfg": f"[defaults]\ncollections_path = {setting}\n"})
    (first / "vendor/ansible_collections/metal").mkdir(parents=True)
    (first / "vendor/ansible_collections/metal/nodenet").symlink_to(TOP)
    plain = {name: text for name, text in os.environ.items() if not name.startswith(("ANSIBLE_", "MOLECULE_"))}
    plain.update(ANSIBLE_HOME=str(tmp_path / "home"), ANSIBLE_COLLECTIONS_SCAN_SYS_PATH="false")
    for _attempt in range(2):
        done = run(["ansible-playbook", "-i", "localhost,", "metal.nodenet.molecule_init"], first, plain)
        assert done.returncode == 0, done.stdout
    first.rename(clone)
    done = run(["molecule", "syntax", "-s", "nodenet"], clone, plain)
    assert done.returncode == 0, done.stdout
    assert "converge.yml" in done.stdout


@pytest.fixture
def production(tmp_path):
    with Production() as server:
        write_files(tmp_path, {
            "cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": exported_items()}),
            "inventory/kubeconfig": server.kubeconfig(),
            "inventory/cluster.nodenet.yml": {"plugin": "metal.nodenet.cluster", "kubeconfig": "kubeconfig"},
            "config/settings.yml": {"inventory": "inventory/cluster.nodenet.yml", "cluster": "cluster.json"}})
        yield server
        assert not server.was_contacted()


@pytest.mark.play
def test_the_users_variables_apply_except_those_that_lead_to_real_machines(tmp_path, production):
    secret = "!vault |\n" + textwrap.indent(VaultLib().encrypt("invented", VaultSecret(b"password")).decode(), "  ")
    write_files(tmp_path, {
        # The run has no password for these.
        "inventory/host_vars/node-1/vault.yml": f"ansible_become_password: {secret}ansible_password: {secret}",
        "inventory/host_vars/localhost.yml": f"ansible_become_password: {secret}ansible_password: {secret}",
        "inventory/group_vars/all.yml": {"ansible_connection": "ssh", "kube_nat_layout": "{{ version }}",
                                         "nodenet_cluster_api": {}, "nodenet_dir": ".nodenet"},
        "inventory/host_vars/node-1/main.yml": {"ansible_connection": "local", "version": "1.33"},
        "show.yml": [{"hosts": "{{ nodenet_hosts }}", "tasks": [{"debug": {"msg": (
            "{{ inventory_hostname }} {{ ansible_connection }} {{ hostvars.localhost.ansible_connection }} "
            "{{ kube_nat_layout }} {{ nodenet_cluster_api is none }} {{ nodenet_dir | dirname | basename }}")}}]},
            {"hosts": "node-1,localhost", "become": True, "gather_facts": False, "tasks": [{"debug": None}]}]})
    settings = Settings([str(tmp_path / "inventory/cluster.nodenet.yml")], [str(tmp_path / "cluster.json")])
    done = run(isolated_playbook("show.yml", settings, tmp_path / "work", {"node-1": "none"}, {}), tmp_path)
    assert done.returncode == 0, done.stdout
    assert "node-1 podman_piped local 1.33 True work" in done.stdout
    assert PlaybookRun(0, done.stdout, "").count("ok") == {"node-1": 2, "localhost": 1}
    assert "node-2" not in done.stdout


@pytest.mark.play
def test_a_lookup_in_the_inventory_has_no_network(tmp_path, production):
    write_files(tmp_path, {"inventory/host_vars/node-1.yml": {
        "node_calico_nat": f"{{{{ lookup('url', 'http://127.0.0.1:{production.port}/', use_proxy=false) }}}}"}})
    directories = {f"MOLECULE_{name}_DIRECTORY": str(tmp_path) for name in ("SCENARIO", "PROJECT", "EPHEMERAL")}
    with pytest.raises(ScenarioError, match=r"(?s)without network access.*unreachable"):
        Scenario(directories, print).host_variables()


def converge(folder, plays):
    """Run a user's playbook, whose tasks must not need the container."""
    write_files(folder, {"inventory.yml": {"nodes": {"hosts": {"node-1": None, "node-2": None}}},
                         "site.yml": [{"hosts": "nodes", "gather_facts": False, **play} for play in plays]})
    settings = Settings([str(folder / "inventory.yml")], ["cluster.json"], playbook=str(folder / "site.yml"))
    return run(converge_command(settings, folder / "work", {"node-1": "none"}, []), folder,
               {**environment(folder), **repository_environment(folder, settings)})


@pytest.mark.play
def test_the_vault_password_of_ansible_cfg_is_used_and_the_failed_task_is_named(tmp_path):
    secret = VaultLib().encrypt("invented", VaultSecret(b"password")).decode()
    tasks = [{"block": [{"name": "Rescued", "fail": None}], "rescue": [{"debug": None}]},
             {"name": "Decrypt", "debug": {"msg": "{{ token }}"}}, {"name": "Last", "fail": {"msg": "the end"}}]
    write_files(tmp_path, {
        "ansible.cfg": "[defaults]\nvault_password_file = .password\n", "cluster.json": "", "hosts": "node-1",
        "config/settings.yml": {"inventory": "hosts", "cluster": "cluster.json", "playbook": "site.yml"},
        "group_vars/all.yml": "token: !vault |\n" + textwrap.indent(secret, "  "),
        "site.yml": [{"hosts": "all", "gather_facts": False, "tasks": tasks}]})

    def failure():
        head = Checkout(tmp_path, tmp_path, tmp_path / "work", print)
        with pytest.raises(StepFailed) as raised:
            head.run_playbook(converge_command(head.settings, head.work, {"node-1": "none"}, []), head.search_paths)
        return raised.value.failure

    cause, advice, _details = failure()
    assert "in the task Decrypt" in cause and "ANSIBLE_VAULT_PASSWORD_FILE" in advice[0]
    (tmp_path / ".password").write_text("password")
    assert failure().cause.startswith("the playbook site.yml has failed: on node-1, in the task Last (site.yml:")


def test_the_playbook_has_ansibles_default_directories_and_no_time_limit(tmp_path):
    variables = repository_environment(tmp_path, Settings(playbook=str(tmp_path / "site.yml")))
    assert variables["ANSIBLE_ROLES_PATH"].endswith(":".join(C.DEFAULT_ROLES_PATH))
    assert "{{" not in str(variables) and "ANSIBLE_TASK_TIMEOUT" not in variables


@pytest.mark.play
def test_the_playbook_does_not_reach_the_socket_of_a_shared_session(tmp_path, monkeypatch):
    """It skips absent groups and the tags for that, and runs until a task needs a host without a container."""
    monkeypatch.chdir(tmp_path)
    ssh = "timeout 5 ssh -F /dev/null -o ProxyCommand=false -S stand-in node-1 true || true"
    client = f"""{sys.executable} -c 'import socket; socket.socket(socket.AF_UNIX).connect("stand-in")' 2>error"""
    with socket.socket(socket.AF_UNIX) as stand_in:
        stand_in.bind("stand-in")
        stand_in.listen()
        done = converge(tmp_path, [{"hosts": "gpu", "tasks": [{"fail": None}]}, {"tasks": [
            {"fail": None, "tags": "notest"}, {"fail": None, "tags": "molecule-notest"},
            {"shell": f"{client}; {ssh}", "delegate_to": "localhost"},
            {"debug": {"msg": f"{{{{ lookup('pipe', '{ssh}') }}}}"}}, {"raw": "true", "delegate_to": "node-2"}]}])
        assert done.returncode != 0
        assert "has no container. Give a task that is delegated to it the tag molecule-notest" in done.stdout
        assert not select.select([stand_in], [], [], 0)[0]
    assert "Network is unreachable" in (tmp_path / "error").read_text()


@pytest.mark.play
def test_hosts_that_the_playbook_tells_apart_are_not_alike(tmp_path):
    hosts = ["first", "alike", "variable", "played", "grouped", "matched", "in-template", "with-file", "keyed", "last"]
    write_files(tmp_path, {
        "cluster.json": "",
        "config/settings.yml": {"inventory": "hosts", "cluster": "cluster.json", "playbook": "site.yml"},
        "hosts": "\n".join(["[nodes]", *(f"{host} serial_number=X{hosts.index(host)}" for host in hosts),
                            "[edge]", "grouped"]),
        "group_vars/all.yml": {"motd": "This is {{ inventory_hostname }}", "members": hosts,
                               "policies": {**dict.fromkeys(hosts, "ACCEPT"), "keyed": "DROP"},
                               "token": "{{ lookup('pipe', 'touch ' ~ inventory_dir ~ '/' ~ inventory_hostname) }}"},
        "group_vars/nodes.yml": "secret: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  3030\n",
        "host_vars/variable.yml": {"policy": "DROP"},
        "site.yml": [{"import_playbook": "plays/more.yml"}, {"hosts": "gpu"}, {
            "hosts": "nodes", "roles": ["metal.nodenet.node"], "tasks": [{"include_role": {"name": "firewall"}}],
            "vars_files": [["settings/{{ inventory_hostname }}.yml", "settings/default.yml"]]}],
        "plays/more.yml": [{"hosts": "play*"}],
        "settings/default.yml": {"policy2": "ACCEPT"}, "settings/with-file.yml": {"policy2": "DROP"},
        "roles/firewall/tasks/main.yml": [{"debug": None, "when": ["inventory_hostname is match('mat')"]},
                                          {"debug": None, "when": "inventory_hostname == groups.nodes[-1]"}],
        "roles/firewall/templates/rules.j2": "# {{ inventory_hostname }}\n"
                                             "{% if ansible_hostname == 'in-template' %}DROP{% endif %}"})
    directories = {f"MOLECULE_{name}_DIRECTORY": str(tmp_path) for name in ("SCENARIO", "PROJECT", "EPHEMERAL")}
    items = [*exported_items(), *({"kind": "Node", "metadata": {"name": host}} for host in hosts)]
    choice = make_plan(items, Scenario(directories, print).host_variables(), Settings(hosts=["first"])).hosts
    assert choice.same_as == {"alike": "first"}, choice.untested
    assert not (tmp_path / "first").exists()


@pytest.mark.play
def test_entries_that_only_a_play_has_are_checked(tmp_path):
    mappings = [{"external": "{{ address }}", "endpoint": "mail/smtp-0"}]
    write_files(tmp_path, {
        "config/settings.yml": {"inventory": "hosts", "playbook": "site.yml"}, "hosts": "node1",
        "site.yml": [{"hosts": "all", "vars": {"address": "192.0.2.25", "calico_nat_floating_ip_mappings": mappings},
                      "roles": [{"role": "metal.nodenet.node", "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"],
                                 "vars": {"node_egress": [{"from": "billing/*", "address": "192.0.2.50"}]}}]}]})
    directories = {f"MOLECULE_{name}_DIRECTORY": str(tmp_path) for name in ("SCENARIO", "PROJECT", "EPHEMERAL")}
    checks = Scenario(directories, print)._plan.checks
    assert {check.subject for check in checks.all} == {"192.0.2.25", "10.96.0.0/12", "billing/*"}


def run_step(folder, step, files, *options):
    """Run the playbook of a step as Molecule does. Return the result, and the text of each case in the JUnit file."""
    write_files(folder, {
        "cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": exported_items()}),
        "inventory.yml": {"nodes": {"hosts": dict.fromkeys(["control-1", "node-1", "node-2"])}},
        "config/settings.yml": {"inventory": "inventory.yml", "cluster": "cluster.json", "hosts": ["node-1"],
                         "own_variables": ["node_names"]},
        "nodenet-junit.xml": '<testsuites><testcase name="of an earlier run"/></testsuites>', **files})
    directories = {f"MOLECULE_{name}_DIRECTORY": str(folder) for name in ("SCENARIO", "PROJECT", "EPHEMERAL")}
    done = drive(folder, str(COPIED / f"{step}.yml"), *options, inventory="localhost,", environment=directories)
    cases = ElementTree.parse(folder / "nodenet-junit.xml").iter("testcase")
    return done, {case.get("name"): "".join(f"{part.tag}: {part.text}" for part in case) for case in cases}


@pytest.mark.play
def test_wrong_variables_of_any_host_fail_before_a_container_starts(tmp_path):
    done, cases = run_step(tmp_path, "create", {
        "group_vars/all.yml": {"node_names": [], "node_exporter_port": 9100, "node_name": "{{ ansible_hostname }}",
                               "kube_nat_mode": "{{ mode | default(omit) }}", "node_zone": "{{ groups.nodes[0] }}",
                               "follow_token": "{{ lookup('file', '/absent') }}"},
        "host_vars/node-2.yml": {"node_calico_natt": True},
        "host_vars/control-1.yml": {"mode": "nft", "node_persistence": "sometimes"}})
    done.failed("node-2: node_calico_natt is not a variable")
    assert list(cases) == ["control-1: variables", "node-2: variables"]
    assert "failure: node_calico_natt is not a variable of metal.nodenet. Did you mean node_calico_nat?" in cases[
        "node-2: variables"]
    for text in ("kube_nat_mode", "got: nft", "node_persistence", "sometimes"):
        assert text in cases["control-1: variables"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("step", "files", "options", "message"), [
    ("verify", {}, [], "Run molecule converge first"),
    ("create", {"config/settings.yml": "cluster: ."}, [], "inventory is missing"),
    ("verify", {}, ["--skip-tags=all"], "before it ran the step"),
    ("destroy", {}, ["--tags=other"], "before it ran the step")])
def test_a_run_that_tests_nothing_replaces_the_junit_file(tmp_path, step, files, options, message):
    _done, cases = run_step(tmp_path, step, files, *options)
    assert list(cases) == [f"step {step}"]
    assert cases[f"step {step}"].startswith("error: ")
    assert message in cases[f"step {step}"]


@pytest.mark.parametrize(("rules", "passing"), [
    ("", []), ("*nat\n:cali-fip-dnat - \nCOMMIT\n", ["iptables"]),
    ("table ip calico {\n\tset cali40this-host {\n\t}\n}\n", ["nftables"]), ("table ip calico {\n}\n", []),
    ("table ip6 calico {\n\tchain nat-cali-OUTPUT {\n\t}\n}\ncreate cali40this-host hash:ip\n", [])])
def test_a_calico_scenario_passes_only_on_its_dataplane(rules, passing):
    check = runpy.run_path(str(TOP / CONTAINERS / "files/rules.py"))["check_dataplane"]
    for dataplane in ("iptables", "nftables"):
        with contextlib.nullcontext() if dataplane in passing else pytest.raises(SystemExit):
            check(dataplane, rules)
