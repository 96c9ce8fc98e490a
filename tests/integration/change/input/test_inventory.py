# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The inventory plugin ``cluster``: hosts, groups and variables from a file and from an API server.

Most tests call the plugin directly. They are in this file because ``versions.sh`` runs it on the oldest ansible-core.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible.errors import AnsibleError
from ansible.inventory.data import InventoryData
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import inventory_loader
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.inventory import cluster
from support.drivers.role import drive
from support.fakes.cluster_api import TOKEN, ClusterApi, tls_api_server
from support.harness.ansible_cli import run_ansible
from support.harness.node import node
from support.harness.playbooks import PlaybookRun
from support.samples.builders import endpoint_slice, kubernetes_node, service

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

    def write(self, **options: Any) -> str:
        """Write the source file, and return its path."""
        (self.folder / "test.nodenet.yml").write_text(yaml.safe_dump({"plugin": "metal.nodenet.cluster", **options}))
        return str(self.folder / "test.nodenet.yml")

    def read(self, **options: Any) -> dict[str, Any]:
        """Return the inventory as ansible-inventory prints it. Fails the test if there is a warning."""
        done = run_ansible("ansible-inventory", "-i", self.write(**options), "--list", folder=Path("/"))
        run = PlaybookRun(done.returncode, done.stdout, done.stderr)
        assert "WARNING" not in run.text, run.text
        inventory: dict[str, Any] = _plain(json.loads(run.ok().stdout))
        return inventory

    def show(self, *arguments: str, **options: Any) -> PlaybookRun:
        """Run a play that prints the groups and the Node of each host."""
        tasks = [{"ansible.builtin.debug": {"msg": ["{{ group_names }}", "{{ nodenet_node }}"]}}]
        (self.folder / "play.yml").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": tasks}]))
        return drive(self.folder, "play.yml", "--forks=1", *arguments, inventory=self.write(**options))

    def run_refused(self, message: str, **options: Any) -> None:
        """Fail the test unless the inventory is empty and a warning has this message."""
        run = self.show(**options)
        # ansible-core 2.18 breaks the lines of a warning, also inside a word.
        assert "".join(message.split()) in "".join(run.text.split()), run.text
        assert "Traceback" not in run.text and run.count("ok") == {}

    def parse(self, inventory: InventoryData | None = None, file: str = "test.nodenet.yml",
              **options: Any) -> InventoryData:
        """Write the source file and call the plugin."""
        (self.folder / file).write_text(yaml.safe_dump({"plugin": "metal.nodenet.cluster", **options}))
        plugin, inventory = cluster.InventoryModule(), inventory or InventoryData()
        # Ansible's loader would replace the importer of collections in this process.
        inventory_loader._load_config_defs(plugin.NAME, cluster, cluster.__file__)
        inventory_loader._update_object(obj=plugin, name=plugin.NAME, path=cluster.__file__,
                                        redirected_names=[plugin.NAME])
        assert plugin.verify_file(str(self.folder / file))
        plugin.parse(inventory, DataLoader(), str(self.folder / file))
        inventory.reconcile_inventory()
        return inventory

    def refused(self, message: str, **options: Any) -> None:
        """Fail the test unless the plugin raises an error with this message, and leaves no host."""
        inventory = InventoryData()
        with pytest.raises(AnsibleError, match=re.escape(message)):
            self.parse(inventory, **options)
        assert inventory.hosts == {}


def _plain(value: Any) -> Any:
    """Remove the marks of strings that Ansible must not use as templates."""
    if isinstance(value, dict):
        unsafe = value.get("__ansible_unsafe")
        return unsafe if unsafe is not None else {key: _plain(each) for key, each in value.items()}
    return [_plain(each) for each in value] if isinstance(value, list) else value


def groups(inventory: dict[str, Any]) -> dict[str, list[str]]:
    return {name: group["hosts"] for name, group in inventory.items() if "hosts" in group}


def members(inventory: InventoryData) -> dict[str, list[str]]:
    return {name: hosts for name, hosts in inventory.get_groups_dict().items() if hosts and name != "all"}


@pytest.fixture(autouse=True)
def warnings(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[str]]:
    """The warnings of a direct call. A test must remove those that it expects."""
    shown: list[str] = []
    monkeypatch.setattr(Display(), "warning", lambda msg, **_options: shown.append(msg))
    yield shown
    assert shown == []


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


