# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The scenario runs a site.yml that was not written for it. ``make acceptance`` runs this."""

from __future__ import annotations

import os
import re
import subprocess
from xml.etree import ElementTree

import pytest
import yaml
from ansible.parsing.vault import VaultLib, VaultSecret
from support.harness.ci_jobs import commit, git
from support.samples.user_repository import TOP, write_files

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
    "molecule/nodenet/config/settings.yml": SETTINGS,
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
        {"lineinfile": {"path": "/etc/hosts", "line": "192.0.2.1 router"}},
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


def failed_expectations(molecule, folder, cause):
    molecule("converge")
    # The error of the task also begins with the first cause.
    details = re.findall(r"(?m)^  cause: .*", molecule("verify", succeeds=False))
    assert sum(cause in line for line in details) == 1
    cases = ElementTree.parse(folder / "molecule/nodenet/nodenet-junit.xml").findall(".//testcase[failure]")
    assert all("cause:" in ElementTree.tostring(case, "unicode") for case in cases)
    return {names for case in cases for names in re.findall(r"(\w+): expect:(\w+)", case.get("name"))}


@pytest.mark.timeout(1500)
def test_an_ordinary_playbook_passes_until_the_firewall_of_a_group_drops(molecule, tmp_path):
    molecule("converge")
    molecule("idempotence")
    output = molecule("verify")
    assert re.findall(r"Tested on (\w+)", output) == ["node1", "node4"]
    assert re.findall(r"same variables: (.*)", output) == ["node2, node3", "node5"]

    write_files(tmp_path, {"group_vars/edge.yml": {"firewall_forward_policy": "DROP"}})
    # KUBE-FORWARD accepts the connections from outside, because they are masqueraded.
    assert failed_expectations(molecule, tmp_path, "on node4, dropped by the policy DROP in chain FORWARD") == {
        ("node4", "web"), ("node4", "egress")}

    write_files(tmp_path, {"site.yml": [{"hosts": "nodes", "tasks": [{"package": {"name": "nginx"}}]}]})
    assert "add its Debian package to the file packages" in molecule("converge", succeeds=False)


@pytest.mark.timeout(1500)
def test_replies_do_not_find_a_node_that_uses_the_address_of_another(molecule, tmp_path):
    """The owner of one address has a container, and that of the other has none."""
    write_files(tmp_path, {"host_vars/node1.yml": {"calico_nat_masq_nat_outgoing_address": "192.0.2.12"},
                           "host_vars/node2.yml": {"calico_nat_masq_nat_outgoing_address": "192.0.2.13"},
                           "site.yml": [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}],
                           "molecule/nodenet/config/settings.yml": {**SETTINGS, "hosts": ["node1", "node2"]}})
    assert failed_expectations(molecule, tmp_path, "to 192.0.2.12, which another node has") == {
        ("node1", "egress"), ("node2", "egress")}


@pytest.mark.timeout(1500)
def test_the_firewall_of_the_receiver_is_named_and_its_own_server_counts(molecule, tmp_path):
    tasks = [{"command": "systemd-run python3 -m http.server 22"},
             {"wait_for": {"port": 22}},
             {"command": "iptables -A INPUT -p tcp --dport 23 -j DROP"}]
    expect = [{"name": f"port{port}", "from": "nodes", "to": f"node2:{port}"} for port in (22, 23, 24)]
    expect.append({"name": "masqueraded", "from": "pods", "to": "node2:23"})
    write_files(tmp_path, {"host_vars/node1.yml": {"node_expect": expect},
                           "site.yml": [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]},
                                        {"hosts": "node2", "gather_facts": False, "tasks": tasks}],
                           "molecule/nodenet/config/settings.yml": {**SETTINGS, "hosts": ["node1", "node2"]}})
    assert failed_expectations(molecule, tmp_path, "on node2, dropped by the rule") == {
        ("node1", "port23"), ("node1", "masqueraded")}


