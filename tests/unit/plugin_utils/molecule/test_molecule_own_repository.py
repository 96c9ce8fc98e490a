# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The scenario finds a repository's playbook, and takes its checks from the modules' own tasks."""

from __future__ import annotations

import json

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.role_defaults import NODE_DEFAULTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import (
    RepositoryError,
    find_additions,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.made_up import made_up_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.nodes import Node
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.own_tasks import HostWriters, with_writers
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.playbook_files import not_run
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import Settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.variables import TRAITS
from support.samples.builders import endpoint, endpoint_slice, running_pod, service
from support.samples.kept_proxy_repository import ITEMS
from support.samples.user_repository import write_files

SETTINGS = "molecule/nodenet/config/settings.yml"
ROLE = [{"hosts": "nodes", "roles": ["metal.nodenet.node"]}]
SMTP, IMAP = ({"external": f"192.0.2.{last}", "endpoint": "mail/smtp-0"} for last in (25, 26))
POOL = {"cidr": "10.244.0.0/16", "masquerade": True}


@pytest.mark.parametrize(("files", "playbook"), [
    ({"site.yml": ROLE, "other.yml": [{"hosts": "all", "roles": ["wall"]}]}, "site.yml"),
    ({"site.yml": [{"import_playbook": "plays/net.yml"}], "plays/net.yml": ROLE}, "site.yml"),
    ({"plays/a b.yaml": [{"hosts": "all", "roles": ["net"]}],
      "roles/net/tasks/main.yml": [{"metal.nodenet.egress_nat": {}}]}, "plays/a b.yaml"),
    ({"site.yml": [{"hosts": "all", "collections": ["metal.nodenet"], "tasks": [{"floating_ip": {}}]}]}, "site.yml"),
    ({"plan.yml": [{"import_playbook": "metal.nodenet.plan"}], "site.yml": "- hosts: all  # metal.nodenet.node",
      ".old/site.yml": ROLE, "broken.yml": "- [\n"}, None)])
def test_init_finds_the_playbook(tmp_path, monkeypatch, files, playbook):
    monkeypatch.chdir(tmp_path)
    write_files(tmp_path, files)
    assert yaml.safe_load(find_additions(tmp_path, "").files[SETTINGS]).get("playbook") == playbook


def test_init_asks_for_one_of_several_playbooks_only_once(tmp_path):
    write_files(tmp_path, {"a.yml": ROLE, "b.yml": ROLE})
    with pytest.raises(RepositoryError, match=r"several playbooks .*a\.yml, b\.yml.*-e nodenet_playbook=a\.yml"):
        find_additions(tmp_path, "")
    with pytest.raises(RepositoryError, match=r"nodenet_playbook: 'c\.yml' is not a file"):
        find_additions(tmp_path, "", playbook="c.yml")
    find_additions(tmp_path, "", playbook="b.yml").write()
    assert find_additions(tmp_path, "github").kept == [SETTINGS]
    assert "\nplaybook: " in (tmp_path / SETTINGS).read_text()


@pytest.mark.parametrize(("variable", "is_encrypted", "stops"), [
    ({"value": "invented"}, False, True), ({"value": "invented"}, True, False),
    ({"valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}, False, False)])
def test_init_stops_at_the_environment_of_pods(tmp_path, variable, is_encrypted, stops):
    pod = running_pod("shop/web", "node1", "10.244.1.5")
    pod["spec"]["initContainers"] = [{"name": "app", "env": [{"name": "PASSWORD", **variable}]}]
    write_files(tmp_path, {"cluster.yml": "$ANSIBLE_VAULT;1.1;AES256\n3030\n" if is_encrypted else json.dumps(pod)})
    if not stops:
        assert "\ncluster: cluster.yml" in find_additions(tmp_path, "").files[SETTINGS]
        return
    with pytest.raises(RepositoryError, match=r"of shop/web.*export -e nodenet_cluster_file=cluster\.yml") as error:
        find_additions(tmp_path, "")
    assert "invented" not in str(error.value)


def test_changed_playbooks_and_roles_that_have_not_run_are_named(tmp_path):
    tasks = [{"ping": None}]
    files = {"site.yml": [{"import_playbook": "all.yml"}], "all.yml": [{"import_playbook": "net.yml"}], "net.yml": ROLE,
             "other.yml": ROLE, "tasks/wall.yml": tasks, "group_vars/all.yml": {"a": 1}, "requirements.yml": tasks,
             **{f"roles/{role}/{name}": tasks for role in ("used", "unused")
                for name in ("tasks/main.yml", "templates/rules.j2")}}
    write_files(tmp_path, files)
    ran = {tmp_path / "net.yml", tmp_path / "roles/used/tasks/main.yml"}
    changed = [tmp_path / name for name in files if not name.endswith("main.yml")]
    settings = Settings(playbook=str(tmp_path / "site.yml"))
    assert not_run(changed, ran, settings, tmp_path) == ["other.yml", "tasks/wall.yml", "the role unused"]
    assert not_run([tmp_path / "net.yml"], ran, Settings(tags=["nodenet"]), tmp_path) == [
        "the tasks of net.yml that tags leave out"]


def subjects_of(tasks, roles=(), items=None, **variables):
    host = with_writers({"variables": variables, "misspelled": {}}, HostWriters(roles, tasks))
    plan = make_plan(items or made_up_cluster({"node2": host}), {"node2": host["variables"]},
                     Settings(is_made_up=not items))
    assert not plan.checks.failed
    return {check.subject for check in plan.checks.all}, plan


@pytest.mark.parametrize(("tasks", "subjects"), [
    ([["floating_ip", {"mappings": [SMTP]}], ["floating_ip", {"mappings": [IMAP]}]], {"192.0.2.26"}),
    ([["floating_ip", {"mappings": [entry], "exclusive": False}] for entry in (SMTP, IMAP)],
     {"192.0.2.25", "192.0.2.26"}),
    ([["floating_ip", {"mappings": [SMTP, IMAP]}],
      ["floating_ip", {"mappings": [{"external": "192.0.2.25"}], "exclusive": False, "state": "absent"}]],
     {"192.0.2.26"}),
    ([["floating_ip", {"mappings": [SMTP]}], ["calico_masq", {"pools": [POOL]}], ["floating_ip", {"state": "absent"}]],
     {"10.244.0.0/16"}),
    ([["egress_nat", {"entries": [{"from": "billing/*", "address": "192.0.2.50"}]}],
      ["service_loop_block", {"cidrs": "10.96.0.0/12"}]], {"billing/*", "10.96.0.0/12"}),
    ([["kube_nat_chains", {"services": [service("web", clusterIP="10.96.0.9")], "endpoint_slices": [
        endpoint_slice(endpoint("10.244.0.9", node="node2"), name="web", service_name="web")]}]], {"default/web"})])
def test_tasks_are_checked_and_variables_that_no_role_reads_are_not(tasks, subjects):
    assert subjects_of(tasks, calico_nat_service_loop_block_cidrs=["10.0.0.0/24"])[0] == subjects


@pytest.mark.parametrize(("roles", "tasks", "has_stand_in"), [
    ([], [], True), ([], [["kube_nat_chains", {"cluster": "cluster.json"}]], False), (["node"], [], False),
    (["calico_nat", "node"], [], True), (["calico_nat", "kube_nat", "node"], [], False)])
def test_kube_proxy_stands_in_unless_the_playbook_writes_services(roles, tasks, has_stand_in):
    subjects, plan = subjects_of([["floating_ip", {"mappings": [SMTP]}], *tasks], roles, ITEMS)
    assert bool(plan.stand_ins) == has_stand_in and {"192.0.2.25", "default/web"} <= subjects
    assert [pod["shown_as"] for pod in plan.network["node2"]["pods"] if pod["shown_as"]] == ["mail/smtp-0"]


def test_a_host_that_no_task_reaches_needs_no_check():
    hosts = {name: with_writers({"variables": {}, "misspelled": {}}, HostWriters([], tasks))["variables"]
             for name, tasks in (("node1", []), ("node2", [["floating_ip", {"mappings": [SMTP]}]]))}
    assert [node.host for node in make_plan(ITEMS, hosts, Settings()).nodes] == ["node2"]


def test_a_role_that_replaces_a_task_lifts_no_refusal():
    with_role = {TRAITS: {"play 1": {"variables": {"node_refuse": NODE_DEFAULTS["node_refuse"]}}}}
    assert Node("node1", with_role, {}).refused == Node("node1", {}, {}).refused


def test_expectations_get_pods_and_those_of_the_base_keep_their_addresses():
    variables = {"calico_nat_floating_ip_mappings": [SMTP], "node_expect": [
        {"from": "shop/*", "to": "pod/db/main-0:5432", "name": "database"}, {"from": "pods", "to": "shop/web"}]}
    items = made_up_cluster({"node1": {"variables": variables}}, {"mail/old-0": ("node1", ["10.244.0.1"])})
    pods = {item["metadata"]["name"]: item["status"]["podIPs"][0]["ip"] for item in items if item["kind"] == "Pod"}
    assert list(pods) == ["old-0", "smtp-0", "pod-0", "main-0"] and pods["old-0"] == "10.244.0.1"
    checks = make_plan(items, {"node1": variables}, Settings(is_made_up=True)).checks
    assert not checks.failed and "expect:database" in {check.subject for check in checks.all}
    assert checks.left_out["expectations for Services, because there is no export"] == {"expect:pods-to-shop/web"}
