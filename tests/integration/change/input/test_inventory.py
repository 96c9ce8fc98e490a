# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The inventory plugin ``cluster``: hosts, groups and variables from a file and from an API server."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from support.fakes.cluster_api import TOKEN, ClusterApi, tls_api_server
from support.harness.ansible_cli import run_ansible
from support.harness.node import node
from support.harness.playbooks import PlaybookRun
from support.samples.builders import endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.play

NODES = [
    kubernetes_node("node-1", {"node-role.kubernetes.io/control-plane": "", "topology.kubernetes.io/zone": "eu-1a"},
                    [{"type": "InternalIP", "address": "192.0.2.11"}], "v1.36.2", "True"),
    kubernetes_node("node-2", {"topology.kubernetes.io/zone": "eu-1b", "example.com/rack": "{{ 7 * 6 }}"},
                    [{"type": "InternalIP", "address": "2001:db8::12"}], "v1.35.0", "False"),
]
GROUPS = {"nodes": ["node-1", "node-2"], "role_control_plane": ["node-1"], "zone_eu_1a": ["node-1"],
          "zone_eu_1b": ["node-2"], "node_ready": ["node-1"], "node_not_ready": ["node-2"], "kubelet_1_36": ["node-1"],
          "kubelet_1_35": ["node-2"]}


