# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The controller reduces a cluster file once for all hosts."""

from __future__ import annotations

import gzip
import json
import multiprocessing
import os
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import (
    ReducedFile,
    reduce_files,
    reduce_objects,
)
from support.samples.builders import service


def write(path: Path, *items: Any) -> str:
    path.write_text(json.dumps({"kind": "List", "items": items}))
    return str(path)


def test_a_file_is_reduced_once_unless_it_is_replaced(tmp_path: Path) -> None:
    messages: list[str] = []
    source = write(tmp_path / "cluster.json", service())
    first = reduce_files([source], str(tmp_path), messages.append)
    assert reduce_files([source], str(tmp_path), messages.append) == first
    assert len(messages) == 1
    assert os.stat(first.path).st_mode & 0o777 == 0o600
    write(tmp_path / "other.json", service("other"))
    os.replace(tmp_path / "other.json", source)
    assert reduce_files([source], str(tmp_path), messages.append).sha256 != first.sha256
    assert len(messages) == 2


def _worker(source: str, folder: str, queue: Any) -> None:
    messages: list[str] = []
    queue.put((reduce_files([source], folder, messages.append), len(messages)))


def test_processes_wait_for_the_one_that_reduces_the_file(tmp_path: Path) -> None:
    source = write(tmp_path / "cluster.json", *(service(f"web-{number}") for number in range(2000)))
    fork = multiprocessing.get_context("fork")
    queue: Any = fork.Queue()
    workers = [fork.Process(target=_worker, args=(source, str(tmp_path), queue), daemon=True) for _one in range(6)]
    for worker in workers:
        worker.start()
    outcomes: list[tuple[ReducedFile, int]] = [queue.get(timeout=120) for _one in workers]
    for worker in workers:
        worker.join(60)
    assert len({result for result, _count in outcomes}) == 1
    assert sum(count for _result, count in outcomes) == 1


def test_an_invalid_file_is_read_once_and_reported_to_every_host(tmp_path: Path) -> None:
    messages: list[str] = []
    (tmp_path / "cluster.json").write_text('{"kind": "List"')
    for _one in range(2):
        with pytest.raises(ClusterFileError, match="is not valid JSON"):
            reduce_files([str(tmp_path / "cluster.json")], str(tmp_path), messages.append)
    assert len(messages) == 1


def test_a_missing_temporary_directory_is_reported(tmp_path: Path) -> None:
    source = tmp_path / "cluster.json"
    source.write_text('{"kind": "List", "apiVersion": "v1", "items": []}')
    with pytest.raises(ClusterFileError, match="^cluster: .*/gone/nodenet-.*: No such file or directory$"):
        reduce_files([str(source)], str(tmp_path / "gone"), lambda _text: None)


def test_the_configuration_of_kube_proxy_becomes_json_and_other_configmaps_are_removed(tmp_path: Path) -> None:
    def config_map(name: str, **data: str) -> dict[str, Any]:
        return {"kind": "ConfigMap", "metadata": {"name": name, "namespace": "kube-system"}, "data": data}

    source = write(tmp_path / "cluster.json", config_map("other", **{"config.conf": "secret: 1"}), config_map(
        "kube-proxy", **{"config.conf": "clusterCIDR: 10.0.0.0/8\niptables:\n  masqueradeBit: 9\n", "more": "x"}))
    with gzip.open(reduce_files([source], str(tmp_path), print).path) as file:
        items = json.load(file)["items"]
    assert [item["metadata"]["name"] for item in items] == ["kube-proxy"]
    assert items[0]["data"].keys() == {"config.conf"}
    configuration = json.loads(items[0]["data"]["config.conf"])
    assert configuration == {"clusterCIDR": "10.0.0.0/8", "iptables": {"masqueradeBit": 9}}


@pytest.mark.parametrize("text", ["a: [", "", "a: &b [*b]", None])
def test_an_invalid_configuration_of_kube_proxy_stays(text: object) -> None:
    item = {"kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
            "data": {"config.conf": text}}
    assert reduce_objects([item]) == [item]
