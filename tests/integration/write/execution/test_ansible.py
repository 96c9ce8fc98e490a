# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Modules in playbooks: cluster files in all formats, invalid files, and the examples in the documentation."""

from __future__ import annotations

import gzip
import json
from contextlib import closing
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    egress_nat,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from support.drivers.calico import remove_link_local_addresses
from support.drivers.own_tasks import drive_plays
from support.fakes.kubelet import Kubelet
from support.harness import playbooks
from support.harness.node import Node
from support.harness.playbooks import PlaybookRun, failure
from support.samples.builders import endpoint_slice, running_pod, service
from support.samples.exports import CLUSTER, OBJECTS

MODULE = "metal.nodenet.kube_nat_chains"
INLINE = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5", "10.244.2.5")],
          "node_name": "node-1"}


def play(one: Node, folder: Path, tasks: list[dict[str, Any]], name: str = "node-1") -> PlaybookRun:
    """Run tasks on the node."""
    return drive_plays(folder, [{"hosts": "all", "tasks": tasks}], {name: one}, "--diff")


def task(**arguments: Any) -> dict[str, Any]:
    return {MODULE: {"node_name": "node-1", **arguments}}


def changed(done: PlaybookRun) -> int:
    return playbooks.changed(done)["node-1"]


def as_json(objects: dict[str, Any]) -> bytes:
    return json.dumps(objects).encode()


def as_documents(objects: dict[str, Any]) -> bytes:
    return yaml.safe_dump_all(objects["items"], explicit_start=True).encode()


@pytest.mark.play
def test_a_task_sends_a_compressed_yaml_file_and_leaves_no_temporary_file(nft_node: Node, tmp_path: Path) -> None:
    (tmp_path / "cluster").write_bytes(gzip.compress(as_documents(CLUSTER)))
    remote = tmp_path / "remote"
    remote.mkdir()
    tasks = [{**task(cluster="cluster"), "vars": {"ansible_remote_tmp": str(remote)}}]
    assert changed(playbooks.run_plays(tmp_path, [{"hosts": "all", "tasks": tasks}], {"node-1": nft_node})) == 1
    assert list(remote.iterdir()) == []
    assert nft_node.module(check=True, **INLINE)["changed"] is False


@pytest.mark.slow
def test_a_file_on_the_node_and_several_files_have_the_result_of_inline_objects(nft_node: Node, tmp_path: Path) -> None:
    (tmp_path / "remote.json.gz").write_bytes(gzip.compress(as_json(CLUSTER)))
    assert changed(play(nft_node, tmp_path, [task(cluster=str(tmp_path / "remote.json.gz"), remote_src=True)])) == 1
    assert nft_node.module(check=True, **INLINE)["changed"] is False
    (tmp_path / "files").mkdir()
    for index, items in enumerate((OBJECTS[:1], OBJECTS[1:])):
        (tmp_path / "files" / f"{index}.json").write_bytes(as_json({"kind": "List", "items": items}))
    spellings = [["files/0.json", "files/1.json"], "files/0.json,files/1.json", "files"]
    assert changed(play(nft_node, tmp_path, [task(cluster=paths) for paths in spellings])) == 0
    on_node = task(cluster=[str(tmp_path / "files")], remote_src=True)
    assert "Combine several JSON files with cat" in failure(play(nft_node, tmp_path, [on_node]))