class Source:
    """A directory with a source file of the plugin."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.write_cluster(NODES)

    def write_cluster(self, items: list[Any]) -> None:
        """Write the cluster file."""
        (self.folder / "cluster.yml").write_text(yaml.safe_dump({"apiVersion": "v1", "kind": "List", "items": items}))

    def run(self, *arguments: str, file: str = "test.nodenet.yml", **options: Any) -> PlaybookRun:
        """Write the source file and run ansible-inventory."""
        (self.folder / file).write_text(yaml.safe_dump({"plugin": "metal.nodenet.cluster", **options}))
        done = run_ansible("ansible-inventory", "-i", str(self.folder / file), "--list", *arguments, folder=Path("/"))
        return PlaybookRun(done.returncode, done.stdout, done.stderr)

    def read(self, *arguments: str, **options: Any) -> dict[str, Any]:
        """Return the inventory. Fails the test if there is a warning."""
        run = self.run(*arguments, **options)
        assert "WARNING" not in run.text, run.text
        inventory: dict[str, Any] = _plain(json.loads(run.ok().stdout))
        return inventory

    def refused(self, message: str, **options: Any) -> None:
        """Fail the test unless the inventory is empty and a warning has this message."""
        run = self.run(**options)
        # ansible-core 2.18 breaks the lines of a warning, also inside a word.
        assert "".join(message.split()) in "".join(run.text.split()), run.text
        assert "Traceback" not in run.text
        assert json.loads(run.stdout)["_meta"]["hostvars"] == {}


def _plain(value: Any) -> Any:
    """Remove the marks of strings that Ansible must not use as templates."""
    if isinstance(value, dict):
        unsafe = value.get("__ansible_unsafe")
        return unsafe if unsafe is not None else {key: _plain(each) for key, each in value.items()}
    return [_plain(each) for each in value] if isinstance(value, list) else value


def groups(inventory: dict[str, Any]) -> dict[str, list[str]]:
    return {name: group["hosts"] for name, group in inventory.items() if "hosts" in group}


@pytest.fixture
def source(tmp_path: Path) -> Source:
    return Source(tmp_path)


@pytest.fixture
def server(source: Source) -> Iterator[ClusterApi]:
    """Run an API server and write ``kubeconfig`` for it, with the contexts test and wrong-token."""
    items = [{key: value for key, value in node.items() if key not in ("kind", "apiVersion")} for node in NODES]
    with tls_api_server({"/api/v1/nodes": ("v1", "Node", items)}) as one:
        (source.folder / "kubeconfig").write_text(yaml.safe_dump({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": one.cluster}],
            "users": [{"name": "test", "user": {"token": TOKEN}}, {"name": "other", "user": {"token": "wrong"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}},
                         {"name": "wrong-token", "context": {"cluster": "test", "user": "other"}}]}))
        yield one


def test_nodes_of_a_file_become_hosts(source: Source) -> None:
    inventory = source.read(cluster="cluster.yml")
    assert groups(inventory) == GROUPS
    host = inventory["_meta"]["hostvars"]["node-2"]
    assert host == {
        "ansible_host": "2001:db8::12", "node_name": "node-2", "kube_nat_node_name": "node-2",
        "calico_nat_node_name": "node-2", "nodenet_inventory_cluster": {"file": [str(source.folder / "cluster.yml")]},
        "nodenet_node": {
            "name": "node-2", "labels": NODES[1]["metadata"]["labels"], "kubelet_version": "v1.35.0",
            "addresses": [{"type": "InternalIP", "address": "2001:db8::12"}], "conditions": {"Ready": "False"}}}


def test_nodes_of_the_api_become_hosts(source: Source, server: ClusterApi) -> None:
    inventory = source.read(kubeconfig="kubeconfig", context="test")
    assert groups(inventory) == GROUPS
    assert {path for path, _query in server.requests} == {"/api/v1/nodes"}
    assert inventory["_meta"]["hostvars"]["node-1"]["nodenet_inventory_cluster"] == {
        "api": {"kubeconfig": str(source.folder / "kubeconfig"), "context": "test"}}


def test_variables_and_groups_can_be_composed(source: Source) -> None:
    inventory = source.read(
        cluster="cluster.yml", strict=True, compose={"ansible_port": "2200 + (nodenet_node.name[-1] | int)"},
        groups={"old": "nodenet_node.kubelet_version is version('v1.36', '<')"},
        keyed_groups=[{"key": "nodenet_node.labels['topology.kubernetes.io/zone']", "prefix": "az"},
                      {"key": "nodenet_node.labels['example.com/rack'] | default('none')", "prefix": "rack"}])
    assert inventory["_meta"]["hostvars"]["node-2"]["ansible_port"] == 2202
    # The label with a template is only text.
    assert groups(inventory) == {**GROUPS, "old": ["node-2"], "az_eu_1a": ["node-1"], "az_eu_1b": ["node-2"],
                                 "rack_none": ["node-1"], "rack____7___6___": ["node-2"]}


def test_compose_keeps_values_that_are_no_expressions(source: Source) -> None:
    values = {"ansible_become": False, "ansible_port": 2222, "nodenet_ignore": ["no-endpoints"]}
    assert values.items() <= source.read(cluster="cluster.yml", compose=values)["_meta"]["hostvars"]["node-1"].items()


def test_strict_decides_about_invalid_expressions(source: Source) -> None:
    options = {"cluster": "cluster.yml", "compose": {"rack": "nodenet_node.labels['example.com/rack']"}}
    hosts = source.read(**options)["_meta"]["hostvars"]
    assert [name for name in hosts if "rack" in hosts[name]] == ["node-2"]
    # No host remains, also none for which the expression is valid.
    source.write_cluster([NODES[1], {**NODES[0], "metadata": {"name": "node-3"}}])
    source.refused("Could not set rack for host node-3", **options, strict=True)


def test_expressions_keep_their_types_and_texts_stay_texts(source: Source) -> None:
    compose = {"zero": "1 - 1", "nothing": "none", "ready": "nodenet_node.conditions.Ready", "list": "'[1]'",
               "rack": "nodenet_node.labels['example.com/rack'] | upper", "names": "[nodenet_node.name] | map('upper')"}
    inventory = source.read(cluster="cluster.yml", compose={**compose, "unknown": "nodenet_node.unknown"},
                            groups={"nonzero": "zero | bool"},
                            keyed_groups=[{"key": "nodenet_node.conditions.Ready", "prefix": "ready"}])
    variables = inventory["_meta"]["hostvars"]["node-2"]
    assert {name: variables[name] for name in compose} == {
        "zero": 0, "nothing": None, "ready": "False", "list": "[1]", "rack": "{{ 7 * 6 }}", "names": ["NODE-2"]}
    assert "unknown" not in variables
    assert groups(inventory) == {**GROUPS, "ready_True": ["node-1"], "ready_False": ["node-2"]}


def test_the_cache_replaces_requests(source: Source, server: ClusterApi) -> None:
    options = {"kubeconfig": "kubeconfig", "cache": True, "cache_plugin": "ansible.builtin.jsonfile",
               "cache_connection": str(source.folder / "cache")}
    first = source.read(**options)
    assert source.read(**options) == first
    assert len(server.requests) == 1
    # In ansible-core 2.18, ansible-inventory lacks this option.
    (source.folder / "play.yml").write_text("- hosts: nodes\n")
    assert run_ansible("ansible-playbook", "-i", "test.nodenet.yml", "--flush-cache", "--list-hosts", "play.yml",
                       folder=source.folder).returncode == 0
    assert len(server.requests) == 2
    source.read(**options, context="test")
    assert len(server.requests) == 3, "another context is another cluster"


def test_a_node_without_address_keeps_its_name(source: Source) -> None:
    source.write_cluster([*NODES, kubernetes_node("node-3")])
    run = source.run(cluster="cluster.yml")
    assert "[WARNING]: node-3: no valid InternalIP, so ansible_host is not set" in run.flat
    assert "ansible_host" not in json.loads(run.stdout)["_meta"]["hostvars"]["node-3"]


def test_nodes_of_a_second_cluster_are_refused(source: Source) -> None:
    (source.folder / "other.yml").write_text((source.folder / "cluster.yml").read_text().replace("node-", "other-"))
    source.run(file="other.nodenet.yml", cluster="other.yml").ok()
    run = source.run("-i", str(source.folder / "other.nodenet.yml"), cluster="cluster.yml")
    assert "the inventory already has the nodes of another cluster" in run.flat
    assert groups(json.loads(run.stdout)) == GROUPS


@pytest.mark.parametrize(("options", "message"), [
    ({"cluster": "nothing.yml"}, "/nothing.yml does not exist"),
    ({"kubeconfig": "nothing"}, "/nothing does not exist"),
    ({"cluster": "cluster.yml", "context": "test"}, "cluster cannot be used together with kubeconfig and context"),
    ({"cluster": "cluster.yml", "contxt": "test"}, "contxt is not an option of the inventory plugin"),
    ({"cluster": "test.nodenet.yml"}, "is not a List of Kubernetes objects"),
    ({"cluster": "cluster.yml", "file": "test.yml"}, "could not be verified by inventory plugin"),
])
def test_invalid_sources_are_refused(source: Source, options: dict[str, Any], message: str) -> None:
    source.refused(message, **options)


@pytest.mark.parametrize(("items", "message"), [
    ([service()], "cluster.yml contains no Node"),
    ([kubernetes_node("localhost")], "Node localhost: Ansible uses this name for the controller"),
    ([kubernetes_node("all")], "Node all: Ansible uses this name"),
    ([kubernetes_node("x y")], "Node: metadata.name: 'x y' is not a valid name"),
])
def test_invalid_nodes_are_refused(source: Source, items: list[Any], message: str) -> None:
    source.write_cluster(items)
    source.refused(message, cluster="cluster.yml")


def test_errors_of_the_api_name_problem_and_fix(source: Source, server: ClusterApi) -> None:
    check = f"Check the access with: kubectl --kubeconfig={source.folder}/kubeconfig"
    server.faults["/api/v1/nodes"] = [403]
    source.refused("/api/v1/nodes: 403 fault 403 of the test. Allow the verb list for the resource nodes. "
                   f"{check} get nodes", kubeconfig="kubeconfig")
    source.refused(f"{check} --context=wrong-token get nodes", kubeconfig="kubeconfig", context="wrong-token")
    server.set_list("/api/v1/nodes", "v1", "Node", [])
    source.refused(f"{server.host} contains no Node", kubeconfig="kubeconfig")


def test_an_unreachable_api_is_reported(source: Source, server: ClusterApi) -> None:
    text = (source.folder / "kubeconfig").read_text()
    (source.folder / "kubeconfig").write_text(text.replace(server.host, "http://127.0.0.1:1"))
    source.refused("cannot connect to the server", kubeconfig="kubeconfig")


# --- playbooks ---


def run_verify(source: Source, *arguments: str) -> PlaybookRun:
    done = run_ansible("ansible-playbook", "-i", str(source.folder / "test.nodenet.yml"), "metal.nodenet.verify",
                       *arguments, folder=source.folder, environment={"ANSIBLE_PIPELINING": "True"})
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


@pytest.mark.ci
def test_playbooks_need_no_other_settings(source: Source, server: ClusterApi) -> None:
    web = service()
    server.set_list("/api/v1/services", "v1", "Service", [{key: web[key] for key in ("metadata", "spec")}])
    server.set_list("/apis/discovery.k8s.io/v1/endpointslices", "discovery.k8s.io/v1", "EndpointSlice", [
        endpoint_slice("10.244.1.5")])
    server.set_list("/api/v1/namespaces/kube-system/configmaps", "v1", "ConfigMap", [])
    with node() as one:
        source.run(kubeconfig="kubeconfig", strict=True, compose={
            "ansible_connection": "'metal.nodenet.netns'", "ansible_python_interpreter": repr(sys.executable),
            "ansible_netns_name": repr(one.name), "node_state_dir": repr(str(source.folder / "state"))}).ok()
        done = run_verify(source, "--limit=node-1", "-e", "nodenet_recheck_delay=1").failed(
            "Drift on: node-1. Could not be checked: no node")
    assert "1 services, sha256" in done.flat
    assert "there is no Node" not in done.flat
    # Variables of the user have precedence over the source of the inventory.
    run_verify(source, "-e", "nodenet_cluster_file=other.yml").failed("other.yml was not found on the controller")


def test_playbooks_fail_if_the_inventory_cannot_be_read(source: Source) -> None:
    source.refused("does not exist", cluster="nothing.yml")
    run_verify(source).failed("nothing.yml does not exist", "The inventory has no hosts")
