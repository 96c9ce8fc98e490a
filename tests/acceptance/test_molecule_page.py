# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A new repository follows the guide to Molecule, with the collection's archive. ``make acceptance`` runs this."""

from __future__ import annotations

import json
import os
import re
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest
from support.harness.ci_jobs import Job
from support.samples.user_repository import TOP, Production, exported_items, write_files

PAGE = (TOP / "docs/molecule.md").read_text()
INSTALL = f"""git init --quiet; ansible-galaxy collection build {TOP}
ansible-galaxy collection install --no-deps metal-nodenet-*.tar.gz"""
PASSWORD = "an invented password"
#: Prints the rules in the containers of the scenario.
ALL_RULES = """label=metal.nodenet=$(printf %s "$(pwd -P)/molecule/nodenet" | sha256sum | cut -c1-8)
for name in $(podman ps --quiet --filter "label=$label"); do podman exec "$name" rules.py print; done"""
#: The job of a pull request has only the password of the export.
FOR_CI = """ansible-playbook -i localhost, metal.nodenet.molecule_init -e nodenet_ci=github
echo for the test >../test-password; echo other >../other-password
ansible-vault encrypt --vault-password-file ../test-password cluster.json
ansible-vault encrypt_string --vault-password-file ../other-password -n ansible_become_password x >>group_vars/all.yml
"""
EXPECTATIONS = [{"from": "pods", "to": "outside", "masqueraded": True},
                {"name": "logs", "from": "10.244.2.11", "to": "10.50.0.10:514/udp"},
                {"from": "outside", "to": "default/ranges", "frontend": "load_balancer", "works": False}]
#: A playbook with a firewall that drops one of these connections. Its connection must not be used.
OWN_PLAYBOOK = {
    "site.yml": [{"hosts": "nodes", "vars": {"ansible_connection": "ssh"}, "tasks": [{"ansible.builtin.fail": None}],
                  "roles": ["metal.nodenet.node", {"role": "firewall", "tags": ["firewall"]}]}],
    "ansible.cfg": "[defaults]\nroles_path = own\nfilter_plugins = own/filters\n",
    "own/filters/ports.py": "class FilterModule:\n    def filters(self):\n        return {'port': {'logs': 514}.get}\n",
    "own/firewall/tasks/main.yml": [{"command": "iptables -I FORWARD -d 10.50.0.10 -p udp --dport {{ 'logs' | port }} "
                                                "-j DROP"}],
    "molecule/nodenet/config/settings.yml": {
        "inventory": "inventory.yml", "cluster": "cluster.json", "playbook": "site.yml",
        "tags": ["nodenet", "firewall"]}}


def blocks(language):
    return [text for name, text in re.findall(r"(?ms)^```(\w*)\n(.*?)^```$", PAGE) if name == language]


def junit_cases(repository, outcome=""):
    report = ElementTree.parse(repository / "molecule/nodenet/nodenet-junit.xml")
    return [case.get("name") for case in report.findall(f".//testcase[{outcome}]" if outcome else ".//testcase")]


def inventory(production):
    return {
        "inventory.yml": {"nodes": {"hosts": dict.fromkeys(["control-1", "node-1", "second"])}},
        "kubeconfig": production.kubeconfig(),
        "group_vars/all.yml": {"ansible_connection": "ssh", "ansible_host": "127.0.0.1", "ansible_user": "admin",
                               "ansible_port": production.port, "ansible_become": True,
                               "ansible_python_interpreter": "/opt/bin/python"},
        "group_vars/nodes.yml": {
            "nodenet_cluster_api": {"kubeconfig": "kubeconfig"}, "nodenet_current_endpoints": True,
            "nodenet_strict": True, "node_expect": EXPECTATIONS,
            "nodenet_probes": [{"name": "API", "from": "controller",
                                "tcp": {"host": "127.0.0.1", "port": production.port}}],
            "node_name": "{{ inventory_hostname }}", "node_calico_nat": True, "node_persistence": False,
            "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16", "fd00:10:244::/48"]}},
        "host_vars/second.yml": {"node_name": "node-2", "kube_nat_mode": "nftables", "calico_nat_dataplane": "nftables",
                                 "calico_nat_service_loop_block_action": "reject"},
        ".nodenet/plan.json": "{}"}


