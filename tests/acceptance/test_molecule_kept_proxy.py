# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The scenario for nodes that keep kube-proxy, which its containers lack. ``make acceptance`` runs this."""

from __future__ import annotations

import json
import os
import re
import subprocess
from xml.etree import ElementTree

import pytest
from support.harness.ci_jobs import commit, git
from support.samples.builders import running_pod
from support.samples.kept_proxy_repository import FLOATING_IP, ITEMS, LOAD_BALANCER_IP, VARIABLES
from support.samples.user_repository import write_files

pytestmark = pytest.mark.timeout(1500)
SMTP = {"external": "192.0.2.25", "endpoint": "mail/smtp-0"}
OFFICE = "203.0.113.0/28"
IMAP = {"external": "2001:db8::26", "endpoint": "mail/imap-0"}


def inventory(**variables):
    return {"inventory.yml": {"nodes": {"hosts": {"node1": None, "node2": None},
                                        "vars": {"ansible_user": "admin", **VARIABLES, **variables}}}}


def floating_ip(external):
    return inventory(calico_nat_floating_ip_mappings=[{"external": external, "endpoint": "mail/smtp-0"}])


def accept(folder, name):
    git(folder, "commit", "--quiet", "--allow-empty", "--message=Open a port", f"--message=Accept-Loss: {name}")


def junit_cases(folder, outcome="testcase"):
    report = ElementTree.parse(folder / "molecule/nodenet/nodenet-junit.xml")
    return {case.get("name") for case in report.iter("testcase") if list(case.iter(outcome))}


@pytest.fixture
def molecule(tmp_path):
    def run(*argv, succeeds=True, **environment):
        done = subprocess.run(argv, cwd=tmp_path, env={**os.environ, "NO_COLOR": "1", **environment}, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        print(done.stdout)
        assert (done.returncode == 0) == succeeds, argv
        return done.stdout

    def step(name, **options):
        return run("molecule", name, "-s", "nodenet", "--no-command-borders", **options)

    write_files(tmp_path, {"cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": ITEMS}),
                           **inventory()})
    run("ansible-playbook", "-i", "localhost,", "metal.nodenet.molecule_init")
    yield step
    step("destroy")


def test_the_scenario_passes_until_the_floating_ip_takes_the_address_of_a_service(molecule, tmp_path):
    molecule("converge")
    molecule("idempotence")
    assert "the real kube-proxy, for which rules from the export stand in: node1, node2" in molecule("verify")
    passed = junit_cases(tmp_path) - junit_cases(tmp_path, "skipped")
    assert f"node2: {FLOATING_IP}: floating IP, tcp {FLOATING_IP} 8080" in passed
    for part in ("expectation, udp 10.96.0.10 53", "masquerading", "blocked range", "load-balancer IP"):
        assert {name.partition(":")[0] for name in passed if part in name} == {"node1", "node2"}, part

    write_files(tmp_path, floating_ip(LOAD_BALANCER_IP))
    molecule("converge")
    assert re.search(r"the floating IP \S+ takes the connections of default/web, and leads them to 10.244.2.25",
                     molecule("verify", succeeds=False))
    assert junit_cases(tmp_path, "failure") == {f"node2: default/web: load-balancer IP, tcp {LOAD_BALANCER_IP} 80"}


@pytest.mark.parametrize(("added", "passes", "texts"), [
    ("10.96.0.10", False, ["The review refuses this change", "kube-dns"]),
    ("198.51.100.11", True, ["The review has found no loss"])], ids=["harmful", "harmless"])
def test_a_review_sees_the_services_after_a_firewall_has_flushed_them(molecule, tmp_path, added, passes, texts):
    write_files(tmp_path, {
        "site.yml": [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"], "pre_tasks": [
            {"shell": "iptables -t nat -F && touch /etc/flushed", "args": {"creates": "/etc/flushed"}}]}],
        "molecule/nodenet/config/settings.yml": {"inventory": "inventory.yml", "cluster": "cluster.json",
                                          "playbook": "site.yml", "hosts": ["node2"]}})
    git(tmp_path, "init", "--quiet")
    commit(tmp_path)
    if passes:
        output = " ".join(molecule("converge", succeeds=False).split())
        assert "has flushed rules of kube-proxy, on node2" in output and "--noflush" in output
    mappings = [{"external": address, "endpoint": "mail/smtp-0"} for address in (FLOATING_IP, added)]
    write_files(tmp_path, inventory(calico_nat_floating_ip_mappings=mappings))
    molecule("converge", succeeds=passes, NODENET_BASE="HEAD")
    for text in texts:
        assert text in (tmp_path / "molecule/nodenet/review.md").read_text()


