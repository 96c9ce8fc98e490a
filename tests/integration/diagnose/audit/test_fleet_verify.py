# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook verify.yml: verdicts, differences by service, and differences that disappear."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest
from support.drivers.controller import Controller
from support.fakes.cluster_api import TOKEN, ClusterApi, api_server
from support.fakes.programs import kube_proxy
from support.harness.fleet import Fleet, cluster, make_nodes
from support.harness.node import Node
from support.harness.playbooks import PlaybookRun

HOSTS = ["node1", "node2", "node3", "node4", "node5"]
SLICES = "/apis/discovery.k8s.io/v1/endpointslices"


@pytest.fixture
def nodes() -> Iterator[dict[str, Node]]:
    nodes = make_nodes(HOSTS)
    try:
        yield nodes
    finally:
        for one in nodes.values():
            one.close()


@pytest.fixture
def controller(tmp_path: Path, nodes: dict[str, Node]) -> Controller:
    return Controller(tmp_path, nodes, nodenet_cluster_file="cluster.json")


def without_calico(endpoints: Sequence[str], services: int = 2) -> dict[str, Any]:
    """Return a cluster without IP pools."""
    whole = cluster(endpoints, services, HOSTS)
    return {**whole, "items": [item for item in whole["items"] if item["kind"] != "IPPool"]}


def apply(controller: Controller, objects: Mapping[str, Any], *hosts: str, **options: Any) -> None:
    """Write the rules for a cluster on some hosts."""
    for host in hosts:
        (controller.folder / f"{host}.json").write_text(json.dumps(objects))
        done = controller.nodes[host].module(cluster=str(controller.folder / f"{host}.json"), remote_src=True,
                                             node_name=host, **options)
        assert not done.get("failed"), done["msg"]


def table(run: PlaybookRun) -> list[str]:
    """Return the lines from the table on."""
    lines = [line for line in run.stdout.splitlines() if line]
    return lines[next(at for at, line in enumerate(lines) if line.startswith("verdict ")):]


def test_the_table_names_services_and_causes(controller: Controller) -> None:
    objects = without_calico(["10.244.1.5", "10.244.2.5"])
    controller.write("cluster.json", objects)
    apply(controller, objects, "node1", "node2", "node3")
    apply(controller, without_calico(["10.244.1.5", "10.244.2.9"]), "node4")
    apply(controller, objects, "node5", masquerade_bit=20)
    controller.nodes["node3"].iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
    controller.of_hosts["node5"] = {"kube_nat_masquerade_bit": 14}
    before = [host.saves() for host in controller.nodes.values()]
    run = controller.run("verify").failed("Drift on: node[3-5]. Could not be checked: no node")
    assert [host.saves() for host in controller.nodes.values()] == before
    version = re.search(r"^ok +(\S+)", run.stdout, re.MULTILINE)[1]
    text, fixes = re.subn(r"(?m)^ +Fix: .*\n( {16}.*\n)*", "", "\n".join(table(run)[:-2]))
    assert fixes >= 3 and "Fix: Check that kube-proxy or the service nodenet-follow runs" in run.flat
    age = table(run)[-4].partition(" which was ")[2]
    assert text.splitlines() == [
        "verdict       kube-proxy  nodes",
        f"ok            {version:<12}node[1-2]",
        f"differs       {version:<12}node3",
        "              missing: default/web0:http",
        "              traffic not delivered: default/web0:http",
        f"differs       {version:<12}node4",
        "              stale (kube-proxy does not run on this node): default/web0:http,",
        "                default/web1:http",
        f"differs       {version:<12}node5",
        "              kube_nat_masquerade_bit: 14 is set, but the rules on the node use",
        "                20",
        "              changed: KUBE-FORWARD, KUBE-MARK-MASQ, KUBE-POSTROUTING",
        "note: node[1-5]: delivery is not checked, because no ipv4 route leads to pods",
        f"Compared with the file {controller.folder}/cluster.json, which was {age}",
        "5 nodes: 2 ok, 3 differ",
    ]
    assert "Masquerade traffic" not in run.stdout