@pytest.fixture
def shell(tmp_path):
    """Return a function that runs commands in the repository. Only the dependencies of the collection are installed."""
    collections = tmp_path / "collections/ansible_collections"
    collections.mkdir(parents=True)
    for namespace in ("ansible", "kubernetes"):
        (collections / namespace).symlink_to(Path(os.environ["ANSIBLE_COLLECTIONS_PATH"], collections.name, namespace))
    items = exported_items()
    next(item for item in items if item["kind"] == "Pod")["spec"]["containers"] = [
        {"name": "app", "env": [{"name": "PASSWORD", "value": PASSWORD}]}]
    write_files(tmp_path, {"export.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": items})})
    (tmp_path / "repository").mkdir()
    environment = {**{name: text for name, text in os.environ.items() if not name.startswith(("ANSIBLE", "MOLECULE"))},
                   "ANSIBLE_COLLECTIONS_PATH": str(collections.parent), "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH": "false",
                   "ANSIBLE_HOME": str(tmp_path / "home"), "NO_COLOR": "1",
                   **{f"GIT_{role}_{field}": "test" for role in ("AUTHOR", "COMMITTER") for field in ("NAME", "EMAIL")}}

    def run(commands, succeeds=True, folder=tmp_path / "repository"):
        done = subprocess.run(["sh", "-ec", commands], cwd=folder, env=environment, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        print(done.stdout)
        assert (done.returncode == 0) == succeeds, commands
        return done.stdout

    return run


@pytest.mark.timeout(1500)
def test_the_repository_of_the_readme_gets_a_green_and_a_red_review(shell, tmp_path):
    readme, nodes = (TOP / "README.md").read_text(), tmp_path / "nodes"
    (pip, setup, _test, green, red, *_others), (refusal,) = blocks("sh"), blocks("text")
    # The tests have the Python packages.
    assert pip == "pip install molecule\n"
    shell(re.search(r"(?m)^ansible-galaxy collection install .*", readme)[0], folder=TOP)
    shell(re.search(r"(?m)^mkdir .*", readme)[0])
    write_files(nodes, dict(re.findall(r"(?ms)^<!-- file: (\S+) -->\n```yaml\n(.*?)^```$", readme)))
    shell(setup, folder=nodes)

    output = shell(green, folder=nodes)
    review = nodes / "molecule/nodenet/review.md"
    assert review.read_text().startswith("# Molecule has passed\n\n**The review has found no loss")
    assert set(re.findall(r"(?:WARNING[]:]|Warning)[^,\n]*", output + review.read_text())) == {
        "Warning: the outside will see 192.0.2.25 as the source"}
    checks = " ".join(junit_cases(nodes))
    assert "192.0.2.25: floating IP, tcp" in checks and "192.0.2.25: floating IP as the source" in checks

    assert refusal.strip() in shell(red, succeeds=False, folder=nodes)
    assert review.read_text().startswith("# Molecule has failed") and "Accept-Loss: 192.0.2.25" in review.read_text()


@pytest.mark.timeout(1500)
def test_the_scenario_passes_until_a_variable_breaks_a_service(shell, tmp_path):
    repository = tmp_path / "repository"
    (_pip, setup, test, _green, _red, retry, destroy), (variable,) = blocks("sh"), blocks("yaml")
    failure = blocks("")[-1]
    with Production() as production:
        write_files(repository, inventory(production))
        shell(f"{INSTALL}\ncp ../export.json cluster.json")
        refusal = " ".join(shell(setup, succeeds=False).split())
        assert not (repository / "molecule").exists()
        shell(re.search(r"before you commit it: (.*? -e \S+ -e [\w=.]+)", refusal)[1])
        assert PASSWORD not in (repository / "cluster.json").read_text()
        shell(setup)
        shell(FOR_CI)
        # Packagers may leave out all other files.
        shell('cd "$ANSIBLE_COLLECTIONS_PATH/ansible_collections/metal/nodenet"\n'
              "ls -A | grep -vxE 'meta|plugins|roles|playbooks' | xargs rm -r")
        shell("git add --all")

        job = Job(repository, "github", "molecule", NODENET_TEST_VAULT_PASSWORD="for the test")
        assert test.strip() in job.main.commands
        output = job.run()
        assert [path.name for path in job.artifacts()] == ["nodenet-junit.xml", "nodenet.log"]
        for host in ("node-1", "second"):
            assert f"Tested on {host}" in output
        for kind in ("cluster IP from a pod", "node port", "external IP", "load-balancer IP", "masquerading",
                     "floating IP", "blocked range", "expectation"):
            assert re.search(rf"\d+ × {kind}: ", output), kind
        assert "hosts with the same variables: control-1" in output
        checks = sum(map(int, re.findall(r"Tested on \S+: (\d+) checks", output)))
        assert len([name for name in junit_cases(repository) if name.startswith(("node-1: ", "second: "))]) == checks
        assert junit_cases(repository, "failure") == junit_cases(repository, "error") == []
        assert shell("git diff --name-only; git ls-files --others").split() == [
            "molecule/nodenet.log", "molecule/nodenet/nodenet-junit.xml"]

        shell("ansible-vault decrypt --vault-password-file ../test-password cluster.json")
        try:
            shell("molecule create -s nodenet")
            # Now control-1 has variables that no other host has, so converge must add its container.
            write_files(repository, {"host_vars/node-1.yml": variable, **OWN_PLAYBOOK})
            output = shell(retry, succeeds=False)
            assert "nat-cali-nat-outgoing" in shell(ALL_RULES)
        finally:
            shell(destroy)
        assert failure in output
        assert len(re.findall("(?m)^FAILED on", output)) == 2
        assert "Tested on control-1" in output
        assert junit_cases(repository, "failure") == ["node-1: default/web: external IP, tcp 198.51.100.80 80",
                                                      "second: expect:logs: expectation, udp 10.50.0.10 514"]
        assert not production.was_contacted()


def test_a_shipped_scenario_finds_its_hosts_in_the_installed_collection(shell):
    shell(INSTALL)
    output = shell('cd "$ANSIBLE_COLLECTIONS_PATH/ansible_collections/metal/nodenet"\n'
                   "molecule verify -s service_loop_block --no-command-borders", succeeds=False)
    # The containers were not created.
    assert re.search(r"no\s+container\s+with\s+name.*?service_loop_block-client", output, re.DOTALL)