@pytest.mark.timeout(1500)
def test_no_secret_of_the_base_or_the_change_is_published(molecule, tmp_path, monkeypatch):
    def with_secrets(version):
        vault = {name: VaultLib().encrypt(text, VaultSecret(b"word")).decode() for name, text in {
            "group_vars/nodes.yml": f"token: |\n  marked-{version}\n  marked-line\n",
            "roles/agent/files/key": f"marked-key-{version}\n"}.items()}
        write_files(tmp_path, {**vault, "roles/agent/tasks/main.yml": [
            {"name": "Write {{ token }}", "template": {"src": "agent.j2", "dest": "/etc/agent.conf"}},
            {"copy": {"src": "key", "dest": "/etc/agent.key"}},
            {"lineinfile": "path=/etc/tokens line={{ item }} create=true", "loop": "{{ token.split() }}"},
            {"debug": {"var": "token"}}]})

    ranges = {"metal.nodenet.service_loop_block": {"cidrs": ["10.96.0.0/12"]}}
    play = {"hosts": "nodes", "gather_facts": False, "roles": ["agent"], "tasks": [ranges]}
    write_files(tmp_path, {
        "password": "word", "roles/agent/templates/agent.j2": "{{ token }}", "site.yml": [play],
        "group_vars/all.yml": {}, "molecule/nodenet/config/settings.yml": {**SETTINGS, "hosts": ["node1"]}})
    with_secrets("old")
    git(tmp_path, "init", "--quiet", "--initial-branch=main")
    commit(tmp_path)
    ranges["metal.nodenet.service_loop_block"]["cidrs"].append("10.112.0.0/16")
    play["tasks"].append({"name": "Log in", "shell": "cat /etc/tokens >&2; false"})
    write_files(tmp_path, {"site.yml": [play]})
    with_secrets("new")
    git(tmp_path, "commit", "--quiet", "--allow-empty", "--message=Accept-Loss: 10.112.0.0/16")
    monkeypatch.setenv("ANSIBLE_VAULT_PASSWORD_FILE", str(tmp_path / "password"))
    monkeypatch.setenv("NODENET_BASE", "HEAD~")
    output = molecule("converge", succeeds=False)
    assert re.search(r"\| \+.*10\.112\.0\.0/16", output)
    for text in (output, *((tmp_path / "molecule/nodenet" / name).read_text()
                           for name in ("review.md", "review.html", "nodenet-junit.xml"))):
        assert "marked" not in text and "Log in (site.yml:" in text


@pytest.mark.timeout(1500)
def test_the_example_for_a_scenario_of_your_own(tmp_path):
    files, name = TOP / "playbooks/molecule/containers", f"nodenet-own-{os.getpid()}"
    image, *configuration = subprocess.check_output([files / "image/build.sh", "bookworm"], text=True).split()
    commands = {"create": f"run -d --name {name} --network none --cap-add NET_ADMIN,NET_RAW {image} sleep 1500",
                "verify": f"exec {name} sh -c 'iptables-save | grep 10.96.0.30 && iptables-save | grep 10.96.0.0/12'",
                "destroy": f"rm --force --time 0 {name}"}
    write_files(tmp_path / "molecule/default", {
        "cluster.json": yaml.safe_dump_all(CLUSTER),
        "converge.yml": (TOP / "docs/molecule.md").read_text().partition("```yml\n")[2].partition("```")[0],
        **{f"{step}.yml": [{"hosts": "localhost", "gather_facts": False, "tasks": [{"command": f"podman {command}"}]}]
           for step, command in commands.items()},
        "hosts.yml": {"all": {"hosts": {"node1": {"ansible_connection": "podman_piped", "ansible_pipelining": True,
                                                  "podman_piped_container": name}}}},
        "molecule.yml": {
            "prerun": False, "scenario": {"test_sequence": ["create", "converge", "idempotence", "verify", "destroy"]},
            "ansible": {"cfg": {"defaults": {"connection_plugins": str(files / "connection_plugins")}},
                        "executor": {"args": {"ansible_playbook": [f"-i{tmp_path}/molecule/default/hosts.yml"]}}}}})
    subprocess.run(["molecule", "test"], cwd=tmp_path, stdin=subprocess.DEVNULL, check=True,
                   env={**os.environ, **dict(zip(["CONTAINERS_CONF"], configuration))})


@pytest.mark.timeout(1500)
def test_a_new_machine_loads_the_image_that_an_earlier_job_has_built(tmp_path):
    (tmp_path / "packages").write_text("ed\n" + "\n" * (os.getpid() % 1000))

    def build():
        done = subprocess.run([TOP / "playbooks/molecule/containers/image/build.sh", "bookworm", tmp_path / "packages"],
                              env={**os.environ, "NODENET_IMAGE_CACHE": str(tmp_path / "cache")}, text=True,
                              capture_output=True, check=True)
        subprocess.run(["podman", "rmi", done.stdout.split()[0]], check=True)
        return done.stderr

    assert "Setting up ed" in build()
    output = build()
    assert "loading it from" in output and "Setting up ed" not in output