def test_an_inventory_with_only_entries_needs_no_export(molecule, tmp_path):
    (tmp_path / "cluster.json").unlink()
    write_files(tmp_path, {
        "molecule/nodenet/config/settings.yml": {"inventory": "inventory.yml"},
        "inventory.yml": {"nodes": {"hosts": {"node1": None, "node2": None}, "vars": {
            "calico_nat_floating_ip_mappings": [{**SMTP, "announce": True, "outgoing": True}],
            "node_egress": [{"from": "billing/*", "address": "192.0.2.5{{ inventory_hostname[-1] }}"}],
            "node_expect": [{"from": "shop/web-0", "to": "pod/db/main-0:5432", "name": "database"}],
            "node_ingress": [{"address": "192.0.2.25", "ports": [8080], "allow": [OFFICE]}],
            "node_ingress__kubelet": [{"ports": [10250, "53/udp"], "allow": ["2001:db8:5::/48"]}]}}}})
    assert "WARNING" not in molecule("converge").partition("PLAY [")[2]
    output = molecule("verify")
    assert "because there is no export" in output and "the real node may lack: 192.0.2.52" in output
    passed = junit_cases(tmp_path) - junit_cases(tmp_path, "skipped")
    for part in ("floating IP, tcp 192.0.2.25", "floating IP as the source", "node2: billing/*: source address",
                 "expect:database", "floating IP from a client that is kept out, tcp 192.0.2.25",
                 "gets in as another node, udp 2001:2::11 53", "gets in as a pod, tcp 198.18.0.12 10250"):
        assert any(part in name for name in passed), part

    git(tmp_path, "init", "--quiet")
    commit(tmp_path)
    path = tmp_path / "inventory.yml"
    path.write_text(path.read_text().replace("2001:db8:5::/48", "2001:db8:4::/47"))
    molecule("converge", succeeds=False, NODENET_BASE="HEAD")
    review = (tmp_path / "molecule/nodenet/review.md").read_text()
    assert "the edit lets in 2001:db8:4::/48" in review
    accept(tmp_path, re.search(r"Accept-Loss: ([\w/]+)", review)[1])
    molecule("converge", NODENET_BASE="HEAD~")


def write_own_addresses(folder):
    write_files(folder, inventory(
        calico_nat_masq_pools=[],
        calico_nat_floating_ip_mappings=[{**SMTP, "announce": True, "outgoing": True, "ports": [25, 587]},
                                         {**IMAP, "announce": True}],
        node_egress=[{"from": "billing/*", "to": ["198.51.100.10/32"], "address": "192.0.2.50"},
                     {"from": "10.244.0.0/16", "to": ["198.51.100.128/25"], "address": "keep"}],
        node_ingress=[{"ports": [30080], "allow": [OFFICE]},
                      {"ports": ["30000-32767", "30000-32767/udp"], "allow": ["203.0.113.77"]},
                      {"address": "198.51.100.64/27", "ports": [80], "allow": []}],
        node_expect=[{"from": "billing/*", "to": "198.51.100.10:443", "seen_as": "192.0.2.50"},
                     {"from": "203.0.113.77", "to": "default/web", "frontend": "node_port", "works": False}]))