FILES: dict[str, dict[str, Any]] = {
    "ippools.json": {"kind": "List", "items": [
        {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "pods"},
         "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}]},
    "pods.json": {"kind": "List", "items": [
        {"kind": "Pod", "metadata": {"name": "web-1", "namespace": "default", "annotations": {
            "cni.projectcalico.org/floatingIPs": '["198.51.100.10"]'}},
         "spec": {"nodeName": "node-1"}, "status": {"podIPs": [{"ip": "10.244.1.5"}]}}]},
    "bgpconfigurations.json": {"kind": "List", "items": [
        {"apiVersion": "projectcalico.org/v3", "kind": "BGPConfiguration", "metadata": {"name": "default"},
         "spec": {"serviceClusterIPs": [{"cidr": "10.96.0.0/12"}]}}]},
}
FILES["felixconfigurations.json"] = {"kind": "List", "items": [
    {"apiVersion": "projectcalico.org/v3", "kind": "FelixConfiguration", "metadata": {"name": "default"},
     "spec": {"floatingIPs": "Enabled"}}]}
FILES["cluster.json"] = {**CLUSTER, "items": [*OBJECTS, *(item for one in FILES.values() for item in one["items"]),
                                              running_pod("mail/smtp-0", "node-1", "10.244.1.6"),
                                              running_pod("billing/api-0", "node-2", "10.244.2.6")]}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("page", "changes", "shown"), [
    pytest.param(kube_nat_chains, 4, "default/web:http (tcp)", id="kube_nat_chains"),
    pytest.param(calico_masq, 5, "add cali40masq-ipam-pools 10.244.0.0/16", id="calico_masq"),
    pytest.param(floating_ip, 6, "dnat to 10.244.1.6", id="floating_ip"),
    pytest.param(egress_nat, 3, "snat to 192.0.2.51", id="egress_nat"),
    pytest.param(service_loop_block, 3, "-A cali-cidr-block -d 10.96.0.0/12", id="service_loop_block"),
    pytest.param(calico_host_ips, 3, "add cali40this-host 192.0.2.11", id="calico_host_ips"),
])
def test_the_documented_examples_work(nft_node: Node, tmp_path: Path, page: ModuleType, changes: int,
                                      shown: str) -> None:
    if page is egress_nat:
        nft_node.ip("addr", "add", "192.0.2.50/24", "dev", "eth0")
    remove_link_local_addresses(nft_node)
    (tmp_path / "files").mkdir()
    for name, content in FILES.items():
        (tmp_path / "files" / name).write_bytes(as_json(content))
    tasks: list[dict[str, Any]] = []
    for example in yaml.safe_load(page.EXAMPLES):
        if "failed_when" in example:
            # An audit needs rules of that version on the node.
            tasks.append({key: example[key] for key in example if key.startswith("metal.nodenet.")})
        tasks.append({**example, "vars": {"egress_address": "192.0.2.51"}})
    with closing(Kubelet(nft_node)) as kubelet:
        if page in (floating_ip, egress_nat):
            # A node shows its pods, and the rule of its CNI shows their network.
            for name, address in (("default/web-1", "10.244.1.5"), ("mail/smtp-0", "10.244.1.6")):
                kubelet.start(name, address)
            nft_node.iptables("-t", "nat", "-A", "POSTROUTING", "-s", "10.244.0.0/16", "!", "-d", "10.244.0.0/16",
                              "-m", "comment", "--comment", "flanneld masq", "-j", "MASQUERADE")
        done = play(nft_node, tmp_path, tasks)
    assert changed(done) == changes, done.stdout
    assert shown in done.stdout
    remaining = "".join(nft_node.saves().values())
    assert "KUBE-" not in remaining
    assert "cali-" not in remaining
    assert "nodenet" not in nft_node.exec("nft", "list", "tables")


BROKEN = {
    "absent": (None, "was not found"),
    "truncated JSON": (as_json(CLUSTER)[:-40], "is not valid JSON"),
    "no service": (b'{"kind": "List", "items": []}', "allow_empty"),
    "a bad port": (as_json({"kind": "List", "items": [service(ports=[{"port": 99999}])]}),
                   "Service default/web: spec.ports[0].port: 99999"),
    "a hostile name": (as_json({"kind": "List", "items": [service(name='x" -j ACCEPT\n-A INPUT')]}), "metadata.name"),
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", BROKEN)
def test_an_invalid_cluster_file_is_refused_and_changes_nothing(nft_node: Node, tmp_path: Path, kind: str) -> None:
    nft_node.module(services=[service()], endpoint_slices=[endpoint_slice("10.244.1.5")])
    before = nft_node.saves()
    content, expected = BROKEN[kind]
    if content is not None:
        (tmp_path / "cluster").write_bytes(content)
    assert expected in failure(play(nft_node, tmp_path, [task(cluster="cluster")]))
    assert nft_node.saves() == before


@pytest.mark.slow
def test_the_diff_of_check_mode_starts_with_the_effects_on_connections(nft_node: Node, tmp_path: Path) -> None:
    def tasks(*pods: str) -> list[dict[str, Any]]:
        return [task(services=[service()], endpoint_slices=[endpoint_slice(*pods)], layout="1.36")]

    play(nft_node, tmp_path, tasks("10.244.1.5")).ok()
    plays = [{"hosts": "all", "tasks": tasks("10.244.2.7")}]
    done = drive_plays(tmp_path, plays, {"node-1": nft_node}, "--diff", "--check")
    effect = "# default/web:http 10.96.0.10:80 from anywhere: 10.244.1.5:8080 100 % → 10.244.2.7:8080 100 %"
    assert effect in done.ok().stdout
    assert done.stdout.index(effect) < done.stdout.index("--- before: ipv4 nat")