@pytest.mark.play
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


@pytest.mark.slow
def test_nodes_of_the_api_become_hosts(source: Source, server: ClusterApi) -> None:
    inventory = source.parse(kubeconfig="kubeconfig", context="test")
    assert members(inventory) == GROUPS
    assert {path for path, _query in server.requests} == {"/api/v1/nodes"}
    assert inventory.groups["nodes"].vars["nodenet_inventory_cluster"] == {
        "api": {"kubeconfig": str(source.folder / "kubeconfig"), "context": "test"}}


def test_variables_and_groups_can_be_composed(source: Source) -> None:
    inventory = source.parse(
        cluster="cluster.yml", strict=True, compose={"ansible_port": "2200 + (nodenet_node.name[-1] | int)"},
        groups={"old": "nodenet_node.kubelet_version is version('v1.36', '<')"},
        keyed_groups=[{"key": "nodenet_node.labels['topology.kubernetes.io/zone']", "prefix": "az"},
                      {"key": "nodenet_node.labels['example.com/rack'] | default('none')", "prefix": "rack"}])
    assert inventory.hosts["node-2"].vars["ansible_port"] == 2202
    # The label with a template is only text.
    assert members(inventory) == {**GROUPS, "old": ["node-2"], "az_eu_1a": ["node-1"], "az_eu_1b": ["node-2"],
                                  "rack_none": ["node-1"], "rack____7___6___": ["node-2"]}


def test_compose_keeps_values_that_are_no_expressions(source: Source) -> None:
    values = {"ansible_become": False, "ansible_port": 2222, "nodenet_ignore": ["no-endpoints"]}
    assert values.items() <= source.parse(cluster="cluster.yml", compose=values).hosts["node-1"].vars.items()


def test_strict_decides_about_invalid_expressions(source: Source) -> None:
    options = {"cluster": "cluster.yml", "compose": {"rack": "nodenet_node.labels['example.com/rack']"}}
    hosts = source.parse(**options).hosts
    assert [name for name in hosts if "rack" in hosts[name].vars] == ["node-2"]
    # No host remains, also none for which the expression is valid.
    source.write_cluster([NODES[1], {**NODES[0], "metadata": {"name": "node-3"}}])
    source.refused("Could not set rack for host node-3", **options, strict=True)


def test_expressions_keep_their_types_and_texts_stay_texts(source: Source) -> None:
    compose = {"zero": "1 - 1", "nothing": "none", "ready": "nodenet_node.conditions.Ready", "list": "'[1]'",
               "rack": "nodenet_node.labels['example.com/rack'] | upper", "names": "[nodenet_node.name] | map('upper')"}
    inventory = source.parse(cluster="cluster.yml", compose={**compose, "unknown": "nodenet_node.unknown"},
                             groups={"nonzero": "zero | bool"},
                             keyed_groups=[{"key": "nodenet_node.conditions.Ready", "prefix": "ready"}])
    variables = inventory.hosts["node-2"].vars
    assert {name: variables[name] for name in compose} == {
        "zero": 0, "nothing": None, "ready": "False", "list": "[1]", "rack": "{{ 7 * 6 }}", "names": ["NODE-2"]}
    assert "unknown" not in variables
    assert members(inventory) == {**GROUPS, "ready_True": ["node-1"], "ready_False": ["node-2"]}


@pytest.mark.slow
def test_the_cache_replaces_requests(source: Source, server: ClusterApi) -> None:
    options = {"kubeconfig": "kubeconfig", "cache": True, "cache_plugin": "ansible.builtin.jsonfile",
               "cache_connection": str(source.folder / "cache")}
    first = source.show(**options).ok().text
    assert source.show(**options).text == first and "zone_eu_1b" in first and "WARNING" not in first
    assert len(server.requests) == 1
    source.show("--flush-cache", **options).ok()
    assert len(server.requests) == 2
    source.show(**options, context="test").ok()
    assert len(server.requests) == 3, "another context is another cluster"


def test_a_node_without_address_keeps_its_name(source: Source, warnings: list[str]) -> None:
    source.write_cluster([*NODES, kubernetes_node("node-3")])
    assert "ansible_host" not in source.parse(cluster="cluster.yml").hosts["node-3"].vars
    assert warnings.pop().startswith("node-3: no valid InternalIP, so ansible_host is not set")


