# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``cluster_snapshot`` in playbooks. Invalid input stops the play before it changes a node."""

from __future__ import annotations

import gzip
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.modules import cluster_snapshot
from fuzz.budget import sample_size
from support.drivers.own_tasks import drive_plays
from support.harness.node import Node, node
from support.harness.playbooks import PlaybookRun, changed, failure
from support.samples.builders import endpoint_slice, service
from support.samples.exports import exported, listed, services

SNAPSHOT, MODULE = "metal.nodenet.cluster_snapshot", "metal.nodenet.kube_nat_chains"
RUN_MODULE = {MODULE: {"cluster": "{{ snapshot.path }}", "node_name": "node-1"}}
POOL = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "pods"},
        "spec": {"cidr": "10.96.0.0/16"}}


@pytest.fixture(scope="module")
def nodes() -> Iterator[dict[str, Node]]:
    with node("nft") as one, node("nft") as two:
        yield {"node-1": one, "node-2": two}


def snapshot(**arguments: Any) -> dict[str, Any]:
    return {SNAPSHOT: {"dest": "snapshots", **arguments}, "run_once": True, "register": "snapshot"}


def run(folder: Path, hosts: dict[str, Node], *flags: str, then: list[dict[str, Any]] | None = None,
        **arguments: Any) -> PlaybookRun:
    arguments.setdefault("dest", str(folder / "snapshots"))
    if not {"objects", "api"} & set(arguments):
        arguments.setdefault("file", "cluster")
    tasks = [snapshot(**arguments), *([RUN_MODULE] if then is None else then),
             {"ansible.builtin.copy": {"content": "{{ snapshot }}", "dest": str(folder / "result.json")},
              "run_once": True, "delegate_to": "localhost", "check_mode": False}]
    return drive_plays(folder, [{"hosts": "all", "tasks": tasks}], hosts, "-vv", *flags)


def result(folder: Path) -> dict[str, Any]:
    found: dict[str, Any] = json.loads((folder / "result.json").read_text())
    return found


@pytest.mark.slow
def test_a_snapshot_is_not_reduced_again(nodes: dict[str, Node], tmp_path: Path) -> None:
    (tmp_path / "cluster").write_bytes(listed(*services(3), endpoint_slice("10.244.1.5"), POOL,
                                              {"kind": "Secret", "metadata": {"name": "x"}, "data": "hidden"}))
    done = run(tmp_path, nodes, "--check")
    assert changed(done)["node-2"] == 1
    assert "nodenet: reducing" not in done.stdout
    assert done.stdout.count("was sent") == 2
    found = result(tmp_path)
    path = Path(found["path"])
    assert path.name == f"cluster-{found['sha256']}.json.gz"
    assert (path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    assert found["counts"] == {"Service": 3, "EndpointSlice": 1, "IPPool": 1}
    assert found["services"] == 3
    assert "hidden" not in gzip.decompress(path.read_bytes()).decode()
    assert found["source"] == str(tmp_path / "cluster")
    assert found["calico"] is True
    assert set(found) <= {"changed", "source", "path", "sha256", "counts", "services", "overlaps",
                          "calico", "changes", "notes", "workloads", "failed", "warnings", "exception",
                          "deprecations"}


def test_invalid_input_stops_the_play_before_the_first_node(nodes: dict[str, Node], tmp_path: Path) -> None:
    (tmp_path / "cluster").write_bytes(listed(*services(3))[:-30])
    done = run(tmp_path, nodes)
    assert "is not valid JSON" in failure(done)
    assert f"TASK [{MODULE}]" not in done.stdout
    assert not list((tmp_path / "snapshots").glob("[!.]*"))
    assert not (tmp_path / "state").exists()


@pytest.mark.slow
def test_objects_and_select(nodes: dict[str, Node], tmp_path: Path) -> None:
    objects = [*services(3), endpoint_slice("10.244.1.5")]
    done = run(tmp_path, nodes, "--check", objects=objects, select={"Service": "metadata.name != 'web-1'"})
    assert changed(done)["node-2"] == 1
    assert result(tmp_path)["counts"] == {"Service": 2, "EndpointSlice": 1}


@pytest.mark.slow
def test_templates_in_objects_are_not_evaluated(nodes: dict[str, Node], tmp_path: Path) -> None:
    evil = "{{ lookup('ansible.builtin.pipe', 'touch " + str(tmp_path / "pwned") + "') }}"
    for name in ({"name": evil}, {"namespace": evil}):
        (tmp_path / "cluster").write_bytes(exported(3, service(**name)))
        said = failure(run(tmp_path, nodes, then=[]))
        assert "lookup('ansible.builtin.pipe'" in said
        assert "of a Kubernetes object" in said
    assert not (tmp_path / "pwned").exists()


@pytest.mark.slow
def test_a_modified_snapshot_is_refused(nodes: dict[str, Node], tmp_path: Path) -> None:
    (tmp_path / "cluster").write_bytes(exported(1))
    changed(run(tmp_path, nodes, then=[]))
    path = Path(result(tmp_path)["path"])
    path.write_bytes(gzip.compress(exported(2)))
    done = drive_plays(tmp_path, [{"hosts": "all", "tasks": [{MODULE: {"cluster": str(path)}}]}], nodes)
    assert "was modified: its SHA-256 is" in failure(done)


@pytest.mark.seeded
@pytest.mark.slow
def test_many_services(nodes: dict[str, Node], tmp_path: Path) -> None:
    count = sample_size(500, 10000)
    slices = [endpoint_slice(f"10.{128 + (number >> 16)}.{number >> 8 & 255}.{number & 255}",
                             name=f"web-{number}", service_name=f"web-{number}")
              for number in range(count)]
    (tmp_path / "cluster").write_bytes(listed(*services(count), *slices))
    done = run(tmp_path, {"node-1": nodes["node-1"]}, "--check")
    assert changed(done) == {"node-1": 3}
    assert result(tmp_path)["services"] == count
    assert os.path.getsize(result(tmp_path)["path"]) < 200 * count


def test_the_documented_examples_use_existing_options() -> None:
    for example in yaml.safe_load(cluster_snapshot.EXAMPLES):
        name = next(key for key in example if key.startswith("metal.nodenet."))
        if name == SNAPSHOT:
            assert set(example[name]) <= set(yaml.safe_load(cluster_snapshot.DOCUMENTATION)["options"])