def test_own_addresses_pass_a_review_and_verify_and_fail_without_their_rules(molecule, tmp_path):
    pods = [running_pod("billing/job-0", "node1", "10.244.1.7"), running_pod("billing/job-1", "node1", "10.244.1.9"),
            running_pod("mail/imap-0", "node2", "10.244.2.26", "fd00:10:244:2::26")]
    write_files(tmp_path, {"cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": [*ITEMS, *pods]}),
                           **inventory(calico_nat_masq_pools=[], calico_nat_floating_ip_mappings=[], node_expect=[])})
    git(tmp_path, "init", "--quiet")
    commit(tmp_path)
    write_own_addresses(tmp_path)
    for step in ("converge", "idempotence", "verify"):
        molecule(step, NODENET_BASE="HEAD")
    assert "The review has found no loss" in (tmp_path / "molecule/nodenet/review.md").read_text()
    passed = junit_cases(tmp_path) - junit_cases(tmp_path, "skipped")
    own = {name for name in passed if re.search("source address|floating IP|expectation|kept out", name)}
    for part in ("billing/*: source address of 10.244.1.9", "kept source address", "as the source", "closed port",
                 "floating IP, tcp 192.0.2.25 587", "udp 2001:db8::26 8080", "expectation, tcp 198.51.100.10 443",
                 "is kept out by an earlier entry, tcp 192.0.2.11 30080", "is kept out, udp 192.0.2.12 32767",
                 "load-balancer IP from a client that is kept out", "expectation, tcp 192.0.2.11 30080"):
        assert any(part in name for name in own), part

    # The playbook's variables beat those of the inventory, from which the checks come.
    write_files(tmp_path, {
        "site.yml": [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"], "vars": {
            "node_egress": [], "node_ingress": [],
            "calico_nat_floating_ip_mappings": [{**SMTP, "announce": True}, IMAP]}}],
        "molecule/nodenet/config/settings.yml": {"inventory": "inventory.yml", "cluster": "cluster.json",
                                                 "playbook": "site.yml"}})
    molecule("converge")
    molecule("verify", succeeds=False)
    assert junit_cases(tmp_path, "failure") == {name for name in own if "floating IP, tcp 192.0.2.25" not in name}


def test_tasks_are_tested_by_what_loops_facts_and_includes_give_them(molecule, tmp_path):
    mapping = {"external": "192.0.2.{{ 40 + item }}", "endpoint": "mail/smtp-0", "ports": [25]}
    write_files(tmp_path, {
        "molecule/nodenet/config/settings.yml": {"inventory": "inventory.yml", "cluster": "cluster.json",
                                                 "playbook": "site.yml"},
        "inventory.yml": {"nodes": {"hosts": {"node1": None, "node2": None}}},
        "site.yml": [{"hosts": "nodes", "tasks": [{"include_tasks": "{{ ansible_facts.system | lower }}.yml"}]}],
        "linux.yml": [{"metal.nodenet.floating_ip": {"mappings": [mapping]}, "loop": [1, 2]},
                      {"metal.nodenet.service_loop_block": {"cidrs": ["203.0.113.128/25"]},
                       "when": "ansible_facts.hostname == 'node1'"},
                      {"metal.nodenet.ingress_filter": {"entries": [{"ports": [30080], "allow": "{{ office }}"}],
                                                        "refuse": []}}],
        "group_vars/nodes.yml": {"office": [OFFICE]},
        "firewall.yml": [{"hosts": "nodes", "roles": ["wall"]}], "roles/wall/tasks/main.yml": [{"ping": None}]})
    git(tmp_path, "init", "--quiet")
    commit(tmp_path)
    write_files(tmp_path, {"firewall.yml": [{"hosts": "all", "roles": ["wall"]}],
                           "roles/wall/tasks/main.yml": [{"fail": None}],
                           "group_vars/nodes.yml": {"office": [OFFICE, "203.0.113.77"]}})
    molecule("converge", succeeds=False, NODENET_BASE="HEAD")
    assert "Accept-Loss: 30080/tcp" in (tmp_path / "molecule/nodenet/review.md").read_text()
    accept(tmp_path, "30080/tcp")
    molecule("converge", NODENET_BASE="HEAD~")
    assert "rules from the export stand in: node1, node2" in molecule("verify", NODENET_BASE="HEAD~")
    passed = junit_cases(tmp_path) - junit_cases(tmp_path, "skipped")
    assert {f"node2: 192.0.2.{last}: floating IP, tcp 192.0.2.{last} 25" for last in (41, 42)} <= passed
    assert {name.partition(":")[0] for name in passed if "blocked range" in name} == {"node1"}
    assert {"node1: ingress 30080: is kept out, tcp 192.0.2.11 30080",
            "node1: default/web: node port, tcp 192.0.2.11 30080"} <= passed
    assert "these parts of the change: firewall.yml, the role wall." in (
        tmp_path / "molecule/nodenet/review.md").read_text().replace("`", "")