def test_nodes_of_a_second_cluster_are_refused(source: Source) -> None:
    (source.folder / "other.yml").write_text((source.folder / "cluster.yml").read_text().replace("node-", "other-"))
    inventory = source.parse(cluster="cluster.yml")
    with pytest.raises(AnsibleError, match="the inventory already has the nodes of another cluster"):
        source.parse(inventory, file="other.nodenet.yml", cluster="other.yml")
    assert members(inventory) == GROUPS


def test_a_source_file_needs_the_suffix_of_the_plugin(tmp_path: Path) -> None:
    for name, is_source in (("test.yml", False), ("test.nodenet.yml", True), ("test.nodenet.yaml", True)):
        (tmp_path / name).write_text("plugin: metal.nodenet.cluster")
        assert cluster.InventoryModule().verify_file(str(tmp_path / name)) == is_source


@pytest.mark.parametrize(("options", "message"), [
    ({"cluster": "nothing.yml"}, "/nothing.yml does not exist"),
    ({"kubeconfig": "nothing"}, "/nothing does not exist"),
    ({"cluster": "cluster.yml", "context": "test"}, "cluster cannot be used together with kubeconfig and context"),
    ({"cluster": "cluster.yml", "contxt": "test"}, "contxt is not an option of the inventory plugin"),
    ({"cluster": "test.nodenet.yml"}, "is not a List of Kubernetes objects"),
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


@pytest.mark.slow
def test_errors_of_the_api_name_problem_and_fix(source: Source, server: ClusterApi) -> None:
    check = f"Check the access with: kubectl --kubeconfig={source.folder}/kubeconfig"
    server.faults["/api/v1/nodes"] = [403]
    source.refused("/api/v1/nodes: 403 fault 403 of the test. Allow the verb list for the resource nodes. "
                   f"{check} get nodes", kubeconfig="kubeconfig")
    source.refused(f"{check} --context=wrong-token get nodes", kubeconfig="kubeconfig", context="wrong-token")
    server.set_list("/api/v1/nodes", "v1", "Node", [])
    source.refused(f"{server.host} contains no Node", kubeconfig="kubeconfig")


@pytest.mark.slow
def test_an_unreachable_api_is_reported(source: Source, server: ClusterApi) -> None:
    text = (source.folder / "kubeconfig").read_text()
    (source.folder / "kubeconfig").write_text(text.replace(server.host, "http://127.0.0.1:1"))
    source.run_refused("cannot connect to the server", kubeconfig="kubeconfig")


# --- playbooks ---


@pytest.mark.slow
def test_playbooks_need_no_other_settings(source: Source, server: ClusterApi) -> None:
    web = service()
    server.set_list("/api/v1/services", "v1", "Service", [{key: web[key] for key in ("metadata", "spec")}])
    server.set_list("/apis/discovery.k8s.io/v1/endpointslices", "discovery.k8s.io/v1", "EndpointSlice", [
        endpoint_slice("10.244.1.5")])
    server.set_list("/api/v1/namespaces/kube-system/configmaps", "v1", "ConfigMap", [])
    with node() as one:
        source.write(kubeconfig="kubeconfig", strict=True, compose={
            "ansible_connection": "'metal.nodenet.netns'", "ansible_python_interpreter": repr(sys.executable),
            "ansible_netns_name": repr(one.name), "node_state_dir": repr(str(source.folder / "state"))})
        done = drive(source.folder, "metal.nodenet.verify", "--limit=node-1", inventory="test.nodenet.yml",
                     nodenet_recheck_delay=1).failed("Drift on: node-1. Could not be checked: no node")
    assert "1 services, sha256" in done.flat
    assert "there is no Node" not in done.flat
    # Variables of the user have precedence over the source of the inventory.
    drive(source.folder, "metal.nodenet.verify", inventory="test.nodenet.yml", nodenet_cluster_file="other.yml").failed(
        "other.yml was not found on the controller")


@pytest.mark.slow
def test_playbooks_fail_if_the_inventory_cannot_be_read(source: Source) -> None:
    source.run_refused("does not exist", cluster="nothing.yml")
    drive(source.folder, "metal.nodenet.verify", inventory="test.nodenet.yml").failed(
        "nothing.yml does not exist", "The inventory has no hosts")