@pytest.mark.play
def test_a_failed_node_hides_no_result(controller: Controller, tmp_path: Path) -> None:
    fleet = Fleet(tmp_path, controller.nodes, node_name="{{ inventory_hostname }}", **controller.variables)
    fleet.write("cluster.json", without_calico(["10.244.1.5"]))
    apply(controller, without_calico(["10.244.1.5"]), "node1")
    (tmp_path / "host_vars").mkdir()
    fleet.write("host_vars/node2.yml", {"ansible_python_interpreter": "/usr/bin/python9"})
    fleet.write("host_vars/node3.yml", {"node_name": "nod3"})
    fleet.write("host_vars/node4.yml", {"ansible_netns_name": "nodenet-none"})
    pages = {"/configz": '{"kubeproxy.config.k8s.io": {}}', "/proxyMode": "ipvs",
             "/metrics": 'kubernetes_build_info{git_version="v1.28.5"} 1\n'}
    with kube_proxy(fleet.nodes["node5"], tmp_path, pages):
        run = fleet.playbook("verify").failed("Could not be checked: node[2-4]")
    *lines, page = table(run)
    assert page.endswith("/.nodenet/verify.html")
    text = " ".join(" ".join(lines).split())
    assert re.search(r"\bok \S+ node1 not compared - node5 kube-proxy 1.28 runs in ipvs mode on this node", text)
    assert "node2 the interpreter /usr/bin/python9 does not exist on the node. Set ansible_python_interpreter" in text
    assert "node3 node_name: there is no Node 'nod3' (nearest of 5: node" in text
    assert "Set node_name to the name of this node in the cluster" in text
    assert "node4 unreachable: There is no network namespace 'nodenet-none'" in text
    assert text.endswith("5 nodes: 1 ok, 1 not compared, 3 failed")
    # Each node has one line, and the error is above the table.
    assert len(re.findall(r"^\w+: \[node5\]", run.stdout, re.MULTILINE)) == 1
    assert run.stdout.index("Could not be checked") < run.stdout.index("PLAY RECAP") < run.stdout.index("verdict ")


@pytest.mark.slow
def test_calico_is_compared_where_the_cluster_has_it(controller: Controller) -> None:
    objects = cluster(["10.244.1.5"], nodes=HOSTS)
    controller.write("cluster.json", objects)
    apply(controller, objects, "node1", "node2")
    controller.of_hosts["node2"] = {"node_calico_nat": False}
    for host in ("node1", "node2"):
        controller.nodes[host].iptables("-t", "nat", "-N", "cali-nat-outgoing")
    run = controller.run("verify", "node1", "node2").failed("Drift on: node1. Could not be checked: no node")
    assert "calico_masq: missing: " in run.flat
    # A failed module does not hide the differences of the others.
    run = controller.run("verify", "node1", kube_nat_lock_timeout=0).failed(
        "Drift on: node1. Could not be checked: node1")
    assert "lock_timeout: 0 seconds is too short" in run.flat
    assert "calico_masq: missing: " in run.flat


# --- the cluster's API as the source ---


@pytest.fixture
def server(controller: Controller) -> Iterator[ClusterApi]:
    """Run an API server, which is the source of the playbook."""
    with api_server({}) as one:
        set_objects(one, without_calico(["10.244.1.5"]))
        controller.variables = {"nodenet_cluster_api": {"host": one.host, "api_key": TOKEN}, "nodenet_recheck_delay": 1}
        yield one


def set_objects(server: ClusterApi, objects: Mapping[str, Any]) -> None:
    paths = {"Node": "/api/v1/nodes", "Service": "/api/v1/services", "EndpointSlice": SLICES,
             "ConfigMap": "/api/v1/namespaces/kube-system/configmaps"}
    for kind, path in paths.items():
        items = [{key: value for key, value in item.items() if key not in ("kind", "apiVersion")}
                 for item in objects["items"] if item["kind"] == kind]
        server.set_list(path, "discovery.k8s.io/v1" if path == SLICES else "v1", kind, items)


@pytest.mark.slow
def test_only_differences_that_remain_are_drift(
    controller: Controller, server: ClusterApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    old, new = without_calico(["10.244.1.5"]), without_calico(["10.244.1.6"])
    apply(controller, new, "node1", "node2", "node3")
    controller.nodes["node3"].iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
    selected = server.selected

    def change_after_the_first_read(kind: str, query: dict[str, str]) -> list[dict[str, Any]]:
        items = selected(kind, query)
        if kind == "EndpointSlice":
            set_objects(server, new)
        return items

    monkeypatch.setattr(server, "selected", change_after_the_first_read)
    run = controller.run("verify", "node1", "node2", "node3").failed("Drift on: node3.")
    assert re.search(r"^ok +\S+ +node\[1-2\]\n", run.stdout, re.MULTILINE), run.stdout

    set_objects(server, old)
    monkeypatch.undo()
    controller.run("verify", "node2", nodenet_recheck_delay=0).failed("Drift on: node2.")
    # Without the changes since the first read, the node may be ahead of the controller.
    server.faults[SLICES] = [None, *[500] * 1000]
    controller.run("verify", "node2").failed("Could not be checked: node2", "fault 500")


@pytest.mark.slow
def test_errors_of_the_api_name_problem_and_fix(controller: Controller, server: ClusterApi) -> None:
    server.faults["/api/v1/services"] = [403]
    run = controller.run("verify").failed(
        "/api/v1/services: 403 fault 403 of the test. Allow the verb list for the resource services")
    assert "verdict" not in run.stdout
    controller.namespace = controller.nodes["node1"].name
    controller.run("verify").failed("cannot connect to the server",
                                    "Check host, kubeconfig and context, and the network")
